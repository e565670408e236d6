//! Sessions: what a cookie permits, and when it stops working.

use flotilla_api::{AdministratorChange, AuditQuery, BASE_PATH, CurrentSession, Page, SessionView};
use flotilla_model::{AdministratorRole, Command, OpenLoginSession};
use flotilla_pki::{ClusterSecret, SecretSet};
use reqwest::{Method, Response};
use serde_json::{Value, json};

use crate::browser::{Browser, cookie_of, log_in};
use crate::harness::{Harness, PASSWORD, code};

async fn refusal(response: Response) -> String {
    assert!(!response.status().is_success());
    let problem: Value = serde_json::from_slice(&response.bytes().await.unwrap()).unwrap();
    problem["code"].as_str().unwrap().to_owned()
}

async fn read<T: serde::de::DeserializeOwned>(response: Response) -> T {
    serde_json::from_slice(&response.bytes().await.unwrap()).unwrap()
}

#[actix_web::test]
async fn a_login_sets_a_cookie_with_protective_attributes() {
    let harness = Harness::start().await;
    let response = log_in(&harness, "root", PASSWORD).await;
    let header = response.headers()["set-cookie"].to_str().unwrap().to_owned();
    assert!(header.starts_with("__Host-flotilla-session="), "{header}");
    for attribute in ["Path=/", "Secure", "HttpOnly", "SameSite=Strict"] {
        assert!(header.split("; ").any(|part| part == attribute), "{header} lacks {attribute}");
    }
    let session: CurrentSession = read(response).await;
    assert_eq!((session.view.administrator.as_str(), session.role), ("root", AdministratorRole::Administrator));
    assert_eq!((session.view.user_agent.as_str(), session.idle_timeout_s), ("a browser", 900));
    let row = harness.local().audit_log(&AuditQuery::default()).await.unwrap().items.remove(0);
    assert_eq!((row.operation.as_str(), row.who.as_str()), ("session.open", "root"));
    assert_eq!(row.credential.as_deref(), Some("password"));
    harness.stop().await;
}

#[actix_web::test]
async fn reads_need_the_cookie_and_changes_also_need_the_csrf_token() {
    let harness = Harness::start().await;
    let browser = Browser::of(&harness, "root").await;
    let current: CurrentSession = read(browser.get("sessions/current").await).await;
    assert_eq!(current.csrf_token, browser.csrf);
    let body = json!({"value": "1"});
    let path = "configurations/options/Files.replicas";
    let forged = browser.request(Method::PUT, path).header("content-type", "application/json").body(body.to_string());
    assert_eq!(refusal(forged.send().await.unwrap()).await, "csrf-token-wrong");
    let wrong = Browser {
        csrf: "A".repeat(22),
        cookie: browser.cookie.clone(),
        base: browser.base.clone(),
        http: browser.http.clone(),
    };
    assert_eq!(refusal(wrong.change(Method::PUT, path, &body).await).await, "csrf-token-wrong");
    assert_eq!(browser.change(Method::PUT, path, &body).await.status(), 200);
    let row = harness.local().audit_log(&AuditQuery::default()).await.unwrap().items.remove(0);
    assert_eq!(row.credential.as_deref(), Some(format!("session {}", current.view.id).as_str()));
    let other_site = browser.request(Method::GET, "cluster").header("sec-fetch-site", "cross-site");
    assert_eq!(refusal(other_site.send().await.unwrap()).await, "cross-site");
    harness.stop().await;
}

#[actix_web::test]
async fn a_cross_site_login_is_refused() {
    let harness = Harness::start().await;
    let request = harness.raw().post(format!("{}{BASE_PATH}/sessions", harness.url()));
    let body = json!({"name": "root", "password": PASSWORD}).to_string();
    let request = request.header("sec-fetch-site", "cross-site").header("content-type", "application/json").body(body);
    assert_eq!(refusal(request.send().await.unwrap()).await, "cross-site");
    for (name, password) in [("root", "wrong password"), ("nobody", PASSWORD), ("../x", PASSWORD), ("", "")] {
        let response = log_in(&harness, name, password).await;
        assert!(cookie_of(&response).is_none());
        assert_eq!(refusal(response).await, "bad-credentials");
    }
    assert!(harness.log.state().administrators.login_sessions().is_empty());
    harness.stop().await;
}

#[actix_web::test]
async fn a_session_has_the_role_of_its_administrator() {
    let harness = Harness::start().await;
    let [auditor, operator] = [Browser::of(&harness, "auditor").await, Browser::of(&harness, "operator").await];
    let body = json!({"value": "1"});
    let refused = auditor.change(Method::PUT, "configurations/options/Files.replicas", &body).await;
    assert_eq!(refusal(refused).await, "forbidden");
    assert_eq!(auditor.get("cluster").await.status(), 200);
    let sessions: Page<SessionView> = read(auditor.get("sessions").await).await;
    let others = sessions.items.iter().find(|session| session.administrator == "operator").unwrap();
    assert!(!others.is_current && sessions.items.iter().any(|session| session.is_current));
    let refused = auditor.change(Method::DELETE, &format!("sessions/{}", others.id), &json!({})).await;
    assert_eq!(refusal(refused).await, "forbidden");
    assert_eq!(operator.get("cluster").await.status(), 200);
    harness.stop().await;
}

#[actix_web::test]
async fn sessions_are_listed_and_ended() {
    let harness = Harness::start().await;
    let local = harness.local();
    let [first, second] = [Browser::of(&harness, "root").await, Browser::of(&harness, "root").await];
    assert_eq!(local.sessions().await.unwrap().len(), 2);
    let response = first.change(Method::DELETE, "sessions/current", &json!({})).await;
    assert!(response.headers()["set-cookie"].to_str().unwrap().contains("Max-Age=0"));
    assert_eq!(refusal(first.get("cluster").await).await, "session-over");
    let id = local.sessions().await.unwrap().remove(0).id;
    local.end_session(&id).await.unwrap();
    assert_eq!(refusal(second.get("cluster").await).await, "session-over");
    assert_eq!(code(local.end_session(&id).await), "not-found");
    assert_eq!(code(local.end_session("x").await), "invalid-value");
    let without = harness.raw().get(format!("{}{BASE_PATH}/sessions/current", harness.url()));
    let without = without.bearer_auth(harness.token.expose()).send().await.unwrap();
    assert_eq!(refusal(without).await, "not-found");
    harness.stop().await;
}

#[actix_web::test]
async fn sessions_end_on_a_password_change_a_role_change_or_user_removal() {
    let harness = Harness::start().await;
    let local = harness.local();
    let change = |password: Option<&str>, role| AdministratorChange {
        password: password.map(str::to_owned),
        role,
        ..AdministratorChange::default()
    };
    let browser = Browser::of(&harness, "operator").await;
    local.put_administrator("operator", &change(None, Some(AdministratorRole::Auditor))).await.unwrap();
    assert_eq!(refusal(browser.get("cluster").await).await, "session-over");
    let browser = Browser::of(&harness, "operator").await;
    let own = json!({"password": "another password", "old_password": PASSWORD});
    assert_eq!(browser.change(Method::PUT, "administrators/operator", &own).await.status(), 200);
    assert_eq!(refusal(browser.get("cluster").await).await, "session-over");
    let browser = Browser::of(&harness, "auditor").await;
    local.delete_administrator("auditor").await.unwrap();
    assert_eq!(refusal(browser.get("cluster").await).await, "session-over");
    harness.stop().await;
}

#[actix_web::test]
async fn a_session_sets_its_own_password_only_with_the_old_one() {
    let harness = Harness::start().await;
    let browser = Browser::of(&harness, "root").await;
    let new = "another password";
    for body in [json!({"password": new}), json!({"password": new, "old_password": "a wrong guess"})] {
        assert_eq!(refusal(browser.change(Method::PUT, "administrators/root", &body).await).await, "forbidden");
    }
    let of_other = json!({"password": new, "old_password": PASSWORD});
    assert_eq!(browser.change(Method::PUT, "administrators/operator", &of_other).await.status(), 400);
    // A program that sends the password with each request needs no new field.
    let change = AdministratorChange { password: Some(new.to_owned()), ..AdministratorChange::default() };
    harness.with_password("root", PASSWORD).put_administrator("root", &change).await.unwrap();
    harness.with_password("root", new).cluster().await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn an_idle_session_expires_and_an_active_one_continues() {
    let harness = Harness::start().await;
    let mut browser = Browser::of(&harness, "root").await;
    assert!(cookie_of(&browser.get("cluster").await).is_none(), "a fresh cookie is not given out anew");
    browser.cookie = harness.aged_cookie(&browser.cookie, 100_000);
    let renewed = cookie_of(&browser.get("cluster").await).unwrap();
    assert_ne!(renewed, browser.cookie);
    browser.cookie = renewed;
    assert_eq!(browser.get("cluster").await.status(), 200);
    browser.cookie = harness.aged_cookie(&browser.cookie, 901_000);
    assert_eq!(refusal(browser.get("cluster").await).await, "session-over");
    harness.stop().await;
}

#[actix_web::test]
async fn automatic_page_refreshes_do_not_extend_a_session() {
    let harness = Harness::start().await;
    let browser = Browser::of(&harness, "root").await;
    let old = harness.aged_cookie(&browser.cookie, 800_000);
    let fetch = async |path: &str, mode: &str| {
        let request = harness.raw().get(format!("{}{path}", harness.url())).header("cookie", &old);
        let response = request.header("sec-fetch-mode", mode).send().await.unwrap();
        assert_eq!(response.status(), 200, "{path}");
        cookie_of(&response)
    };
    assert_eq!(fetch("/console/cluster/live", "cors").await, None, "the page fetches it by itself");
    assert!(fetch("/console/cluster", "navigate").await.is_some(), "somebody is there");
    assert!(fetch("/api/v2.0/cluster", "cors").await.is_some(), "a script of somebody's own");
    // After a secret rotation, the cookie is reissued with its original age.
    let new = ClusterSecret::generate().unwrap();
    harness.secrets.publish(SecretSet::new(new).accepting(harness.secret.clone()));
    assert!(fetch("/console/cluster/live", "cors").await.is_some());
    harness.stop().await;
}

#[actix_web::test]
async fn valid_cookies_survive_a_secret_rotation_and_forged_ones_are_refused() {
    let harness = Harness::start().await;
    let mut browser = Browser::of(&harness, "root").await;
    let new = ClusterSecret::generate().unwrap();
    harness.secrets.publish(SecretSet::new(new.clone()).accepting(harness.secret.clone()));
    let renewed = cookie_of(&browser.get("cluster").await).expect("a cookie under the new secret");
    harness.secrets.publish(SecretSet::new(new));
    assert_eq!(refusal(browser.get("cluster").await).await, "session-over", "the old secret opens nothing any more");
    browser.cookie = renewed;
    assert_eq!(browser.get("cluster").await.status(), 200);
    let cut = browser.cookie[..browser.cookie.len() - 2].to_owned();
    for forged in ["__Host-flotilla-session=AAAA", "__Host-flotilla-session=!", cut.as_str()] {
        browser.cookie = forged.to_owned();
        assert_eq!(refusal(browser.get("cluster").await).await, "session-over");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_session_with_a_temporary_password_can_only_change_the_password() {
    let harness = Harness::start().await;
    let browser = Browser::of(&harness, "first").await;
    assert_eq!(refusal(browser.get("cluster").await).await, "password-change-required");
    let other = Browser::of(&harness, "first").await;
    assert_eq!(other.change(Method::DELETE, "sessions/current", &json!({})).await.status(), 200, "or for nothing");
    let own = json!({"password": "another password"});
    assert_eq!(browser.change(Method::PUT, "administrators/first", &own).await.status(), 200);
    harness.stop().await;
}

#[actix_web::test]
async fn an_expired_session_is_refused_before_its_row_is_removed() {
    let harness = Harness::start().await;
    let browser = Browser::of(&harness, "root").await;
    let (id, session) =
        harness.log.state().administrators.login_sessions().iter().map(|(id, row)| (*id, row.clone())).next().unwrap();
    let version = harness.log.state().administrators.get(&session.administrator).unwrap().version;
    harness.log.apply(Command::Administrators(OpenLoginSession(OpenLoginSession {
        id,
        administrator: session.administrator,
        administrator_version: version,
        expires_ms: session.created_ms,
        remote: session.remote,
        user_agent: session.user_agent,
        proof: None,
        now_ms: session.created_ms,
    })));
    assert_eq!(refusal(browser.get("cluster").await).await, "session-over");
    harness.stop().await;
}

#[actix_web::test]
async fn requests_from_page_scripts_get_no_basic_auth_challenge() {
    let harness = Harness::start().await;
    let challenge = async |mode: Option<&str>| {
        let request = harness.raw().get(format!("{}{BASE_PATH}/sessions/current", harness.url()));
        let request = mode.iter().fold(request, |request, mode| request.header("sec-fetch-mode", *mode));
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), 401);
        response.headers()["www-authenticate"].to_str().unwrap().split(' ').next().unwrap().to_owned()
    };
    assert_eq!(challenge(None).await, "Basic");
    assert_eq!(challenge(Some("navigate")).await, "Basic");
    assert_eq!(challenge(Some("cors")).await, "Session");
    harness.stop().await;
}

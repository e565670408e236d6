//! Authentication, and the permissions of each role.

use flotilla_api::{AccountChange, AdministratorChange, ApiTokenRequest, BASE_PATH};
use flotilla_client::Login;
use flotilla_model::AdministratorRole;

use crate::harness::{Harness, PASSWORD, code};

#[actix_web::test]
async fn nothing_is_shown_without_credentials() {
    let harness = Harness::start().await;
    let raw = harness.raw();
    let paths = [
        "cluster",
        "status",
        "configurations/options",
        "accounts",
        "accounts/x",
        "administrators",
        "routes",
        "events",
        "events/1",
        "events/statistics",
        "events/ids",
        "lanes",
        "lanes/x",
        "logs/transfers",
        "logs/transfers/1",
        "servers",
    ];
    let urls = paths.iter().map(|path| format!("{}{BASE_PATH}/{path}", harness.url()));
    for url in urls.chain([format!("{}/metrics", harness.url())]) {
        let response = raw.get(&url).send().await.unwrap();
        assert_eq!(response.status(), 401, "{url}");
        assert!(response.headers()["www-authenticate"].to_str().unwrap().starts_with("Basic"), "{url}");
        assert_eq!(response.headers()["content-type"], "application/problem+json");
    }
    for path in [
        "join-tokens",
        "events/1/operations/retry",
        "events/1/operations/discard",
        "events/1/operations/cancel",
        "events/operations/retry",
        "events/operations/discard",
        "events/operations/cancel",
        "events/operations/resolve",
    ] {
        let url = format!("{}{BASE_PATH}/{path}", harness.url());
        let request = raw.post(&url).header("content-type", "application/json").body("{}");
        assert_eq!(request.send().await.unwrap().status(), 401, "{url}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn all_wrong_credentials_get_the_same_refusal() {
    let harness = Harness::start().await;
    for client in [
        harness.with_password("root", "wrong password"),
        harness.with_password("nobody", PASSWORD),
        harness.with_password("../etc", PASSWORD),
        harness.with_password("", ""),
    ] {
        assert_eq!(code(client.cluster().await), "bad-credentials");
    }
    let raw = harness.raw();
    for value in ["Bearer wrong", "Bearer", "Basic !!!", "Digest x", "\u{7f}"] {
        let Ok(value) = reqwest::header::HeaderValue::from_str(value) else { continue };
        let request = raw.get(format!("{}{BASE_PATH}/cluster", harness.url())).header("authorization", value);
        assert_eq!(request.send().await.unwrap().status(), 401);
    }
    harness.stop().await;
}

#[actix_web::test]
async fn roles_limit_what_is_allowed() {
    let harness = Harness::start().await;
    let [root, operator, auditor] = ["root", "operator", "auditor"].map(|name| harness.with_password(name, PASSWORD));
    for client in [&root, &operator, &auditor] {
        client.cluster().await.unwrap();
    }
    let set =
        |client: flotilla_client::Client| async move { client.set_parameter("Files.replicas", Some("1"), None).await };
    assert_eq!(code(set(auditor.clone()).await), "forbidden");
    assert_eq!(code(set(operator.clone()).await), "forbidden");
    set(root).await.unwrap();
    assert_eq!(code(auditor.retry_event(1).await), "forbidden");
    assert_eq!(code(operator.retry_event(1).await), "not-found");
    harness.stop().await;
}

#[actix_web::test]
async fn a_temporary_password_only_allows_changing_it() {
    let harness = Harness::start().await;
    let client = harness.with_password("first", PASSWORD);
    assert_eq!(code(client.cluster().await), "password-change-required");
    let other = AdministratorChange {
        password: Some("another password".to_owned()),
        role: None,
        ..AdministratorChange::default()
    };
    assert_eq!(code(client.put_administrator("root", &other).await), "password-change-required");
    let short =
        AdministratorChange { password: Some("short".to_owned()), role: None, ..AdministratorChange::default() };
    assert_eq!(code(client.put_administrator("first", &short).await), "invalid-value");
    for more in [
        AdministratorChange { password: None, must_change_password: Some(false), ..other.clone() },
        AdministratorChange { must_change_password: Some(false), ..other.clone() },
        AdministratorChange { role: Some(AdministratorRole::Administrator), ..other.clone() },
        AdministratorChange { accounts: Some(Vec::new()), ..other.clone() },
        AdministratorChange::default(),
    ] {
        assert_eq!(code(client.put_administrator("first", &more).await), "password-change-required", "{more:?}");
    }
    assert!(harness.local().administrator("first").await.unwrap().must_change_password);
    client.put_administrator("first", &other).await.unwrap();
    assert_eq!(code(client.cluster().await), "bad-credentials");
    harness.with_password("first", "another password").cluster().await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn a_temporary_password_can_be_changed_with_a_percent_encoded_name() {
    let harness = Harness::start().await;
    let given = AdministratorChange {
        password: Some(PASSWORD.to_owned()),
        must_change_password: Some(true),
        ..AdministratorChange::default()
    };
    let own = AdministratorChange { password: Some("another password".to_owned()), ..AdministratorChange::default() };
    for name in ["ada@ex.org", "a-b_c"] {
        harness.local().put_administrator(name, &given).await.unwrap();
        harness.with_password(name, PASSWORD).put_administrator(name, &own).await.unwrap();
        harness.with_password(name, "another password").cluster().await.unwrap();
    }
    harness.stop().await;
}

#[actix_web::test]
async fn names_reserved_for_the_audit_log_are_refused() {
    let harness = Harness::start().await;
    let new = AdministratorChange { password: Some(PASSWORD.to_owned()), ..AdministratorChange::default() };
    for name in ["local", "system"] {
        assert_eq!(code(harness.local().put_administrator(name, &new).await), "invalid-value");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn administrators_cannot_waive_their_own_required_password_change() {
    let harness = Harness::start().await;
    let request = ApiTokenRequest {
        name: "ci".to_owned(),
        role: AdministratorRole::Administrator,
        lifetime_s: None,
        description: None,
        owner: Some("first".to_owned()),
    };
    let made = harness.local().create_api_token(&request).await.unwrap();
    let program = harness.client(Login::Token(made.token.into()));
    let off = AdministratorChange { must_change_password: Some(false), ..AdministratorChange::default() };
    assert_eq!(code(program.put_administrator("first", &off).await), "password-change-required");
    harness.with_password("root", PASSWORD).put_administrator("first", &off).await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn every_role_may_change_its_own_password_but_nothing_else() {
    let harness = Harness::start().await;
    let auditor = harness.with_password("auditor", PASSWORD);
    let change = |role| AdministratorChange {
        password: Some("another password".to_owned()),
        role,
        ..AdministratorChange::default()
    };
    assert_eq!(code(auditor.put_administrator("operator", &change(None)).await), "forbidden");
    let risen = change(Some(AdministratorRole::Administrator));
    assert_eq!(code(auditor.put_administrator("auditor", &risen).await), "forbidden");
    auditor.put_administrator("auditor", &change(None)).await.unwrap();
    let auditor = harness.with_password("auditor", "another password");
    assert_eq!(code(auditor.set_parameter("Files.replicas", Some("1"), None).await), "forbidden");
    harness.stop().await;
}

#[actix_web::test]
async fn the_last_administrator_cannot_be_removed() {
    let harness = Harness::start().await;
    let local = harness.local();
    local.delete_administrator("first").await.unwrap();
    assert_eq!(code(local.delete_administrator("root").await), "last-of-its-kind");
    assert_eq!(code(local.delete_administrator("nobody").await), "not-found");
    let names: Vec<String> = local.administrators().await.unwrap().into_iter().map(|row| row.name).collect();
    assert_eq!(names, ["auditor", "operator", "root"]);
    harness.stop().await;
}

#[actix_web::test]
async fn cross_site_requests_are_refused() {
    let harness = Harness::start().await;
    let send = |site: &'static str| {
        let request = harness.raw().get(format!("{}{BASE_PATH}/cluster", harness.url()));
        request.bearer_auth(harness.token.expose()).header("sec-fetch-site", site).send()
    };
    assert_eq!(send("cross-site").await.unwrap().status(), 403);
    assert_eq!(send("same-origin").await.unwrap().status(), 200);
    harness.stop().await;
}

#[actix_web::test]
async fn the_client_refuses_a_server_of_another_cluster() {
    let harness = Harness::start().await;
    let other = Harness::start().await;
    let tls = flotilla_pki::https_client_config(&other.credentials).unwrap();
    let client = flotilla_client::Client::new(&harness.url(), tls, Login::Local(other.token.clone())).unwrap();
    let error = client.put_account("ann", &AccountChange::default(), None).await.unwrap_err();
    assert!(matches!(error, flotilla_client::ClientError::Unreachable { .. }), "{error}");
    assert!(error.to_string().to_lowercase().contains("certificate"), "{error}");
    harness.stop().await;
    other.stop().await;
}

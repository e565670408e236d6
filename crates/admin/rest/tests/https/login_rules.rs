//! The mandatory second factor, and the expiry and the history of passwords.

use flotilla_api::{ApiTokenRequest, BASE_PATH, CurrentSession, Done, MERGE_PATCH, SecondFactorEnrolment};
use flotilla_client::{Client, ClientError, Login};
use flotilla_clock::now_ms;
use flotilla_model::parameter_names::*;
use flotilla_model::{AccountName, Command, DirectoryPerson, ParameterChange, Password, PutAdministrator, Release};
use reqwest::{Method, Response};
use serde_json::{Value, json};

use crate::browser::{Browser, cookie_of, log_in};
use crate::configuration::with_secrets;
use crate::harness::{Harness, NOW_MS, PASSWORD, code};
use crate::partner_settings::{document, integrations};
use crate::second_factor::{code_at, enrolled};

const DAY_MS: u64 = 86_400_000;
const NOT_ENROLLED: &str = "second-factor-not-enrolled";

async fn with_rule(parameter: &str, value: &str) -> Harness {
    let harness = Harness::start().await;
    harness.log.apply(harness.log.state().use_formats(Release::newest(), "", NOW_MS));
    set(&harness, parameter, value).await;
    harness
}

async fn set(harness: &Harness, parameter: &str, value: &str) {
    harness.local().set_parameter(parameter, Some(value), None).await.unwrap();
}

/// Makes administrators' passwords valid for 90 days, as if that had been set some days ago.
async fn expire_since(harness: &Harness, days: u64) {
    set(harness, ADMINISTRATOR_PASSWORD_AGE, "0").await;
    harness.log.apply(Command::set_parameter(
        ParameterChange {
            name: ADMINISTRATOR_PASSWORD_AGE.to_owned(),
            node: None,
            value: Some((90 * DAY_MS / 1000).to_string()),
            expected_version: None,
        },
        "root".to_owned(),
        now_ms() - days * DAY_MS,
    ));
}

async fn body(response: Response) -> Value {
    serde_json::from_slice(&response.bytes().await.unwrap()).unwrap()
}

fn token_request() -> ApiTokenRequest {
    document(json!({"name": "backup", "role": "administrator"}))
}

async fn set_password(client: &Client, name: &str, password: &str) -> Result<Done, ClientError> {
    client.put_administrator(name, &document(json!({"password": password}))).await
}

async fn doctor(harness: &Harness) -> String {
    let operator = harness
        .local()
        .create_api_token(&document(json!({"name": "d", "role": "operator", "owner": "operator"})))
        .await;
    let request =
        harness.raw().get(format!("{}{BASE_PATH}/doctor", harness.url())).bearer_auth(operator.unwrap().token);
    request.send().await.unwrap().text().await.unwrap()
}

#[actix_web::test]
async fn without_the_required_factor_a_password_allows_only_enrolment() {
    let harness = with_rule(REQUIRE_SECOND_FACTOR, "true").await;
    let root = harness.with_password("root", PASSWORD);
    assert_eq!(code(root.cluster().await), NOT_ENROLLED);
    assert_eq!(code(root.create_api_token(&token_request()).await), NOT_ENROLLED);
    assert_eq!(code(root.set_parameter(REQUIRE_SECOND_FACTOR, Some("false"), None).await), NOT_ENROLLED);
    assert_eq!(code(set_password(&root, "root", "another password").await), NOT_ENROLLED);
    assert_eq!(code(root.reset_second_factor("root").await), NOT_ENROLLED);
    let session: CurrentSession = document(body(log_in(&harness, "root", PASSWORD).await).await);
    assert!(session.must_enrol_second_factor);

    let enrolment = enrolled(&harness).await;
    assert_eq!(code(root.cluster().await), "second-factor-required");
    let opened = crate::second_factor::log_in(&harness, Some(&code_at(&enrolment, 1))).await;
    let cookie = cookie_of(&opened).unwrap();
    let csrf = document::<CurrentSession>(body(opened).await).csrf_token;
    let browser = Browser { http: harness.raw(), base: format!("{}{BASE_PATH}", harness.url()), cookie, csrf };
    assert_eq!(browser.get("accounts").await.status(), 200);
    let removal = browser.change(Method::DELETE, "administrators/root/second-factor", &json!({})).await;
    assert_eq!(body(removal).await["code"], "forbidden");
    harness.local().reset_second_factor("root").await.unwrap();
    assert_eq!(browser.get("accounts").await.status(), 401);
    assert_eq!(code(root.cluster().await), NOT_ENROLLED);
    harness.stop().await;
}

#[actix_web::test]
async fn open_sessions_are_restricted_but_tokens_and_the_local_token_continue() {
    let harness = with_rule(REQUIRE_SECOND_FACTOR, "false").await;
    let first = Browser::of(&harness, "root").await;
    let second = Browser::of(&harness, "root").await;
    let token = harness.with_password("root", PASSWORD).create_api_token(&token_request()).await.unwrap().token;
    assert_eq!(first.get("accounts").await.status(), 200);
    set(&harness, REQUIRE_SECOND_FACTOR, "true").await;
    assert_eq!(body(first.get("accounts").await).await["code"], NOT_ENROLLED);
    assert!(harness.client(Login::Token(token.into())).administrator("root").await.unwrap().must_enrol_second_factor);
    assert!(doctor(&harness).await.contains("root (whose API tokens or certificates still work)"));

    let path = "administrators/root/second-factor";
    let enrolment: SecondFactorEnrolment = document(body(first.change(Method::POST, path, &json!({})).await).await);
    let confirmation = json!({"code": code_at(&enrolment, 0)});
    assert_eq!(first.change(Method::POST, &format!("{path}/confirm"), &confirmation).await.status(), 200);
    for browser in [first, second] {
        assert_eq!(body(browser.get("accounts").await).await["code"], "session-over", "it was opened without a code");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_temporary_password_is_replaced_before_the_factor_is_set_up() {
    let harness = with_rule(REQUIRE_SECOND_FACTOR, "true").await;
    let first = harness.with_password("first", PASSWORD);
    assert_eq!(code(first.enrol_second_factor("first").await), "password-change-required");
    set_password(&first, "first", "another password").await.unwrap();
    let first = harness.with_password("first", "another password");
    assert_eq!(code(first.cluster().await), NOT_ENROLLED);
    first.enrol_second_factor("first").await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn the_factor_is_required_of_directory_users_but_not_with_single_sign_on() {
    let harness = with_rule(REQUIRE_SECOND_FACTOR, "true").await;
    let local = harness.local();
    local.apply_configuration(&with_secrets("version = 1\n[groups.banks]", "")).await.unwrap();
    for (name, request) in integrations("banks") {
        local.put_integration(name, &request).await.unwrap();
        let person = DirectoryPerson { directory: name.parse().unwrap(), id: "1".to_owned(), is_gone: false };
        harness.log.apply(Command::Administrators(PutAdministrator {
            handles_files: None,
            name: name.parse().unwrap(),
            password: Some(Password::Directory(person)),
            role: None,
            accounts: None,
            groups: Vec::new(),
            must_change_password: false,
            now_ms: NOW_MS,
        }));
        assert_eq!(local.administrator(name).await.unwrap().must_enrol_second_factor, name == "corp");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn an_expired_password_allows_only_setting_a_new_one() {
    let harness = with_rule(ADMINISTRATOR_PASSWORD_AGE, "90d").await;
    let root = harness.with_password("root", PASSWORD);
    let browser = Browser::of(&harness, "root").await;
    let shown = root.administrator("root").await.unwrap();
    assert!(shown.password_expires_at.unwrap().as_millisecond() as u64 > now_ms() + 89 * DAY_MS);
    let token = harness.client(Login::Token(root.create_api_token(&token_request()).await.unwrap().token.into()));

    expire_since(&harness, 91).await;
    let refusal = body(browser.get("accounts").await).await;
    assert_eq!(refusal["code"], "password-change-required");
    assert!(refusal["detail"].as_str().unwrap().starts_with("the password of root expired on 20"), "{refusal}");
    assert_eq!(code(root.cluster().await), "password-change-required", "although the cache knows the password");
    assert_eq!(code(harness.with_password("root", "a wrong password").cluster().await), "bad-credentials");
    assert_eq!(code(set_password(&root, "operator", "another password").await), "password-change-required");
    assert_eq!(code(set_password(&root, "root", PASSWORD).await), "invalid-value");
    assert!(token.administrator("root").await.unwrap().has_password_expired);
    assert!(doctor(&harness).await.contains("administrators whose password has expired: auditor ("));

    set_password(&root, "root", "another password").await.unwrap();
    assert!(
        !harness.with_password("root", "another password").administrator("root").await.unwrap().has_password_expired
    );
    harness.stop().await;
}

#[actix_web::test]
async fn the_doctor_warns_before_passwords_expire() {
    let harness = with_rule(ADMINISTRATOR_PASSWORD_AGE, "0").await;
    expire_since(&harness, 80).await;
    let report = doctor(&harness).await;
    assert!(report.contains("administrators whose password expires soon: auditor (20"), "{report}");
    harness.with_password("root", PASSWORD).cluster().await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn an_administrator_cannot_use_a_recent_password_again() {
    let harness = with_rule(PASSWORD_HISTORY, "2").await;
    let local = harness.local();
    set_password(&local, "root", "second password").await.unwrap();
    for used in [PASSWORD, "second password"] {
        assert_eq!(
            code(set_password(&harness.with_password("root", "second password"), "root", used).await),
            "invalid-value"
        );
        assert_eq!(
            code(local.change_administrator("root", &document(json!({"password": used}))).await),
            "invalid-value"
        );
    }
    set_password(&local, "root", "third password").await.unwrap();
    set_password(&local, "root", PASSWORD).await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn no_way_of_setting_a_partners_password_accepts_a_recent_one_or_shows_its_hash() {
    let harness = with_rule(PASSWORD_HISTORY, "4").await;
    let local = harness.local();
    let browser = Browser::of(&harness, "root").await;
    local.put_account("ann", &document(json!({"password": "first password"})), None).await.unwrap();
    let ann: AccountName = "ann".parse().unwrap();
    let hash = harness.log.state().partners.accounts().get(&ann).unwrap().password.hash().unwrap().to_owned();
    local.put_account("ann", &document(json!({"password": "second password"})), None).await.unwrap();
    let new_hash =
        flotilla_credentials::hash_generated_password(&flotilla_credentials::random_password().unwrap()).unwrap();
    for (key, value) in
        [("password", "first password"), ("password_hash", new_hash.as_str()), ("password_hash", hash.as_str())]
    {
        for (method, kind) in [(Method::PUT, "application/json"), (Method::PATCH, MERGE_PATCH)] {
            let request = browser.request(method, "accounts/ann").header("x-csrf-token", &browser.csrf);
            let request = request.header("content-type", kind).body(json!({key: value}).to_string());
            let refusal = body(request.send().await.unwrap()).await;
            assert!(refusal["detail"].as_str().unwrap().contains("used recently"), "{refusal}");
        }
        let file = with_secrets(&format!("version = 1\n[accounts.ann]\n{key} = '${{secret:P}}'"), value);
        let refusal = local.apply_configuration(&file).await.unwrap_err().to_string();
        assert!(refusal.contains("used recently"), "{refusal}");
    }
    let unchanged = with_secrets("version = 1\n[accounts.ann]\npassword = '${secret:P}'", "second password");
    local.apply_configuration(&unchanged).await.unwrap();
    for path in ["accounts", "accounts/ann", "configurations/file", "logs/audit"] {
        let answer = browser.get(path).await;
        assert_eq!(answer.status(), 200, "{path}");
        assert!(!answer.text().await.unwrap().contains("$argon2"), "{path}");
    }
    harness.stop().await;
}

#[actix_web::test]
async fn a_leaked_password_and_a_missing_list_are_refused() {
    let list = tempfile::NamedTempFile::new().unwrap();
    // The SHA-1 of "another password".
    std::fs::write(list.path(), "3466AC14CF32DA2D0D5E46B6092DF69E698CDFC4:3\n").unwrap();
    let path = list.path().to_str().unwrap().to_owned();
    let harness = with_rule("Passwords.leakedList", &path).await;
    let root = harness.local();
    assert_eq!(code(set_password(&root, "operator", "another password").await), "invalid-value");
    let partner = document(json!({"password": "another password"}));
    assert_eq!(code(root.put_account("newcomer", &partner, None).await), "invalid-value");
    set_password(&root, "operator", "violet tractor marmalade").await.unwrap();

    list.close().unwrap();
    assert_eq!(code(set_password(&root, "operator", "orange tractor marmalade").await), "invalid-value");
    root.set_parameter("Passwords.leakedList", None, None).await.unwrap();
    assert_eq!(code(root.set_parameter("Passwords.leakedList", Some(path.as_str()), None).await), "invalid-value");
    let file = with_secrets(&format!("version = 1\n[parameters]\n\"Passwords.leakedList\" = {path:?}\n"), "");
    let refusal = format!("{:?}", root.apply_configuration(&file).await);
    assert!(refusal.contains("sorted list of SHA-1"), "{refusal}");
    root.put_account("newcomer", &partner, None).await.unwrap();
    harness.stop().await;
}

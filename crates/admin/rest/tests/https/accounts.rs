//! Accounts and their routes.

use flotilla_api::{
    AccountChange, AdministratorChange, ChecksumStep, Password, PublishStep, RouteChange, StepChange, WebhookStep,
};
use flotilla_credentials::{Limits, Passwords};
use flotilla_model::AccountName;

use crate::harness::{Harness, code};

fn with_password(password: &str) -> AccountChange {
    AccountChange { password: Some(password.to_owned()), ..AccountChange::default() }
}

#[actix_web::test]
async fn accounts_can_be_created_changed_and_removed() {
    let harness = Harness::start().await;
    let client = harness.local();
    let made = client.put_account("ann", &with_password("first password"), None).await.unwrap();
    let view = client.accounts().await.unwrap().remove(0);
    assert_eq!((view.name.as_str(), view.is_enabled, view.quota_bytes), ("ann", true, None));
    assert_eq!(Some(view.version), made.version);

    let stored = harness
        .log
        .state()
        .partners
        .accounts()
        .get(&AccountName::parse("ann").unwrap())
        .unwrap()
        .password
        .hash()
        .unwrap()
        .to_owned();
    let passwords = Passwords::new(Limits::default()).unwrap();
    assert_eq!(passwords.verify("ann", Some(&stored), "first password").await, Ok(true));

    let change = AccountChange { is_enabled: Some(false), quota_bytes: Some(Some(5)), ..AccountChange::default() };
    client.put_account("ann", &change, made.version).await.unwrap();
    let view = client.accounts().await.unwrap().remove(0);
    assert_eq!((view.is_enabled, view.quota_bytes), (false, Some(5)));
    assert_eq!(code(client.put_account("ann", &change, made.version).await), "version-conflict");
    let lifted = AccountChange { quota_bytes: Some(None), ..AccountChange::default() };
    client.put_account("ann", &lifted, None).await.unwrap();
    assert_eq!(client.accounts().await.unwrap()[0].quota_bytes, None);

    client.delete_account("ann").await.unwrap();
    assert_eq!(code(client.delete_account("ann").await), "not-found");
    harness.stop().await;
}

#[actix_web::test]
async fn passwords_must_satisfy_the_password_policy() {
    let harness = Harness::start().await;
    let client = harness.local();
    client.set_parameter("Passwords.minLength", Some("12"), None).await.unwrap();
    client.set_parameter("Passwords.minKinds", Some("3"), None).await.unwrap();
    let put = async |password: &str| client.put_account("ann", &with_password(password), None).await;
    for password in ["Elf Zeichen", "only lower case"] {
        assert_eq!(code(put(password).await), "invalid-value", "{password}");
        let change = AdministratorChange { password: Some(password.to_owned()), ..AdministratorChange::default() };
        assert_eq!(code(client.put_administrator("ada", &change).await), "invalid-value", "{password}");
    }
    put("Three kinds of them").await.unwrap();
    harness.stop().await;
}

#[actix_web::test]
async fn an_account_can_use_a_password_hash_from_another_server() {
    let harness = Harness::start().await;
    let client = harness.local();
    let hash = Passwords::new(Limits::default()).unwrap().hash("of another server").await.unwrap();
    let brought = AccountChange { password_hash: Some(hash.clone()), ..AccountChange::default() };
    client.put_account("ann", &brought, None).await.unwrap();
    let name = AccountName::parse("ann").unwrap();
    assert_eq!(harness.log.state().partners.accounts().get(&name).unwrap().password.hash().unwrap(), hash);
    for change in [
        AccountChange { password: Some("another password".to_owned()), ..brought },
        AccountChange { password_hash: Some("$2y$10$abcdefghijklmnopqrstuv".to_owned()), ..AccountChange::default() },
    ] {
        let error = client.put_account("ann", &change, None).await.unwrap_err();
        assert_eq!(error.problem().unwrap().field.as_deref(), Some("password_hash"), "{error}");
    }
    assert_eq!(harness.log.state().partners.accounts().get(&name).unwrap().password.hash().unwrap(), hash);
    harness.stop().await;
}

#[actix_web::test]
async fn invalid_accounts_are_refused() {
    let harness = Harness::start().await;
    let client = harness.local();
    let cases = [("ann", AccountChange::default(), "password"), ("ann", with_password("short"), "password")];
    for (name, change, field) in cases {
        let error = client.put_account(name, &change, None).await.unwrap_err();
        assert_eq!(error.problem().unwrap().field.as_deref(), Some(field), "{error}");
    }
    for name in ["a b", "-a", "a/b", "ä"] {
        let error = client.put_account(name, &with_password("good password"), None).await.unwrap_err();
        assert_eq!(error.problem().unwrap().field.as_deref(), Some("name"), "{error}");
    }
    assert!(client.accounts().await.unwrap().is_empty());
    harness.stop().await;
}

#[actix_web::test]
async fn a_route_is_read_back_without_its_key_and_can_be_removed() {
    let harness = Harness::start().await;
    let client = harness.local();
    for name in ["ann", "bob"] {
        client.put_account(name, &with_password("good password"), None).await.unwrap();
    }
    assert_eq!(code(client.route("ann", None).await), "not-found");
    let webhook = StepChange::Webhook(WebhookStep {
        key: Some(Password::new("hush hush")),
        timeout_ms: 1000,
        idempotent: true,
        ..WebhookStep::new("https://example.org/received")
    });
    let publish = StepChange::Publish(PublishStep::to_account("bob", "in"));
    let change = RouteChange {
        steps: vec![StepChange::Checksum(ChecksumStep::default()), publish, webhook],
        ..RouteChange::default()
    };
    let done = client.put_route("ann", None, &change, None).await.unwrap();
    let route = client.route("ann", None).await.unwrap();
    assert_eq!(route.version, done.version.unwrap());
    assert_eq!(route.steps[0].as_change(), &StepChange::Checksum(ChecksumStep::default()));
    assert!(matches!(
        route.steps[2].as_change(),
        StepChange::Webhook(WebhookStep { key: None, keep_key: true, timeout_ms: 1000, .. })
    ));
    assert_eq!(client.routes(None).await.unwrap(), [route]);

    let stranger = StepChange::Publish(PublishStep::to_account("carl", ""));
    let wrong =
        RouteChange { steps: vec![StepChange::Checksum(ChecksumStep::default()), stranger], ..RouteChange::default() };
    let error = client.put_route("ann", None, &wrong, None).await;
    assert_eq!(error.unwrap_err().problem().unwrap().field.as_deref(), Some("steps[1].account"));
    assert_eq!(code(client.put_route("carl", None, &change, None).await), "not-found");

    client.delete_route("ann", None).await.unwrap();
    assert!(client.routes(None).await.unwrap().is_empty());
    harness.stop().await;
}

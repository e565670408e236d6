//! The forms for administrators, their sessions and their credentials.

use std::time::Duration;

use flotilla_client::{Client, Login};
use flotilla_pki::{IssueParameters, KeyAlgorithm, LocalCertificate, shown_client_config};
use reqwest::StatusCode;
use totp_rs::Totp;

use crate::harness::{Harness, PASSWORD, authority};
use crate::scenes::upgraded;
use crate::user::WebUser;

#[actix_web::test]
async fn a_new_administrator_can_be_disabled_and_re_enabled() {
    const GIVEN: &str = "given to bob once";
    const OWN: &str = "bob's own password";
    let harness = upgraded().await;
    let root = WebUser::of(&harness, "root").await;
    let form = root.open("administrators").await.form("Add administrator");
    let added = form.fill("Name", "bob").choose("Role", "operator").fill("Password", GIVEN).submit().await;
    added.is_at("/console/administrators/bob");

    // The assigned password can only be used to set a new one.
    let bob = WebUser::anonymous(&harness);
    let page = bob.open("queue").await.log_in("bob", GIVEN).await;
    page.is_at("/console/password");
    let login = page.form("Change password").fill("New password", OWN).fill("New password again", OWN).submit().await;
    login.is_at("/console/login");
    login.log_in("bob", OWN).await.is_at("/console/overview");

    let disabled = added.form("Disable").confirm("API tokens will be revoked immediately").await;
    disabled.reads("h1", "disabled");
    let login = bob.open("queue").await;
    login.is_at("/console/login");
    let refused = login.log_in("bob", OWN).await;
    refused.reads("[role=alert]", "wrong");
    disabled.form("Enable").submit().await.reads("[role=status]", "can log in again");
    refused.log_in("bob", OWN).await.is_at("/console/queue");

    let ended = root.open("administrators").await.form("End").confirm("bob will have to log in again").await;
    ended.reads("[role=status]", "The session was ended");
    bob.open("queue").await.is_at("/console/login");
    harness.stop().await;
}

#[actix_web::test]
async fn the_last_administrator_cannot_be_disabled() {
    let harness = upgraded().await;
    harness.local().set_administrator_enabled("first", false).await.unwrap();
    let root = WebUser::of(&harness, "root").await;
    let refused = root.open("administrators/root").await.form("Disable").confirm("Disable root?").await;
    assert!(refused.has("[data-code=last-of-its-kind]"), "{refused}");
    harness.stop().await;
}

#[actix_web::test]
async fn a_token_is_shown_once_and_can_be_revoked() {
    let harness = upgraded().await;
    let page = WebUser::of(&harness, "operator").await.open("administrators").await;
    assert!(!page.has("#add"), "an operator may add administrators");
    let shown = page.form("Create").fill("Name", "backup").choose("Role", "auditor").submit().await;
    shown.reads("[role=status]", "will not be shown again");
    let token = shown.part("#secret").text();
    let ask = || harness.raw().get(format!("{}/api/v2.0/cluster", harness.url())).bearer_auth(&token).send();
    assert_eq!(ask().await.unwrap().status(), StatusCode::OK);

    let page = shown.follow("Done").await;
    assert!(!page.text().contains(&token), "the token is shown again");
    let revoked = page.form("Revoke").confirm("Revoke the API token backup").await;
    revoked.reads("[role=status]", "The API token was revoked");
    assert_eq!(ask().await.unwrap().status(), StatusCode::UNAUTHORIZED);
    harness.stop().await;
}

/// A certificate from a CA that is unknown to the cluster.
fn certificate() -> LocalCertificate {
    let parameters = IssueParameters {
        common_name: "backup".to_owned(),
        names: vec!["backup.example".to_owned()],
        node_id: None,
        lifetime: Duration::from_secs(86_400),
        algorithm: KeyAlgorithm::default(),
    };
    authority("elsewhere").issue("backup".parse().unwrap(), &parameters).unwrap()
}

async fn is_accepted(harness: &Harness, shown: &LocalCertificate) -> bool {
    let credentials = harness.credentials.current();
    let trust = &credentials.parts().trust;
    let tls = shown_client_config(trust, shown.chain_pem().as_bytes(), shown.key.to_pem().as_bytes()).unwrap();
    let client = Client::new(&harness.url(), tls, Login::None).unwrap();
    let Err(error) = client.administrators().await else { return true };
    assert_eq!(error.problem().map(|problem| problem.status), Some(401), "{error}");
    false
}

#[actix_web::test]
async fn a_client_certificate_can_be_registered_and_removed() {
    let harness = upgraded().await;
    let page = WebUser::of(&harness, "root").await.open("administrators").await;
    page.form("Add").submit().await.reads("[data-field=file]", "a file, or paste its text");

    let pasted = certificate();
    let form = page.form("Add").fill("Or paste its text", &pasted.chain_pem());
    let page = form.fill("Purpose, optional", "nightly backup").submit().await;
    page.reads("[role=status]", "The client certificate was added");
    assert!(is_accepted(&harness, &pasted).await);

    let chosen = certificate();
    let form = page.form("Add").choose("Administrator", "auditor");
    let page = form.attach("File", chosen.chain_pem().as_bytes()).submit().await;
    page.reads("[role=status]", "The client certificate was added");
    assert!(is_accepted(&harness, &chosen).await);

    let form = page.reads("tr", "nightly backup").form("Remove");
    let removed = form.confirm("of root? Programs that use it will be refused").await;
    removed.reads("[role=status]", "The client certificate was removed");
    assert!(!is_accepted(&harness, &pasted).await);
    assert!(is_accepted(&harness, &chosen).await);
    harness.stop().await;
}

#[actix_web::test]
async fn a_password_can_be_reset() {
    const NEW: &str = "a password for once";
    let harness = upgraded().await;
    let page = WebUser::anonymous(&harness).open("administrators/auditor").await.log_in("root", PASSWORD).await;
    page.is_at("/console/administrators/auditor");
    let reset = async |again: &str| {
        let form = page.form("Reset password").fill("New password", NEW).fill("New password again", again);
        form.confirm("Reset the password for auditor?").await
    };
    reset("a password for twice").await.reads("[data-field=again]", "The passwords differ");
    reset(NEW).await.reads("[role=status]", "The password was reset");
    WebUser::anonymous(&harness).open("audit").await.log_in("auditor", NEW).await.is_at("/console/password");
    harness.stop().await;
}

#[actix_web::test]
async fn a_second_factor_is_enrolled() {
    let harness = upgraded().await;
    let operator = WebUser::of(&harness, "operator").await;
    let page = operator.open("password").await.form("Set up").submit().await;
    page.reads("[role=status]", "They will not be shown again");
    let totp = Totp::from_url(page.link("open it in an app on this device").as_str()).unwrap();
    let code = totp.generate(flotilla_clock::machine_ms() / 1000).to_string();
    let confirmed = page.form("Confirm").fill("Code from the app", &code).submit().await;
    confirmed.reads("main", "Your login needs a code");

    let login = confirmed.form("Log out").submit().await;
    login.is_at("/console/login");
    let refused = login.log_in("operator", PASSWORD).await;
    refused.reads("[role=alert]", "code");
    let codes = page.part("#codes").text();
    let form = refused.form("Log in").fill("Password", PASSWORD).fill("Code", codes.split(' ').next().unwrap());
    form.submit().await.is_at("/console/overview");
    harness.stop().await;
}

//! Login records: every refusal gets a row, and a login counts as successful only after its last factor.

use std::time::Duration;

use flotilla_model::{Command, Protocol, PutAccount, StoredSetting};

use crate::log::name;
use crate::rig::{HANG_DEADLINE, PASSWORD, Rig, rig, rig_with};

/// Stops the gateway, which writes all rows. Returns the name and the failure of each.
pub(crate) async fn recorded(rig: Rig) -> Vec<(String, String)> {
    rig.gateway.stop(HANG_DEADLINE).await;
    let state = rig.log.state();
    assert!(state.tracking.activity().values().all(|row| row.remote == "127.0.0.1" && row.kind.name() == "login"));
    state
        .tracking
        .activity()
        .values()
        .map(|row| (row.who().to_owned(), row.failure.clone().unwrap_or_default()))
        .collect()
}

pub(crate) async fn status(rig: &Rig, name: &str, password: &str) -> u16 {
    rig.client.get(rig.url("/files/")).basic_auth(name, Some(password)).send().await.unwrap().status().as_u16()
}

fn rows(expected: &[(&str, &str)]) -> Vec<(String, String)> {
    expected.iter().map(|(name, failure)| ((*name).to_owned(), (*failure).to_owned())).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_refusal_has_one_row_with_its_reason() {
    let rig = rig_with(1, |config| {
        config.partners.attempts_max = 2;
        config.partners.attempts_recover = Duration::from_secs(600);
    })
    .await;
    assert_eq!(rig.client.get(rig.url("/files/")).send().await.unwrap().status(), 401, "a challenge is no refusal");
    assert_eq!(rig.client.get(rig.url("/files/")).bearer_auth("secret").send().await.unwrap().status(), 401);
    for name in ["ANN", "nobody", "administrator root"] {
        assert_eq!(status(&rig, name, "wrong").await, 401);
    }
    rig.log.put_account("ann", None, false, (None, None));
    assert_eq!((status(&rig, "ann", PASSWORD).await, status(&rig, "ann", PASSWORD).await), (401, 429));
    let expected = [
        ("(no name)", "the credentials are not valid HTTP Basic"),
        ("ann", "wrong password"),
        ("nobody", "no account has this name"),
        (r#""administrator root""#, "the name is not valid"),
        ("ann", "the account is disabled"),
        ("ann", "too many failed logins from this address"),
    ];
    assert_eq!(recorded(rig).await, rows(&expected));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_without_its_code_does_not_count_as_a_login() {
    let rig = rig().await;
    let account = PutAccount::new(name("ann"), 1);
    let settings = vec![StoredSetting::CodeProtocols(vec![Protocol::Https])];
    rig.log.apply(Command::Partners(PutAccount(PutAccount { settings, ..account })));
    assert_eq!(status(&rig, "ann", PASSWORD).await, 403);
    let post = async |path: &str, body: String| {
        let request = rig.client.post(rig.url(path)).header("content-type", "application/x-www-form-urlencoded");
        request.body(body).send().await.unwrap()
    };
    let page = post("/web/login", format!("name=ann&password={}", PASSWORD.replace(' ', "+"))).await;
    let page = page.text().await.unwrap();
    let half = page.split("name=\"half\" value=\"").nth(1).unwrap().split('"').next().unwrap();
    assert_eq!(post("/web/login/code", format!("half={half}&code=x")).await.status(), 401);
    let expected = [("ann", "a one-time code is needed"), ("ann", "the one-time code is wrong or was used before")];
    assert_eq!(recorded(rig).await, rows(&expected));
}

//! The expiry and the history of partners' passwords.

use flotilla_clock::now_ms;
use flotilla_model::parameter_names::{PARTNER_PASSWORD_AGE, PASSWORD_HISTORY};
use flotilla_model::{Command, ParameterChange, Password, PutAccount};
use reqwest::Response;

use crate::log::name;
use crate::page::{Visit, cookie_of, log_in, visit};
use crate::refused_logins::{recorded, status};
use crate::rig::{PASSWORD, Rig, header, problem, rig};

const DAY_S: u64 = 86_400;

/// Sets the maximum age. If expiry was off, it counts as switched on 30 days ago.
fn expire_after(rig: &Rig, days: u64) {
    rig.log.apply(Command::set_parameter(
        ParameterChange {
            name: PARTNER_PASSWORD_AGE.to_owned(),
            node: None,
            value: Some((days * DAY_S).to_string()),
            expected_version: None,
        },
        "root".to_owned(),
        now_ms() - 30 * DAY_S * 1000,
    ));
}

async fn session(rig: &Rig, password: &str) -> Visit {
    let mut visit = Visit { cookie: cookie_of(&log_in(rig, "ann", password).await), csrf: String::new() };
    let page = visit.page(rig, "/web/password").await;
    visit.csrf = page.split("data-csrf=\"").nth(1).unwrap().split('"').next().unwrap().to_owned();
    visit
}

async fn change(rig: &Rig, old: &str, new: &str) -> Response {
    session(rig, old).await.form(rig, "/web/password", &[("old", old), ("password", new), ("again", new)]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_password_is_refused_with_its_cause_only_if_it_is_correct() {
    let rig = rig().await;
    assert_eq!(status(&rig, "ann", PASSWORD).await, 200, "the cache now knows the password");
    expire_after(&rig, 20);
    let refusal = problem(rig.ask("GET", "/files/").send().await.unwrap(), 403, "password-expired").await;
    assert_eq!(status(&rig, "ann", "wrong").await, 401);
    let failures: Vec<_> = recorded(rig).await.into_iter().map(|(_, failure)| failure).collect();
    let detail = refusal["detail"].as_str().unwrap();
    assert!(
        detail.starts_with("the password expired on 20") && failures.iter().any(|row| row == detail),
        "{failures:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_warns_and_then_allows_only_a_new_password() {
    let rig = rig().await;
    let open = visit(&rig).await;
    expire_after(&rig, 90);
    assert!(!open.page(&rig, "/web/files/").await.contains("Your password expire"));
    expire_after(&rig, 40);
    assert!(open.page(&rig, "/web/files/").await.contains("Your password expires on "));
    expire_after(&rig, 20);
    for visit in [open, session(&rig, PASSWORD).await] {
        for path in ["/web/files/", "/web/keys"] {
            assert_eq!(header(&visit.get(&rig, path).send().await.unwrap(), "location"), "/web/password");
        }
        assert_eq!(header(&visit.form(&rig, "/web/keys", &[]).await, "location"), "/web/password");
        problem(visit.get(&rig, "/files/").send().await.unwrap(), 403, "password-expired").await;
        assert!(visit.page(&rig, "/web/password").await.contains("Your password expired on "));
    }
    assert_eq!(change(&rig, PASSWORD, PASSWORD).await.status(), 400);
    assert_eq!(change(&rig, PASSWORD, "violet tractor marmalade").await.status(), 303);
    assert_eq!(status(&rig, "ann", "violet tractor marmalade").await, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_refuses_a_recent_or_weak_password() {
    let rig = rig().await;
    rig.log.set(PASSWORD_HISTORY, "2");
    let [first, second, third] = ["violet tractor marmalade", "seven noisy lanterns", "quiet harbour in March"];
    assert_eq!(change(&rig, PASSWORD, first).await.status(), 303);
    assert_eq!(change(&rig, first, second).await.status(), 303);
    assert!(change(&rig, second, first).await.text().await.unwrap().contains("was used recently"));
    assert_eq!(change(&rig, second, third).await.status(), 303);
    assert_eq!(change(&rig, third, first).await.status(), 303);
    rig.log.set("PartnerPage.company", "Nordbank AG");
    for (weak, reason) in [
        ("password", "shorter than 15"),
        ("Password1234567!", "easy to guess"),
        ("I like the Nordbank", "contains the name"),
    ] {
        assert!(change(&rig, first, weak).await.text().await.unwrap().contains(reason), "{weak}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn replacing_an_imported_hash_does_not_extend_the_password() {
    let rig = rig().await;
    let password = Some(Password::Hash("$5$saltsalt$myjXcpMpE2Ofk7fj9hqyNYSn6lmWG4Mqnjx.KIRRr4/".to_owned()));
    rig.log.apply(Command::Partners(PutAccount(PutAccount { password, ..PutAccount::new(name("ann"), 1) })));
    expire_after(&rig, 20);
    assert_eq!(status(&rig, "ann", PASSWORD).await, 403);
    let state = rig.log.state();
    assert!(state.partners.accounts().get(&name("ann")).unwrap().password.hash().unwrap().starts_with("$argon2id$"));
}

//! Further logins of one account: each has its own credentials, lock-out and records, and learns nothing beyond its rights.

use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_model::{
    AccountName, Command, FolderRights, LoginKind, LoginOf, PutAccount, Release, Right, StoredSetting,
};
use reqwest::{Method, Response};

use crate::log::name;
use crate::page::{Visit, cookie_of, log_in};
use crate::refused_logins::status;
use crate::rig::{HANG_DEADLINE, PASSWORD, Rig, problem, rig_with};

const CLERK: &str = "clerk@ann";
const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";

/// The account `ann` with a login that has the same password, and may only upload to `in`.
async fn with_clerk() -> Rig {
    let rig = rig_with(1, |config| {
        config.partners.attempts_max = 2;
        config.partners.attempts_recover = Duration::from_secs(600);
    })
    .await;
    rig.log.apply(rig.log.state().use_formats(Release::newest(), "test", 1));
    let rule = |folder: &str, rights: &[Right]| FolderRights { folder: folder.to_owned(), rights: rights.to_vec() };
    let put = PutAccount {
        login: Some(LoginOf { account: name("ann"), kind: LoginKind::Person }),
        password: rig.log.state().partners.login_row(&name("ann")).map(|row| row.password.clone()),
        settings: vec![StoredSetting::Rights(vec![rule("", &[]), rule("in", &[Right::Write])])],
        ..PutAccount::new(name(CLERK), now_ms())
    };
    rig.log.apply(Command::Partners(PutAccount(put)));
    rig
}

async fn as_clerk(rig: &Rig, method: Method, path: &str) -> Response {
    let request = rig.client.request(method.clone(), rig.url(path)).basic_auth("Clerk@Ann", Some(PASSWORD));
    if method == Method::PUT { request.body("hello") } else { request }.send().await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_changes_only_its_own_password_and_keys() {
    let rig = with_clerk().await;
    let mut visit = Visit { cookie: cookie_of(&log_in(&rig, CLERK, PASSWORD).await), csrf: String::new() };
    let page = visit.page(&rig, "/web/password").await;
    visit.csrf = page.split("data-csrf=\"").nth(1).unwrap().split('"').next().unwrap().to_owned();
    let new = "violet tractor marmalade";
    assert_eq!(visit.form(&rig, "/web/keys", &[("public_keys", KEY), ("label", "")]).await.status(), 303);
    assert_eq!(
        visit.form(&rig, "/web/password", &[("old", PASSWORD), ("password", new), ("again", new)]).await.status(),
        303
    );
    let state = rig.log.state();
    assert_eq!(["ann", CLERK].map(|who| state.partners.ssh_keys_of(&name(who)).count()), [0, 1]);
    assert_eq!([status(&rig, "ann", PASSWORD).await, status(&rig, "ann", new).await], [200, 401]);
    // The login has no right on the top folder.
    assert_eq!([status(&rig, CLERK, new).await, status(&rig, CLERK, PASSWORD).await], [403, 401]);
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_passwords_count_for_one_login_and_are_recorded_under_its_account() {
    let rig = with_clerk().await;
    for expected in [401, 401, 429] {
        assert_eq!(status(&rig, CLERK, "wrong").await, expected);
    }
    assert_eq!(status(&rig, "ann", PASSWORD).await, 200);
    rig.gateway.stop(HANG_DEADLINE).await;
    let state = rig.log.state();
    assert!(state.tracking.activity().len() > 1);
    for row in state.tracking.activity().values() {
        assert_eq!((row.who(), row.login().map(AccountName::as_str)), ("ann", row.failure.as_ref().map(|_| CLERK)));
    }
    assert_eq!(
        state.logins_of(&name("ann")).map(|login| login.last_use().is_some()).collect::<Vec<_>>(),
        [true, false]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn receipts_and_events_reveal_nothing_beyond_the_rights_of_a_login() {
    let rig = with_clerk().await;
    crate::receipts::add_key(&rig);
    rig.put("/files/in/salaries.csv", "secret").await;
    assert_eq!(as_clerk(&rig, Method::PUT, "/files/in/order.csv").await.status(), 201);
    let list = as_clerk(&rig, Method::GET, "/receipts/transfers").await.text().await.unwrap();
    assert!(list.contains("order.csv") && !list.contains("salaries"), "{list}");
    problem(as_clerk(&rig, Method::GET, "/receipts/transfers/1").await, 404, "no-such-receipt").await;
    problem(as_clerk(&rig, Method::GET, "/events/1").await, 403, "no-right").await;
    let receipt = rig.get("/receipts/transfers/2").await;
    assert!(String::from_utf8_lossy(&receipt).contains("\"login\": \"clerk@ann\""));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_cancels_only_the_uploads_that_it_could_send() {
    let rig = with_clerk().await;
    for (path, expected) in [("hr/salaries.csv", 403), ("in/order.csv", 204)] {
        let at = crate::resumable::create(&rig, path, 5).await;
        let request = rig.client.delete(rig.url(&at)).basic_auth(CLERK, Some(PASSWORD));
        assert_eq!(crate::resumable::tus(request).send().await.unwrap().status(), expected, "{path}");
    }
}

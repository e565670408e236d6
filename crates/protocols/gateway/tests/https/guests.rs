//! The guests' door, with invitations and password resets. The numbers are those of the rules in `docs/design/grants.md`.

use flotilla_clock::now_ms;
use flotilla_model::*;
use flotilla_sessions::link_secret_hash;
use reqwest::{Method, RequestBuilder, Response, StatusCode};

use crate::log::name;
use crate::page::{cookie_of, log_in, visit};
use crate::rig::{PASSWORD, Rig, header, rig, wait_until};

fn switch_on(rig: &Rig) {
    let integration = Integration { kind: Integration::MAIL.to_owned(), ..Integration::default() };
    let relay = PutIntegration { name: "relay".parse().unwrap(), integration, expected_version: None, now_ms: 1 };
    rig.log.apply(Command::from(relay));
    rig.log.set("Mail.server", "relay");
    rig.log.set("Gateway.publicUrl", "https://files.example");
    let settings = vec![StoredSetting::Contact("ann@example.org".to_owned())];
    rig.log.apply(Command::Partners(PutAccount(PutAccount { settings, ..PutAccount::new(name("ann"), now_ms()) })));
}

/// Takes the part of the worker that mails the latest grant.
fn mailed(rig: &Rig) -> (GrantId, String) {
    let id = *rig.log.state().grants.last().unwrap().0;
    let secret = format!("{:040}", id.0);
    let note = GrantMailNote::Secret(link_secret_hash(&secret).unwrap());
    rig.log.apply(Command::from(NoteGrantMail { id, note, now_ms: now_ms() }));
    (id, secret)
}

fn invite(rig: &Rig, lifetime_ms: u64) -> (GrantId, String) {
    let account = name("ann");
    let login = name("ann");
    let by = "ada".to_owned();
    rig.log.apply(Command::from(Invite { account, login, language: String::new(), lifetime_ms, by, now_ms: now_ms() }));
    mailed(rig)
}

async fn invited() -> (Rig, GrantId, String) {
    let rig = rig().await;
    switch_on(&rig);
    let (id, secret) = invite(&rig, 3_600_000);
    (rig, id, secret)
}

fn post(rig: &Rig, path: &str, form: &str) -> RequestBuilder {
    rig.client.post(rig.url(path)).header("content-type", "application/x-www-form-urlencoded").body(form.to_owned())
}

async fn knock(rig: &Rig, secret: &str) -> Response {
    post(rig, "/guest/", &format!("secret={secret}")).send().await.unwrap()
}

async fn get(rig: &Rig, path: &str, cookie: &str) -> Response {
    rig.client.get(rig.url(path)).header("cookie", cookie).send().await.unwrap()
}

async fn whole(response: Response) -> (StatusCode, String) {
    (response.status(), response.text().await.unwrap())
}

async fn choose_password(rig: &Rig, id: GrantId, cookie: &str) -> Response {
    let page = get(rig, &format!("/guest/{id}/"), cookie).await.text().await.unwrap();
    let csrf = page.split("name=\"csrf\" value=\"").nth(1).unwrap().split('"').next().unwrap();
    let send = |csrf: &str| {
        let form = format!("csrf={csrf}&password=violet+tractor+marmalade&again=violet+tractor+marmalade");
        post(rig, &format!("/guest/{id}/password"), &form).header("cookie", cookie).send()
    };
    assert_eq!(send("forged").await.unwrap().status(), StatusCode::FORBIDDEN);
    send(csrf).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_display_name_never_appears_without_the_account() {
    let rig = rig().await;
    switch_on(&rig);
    let settings = vec![StoredSetting::DisplayName("<Bob> (bob)".to_owned())];
    rig.log.apply(Command::Partners(PutAccount(PutAccount { settings, ..PutAccount::new(name("ann"), now_ms()) })));
    assert_eq!(rig.log.state().partner_name("ann"), "<Bob> [bob] (ann)");
    let page = visit(&rig).await.page(&rig, "/web/files/").await;
    assert!(page.contains("&#60;Bob&#62; (bob)</bdi> · ann"), "{page}");

    let (id, secret) = invite(&rig, 3_600_000);
    let cookie = cookie_of(&knock(&rig, &secret).await);
    let (_, page) = whole(get(&rig, &format!("/guest/{id}/"), &cookie).await).await;
    assert!(page.contains("&#60;Bob&#62;") && page.contains("<strong>ann</strong>"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rule_1_while_the_door_is_off_its_paths_do_not_exist() {
    let rig = rig().await;
    let status = async |path: &str| get(&rig, path, "").await.status();
    let offers_reset = async || get(&rig, "/web/login", "").await.text().await.unwrap().contains("/guest/reset");
    let unknown = status("/nowhere/").await;
    for path in ["/guest/", "/guest/reset", "/guest/1/"] {
        assert_eq!(status(path).await, unknown, "{path}");
    }
    assert!(!offers_reset().await);
    switch_on(&rig);
    assert!(offers_reset().await && status("/guest/reset").await.is_success());
    rig.log.set("Passwords.partnerReset", "false");
    assert_eq!([status("/guest/").await, status("/guest/reset").await], [StatusCode::OK, unknown]);
}

#[tokio::test(flavor = "multi_thread")]
async fn rule_2_a_guests_cookie_opens_no_account_and_an_accounts_cookie_no_grant() {
    let (rig, id, secret) = invited().await;
    let home = format!("/guest/{id}/");
    let partner = visit(&rig).await.cookie;
    assert!(!knock(&rig, &"0".repeat(40)).await.headers().contains_key("set-cookie"));
    let from_elsewhere = post(&rig, "/guest/", &format!("secret={secret}")).header("sec-fetch-site", "cross-site");
    assert_eq!(from_elsewhere.send().await.unwrap().status(), StatusCode::FORBIDDEN);
    let guest = cookie_of(&knock(&rig, &secret).await);
    for cookie in [partner.clone(), partner.replace("-partner=", &format!("-guest-{id}="))] {
        assert_eq!(get(&rig, &home, &cookie).await.status(), StatusCode::NOT_FOUND);
    }
    assert_eq!(get(&rig, &format!("{home}sheet.txt"), &guest).await.status(), StatusCode::NOT_FOUND);
    assert_eq!(choose_password(&rig, id, &guest).await.status(), StatusCode::SEE_OTHER);
    assert!(get(&rig, &format!("{home}sheet.txt"), &guest).await.text().await.unwrap().contains("files.example"));
    for cookie in [guest.clone(), guest.replace(&format!("-guest-{id}="), "-partner=")] {
        assert_eq!(get(&rig, "/files/", &cookie).await.status(), StatusCode::UNAUTHORIZED);
        assert!(header(&get(&rig, "/web/files/", &cookie).await, "location").starts_with("/web/login"));
    }
    let again = post(&rig, "/guest/", &format!("secret={secret}")).header("cookie", &guest).send().await.unwrap();
    assert_eq!(header(&again, "location"), home, "the guest returns with the same mail");
    assert_eq!(log_in(&rig, "ann", "violet tractor marmalade").await.status(), StatusCode::SEE_OTHER);
}

#[tokio::test(flavor = "multi_thread")]
async fn rule_4_get_and_head_use_up_nothing_and_send_no_mail() {
    let (rig, id, secret) = invited().await;
    let guest = cookie_of(&knock(&rig, &secret).await);
    let before = rig.log.state();
    let inside = ["", "password", "finish", "test-file"].map(|rest| format!("/guest/{id}/{rest}"));
    for path in [format!("/guest/?secret={secret}"), "/guest/reset?name=ann".to_owned()].into_iter().chain(inside) {
        for method in [Method::GET, Method::HEAD] {
            let answer = rig.client.request(method, rig.url(&path)).header("cookie", &guest).send().await.unwrap();
            assert!(!answer.headers().contains_key("set-cookie"), "{path}");
            assert_eq!(
                [header(&answer, "referrer-policy"), header(&answer, "cache-control")],
                ["no-referrer", "no-store"]
            );
        }
    }
    assert_eq!(rig.log.state().digest(), before.digest());
    // A filter that even clicks binds the invitation to no browser.
    let person = cookie_of(&knock(&rig, &secret).await);
    assert_eq!(choose_password(&rig, id, &person).await.status(), StatusCode::SEE_OTHER);
    assert_eq!(get(&rig, &format!("/guest/{id}/"), &guest).await.status(), StatusCode::NOT_FOUND);
}

#[tokio::test(flavor = "multi_thread")]
async fn rule_5_no_host_of_a_request_reaches_the_worker_that_builds_the_link() {
    let rig = rig().await;
    switch_on(&rig);
    let mut request =
        post(&rig, "/guest/reset", "name=ann&to=ann@other.example").header("forwarded", "host=other.example");
    for name in ["host", "x-forwarded-host", "origin"] {
        request = request.header(name, "other.example");
    }
    assert!(!request.send().await.unwrap().text().await.unwrap().contains("other.example"));
    wait_until("the reset is queued", || !rig.log.state().grants.is_empty()).await;
    let mut stored = Vec::new();
    rig.log.state().encode_snapshot(&mut stored).unwrap();
    let stored = String::from_utf8_lossy(&stored);
    assert!(stored.contains("ann@example.org") && !stored.contains("other.example"));
    let (id, secret) = mailed(&rig);
    let answer = choose_password(&rig, id, &cookie_of(&knock(&rig, &secret).await)).await;
    assert_eq!(header(&answer, "location"), "/web/login?notice=password");
    assert_eq!(log_in(&rig, "ann", PASSWORD).await.status(), StatusCode::UNAUTHORIZED);
}

#[tokio::test(flavor = "multi_thread")]
async fn rule_7_closed_links_get_one_page_and_all_names_one_answer() {
    let (rig, id, used) = invited().await;
    let closed = whole(knock(&rig, "no secret").await).await;
    assert_eq!(closed.0, StatusCode::NOT_FOUND);
    choose_password(&rig, id, &cookie_of(&knock(&rig, &used).await)).await;
    assert_eq!(whole(knock(&rig, &used).await).await, closed);
    let (id, revoked) = invite(&rig, 3_600_000);
    rig.log.apply(Command::from(RevokeGrant { id }));
    assert_eq!(whole(knock(&rig, &revoked).await).await, closed);
    let (_, expired) = invite(&rig, 60_000);
    rig.log.apply(Command::Tick { now_ms: now_ms() + 120_000 });
    for secret in [expired, "0".repeat(40)] {
        assert_eq!(whole(knock(&rig, &secret).await).await, closed);
    }

    let ask = async |name: &str| whole(post(&rig, "/guest/reset", &format!("name={name}")).send().await.unwrap()).await;
    let first = ask("ann").await;
    assert_eq!(first.0, StatusCode::OK);
    for name in ["ann", "nobody", "no+name!"] {
        assert_eq!(ask(name).await, first, "{name}");
    }
    let has_reset = || rig.log.state().grants.values().any(|grant| grant.purpose.name() == "reset");
    wait_until("the mail is queued after the answer", has_reset).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_browser_can_be_the_guest_of_two_grants() {
    let (rig, invitation, first) = invited().await;
    let language = String::new();
    let remote = String::new();
    rig.log.apply(Command::from(RequestReset { login: name("ann"), language, remote, now_ms: now_ms() }));
    let (reset, second) = mailed(&rig);
    let cookies = [cookie_of(&knock(&rig, &first).await), cookie_of(&knock(&rig, &second).await)];
    for id in [invitation, reset] {
        assert_eq!(get(&rig, &format!("/guest/{id}/"), &cookies.join("; ")).await.status(), StatusCode::OK);
    }
    let renamed = cookies[0].replace(&format!("-{invitation}="), &format!("-{reset}="));
    assert_eq!(get(&rig, &format!("/guest/{reset}/"), &renamed).await.status(), StatusCode::NOT_FOUND);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reset_can_be_requested_by_mail_address() {
    let (rig, _, _) = invited().await;
    let address = rig.log.state().login(&name("ann")).unwrap().mail().unwrap().to_owned();
    let ask = async |name: &str| whole(post(&rig, "/guest/reset", &format!("name={name}")).send().await.unwrap()).await;
    assert_eq!(ask("nobody@example.org").await, ask(&address.to_uppercase()).await);
    let has_reset =
        || rig.log.state().grants.values().any(|grant| grant.purpose.name() == "reset" && grant.recipient == address);
    wait_until("the mail is queued for the stored address", has_reset).await;
}

//! Links and file requests, as their makers and recipients use them. The numbers are those of the rules in `docs/design/grants.md`.

use std::sync::Arc;

use flotilla_clock::now_ms;
use flotilla_model::*;
use flotilla_sessions::{link_secret_hash, mailed_code_hash};
use reqwest::{RequestBuilder, Response, StatusCode};

use crate::log::name;
use crate::page::{Visit, cookie_of, visit};
use crate::rig::{Rig, SECRETS, header, rig, second, wait_until};

fn set(rig: &Rig, setting: StoredSetting) {
    let put = PutAccount { settings: vec![setting], ..PutAccount::new(name("ann"), now_ms()) };
    rig.log.apply(Command::Partners(PutAccount(put)));
}

/// `ann` has the file `out/a.html`, may make links, and is logged in.
async fn with_links() -> (Rig, Visit) {
    let rig = rig().await;
    rig.put("/files/out/a.html", "<b>hello</b>").await;
    for kind in [Integration::MAIL, "scanner"] {
        let name = kind.parse().unwrap();
        let integration = Integration { kind: kind.to_owned(), ..Integration::default() };
        rig.log.apply(Command::Integrations(PutIntegration { name, integration, expected_version: None, now_ms: 1 }));
    }
    rig.log.set("Mail.server", Integration::MAIL);
    rig.log.set("Gateway.publicUrl", "https://files.example");
    set(&rig, StoredSetting::Links(Some(links::LinkPolicy::All)));
    let visit = visit(&rig).await;
    assert_eq!(visit.get(&rig, "/web/links").send().await.unwrap().status(), StatusCode::NOT_FOUND);
    rig.log.set("Links.enabled", "true");
    (rig, visit)
}

async fn make(rig: &Rig, visit: &Visit, subject: (&str, &str)) -> Response {
    let note = ("note", "<script>note</script>");
    visit.form(rig, "/web/links", &[subject, ("to", "bo@example.org"), ("days", "1"), ("uses", "1"), note]).await
}

/// The recipient of the latest link. The test takes the part of the worker that mails the link and its code.
struct Recipient {
    id: GrantId,
    cookie: String,
}

impl Recipient {
    async fn enter(rig: &Rig) -> Self {
        let id = *rig.log.state().grants.last().unwrap().0;
        let secret = format!("{:040}", id.0);
        let note = |note| rig.log.apply(Command::Grants(NoteGrantMail { id, note, now_ms: now_ms() }));
        note(GrantMailNote::Secret(link_secret_hash(&secret).unwrap()));
        let knock = |code: &str| {
            let request =
                rig.client.post(rig.url("/guest/")).header("content-type", "application/x-www-form-urlencoded");
            request.body(format!("secret={secret}{code}")).send()
        };
        assert_eq!(knock("").await.unwrap().status(), StatusCode::OK);
        let data = rig.log.state().queue.events().last().unwrap().data().unwrap().read().unwrap();
        let ProductMail { topic: MailTopic::Code { number, .. }, .. } = serde_json::from_slice(&data).unwrap() else {
            panic!("no code is being mailed")
        };
        note(GrantMailNote::Code { number, hash: mailed_code_hash(&SECRETS.current(), id, "1") });
        Self { id, cookie: cookie_of(&knock("&code=1").await.unwrap()) }
    }

    fn get(&self, rig: &Rig, rest: &str) -> RequestBuilder {
        rig.client.get(rig.url(&format!("/guest/{}/{rest}", self.id))).header("cookie", &self.cookie)
    }

    async fn status(&self, rig: &Rig, rest: &str) -> u16 {
        self.get(rig, rest).send().await.unwrap().status().as_u16()
    }

    async fn page(&self, rig: &Rig) -> String {
        self.get(rig, "").send().await.unwrap().text().await.unwrap()
    }

    async fn send(&self, rig: &Rig, csrf: &str, file: &str, contents: &str) -> u16 {
        let part =
            |name: &str, value: &str| format!("--b\r\nContent-Disposition: form-data; name={name}\r\n\r\n{value}\r\n");
        let body = part("\"csrf\"", csrf) + &part(&format!("\"file\"; filename=\"{file}\""), contents) + "--b--\r\n";
        let request = rig.client.post(rig.url(&format!("/guest/{}/", self.id))).header("cookie", &self.cookie);
        request
            .header("content-type", "multipart/form-data; boundary=b")
            .body(body)
            .send()
            .await
            .unwrap()
            .status()
            .as_u16()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rule_9_each_request_names_a_stored_version_and_checks_the_makers_rights() {
    let (rig, visit) = with_links().await;
    let form = visit.form(&rig, "/web/links", &[("folder", "out"), ("name", "a.html")]).await.text().await.unwrap();
    assert!(form.contains("name=\"path\" value=\"out/a.html\""), "{form}");
    assert_eq!(make(&rig, &visit, ("path", "out")).await.status(), StatusCode::BAD_REQUEST);
    assert_eq!(make(&rig, &visit, ("path", "out/a.html")).await.status(), StatusCode::SEE_OTHER);
    let guest = Recipient::enter(&rig).await;
    assert_eq!(guest.status(&rig, "files/0").await, 200);
    for rest in ["files/1", "files/a.html", "files/out/a.html", "files/0/"] {
        assert_eq!(guest.status(&rig, rest).await, 404, "{rest}");
    }
    let as_partner = rig.client.get(rig.url("/files/out/a.html")).header("cookie", &guest.cookie);
    assert_eq!(as_partner.send().await.unwrap().status(), StatusCode::UNAUTHORIZED);
    set(&rig, StoredSetting::Rights(vec![FolderRights { folder: "out".to_owned(), rights: vec![Right::List] }]));
    assert_eq!(guest.status(&rig, "files/0").await, 404);
    assert_eq!(make(&rig, &visit, ("path", "out/a.html")).await.status(), StatusCode::FORBIDDEN);
    set(&rig, StoredSetting::Rights(Vec::new()));
    assert_eq!(guest.status(&rig, "files/0").await, 200);
    rig.put("/files/out/a.html", "the next version").await;
    assert_eq!(guest.status(&rig, "files/0").await, 404);
    assert!(visit.page(&rig, "/web/links").await.contains("bo@example.org"));
    visit.form(&rig, "/web/links", &[("revoke", guest.id.to_string().as_str())]).await;
    assert_eq!(guest.status(&rig, "").await, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn rule_10_files_are_attachments_and_notes_are_plain_text() {
    let (rig, visit) = with_links().await;
    make(&rig, &visit, ("path", "out/a.html")).await;
    let guest = Recipient::enter(&rig).await;
    let page = guest.page(&rig).await;
    assert!(
        page.contains("a.html") && page.contains(";note") && !page.contains("<script>") && !page.contains("out/"),
        "{page}"
    );
    for (range, expected) in [("bytes=3-", "hello</b>"), ("bytes=0-2", "<b>")] {
        let answer = guest.get(&rig, "files/0").header("range", range).send().await.unwrap();
        let headers =
            ["content-type", "content-disposition", "x-content-type-options"].map(|name| header(&answer, name));
        assert_eq!(headers, ["application/octet-stream", "attachment; filename*=UTF-8''a.html", "nosniff"]);
        assert!(header(&answer, "content-security-policy").contains("sandbox"));
        assert_eq!(answer.text().await.unwrap(), expected);
    }
    wait_until("the two ranges count as a download", || rig.log.file("out/a.html").unwrap().fetched_ms.is_some()).await;
    let state = rig.log.state();
    let row = state.tracking.activity().last().unwrap().1;
    assert_eq!((row.protocol, row.remote.as_str()), (Protocol::Link, "bo@example.org from 127.0.0.1"));
}

#[tokio::test(flavor = "multi_thread")]
async fn rule_11_uploads_stay_in_their_folder_and_within_their_size_and_are_not_listed() {
    let (rig, visit) = with_links().await;
    let other = second(2, rig.log.clone(), Arc::clone(&rig.nodes), rig.passwords.clone(), |_| {}).await;
    rig.log.set("Links.maxUploadSize", "10");
    assert_eq!(make(&rig, &visit, ("folder", "out")).await.status(), StatusCode::BAD_REQUEST, "there is no scanner");
    set(&rig, StoredSetting::HoldUntilScanned(Some("scanner".parse().unwrap())));
    assert_eq!(make(&rig, &visit, ("folder", "out")).await.status(), StatusCode::SEE_OTHER);
    let guest = Recipient::enter(&rig).await;
    let page = guest.page(&rig).await;
    let csrf = page.split("name=\"csrf\" value=\"").nth(1).unwrap().split('"').next().unwrap();
    assert_eq!(guest.send(&rig, "wrong", "a.html", "1").await, 403);
    assert_eq!(guest.send(&rig, csrf, "../a.html", "1").await, 303);
    assert_eq!(guest.send(&rig, csrf, "a.html", "22").await, 303);
    let (one, two) = tokio::join!(guest.send(&rig, csrf, "b", "4444"), guest.send(&other, csrf, "c", "4444"));
    assert_eq!((one.min(two), one.max(two)), (303, 413));
    let stored = |file: &str| rig.log.file(&format!("out/request-{}/{file}", guest.id)).unwrap();
    assert_eq!(
        [stored("a.html").length, stored("a (2).html").length, rig.log.file("out/a.html").unwrap().length],
        [1, 2, 12]
    );
    assert!(rig.log.state().contents.is_held(stored("a.html").blob));
    let page = guest.page(&rig).await;
    assert!(page.contains("received 3 files") && !page.contains("a.html"), "{page}");
    assert_eq!(guest.status(&rig, "files/0").await, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_form_for_a_new_code_replaces_a_valid_one_and_a_link_without_files_loses_no_use() {
    let (rig, visit) = with_links().await;
    make(&rig, &visit, ("path", "out/a.html")).await;
    let id = *rig.log.state().grants.last().unwrap().0;
    let secret = "1".repeat(40);
    let note = GrantMailNote::Secret(link_secret_hash(&secret).unwrap());
    rig.log.apply(Command::Grants(NoteGrantMail { id, note, now_ms: now_ms() }));
    let knock = |fields: &str| {
        let request = rig.client.post(rig.url("/guest/")).header("content-type", "application/x-www-form-urlencoded");
        request.body(format!("secret={secret}{fields}")).send()
    };
    let page = knock("").await.unwrap().text().await.unwrap();
    let shown = page.split("name=\"replace\" value=\"").nth(1).unwrap().split('"').next().unwrap();
    let mails = rig.log.state().queue.events().len();
    for fields in ["", "&replace=1"] {
        assert!(knock(fields).await.unwrap().text().await.unwrap().contains("already sent a code"));
    }
    assert_eq!(rig.log.state().queue.events().len(), mails);
    knock(&format!("&replace={shown}")).await.unwrap();
    assert_eq!(rig.log.state().queue.events().len(), mails + 1);
    rig.put("/files/out/a.html", "the next version").await;
    assert_eq!(knock("&code=1").await.unwrap().status(), StatusCode::CONFLICT);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partner_cannot_ask_for_files_that_nobody_would_get() {
    let (rig, visit) = with_links().await;
    set(&rig, StoredSetting::HoldUntilScanned(Some("scanner".parse().unwrap())));
    let rights = vec![Right::List, Right::Write];
    set(&rig, StoredSetting::Rights(vec![FolderRights { folder: "out".to_owned(), rights }]));
    assert_eq!(make(&rig, &visit, ("folder", "out")).await.status(), StatusCode::BAD_REQUEST);
}

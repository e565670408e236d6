//! The partner's page, as used by a browser without JavaScript and by an attacker.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use flotilla_body_memory::LARGE_ARCHIVE_MEMBERS;
use flotilla_model::{ActivityKind, ChangeSshAccess, Command, FilePath, MoveFile};
use futures::{StreamExt, stream};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::{RequestBuilder, Response, StatusCode};

use crate::log::name;
use crate::rig::{PASSWORD, Rig, bytes_of, header, problem, rig, rig_with, second, wait_until};

const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; \
    form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

fn fields(request: RequestBuilder, fields: &[(&str, &str)]) -> RequestBuilder {
    let encode = |text: &str| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
    let body = fields.iter().map(|(name, value)| format!("{name}={}", encode(value))).collect::<Vec<_>>().join("&");
    request.header("content-type", "application/x-www-form-urlencoded").body(body)
}

/// A browser that is logged in.
pub(crate) struct Visit {
    pub(crate) cookie: String,
    pub(crate) csrf: String,
}

pub(crate) async fn log_in(rig: &Rig, account: &str, password: &str) -> Response {
    let form = [("name", account), ("password", password), ("next", "")];
    fields(rig.client.post(rig.url("/web/login")), &form).send().await.unwrap()
}

pub(crate) fn cookie_of(response: &Response) -> String {
    let cookie = header(response, "set-cookie");
    assert!(cookie.ends_with("; Path=/; Secure; HttpOnly; SameSite=Strict"), "{cookie}");
    cookie.split(';').next().unwrap().to_owned()
}

pub(crate) async fn visit(rig: &Rig) -> Visit {
    let answer = log_in(rig, "ann", PASSWORD).await;
    assert_eq!((answer.status(), header(&answer, "location")), (StatusCode::SEE_OTHER, "/web/files/"));
    let cookie = cookie_of(&answer);
    let page = rig.client.get(rig.url("/web/files/")).header("cookie", &cookie).send().await.unwrap();
    assert_eq!(header(&page, "content-security-policy"), POLICY);
    assert_eq!((header(&page, "cache-control"), header(&page, "x-content-type-options")), ("no-store", "nosniff"));
    let text = page.text().await.unwrap();
    let csrf = text.split("data-csrf=\"").nth(1).unwrap().split('"').next().unwrap().to_owned();
    Visit { cookie, csrf }
}

impl Visit {
    pub(crate) fn get(&self, rig: &Rig, path: &str) -> RequestBuilder {
        rig.client.get(rig.url(path)).header("cookie", &self.cookie)
    }

    pub(crate) async fn page(&self, rig: &Rig, path: &str) -> String {
        let answer = self.get(rig, path).send().await.unwrap();
        assert_eq!(answer.status(), StatusCode::OK, "{path}");
        answer.text().await.unwrap()
    }

    pub(crate) async fn form(&self, rig: &Rig, path: &str, wanted: &[(&str, &str)]) -> Response {
        let mut form = vec![("csrf", self.csrf.as_str())];
        form.extend(wanted);
        fields(rig.client.post(rig.url(path)).header("cookie", &self.cookie), &form).send().await.unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn browsers_are_redirected_to_the_login_but_api_clients_are_not() {
    let rig = rig().await;
    let ask = |path: &str, accept: &str| rig.client.get(rig.url(path)).header("accept", accept).send();
    let start = ask("/", "text/html,*/*").await.unwrap();
    assert_eq!((start.status(), header(&start, "location")), (StatusCode::SEE_OTHER, "/web/files/"));
    let files = ask("/web/files/in/", "text/html").await.unwrap();
    assert_eq!(header(&files, "location"), "/web/login?next=/web/files/in/");
    assert_eq!(ask("/web/login?next=/web/files/in/", "text/html").await.unwrap().status(), StatusCode::OK);
    for (path, accept) in [("/", "*/*"), ("/files/", "text/html"), ("/files/x", "*/*")] {
        let answer = ask(path, accept).await.unwrap();
        assert_eq!(answer.status(), StatusCode::UNAUTHORIZED);
        assert!(header(&answer, "www-authenticate").starts_with("Basic"), "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_is_valid_on_every_node_until_it_ends() {
    let rig = rig().await;
    let other = second(2, rig.log.clone(), Arc::clone(&rig.nodes), rig.passwords.clone(), |_| {}).await;
    let visit = visit(&rig).await;
    assert!(visit.page(&other, "/web/files/").await.contains("ann"));
    let out = visit.form(&other, "/web/logout", &[]).await;
    assert_eq!(header(&out, "location"), "/web/login?notice=out");
    assert!(header(&out, "set-cookie").contains("Max-Age=0"));
    let after = visit.get(&rig, "/web/files/").send().await.unwrap();
    assert_eq!(header(&after, "location"), "/web/login");
    let file = visit.get(&rig, "/files/").send().await.unwrap();
    assert_eq!(file.status(), StatusCode::UNAUTHORIZED);
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_passwords_are_limited_on_the_page_too() {
    // On a busy machine, the ten checks take longer than the usual recovery of one attempt.
    let rig = rig_with(1, |config| config.partners.attempts_recover = std::time::Duration::from_secs(600)).await;
    for _ in 0..10 {
        let refused = log_in(&rig, "ann", "wrong").await;
        assert_eq!((refused.status(), header(&refused, "set-cookie")), (StatusCode::UNAUTHORIZED, ""));
        assert_eq!(header(&refused, "www-authenticate"), "", "the browser does not ask by itself");
        assert!(refused.text().await.unwrap().contains("The name or the password is wrong"));
    }
    assert_eq!(log_in(&rig, "ann", PASSWORD).await.status(), StatusCode::TOO_MANY_REQUESTS);
    problem(rig.ask("GET", "/files/").send().await.unwrap(), 429, "too-many-attempts").await;
    assert_eq!(rig.metrics.shared.logins_failed.load(Ordering::Relaxed), 10);
}

#[tokio::test(flavor = "multi_thread")]
async fn other_sites_can_neither_log_in_nor_make_changes() {
    let rig = rig().await;
    let form = [("name", "ann"), ("password", PASSWORD)];
    let elsewhere = rig.client.post(rig.url("/web/login")).header("sec-fetch-site", "cross-site");
    let elsewhere = fields(elsewhere, &form).send().await.unwrap();
    assert_eq!((elsewhere.status(), header(&elsewhere, "set-cookie")), (StatusCode::FORBIDDEN, ""));
    rig.put("/files/x", "hello").await;
    let mut visit = visit(&rig).await;
    let put = rig.client.put(rig.url("/files/y")).header("cookie", &visit.cookie).body("x").send().await.unwrap();
    problem(put, 403, "csrf-token-wrong").await;
    let token = visit.csrf.clone();
    visit.csrf = "AAAAAAAAAAAAAAAAAAAAAA".to_owned();
    for (path, wanted) in
        [("/web/delete", &[("path", "x")][..]), ("/web/rename", &[("path", "x"), ("to", "y")]), ("/web/logout", &[])]
    {
        assert_eq!(visit.form(&rig, path, wanted).await.status(), StatusCode::FORBIDDEN, "{path}");
    }
    assert!(rig.log.file("x").is_some() && rig.log.file("y").is_none());
    let put = rig.client.put(rig.url("/files/y")).header("cookie", &visit.cookie).header("x-csrf-token", token);
    assert_eq!(put.body("x").send().await.unwrap().status(), StatusCode::CREATED, "a page's script");
}

#[tokio::test(flavor = "multi_thread")]
async fn files_can_be_managed_through_forms() {
    let rig = rig().await;
    let visit = visit(&rig).await;
    let body = format!(
        "--b\r\nContent-Disposition: form-data; name=\"csrf\"\r\n\r\n{}\r\n\
         --b\r\nContent-Disposition: form-data; name=\"folder\"\r\n\r\nin\r\n\
         --b\r\nContent-Disposition: form-data; name=\"into\"\r\n\r\nnew\r\n\
         --b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.txt\"\r\n\r\nhello\r\n\
         --b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"b.txt\"\r\n\r\nworld\r\n--b--\r\n",
        visit.csrf
    );
    let post = |body: String| {
        let request = rig.client.post(rig.url("/web/send")).header("cookie", &visit.cookie);
        request.header("content-type", "multipart/form-data; boundary=b").body(body).send()
    };
    let sent = post(body.clone()).await.unwrap();
    assert_eq!((sent.status(), header(&sent, "location")), (StatusCode::SEE_OTHER, "/web/files/in/new/?notice=sent"));
    assert_eq!(
        (rig.get("/files/in/new/a.txt").await, rig.get("/files/in/new/b.txt").await),
        ("hello".into(), "world".into())
    );
    let page = visit.page(&rig, "/web/files/in/new/?notice=sent").await;
    assert!(page.contains("href=\"/files/in/new/a.txt?download\"") && page.contains("Your files were sent."), "{page}");
    let fetched = visit.get(&rig, "/files/in/new/a.txt?download").send().await.unwrap();
    assert_eq!(header(&fetched, "content-disposition"), "attachment; filename*=UTF-8''a.txt");
    assert!(header(&fetched, "content-security-policy").contains("sandbox"));
    assert_eq!(fetched.text().await.unwrap(), "hello");

    let renamed = visit.form(&rig, "/web/rename", &[("path", "in/new/a.txt"), ("to", "out/c.txt")]).await;
    assert_eq!(header(&renamed, "location"), "/web/files/in/new/?notice=renamed");
    let taken = visit.form(&rig, "/web/rename", &[("path", "in/new/b.txt"), ("to", "out/c.txt")]).await;
    assert_eq!(taken.status(), StatusCode::PRECONDITION_FAILED);
    let deleted = visit.form(&rig, "/web/delete", &[("path", "in/new/b.txt")]).await;
    assert_eq!(header(&deleted, "location"), "/web/files/in/new/?notice=deleted");
    assert!(rig.log.file("in/new/b.txt").is_none() && rig.log.file("out/c.txt").is_some());

    rig.put("/files/in/new/b.txt", "another").await;
    let taken = post(body.clone()).await.unwrap();
    assert_eq!(taken.status(), StatusCode::PRECONDITION_FAILED);
    assert!(taken.text().await.unwrap().contains("were not replaced: in/new/b.txt"));
    assert_eq!(
        (rig.get("/files/in/new/a.txt").await, rig.get("/files/in/new/b.txt").await),
        ("hello".into(), "another".into())
    );
    let wish = "--b\r\nContent-Disposition: form-data; name=\"replace\"\r\n\r\nyes\r\n";
    let first = "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.txt\"";
    assert_eq!(post(body.replace(first, &format!("{wish}{first}"))).await.unwrap().status(), StatusCode::SEE_OTHER);
    assert_eq!(rig.get("/files/in/new/b.txt").await, "world");

    let unsigned = body.replace(&visit.csrf, "AAAAAAAAAAAAAAAAAAAAAA").replace("a.txt", "d.txt");
    assert_eq!(post(unsigned).await.unwrap().status(), StatusCode::FORBIDDEN);
    let outside = body.replace("filename=\"a.txt\"", "filename=\"..\"");
    assert_eq!(post(outside).await.unwrap().status(), StatusCode::BAD_REQUEST);
    assert!(rig.log.file("in/new/d.txt").is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_form_without_a_field_boundary_is_not_buffered_indefinitely() {
    let rig = rig().await;
    let visit = visit(&rig).await;
    let post = |body: reqwest::Body| {
        let request = rig.client.post(rig.url("/web/send")).header("cookie", &visit.cookie);
        request.header("content-type", "multipart/form-data; boundary=b").body(body).send()
    };
    for begin in ["", "--b\r\nX-Endless: ", "--b"] {
        // The sender sends this much and then stalls forever.
        let pieces = std::iter::once(Bytes::from_static(begin.as_bytes()))
            .chain(std::iter::repeat_n(Bytes::from_static(&[b' '; 16 << 10]), 128));
        let body = stream::iter(pieces.map(Ok::<_, std::io::Error>)).chain(stream::pending());
        let answer = tokio::time::timeout(Duration::from_secs(10), post(reqwest::Body::wrap_stream(body))).await;
        let answer = answer.expect("the form is still being read").unwrap();
        assert_eq!(answer.status(), StatusCode::BAD_REQUEST, "{begin:?}");
        let page = answer.text().await.unwrap();
        assert!(page.contains("No field begins within 1048576 bytes"), "{page}");
    }
    let file = bytes_of(5 << 20, 1);
    let head = format!(
        "--b\r\nContent-Disposition: form-data; name=\"csrf\"\r\n\r\n{}\r\n\
         --b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"large\"\r\n\r\n",
        visit.csrf
    );
    let sent = post([head.as_bytes(), &file, b"\r\n--b--\r\n"].concat().into()).await.unwrap();
    assert_eq!(sent.status(), StatusCode::SEE_OTHER, "a file may be as long as ever");
    assert_eq!(rig.get("/files/large").await, file);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hostile_name_is_displayed_harmlessly() {
    let rig = rig().await;
    let hostile = "<img src=x onerror=alert(1)>\" onmouseover=\"alert(2)&'.html";
    let path = FilePath::parse(hostile).unwrap();
    rig.put("/files/x", "<script>alert(1)</script>").await;
    let from = FilePath::parse("x").unwrap();
    let to = path;
    rig.log.apply(Command::Files(MoveFile { account: name("ann"), from, to, overwrite: false, now_ms: 1 }));
    let visit = visit(&rig).await;
    let page = visit.page(&rig, "/web/files/").await;
    assert!(!page.contains("<img src=x") && !page.contains("\" onmouseover"), "{page}");
    let address = page.split("<td class=\"name\"><a href=\"").nth(1).unwrap().split('"').next().unwrap();
    let file = visit.get(&rig, address).send().await.unwrap();
    assert_eq!(file.status(), StatusCode::OK);
    let disposition = header(&file, "content-disposition");
    assert!(disposition.starts_with("attachment; filename*=UTF-8''%3Cimg%20src"), "{disposition}");
    assert!(
        header(&file, "content-security-policy").contains("sandbox")
            && header(&file, "x-content-type-options") == "nosniff"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_change_ends_every_session_and_is_audited() {
    let rig = rig().await;
    let [visit, other] = [visit(&rig).await, visit(&rig).await];
    let new = "a new long password";
    let change = |old: &'static str, password: &'static str, again: &'static str| {
        let visit = &visit;
        let rig = &rig;
        async move { visit.form(rig, "/web/password", &[("old", old), ("password", password), ("again", again)]).await }
    };
    assert_eq!(change("wrong", new, new).await.status(), StatusCode::UNAUTHORIZED);
    assert_eq!(change(PASSWORD, new, "another one").await.status(), StatusCode::BAD_REQUEST);
    assert_eq!(change(PASSWORD, "short", "short").await.status(), StatusCode::BAD_REQUEST);
    rig.log.set("Passwords.minLength", "20");
    let too_short = change(PASSWORD, new, new).await.text().await.unwrap();
    assert!(too_short.contains("The password is shorter than 20 characters"), "{too_short}");
    rig.log.set("Passwords.minLength", "19");
    assert_eq!(rig.log.state().partners.sessions().len(), 2);
    let changed = change(PASSWORD, new, new).await;
    assert_eq!(header(&changed, "location"), "/web/login?notice=password");
    for visit in [&visit, &other] {
        let after = visit.get(&rig, "/web/files/").send().await.unwrap();
        assert_eq!(header(&after, "location"), "/web/login");
    }
    assert_eq!(log_in(&rig, "ann", PASSWORD).await.status(), StatusCode::UNAUTHORIZED);
    assert_eq!(log_in(&rig, "ann", new).await.status(), StatusCode::SEE_OTHER);
    let state = rig.log.state();
    let row = state.audit.values().next_back().unwrap();
    assert_eq!((row.origin.who.as_str(), row.operation.as_str()), ("partner ann", "account.put-with-password"));
}

#[tokio::test(flavor = "multi_thread")]
async fn folders_can_be_managed_through_forms() {
    let rig = rig().await;
    let visit = visit(&rig).await;
    let made = visit.form(&rig, "/web/make-folder", &[("folder", ""), ("name", " new ")]).await;
    assert_eq!(header(&made, "location"), "/web/files/new/?notice=made");
    let again = visit.form(&rig, "/web/make-folder", &[("folder", ""), ("name", "new")]).await;
    assert!(again.status().is_client_error());
    rig.put("/files/new/x", "hello").await;
    visit.form(&rig, "/web/rename", &[("path", "new"), ("to", "old")]).await;
    assert_eq!(rig.get("/files/old/x").await, "hello");
    let deleted = visit.form(&rig, "/web/delete", &[("path", "old")]).await;
    assert_eq!(header(&deleted, "location"), "/web/files/?notice=folder-deleted");
    assert!(rig.log.state().files.is_empty());
}

/// Python's ZIP reader is independent of our implementation.
const LIST: &str = "import sys, zipfile\nwith zipfile.ZipFile(sys.argv[1]) as z:\n    assert z.testzip() is None\n    for i in z.infolist(): print(i.filename, i.file_size, i.CRC)";

#[tokio::test(flavor = "multi_thread")]
async fn selected_files_download_as_one_archive_and_are_recorded_as_fetched() {
    let rig = rig().await;
    let visit = visit(&rig).await;
    rig.put("/files/in/ä b.csv", "hello").await;
    rig.put("/files/in/d/e/large", bytes_of(300_000, 1)).await;
    rig.put("/files/in/empty", "").await;
    rig.put("/files/in/other", "not chosen").await;
    visit.form(&rig, "/web/make-folder", &[("folder", "in/d"), ("name", "none")]).await;
    let chosen = [("folder", "in"), ("name", "ä b.csv"), ("name", "d"), ("name", "empty")];
    let archive = visit.form(&rig, "/web/archive", &chosen).await;
    assert_eq!((archive.status(), header(&archive, "content-type")), (StatusCode::OK, "application/zip"));
    assert_eq!(header(&archive, "content-disposition"), "attachment; filename*=UTF-8''in.zip");
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("in.zip");
    std::fs::write(&file, archive.bytes().await.unwrap()).unwrap();
    let listed = std::process::Command::new("python3").args(["-X", "utf8", "-c", LIST]).arg(&file).output().unwrap();
    let text = String::from_utf8_lossy(&listed.stdout);
    let errors = String::from_utf8_lossy(&listed.stderr);
    let names: Vec<_> = text.lines().map(|line| line.rsplit_once(' ').unwrap().0).collect();
    assert_eq!(names, ["ä b.csv 5", "d/e/large 300000", "d/none/ 0", "empty 0"], "{errors}");
    let fetched = || {
        let state = rig.log.state();
        state
            .tracking
            .activity()
            .values()
            .filter(|row| row.fetched.is_some())
            .map(|row| row.path.clone())
            .collect::<Vec<_>>()
    };
    wait_until("the downloads are recorded", || fetched().len() == 3).await;
    assert_eq!(fetched(), ["in/ä b.csv", "in/d/e/large", "in/empty"]);
    assert_eq!(visit.form(&rig, "/web/archive", &[("folder", "in")]).await.status(), StatusCode::BAD_REQUEST);
}

/// Files that count as fetched may be replaced by later ones.
#[tokio::test(flavor = "multi_thread")]
async fn a_file_counts_as_fetched_only_when_fully_sent() {
    let rig = rig().await;
    let visit = visit(&rig).await;
    rig.put("/files/a", "hello").await;
    rig.put("/files/b", bytes_of(8 << 20, 1)).await;
    let downloads = || {
        let rows = rig.log.state().tracking.activity().values().cloned().collect::<Vec<_>>();
        rows.into_iter().filter(|row| row.kind == ActivityKind::Download).collect::<Vec<_>>()
    };
    let end = rig.ask("GET", "/files/a").header("range", "bytes=-1").send().await.unwrap();
    assert_eq!(end.text().await.unwrap(), "o");
    wait_until("the end is recorded", || downloads().len() == 1).await;
    assert_eq!(downloads()[0].fetched, None, "one byte is not the file");

    let mut archive = visit.form(&rig, "/web/archive", &[("folder", ""), ("name", "a"), ("name", "b")]).await;
    assert!(archive.chunk().await.unwrap().is_some());
    drop(archive);
    wait_until("the interrupted archive is recorded", || downloads().len() == 3).await;
    assert!(downloads().iter().all(|row| row.fetched.is_none()), "{:?}", downloads());
    assert_eq!(rig.get("/files/a").await, "hello");
    wait_until("the whole file is recorded", || downloads().iter().any(|row| row.fetched.is_some())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn long_paths_do_not_produce_huge_pages_or_archives() {
    let rig = rig().await;
    let visit = visit(&rig).await;
    let folder = vec!["f".repeat(250); 16].join("/");
    rig.log.put_files((0..2100).map(|number| format!("{folder}/{number:04}")));
    let page = visit.page(&rig, &format!("/web/files/{folder}/")).await;
    assert!(page.len() < 1 << 20 && page.contains("?after=0015"), "{}", page.len());
    // The search needs a second turn for this name.
    let found = visit.page(&rig, &format!("/web/files/{folder}/?contains=2099")).await;
    assert!(found.contains("data-name=\"2099\"") && !found.contains("?after="));
    let answer = visit.form(&rig, "/web/archive", &[("folder", ""), ("name", &folder[..250])]).await;
    assert_eq!(answer.status(), StatusCode::BAD_REQUEST);
    assert!(answer.text().await.unwrap().contains("The paths in an archive"));
}

/// The budget belongs to the process, so no other test here may download a large archive.
#[tokio::test(flavor = "multi_thread")]
async fn only_large_archives_are_refused_while_their_budget_is_full() {
    let rig = rig().await;
    let visit = visit(&rig).await;
    rig.log.put_files((0..1600).map(|number| format!("many/{number:04}")));
    let large = [("folder", ""), ("name", "many")];
    let small = [("folder", "many"), ("name", "0000")];
    let whole = LARGE_ARCHIVE_MEMBERS.reserve(usize::MAX).await;
    assert_eq!(visit.form(&rig, "/web/archive", &large).await.status(), StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(visit.form(&rig, "/web/archive", &small).await.status(), StatusCode::OK);
    drop(whole);
    assert_eq!(visit.form(&rig, "/web/archive", &large).await.status(), StatusCode::OK);
}

#[tokio::test(flavor = "multi_thread")]
async fn oversized_forms_are_refused() {
    let rig = rig().await;
    let answer = log_in(&rig, "ann", &"p".repeat(33_000)).await;
    assert!(answer.text().await.unwrap().contains("larger than 32768 bytes"));
    let answer = visit(&rig).await.form(&rig, "/web/delete", &[("name", "a"); 5000]).await;
    assert_eq!(answer.status(), StatusCode::BAD_REQUEST);
    assert!(answer.text().await.unwrap().contains("more than 5000 fields"));
}

/// Distinct Ed25519 keys, one per line.
fn public_keys(count: usize) -> String {
    let line =
        |number| format!("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+{number:03}+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti\n");
    let is_key = |text: &String| flotilla_ssh_keys::NewKeys { text, ..Default::default() }.read().is_ok();
    (0..1000).map(line).filter(is_key).take(count).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_form_is_applied_once_and_atomically() {
    let rig = rig().await;
    let visit = visit(&rig).await;
    let comments: String = (0..501).map(|number| format!("# {number}\n")).collect();
    for (form, status, keys) in [
        ([("public_keys", public_keys(1).repeat(2000)), ("label", String::new())], StatusCode::SEE_OTHER, 1),
        ([("public_keys", public_keys(1)), ("label", String::new())], StatusCode::SEE_OTHER, 1),
        ([("public_keys", public_keys(101)), ("label", String::new())], StatusCode::BAD_REQUEST, 1),
        ([("public_keys", public_keys(2) + &comments), ("label", String::new())], StatusCode::BAD_REQUEST, 1),
        ([("public_keys", public_keys(2)), ("label", "x".repeat(9000))], StatusCode::BAD_REQUEST, 1),
        ([("remove", "SHA256:unknown".to_owned()), ("label", String::new())], StatusCode::NOT_FOUND, 1),
        ([("public_keys", public_keys(100)), ("label", String::new())], StatusCode::SEE_OTHER, 100),
        ([("public_keys", public_keys(101)), ("label", String::new())], StatusCode::BAD_REQUEST, 100),
    ] {
        let form = form.each_ref().map(|(name, value)| (*name, value.as_str()));
        let answer = visit.form(&rig, "/web/keys", &form).await;
        let state = rig.log.state();
        let rows = state.audit.values().filter(|row| row.origin.who == "partner ann").count();
        assert_eq!((answer.status(), state.partners.ssh_keys().len(), rows), (status, keys, keys));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pasting_a_key_again_keeps_the_limits_set_by_an_administrator() {
    let rig = rig().await;
    let visit = visit(&rig).await;
    let text = public_keys(1);
    let networks = ["192.0.2.0/24".to_owned()];
    let limited = flotilla_ssh_keys::NewKeys {
        text: &text,
        label: Some("desk"),
        networks: &networks,
        expires_ms: Some(5),
        added_by: "ada",
        now_ms: 1,
    };
    let key = limited.read().unwrap().remove(0);
    let change = flotilla_model::SshAccessChange::PutKey(key.clone());
    rig.log.apply(Command::Partners(ChangeSshAccess { account: name("ann"), change, now_ms: 1 }));
    for (options, label, status, kept_label) in [
        ("", "", StatusCode::SEE_OTHER, "desk"),
        ("", "laptop", StatusCode::SEE_OTHER, "laptop"),
        ("", "", StatusCode::SEE_OTHER, "laptop"),
        ("from=\"198.51.100.0/24\" ", "", StatusCode::BAD_REQUEST, "laptop"),
        ("expiry-time=\"20991231\" ", "", StatusCode::BAD_REQUEST, "laptop"),
    ] {
        let answer =
            visit.form(&rig, "/web/keys", &[("public_keys", &format!("{options}{text}")), ("label", label)]).await;
        assert_eq!(answer.status(), status, "{options}");
        assert_eq!(answer.text().await.unwrap().contains("Only an administrator"), !options.is_empty());
        let kept: Vec<_> = rig.log.state().partners.ssh_keys().values().cloned().collect();
        assert_eq!(kept, [flotilla_model::SshKey { label: kept_label.to_owned(), ..key.clone() }]);
    }
}

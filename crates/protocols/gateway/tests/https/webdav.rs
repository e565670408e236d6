//! WebDAV, with direct requests and with the public `litmus` suite, which must be on the `PATH`.

use flotilla_model::{BlobId, Command, FilePath, FileStored, MakeFolder, NodeId, Protocol, PutCondition, Sha256};
use reqwest::Response;
use roxmltree::Document;

use crate::log::name;
use crate::rig::{Rig, etag, header, problem, rig};

const DAV: &str = "DAV:";

async fn find(rig: &Rig, path: &str, depth: &str) -> Response {
    rig.ask("PROPFIND", path)
        .header("depth", depth)
        .body("<propfind xmlns='DAV:'><allprop/></propfind>")
        .send()
        .await
        .unwrap()
}

/// The href, folder flag and length of each entry.
async fn entries(response: Response) -> Vec<(String, bool, Option<u64>)> {
    assert_eq!(
        (response.status().as_u16(), header(&response, "content-type")),
        (207, "application/xml; charset=utf-8")
    );
    let text = response.text().await.unwrap();
    let document = Document::parse(&text).unwrap();
    let responses = document.descendants().filter(|node| node.has_tag_name((DAV, "response")));
    let read = |response: roxmltree::Node<'_, '_>| {
        let text = |tag: &str| {
            response
                .descendants()
                .find(|node| node.has_tag_name((DAV, tag)))
                .and_then(|node| node.text())
                .map(str::to_owned)
        };
        assert_eq!(text("status").as_deref(), Some("HTTP/1.1 200 OK"));
        let is_folder = response.descendants().any(|node| node.has_tag_name((DAV, "collection")));
        (text("href").unwrap(), is_folder, text("getcontentlength").map(|length| length.parse().unwrap()))
    };
    responses.map(read).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn propfind_lists_a_folder() {
    let rig = rig().await;
    rig.put("/files/in/a%26b", "hello").await;
    rig.put("/files/in/sub/x", "hello").await;
    let folder = ("/files/in/".to_owned(), true, None);
    let file = ("/files/in/a%26b".to_owned(), false, Some(5));
    let all = vec![folder.clone(), file.clone(), ("/files/in/sub/".to_owned(), true, None)];
    assert_eq!(entries(find(&rig, "/files/in/", "1").await).await, all);
    assert_eq!(entries(find(&rig, "/files/in", "1").await).await, all);
    assert_eq!(entries(find(&rig, "/files/in/", "0").await).await, [folder]);
    assert_eq!(entries(find(&rig, "/files/in/a%26b", "0").await).await, [file]);
    assert_eq!(entries(find(&rig, "/files/", "0").await).await, [("/files/".to_owned(), true, None)]);
    problem(find(&rig, "/files/none", "1").await, 404, "not-found").await;
    problem(find(&rig, "/files/", "infinity").await, 403, "depth-infinite").await;
    assert_eq!(entries(find(&rig, "/files/in/a%26b", "infinity").await).await.len(), 1);
    assert_eq!(entries(rig.ask("PROPFIND", "/files/in/a%26b").send().await.unwrap()).await.len(), 1);
    problem(rig.ask("PROPFIND", "/files/none").send().await.unwrap(), 404, "not-found").await;
    problem(find(&rig, "/files/", "2").await, 400, "bad-header").await;
    problem(rig.ask("PROPFIND", "/files/").send().await.unwrap(), 403, "depth-infinite").await;
    let long = rig.ask("PROPFIND", "/files/").header("depth", "0").body(vec![b' '; 70_000]).send().await.unwrap();
    problem(long, 413, "too-large").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_folder_is_streamed_completely() {
    let rig = rig().await;
    for number in 0..1501_u32 {
        rig.log.apply(Command::from(FileStored {
            account: name("ann"),
            path: FilePath::parse(&format!("many/{number:04}{}", if number % 2 == 0 { "/x" } else { "" })).unwrap(),
            blob: BlobId(number.into()),
            length: 1,
            sha256: Sha256([1; 32]),
            holders: vec![NodeId(1), NodeId(2)],
            node: NodeId(1),
            protocol: Protocol::Https,
            remote: String::new(),
            condition: PutCondition::Any,
            started_ms: 1,
            now_ms: 1,
        }));
    }
    let found = entries(find(&rig, "/files/many/", "1").await).await;
    assert_eq!(found.len(), 1502);
    assert!(found.is_sorted() && found.last().unwrap().0 == "/files/many/1500/");
    let page = rig.ask("GET", "/files/many/").header("accept", "text/html").send().await.unwrap().text().await.unwrap();
    assert_eq!(page.matches("href=").count(), 1502);
    assert!(page.ends_with("</html>\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn options_lists_the_methods_and_unknown_methods_are_refused() {
    let rig = rig().await;
    let response = rig.client.request(reqwest::Method::OPTIONS, rig.url("/files/")).send().await.unwrap();
    assert_eq!((response.status().as_u16(), header(&response, "dav")), (204, "1, 2, 3"));
    assert!(header(&response, "allow").contains("PROPFIND"));
    for method in ["POST", "PATCH", "BREW"] {
        let response = rig.ask(method, "/files/a").send().await.unwrap();
        assert!(header(&response, "allow").contains("PUT"), "{method}");
        problem(response, 405, "method-not-allowed").await;
    }
    for path in ["/", "/as2/HttpReceiver"] {
        let response = rig.ask("POST", path).header("AS2-From", "SHOP").send().await.unwrap();
        assert_eq!(response.status(), 403, "{path} receives AS2, and does not know this partner");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn folders_are_created_and_removed() {
    let rig = rig().await;
    rig.put("/files/in/a", "hello").await;
    for path in ["/files/new", "/files/x/y/z/"] {
        assert_eq!(rig.ask("MKCOL", path).send().await.unwrap().status(), 201, "{path}");
        assert_eq!(find(&rig, path, "0").await.status(), 207, "{path}");
    }
    for path in ["/files/", "/files/in", "/files/in/", "/files/in/a", "/files/new"] {
        problem(rig.ask("MKCOL", path).send().await.unwrap(), 405, "folder-exists").await;
    }
    problem(rig.ask("MKCOL", "/files/new").body("x").send().await.unwrap(), 415, "encoding-unsupported").await;
    problem(rig.ask("DELETE", "/files/none/").send().await.unwrap(), 404, "not-found").await;
    problem(rig.ask("DELETE", "/files/").send().await.unwrap(), 403, "top-folder").await;
    for path in ["/files/in/", "/files/x"] {
        assert_eq!(rig.ask("DELETE", path).send().await.unwrap().status(), 204, "{path}");
        problem(rig.ask("GET", path).send().await.unwrap(), 404, "not-found").await;
    }
    rig.log.set("Files.makeFolders", "false");
    problem(rig.ask("MKCOL", "/files/a/b").send().await.unwrap(), 409, "folder-missing").await;
    problem(rig.put("/files/a/b", "x").await, 409, "folder-missing").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn folders_are_copied_and_moved() {
    let rig = rig().await;
    rig.put("/files/in/a", "hello").await;
    rig.put("/files/in/sub/b", "other").await;
    let place = |method: &str, from: &str, to: &str| rig.ask(method, from).header("destination", to);
    assert_eq!(place("COPY", "/files/in/", "/files/copy/").send().await.unwrap().status(), 201);
    assert_eq!(place("MOVE", "/files/in", "/files/moved").send().await.unwrap().status(), 201);
    assert_eq!((rig.get("/files/copy/sub/b").await, rig.get("/files/moved/a").await), ("other".into(), "hello".into()));
    assert_eq!(rig.nodes.total(), 4, "no bytes were copied");
    problem(place("COPY", "/files/copy", "/files/copy/sub/x").send().await.unwrap(), 403, "into-itself").await;
    let onto = || place("COPY", "/files/moved/a", "/files/copy");
    problem(onto().send().await.unwrap(), 409, "path-is-folder").await;
    assert_eq!(onto().header("overwrite", "T").send().await.unwrap().status(), 204, "asked for expressly");
    assert_eq!(rig.get("/files/copy").await, "hello");
}

#[tokio::test(flavor = "multi_thread")]
async fn different_spellings_of_a_name_address_the_same_file() {
    let rig = rig().await;
    let short = "/files/%C3%BC/%C3%A4.txt";
    let long = "/files/u%CC%88/a%CC%88.txt";
    rig.put(long, "mac").await;
    assert_eq!(rig.get(short).await, "mac");
    assert_eq!(rig.put(short, "linux").await.status(), 204);
    assert_eq!(rig.get(long).await, "linux");
    assert_eq!(entries(find(&rig, "/files/", "1").await).await[1].0, "/files/%C3%BC/");
    // The form in which an earlier release stored the name.
    rig.log.apply(Command::Files(MakeFolder {
        account: name("ann"),
        path: FilePath::parse("o\u{308}").unwrap(),
        now_ms: 1,
    }));
    rig.put("/files/%C3%B6/x", "old").await;
    assert_eq!(rig.get("/files/o%CC%88/x").await, "old");
}

async fn send(rig: &Rig, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Response {
    let mut request = rig.ask(method, path).header("content-length", body.len());
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    request.body(body.to_owned()).send().await.unwrap()
}

const LOCK: &str = "<?xml version=\"1.0\"?><D:lockinfo xmlns:D=\"DAV:\"><D:lockscope><D:exclusive/></D:lockscope>\
     <D:locktype><D:write/></D:locktype><D:owner><D:href>me</D:href></D:owner></D:lockinfo>";

/// Mimics how the Windows redirector writes a new file, based on third-party traces.
#[tokio::test(flavor = "multi_thread")]
async fn windows_explorer_stores_a_file() {
    let rig = rig().await;
    rig.log.route("ann", "file.received");
    let path = "/files/Neue%20Datei.csv";
    assert_eq!(send(&rig, "PUT", path, &[], "").await.status(), 201);
    let locked = send(&rig, "LOCK", path, &[("timeout", "Second-3600")], LOCK).await;
    let token = header(&locked, "lock-token").to_owned();
    assert_eq!(locked.status(), 200);
    let times = "<?xml version=\"1.0\" encoding=\"utf-8\" ?><D:propertyupdate xmlns:D=\"DAV:\" xmlns:Z=\"urn:schemas-microsoft-com:\">\
         <D:set><D:prop><Z:Win32CreationTime>Sun, 13 Sep 2020 12:26:40 GMT</Z:Win32CreationTime>\
         <Z:Win32LastModifiedTime>Sun, 13 Sep 2020 12:26:40 GMT</Z:Win32LastModifiedTime>\
         <Z:Win32FileAttributes>00000000</Z:Win32FileAttributes></D:prop></D:set></D:propertyupdate>";
    let condition = format!("({token})");
    let holds = [("if", condition.as_str())];
    assert_eq!(send(&rig, "PROPPATCH", path, &holds, times).await.status(), 207);
    assert_eq!(rig.ask("HEAD", path).send().await.unwrap().status(), 200);
    problem(send(&rig, "PUT", path, &[], "of another").await, 423, "locked").await;
    assert_eq!(send(&rig, "PUT", path, &holds, "contents").await.status(), 204);
    assert_eq!(send(&rig, "PROPPATCH", path, &holds, times).await.status(), 207);
    assert_eq!(send(&rig, "UNLOCK", path, &[("lock-token", &token)], "").await.status(), 204);
    let state = rig.log.state();
    let events: Vec<_> = state.queue.events().values().map(|event| event.file().unwrap().length).collect();
    assert_eq!(events, [8], "what follows on an upload sees the contents alone");
    let modified = rig.ask("HEAD", path).send().await.unwrap();
    assert_eq!(header(&modified, "last-modified"), "Sun, 13 Sep 2020 12:26:40 GMT");
}

/// Mimics webdavfs on macOS, where a lock creates the file.
#[tokio::test(flavor = "multi_thread")]
async fn finder_stores_a_file() {
    let rig = rig().await;
    let path = "/files/a%CC%88.txt";
    let locked = send(&rig, "LOCK", path, &[("depth", "0"), ("timeout", "Infinite")], LOCK).await;
    let token = header(&locked, "lock-token").to_owned();
    assert_eq!(locked.status(), 201);
    let condition = format!("({token})");
    assert_eq!(send(&rig, "PUT", path, &[("if", &condition)], "mac").await.status(), 204);
    let renewed = send(&rig, "LOCK", path, &[("if", &condition), ("timeout", "Second-600")], "").await;
    assert_eq!(renewed.status(), 200);
    let found = find(&rig, path, "0").await.text().await.unwrap();
    assert!(found.contains("<D:owner><href xmlns=\"DAV:\">me</href></D:owner>"), "{found}");
    problem(rig.ask("DELETE", path).send().await.unwrap(), 423, "locked").await;
    assert_eq!(send(&rig, "DELETE", path, &[("if", &condition)], "").await.status(), 204);
    problem(send(&rig, "UNLOCK", path, &[("lock-token", &token)], "").await, 409, "no-such-lock").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requested_properties_are_returned_or_reported_missing() {
    let rig = rig().await;
    rig.put("/files/a", "hello").await;
    let change = "<propertyupdate xmlns='DAV:'><set><prop><c xmlns='urn:x'>r&amp;d</c></prop></set></propertyupdate>";
    assert_eq!(send(&rig, "PROPPATCH", "/files/a", &[], change).await.status(), 207);
    let body = "<propfind xmlns='DAV:'><prop><getcontentlength/><c xmlns='urn:x'/><d xmlns='urn:x'/></prop></propfind>";
    let answer = send(&rig, "PROPFIND", "/files/a", &[("depth", "0")], body).await.text().await.unwrap();
    let document = Document::parse(&answer).unwrap();
    let stats = document.descendants().filter(|node| node.has_tag_name((DAV, "propstat")));
    let stats: Vec<_> = stats
        .map(|stat| stat.descendants().filter(|node| node.is_text()).filter_map(|node| node.text()).collect::<Vec<_>>())
        .collect();
    assert_eq!(stats, [vec!["5", "r&d", "HTTP/1.1 200 OK"], vec!["HTTP/1.1 404 Not Found"]]);
    let protected = "<propertyupdate xmlns='DAV:'><set><prop><getetag>x</getetag></prop></set></propertyupdate>";
    let refused = send(&rig, "PROPPATCH", "/files/a", &[], protected).await.text().await.unwrap();
    assert!(refused.contains("403 Forbidden"), "{refused}");
    let bomb = "<!DOCTYPE a [<!ENTITY b \"bbbb\">]><propfind xmlns='DAV:'><allprop/></propfind>";
    problem(send(&rig, "PROPFIND", "/files/a", &[("depth", "0")], bomb).await, 400, "bad-xml").await;
    let tree = find(&rig, "/", "1").await;
    assert_eq!(entries(tree).await.into_iter().map(|entry| entry.0).collect::<Vec<_>>(), ["/", "/files/"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_put_without_a_length_or_chunked_encoding_changes_nothing() {
    let rig = rig().await;
    rig.put("/files/a", "precious").await;
    let mut raw = crate::raw::connect(&rig).await.unwrap();
    raw.head("PUT /files/a", "").await;
    assert_eq!(raw.status().await, 411);
    assert_eq!(rig.get("/files/a").await, "precious");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_litmus_suite_passes() {
    let rig = rig().await;
    rig.log.set("Files.makeFolders", "false");
    let folder = tempfile::tempdir().unwrap();
    let output = tokio::process::Command::new("litmus")
        .current_dir(folder.path())
        .args(["-k", &rig.url("/files/"), "ann", crate::rig::PASSWORD])
        .stdin(std::process::Stdio::null())
        .output()
        .await
        .unwrap();
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    let summaries = printed.lines().filter(|line| line.contains("summary for"));
    let summaries: Vec<_> = summaries.collect();
    assert!(summaries.len() == 5 && summaries.iter().all(|line| line.contains(" 0 failed")), "{printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn files_are_renamed() {
    let rig = rig().await;
    rig.put("/files/in/a", "hello").await;
    rig.put("/files/b", "other").await;
    let shift = |from: &str, to: String| rig.ask("MOVE", from).header("destination", to);
    let response = shift("/files/in/a", rig.url("/files/out/%C3%A4")).send().await.unwrap();
    assert_eq!((response.status().as_u16(), header(&response, "location")), (201, "/files/out/%C3%A4"));
    assert_eq!(rig.get("/files/out/%C3%A4").await, "hello");
    problem(rig.ask("GET", "/files/in/a").send().await.unwrap(), 404, "not-found").await;
    let kept = shift("/files/b", "/files/out/%C3%A4".into()).header("overwrite", "F").send().await.unwrap();
    problem(kept, 412, "precondition-failed").await;
    assert_eq!(shift("/files/b", "/files/out/%C3%A4".into()).send().await.unwrap().status(), 204);
    assert_eq!(rig.get("/files/out/%C3%A4").await, "other");
    assert_eq!(rig.nodes.total(), 4, "no bytes were moved");

    problem(shift("/files/none", "/files/c".into()).send().await.unwrap(), 404, "not-found").await;
    problem(shift("/files/out/%C3%A4", "/files/out".into()).send().await.unwrap(), 409, "path-is-folder").await;
    problem(shift("/files/out/%C3%A4", "https://elsewhere/files/c".into()).send().await.unwrap(), 422, "other-server")
        .await;
    problem(rig.ask("MOVE", "/files/b").send().await.unwrap(), 400, "bad-header").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_removed_only_if_the_precondition_holds() {
    let rig = rig().await;
    rig.put("/files/a", "hello").await;
    let remove = |tag: String| rig.ask("DELETE", "/files/a").header("if-match", tag).send();
    problem(remove(etag(b"other")).await.unwrap(), 412, "precondition-failed").await;
    assert_eq!(remove(etag(b"hello")).await.unwrap().status(), 204);
    assert!(rig.log.file("a").is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_renamed_only_if_the_precondition_holds() {
    let rig = rig().await;
    rig.put("/files/a", "hello").await;
    // This node's state is stale.
    rig.log.lag();
    rig.put("/files/a", "other").await;
    let old = etag(b"hello");
    let new = etag(b"other");
    for (name, value, status) in [
        ("if-match", old.as_str(), 412),
        ("if-none-match", "*", 412),
        ("if-none-match", &new, 412),
        ("if-unmodified-since", "Thu, 01 Jan 1970 00:00:00 GMT", 412),
        ("if-match", "no tag", 400),
        ("if-match", &new, 201),
    ] {
        let request = rig.ask("MOVE", "/files/a").header("destination", "/files/b").header(name, value);
        assert_eq!(request.send().await.unwrap().status(), status, "{name}: {value}");
        assert_eq!(rig.log.file("a").is_some(), status != 201, "{name}: {value}");
    }
    let missing = rig.ask("MOVE", "/files/a").header("destination", "/files/b").header("if-match", new);
    problem(missing.send().await.unwrap(), 404, "not-found").await;
}

//! XML, times and responses at and beyond their limits.

use flotilla_model::{ChangeProperties, Command, Lock, LockEntry, LockToken};
use reqwest::Response;
use roxmltree::Document;
use serde_json::{Value, json};

use crate::log::name;
use crate::raw::connect;
use crate::rig::{Rig, header, problem, rig, wait_until};

async fn send(rig: &Rig, method: &str, path: &str, body: String) -> Response {
    rig.ask(method, path).header("depth", "0").body(body).send().await.unwrap()
}

/// The body of a request, with `inner` as its properties or as the owner of its lock.
fn body(method: &str, namespace: &str, inner: &str) -> String {
    let (root, start, end) = match method {
        "PROPFIND" => ("propfind", "<prop>", "</prop>"),
        "PROPPATCH" => ("propertyupdate", "<set><prop>", "</prop></set>"),
        _ => ("lockinfo", "<owner>", "</owner>"),
    };
    format!("<{root} xmlns='DAV:' xmlns:n='{namespace}'>{start}{inner}{end}</{root}>")
}

#[tokio::test(flavor = "multi_thread")]
async fn xml_over_a_limit_is_refused_and_changes_nothing() {
    let rig = rig().await;
    rig.put("/files/a", "hello").await;
    let all = ["PROPFIND", "PROPPATCH", "LOCK"];
    let naming = ["PROPFIND", "PROPPATCH"];
    let many = |count: usize| "<n:a/>".repeat(count);
    for (methods, namespace_bytes, inner, reason) in [
        (&all[..], 1, "<a>".repeat(4000) + &"</a>".repeat(4000), "nested"),
        (&all, 20_000, many(4000), "a namespace is longer"),
        (&naming, 1, many(257), "256 properties"),
        (&naming, 1000, many(17), "16384 bytes of names"),
        (&["PROPPATCH"], 1000, format!("<n:a>{}</n:a>", many(4000)), "the values exceed"),
        (&["LOCK"], 1000, many(5), "a lock's owner"),
        (&["LOCK"], 1, "o".repeat(4097), "a lock's owner"),
    ] {
        for method in methods {
            let answer = send(&rig, method, "/files/a", body(method, &"u".repeat(namespace_bytes), &inner)).await;
            let document = problem(answer, 400, "bad-xml").await;
            assert!(document["detail"].as_str().unwrap().contains(reason), "{method}: {document}");
        }
    }
    assert!(rig.log.file("a").unwrap().properties.is_none() && rig.log.state().locks_of(&name("ann")).count() == 0);
    assert_eq!(send(&rig, "PROPFIND", "/files/a", body("PROPFIND", "u", &many(256))).await.status(), 207);
    assert_eq!(send(&rig, "LOCK", "/files/a", body("LOCK", "u", &"o".repeat(4096))).await.status(), 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_names_and_many_locks_do_not_inflate_a_response() {
    let rig = rig().await;
    rig.put("/files/a", "hello").await;
    let property = format!("<n:a><n:b xml:lang='en'>{}</n:b></n:a>", "v".repeat(10_000));
    assert_eq!(send(&rig, "PROPPATCH", "/files/a", body("PROPPATCH", "u}&lt;", &property)).await.status(), 207);
    let now_ms = flotilla_clock::now_ms();
    let owner = "o".repeat(4000);
    let expires_ms = now_ms + 600_000;
    let lock = Lock { path: "a".to_owned(), is_deep: true, is_shared: true, owner, expires_ms };
    for token in 1..=100 {
        rig.log.apply(Command::Files(LockEntry {
            account: name("ann"),
            token: LockToken(token),
            lock: lock.clone(),
            now_ms,
        }));
    }
    for request in [body("PROPFIND", "u}&lt;", &"<n:a/><lockdiscovery/>".repeat(100)), String::new()] {
        let text = send(&rig, "PROPFIND", "/files/a", request).await.text().await.unwrap();
        assert!(text.len() < 40_000 && text.contains("96 more locks are not shown"), "{}", text.len());
        let document = Document::parse(&text).unwrap();
        assert_eq!(document.descendants().filter(|node| node.has_tag_name(("u}<", "a"))).count(), 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn out_of_range_times_are_refused_and_stored_ones_are_clamped() {
    let rig = rig().await;
    let put = |seconds: &str| rig.ask("PUT", "/files/in/a").header("x-oc-mtime", seconds).body("x").send();
    assert_eq!(problem(put("1798283489000").await.unwrap(), 400, "bad-header").await["field"], "x-oc-mtime");
    assert!(rig.log.file("in/a").is_none());
    assert_eq!(put("253402128000").await.unwrap().status(), 201);
    for time in ["1798283489000", "Fri, 31 Dec 9999 23:59:59 GMT"] {
        let request = body("PROPPATCH", "u", &format!("<getlastmodified>{time}</getlastmodified>"));
        problem(send(&rig, "PROPPATCH", "/files/in/", request).await, 400, "bad-xml").await;
    }
    // Only release 0.8 stores such times.
    rig.log.set("Cluster.formats", "0.8");
    for path in ["in", "in/a"] {
        rig.log.apply(Command::Files(ChangeProperties(ChangeProperties {
            account: name("ann"),
            path: path.to_owned(),
            client_modified_ms: Some(u64::MAX),
            properties: Default::default(),
            now_ms: 1,
        })));
    }
    let latest = "Thu, 30 Dec 9999 00:00:00 GMT";
    assert_eq!(header(&rig.ask("GET", "/files/in/a").send().await.unwrap(), "last-modified"), latest);
    let listing = rig.ask("PROPFIND", "/files/in/").header("depth", "1").send().await.unwrap();
    assert!(listing.text().await.unwrap().contains(latest));
}

#[tokio::test(flavor = "multi_thread")]
async fn json_pages_that_span_several_pieces_are_complete() {
    let rig = rig().await;
    rig.log.put_files((0..1000).map(|number| format!("{number:04}")));
    for (query, count, next) in
        [("limit=999", 999, Some("0998")), ("limit=1000", 1000, None), ("after=0099", 900, None)]
    {
        let page: Value = rig.ask("GET", &format!("/files/?{query}")).send().await.unwrap().json().await.unwrap();
        assert_eq!((page["entries"].as_array().unwrap().len(), page["next"].as_str()), (count, next), "{query}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn short_listings_are_served_while_long_listings_occupy_all_slots() {
    let rig = rig().await;
    rig.log.put_files((0..1000).map(|number| format!("many/{number:04}")));
    // The response is 16 MB, more than a connection's buffers hold.
    let names: String = (0..16).map(|number| format!("<n:a{number}/>")).collect();
    let request = body("PROPFIND", &"u".repeat(1000), &names);
    let mut unread = Vec::new();
    for status in [207; 64].into_iter().chain([503]) {
        let mut raw = connect(&rig).await.unwrap();
        raw.head("PROPFIND /files/many/", &format!("Depth: 1\r\nContent-Length: {}\r\n", request.len())).await;
        raw.write(&request).await;
        assert_eq!(raw.status().await, status);
        unread.push(raw);
    }
    let list = |path: &str| rig.ask("PROPFIND", path).header("depth", "1").send();
    assert_eq!(list("/files/").await.unwrap().status(), 207);
    drop(unread);
    assert_eq!(list("/files/many/").await.unwrap().text().await.unwrap().matches("<D:response>").count(), 1001);
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_event_batches_do_not_block_single_events() {
    let rig = rig().await;
    let mut slow = Vec::new();
    for _ in 0..8 {
        let mut raw = connect(&rig).await.unwrap();
        raw.head("POST /events", "Content-Type: application/json\r\nContent-Length: 8388608\r\n").await;
        raw.write("[").await;
        slow.push(raw);
    }
    let received = || rig.metrics.shared.bytes_in.load(std::sync::atomic::Ordering::Relaxed);
    wait_until("all bodies have begun", || received() == 8).await;
    let publish =
        |bytes: usize| rig.ask("POST", "/events").json(&json!({"kind": "a", "data": "d".repeat(bytes)})).send();
    assert_eq!(publish(1000).await.unwrap().status(), 201);
    problem(publish(33_000).await.unwrap(), 503, "publishing-full").await;
}

//! Malformed requests.

use std::time::Duration;

use flotilla_api::{BASE_PATH, Problem};
use reqwest::Method;

use crate::harness::{Harness, PASSWORD, wait_for};

async fn send(harness: &Harness, method: Method, path: &str, headers: &[(&str, &str)], body: Vec<u8>) -> Problem {
    let url = format!("{}{path}", harness.url());
    let mut request = harness.raw().request(method, url).bearer_auth(harness.token.expose()).body(body);
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    let response = request.send().await.unwrap();
    let status = response.status().as_u16();
    assert_eq!(response.headers()["content-type"], Problem::CONTENT_TYPE, "{path}");
    let problem: Problem = serde_json::from_slice(&response.bytes().await.unwrap()).unwrap();
    assert_eq!(problem.status, status);
    assert_eq!(problem.kind, format!("{BASE_PATH}/problems/{}", problem.code));
    let page = harness.raw().get(format!("{}{}", harness.url(), problem.kind)).send().await.unwrap();
    assert_eq!(page.status(), 200, "{} leads nowhere", problem.kind);
    if let Some(path) = &problem.manual {
        let address = format!("{}{path}", harness.url());
        assert!(page.text().await.unwrap().contains(&address), "{} lacks {address}", problem.kind);
        assert_eq!(harness.raw().get(address).send().await.unwrap().status(), 200, "{path} leads nowhere");
    }
    assert!(problem.manual.is_some() || problem.code != "method-not-allowed", "{problem:?}");
    problem
}

/// The method, path, headers and body of a request, followed by the status and code of its refusal.
type Case<'a> = (Method, &'a str, Vec<(&'a str, &'a str)>, Vec<u8>, u16, &'a str);

const RETRY: &str = "/api/v2.0/events/operations/retry";
const JSON: (&str, &str) = ("content-type", "application/json");

#[actix_web::test]
async fn every_refusal_is_a_problem_document() {
    let harness = Harness::start().await;
    let account = &format!("{BASE_PATH}/accounts/ann");
    let big = vec![b' '; 300 * 1024];
    let cases: Vec<Case<'_>> = vec![
        (Method::GET, "/nowhere", vec![], vec![], 404, "not-found"),
        (Method::GET, "/api/v2.0/nowhere", vec![], vec![], 404, "not-found"),
        (Method::POST, account, vec![JSON], b"{}".to_vec(), 405, "method-not-allowed"),
        (Method::PUT, account, vec![], b"{}".to_vec(), 415, "invalid-body"),
        (Method::PUT, account, vec![("content-type", "text/plain")], b"{}".to_vec(), 415, "invalid-body"),
        (Method::PUT, account, vec![JSON], b"{".to_vec(), 400, "invalid-body"),
        (Method::PUT, account, vec![JSON], br#"{"pasword": "x"}"#.to_vec(), 400, "invalid-body"),
        (Method::PUT, account, vec![JSON], big, 413, "body-too-large"),
        (Method::PUT, account, vec![JSON, ("if-match", "new")], b"{}".to_vec(), 400, "invalid-value"),
        (Method::GET, "/api/v2.0/logs/transfers/abc", vec![], vec![], 400, "invalid-value"),
        (Method::GET, "/api/v2.0/logs/transfers?limit=0", vec![], vec![], 400, "invalid-value"),
        (Method::GET, "/api/v2.0/logs/transfers?limt=5", vec![], vec![], 400, "invalid-value"),
        (Method::GET, "/api/v2.0/logs/transfers?state=done", vec![], vec![], 400, "invalid-value"),
        (Method::GET, "/api/v2.0/events?state=done", vec![], vec![], 400, "invalid-value"),
        (Method::GET, "/api/v2.0/events?created_before=yesterday", vec![], vec![], 400, "invalid-value"),
        (Method::GET, "/api/v2.0/events?kind=%00", vec![], vec![], 400, "invalid-value"),
        (Method::GET, "/api/v2.0/events/ids?limit=-1", vec![], vec![], 400, "invalid-value"),
        (Method::GET, "/api/v2.0/events/operations/retry", vec![], vec![], 405, "method-not-allowed"),
        (Method::POST, RETRY, vec![JSON], b"{}".to_vec(), 400, "invalid-body"),
        (Method::POST, RETRY, vec![], br#"{"ids": [1]}"#.to_vec(), 415, "invalid-body"),
        (Method::POST, RETRY, vec![JSON], br#"{"ids": [-1]}"#.to_vec(), 400, "invalid-body"),
        (Method::POST, RETRY, vec![JSON], br#"{"ids": ["1"]}"#.to_vec(), 400, "invalid-body"),
        (Method::POST, RETRY, vec![JSON], br#"{"ids": [1e30]}"#.to_vec(), 400, "invalid-body"),
        (Method::POST, RETRY, vec![JSON], br#"{"ids": [1], "all": true}"#.to_vec(), 400, "invalid-body"),
        (
            Method::POST,
            RETRY,
            vec![JSON],
            format!("{{\"ids\": [{}1]}}", "1,".repeat(100_000)).into_bytes(),
            400,
            "invalid-value",
        ),
        (Method::PATCH, "/api/v2.0/lanes/ann", vec![JSON], br#"{"weight": -1}"#.to_vec(), 400, "invalid-body"),
        (Method::PATCH, "/api/v2.0/lanes/ann", vec![JSON], br#"{"paused": true}"#.to_vec(), 400, "invalid-body"),
        (Method::PATCH, "/api/v2.0/lanes/a%2Fb", vec![JSON], br#"{"weight": 1}"#.to_vec(), 400, "invalid-value"),
        (Method::GET, "/api/v2.0/lanes/nowhere", vec![], vec![], 404, "not-found"),
        (Method::PUT, "/api/v2.0/routes/ann?kid=x", vec![JSON], br#"{"steps": []}"#.to_vec(), 400, "invalid-value"),
        (
            Method::PUT,
            "/api/v2.0/routes/ann",
            vec![JSON],
            br#"{"steps": [], "priority": 256}"#.to_vec(),
            400,
            "invalid-body",
        ),
        (Method::GET, "/api/v2.0/logs/transfers/5", vec![], vec![], 404, "not-found"),
    ];
    for (method, path, headers, body, status, code) in cases {
        let problem = send(&harness, method.clone(), path, &headers, body).await;
        assert_eq!((problem.status, problem.code.as_str()), (status, code), "{method} {path}: {problem:?}");
    }
    assert!(harness.log.state().partners.accounts().is_empty());
    harness.stop().await;
}

/// The handler ignores the body, which must not cost a response.
#[actix_web::test]
async fn curl_asks_for_http2_and_is_served_over_http1() {
    let harness = Harness::start().await;
    let url = format!("{}{BASE_PATH}/administrators/root/operations/unlock?[1-60]", harness.url());
    let mut command = tokio::process::Command::new("curl");
    command
        .args(["--silent", "--show-error", "--noproxy", "*", "--insecure", "--fail-early", "--http2"])
        .args(["--header", &format!("Authorization: Bearer {}", harness.token.expose())])
        .args(["--data", "{}", "--output", "/dev/null", "--write-out", "%{http_version} %{http_code}\n", &url]);
    let output = command.output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(String::from_utf8_lossy(&output.stdout), "1.1 200\n".repeat(60));
    harness.stop().await;
}

#[actix_web::test]
async fn if_none_match_creates_but_never_overwrites() {
    let harness = Harness::start().await;
    let url = format!("{}{BASE_PATH}/accounts/ann", harness.url());
    let put = || {
        let request = harness.raw().put(&url).bearer_auth(harness.token.expose()).header("if-none-match", "*");
        request.header("content-type", "application/json").body(r#"{"password": "good password"}"#).send()
    };
    assert_eq!(put().await.unwrap().status(), 200);
    assert_eq!(put().await.unwrap().status(), 412);
    harness.stop().await;
}

#[actix_web::test]
async fn a_stopped_server_accepts_no_connections() {
    let harness = Harness::start().await;
    let client = harness.local();
    let address = harness.address;
    client.cluster().await.unwrap();
    harness.stop().await;
    assert!(std::net::TcpStream::connect(address).is_err());
    assert!(client.cluster().await.is_err());
}

#[tokio::test]
async fn idle_connections_from_one_address_do_not_block_other_addresses() {
    let harness = Harness::start().await;
    let status = async |client: &reqwest::Client| {
        let request = client.get(format!("{}{BASE_PATH}/accounts", harness.url())).bearer_auth(harness.token.expose());
        request.send().await.map(|response| response.status().as_u16())
    };
    // Open more than half of the port's 64 connections. Authenticated connections do not count towards the limit.
    let clients: Vec<_> = (0..33).map(|_| harness.raw()).collect();
    for client in &clients {
        assert_eq!(status(client).await.unwrap(), 200);
    }
    drop(clients);
    let mut silent = Vec::new();
    for _ in 0..64 {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
        silent.push(socket.connect(harness.address).await.unwrap());
    }
    let is_closed = |stream: &&tokio::net::TcpStream| matches!(stream.try_read(&mut [0]), Ok(0));
    let half_is_closed = async || (silent.iter().filter(is_closed).count() == 32).then_some(());
    let closing = wait_for("half of them are closed", half_is_closed);
    tokio::time::timeout(std::time::Duration::from_secs(8), closing).await.unwrap();
    assert_eq!(status(&harness.raw()).await.unwrap(), 200);
    harness.stop().await;
}

#[actix_web::test]
async fn an_expired_state_serves_only_its_health_and_the_local_token() {
    let harness = Harness::start().await;
    let get = |path: &str| harness.raw().get(format!("{}{BASE_PATH}/{path}", harness.url()));
    let as_root = async |path: &str| get(path).basic_auth("root", Some(PASSWORD)).send().await.unwrap();
    harness.log.cut_off(true);
    harness.log.set_state_age(Duration::from_secs(19));
    assert_eq!(as_root("accounts").await.error_for_status().unwrap().headers()["flotilla-stale"], "19");

    harness.log.set_state_age(Duration::from_secs(20));
    for (path, status) in [("accounts", 503), ("configurations/file", 503), ("status", 200), ("cluster", 200)] {
        assert_eq!(as_root(path).await.status(), status, "{path}");
    }
    assert_eq!(get("accounts").bearer_auth(harness.token.expose()).send().await.unwrap().status(), 200);
    assert_eq!(get("accounts").bearer_auth("flotilla-member1_").send().await.unwrap().status(), 503);
    harness.log.cut_off(false);
    assert_eq!(as_root("accounts").await.status(), 200);
    harness.stop().await;
}

//! Client addresses behind a load balancer, and cross-origin requests from browsers.

use std::net::SocketAddr;
use std::sync::Arc;

use flotilla_model::Activity;
use reqwest::StatusCode;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::rig::{PASSWORD, Rig, header, rig, rig_with, wait_until};

fn activity(rig: &Rig) -> Vec<Activity> {
    rig.log.state().tracking.activity().values().cloned().collect()
}

/// Sends `first`, then a request. Returns `None` if the connection was closed before TLS.
async fn after(rig: &Rig, first: &[u8]) -> Option<String> {
    let mut stream = TcpStream::connect(rig.gateway.local_addr()).await.unwrap();
    stream.write_all(first).await.unwrap();
    let mut roots = rustls::RootCertStore::empty();
    roots.add(rig.certificate.clone()).unwrap();
    let config = rustls::ClientConfig::builder_with_provider(flotilla_http_client::ring_provider().into())
        .with_safe_default_protocol_versions()
        .expect("ring has both versions")
        .with_root_certificates(roots)
        .with_no_client_auth();
    let name = ServerName::try_from("localhost").unwrap();
    let mut tls = TlsConnector::from(Arc::new(config)).connect(name, stream).await.ok()?;
    let password = base64::Engine::encode(&base64::engine::general_purpose::STANDARD, format!("ann:{PASSWORD}"));
    let head =
        format!("GET /files/ HTTP/1.1\r\nHost: x\r\nAuthorization: Basic {password}\r\nConnection: close\r\n\r\n");
    tls.write_all(head.as_bytes()).await.unwrap();
    let mut answer = String::new();
    // The server may close without a TLS `close_notify`.
    let _ = tls.read_to_string(&mut answer).await;
    Some(answer)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_load_balancer_passes_the_client_address_by_proxy_protocol() {
    let rig = rig_with(1, |config| config.proxy_protocol = vec!["127.0.0.0/8".parse().unwrap()]).await;
    let answer = after(&rig, b"PROXY TCP4 192.0.2.7 10.0.0.1 12345 8443\r\n").await.unwrap();
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    wait_until("the login is recorded", || !activity(&rig).is_empty()).await;
    assert_eq!(activity(&rig)[0].remote, "192.0.2.7");
    assert!(after(&rig, b"").await.is_none(), "from a load balancer the header must come");
}

#[tokio::test(flavor = "multi_thread")]
async fn untrusted_peers_cannot_spoof_the_client_address() {
    let rig = rig().await;
    assert!(after(&rig, b"PROXY TCP4 192.0.2.7 10.0.0.1 12345 8443\r\n").await.is_none());
    let asked = rig.ask("GET", "/files/").header("x-forwarded-for", "192.0.2.7").send().await.unwrap();
    assert_eq!(asked.status(), StatusCode::OK);
    wait_until("the login is recorded", || !activity(&rig).is_empty()).await;
    assert_eq!(activity(&rig)[0].remote, "127.0.0.1");
}

#[tokio::test(flavor = "multi_thread")]
async fn lockouts_behind_a_proxy_apply_per_client() {
    let rig = rig_with(1, |config| config.forwarded_for = vec!["127.0.0.1/32".parse().unwrap()]).await;
    let ask = |client: &str, password: &str| {
        let request = rig.client.get(rig.url("/files/")).basic_auth("ann", Some(password));
        request.header("x-forwarded-for", client.to_owned()).send()
    };
    for _ in 0..10 {
        assert_eq!(ask("192.0.2.7", "wrong").await.unwrap().status(), StatusCode::UNAUTHORIZED);
    }
    assert_eq!(ask("192.0.2.7", PASSWORD).await.unwrap().status(), StatusCode::TOO_MANY_REQUESTS);
    assert_eq!(ask("192.0.2.8", PASSWORD).await.unwrap().status(), StatusCode::OK);
    let stored = rig.ask("PUT", "/files/x").header("x-forwarded-for", "192.0.2.9").body("x").send().await.unwrap();
    assert_eq!(stored.status(), StatusCode::CREATED);
    let state = rig.log.state();
    assert_eq!(state.transfers.values().next().unwrap().remote, "192.0.2.9");
    assert!("192.0.2.9".parse::<SocketAddr>().is_err(), "a proxy says no port, and none is made up");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_allowed_origins_may_upload_from_a_browser() {
    let rig = rig().await;
    let ask = |origin: &'static str| {
        let request = rig.client.request(reqwest::Method::OPTIONS, rig.url("/uploads")).header("origin", origin);
        let request = request.header("access-control-request-method", "POST");
        request.header("access-control-request-headers", "authorization,tus-resumable").send()
    };
    let site = "https://portal.example";
    assert_eq!(header(&ask(site).await.unwrap(), "access-control-allow-origin"), "");
    rig.log.set("Gateway.allowedOrigins", "https://other.example https://portal.example");
    let allowed = ask(site).await.unwrap();
    assert_eq!((allowed.status(), header(&allowed, "access-control-allow-origin")), (StatusCode::NO_CONTENT, site));
    assert_eq!(header(&allowed, "access-control-allow-headers"), "authorization,tus-resumable");
    assert!(header(&allowed, "access-control-allow-methods").contains("PATCH"));
    assert_eq!(header(&ask("https://portal.example.evil").await.unwrap(), "access-control-allow-origin"), "");
    let refused = rig.client.get(rig.url("/files/")).header("origin", site).send().await.unwrap();
    assert_eq!((refused.status(), header(&refused, "access-control-allow-origin")), (StatusCode::UNAUTHORIZED, site));
    assert!(header(&refused, "access-control-expose-headers").contains("Upload-Offset"));
}

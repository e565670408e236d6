//! The defaults of the clients, and the rule for proxies against tinyproxy.

use std::env;
use std::net::Ipv4Addr;
use std::pin::pin;
use std::sync::Arc;

use anyhow::{Result, ensure};
use flotilla_http_client::{HttpPeer, builder};
use flotilla_test_servers::tinyproxy::Tinyproxy;
use reqwest::{Client, StatusCode};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;
use tokio::task::JoinSet;

const PEERS: [HttpPeer; 5] =
    [HttpPeer::Service, HttpPeer::LocalVault, HttpPeer::Site, HttpPeer::FeedReader, HttpPeer::Node];
/// The source address of the proxy's connections.
const PROXY_SOURCE: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
/// The variable that tells a child process which URL to request.
const URL_VARIABLE: &str = "URL_TO_REQUEST";

fn client(peer: HttpPeer) -> Result<Client> {
    let tls = ClientConfig::builder_with_provider(Arc::new(flotilla_http_client::ring_provider()))
        .with_safe_default_protocol_versions()?;
    Ok(builder(peer, tls.with_root_certificates(RootCertStore::empty()).with_no_client_auth()).build()?)
}

/// Returns whether each of the [`PEERS`] has connected through the proxy. A process cannot safely change its own environment, so the
/// requests come from a child process.
async fn proxied_peers(server: &TcpListener, scheme: &str, variables: &[(&str, &str)]) -> Result<Vec<bool>> {
    let mut child = Command::new(env::current_exe()?);
    child.args(["--exact", "only_services_use_the_proxy_of_the_environment"]).kill_on_drop(true);
    child.env_clear().envs(variables.iter().copied());
    child.env(URL_VARIABLE, format!("{scheme}://{}/", server.local_addr()?));
    let mut ended = pin!(child.output());
    let mut proxied = Vec::new();
    loop {
        tokio::select! {
            accepted = server.accept() => proxied.push(accepted?.1.ip() == PROXY_SOURCE),
            output = &mut ended => {
                let output = output?;
                ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
                return Ok(proxied);
            }
        }
    }
}

#[tokio::test]
async fn only_services_use_the_proxy_of_the_environment() -> Result<()> {
    if let Ok(url) = env::var(URL_VARIABLE) {
        for peer in PEERS {
            // The server closes each connection, so the request fails.
            drop(client(peer)?.get(&url).send().await);
        }
        return Ok(());
    }
    let server = TcpListener::bind("127.0.0.1:0").await?;
    let proxy = Tinyproxy::start_with(server.local_addr()?.port(), &format!("Bind {PROXY_SOURCE}")).await?;
    let address = format!("http://127.0.0.1:{}", proxy.port);
    for (scheme, variable, exceptions, is_proxied) in [
        ("http", "HTTP_PROXY", "", true),
        ("https", "HTTPS_PROXY", "", true),
        ("https", "https_proxy", "example.org", true),
        ("http", "ALL_PROXY", "", true),
        ("https", "ALL_PROXY", "", true),
        ("http", "HTTPS_PROXY", "", false),
        ("https", "HTTPS_PROXY", "example.org,127.0.0.0/8", false),
        ("http", "ALL_PROXY", "*", false),
    ] {
        let proxied = proxied_peers(&server, scheme, &[(variable, address.as_str()), ("NO_PROXY", exceptions)]).await?;
        let expected = PEERS.map(|peer| is_proxied && peer == HttpPeer::Service);
        assert_eq!(proxied, expected, "{scheme} with {variable}, except {exceptions:?}");
    }
    Ok(())
}

/// Answers requests without a body, and keeps the connection open.
async fn answer_all(stream: TcpStream) -> Result<()> {
    let mut lines = BufReader::new(stream).lines();
    while let Some(line) = lines.next_line().await? {
        if line.is_empty() {
            lines.get_mut().write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").await?;
        }
    }
    Ok(())
}

#[tokio::test]
async fn posts_without_a_tunnel_survive_a_proxy_that_closes_connections() -> Result<()> {
    if let Ok(url) = env::var(URL_VARIABLE) {
        let client = client(HttpPeer::Service)?;
        for _ in 0..100 {
            HttpPeer::Service.post(&client, &url).send().await?.error_for_status()?;
        }
        return Ok(());
    }
    let server = TcpListener::bind("127.0.0.1:0").await?;
    let proxy = Tinyproxy::start(server.local_addr()?.port()).await?;
    let mut child = Command::new(env::current_exe()?);
    child.args(["--exact", "posts_without_a_tunnel_survive_a_proxy_that_closes_connections"]).kill_on_drop(true);
    child.env_clear().env("HTTP_PROXY", format!("http://127.0.0.1:{}", proxy.port));
    child.env(URL_VARIABLE, format!("http://{}/", server.local_addr()?));
    let mut ended = pin!(child.output());
    let mut connections = JoinSet::new();
    let output = loop {
        tokio::select! {
            accepted = server.accept() => drop(connections.spawn(answer_all(accepted?.0))),
            output = &mut ended => break output?,
        }
    };
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
    assert_eq!(connections.len(), 100);
    Ok(())
}

#[tokio::test]
async fn redirects_are_not_followed() -> Result<()> {
    let server = TcpListener::bind("127.0.0.1:0").await?;
    let request = client(HttpPeer::Node)?.get(format!("http://{}/", server.local_addr()?)).send();
    // The server ends after one response, so a second request would fail.
    let answering = async move {
        let mut lines = BufReader::new(server.accept().await?.0).lines();
        while lines.next_line().await?.is_some_and(|line| !line.is_empty()) {}
        lines.get_mut().write_all(b"HTTP/1.1 302 Found\r\nLocation: /other\r\nContent-Length: 0\r\n\r\n").await
    };
    let (response, answered) = tokio::join!(request, answering);
    answered?;
    assert_eq!(response?.status(), StatusCode::FOUND);
    Ok(())
}

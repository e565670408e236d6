//! Clients behind load balancers: HAProxy with the PROXY protocol, and nginx with `X-Forwarded-For`.

use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Result, ensure};
use flotilla_local_cluster::{free_port, wait_until};
use reqwest::StatusCode;

use crate::common::{DEADLINE, PASSWORD, Scene};

/// The balancers connect to the nodes from these addresses. The tests use a different one.
pub(crate) const HAPROXY: &str = "127.0.0.8";
const NGINX: &str = "127.0.0.9";

pub(crate) struct Balancer(Child);

impl Drop for Balancer {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub(crate) async fn started(program: &str, arguments: &[&str], config: &Path, port: u16) -> Result<Balancer> {
    let balancer = Balancer(Command::new(program).args(arguments).arg(config).stdout(Stdio::null()).spawn()?);
    wait_until("the balancer listens", DEADLINE, async || {
        Ok(std::net::TcpStream::connect(("127.0.0.1", port)).is_ok().then_some(()))
    })
    .await?;
    Ok(balancer)
}

fn node_port(scene: &Scene) -> String {
    scene.cluster.nodes[0].transfer_url().rsplit(':').next().unwrap_or_default().to_owned()
}

async fn scene() -> Result<Scene> {
    let variable = |name: &str, value: &str| (format!("FLOTILLA_GATEWAY__{name}"), value.to_owned());
    let scene = Scene::start_with(1, &[variable("PROXY_PROTOCOL", HAPROXY), variable("FORWARDED_FOR", NGINX)]).await?;
    scene.partner("alice", &[]).await?;
    Ok(scene)
}

/// Checks that the transfer log shows the client's address.
async fn is_seen(scene: &Scene, path: &str, client: &str) -> Result<()> {
    let transfers = scene.transfers(0, "alice").await?;
    let remote = transfers.iter().find(|row| row.path == path).map(|row| row.remote.clone()).unwrap_or_default();
    ensure!(remote.split(':').next() == Some(client), "{path} came from {remote:?}");
    Ok(())
}

#[tokio::test]
async fn haproxy_passes_the_client_address_by_the_proxy_protocol() -> Result<()> {
    let scene = scene().await?;
    let dir = tempfile::tempdir()?;
    for (version, option) in [("v1", "send-proxy"), ("v2", "send-proxy-v2")] {
        let port = free_port()?;
        let node = node_port(&scene);
        let config = dir.path().join(version);
        let text = format!(
            "defaults\n mode tcp\n timeout connect 5s\n timeout client 1m\n timeout server 1m\n\
             listen partners\n bind 127.0.0.1:{port}\n server n1 127.0.0.1:{node} {option} source {HAPROXY}\n"
        );
        std::fs::write(&config, text)?;
        let _balancer = started("/usr/sbin/haproxy", &["-db", "-f"], &config, port).await?;
        let url = scene.file_url(0, version).replace(&format!(":{node}/"), &format!(":{port}/"));
        let sent = scene.cluster.client().put(url).basic_auth("alice", Some(PASSWORD)).body("x").send().await?;
        ensure!(sent.status() == StatusCode::CREATED, "{version}: {}", sent.status());
        is_seen(&scene, version, "127.0.0.1").await?;
    }
    scene.upload(0, "alice", "direct", b"x".to_vec()).await?;
    is_seen(&scene, "direct", "127.0.0.1").await
}

#[tokio::test]
async fn nginx_passes_the_client_address_in_a_header() -> Result<()> {
    let scene = scene().await?;
    let dir = tempfile::tempdir()?;
    let port = free_port()?;
    let node = node_port(&scene);
    let at = dir.path().display().to_string();
    let made = Command::new("openssl")
        .args(["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost", "-days", "1"])
        .args(["-keyout", &format!("{at}/key.pem"), "-out", &format!("{at}/cert.pem")])
        .output()?;
    ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    let config = dir.path().join("nginx.conf");
    let text = format!(
        "daemon off; master_process off; pid {at}/pid; error_log {at}/error.log; worker_processes 1;\n\
         events {{}}\n\
         http {{ access_log off; client_body_temp_path {at}/body; proxy_temp_path {at}/proxy; fastcgi_temp_path {at}/f;\n\
         uwsgi_temp_path {at}/u; scgi_temp_path {at}/s; client_max_body_size 0;\n\
         server {{ listen 127.0.0.1:{port} ssl; ssl_certificate {at}/cert.pem; ssl_certificate_key {at}/key.pem;\n\
         location / {{ proxy_pass https://127.0.0.1:{node}; proxy_bind {NGINX}; proxy_http_version 1.1;\n\
         proxy_request_buffering off; proxy_set_header Host $http_host;\n\
         proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for; }} }} }}\n"
    );
    std::fs::write(&config, text)?;
    let _balancer = started("/usr/sbin/nginx", &["-e", "stderr", "-c"], &config, port).await?;
    // Install the only crypto provider. This fails only if it is already installed.
    let _ = flotilla_http_client::ring_provider().install_default();
    #[expect(clippy::disallowed_methods, reason = "a client for tests")]
    let client = reqwest::Client::builder().tls_danger_accept_invalid_certs(true).no_proxy().build()?;
    let url = format!("https://127.0.0.1:{port}/files");
    // An `X-Forwarded-For` header set by the client is ignored.
    let send =
        client.put(format!("{url}/x")).basic_auth("alice", Some(PASSWORD)).header("x-forwarded-for", "192.0.2.7");
    let sent = send.body("x").send().await?;
    ensure!(sent.status() == StatusCode::CREATED, "{}", sent.status());
    is_seen(&scene, "x", "127.0.0.1").await?;
    let fetched = client.get(format!("{url}/x")).basic_auth("alice", Some(PASSWORD)).send().await?;
    ensure!(fetched.text().await? == "x");
    Ok(())
}

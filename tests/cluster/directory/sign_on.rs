//! Single sign-on with a certified OpenID provider, in a browser.

use std::process::{Child, Command, Stdio};

use anyhow::Result;
use flotilla_local_cluster::{free_port, wait_until};
use serde_json::json;
use tempfile::TempDir;

use super::slapd::{succeed, text};
use crate::browser::Browser;
use crate::common::{DEADLINE, Scene};

const SECRET: &str = "a secret/with+signs";
const TOOLS: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/target/tools/oidc-provider/node_modules/oidc-provider/lib/index.js");

struct Provider {
    process: Child,
    folder: TempDir,
    port: u16,
}

impl Drop for Provider {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Provider {
    async fn start(scene: &Scene, is_like_ad_fs: bool) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let port = free_port()?;
        let certificate = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"];
        let files = ["-days", "2", "-subj", "/CN=localhost", "-keyout", "key.pem", "-out", "cert.pem"];
        let names = ["-addext", "subjectAltName=DNS:localhost"];
        succeed(Command::new("openssl").args(certificate).args(files).args(names).current_dir(folder.path()))?;
        let nodes = &scene.cluster.nodes;
        let consoles = nodes.iter().map(|node| format!("{}/console/sso/callback", node.admin_url()));
        let pages = nodes.iter().map(|node| format!("{}/web/sso/callback", node.transfer_url()));
        let client = json!({
            "client_id": "flotilla",
            "client_secret": SECRET,
            "redirect_uris": consoles.chain(pages).collect::<Vec<_>>(),
            "backchannel_logout_uri": format!("{}/console/sso/corp/logout", nodes[1].admin_url()),
        });
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/directory/provider.mjs");
        let mut node = Command::new("node");
        node.arg(script).env("PROVIDER", TOOLS).env("PORT", port.to_string()).env("CLIENT", client.to_string());
        node.env("CERT", folder.path().join("cert.pem")).env("KEY", folder.path().join("key.pem"));
        node.envs(is_like_ad_fs.then_some(("LIKE_AD_FS", "1")));
        node.env("NODE_EXTRA_CA_CERTS", nodes[1].authority_file());
        let process = node.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        let provider = Self { process, folder, port };
        wait_until("the provider listens", DEADLINE, async || {
            Ok(std::net::TcpStream::connect(("127.0.0.1", port)).is_ok().then_some(()))
        })
        .await?;
        Ok(provider)
    }

    fn url(&self) -> String {
        format!("https://localhost:{}", self.port)
    }
}

/// The provider asks for the password, and then for consent to share the user's identity.
async fn log_in(browser: &Browser, name: &str) -> Result<()> {
    browser.click("a[href*='/sso/corp']").await?;
    browser.fill("[name=login]", name).await?;
    browser.fill("[name=password]", "any").await?;
    browser.click("button[type=submit]").await?;
    browser.reads("body", "Authorize").await?;
    browser.click("button[type=submit]").await
}

/// A cluster whose users log in through a provider.
async fn signing_on(nodes: u16, is_like_ad_fs: bool) -> Result<(Scene, Provider)> {
    let scene = Scene::start(nodes).await?;
    let provider = Provider::start(&scene, is_like_ad_fs).await?;
    let issuer = provider.url();
    let ca = text(&provider.folder.path().join("cert.pem"));
    let arguments = [
        "integration",
        "set-sign-on",
        "corp",
        "--issuer",
        &issuer,
        "--client-id",
        "flotilla",
        "--client-secret-stdin",
        "--server-ca",
        &ca,
        "--partners",
        "ft-partners",
        "--role",
        "operator => ft-ops",
    ];
    scene.cluster.command_with_input(0, &arguments, &format!("{SECRET}\n")).await?;
    scene.cluster.command(0, &["integration", "test", "corp"]).await?;
    scene.converged().await?;
    Ok((scene, provider))
}

#[tokio::test]
async fn users_log_in_and_out_through_the_openid_provider() -> Result<()> {
    let (scene, provider) = signing_on(2, false).await?;
    // An administrator lands on the requested page.
    let olga = Browser::start().await?;
    let console = |node: usize, page: &str| format!("{}/console/{page}", scene.cluster.nodes[node].admin_url());
    olga.open(&console(0, "queue")).await?;
    log_in(&olga, "olga").await?;
    olga.arrives_at("/console/queue").await?;
    olga.reads("body", "olga").await?;

    // A partner, and a user who is neither a partner nor an administrator.
    let ann = Browser::start().await?;
    let page = format!("{}/web/login", scene.cluster.nodes[1].transfer_url());
    ann.open(&page).await?;
    log_in(&ann, "ann").await?;
    ann.arrives_at("/web/files/").await?;
    ann.reads("body", "ann").await?;
    let eve = Browser::start().await?;
    eve.open(&console(1, "login")).await?;
    log_in(&eve, "eve").await?;
    eve.reads("[role=alert]", "not in any group").await?;
    wait_until("the refusal is recorded", DEADLINE, async || {
        let rows =
            scene.cluster.command(0, &["activity", "list", "--failed", "--account", "administrator eve"]).await?;
        Ok(rows["items"][0]["failure"].as_str().filter(|failure| failure.contains("not in any group")).map(drop))
    })
    .await?;
    let log = scene.cluster.command(1, &["log"]).await?.to_string();
    assert!(log.contains("eve") && log.contains("visitors"), "{log}");

    // The provider ends the session on all nodes.
    olga.open(&format!("{}/session/end", provider.url())).await?;
    olga.click("button[value=yes], button[autofocus]").await?;
    // Wait here, because opening another page too early would cancel the form submission.
    olga.arrives_at("/session/end/success").await?;
    wait_until("the session has ended", DEADLINE, async || {
        olga.open(&console(0, "overview")).await?;
        Ok((olga.path().await? == "/console/login").then_some(()))
    })
    .await
}

#[tokio::test]
async fn single_sign_on_survives_a_node_failure_and_logs_out_at_the_provider() -> Result<()> {
    let (mut scene, provider) = signing_on(3, true).await?;
    let urls: Vec<String> = scene.cluster.nodes.iter().map(|node| node.admin_url()).collect();
    let olga = Browser::start().await?;
    olga.open(&format!("{}/console/queue", urls[0])).await?;
    olga.click("a[href*='/sso/corp']").await?;
    olga.fill("[name=login]", "olga").await?;
    olga.fill("[name=password]", "any").await?;
    olga.click("button[type=submit]").await?;
    olga.reads("body", "Authorize").await?;
    // The redirect leads to a node that is down. A load balancer would send the browser to another node.
    scene.cluster.nodes[0].kill()?;
    // The browser cannot open the page.
    let _ = olga.click("button[type=submit]").await;
    let back = wait_until("the browser is redirected back", DEADLINE, async || {
        let address = olga.address().await?;
        Ok(address.starts_with(&urls[0]).then_some(address))
    })
    .await?;
    wait_until("another node finishes the login", DEADLINE, async || {
        olga.open(&back.replace(&urls[0], &urls[1])).await?;
        Ok((olga.path().await? == "/console/queue").then_some(()))
    })
    .await?;
    olga.reads("body", "olga").await?;

    // The partner page has the same logout.
    let ann = Browser::start().await?;
    ann.open(&format!("{}/web/login", scene.cluster.nodes[1].transfer_url())).await?;
    log_in(&ann, "o'brien").await?;
    ann.arrives_at("/web/files/").await?;
    ann.reads("body", "o_brien-").await?;
    ann.click("form[action$='/logout'] button").await?;
    ann.reads("body", "sign-out").await?;
    olga.click("form[action$='/logout'] button").await?;
    olga.reads("body", "sign-out").await?;
    for address in [ann.address().await?, olga.address().await?] {
        assert!(address.starts_with(&provider.url()) && address.contains("id_token_hint=ey"), "{address}");
    }
    Ok(())
}

//! Certificates that a cluster orders from a CA using ACME. The CA is Pebble, on loopback.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use flotilla_api::{AcmeCertificateView, NodeId};
use flotilla_local_cluster::wait_until;
use flotilla_pki::Fingerprint;
use reqwest::tls::TlsInfo;
use tempfile::TempDir;

use crate::certificates::run;
use crate::common::{DEADLINE, Scene};
use crate::pebble_server::{EXTERNAL_KEY, EXTERNAL_KEY_ID, Options, Pebble};

const NAME: &str = "files.example.test";

/// A cluster whose system trust store is a file that the test fills later.
struct Stage {
    scene: Scene,
    folder: TempDir,
}

impl Stage {
    async fn start(nodes: u16) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let trusted = ("SSL_CERT_FILE".to_owned(), folder.path().join("system.pem").display().to_string());
        Ok(Self { scene: Scene::start_with(nodes, &[trusted]).await?, folder })
    }

    /// Starts a CA that validates challenges on a node's partner port.
    async fn pebble(&self, index: usize, options: Options) -> Result<Pebble> {
        let tls_port = Some(self.scene.cluster.nodes[index].ports.transfer);
        let pebble = Pebble::start(Options { tls_port, ..options }).await?;
        std::fs::copy(pebble.certificate_file(), self.folder.path().join("system.pem"))?;
        Ok(pebble)
    }

    fn external_key(&self) -> Result<PathBuf> {
        let file = self.folder.path().join("external.key");
        std::fs::write(&file, format!("{EXTERNAL_KEY}\n"))?;
        Ok(file)
    }

    async fn view(&self, alias: &str) -> Result<AcmeCertificateView> {
        Ok(serde_json::from_value(run(&self.scene, 0, &["acme", "show", alias]).await?)?)
    }

    /// Waits until all nodes have a certificate other than `former`.
    async fn issued(&self, alias: &str, former: Option<&str>) -> Result<String> {
        let nodes: Vec<NodeId> = (1..=self.scene.cluster.nodes.len() as u64).map(NodeId).collect();
        let is_issued = |view: &AcmeCertificateView| {
            let is_new = view.fingerprint.is_some() && view.fingerprint.as_deref() != former;
            view.failure.is_none() && view.nodes == nodes && is_new
        };
        let view = self
            .scene
            .wait_for("all nodes have the CA's certificate", 0, &format!("acme show {alias}"), is_issued)
            .await?;
        view.fingerprint.context("no fingerprint")
    }

    /// Fingerprint of the certificate that a node presents to partners.
    async fn shown(&self, index: usize) -> Result<String> {
        // Install the only crypto provider. This fails only if it is already installed.
        let _ = flotilla_http_client::ring_provider().install_default();
        #[expect(clippy::disallowed_methods, reason = "a client for tests")]
        let client = reqwest::Client::builder().danger_accept_invalid_certs(true).tls_info(true).no_proxy().build()?;
        let answer = client.get(self.scene.cluster.nodes[index].transfer_url()).send().await?;
        let shown = answer.extensions().get::<TlsInfo>().and_then(TlsInfo::peer_certificate);
        Ok(Fingerprint::of(shown.context("no certificate")?).to_string())
    }
}

#[tokio::test]
async fn all_nodes_present_an_acme_certificate_after_one_node_passes_the_challenge() -> Result<()> {
    let stage = Stage::start(3).await?;
    let scene = &stage.scene;
    let secondary = (scene.primary_as_seen_by(0).await? + 1) % 3;
    let pebble = stage.pebble(secondary, Options { external_account: true, ..Options::default() }).await?;
    let key = stage.external_key()?.display().to_string();
    let order = ["acme", "order", "--alias", "public", "--name", NAME, "--directory", &pebble.directory_url];
    let bound = [&order[..], &["--external-account", EXTERNAL_KEY_ID, "--external-account-key", &key]].concat();

    // Order without the account that the CA requires. The CA's reason for refusing is visible everywhere.
    let add = [&["acme", "add"][..], &order[2..]].concat();
    run(scene, 0, &add).await?;
    assert!(run(scene, 0, &add).await.is_err(), "a second add has replaced the order");
    let failure = wait_until("the CA refuses", DEADLINE, async || Ok(stage.view("public").await?.failure)).await?;
    assert!(failure.reason.contains("externalAccountBinding"), "{failure:?}");
    assert!(failure.next_try_at > failure.failed_at);
    wait_until("another node also reports the failure", DEADLINE, async || {
        let refused = scene.status_of(secondary).await?.refused_certificates;
        Ok(refused.iter().filter_map(|view| view.failure.as_ref()).eq([&failure]).then_some(()))
    })
    .await?;

    // Once corrected, the order is retried immediately.
    run(scene, 1, &bound).await?;
    let first = stage.issued("public", None).await?;
    run(scene, 0, &["param", "set", "Gateway.Crypto.Alias", "public"]).await?;
    for index in 0..3 {
        wait_until("partners see the certificate", DEADLINE, async || {
            Ok((stage.shown(index).await? == first).then_some(()))
        })
        .await?;
    }

    // The CA has lost its database, so the cluster creates a new account. By then the keys are sealed under a new cluster secret.
    pebble.restart().await?;
    run(scene, 0, &["taeh", "rotate"]).await?;
    run(scene, 2, &["acme", "renew", "public"]).await?;
    let second = stage.issued("public", Some(&first)).await?;
    for index in 0..3 {
        wait_until("partners see the certificate", DEADLINE, async || {
            Ok((stage.shown(index).await? == second).then_some(()))
        })
        .await?;
    }
    run(scene, 0, &["acme", "forget", "public"]).await?;
    ensure!(stage.view("public").await.is_err(), "it is forgotten");
    ensure!(stage.shown(0).await? == second, "the nodes keep it");
    Ok(())
}

#[tokio::test]
async fn a_certificate_is_renewed_in_time() -> Result<()> {
    let stage = Stage::start(1).await?;
    let pebble = stage.pebble(0, Options { lifetime_s: Some(30), ..Options::default() }).await?;
    let order = ["acme", "order", "--alias", "short", "--name", NAME, "--directory", &pebble.directory_url];
    run(&stage.scene, 0, &[&order[..], &["--certificate-profile", "unheard-of"]].concat()).await?;
    let failure = wait_until("the order fails", DEADLINE, async || Ok(stage.view("short").await?.failure)).await?;
    assert!(failure.reason.contains("no profile") && failure.reason.contains("unheard-of"), "{failure:?}");
    let view = stage.view("short").await?;
    assert_eq!((view.profile.as_deref(), &view.directory_url), (Some("unheard-of"), &pebble.directory_url));

    run(&stage.scene, 0, &order).await?;
    let first = stage.issued("short", None).await?;
    stage.issued("short", Some(&first)).await.map(drop)
}

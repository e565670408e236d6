//! Signed receipts from real nodes, through the gateway and the command line, checked with `openssl`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use serde_json::Value;

use crate::common::{DEADLINE, PASSWORD, Scene};

const SHA256_OF_HELLO: &str = "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824";

pub(crate) async fn get(scene: &Scene, index: usize, account: &str, path: &str) -> Result<Vec<u8>> {
    let url = format!("{}/receipts/{path}", scene.cluster.nodes[index].transfer_url());
    let answer = scene.cluster.client().get(url).basic_auth(account, Some(PASSWORD)).send().await?;
    Ok(answer.error_for_status()?.bytes().await?.to_vec())
}

/// The certificate as the partner `alice` gets it. A new cluster creates its key within seconds.
pub(crate) async fn certificate(scene: &Scene, index: usize) -> Result<Vec<u8>> {
    wait_until("the cluster has a key", DEADLINE, async || Ok(get(scene, index, "alice", "certificate").await.ok()))
        .await
}

pub(crate) fn verified(dir: &Path, receipt: &str) -> Result<Value> {
    let arguments = "cms -verify -inform DER -CAfile receipts.pem -no-CApath -no-CAstore -in".split(' ');
    let output = Command::new("openssl").args(arguments).arg(receipt).current_dir(dir).output()?;
    ensure!(output.status.success(), "{output:?}");
    Ok(serde_json::from_slice(&output.stdout)?)
}

#[tokio::test]
async fn receipts_verify_with_one_certificate_after_the_ca_and_the_secret_have_changed() -> Result<()> {
    let scene = Scene::start(2).await?;
    scene.partner("bob", &[]).await?;
    scene.partner("alice", &["publish=bob:in"]).await?;
    let id = scene.upload(0, "alice", "order.csv", b"hello".to_vec()).await?;
    scene.ended(0, id).await?;
    assert_eq!(scene.get(0, "bob", "in/order.csv").await?.1, b"hello");
    let download = wait_until("the download is recorded", DEADLINE, async || {
        let listing: Value = serde_json::from_slice(&get(&scene, 1, "bob", "activity").await?)?;
        let rows = listing["receipts"].as_array().context("no receipts")?;
        Ok(rows.iter().find(|row| row["kind"] == "download").and_then(|row| row["id"].as_u64()))
    })
    .await?;

    let dir = tempfile::tempdir()?;
    let first = certificate(&scene, 0).await?;
    std::fs::write(dir.path().join("receipts.pem"), &first)?;
    for (account, path) in [("alice", format!("transfers/{id}")), ("bob", format!("activity/{download}"))] {
        std::fs::write(dir.path().join(account), get(&scene, 1, account, &path).await?)?;
        let found = verified(dir.path(), account)?;
        assert!(found["outcome"] == "completed" && found["file"]["sha256"] == SHA256_OF_HELLO, "{found}");
        assert!(!found.to_string().contains(if account == "bob" { "alice" } else { "bob" }), "{found}");
    }

    // After two rotations, no node has the secret that sealed the key at first.
    for _ in 0..2 {
        scene.cluster.command(0, &["taeh", "rotate"]).await?;
    }
    scene.cluster.command(0, &["ca", "renew", "--node", "2"]).await?;
    let id = id.to_string();
    let download = download.to_string();
    for asked in [&["transfer", id.as_str()][..], &["activity", download.as_str()], &["certificate"]] {
        let out = dir.path().join(asked[0]).display().to_string();
        scene.cluster.command(0, &[&["receipt"][..], asked, &["--out", out.as_str()]].concat()).await?;
    }
    assert_eq!(std::fs::read(dir.path().join("certificate"))?, first);
    assert_eq!(verified(dir.path(), "activity")?["sender"]["account"], "alice");
    let found = verified(dir.path(), "transfer")?;
    let deliveries = found["deliveries"].as_array().context("no deliveries")?;
    assert_eq!(deliveries.iter().map(|one| &one["kind"]).collect::<Vec<_>>(), ["placement", "download"]);
    assert!(deliveries.iter().all(|one| one["recipient"]["account"] == "bob"), "{found}");
    Ok(())
}

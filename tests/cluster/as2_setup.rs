//! Setting up an AS2 partner on the command line, changing certificates, and the warnings before they expire.

use anyhow::{Context, Result, ensure};
use flotilla_as2::{Certificate, Outcome};
use flotilla_local_cluster::wait_until;

use crate::as2_client::{ALICE, Draft, post, receipt_in};
use crate::common::{DEADLINE, Scene};
use crate::receiver::{Behaviour, Receiver};

const KEYS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/crates/security/as2/tests/keys");

async fn is_accepted(scene: &Scene, id: &str, signer: &str) -> Result<bool> {
    let message = Draft { signer, ..Draft::new(ALICE, id, "order.edi") }.seal(b"ISA*00*")?;
    let receipt = receipt_in(post(scene, 0, &message).await?.error_for_status()?).await?;
    Ok(matches!(message.judge(&receipt)?, Outcome::Delivered { .. }))
}

#[tokio::test(flavor = "multi_thread")]
async fn one_command_adds_a_partner_whose_certificate_changes_without_a_gap() -> Result<()> {
    let scene = Scene::start(1).await?;
    let folder = tempfile::tempdir()?;
    let server = Receiver::start(0, Behaviour::Answer("405 Method Not Allowed"))?;
    let old = Certificate::from_pem(&std::fs::read(format!("{KEYS}/alice.crt"))?)?;
    let file = folder.path().join("alice.cer");
    std::fs::write(&file, old.der())?;
    scene.run(&format!("as2 import-identity bob '{KEYS}/bob.key' --certificate '{KEYS}/bob.crt'")).await?;
    let add = format!("as2 add shop --their-name alice --our-name bob --identity bob --server {}", server.url);
    let added = scene.run(&format!("{add} --certificate '{}'", file.display())).await?;
    ensure!(scene.run(&add).await.is_err(), "a second add has replaced the partner");
    let fingerprint = added["as2_certificates"][0]["fingerprint"].as_str().context("no certificate")?;
    ensure!(is_accepted(&scene, "1", "alice").await? && !is_accepted(&scene, "2", "carol").await?);

    scene.run(&format!("as2 add-certificate shop '{KEYS}/carol.crt'")).await?;
    ensure!(is_accepted(&scene, "3", "alice").await? && is_accepted(&scene, "4", "carol").await?);
    scene.run(&format!("as2 remove-certificate shop {fingerprint:.8}")).await?;
    ensure!(!is_accepted(&scene, "5", "alice").await? && is_accepted(&scene, "6", "carol").await?);

    scene.run(&format!("as2 add-certificate shop '{KEYS}/alice.crt'")).await?;
    ensure!(is_accepted(&scene, "7", "alice").await?);
    scene.run(&format!("cert revoke --serial {}", old.serial())).await?;
    ensure!(!is_accepted(&scene, "8", "alice").await? && is_accepted(&scene, "9", "carol").await?);
    scene.shows("as2 show shop", "is revoked").await?;
    ensure!(scene.run("integration test shop").await.is_err(), "the test ignores a revocation");
    scene.run(&format!("as2 remove-certificate shop {fingerprint:.8}")).await?;

    scene.shows("as2 test shop", "no message was sent").await?;
    scene.run("as2 set shop cipher=aes-256-gcm receipt=none").await?;
    scene.shows("integration test shop", "warning: some products, such as OpenAS2").await?;
    scene.run("account set shop --protocol sftp").await?;
    ensure!(scene.run("integration test shop").await.is_err(), "the test ignores the account's protocols");
    scene.shows("as2 show shop", "may not use AS2").await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expiring_certificate_is_reported_until_it_is_removed() -> Result<()> {
    let scene = Scene::start(1).await?;
    let receiver = Receiver::start(0, Behaviour::Answer("200 OK"))?;
    scene.partner("ops", &[]).await?;
    scene.run(&format!("route set ops --kind certificate.expiring --step webhook={}", receiver.url)).await?;
    scene.run("as2 generate-identity old --common-name ACME --days 7").await?;
    receiver.called(1).await?;
    scene.shows("as2 list", "expires on").await?;
    scene.shows("doctor", "move the partners to a new identity").await?;
    let series = "flotilla_as2_certificate_warning_days{integration=\"old\"} 6";
    ensure!(scene.metrics(0).await?.contains(series), "no {series}");

    scene.run("as2 remove old").await?;
    wait_until("the warning ends", DEADLINE, async || {
        Ok(scene.node_status(0).await?.integration_problems.is_empty().then_some(()))
    })
    .await
}

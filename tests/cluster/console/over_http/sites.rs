//! Trusting the host key of a real SFTP server.

use anyhow::Result;
use flotilla_test_servers::sshd::Sshd;

use super::logged_in;
use crate::common::Scene;

#[tokio::test]
async fn a_host_key_is_trusted_after_a_test_and_its_change_is_reported() -> Result<()> {
    const TEST: &str = "Test from every node";
    let (scene, sshd) = tokio::try_join!(Scene::with_administrator(1, "administrator"), Sshd::start(""))?;
    let form = logged_in(&scene, 0).await?.open("new-site").await.form("Save");
    let form = form.fill("Name", "bank").fill("Server and folder", &format!("127.0.0.1:{}", sshd.port));
    let site = form.fill("User", Sshd::USER).fill("Password", Sshd::PASSWORD).submit().await;
    site.is_at("/console/sites/bank");

    let tested = site.form(TEST).submit().await;
    tested.reads("#host-key", "is not trusted yet");
    let shown = tested.part("#host-key .fingerprint").text();
    let trusted = tested.form("Trust this key").submit().await;
    trusted.reads("[role=status]", "The host key is trusted");
    trusted.form(TEST).submit().await.reads("#checks", &format!("the host key is {shown}"));

    scene.run(&format!("integration change bank host_keys=SHA256:{}", "A".repeat(43))).await?;
    let tested = trusted.form(TEST).submit().await;
    tested.reads("#host-key", "the host key has changed");
    tested.reads("#host-key", &sshd.fingerprint);
    Ok(())
}

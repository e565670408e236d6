//! A site with its host key, an OpenPGP key and a retention rule, set up in the console.

use anyhow::Result;
use flotilla_test_servers::sshd::Sshd;

use super::automation::look;
use super::{at, console};
use crate::common::Scene;

#[tokio::test]
async fn the_forms_of_sites_keys_and_retention_rules_are_accessible() -> Result<()> {
    let (scene, sshd) = tokio::try_join!(Scene::with_administrator(1, "administrator"), Sshd::start(""))?;
    scene.partner("alice", &[]).await?;
    scene.upload(0, "alice", "in/a.txt", b"hello".to_vec()).await?;
    let browser = at(&scene, 0, "new-site").await?;
    browser.fill("#settings [name=name]", "bank").await?;
    browser.fill("[name=urls]", &format!("127.0.0.1:{}", sshd.port)).await?;
    browser.fill("[name=user]", Sshd::USER).await?;
    browser.fill("[name=password]", Sshd::PASSWORD).await?;
    browser.click("#settings button").await?;
    browser.arrives_at("/console/sites/bank").await?;
    browser.click(".head button").await?;
    browser.reads("#host-key", "is not trusted yet").await?;
    look(&browser, "site-host-key").await?;

    scene.run(&format!("integration change bank host_keys=SHA256:{}", "A".repeat(43))).await?;
    browser.click(".head button").await?;
    browser.reads("#host-key", "the host key has changed").await?;
    look(&browser, "site-host-key-changed").await?;

    browser.open(&console(&scene, 0, "new-key")).await?;
    browser.fill("#generate [name=name]", "ours").await?;
    browser.fill("[name=user_id]", "ACME <files@acme.example>").await?;
    browser.click("#generate button").await?;
    browser.reads("#key", "ACME <files@acme.example>").await?;
    browser.open(&console(&scene, 0, "sites")).await?;
    look(&browser, "sites").await?;
    // Another protocol keeps what was typed.
    browser.open(&console(&scene, 0, "new-site")).await?;
    browser.fill("main [name=name]", "archive").await?;
    browser.click(".choices a[href$=s3]").await?;
    browser.find("[name=region]").await?;
    browser.reads(".choices [aria-current]", "S3").await?;
    assert_eq!(browser.run("return document.querySelector('main [name=name]').value").await?, "archive");

    browser.open(&console(&scene, 0, "accounts/alice/retention")).await?;
    browser.fill("[name=folder]", "/in").await?;
    browser.fill("[name=count]", "3").await?;
    browser.choose("[name=unit]", "months").await?;
    browser.click("#set button").await?;
    browser.reads("#deletions", "This deletes 0 of 1 file now").await?;
    look(&browser, "retention-review").await?;
    browser.click("#review button").await?;
    browser.reads("#rules", "deleted 3 months after").await?;
    look(&browser, "retention").await?;

    browser.open(&console(&scene, 0, "accounts/alice/limits")).await?;
    browser.fill("[name=quota_files]", "7").await?;
    browser.fill("[name=bandwidth]", "2").await?;
    browser.click("#change button").await?;
    browser.reads("[role=status]", "The account was saved").await?;
    look(&browser, "account-saved").await?;
    browser.close().await
}

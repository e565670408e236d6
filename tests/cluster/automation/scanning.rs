//! Uploads are held until c-icap and ClamAV have scanned them.

use anyhow::Result;
use flotilla_test_servers::clamav::{ClamAv, VIRUS};
use reqwest::StatusCode;

use super::shell;
use crate::common::{PASSWORD, Scene};

#[tokio::test]
async fn a_file_cannot_be_downloaded_before_the_scanner_releases_it() -> Result<()> {
    let (mut scene, mut clamav) = tokio::try_join!(Scene::automated(3, &[]), ClamAv::start("MaxFileSize 2M"))?;
    let set = format!("integration set scanner av --server {}", clamav.icap_url("avscan"));
    assert!(scene.refusal("account set alice --hold-until-scanned av").await?.contains("no scanner av"));
    scene.run(&format!("{set} max_size=3MB")).await?;
    scene.refusal("integration test av").await?;
    scene.run(&format!("{set} max_size=1MB")).await?;
    scene.run("integration test av").await?;
    scene.partner("bob", &[]).await?;
    scene.run("account set alice --hold-until-scanned av").await?;
    scene.run("route set alice --step publish=bob: --step on-failure --step 'copy account=bob folder=failed'").await?;
    assert!(scene.process("infected", VIRUS).await?.starts_with("scan: infected"));
    scene.shows("transfers list", "skipped: the virus scanner has not released infected").await?;
    assert!(scene.process("large", vec![1; 1_000_001]).await?.starts_with("scan: not scanned"));
    assert_eq!(scene.get(0, "alice", "infected").await?.0, StatusCode::NOT_FOUND);

    check_imported_files(&scene).await?;

    clamav.stop_clamd();
    scene.run("param set EventQueue.maxRetryCount 0").await?;
    let node = &scene.cluster.nodes[0];
    let folder = tempfile::tempdir()?;
    let curl = format!("curl -sSk -u alice:{PASSWORD} sftp://{}", node.sftp_address());
    let upload = format!("echo one > f; {curl}/w.part -T f; {curl}/w.part -aT f -Q '-rename /w.part /waits'");
    assert_eq!(
        shell(folder.path(), &format!("{upload}; {curl}/ -l | grep -c waits || :; ! {curl}/waits")).await?,
        b"0\n"
    );
    scene.shows("transfers list", "waiting for av").await?;
    assert_eq!(scene.get(0, "alice", "waits").await?.0, StatusCode::SERVICE_UNAVAILABLE);
    assert!(scene.paths("bob").await?.is_empty());
    scene.crash(0).await?;
    scene.shows("integration show av", "failure").await?;
    assert!(scene.metrics(0).await?.contains("flotilla_quarantined_files 2"));
    clamav.start_clamd().await?;
    scene.drained(0).await?;
    assert_eq!(scene.get(0, "bob", "waits").await?.1, b"one\none\n");

    let files = scene.run("quarantine list").await?;
    scene.run(&format!("quarantine release {}", files[0]["id"])).await?;
    scene.run(&format!("quarantine delete {}", files[1]["id"])).await?;
    assert_eq!(scene.drained(0).await?.queue.dead, 0);
    assert_eq!(scene.paths("bob").await?, ["large", "waits"]);
    scene.shows("audit list", "quarantine.release").await?;

    scene
        .run(&format!("integration set scanner av --server {} max_size=1kB pass_unscanned", clamav.clamd_url()))
        .await?;
    let sample = tempfile::NamedTempFile::new()?;
    std::fs::write(sample.path(), VIRUS)?;
    let test = format!("route test bob --sample {} --step 'scan scanner=av'", sample.path().display());
    assert!(scene.refusal(&test).await?.contains("a real run would put the file in the quarantine"));
    assert_eq!(scene.process("marked", vec![1; 2000]).await?, "");
    scene.shows("transfers list", "not scanned: marked").await?;

    check_files_from_bob(&scene).await?;

    // A group member that has no scan requirement of its own uploads to one of alice's folders.
    scene.partner("member", &[]).await?;
    scene.run("group set dealers --share orders=alice/orders=upload-only").await?;
    scene.run("account set member --group dealers").await?;
    let transfer = scene.upload(0, "member", "orders/infected", VIRUS.into()).await?;
    assert!(scene.ended(0, transfer).await?.failure.is_some_and(|failure| failure.starts_with("scan: infected")));

    scene.run(&format!("integration set scanner av --server {} pass_when_down", clamav.clamd_url())).await?;
    clamav.stop_clamd();
    assert_eq!(scene.process("passed", "harmless").await?, "");
    scene.shows("transfers list", "not scanned: passed").await?;
    scene.converged().await
}

async fn check_imported_files(scene: &Scene) -> Result<()> {
    let old = tempfile::tempdir()?;
    std::fs::write(old.path().join("old-virus"), VIRUS)?;
    std::fs::write(old.path().join("old-order"), "clean")?;
    scene.refusal(&format!("file import {} --account alice", old.path().display())).await?;
    assert_eq!(scene.get(0, "alice", "old-virus").await?.0, StatusCode::NOT_FOUND);
    assert_eq!(scene.get(0, "alice", "old-order").await?.1, b"clean");
    Ok(())
}

async fn check_files_from_bob(scene: &Scene) -> Result<()> {
    // Bob has no scanner, but the receiver of his files has one.
    for (number, step) in
        (1..).zip(["publish=alice:in", "'copy account=alice folder=in'", "'publish account=alice name={name}'"])
    {
        scene.run(&format!("route set bob --step {step}")).await?;
        let transfer = scene.upload(0, "bob", &format!("gift{number}"), VIRUS.into()).await?;
        let failure = scene.ended(0, transfer).await?.failure.unwrap_or_default();
        assert!(failure.contains("the receiver's virus scanner has refused gift"), "{step}: {failure}");
    }
    let transfer = scene.upload(0, "bob", "gift", "harmless".into()).await?;
    assert!(scene.ended(0, transfer).await?.failure.is_none());

    // Bob cannot upload into this share, so only his route's steps can ask for the scan.
    scene.run("group set readers --share board=alice/board=download-only").await?;
    scene.run("account set bob --group readers").await?;
    for (number, step) in (1..).zip(["decompress folder=board", "afterwards original=keep folder=board"]) {
        scene.run(&format!("route set bob --step compress --step '{step}'")).await?;
        let transfer = scene.upload(0, "bob", &format!("note{number}"), VIRUS.into()).await?;
        let failure = scene.ended(0, transfer).await?.failure.unwrap_or_default();
        assert!(failure.contains("the receiver's virus scanner has refused"), "{step}: {failure}");
    }
    Ok(())
}

//! Backups, restores and recoveries of encrypted and converted contents.

use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::Layout;
use tokio::io::AsyncReadExt;

use super::LENGTHS;
use super::keys::LONG_BYTES;
use crate::common::{Scene, binary, flotilla};
use crate::recover::Attempt;
use crate::storage_reports::{restore, start};

#[tokio::test]
async fn an_archive_without_a_password_warns_and_is_refused_with_an_outside_root_key() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    let folder = tempfile::tempdir()?;
    Layout::use_root_keys(&scene.cluster.dir)?;
    let protected = scene.cluster.add_node().await?;
    let [first, second] = ["first", "second"].map(|name| folder.path().join(name).display().to_string());
    let made = scene.cluster.command(0, &["backup", "--out", &first]).await?;
    assert!(made["warnings"].to_string().contains("defeats the cluster's encryption"), "{made}");

    let refusal = format!("{:?}", scene.cluster.command(protected, &["backup", "--out", &second]).await);
    assert!(refusal.contains("--no-archive-password"), "{refusal}");
    assert_eq!(std::fs::read_dir(folder.path())?.count(), 1);
    let accepted = scene.cluster.command(protected, &["backup", "--out", &second, "--no-archive-password"]).await?;
    assert_eq!((&accepted["is_verified"], &accepted["warnings"]), (&true.into(), &made["warnings"]));
    Ok(())
}

#[tokio::test]
async fn a_backup_folder_spans_conversions_and_converted_contents_are_recovered() -> Result<()> {
    let mut scene = Scene::start_unencrypted(1).await?;
    let folder = tempfile::tempdir()?;
    scene.partner("alice", &[]).await?;
    for length in LENGTHS {
        scene.upload_marked(0, "file", length).await?;
    }
    let backup = format!("backup --out {}", folder.path().display());
    let mut archives = vec![scene.run(&backup).await?];
    scene.encryption("enable --wait --timeout 60").await?;
    assert_eq!(scene.files_with_marker(), Vec::<std::path::PathBuf>::new());
    archives.push(scene.run(&backup).await?);
    scene.encryption("rotate").await?;
    scene.encryption("retire 1 --wait --timeout 60").await?;
    archives.push(scene.run(&backup).await?);

    // A missing blob is reported by its id on disk.
    scene.cluster.nodes[0].kill()?;
    let large = crate::large_blobs::large_files(&scene.cluster.nodes[0].dir)?;
    let attempt = Attempt::prepare(&mut scene)?;
    let blob = large.into_iter().next().context("no large blob")?;
    let aside = scene.cluster.dir.join("aside");
    std::fs::rename(&blob, &aside)?;
    let missing = attempt.findings(&["--dry-run"])?["missing"].clone();
    assert!(
        blob.to_string_lossy().contains(missing[0]["content"].as_str().context("nothing is missing")?),
        "{missing}"
    );
    std::fs::rename(&aside, &blob)?;
    assert_eq!(attempt.findings(&["--yes"])?["missing"], serde_json::json!([]));
    attempt.start(&mut scene).await?;
    for length in LENGTHS {
        scene.expect_marked(0, "file", length).await?;
    }

    // The second archive has a key that the cluster has forgotten since.
    for made in &archives {
        assert!(flotilla(&["backup", "--verify", made["archive"].as_str().context("no archive")?])?.status.success());
    }
    restore(&mut scene, archives[1]["archive"].as_str().context("no archive")?).await?;
    start(&mut scene).await?;
    assert_eq!(scene.encryption("status").await?.keys[0].number, 1);
    for length in LENGTHS {
        scene.expect_marked(0, "file", length).await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_backup_survives_a_retirement_and_a_new_cluster_secret() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    let folder = tempfile::tempdir()?;
    scene.partner("alice", &[]).await?;
    for way in ["first", "second"] {
        scene.upload_marked(0, way, LONG_BYTES).await?;
    }
    // The node opens eight files ahead. The others are converted and erased before their turn, so the backup needs a second round.
    for number in 0..10 {
        scene.upload_marked(0, &format!("later{number}"), LENGTHS[1]).await?;
    }
    let mut command = tokio::process::Command::new(binary());
    command.args(["backup", "--out", "-", "--config"]).arg(scene.cluster.nodes[0].config_file());
    let mut backup = command.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn()?;
    // The backup waits within the first file until the rest of its output is read.
    let mut archive = vec![0; 1 << 20];
    backup.stdout.as_mut().context("no output")?.read_exact(&mut archive).await?;

    scene.encryption("rotate").await?;
    scene.encryption("retire 1 --wait --timeout 90").await?;
    scene.run("taeh rotate").await?;
    let ended = backup.wait_with_output().await?;
    ensure!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
    let file = folder.path().join("backup.tar");
    std::fs::write(&file, [archive, ended.stdout].concat())?;

    let report = restore(&mut scene, &file.display().to_string()).await?;
    assert!(!report.contains("warning"), "{report}");
    start(&mut scene).await?;
    assert_eq!(scene.encryption("status").await?.keys[0].number, 2, "the archive has the later state");
    scene.expect_marked(0, "first", LONG_BYTES).await?;
    scene.expect_marked(0, "later9", LENGTHS[1]).await
}

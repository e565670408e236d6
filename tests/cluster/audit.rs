//! The audit log as evidence: real nodes sign it, and its exports are verified without them.

use std::process::{Command, Output};

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::wait_until;
use serde_json::Value;

use crate::common::{DEADLINE, Scene, binary, flotilla};

/// Waits until the signature covers every row, and returns the key's fingerprint.
pub(crate) async fn signed_by(scene: &Scene, index: usize) -> Result<String> {
    scene.cluster.command(index, &["param", "set", "Audit.signingInterval", "1"]).await?;
    wait_until("the whole audit log is signed", DEADLINE, async || {
        let verified = scene.cluster.command(index, &["audit", "verify", "--all-signed"]).await?;
        Ok(verified["signature"]["key"].as_str().map(str::to_owned))
    })
    .await
}

fn fails(output: &Output, wanted: &str) {
    assert!(output.status.code() == Some(1) && String::from_utf8_lossy(&output.stderr).contains(wanted), "{output:?}");
}

#[tokio::test]
async fn the_audit_log_is_signed_across_key_changes_and_verified_offline() -> Result<()> {
    let mut scene = Scene::start(2).await?;
    let first_key = signed_by(&scene, 1).await?;
    scene.cluster.command(0, &["audit", "replace-key", "--yes"]).await?;
    let key = signed_by(&scene, 1).await?;
    assert_ne!(key, first_key);
    // After two rotations, no node has the secret that sealed the key at first.
    for _ in 0..2 {
        scene.cluster.command(0, &["taeh", "rotate"]).await?;
    }
    assert_eq!(signed_by(&scene, 1).await?, key);

    let dir = tempfile::tempdir()?;
    let file = dir.path().join("audit.jsonl").display().to_string();
    let config = scene.cluster.nodes[1].config_file().display().to_string();
    let exported = flotilla(&["audit", "export", "--config", &config, "--out", &file])?;
    ensure!(exported.status.success(), "{exported:?}");
    assert!(!flotilla(&["audit", "export", "--config", &config, "--out", &file])?.status.success(), "it is there");
    let script = format!("set -o pipefail; '{}' audit export --config '{config}' | true", binary().display());
    let unread = Command::new("bash").args(["-c", &script]).output()?;
    assert!(unread.status.success() && unread.stderr.is_empty(), "{unread:?}");
    let of_cluster = scene.cluster.command(1, &["audit", "verify", "--key", &key]).await?;
    scene.cluster.stop().await?;

    let of_file: Value =
        serde_json::from_slice(&flotilla(&["--json", "audit", "verify", &file, "--key", &key])?.stdout)?;
    assert_eq!(of_cluster, of_file);
    let newest = of_file["newest_hash"].as_str().context("no hash")?;
    assert!(flotilla(&["audit", "verify", &file, "--newest", newest])?.status.success());
    fails(&flotilla(&["audit", "verify", &file, "--key", &first_key])?, "the key was replaced");
    std::fs::write(&file, std::fs::read_to_string(&file)?.replacen("\"who\":\"", "\"who\":\"x", 1))?;
    fails(&flotilla(&["audit", "verify", &file])?, "row 1 ");
    Ok(())
}

#[tokio::test]
async fn verification_fails_after_the_audit_log_was_cut_and_names_who_cut_it() -> Result<()> {
    let scene = Scene::start(1).await?;
    let dir = tempfile::tempdir()?;
    let accounts = dir.path().join("accounts.csv");
    let file = dir.path().join("audit.jsonl").display().to_string();
    let names: Vec<String> = (0..120).map(|number| format!("p{number},yes")).collect();
    std::fs::write(&accounts, format!("name,keys_only\n{}\n", names.join("\n")))?;
    scene.cluster.command(0, &["account", "import", &accounts.display().to_string()]).await?;
    let key = signed_by(&scene, 0).await?;
    scene.run("param set Audit.whenFull drop").await?;
    scene.cluster.command(0, &["param", "set", "Audit.maxRecords", "100"]).await?;

    let config = scene.cluster.nodes[0].config_file().display().to_string();
    ensure!(flotilla(&["audit", "export", "--config", &config, "--out", &file])?.status.success());
    for source in [&["--config", &config][..], &[file.as_str()]] {
        let output = flotilla(&[&["audit", "verify", "--key", &key][..], source].concat())?;
        fails(&output, "were removed before their time");
        let report = String::from_utf8_lossy(&output.stdout);
        assert!(report.contains("local lowered Audit.maxRecords from 100000 to 100"), "{report}");
    }
    scene.shows("audit list", "audit.shorten").await?;
    Ok(())
}

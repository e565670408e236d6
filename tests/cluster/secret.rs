//! Rotating the cluster secret: under load, while a node is down, and on a node that missed the rotation.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use flotilla_api::SecretView;
use flotilla_local_cluster::wait_until;

use crate::common::{DEADLINE, Scene, flotilla};
use crate::erasure::files_with;
use crate::load::SteadyLoad;

async fn secret_of(scene: &Scene, index: usize) -> Result<SecretView> {
    Ok(serde_json::from_value(scene.cluster.command(index, &["taeh", "show-fingerprint"]).await?)?)
}

/// Waits until a node's secret meets the condition.
pub(crate) async fn secret_when(
    scene: &Scene,
    index: usize,
    what: &str,
    condition: impl Fn(&SecretView) -> bool,
) -> Result<SecretView> {
    scene.wait_for(what, index, "taeh show-fingerprint", condition).await
}

/// Waits until a node has discarded its previous secret.
pub(crate) async fn changed(scene: &Scene, index: usize) -> Result<SecretView> {
    secret_when(scene, index, "the secret rotation has finished", |view| {
        view.rotation.as_ref().is_some_and(|row| row.finished_at.is_some()) && view.previous.is_none()
    })
    .await
}

#[tokio::test]
async fn the_secret_can_be_rotated_under_load_without_dropping_connections() -> Result<()> {
    let scene = Scene::start(3).await?;
    scene.partner("alice", &["checksum"]).await?;
    let before = secret_of(&scene, 0).await?.fingerprint;
    let load = SteadyLoad::start(&scene, 1);
    load.more(5).await?;
    scene.cluster.command(1, &["taeh", "rotate"]).await?;
    let views = [changed(&scene, 0).await?, changed(&scene, 1).await?, changed(&scene, 2).await?];
    load.more(5).await?;
    load.finish().await?;
    assert_ne!(views[0].fingerprint, before);
    assert!(views.iter().all(|view| view.fingerprint == views[0].fingerprint), "{views:?}");
    let status = scene.status_of(0).await?;
    let links: Vec<_> = status.nodes.iter().filter_map(|node| node.link.as_ref()).collect();
    assert_eq!(links.len(), 2);
    assert!(links.iter().all(|link| link.is_connected && link.reconnects == 0), "{links:?}");
    let again = scene.cluster.command(0, &["taeh", "finish", "--force"]).await.unwrap_err().to_string();
    assert!(again.contains("no rotation of the cluster secret is in progress"), "{again}");
    Ok(())
}

#[tokio::test]
async fn a_node_that_was_down_gets_the_new_secret_when_it_returns() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    let before = secret_of(&scene, 0).await?.fingerprint;
    scene.cluster.nodes[2].kill()?;
    scene.cluster.command(0, &["taeh", "rotate", "--no-wait"]).await?;
    let is_adopted = |view: &SecretView| view.rotation.as_ref().is_some_and(|row| row.adopted.len() == 2);
    let view = secret_when(&scene, 0, "two nodes have the new secret", is_adopted).await?;
    let row = view.rotation.context("no change is under way")?;
    assert!(row.finished_at.is_none() && row.missing.len() == 1, "{row:?}");
    assert_eq!(view.previous.as_deref(), Some(before.as_str()), "the old one is accepted meanwhile");
    scene.cluster.start_node(2)?;
    let after = changed(&scene, 2).await?;
    assert_ne!(after.fingerprint, before);
    assert_eq!(changed(&scene, 0).await?.fingerprint, after.fingerprint);
    scene.settled().await?;
    Ok(())
}

/// Node 3 has never received the new secret, and the node that made it does not return.
#[tokio::test]
async fn the_new_secret_is_not_in_the_log_and_survives_the_node_that_made_it() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    let before = secret_of(&scene, 0).await?.fingerprint;
    scene.cluster.nodes[2].kill()?;
    scene.cluster.command(0, &["taeh", "rotate", "--no-wait"]).await?;
    scene.cluster.nodes[0].kill()?;
    scene.cluster.nodes[1].kill()?;
    for index in [1, 2] {
        scene.cluster.start_node(index)?;
    }
    let new = wait_until("both nodes have the new secret", DEADLINE, async || {
        let view = secret_of(&scene, 2).await?;
        Ok(view.rotation.is_some_and(|row| row.missing.iter().all(|node| node.0 == 1)).then_some(view.fingerprint))
    })
    .await?;
    // The log's entry has the two fingerprints, followed by a sealed secret of length 0.
    let entry = format!("{new}\x10{before}\0");
    assert!(new != before && !files_with(&scene.cluster.nodes[1].dir.join("raft"), &entry).is_empty());
    Ok(())
}

#[tokio::test]
async fn a_node_that_missed_the_rotation_is_reported_and_can_be_repaired() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    let before = secret_of(&scene, 0).await?.fingerprint;
    scene.cluster.nodes[2].kill()?;
    scene.cluster.command(0, &["taeh", "rotate", "--no-wait"]).await?;
    secret_when(&scene, 0, "this node has the new secret", |view| view.fingerprint != before).await?;
    scene.cluster.command(0, &["taeh", "finish", "--force"]).await?;
    let new = changed(&scene, 0).await?.fingerprint;
    changed(&scene, 1).await?;

    scene.cluster.start_node(2)?;
    wait_until("the node reports the other nodes' secret", DEADLINE, async || {
        let log = scene.cluster.nodes[2].log_tail(2000);
        Ok((log.contains(&new) && log.contains("secret import")).then_some(()))
    })
    .await?;
    scene.cluster.nodes[2].kill()?;

    let file = scene.cluster.nodes[0].dir.join("exported");
    let dir = scene.cluster.nodes[2].dir.display().to_string();
    let file = file.display().to_string();
    scene.cluster.command(0, &["taeh", "export", "--out", &file]).await?;
    let refused = flotilla(&["taeh", "import", "--dir", &dir, &file])?;
    let said = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert_eq!(refused.status.code(), Some(1), "{said}");
    assert!(said.contains(&before) && said.contains(&new) && said.contains("--replace"), "{said}");
    let secret = std::fs::read_to_string(&file)?;
    let digits = secret.lines().nth(1).context("no secret in the file")?;
    assert!(!said.contains(digits), "the secret itself is not shown");
    let taken = flotilla(&["taeh", "import", "--dir", &dir, "--replace", &file])?;
    assert!(taken.status.success(), "{}", String::from_utf8_lossy(&taken.stderr));
    scene.cluster.start_node(2)?;
    scene.settled().await?;
    for (index, node) in scene.cluster.nodes[..3].iter().enumerate() {
        let log = node.log_tail(100_000);
        assert!(!log.contains(digits), "node {index} has written the secret to its log");
    }
    Ok(())
}

#[tokio::test]
async fn a_user_supplied_secret_is_installed_in_a_running_cluster() -> Result<()> {
    let scene = Scene::start(1).await?;
    let other = tempfile::tempdir()?;
    let place = tempfile::tempdir()?;
    let dir = other.path().join("n").display().to_string();
    let file = place.path().join("taeh").display().to_string();
    let made = flotilla(&["init", "--dir", &dir, "--name", "localhost"])?;
    ensure!(made.status.success(), "{made:?}");
    let exported = flotilla(&["taeh", "export", "--dir", &dir, "--out", &file])?;
    ensure!(exported.status.success(), "{exported:?}");
    let over = flotilla(&["taeh", "export", "--dir", &dir, "--out", &file])?;
    assert!(!over.status.success(), "a file that is there is not written over");
    let shown = flotilla(&["taeh", "show-fingerprint", "--dir", &dir, "--json"])?;
    let shown: SecretView = serde_json::from_slice(&shown.stdout)?;
    scene.cluster.command(0, &["taeh", "import", &file]).await?;
    assert_eq!(changed(&scene, 0).await?.fingerprint, shown.fingerprint);
    let again = scene.cluster.command(0, &["taeh", "import", &file]).await.unwrap_err().to_string();
    assert!(again.contains("already the current one"), "{again}");
    std::fs::write(&file, "rubbish")?;
    let rubbish = scene.cluster.command(0, &["taeh", "import", &file]).await.unwrap_err().to_string();
    assert!(rubbish.contains("not a cluster secret file"), "{rubbish}");
    Ok(())
}

/// Collects everything below a folder that does not belong to `owner`.
fn strangers(folder: &Path, owner: u32, found: &mut Vec<String>) -> Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        // A running node renames its progress mark at any time.
        if path.metadata().is_ok_and(|file| file.uid() != owner) {
            found.push(path.display().to_string());
        }
        if path.is_dir() {
            strangers(&path, owner, found)?;
        }
    }
    Ok(())
}

#[test]
fn files_repaired_by_root_stay_owned_by_the_service_user() -> Result<()> {
    let place = tempfile::tempdir()?;
    let path = |name: &str| place.path().join(name).display().to_string();
    let node = path("node");
    let other = path("other");
    let secret = path("taeh");
    let ca = path("ca.pem");
    let run = |arguments: &[&str]| -> Result<()> {
        let output = flotilla(arguments)?;
        ensure!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    };
    for dir in [&node, &other] {
        run(&["init", "--dir", dir, "--name", "localhost"])?;
    }
    run(&["taeh", "export", "--dir", &other, "--out", &secret])?;
    run(&["ca", "export", "--dir", &other, "--out", &ca])?;
    std::fs::remove_dir_all(Path::new(&node).join("pki/requests"))?;
    // Only root can change the owner. For any other user the folder keeps its owner.
    Command::new("chown").args(["-R", "12345:12345", &node]).output()?;
    run(&["taeh", "import", "--dir", &node, "--replace", &secret])?;
    run(&["ca", "import", "--dir", &node, &ca])?;
    run(&["cert", "csr", "--dir", &node, "--alias", "company"])?;
    let mut found = Vec::new();
    strangers(Path::new(&node), std::fs::metadata(&node)?.uid(), &mut found)?;
    assert!(found.is_empty(), "{found:?}");
    Ok(())
}

//! Setting, changing and showing the zones of members.

use anyhow::{Context, Result, ensure};
use flotilla_local_cluster::Place;

use super::{EAST, WEST};
use crate::common::{Scene, flotilla};

/// Runs a command against the first node, and returns the text that it prints.
fn printed(scene: &Scene, arguments: &[&str]) -> Result<String> {
    let config = scene.cluster.nodes[0].config_file().display().to_string();
    let output = flotilla(&[arguments, &["--config", config.as_str()]].concat())?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// The zones of all members, with `-` for none.
async fn zones(scene: &Scene, asked: usize) -> Result<Vec<String>> {
    let nodes = scene.status_of(asked).await?.nodes;
    Ok(nodes.into_iter().map(|node| node.zone.unwrap_or_else(|| "-".to_owned())).collect())
}

#[tokio::test]
async fn zones_are_set_at_set_up_and_changed_while_the_nodes_run() -> Result<()> {
    let mut scene = Scene::start_in_places(&[Place::in_zone(EAST), Place::in_zone(WEST)], &[]).await?;
    assert_eq!(zones(&scene, 0).await?, [EAST, WEST]);
    for command in [&["status"][..], &["servers", "list"]] {
        let text = printed(&scene, command)?;
        assert!(text.contains(" zone ") && text.contains(EAST) && text.contains(WEST), "{text}");
    }

    // The refused join can be repeated in the same folder.
    let third = scene.cluster.place_node()?;
    let refusal = scene.cluster.join_through(third, 0).await.err().context("a node joined without a zone")?.to_string();
    assert!(refusal.contains("repeat the join with --zone") && refusal.contains("east, west"), "{refusal}");
    assert!(!scene.cluster.nodes[third].dir.join("pki/ca.key").exists(), "a refused join leaves no key");
    scene.cluster.nodes[third].place = Place::in_zone(WEST);
    scene.cluster.join_through(third, 0).await?;
    assert_eq!(zones(&scene, 0).await?, [EAST, WEST, WEST], "the zone is known before the node starts");

    let text = printed(&scene, &["servers", "set-zone", "1", WEST, "--dry-run"])?;
    assert!(
        text.contains("WARNING: This switches the zone rules off") && text.contains("Nothing was changed"),
        "{text}"
    );
    assert_eq!(zones(&scene, 0).await?, [EAST, WEST, WEST]);
    let text = printed(&scene, &["servers", "set-zone", "3", EAST])?;
    assert!(text.contains("node 3: zone east (before: zone west)") && !text.contains("WARNING"), "{text}");
    for (arguments, error) in
        [(&["1", "East"][..], "lower-case"), (&["1"], "required"), (&["1", EAST, "--none"], "--none")]
    {
        let refused = printed(&scene, &[&["servers", "set-zone"][..], arguments].concat());
        let refusal = refused.err().with_context(|| format!("{arguments:?} was accepted"))?.to_string();
        assert!(refusal.contains(error), "{refusal}");
    }

    for node in ["1", "2", "3"] {
        printed(&scene, &["servers", "set-zone", node, "--none"])?;
    }
    for command in [&["status"][..], &["servers", "list"]] {
        let text = printed(&scene, command)?;
        assert!(!text.contains("zone"), "{text}");
    }
    Ok(())
}

#[tokio::test]
async fn a_restored_node_has_the_zone_of_its_own_option() -> Result<()> {
    let mut scene = Scene::start_in_places(&[Place::in_zone(EAST)], &[]).await?;
    let folder = tempfile::tempdir()?;
    let archive = folder.path().join("backup.tar").display().to_string();
    scene.cluster.command(0, &["backup", "--out", &archive]).await?;
    scene.cluster.stop().await?;

    let index = scene.cluster.place_node()?;
    let node = &scene.cluster.nodes[index];
    let dir = node.dir.display().to_string();
    let [cluster, admin, transfer] =
        [node.ports.cluster, node.ports.admin, node.ports.transfer].map(|port| port.to_string());
    let restore = |place: &[&str]| -> Result<String> {
        let mut arguments = vec!["restore", &archive, "--name", "127.0.0.1", "--bind", "127.0.0.1"];
        arguments.extend(["--cluster-port", &cluster, "--admin-port", &admin, "--transfer-port", &transfer]);
        let output = flotilla(&[&arguments[..], place].concat())?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    };
    let text = restore(&["--dir", &folder.path().join("without-zone").display().to_string()])?;
    assert!(text.contains("this node has no zone; the original cluster had east"), "{text}");
    let text = restore(&["--dir", &dir, "--zone", WEST])?;
    assert!(!text.contains("set-zone"), "{text}");
    scene.cluster.trust_all()?;
    scene.cluster.start_node(index)?;
    scene.cluster.wait_ready(index).await?;
    assert_eq!(zones(&scene, index).await?, [WEST]);
    Ok(())
}

//! The `servers` list: growing and shrinking a cluster under load, replacing a dead node, and refused changes.

use anyhow::{Context, Result};
use flotilla_api::{FileList, ServerView};
use flotilla_local_cluster::wait_until;

use crate::common::{DEADLINE, Scene};
use crate::load::SteadyLoad;

/// The exit code of a node that was removed.
const REMOVED: i32 = 71;

async fn servers(scene: &Scene, index: usize) -> Result<Vec<ServerView>> {
    Ok(serde_json::from_value(scene.cluster.command(index, &["servers", "list"]).await?)?)
}

/// Waits until `count` nodes are voters.
async fn voters(scene: &Scene, count: usize) -> Result<()> {
    wait_until("the number of voters is correct", DEADLINE, async || {
        let consensus = scene.node_status(0).await?.consensus;
        Ok((consensus.voters.len() == count && consensus.learners.is_empty()).then_some(()))
    })
    .await
}

/// Removes the last node, and waits until its process has ended.
async fn remove_last(scene: &mut Scene) -> Result<()> {
    let mut node = scene.cluster.nodes.pop().context("no node is left")?;
    let id = node.number.to_string();
    scene.cluster.command(0, &["servers", "remove", &id]).await?;
    let status = wait_until("the removed node exits", DEADLINE, async || node.has_ended()).await?;
    assert_eq!(status.code(), Some(REMOVED), "{}", node.log_tail(20));
    // A removed node does not rejoin when it is restarted.
    node.start(&[])?;
    let status = wait_until("the removed node exits again", DEADLINE, async || node.has_ended()).await?;
    assert_eq!(status.code(), Some(REMOVED), "{}", node.log_tail(20));
    assert!(node.log_tail(20).contains("was removed from the cluster"), "{}", node.log_tail(20));
    Ok(())
}

#[tokio::test]
async fn a_cluster_grows_and_shrinks_under_load() -> Result<()> {
    let mut scene = Scene::start(1).await?;
    scene.partner("alice", &["checksum"]).await?;
    let load = SteadyLoad::start(&scene, 0);
    for count in [2, 3] {
        scene.cluster.add_node().await?;
        voters(&scene, count).await?;
        load.more(3).await?;
    }
    scene.cluster.add_node().await?;
    scene.cluster.add_node().await?;
    voters(&scene, 5).await?;
    load.more(3).await?;
    assert_eq!(servers(&scene, 4).await?.len(), 5);
    remove_last(&mut scene).await?;
    remove_last(&mut scene).await?;
    voters(&scene, 3).await?;
    load.more(3).await?;
    load.finish().await?;
    assert_eq!(servers(&scene, 2).await?.iter().map(|row| row.node.0).collect::<Vec<_>>(), [1, 2, 3]);
    scene.drained(0).await?;

    // Shrink to one node. The primary is among the removed nodes.
    let load = SteadyLoad::start(&scene, 0);
    load.more(3).await?;
    scene.cluster.command(0, &["primary", "handover", "3"]).await?;
    remove_last(&mut scene).await?;
    voters(&scene, 2).await?;
    load.more(3).await?;
    remove_last(&mut scene).await?;
    voters(&scene, 1).await?;
    load.more(3).await?;
    load.finish().await?;
    scene.drained(0).await?;
    Ok(())
}

#[tokio::test]
async fn a_dead_node_is_replaced_under_load() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.partner("alice", &["checksum"]).await?;
    let load = SteadyLoad::start(&scene, 0);
    load.more(3).await?;
    scene.cluster.nodes[2].kill()?;
    wait_until("the node's death is detected", DEADLINE, async || {
        let status = scene.status_of(0).await?;
        Ok(status.nodes.iter().any(|node| node.node.0 == 3 && !node.is_up).then_some(()))
    })
    .await?;
    let refused = scene.cluster.command(0, &["servers", "remove", "2"]).await.unwrap_err().to_string();
    assert!(refused.contains("no majority") && refused.contains("node 2"), "{refused}");
    // Files that exist only on the dead node and one other get additional copies first.
    wait_until("the dead node is removed", DEADLINE, async || {
        Ok(scene.cluster.command(0, &["servers", "remove", "3"]).await.is_ok().then_some(()))
    })
    .await?;
    let mut dead = scene.cluster.nodes.pop().context("no node is left")?;
    let index = scene.cluster.add_node_numbered(4).await?;
    voters(&scene, 3).await?;
    load.more(3).await?;
    load.finish().await?;
    let rows = servers(&scene, index).await?;
    assert_eq!(rows.iter().map(|row| row.node.0).collect::<Vec<_>>(), [1, 2, 4]);

    // The dead node was down when it was removed. If it is started again, every node rejects it, and it logs that.
    dead.start(&[])?;
    wait_until("the removed node logs that it is refused", DEADLINE, async || {
        Ok(dead.log_tail(200).contains("every other node refuses this one").then_some(()))
    })
    .await?;
    dead.kill()?;
    let rows = servers(&scene, 0).await?;
    assert_eq!(rows.iter().map(|row| row.node.0).collect::<Vec<_>>(), [1, 2, 4]);
    voters(&scene, 3).await?;
    Ok(())
}

#[tokio::test]
async fn files_lost_with_a_disk_can_be_listed_and_deleted() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.cluster.command(0, &["param", "set", "Files.replicas", "1"]).await?;
    scene.partner("alice", &[]).await?;
    scene.cluster.command(0, &["account", "set", "alice", "--archive-days", "30"]).await?;
    for (index, path) in [(0, "stays"), (2, "lost/1"), (2, "lost/2")] {
        // A small file would travel in the log, and could outlive its node.
        scene.upload(index, "alice", path, path.repeat(50_000).into_bytes()).await?;
    }
    scene.cluster.nodes[2].kill()?;
    let files = async |filter: &[&str]| -> Result<Vec<String>> {
        let answer = scene.cluster.command(0, &[&["files", "list"], filter].concat()).await?;
        let files: FileList = serde_json::from_value(answer)?;
        Ok(files.items.into_iter().map(|file| file.path).collect())
    };
    // Each file is in its folder and in the archive.
    let are_lost =
        |list: &FileList| list.items.iter().map(|file| file.path.as_str()).eq(["lost/1", "lost/2"].repeat(2));
    scene.wait_for("the lost files are listed", 0, "files list --unavailable", are_lost).await?;
    let refused = scene.cluster.command(0, &["servers", "remove", "3"]).await.unwrap_err().to_string();
    assert!(refused.contains("file list --unavailable"), "{refused}");
    scene.cluster.command(0, &["files", "delete", "--account", "alice", "lost/1"]).await?;
    scene.cluster.command(0, &["files", "delete", "--unavailable", "--yes"]).await?;
    assert_eq!(files(&["--account", "alice"]).await?, ["stays"]);
    scene.cluster.command(0, &["servers", "remove", "3"]).await?;
    scene.cluster.command(0, &["files", "delete", "--account", "alice", "--all", "--yes"]).await?;
    scene.cluster.command(0, &["account", "remove", "alice"]).await?;
    Ok(())
}

#[tokio::test]
async fn sole_copies_are_replicated_before_their_member_is_removed() -> Result<()> {
    let mut scene = Scene::start(2).await?;
    scene.cluster.command(0, &["param", "set", "Files.replicas", "1"]).await?;
    scene.partner("alice", &["checksum"]).await?;
    for number in 0..20 {
        let id = scene.upload(1, "alice", &format!("only-there/{number}"), vec![number; 10_000]).await?;
        assert_eq!(scene.ended(0, id).await?.state, "Processed");
    }
    let refused = scene.cluster.command(0, &["servers", "remove", "2"]).await.unwrap_err().to_string();
    assert!(refused.contains("the only copies of 20 files are on node") && refused.contains("--wait"), "{refused}");
    scene.cluster.command(1, &["servers", "list"]).await?;

    // An operator can cancel the removal.
    let leave = format!("{}/api/v2.0/servers/2/operations/leave", scene.cluster.nodes[0].admin_url());
    let token = std::fs::read_to_string(scene.cluster.nodes[0].dir.join("admin.token"))?;
    let request = scene.cluster.client().post(leave).bearer_auth(token.trim()).json(&());
    request.send().await?.error_for_status()?;
    assert!(servers(&scene, 0).await?[1].leaving.is_some());
    scene.cluster.command(1, &["servers", "keep", "2"]).await?;
    assert!(servers(&scene, 1).await?.iter().all(|row| row.leaving.is_none()));

    let load = SteadyLoad::start(&scene, 0);
    load.more(3).await?;
    let mut node = scene.cluster.nodes.pop().context("no node is left")?;
    scene.cluster.command(0, &["servers", "remove", "2", "--wait"]).await?;
    let status = wait_until("the removed node exits", DEADLINE, async || node.has_ended()).await?;
    assert_eq!(status.code(), Some(REMOVED), "{}", node.log_tail(20));
    load.more(3).await?;
    load.finish().await?;
    for number in 0..20 {
        assert_eq!(scene.get(0, "alice", &format!("only-there/{number}")).await?.1, vec![number; 10_000]);
    }
    let refused = scene.cluster.command(0, &["servers", "remove", "1", "--wait"]).await.unwrap_err().to_string();
    assert!(refused.contains("the last node"), "{refused}");
    Ok(())
}

#[tokio::test]
async fn a_removal_waits_until_the_other_nodes_have_all_copies() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.cluster.add_node().await?;
    scene.partner("alice", &[]).await?;
    for number in 0..32 {
        scene.upload(number % 4, "alice", &number.to_string(), vec![number as u8; 300_000]).await?;
    }
    let _node = scene.cluster.nodes.pop().context("no node is left")?;
    scene.cluster.command(0, &["servers", "remove", "4", "--wait"]).await?;
    let files = scene.cluster.command(0, &["files", "list", "--account", "alice"]).await?;
    let files: FileList = serde_json::from_value(files)?;
    assert_eq!(files.items.len(), 32);
    for file in files.items {
        assert!(file.nodes.len() >= 2, "{} has one copy left: {:?}", file.path, file.nodes);
    }
    assert_eq!(scene.node_status(0).await?.files.under_replicated, 0);
    Ok(())
}

#[tokio::test]
async fn the_server_list_can_be_reordered_with_move_or_import() -> Result<()> {
    let scene = Scene::start(3).await?;
    let order = |rows: &[ServerView]| rows.iter().map(|row| row.node.0).collect::<Vec<_>>();
    scene.cluster.command(1, &["servers", "move", "3", "1"]).await?;
    assert_eq!(order(&servers(&scene, 0).await?), [3, 1, 2]);

    let folder = tempfile::tempdir()?;
    let file = folder.path().join("servers");
    let path = file.display().to_string();
    scene.cluster.command(0, &["servers", "export", "--out", &path]).await?;
    let text = std::fs::read_to_string(&file)?;
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines.len(), 3);
    assert_eq!(lines[0], format!("127.0.0.1\t{}", scene.cluster.nodes[2].admin_url()));

    let import = async |text: &str, more: &[&str]| {
        std::fs::write(&file, text)?;
        let mut arguments = vec!["servers", "import", &path];
        arguments.extend(more);
        scene.cluster.command(0, &arguments).await
    };
    // The file as another editor might save it.
    let wanted = format!("# our order\r\n\r\n{}\r\n{}\r\n{}\r\n", lines[1], lines[2].replace('\t', "  "), lines[0]);
    let plan = import(&wanted, &["--dry-run"]).await?;
    assert_eq!(plan["order"], serde_json::json!([1, 2, 3]));
    assert_eq!(order(&servers(&scene, 0).await?), [3, 1, 2], "nothing was changed");
    import(&wanted, &[]).await?;
    assert_eq!(order(&servers(&scene, 2).await?), [1, 2, 3]);

    for (text, part) in [
        (format!("{}\n{}\n", lines[0], lines[1]), "nodes are left out: 127.0.0.1 (node 2)"),
        (format!("{text}ft9\thttps://ft9.example.org:8444\n"), "unknown nodes: ft9"),
        (format!("{}\nft9\n", lines[0]), "line 2: expected 2 fields"),
        (format!("{}\n{}\n", lines[0], lines[0]), "already appears on line 1"),
        (String::new(), "no server is listed"),
    ] {
        let refused = import(&text, &[]).await.unwrap_err().to_string();
        assert!(refused.contains(part), "{part} is missing in {refused}");
    }
    for (arguments, part) in [
        (&["servers", "remove", "9"][..], "there is no node 9"),
        (&["servers", "move", "9", "1"], "there is no node 9"),
    ] {
        let refused = scene.cluster.command(0, arguments).await.unwrap_err().to_string();
        assert!(refused.contains(part), "{part} is missing in {refused}");
    }
    Ok(())
}

#[tokio::test]
async fn a_node_with_a_new_address_rejoins_even_if_the_primary_changed_too() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    if scene.primary_as_seen_by(0).await? != 0 {
        scene.cluster.command(0, &["primary", "handover", "1"]).await?;
    }
    scene.converged().await?;
    scene.cluster.nodes[2].stop(DEADLINE).await?;
    // The node still points to a previous primary, and the current primary cannot reach it.
    scene.cluster.command(0, &["primary", "handover", "2"]).await?;
    wait_until("the node is reported as down", DEADLINE, async || {
        let status = scene.status_of(0).await?;
        Ok(status.nodes.iter().any(|node| node.node.0 == 3 && !node.is_up).then_some(()))
    })
    .await?;
    let node = &mut scene.cluster.nodes[2];
    let port = node.ports.cluster.to_string();
    let free_port = (node.ports.cluster + 6).to_string();
    let settings = std::fs::read_to_string(node.config_file())?;
    std::fs::write(node.config_file(), settings.replace(&port, &free_port))?;
    node.start(&[])?;
    scene.settled().await?;
    Ok(())
}

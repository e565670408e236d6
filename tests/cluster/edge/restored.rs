//! An Edge serves only one cluster, even though restored copies have the same keys.

use anyhow::{Context, Result};
use flotilla_local_cluster::wait_until;

use super::{ACCOUNT, Edge};
use crate::common::{DEADLINE, Scene, flotilla};
use crate::restored_copy::{Backup, CountingPort, loops_have_looked};

/// Uploads files through the Edge, one connection each, and expects all of them in this cluster.
async fn only_serves(edge: &Edge, scene: &Scene, prefix: &str) -> Result<()> {
    edge.serves().await?;
    // Upload more files than one node has idle connections to the Edge.
    for name in (0..12).map(|number| format!("{prefix}-{number}")) {
        let file = edge.folder.path().join(&name);
        std::fs::write(&file, &name)?;
        edge.curl(&["-T", &file.display().to_string()])?;
        assert_eq!(scene.get(0, ACCOUNT, &name).await?.1, name.as_bytes());
    }
    Ok(())
}

#[tokio::test]
async fn a_restored_cluster_must_take_over_an_edge_to_use_it() -> Result<()> {
    let mut first = Scene::start(1).await?;
    first.partner(ACCOUNT, &[]).await?;
    let mut edge = Edge::start(&first, "edge1").await?;
    let (second, report) = Backup::of(&first).await?.restore(&[], &[]).await?;
    assert_eq!(report["edges"][0], "edge1");
    let first_id = first.status_of(0).await?.id;
    let second_id = second.status_of(0).await?.id;
    second.shows("edge list", &format!("it serves the cluster {first_id}")).await?;
    first.shows("edge list", &second_id).await?;
    let config = first.cluster.nodes[0].config_file().display().to_string();
    assert!(String::from_utf8(flotilla(&["doctor", "--config", &config])?.stdout)?.contains(&second_id));
    assert!(std::fs::read_to_string(edge.folder.path().join("log"))?.contains(&second_id));
    assert!(second.refusal("edge take-over edge1").await?.contains("stop them first"));
    only_serves(&edge, &first, "beside").await?;

    // The cluster that the Edge serves is down, and the restarted Edge loses whatever it has not persisted.
    first.cluster.nodes[0].kill()?;
    edge.restart()?;
    second.run("edge set edge1 --connections 100").await?;
    let is_refused = async || Ok(second.refusal("integration test edge1").await?.contains(&first_id).then_some(()));
    wait_until("the restarted Edge refuses", DEADLINE, is_refused).await?;
    assert!(edge.curl(&[]).is_err());

    second.run("edge take-over edge1").await?;
    edge.serves().await?;
    edge.restart()?;
    first.cluster.start_node(0)?;
    first.shows("edge list", &format!("it serves the cluster {second_id}")).await?;
    second.shows("edge list", &first_id).await?;
    only_serves(&edge, &second, "after").await?;

    // A mistaken take-over can be undone.
    drop(second);
    first.shows("edge take-over edge1", "index").await?;
    only_serves(&edge, &first, "back").await
}

#[tokio::test]
async fn a_stopped_copy_does_not_dial_the_edge() -> Result<()> {
    let first = Scene::start(1).await?;
    first.partner(ACCOUNT, &[]).await?;
    let edge = Edge::start(&first, "edge1").await?;
    let backup = Backup::of(&first).await?;
    let row = first.run("integration show edge1").await?;
    let port = row["urls"][0].as_str().and_then(|url| url.rsplit(':').next()).context("no address")?.parse()?;
    drop((first, edge));
    let port = CountingPort::open(port)?;
    let (copy, _) = backup.restore(&["--stopped"], &[]).await?;
    for line in ["edge take-over edge1", "integration test edge1"] {
        assert!(copy.refusal(line).await?.contains("isolated copy"), "{line}");
    }
    loops_have_looked(&copy, 0).await?;
    assert_eq!(port.count(), 0);
    copy.run("tm start --all").await?;
    wait_until("the copy dials", DEADLINE, async || Ok((port.count() > 0).then_some(()))).await
}

//! A forced promotion while the old site is only cut off from its reserve, and still reaches the Edge. Needs root.

use std::io::Read;
use std::net::TcpStream;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use flotilla_local_cluster::{Namespaces, Packets, wait_until};

use super::promotion::{contents, run_on, start_promoted, stops_for_good, unconfirmed_are};
use super::{RESERVE, add_reserve, caught_up};
use crate::common::{DEADLINE, PASSWORD, Scene};
use crate::edge::Edge;

/// The number of the Edge's host.
const DMZ: u16 = 4;

/// Alice's files, as the site behind the Edge lists them.
fn list_through_edge(network: &Namespaces) -> Result<String> {
    let url = format!("https://{}/files/", network.address(DMZ.into()));
    let user = format!("alice:{PASSWORD}");
    let output =
        Command::new("curl").args(["-sSfk", "--noproxy", "*", "--max-time", "20", "-u", &user, &url]).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

async fn edge_lists(network: &Namespaces, name: &str) -> Result<()> {
    wait_until(name, DEADLINE, async || Ok(list_through_edge(network)?.contains(name).then_some(()))).await
}

#[tokio::test]
async fn an_old_site_that_still_runs_loses_the_edge_and_stops_when_one_node_is_reached() -> Result<()> {
    let network = Arc::new(Namespaces::make(DMZ, false)?);
    let mut scene = Scene::start_in(&network, 2).await?;
    scene.partner("alice", &[]).await?;
    add_reserve(&mut scene).await?;
    let _edge = Edge::start_on(Some((Arc::clone(&network), DMZ)), &scene, "edge1", [44432, 443, 22]).await?;
    caught_up(&scene).await?;
    scene.cluster.nodes[RESERVE].kill()?;
    network.cut_between(&[1, 2], &[3], Packets::Both)?;
    scene.upload(0, "alice", "of-old-site", contents(10)).await?;
    edge_lists(&network, "of-old-site").await?;

    run_on(&scene, RESERVE, "reserve promote --force --yes").await?;
    let mut session = TcpStream::connect((network.address(DMZ.into()), 22))?;
    let mut banner = [0; 7];
    session.set_read_timeout(Some(Duration::from_secs(20)))?;
    session.read_exact(&mut banner)?;
    start_promoted(&mut scene, RESERVE).await?;
    scene.upload(RESERVE, "alice", "of-new-site", contents(10)).await?;
    edge_lists(&network, "of-new-site").await?;
    session.read_to_end(&mut Vec::new())?;
    scene.shows("edge list", &format!("it serves the cluster {}", scene.status_of(RESERVE).await?.id)).await?;
    for _ in 0..5 {
        assert!(list_through_edge(&network)?.contains("of-new-site"));
    }
    // The new cluster id is no fence.
    scene.upload(0, "alice", "still-accepted", contents(10)).await?;

    // The new site is frozen while the cut changes, so that it never reaches the second node.
    scene.cluster.nodes[RESERVE].pause()?;
    network.end_cuts()?;
    network.cut_between(&[2], &[3], Packets::Both)?;
    scene.cluster.nodes[RESERVE].resume()?;
    stops_for_good(&mut scene, 0).await?;
    stops_for_good(&mut scene, 1).await?;
    unconfirmed_are(&scene, RESERVE, &[2]).await?;
    run_on(&scene, RESERVE, "reserve old-site --end-notices").await?;
    unconfirmed_are(&scene, RESERVE, &[]).await
}

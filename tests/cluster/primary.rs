//! The primary role: showing it, handing it over while partners and operators keep working, and refused hand-overs.

use std::time::Duration;

use anyhow::{Context, Result};
use flotilla_api::{HandOverAnswer, PrimaryView};
use flotilla_local_cluster::wait_until;

use crate::common::{DEADLINE, Scene};
use crate::load::SteadyLoad;

async fn primary(scene: &Scene, index: usize) -> Result<PrimaryView> {
    Ok(serde_json::from_value(scene.cluster.command(index, &["primary", "show"]).await?)?)
}

async fn becomes_primary(scene: &Scene, node: u64) -> Result<()> {
    let is_primary = |view: &PrimaryView| view.node.is_some_and(|primary| primary.0 == node);
    scene.wait_for(&format!("node {node} is the primary"), 0, "primary show", is_primary).await.map(drop)
}

/// The tests of consensus limit the duration of a hand-over in virtual time, and `cargo xtask bench figures` measures it.
#[tokio::test]
async fn no_request_fails_during_a_primary_hand_over() -> Result<()> {
    let scene = Scene::start(3).await?;
    scene.partner("alice", &["checksum"]).await?;
    let mut loads = vec![SteadyLoad::start(&scene, 0), SteadyLoad::start(&scene, 1), SteadyLoad::start(&scene, 2)];
    for index in 0..3 {
        loads.push(SteadyLoad::of_parameters(&scene, index)?);
    }
    for load in &loads {
        load.stop_pausing();
        load.more(3).await?;
    }
    let mut from = primary(&scene, 0).await?.node.context("there is no primary")?;
    let mut quickest_ms = u64::MAX;
    for (asked, to) in [(0, Some(3)), (1, Some(2)), (2, None)] {
        let text = to.map(|to: u64| to.to_string());
        let mut arguments = vec!["primary", "handover"];
        arguments.extend(text.as_deref());
        let done: HandOverAnswer = serde_json::from_value(scene.cluster.command(asked, &arguments).await?)?;
        assert_eq!(done.from, from);
        assert!(to.is_none_or(|to| done.to.0 == to), "{done:?}");
        assert_eq!(primary(&scene, asked).await?.node, Some(done.to));
        from = done.to;
        quickest_ms = quickest_ms.min(done.took_ms);
        for load in &loads {
            load.more(3).await?;
        }
    }
    assert_eq!(from.0, 1, "the first of the list that did not lead");
    let mut longest = Duration::ZERO;
    for load in loads {
        longest = longest.max(load.finish().await?);
    }
    println!("quickest hand-over: {quickest_ms} ms; longest request during three: {longest:?}");
    Ok(())
}

#[tokio::test]
async fn an_impossible_hand_over_is_refused_with_the_reason() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    let leader = scene.primary_as_seen_by(0).await?;
    let id = |index: usize| (index + 1).to_string();
    let asked = leader;
    let dead = (leader + 1) % 3;
    scene.cluster.nodes[dead].kill()?;
    let is_down = |view: &PrimaryView| {
        view.order.iter().any(|row| row.node.0 == dead as u64 + 1 && row.reason.as_deref() == Some("is down"))
    };
    scene.wait_for("the node's death is detected", asked, "primary show", is_down).await?;
    for (to, part) in [(id(leader), "is already the primary"), (id(dead), "is down"), ("9".to_owned(), "no node 9")] {
        let refused = scene.cluster.command(asked, &["primary", "handover", &to]).await.unwrap_err().to_string();
        assert!(refused.contains(part), "{part} is missing in {refused}");
    }
    Ok(())
}

#[tokio::test]
async fn the_preferred_node_becomes_primary_again_only_with_failback() -> Result<()> {
    let mut scene = Scene::start(3).await?;
    scene.cluster.command(0, &["servers", "move", "3", "1"]).await?;
    scene.cluster.command(0, &["servers", "move", "2", "2"]).await?;
    if primary(&scene, 0).await?.node.context("there is no primary")?.0 != 3 {
        scene.cluster.command(0, &["primary", "handover", "3"]).await?;
    }
    becomes_primary(&scene, 3).await?;
    scene.cluster.nodes[2].kill()?;
    wait_until("the second listed node is the primary", DEADLINE, async || {
        let node = primary(&scene, 0).await?.node.context("there is no primary")?;
        assert_ne!(node.0, 1, "the last of the list");
        Ok((node.0 == 2).then_some(()))
    })
    .await?;
    scene.cluster.start_node(2)?;
    scene.cluster.wait_ready(2).await?;
    scene.settled().await?;
    let view = primary(&scene, 0).await?;
    assert_eq!(
        (view.failback.as_str(), view.node.map(|node| node.0)),
        ("manual", Some(2)),
        "it does not come back by itself"
    );
    for refused in ["yes", "on"] {
        let refused = scene.cluster.command(0, &["param", "set", "Cluster.failback", refused]).await;
        assert!(refused.unwrap_err().to_string().contains("write manual or auto"));
    }
    // The earlier spelling is still accepted.
    scene.cluster.command(0, &["param", "set", "Cluster.failback", "automatic"]).await?;
    assert_eq!(primary(&scene, 1).await?.failback, "auto");
    becomes_primary(&scene, 3).await
}

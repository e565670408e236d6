//! The voters follow the zones.

use anyhow::{Result, ensure};
use flotilla_local_cluster::wait_until;

use super::{EAST, WEST, WITNESS, two_zones};
use crate::common::{DEADLINE, Scene, flotilla};

fn set_zone(scene: &Scene, node: &str, zone: &str) -> Result<()> {
    let config = scene.cluster.nodes[0].config_file().display().to_string();
    let output = flotilla(&["servers", "set-zone", node, zone, "--config", &config])?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// Waits until the witness sees this many voters, and returns their ids.
async fn voters(scene: &Scene, count: usize) -> Result<Vec<u64>> {
    wait_until("the voters have changed", DEADLINE, async || {
        let voters = scene.node_status(WITNESS).await?.consensus.voters;
        Ok((voters.len() == count).then(|| voters.iter().map(|node| node.0).collect()))
    })
    .await
}

#[tokio::test]
async fn a_zone_that_grows_to_three_of_five_members_gets_no_majority() -> Result<()> {
    let scene = two_zones().await?;
    set_zone(&scene, "3", EAST)?;
    let spread = voters(&scene, 3).await?;
    assert!(matches!(spread[..], [1..=3, 4, 5]), "{spread:?}");
    set_zone(&scene, "3", WEST)?;
    assert_eq!(voters(&scene, 5).await?, [1, 2, 3, 4, 5]);
    Ok(())
}

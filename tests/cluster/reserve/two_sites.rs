//! A reserve is promoted after its site has removed it, so the site refuses the notice and keeps running.

use anyhow::Result;
use flotilla_local_cluster::wait_until;

use super::promotion::{run_on, start_promoted};
use super::{RESERVE, with_reserve};
use crate::common::{DEADLINE, flotilla};

#[tokio::test]
async fn both_of_two_running_sites_fail_their_checks() -> Result<()> {
    let mut scene = with_reserve(&[]).await?;
    scene.cluster.nodes[RESERVE].kill()?;
    scene.run("servers remove 3").await?;
    for node in &mut scene.cluster.nodes[..RESERVE] {
        node.kill()?;
    }
    run_on(&scene, RESERVE, "reserve promote --force --yes").await?;
    start_promoted(&mut scene, RESERVE).await?;
    for index in 0..RESERVE {
        scene.cluster.start_node(index)?;
    }

    for index in [0, RESERVE] {
        let config = scene.cluster.nodes[index].config_file().display().to_string();
        wait_until("the doctor reports the other site", DEADLINE, async || {
            let output = flotilla(&["doctor", "--config", &config])?;
            let is_named = String::from_utf8_lossy(&output.stdout).contains("a second cluster is running");
            Ok((is_named && !output.status.success()).then_some(()))
        })
        .await?;
    }
    Ok(())
}

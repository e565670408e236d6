//! A reserve that is 300 ms away. Needs root.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use flotilla_local_cluster::{Namespaces, Packets};

use super::{RESERVE, add_reserve, caught_up, reserve_where};
use crate::common::Scene;

#[tokio::test]
async fn a_distant_reserve_follows_and_catches_up_after_a_cut() -> Result<()> {
    let network = Arc::new(Namespaces::make(3, false)?);
    network.delay_between(&[1, 2], &[3], Duration::from_millis(300))?;
    let mut scene = Scene::start_in(&network, 2).await?;
    scene.partner("alice", &[]).await?;
    add_reserve(&mut scene).await?;

    network.cut_between(&[1, 2], &[3], Packets::Both)?;
    for number in 0..20 {
        let length = if number == 0 { 600_000 } else { 20_000 };
        scene.upload(0, "alice", &number.to_string(), vec![number; length]).await?;
    }
    let cut_off = reserve_where(&scene, 0, "the cut has lasted", |reserve| reserve.possible_loss_ms > 3000).await?;
    network.end_cuts()?;
    assert_eq!(cut_off.missing_files, 20);

    caught_up(&scene).await?;
    let own = scene.cluster.command(RESERVE, &["status"]).await?;
    assert_eq!(own["node_status"]["files"]["blobs"], 20);
    Ok(())
}

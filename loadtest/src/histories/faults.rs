//! The node failures of a run. A failure affects all histories in progress.

use std::time::{Duration, Instant};

use anyhow::Result;
use flotilla_api::NodeRole;
use flotilla_local_cluster::wait_until;
use rand::seq::SliceRandom;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::partner::Period;
use crate::run::{RunCluster, Target};
use crate::scenario::{NodeSelector, Role, TimedAction, TimelineAction};

const RECOVERY_DEADLINE: Duration = Duration::from_secs(120);

/// The overlapping actions that make up one failure. Each kind occurs once in every five failures.
fn draw(seed: u64, number: u64) -> Vec<TimelineAction> {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut kinds = [0, 1, 2, 3, 4];
    // A kill and a freeze come first, because a short run may not have time for more.
    kinds[..2].shuffle(&mut random);
    kinds[2..].shuffle(&mut random);
    random.set_stream(number);
    let (primary, secondary) = (NodeSelector::Role(Role::Primary), NodeSelector::Role(Role::Secondary));
    let (first, for_s) = (random.random_range(1..=3_u16), f64::from(random.random_range(10..=30_u32)) / 10.0);
    let pause = |node| TimelineAction::Pause { node, for_s: for_s + 1.0 };
    match kinds[number as usize % kinds.len()] {
        0 => vec![TimelineAction::Kill { node: primary, for_s }],
        1 => vec![pause(secondary)],
        2 => vec![TimelineAction::Kill { node: secondary, for_s }],
        3 => vec![pause(primary)],
        // With two nodes frozen, the third has no majority. It must not report existing files as missing.
        _ => vec![pause(NodeSelector::Number(first)), pause(NodeSelector::Number(first % 3 + 1))],
    }
}

/// Causes a failure, waits until the cluster has recovered, and returns what was done.
pub(super) async fn cause(site: &RunCluster, period: &Period, seed: u64, number: u64) -> Result<String> {
    let timeline: Vec<TimedAction> =
        draw(seed, number).into_iter().map(|action| TimedAction { s: 0.0, overlaps: true, action }).collect();
    period.begin();
    let marks = site.perform(&timeline).await?;
    recovered(&site.target).await?;
    period.end(Instant::now());
    Ok(marks.into_iter().map(|mark| mark.text).collect::<Vec<_>>().join(", "))
}

/// Waits until all nodes are serving, see each other, and agree on the primary.
pub(super) async fn recovered(target: &Target) -> Result<()> {
    wait_until("all nodes have recovered", RECOVERY_DEADLINE, async || {
        let mut primaries = Vec::new();
        for entrance in target.entrances() {
            let (ready, status) = (entrance.administrator.ready().await?, entrance.administrator.cluster().await?);
            let votes = |role| matches!(role, NodeRole::Primary | NodeRole::Secondary);
            let is_whole = status.nodes.iter().all(|node| node.is_up && votes(node.role));
            if !ready.is_ready || !is_whole || status.primary.is_none() {
                return Ok(None);
            }
            primaries.push((status.term, status.primary));
        }
        primaries.dedup();
        Ok((primaries.len() == 1).then_some(()))
    })
    .await
}

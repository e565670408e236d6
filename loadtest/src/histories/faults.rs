//! The node failures of a run. A failure affects all histories in progress.

use std::time::Instant;

use anyhow::Result;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::partner::Period;
use crate::driver::recovered;
use crate::run::RunCluster;
use crate::scenario::{NodeSelector, Role, TimedAction, TimelineAction};

/// The overlapping actions that make up one failure. Each kind occurs once in every five failures.
fn draw(seed: u64, number: u64) -> Vec<TimelineAction> {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut kinds = [0, 1, 2, 3, 4];
    // A kill and a freeze come first, because a short run may not have time for more.
    kinds[..2].shuffle(&mut random);
    kinds[2..].shuffle(&mut random);
    random.set_stream(number);
    let primary = NodeSelector::Role(Role::Primary);
    let secondary = NodeSelector::Role(Role::Secondary);
    let first = random.random_range(1..=3_u16);
    let for_s = f64::from(random.random_range(10..=30_u32)) / 10.0;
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

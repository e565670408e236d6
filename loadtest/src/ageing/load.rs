//! Runs the bank's load on an empty and on the aged cluster, and derives the figures of latency, repair and resources.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use flotilla_bank::Bank;
use flotilla_local_cluster::wait_closely;
use futures::future::Either;

use super::cluster::{REPAIR_GOAL, repair, repaired, running_nodes};
use super::goals::{Goals, Limit};
use crate::driver::Target;
use crate::process::state_and_memory;
use crate::report::run::{Check, Latency, NodeRecord, Run, Sample};
use crate::run::{RunCluster, trial};
use crate::scenario::Scenario;
use crate::statistics::Figure;

/// A cluster that takes the load for longer is no longer empty.
const EMPTY_MAX_S: f64 = 120.0;
/// The first login of each account on each node hashes its password.
const WARM_UP_S: f64 = 10.0;
const NOTICE_DEADLINE: Duration = Duration::from_secs(60);
/// A resource counts as flat up to this growth.
const FLAT_PERCENT: f64 = 10.0;
/// The goal for the memory of a file, which is granted for each upload.
const NEW_FILE_MIB: f64 = 350.0 / (1 << 20) as f64;

/// The figures of an empty cluster.
pub(super) struct Baseline {
    /// Before the load.
    pub(super) resident_mib: f64,
    latency: Latency,
}

pub(super) fn scenario(bank: &Bank, rate: u32, seconds: u32) -> Result<Scenario> {
    let mut scenario = Scenario::load("bank")?;
    scenario.stretch(f64::from(seconds));
    scenario.scale(f64::from(rate) / scenario.loads[0].rate);
    scenario.warm_up_s = WARM_UP_S.min(scenario.duration_s / 10.0);
    for load in &mut scenario.loads {
        // Hashing passwords would take most of the time of a tiny run.
        load.accounts = load.accounts.min(u32::try_from(bank.accounts.div_ceil(4))?);
    }
    scenario.check()?;
    Ok(scenario)
}

/// Runs the part of the scenario before the loss.
pub(super) async fn on_empty_cluster(cluster: &RunCluster, scenario: &Scenario) -> Result<Baseline> {
    let process = cluster.processes.lock().first().copied().flatten().context("the first node is not running")?;
    let (_, resident_mib) = state_and_memory(process)?;
    let mut first = scenario.loads[0].clone();
    let duration_s = first.until_s.take().unwrap_or(scenario.duration_s).min(EMPTY_MAX_S);
    let scenario = Scenario { duration_s, loads: vec![first], timeline: Vec::new(), ..scenario.clone() };
    let run = trial(cluster, &scenario).await.0?;
    if let Some(check) = run.checks.iter().find(|check| !check.passed) {
        anyhow::bail!("the empty cluster failed the check '{}': {}", check.name, check.detail);
    }
    Ok(Baseline { resident_mib, latency: run.loads[0].latency.context("the empty cluster acknowledged no upload")? })
}

pub(super) async fn on_aged_cluster(
    cluster: &RunCluster,
    scenario: &Scenario,
    baseline: &Baseline,
    goals: &mut Goals,
) -> Result<Run> {
    let target = &cluster.target;
    let loading = Box::pin(trial(cluster, scenario));
    let repairing = Box::pin(repair_after_loss(target));
    let ((run, loads), repair) = match futures::future::select(loading, repairing).await {
        Either::Left((ended, _)) if target.lost.read().is_empty() => (ended, Err(anyhow::anyhow!("no node was lost"))),
        Either::Left((ended, repairing)) => (ended, repairing.await),
        Either::Right((repair, loading)) => (loading.await, repair),
    };
    let mut run = run?;
    for load in &loads {
        run.checks.push(load.find_records().await);
    }
    compare_latency(&run, baseline, goals);
    let copied = repair.map(|(copies, seconds)| {
        goals.add("repair of small files, after the loss", copies as f64 / seconds, "/s", REPAIR_GOAL);
        format!("{copies} copies were made within {seconds:.1} s")
    });
    run.checks.push(Check::of("every file has its copies again", copied));
    compare_resources(&run, scenario.loads[0].rate, goals);
    Ok(run)
}

/// Waits for the loss. Returns the number of copies that replace the lost ones, and the seconds from the loss to the last of them.
async fn repair_after_loss(target: &Target) -> Result<(u64, f64)> {
    let first_lost = async || Ok(target.lost.read().first().copied());
    let lost = wait_closely("a node is lost", Duration::MAX, first_lost).await?;
    let begun = Instant::now();
    let nodes = running_nodes(target);
    let before = repaired(&nodes).await?;
    // Until then the node's copies still count.
    for node in &nodes {
        wait_closely("the cluster has noticed the loss", NOTICE_DEADLINE, async || {
            Ok(node.cluster().await?.nodes.iter().any(|row| row.node == lost && !row.is_up).then_some(()))
        })
        .await?;
    }
    repair(&nodes).await?;
    Ok((repaired(&nodes).await?.saturating_sub(before), begun.elapsed().as_secs_f64()))
}

fn compare_latency(run: &Run, baseline: &Baseline, goals: &mut Goals) {
    let Some(aged) = run.loads[0].latency else { return goals.skip("upload", "none was acknowledged before the loss") };
    let empty = baseline.latency;
    for (name, empty_ms, aged_ms, most) in
        [("median", empty.p50_ms, aged.p50_ms, 1.1), ("99th percentile", empty.p99_ms, aged.p99_ms, 2.0)]
    {
        goals.add(&format!("upload, {name}, empty cluster"), empty_ms, "ms", Limit::None);
        goals.add(&format!("upload, {name}, aged cluster"), aged_ms, "ms", Limit::None);
        goals.add(&format!("upload, {name}, aged against empty"), aged_ms / empty_ms, "times", Limit::AtMost(most));
    }
}

/// Reports the largest growth among the surviving nodes.
fn compare_resources(run: &Run, rate: f64, goals: &mut Goals) {
    let mut add = |name: &str, allowed_per_s: f64, of: fn(&Sample) -> f64| {
        let growths = run.nodes.iter().filter_map(|node| growth(node, run.duration_s, allowed_per_s, of));
        let Some([early, late, percent]) = growths.max_by(|one, other| one[2].total_cmp(&other[2])) else {
            return goals.skip(name, "the load was too short");
        };
        goals.add(&format!("{name}, before the loss"), early, "", Limit::None);
        goals.add(&format!("{name}, at the end"), late, "", Limit::None);
        let apart = if allowed_per_s > 0.0 { " apart from new files" } else { "" };
        goals.add(&format!("{name}, growth{apart}"), percent, "%", Limit::AtMost(FLAT_PERCENT));
    };
    add("memory in MiB", rate * NEW_FILE_MIB, |sample| sample.resident_mib);
    add("threads", 0.0, |sample| f64::from(sample.threads));
    add("open files", 0.0, |sample| f64::from(sample.open_files));
}

/// The medians of the second and of the last fifth of the load, and the growth in percent. `None` if the node has no samples in either.
fn growth(node: &NodeRecord, duration_s: f64, allowed_per_s: f64, of: fn(&Sample) -> f64) -> Option<[f64; 3]> {
    let median = |fifth: f64| {
        let is_inside = |sample: &&Sample| sample.is_up && (sample.at_s / duration_s * 5.0).floor() == fifth;
        let values: Vec<f64> = node.samples.iter().filter(is_inside).map(of).collect();
        (!values.is_empty()).then(|| Figure::of("", "", values).median)
    };
    let early = median(1.0)?;
    let late = median(4.0)?;
    Some([early, late, (late - allowed_per_s * duration_s * 0.6 - early) / early * 100.0])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_leaves_out_new_rows_and_lost_nodes() {
        let node = |up_s: u32| {
            let sample = |second| {
                let at_s = f64::from(second);
                Sample { at_s, is_up: second < up_s, resident_mib: 141.0 + 2.0 * at_s, ..Sample::default() }
            };
            NodeRecord { name: String::new(), samples: (0..100).map(sample).collect() }
        };
        let memory = |up_s, allowed_per_s| growth(&node(up_s), 100.0, allowed_per_s, |sample| sample.resident_mib);
        assert_eq!(memory(100, 2.0), Some([200.0, 320.0, 0.0]));
        assert_eq!(memory(100, 0.0), Some([200.0, 320.0, 60.0]));
        assert_eq!(memory(50, 0.0), None);
    }
}

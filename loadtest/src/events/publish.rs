//! Measures publishing: durable events per second, their latency, and their CPU cost.

use std::time::{Duration, Instant};

use anyhow::Result;

use super::driver::Pace;
use super::{DRAIN_DEADLINE, EventLoad, KIND, UNROUTED_KIND};
use crate::arguments::HoldMethod;
use crate::collector::Collector;
use crate::publisher::{EventLines, StopCondition};
use crate::statistics::percentile_ms;

pub(crate) struct Publishing {
    pub(crate) rate: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    /// Processor time per event in microseconds, summed over all nodes.
    pub(crate) nodes_us: f64,
    pub(crate) client_us: f64,
    pub(crate) others_percent: f64,
    /// If the events were held, the rate per second at which the workers completed them afterwards.
    pub(crate) drain_rate: Option<f64>,
}

/// One run with the given window. All events are processed before this returns.
pub(crate) async fn run(load: &EventLoad<'_>, window: u64, duration: Duration) -> Result<Publishing> {
    let EventLoad { queue, driver, arguments } = load;
    let held = arguments.hold == HoldMethod::Lane;
    let lines = EventLines::new(if held { KIND } else { UNROUTED_KIND }, arguments.data_bytes as usize, None);
    let before = queue.statistics().await?;
    if held {
        queue.pause().await?;
    }
    let driven = driver.run(&lines, Pace::Window { size: window, until: StopCondition::Elapsed(duration) }).await?;
    let mut drain_rate = None;
    if held {
        let begun = Instant::now();
        queue.resume().await?;
        queue.wait_completed(before.completed_total + driven.acknowledged, DRAIN_DEADLINE).await?;
        drain_rate = Some(driven.acknowledged as f64 / begun.elapsed().as_secs_f64());
    }
    let published = &driven.published;
    Ok(Publishing {
        rate: published.rate(),
        p50_ms: percentile_ms(&published.histogram, 0.5),
        p99_ms: percentile_ms(&published.histogram, 0.99),
        nodes_us: driven.usage.nodes_us_each(published.count),
        client_us: driven.usage.client_us_each(published.count),
        others_percent: driven.usage.others_percent,
        drain_rate,
    })
}

pub(super) fn collect(collector: &mut Collector, window: u64, runs: &[Publishing]) {
    let name = format!("publish, window {window}");
    collector.add_of(&name, "/s", runs, |run| run.rate);
    collector.add_of(format!("{name}: p50"), "ms", runs, |run| run.p50_ms);
    collector.add_of(format!("{name}: p99"), "ms", runs, |run| run.p99_ms);
    collector.add_of(format!("{name}: processor time, nodes"), "µs", runs, |run| run.nodes_us);
    collector.add_of(format!("{name}: processor time, client"), "µs", runs, |run| run.client_us);
    collector.add_of(format!("{name}: processors used by others"), "%", runs, |run| run.others_percent);
    if runs.iter().all(|run| run.drain_rate.is_some()) {
        collector.add_of(format!("{name}: worked off"), "/s", runs, |run| run.drain_rate.unwrap_or_default());
    }
}

//! Measures publish latency on an otherwise idle cluster, with an open loop at a fixed rate.

use std::time::Duration;

use anyhow::Result;

use super::EventLoad;
use super::driver::Pace;
use crate::collector::Collector;
use crate::statistics::percentile_ms;

const RATE: u64 = 200;

pub(crate) struct Paced {
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    pub(crate) others_percent: f64,
}

/// The events are processed during the run.
pub(crate) async fn run(load: &EventLoad<'_>, duration: Duration) -> Result<Paced> {
    let pace = Pace::Fixed { period: Duration::from_secs(1) / RATE as u32, count: RATE * duration.as_secs() };
    let driven = load.publish_and_complete(pace).await?;
    Ok(Paced {
        p50_ms: percentile_ms(&driven.published.histogram, 0.5),
        p99_ms: percentile_ms(&driven.published.histogram, 0.99),
        others_percent: driven.usage.others_percent,
    })
}

pub(super) fn collect(collector: &mut Collector, runs: &[Paced]) {
    let name = format!("publish at {RATE}/s");
    collector.add_of(format!("{name}: p50"), "ms", runs, |run| run.p50_ms);
    collector.add_of(format!("{name}: p99"), "ms", runs, |run| run.p99_ms);
    collector.add_of(format!("{name}: processors used by others"), "%", runs, |run| run.others_percent);
}

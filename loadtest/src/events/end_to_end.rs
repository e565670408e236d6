//! Publishes and processes events concurrently. The rate is the number of events divided by the time until the last one completes.

use std::time::Duration;

use anyhow::Result;

use super::driver::Pace;
use super::{END_TO_END_WINDOW, EventLoad};
use crate::collector::Collector;
use crate::publisher::StopCondition;

pub(crate) struct EndToEnd {
    /// Events completed per second.
    pub(crate) rate: f64,
    /// Events published per second during the run.
    pub(crate) publish_rate: f64,
    pub(crate) others_percent: f64,
}

pub(crate) async fn run(load: &EventLoad<'_>, duration: Duration) -> Result<EndToEnd> {
    let pace = Pace::Window { size: END_TO_END_WINDOW, until: StopCondition::Elapsed(duration) };
    let driven = load.publish_and_complete(pace).await?;
    let elapsed = driven.begun.elapsed();
    Ok(EndToEnd {
        rate: driven.published.count as f64 / elapsed.as_secs_f64(),
        publish_rate: driven.published.rate(),
        others_percent: driven.usage.others_percent,
    })
}

pub(super) fn collect(collector: &mut Collector, runs: &[EndToEnd]) {
    let name = format!("publish + claim + complete, window {END_TO_END_WINDOW}");
    collector.add_of(&name, "/s", runs, |run| run.rate);
    collector.add_of(format!("{name}: published meanwhile"), "/s", runs, |run| run.publish_rate);
    collector.add_of(format!("{name}: processors used by others"), "%", runs, |run| run.others_percent);
}

//! This node's measurement history: samples of the last hour in memory, and averages of the last 30 days on disk.
//!
//! Metrics are meant to be stored by an external system. This history provides data for the console and the command line when no such
//! system scrapes the cluster.

mod archive;
mod reading;
mod ring;

use std::sync::Arc;
use std::time::Duration;

use flotilla_api::{SAMPLE_EVERY_MS, Sample};
use flotilla_clock::now_ms;
use tokio::time::{MissedTickBehavior, interval};

use self::archive::Archive;
use self::reading::Reading;
use self::ring::Ring;
use crate::data_dir::DataDir;
use crate::facts::Facts;

/// A cheap handle to this node's samples.
#[derive(Clone)]
pub(crate) struct History(Arc<StoredSamples>);

struct StoredSamples {
    last_hour: Ring,
    archive: Archive,
}

impl History {
    pub(crate) fn open(dir: DataDir) -> Self {
        Self(Arc::new(StoredSamples { last_hour: Ring::default(), archive: Archive::open(dir) }))
    }

    /// The last hour's samples after `since_ms`, or all of them; oldest first.
    pub(crate) fn since(&self, since_ms: Option<u64>) -> Vec<Sample> {
        self.0.last_hour.since(since_ms)
    }

    /// Averages over ten minutes or more, oldest first.
    pub(crate) fn trend(&self, since_ms: u64, every_ms: u64) -> Vec<Sample> {
        self.0.archive.since(since_ms, every_ms)
    }

    /// Takes samples periodically until the runtime shuts down.
    pub(crate) async fn keep(&self, facts: &Facts) {
        let mut ticks = interval(Duration::from_millis(SAMPLE_EVERY_MS));
        // A process that was frozen takes one sample for the whole gap instead of one per missed tick.
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut last: Option<Reading> = None;
        loop {
            ticks.tick().await;
            let reading = Reading::of(facts.status(), &facts.consensus.view().state, now_ms());
            if let Some(sample) = last.as_ref().and_then(|last| reading.since(last)) {
                self.0.archive.push(sample.clone());
                self.0.last_hour.push(sample);
            }
            last = Some(reading);
        }
    }
}

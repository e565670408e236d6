//! The record of a run: written as `run.json`, read by every report.

use serde::{Deserialize, Serialize};

/// Incremented when a reader of an older version would misinterpret the file.
pub(crate) const VERSION: u32 = 1;

/// One run of a scenario.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Run {
    pub(crate) version: u32,
    pub(crate) scenario: String,
    pub(crate) description: String,
    /// RFC 3339, UTC.
    pub(crate) started_at: String,
    pub(crate) seed: u64,
    /// Version of the program under test, and its path if the harness started it.
    pub(crate) program: String,
    pub(crate) machine: Machine,
    /// Times are relative to the run's first operation. Operations that start during the warm-up are excluded from totals and percentiles.
    pub(crate) warm_up_s: f64,
    /// The time until the last operation was issued.
    pub(crate) duration_s: f64,
    /// The additional time until the cluster had processed all events. `None` if the harness did not wait, or the wait timed out.
    pub(crate) drain_s: Option<f64>,
    pub(crate) loads: Vec<LoadRecord>,
    /// Empty for a cluster that the harness did not start.
    pub(crate) nodes: Vec<NodeRecord>,
    /// Faults and changes, in chronological order.
    pub(crate) marks: Vec<Mark>,
    /// Results of the verification. A failed check fails the run.
    pub(crate) checks: Vec<Check>,
}

/// The machine that ran the harness and any cluster that it started.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Machine {
    pub(crate) processors: u64,
    pub(crate) memory_mib: u64,
    pub(crate) kernel: String,
}

impl Machine {
    /// The machine on which the harness runs.
    pub(crate) fn here() -> Self {
        let read = |file: &str| std::fs::read_to_string(file).unwrap_or_default();
        let kib = read("/proc/meminfo")
            .lines()
            .find_map(|line| line.strip_prefix("MemTotal:")?.trim().split(' ').next()?.parse::<u64>().ok());
        Self {
            processors: std::thread::available_parallelism().map_or(1, |count| count.get() as u64),
            memory_mib: kib.unwrap_or(0) / 1024,
            kernel: read("/proc/sys/kernel/osrelease").trim().to_owned(),
        }
    }
}

/// One source of load.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct LoadRecord {
    pub(crate) name: String,
    /// `upload`, `download`, `event` or `parameter`.
    pub(crate) kind: String,
    /// Excludes the warm-up.
    pub(crate) totals: Counts,
    /// Latency of acknowledged operations, measured from when each was due, so that it includes waiting time (no coordinated omission).
    /// `None` if no operation was acknowledged.
    pub(crate) latency: Option<Latency>,
    /// Longest time between two acknowledgements.
    #[serde(default)]
    pub(crate) longest_gap_ms: f64,
    /// Latency percentiles, in ascending order.
    pub(crate) distribution: Vec<Quantile>,
    /// One interval per second, including the warm-up, in chronological order. Seconds in which no operation finished may be missing.
    pub(crate) intervals: Vec<Interval>,
}

/// How operations ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Counts {
    pub(crate) acknowledged: u64,
    /// Definitively rejected: nothing was changed.
    pub(crate) refused: u64,
    /// Abandoned with an unknown outcome.
    pub(crate) unknown: u64,
    /// Never started, because too many operations were in flight.
    pub(crate) not_begun: u64,
    /// Attempts that were retried after a temporary refusal or no response.
    pub(crate) repeated: u64,
    /// Payload bytes of the acknowledged operations.
    pub(crate) bytes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Latency {
    pub(crate) mean_ms: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p90_ms: f64,
    pub(crate) p99_ms: f64,
    pub(crate) p99_9_ms: f64,
    pub(crate) max_ms: f64,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Quantile {
    /// 0 to 1.
    pub(crate) quantile: f64,
    pub(crate) latency_ms: f64,
}

/// Operations that ended within one second.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Interval {
    /// The start of the interval.
    pub(crate) at_s: f64,
    pub(crate) acknowledged: u64,
    /// Refused or unknown.
    pub(crate) failed: u64,
    pub(crate) bytes: u64,
    /// Median latency of the acknowledged operations; 0 if there was none.
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    pub(crate) max_ms: f64,
}

/// CPU, memory, disk and network usage of one node's process.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NodeRecord {
    /// Such as `node 1`.
    pub(crate) name: String,
    /// One sample per second.
    pub(crate) samples: Vec<Sample>,
}

/// Usage since the previous sample.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Sample {
    pub(crate) at_s: f64,
    /// Whether the process existed and was not frozen.
    pub(crate) is_up: bool,
    /// Percent of one processor: 200 when the node keeps two busy.
    pub(crate) cpu_percent: f64,
    pub(crate) resident_mib: f64,
    pub(crate) disk_read_mib_s: f64,
    pub(crate) disk_write_mib_s: f64,
    /// Traffic with partners, plus traffic on the connections that this node opened to other nodes. Each connection between nodes counts
    /// only for the node that opened it.
    pub(crate) network_mib_s: f64,
    #[serde(default)]
    pub(crate) threads: u32,
    /// Includes sockets.
    #[serde(default)]
    pub(crate) open_files: u32,
}

/// A fault or change applied to the cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Mark {
    pub(crate) at_s: f64,
    /// The end time, if the action had a duration.
    pub(crate) until_s: Option<f64>,
    /// Such as `kill -9 node 1 (the primary)`.
    pub(crate) text: String,
}

/// A condition that must hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Check {
    /// Such as `every acknowledged file is there`.
    pub(crate) name: String,
    pub(crate) passed: bool,
    /// The measured values, and the problem if there is one.
    pub(crate) detail: String,
}

impl Check {
    /// Passes if there is a `detail`, and fails with the error otherwise.
    pub(crate) fn of(name: &str, detail: anyhow::Result<String>) -> Self {
        Self {
            name: name.to_owned(),
            passed: detail.is_ok(),
            detail: detail.unwrap_or_else(|error| format!("{error:#}")),
        }
    }
}

impl Run {
    /// Whether all checks have passed.
    pub(crate) fn passed(&self) -> bool {
        self.checks.iter().all(|check| check.passed)
    }
}

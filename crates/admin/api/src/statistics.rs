//! Hourly and daily statistics on the files and events that accounts have sent, including their outcomes.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// The statistics of one account for one hour or day, or for the whole period.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StatisticsView {
    pub account: String,
    /// The start of the hour or day in UTC. With `per=period`, the start of the whole period.
    pub begins_at: Timestamp,
    pub transfers: TransferStatistics,
    pub events: EventCounts,
}

/// The files stored during the interval, by their current state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TransferStatistics {
    /// All transfers: the sum of `processed`, `failed`, `open`, `held` and `undelivered`.
    pub count: u64,
    /// The total size of the files.
    pub bytes: u64,
    /// Transfers in the state `Processed`, except those in `undelivered`.
    pub processed: u64,
    /// Transfers in the state `Failed`, `Failed subtransmission` or `Paused`. A scheduled run that failed without a file counts as one
    /// transfer until a retry succeeds.
    pub failed: u64,
    /// Transfers in progress.
    pub open: u64,
    /// Transfers that wait for a person to release or reject them.
    #[serde(default)]
    pub held: u64,
    /// Files in the state *No route*, *Temporary name* or *Delivery skipped*.
    #[serde(default)]
    pub undelivered: u64,
    /// The part of `processed` that waits for a schedule or a trigger file.
    #[serde(default)]
    pub awaiting_run: u64,
    /// The part of `processed` that is archives with parts that wait for a schedule.
    #[serde(default)]
    pub waiting_parts: u64,
    /// The part of `processed` that is archives with more parts than their records name. Those parts may or may not wait.
    #[serde(default)]
    pub untracked_parts: u64,
    /// The part of `processed` that a later transfer has added to.
    #[serde(default)]
    pub continued: u64,
    /// The part of `processed` that has reached its `main` site, while another delivery is open.
    #[serde(default)]
    pub open_deliveries: u64,
    /// The part of `open_deliveries` in which that delivery has failed.
    #[serde(default)]
    pub failed_deliveries: u64,
    /// The part of `failed` that a person has rejected.
    #[serde(default)]
    pub rejected: u64,
    /// The part of `count` that is scheduled runs without a file.
    #[serde(default)]
    pub runs: u64,
    /// The part of `failed` that is such runs.
    #[serde(default)]
    pub failed_runs: u64,
    /// The part of `held` that is such runs.
    #[serde(default)]
    pub held_runs: u64,
}

impl TransferStatistics {
    /// The files among the transfers. A file that came in several parts counts once.
    pub fn files(&self) -> u64 {
        self.count.saturating_sub(self.runs + self.continued)
    }

    /// The files that lists show as *Processed*.
    pub fn done_files(&self) -> u64 {
        let waiting = self.awaiting_run + self.waiting_parts + self.open_deliveries;
        self.processed.saturating_sub(waiting + self.untracked_parts + self.continued)
    }

    pub fn failed_files(&self) -> u64 {
        self.failed.saturating_sub(self.failed_runs) + self.failed_deliveries
    }

    /// The failed files that nobody has rejected.
    pub fn faulty_files(&self) -> u64 {
        self.failed_files().saturating_sub(self.rejected)
    }

    pub fn held_files(&self) -> u64 {
        self.held.saturating_sub(self.held_runs)
    }

    /// The files that are in progress, await a run, or have an open delivery.
    pub fn open_files(&self) -> u64 {
        let stopped = self.failed_files() + self.held_files() + self.undelivered;
        self.files().saturating_sub(self.done_files() + self.untracked_parts + stopped)
    }
}

impl std::ops::AddAssign for TransferStatistics {
    fn add_assign(&mut self, other: Self) {
        self.count += other.count;
        self.bytes += other.bytes;
        self.processed += other.processed;
        self.failed += other.failed;
        self.open += other.open;
        self.held += other.held;
        self.undelivered += other.undelivered;
        self.awaiting_run += other.awaiting_run;
        self.waiting_parts += other.waiting_parts;
        self.untracked_parts += other.untracked_parts;
        self.continued += other.continued;
        self.open_deliveries += other.open_deliveries;
        self.failed_deliveries += other.failed_deliveries;
        self.rejected += other.rejected;
        self.runs += other.runs;
        self.failed_runs += other.failed_runs;
        self.held_runs += other.held_runs;
    }
}

/// The application events published during the interval, by their current state.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EventCounts {
    pub published: u64,
    pub completed: u64,
    /// Dead letters and unknown outcomes.
    pub failed: u64,
    pub discarded: u64,
    pub expired: u64,
    pub cancelled: u64,
    /// Unfinished events that do not need an operator.
    pub open: u64,
}

/// Response of `GET statistics`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Statistics {
    pub since: Timestamp,
    pub until: Timestamp,
    /// `hour`, `day` or `period`.
    pub per: String,
    /// Transfers before this time are missing, because they are no longer kept, or because the count has reached its
    /// limit. Absent if neither has happened.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transfers_complete_since: Option<Timestamp>,
    /// Events before this time are missing, because the oldest were dropped at `EventQueue.maxHistory`. Absent if none were ever dropped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events_complete_since: Option<Timestamp>,
    /// Sorted by time, then by account. Empty rows are omitted.
    pub items: Vec<StatisticsView>,
    /// Transfer totals across all items.
    pub transfers: TransferStatistics,
    pub events: EventCounts,
    /// The parts of the period from which transfers may be missing, each with its cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<crate::RecordGap>,
}

/// Query of `GET statistics`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct StatisticsQuery {
    /// Default: seven days before `until`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Timestamp>,
    /// The exclusive end of the period. Default: now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<String>,
    /// `hour`, `day` (in UTC) or `period`. Default: `day`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub per: Option<String>,
}

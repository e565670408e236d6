//! The published status of a node's GMP pool.

use serde::Serialize;

/// Totals since the process started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct PoolTotals {
    /// Leases obtained from the log.
    pub claimed: u64,
    /// Events that completed successfully.
    pub completed: u64,
    /// Attempts that failed.
    pub failed: u64,
    /// Attempts whose outcome is unknown.
    pub outcome_unknown: u64,
    /// Events returned unprocessed.
    pub returned: u64,
    /// Results refused or dropped because the lease was lost.
    pub stale: u64,
    /// Entries proposed.
    pub rounds: u64,
    /// Proposals that were not accepted or whose outcome is unknown.
    pub rounds_failed: u64,
}

/// The status of the pool.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct PoolStatus {
    /// The target number of workers.
    pub target: u32,
    /// The current number of workers, including retiring ones.
    pub workers: u32,
    /// Workers that are running an event.
    pub busy: u32,
    /// Workers that are waiting for an event.
    pub idle: u32,
    /// Workers that will leave after their current event.
    pub retiring: u32,
    /// Leased events that no worker has started.
    pub queued: u32,
    /// Results not yet recorded in the log.
    pub unrecorded: u32,
    /// Runs that panicked since the process started. Each panic restarted its worker.
    pub panics: u64,
    /// Runs that were cut off because a step hung.
    pub hung: u64,
    /// Runs that left processes running, which then had to be killed.
    pub leaked: u64,
    /// The mean time that a worker spends on an event.
    pub work_us: u64,
    /// The mean duration of a proposal.
    pub round_us: u64,
    /// A counter that the pool increments regularly. If it stops changing, the pool is hung.
    pub beat: u64,
    /// Whether the pool claims events. False while it is stopping, after an operator has stopped it, and on a secondary of a passive
    /// cluster.
    pub claiming: bool,
    /// Whether the pool holds no events and all results are recorded.
    pub drained: bool,
    #[serde(flatten)]
    pub totals: PoolTotals,
}

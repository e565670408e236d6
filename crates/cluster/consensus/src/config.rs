//! A node's Raft settings.

use std::sync::Arc;
use std::time::Duration;

use flotilla_model::NodeId;
use flotilla_supervised_tasks::Loops;
use openraft::SnapshotPolicy;

/// Ends the lease early enough that it does not cause a candidate to be rejected.
const LEASE_MARGIN_MS: u64 = 20;

/// Timeouts and sizes. The defaults suit round-trip times of up to 180 ms.
#[derive(Clone, Debug)]
pub struct Config {
    pub node: NodeId,
    /// How often the primary sends a heartbeat.
    pub heartbeat_interval_ms: u64,
    /// After this much silence, the first node in promotion order starts an election.
    pub election_timeout_min_ms: u64,
    /// After this much silence, any voter starts an election.
    pub election_timeout_max_ms: u64,
    /// Initial position in the promotion order; 0 is first.
    pub rank: u32,
    /// Timeout for a proposal.
    pub propose_timeout_ms: u64,
    /// Size of a log segment file.
    pub segment_bytes: u64,
    /// Size of the in-memory cache of recent log entries.
    pub cache_bytes: usize,
    /// Number of entries that triggers a snapshot of a small state.
    pub snapshot_entries: u64,
    /// Number of log bytes that triggers a snapshot of a small state.
    pub snapshot_bytes: u64,
    /// Minimum time between snapshots, unless the log reaches four times one of the thresholds above.
    pub snapshot_pause: Duration,
    /// Number of entries that are kept even though a snapshot covers them, so that a slightly lagging follower can catch up.
    pub kept_entries: u64,
    /// The most bytes of further entries that are kept for a member that is down or behind.
    pub kept_bytes: u64,
    /// Size of the pieces in which a snapshot is sent; at most 4 MiB.
    pub snapshot_piece_bytes: u64,
    /// Whether proposals wait while the cluster's formats are outdated. Only tests run in such formats.
    pub needs_raised_formats: bool,
    /// Whether proposals and linearizable reads wait for [`crate::Consensus::propose_recovery`] after a start from copies.
    pub needs_recovery: bool,
    /// The host's time in Unix milliseconds. It only orders two starts from the same copies; without it, their order is random.
    pub wall_clock: Option<fn() -> u64>,
    /// The registry to which Raft's background loops report their restarts.
    pub loops: Loops,
}

impl Config {
    /// The default settings for `node`.
    pub fn new(node: NodeId) -> Self {
        Self {
            node,
            heartbeat_interval_ms: 100,
            election_timeout_min_ms: 500,
            election_timeout_max_ms: 800,
            rank: 0,
            propose_timeout_ms: 5000,
            segment_bytes: 16 << 20,
            cache_bytes: 16 << 20,
            snapshot_entries: 20_000,
            snapshot_bytes: 256 << 20,
            snapshot_pause: Duration::from_secs(10),
            kept_entries: 1000,
            // An hour of 140 transfers a second, even if each carries a file of 6 KiB.
            kept_bytes: 4 << 30,
            snapshot_piece_bytes: 1 << 20,
            needs_raised_formats: false,
            needs_recovery: false,
            wall_clock: None,
            loops: Loops::default(),
        }
    }

    pub(crate) fn propose_timeout(&self) -> Duration {
        Duration::from_millis(self.propose_timeout_ms)
    }

    pub(crate) fn heartbeat_interval(&self) -> Duration {
        Duration::from_millis(self.heartbeat_interval_ms)
    }

    /// How long a follower honours a silent leader, and how long a leader acts without responses from a quorum. Slightly shorter than the
    /// minimum election timeout. A response extends the lease from the time that the heartbeat was sent, so the lease must cover two round
    /// trips.
    pub(crate) fn leader_lease_ms(&self) -> u64 {
        self.election_timeout_min_ms - LEASE_MARGIN_MS
    }

    pub(crate) fn raft(&self) -> Result<Arc<openraft::Config>, openraft::ConfigError> {
        let lease = self.leader_lease_ms();
        let config = openraft::Config {
            cluster_name: "flotilla".to_owned(),
            // Only sets how long openraft waits for a heartbeat response; the `heartbeat` module sends the heartbeats.
            heartbeat_interval: lease * 2 / 3,
            enable_heartbeat: false,
            enable_tick: false,
            // A sole voter would elect itself immediately, even if it has no right to vote. `start` enables the elections.
            enable_elect: false,
            election_timeout_max: lease,
            election_timeout_min: lease * 3 / 4,
            // We trigger snapshots ourselves, so that bytes count as well as entries.
            snapshot_policy: SnapshotPolicy::Never,
            // We also purge ourselves, because the entries to keep depend on the members.
            max_in_snapshot_log_to_keep: u64::MAX,
            // Multiplied by the maximum batch size, this bounds what one append can pass to the writer.
            max_append_entries: Some(64),
            max_payload_entries: 1024,
            // The snapshot sender has its own timeouts.
            install_snapshot_timeout: 24 * 3600 * 1000,
            api_channel_size: Some(1024),
            notification_channel_size: Some(1024),
            state_machine_channel_size: Some(256),
            broadcast_submitted_on_append: Some(true),
            enable_pre_vote: Some(true),
            // A restarted leader must be re-elected, because its commit position may be stale.
            enable_leader_restore: Some(false),
            // A node restored from an older copy receives the missing entries again. It cannot vote until then (see `restored`).
            allow_log_reversion: Some(true),
            backoff: Some("20ms 50ms 100ms ...500ms".to_owned()),
            ..openraft::Config::default()
        };
        config.validate().map(Arc::new)
    }
}

//! The full status of one node.

use flotilla_model::NodeId;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{FindingLevel, NodeRole, QueueStatus};

/// Response of `GET status`: the full status of the responding node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeStatus {
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub name: String,
    pub version: String,
    pub process_id: u32,
    pub started_at: Timestamp,
    pub uptime_ms: u64,
    /// The node is stopping and accepts no new work.
    pub is_stopping: bool,
    pub consensus: ConsensusStatus,
    pub queue: QueueStatus,
    pub gmp: GmpStatus,
    pub files: FilesStatus,
    pub gateway: GatewayStatus,
    pub certificate: CertificateStatus,
    pub actors: Vec<ActorStatus>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub integration_problems: Vec<super::IntegrationProblem>,
    /// The cluster ports of nodes that run as a second cluster after a recovery, and that this node has heard in the last 30 s.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rival_nodes: Vec<String>,
    /// Nodes before release 0.10 omit this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock: Option<super::ClockView>,
    /// Absent if the kernel does not report these figures.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub process: Option<ProcessStatus>,
    /// Absent on a witness.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<super::HistoryStatus>,
}

/// The processor time and memory that the node's process uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProcessStatus {
    /// The processor time of all threads since the process started.
    pub cpu_ms_total: u64,
    pub resident_bytes: u64,
    /// The memory that the process may use: the limit of its control group, or else the machine's memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_limit_bytes: Option<u64>,
}

/// Thresholds as a percentage of the memory limit. The warning leaves time to add memory. The rules in `alerts.yml` use the same numbers.
const MEMORY_WARNING_PERCENT: u64 = 70;
const MEMORY_FAILED_PERCENT: u64 = 90;

impl ProcessStatus {
    /// The severity of the process's memory use, and a description of it. `None` if the limit is unknown.
    pub fn memory_use(&self) -> Option<(FindingLevel, String)> {
        let limit = self.memory_limit_bytes?;
        let percent = self.resident_bytes.saturating_mul(100).checked_div(limit)?;
        let level = match percent {
            MEMORY_FAILED_PERCENT.. => FindingLevel::Failed,
            MEMORY_WARNING_PERCENT.. => FindingLevel::Warning,
            _ => FindingLevel::Ok,
        };
        Some((level, format!("{} of {} MiB of memory ({percent} %)", self.resident_bytes >> 20, limit >> 20)))
    }
}

/// The node's position in the replicated log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ConsensusStatus {
    pub role: NodeRole,
    pub term: u64,
    /// The primary that this node follows; absent while there is none.
    #[schema(value_type = Option<u64>)]
    pub primary: Option<NodeId>,
    /// On the primary: the age of the newest message that a majority has acknowledged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quorum_heard_ms_ago: Option<u64>,
    pub last_log_index: u64,
    pub committed_index: u64,
    pub applied_index: u64,
    pub snapshot_index: u64,
    /// The reason why the node's last snapshot failed. The node keeps the previous snapshot and the log, and tries again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot_failure: Option<String>,
    /// Event data that this node reads from files because it does not fit in memory (`EventQueue.memoryBytes`).
    #[serde(default)]
    pub stored_event_bytes: u64,
    /// Digest of the state at `applied_index`; equal on all nodes at the same index.
    pub digest: String,
    #[schema(value_type = Vec<u64>)]
    pub voters: Vec<NodeId>,
    #[schema(value_type = Vec<u64>)]
    pub learners: Vec<NodeId>,
    /// The node started from a copy of its data, and cannot vote until it has caught up with a primary.
    #[serde(default)]
    pub is_restored: bool,
    /// The node keeps acknowledged changes that the cluster lacks, in `raft.diverged` in its data folder.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_diverged_log: bool,
    /// Only in a cluster that spans zones: the node has lost contact with its primary, or with a majority of the voters. `primary` may
    /// still name the last one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_cut_off: bool,
}

/// A primary that has had no response from a majority for this long can no longer guarantee anything. Heartbeats are sent every 100 ms, and
/// other nodes start an election after 800 ms.
const QUORUM_SILENCE_MAX_MS: u64 = 2_000;

impl ConsensusStatus {
    /// Whether the node is the primary and a majority has responded to it recently.
    pub fn leads(&self) -> bool {
        self.role == NodeRole::Primary && !self.has_lost_quorum()
    }

    /// Whether the node still considers itself the primary although no majority responds.
    pub fn has_lost_quorum(&self) -> bool {
        self.role == NodeRole::Primary && self.quorum_heard_ms_ago.is_none_or(|ago| ago > QUORUM_SILENCE_MAX_MS)
    }

    /// Whether the node has no primary, is cut off, or is a primary that gets no response from a majority. No change can be made through
    /// such a node.
    pub fn is_without_quorum(&self) -> bool {
        self.primary.is_none() || self.is_cut_off || self.has_lost_quorum()
    }
}

/// One node's worker pool.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GmpStatus {
    /// The current target number of workers.
    pub threads_max: u64,
    /// The actual number of workers.
    pub workers: u64,
    pub busy: u64,
    /// Workers waiting for an event.
    #[serde(default)]
    pub idle: u64,
    /// Workers that will exit after their current event.
    #[serde(default)]
    pub retiring: u64,
    /// Claimed events that no worker has started.
    #[serde(default)]
    pub queued: u64,
    /// Results that are not recorded in the log yet.
    #[serde(default)]
    pub unrecorded: u64,
    pub claimed_total: u64,
    pub completed_total: u64,
    pub failed_total: u64,
    #[serde(default)]
    pub outcome_unknown_total: u64,
    /// Events returned to the queue unprocessed.
    #[serde(default)]
    pub returned_total: u64,
    /// Results that arrived too late.
    pub stale_total: u64,
    /// Workers replaced because a step panicked.
    #[serde(default)]
    pub panics_total: u64,
    /// Workers replaced because a step exceeded its time limit.
    #[serde(default)]
    pub hung_total: u64,
    /// Workers replaced because a step left processes running.
    #[serde(default)]
    pub leaked_total: u64,
    /// Mean time that a worker spends on an event.
    #[serde(default)]
    pub work_us: u64,
    /// Mean time to commit a claim or a report to the log.
    #[serde(default)]
    pub round_us: u64,
}

/// The file contents stored on one node's disk.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FilesStatus {
    pub blobs: u64,
    pub bytes: u64,
    pub disk_free_bytes: u64,
    pub disk_size_bytes: u64,
    /// Why the node cannot store new files, such as a full disk. It passes uploads on to other nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub store_fault: Option<String>,
    /// Contents in the cluster with too few copies.
    pub under_replicated: u64,
    pub repaired_total: u64,
    pub damaged_total: u64,
    /// Why the node could not encrypt some contents under the current data key. It keeps trying.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conversion_failure: Option<String>,
    /// Why the node could not replace a missing copy. It keeps trying.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repair_failure: Option<String>,
    #[serde(default)]
    pub rebalancing: RebalancingStatus,
    /// The node's background work on stored contents, such as repair and scrubbing.
    #[serde(default)]
    pub passes: Vec<PassStatus>,
}

impl FilesStatus {
    /// A node keeps this much of its disk for the log. With less free space, it stores no new contents.
    pub const KEPT_FREE_BYTES: u64 = 192 << 20;
}

/// One kind of background work, which a node finds in passes over the stored contents.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PassStatus {
    pub name: String,
    /// The contents that still need this work.
    pub backlog: u64,
    /// The time since the last full pass ended, or since the node last had no such work.
    pub age_s: u64,
    /// The last full pass is older than this kind of work allows.
    pub is_overdue: bool,
    /// Why the work fails. The node keeps trying.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
}

impl PassStatus {
    /// The problem of a pass that is overdue, as a clause.
    pub fn delay(&self) -> Option<String> {
        let name = &self.name;
        let hours = self.age_s / 3600;
        let backlog = self.backlog;
        self.is_overdue
            .then(|| format!("the pass '{name}' has not finished for {hours} hours, and has a backlog of {backlog}"))
    }
}

/// The progress of copies between zones and of moves between nodes, as one node sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RebalancingStatus {
    /// Contents in the cluster that are being copied into a second zone, or rebuilt after the loss of a zone.
    pub contents_to_copy: u64,
    /// Contents in the cluster with a copy that is to be dropped.
    pub contents_with_surplus: u64,
    /// An estimate of the bytes that new members and this node still take from fuller nodes.
    pub bytes_to_move: u64,
    /// The bytes that this node has taken from fuller nodes since it started.
    pub moved_bytes_total: u64,
    /// The surplus copies that this node has deleted since it started.
    pub dropped_total: u64,
    /// The reasons for which work is put off, such as a lost zone that may return.
    pub waits: Vec<String>,
    /// Why this node's work fails. It keeps trying.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
}

/// One node's traffic with partners.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GatewayStatus {
    pub connections: u64,
    pub uploads: u64,
    pub downloads: u64,
    pub uploads_total: u64,
    pub downloads_total: u64,
    pub bytes_in_total: u64,
    pub bytes_out_total: u64,
    /// Requests refused because a limit was reached.
    pub shed_total: u64,
}

/// The certificate that the node presents to other nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CertificateStatus {
    pub alias: String,
    pub fingerprint: String,
    pub expires_at: Timestamp,
    /// The node uses the certificate and the trust settings that the replicated log specifies.
    #[serde(default)]
    pub is_current: bool,
    /// The reason why the certificate or trust settings are not current, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// The time at which this node will renew the certificate; absent if another CA must renew it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub renewal_at: Option<Timestamp>,
    #[serde(default)]
    pub renewed_total: u64,
    /// Warnings about stored certificates that expire soon, including the node's CA.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<CertificateWarning>,
    /// The certificate that each port presents. Older versions do not report this.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<PortCertificate>,
}

/// The certificate that one port presents.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PortCertificate {
    /// `cluster`, `administration` or `partners`.
    pub port: String,
    pub alias: String,
    pub fingerprint: String,
    pub expires_at: Timestamp,
    /// The alias that the parameters select. While that certificate is unusable, the port presents another one.
    pub wanted_alias: String,
}

/// A certificate that expires soon.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CertificateWarning {
    /// The certificate's alias, or `internal CA`.
    pub name: String,
    pub fingerprint: String,
    pub expires_at: Timestamp,
    /// The threshold that has been crossed: 30, 14, 7, 1 or 0 days before expiry.
    pub within_days: u64,
    pub is_renewable: bool,
    /// The ports that present the certificate: `cluster`, `administration`, `partners`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<String>,
}

/// One supervised actor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ActorStatus {
    pub name: String,
    /// `running`, `restarting`, `stopped` or `failed`.
    pub state: String,
    pub restarts: u64,
    /// The number of queued messages.
    pub waiting: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<String>,
}

/// The purpose for which a node is asked whether it is ready.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadyFor {
    /// The node has applied the log up to its own start, and reaches a primary.
    Cluster,
    /// In addition, the node can serve partners.
    Partners,
    /// In addition, the repair that the node found at its start has ended, so another node may be stopped.
    Eviction,
}

/// Response of `GET /readyz`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReadyStatus {
    pub is_ready: bool,
    /// The reasons why the node is not ready.
    pub reasons: Vec<String>,
}

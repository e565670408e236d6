//! Node performance: a sample every ten seconds for the last hour, and averages for the last 30 days.

use flotilla_model::NodeId;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::QueueStatus;

/// The interval between samples.
pub const SAMPLE_EVERY_MS: u64 = 10_000;

/// A node's measurements at one point in time. Rates per second are averages since the previous sample.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Sample {
    pub at: Timestamp,
    /// The state of the cluster's queue at the last log entry that the node had applied.
    pub queue: QueueStatus,
    /// For the whole cluster.
    pub published_per_s: f64,
    /// For the whole cluster.
    pub completed_per_s: f64,
    /// Uploads through this node.
    pub uploads_per_s: f64,
    /// Downloads through this node.
    pub downloads_per_s: f64,
    /// Bytes that this node received from partners.
    pub bytes_in_per_s: f64,
    /// Bytes that this node sent to partners.
    pub bytes_out_per_s: f64,
    pub workers: u64,
    pub workers_busy: u64,
    /// Resources that the process uses. Absent if the kernel does not report them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub process: Option<ProcessSample>,
    /// Absent in responses from earlier versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine: Option<MachineSample>,
}

/// Resources of a node's machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MachineSample {
    /// The number of processors that the process may use.
    pub processors: u64,
    /// Free space on the file system that holds the node's data.
    pub disk_free_bytes: u64,
    pub disk_size_bytes: u64,
}

/// Resources that a node's process used.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ProcessSample {
    /// The average number of processors in use, such as 1.5.
    pub processors: f64,
    pub resident_bytes: u64,
}

/// The samples that one node keeps.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeHistory {
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub name: String,
    /// Oldest first. There are no samples from before the process started.
    pub samples: Vec<Sample>,
    /// The reason why the node returned no samples.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
}

/// Response of `GET statistics/history`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct History {
    /// The interval between samples.
    pub every_ms: u64,
    /// In promotion order.
    pub nodes: Vec<NodeHistory>,
}

/// Query of `GET statistics/history`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct HistoryQuery {
    /// Only this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[param(value_type = Option<u64>)]
    pub node: Option<NodeId>,
    /// Only samples after this time. Default: the last hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Timestamp>,
    /// Return averages over this many seconds, at least 600. `since` can then reach back 30 days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every_s: Option<u64>,
}

//! The erasure of deleted contents and dropped event data: `cluster/erasure`.

use flotilla_model::NodeId;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Body of `POST cluster/erasure`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ErasureRequest {
    /// Drop the history of application events first. Applications that follow events cannot read the dropped ones.
    #[serde(default)]
    pub event_history: bool,
}

/// The progress of the erasure. A request covers everything that was deleted before it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ErasureView {
    /// The latest request, counted from 1; 0 if there has been none.
    pub number: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requested_at: Option<Timestamp>,
    /// The latest request that all nodes and the object stores have finished.
    pub finished: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Timestamp>,
    /// When the cluster makes the next request. Absent if nothing was deleted since the latest one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_at: Option<Timestamp>,
    pub nodes: Vec<NodeErasureView>,
    /// The latest request whose objects are deleted from the object stores.
    pub objects_finished: u64,
    /// The objects of deleted contents that the object stores still have.
    pub objects_left: u64,
    pub kept: KeptContents,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeErasureView {
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub name: String,
    pub is_up: bool,
    /// The latest request that the node has finished.
    pub finished: u64,
    /// Why the node cannot finish a later request yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
}

/// Things other than files that hold contents or event data. An erasure does not touch them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct KeptContents {
    /// Events in the queue, apart from dead letters.
    pub unfinished_events: u64,
    pub dead_letters: u64,
    pub quarantined_files: u64,
    /// Files in the archive of received and sent files.
    #[serde(default)]
    pub archived_files: u64,
    /// Uploads that can be resumed.
    pub unfinished_uploads: u64,
    /// Application events in the history, with their data.
    pub history_events: u64,
}

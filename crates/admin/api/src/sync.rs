//! Verification that all nodes have the same state: `sync`.

use flotilla_model::NodeId;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// One node's synchronisation status, as seen by the responding node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SyncView {
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub name: String,
    pub applied_index: Option<u64>,
    /// The number of entries by which the node lags behind the committed index.
    pub lag_entries: Option<u64>,
    /// The last index at which the continuous comparison found the node's state equal to the responding node's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agreed_index: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agreed_at: Option<Timestamp>,
    /// The log index at which the node's state began to differ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub differs_at_index: Option<u64>,
}

/// Response of `GET sync`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SyncStatus {
    #[schema(value_type = u64)]
    pub answered_by: NodeId,
    /// The log index up to which parameter changes are in effect on the responding node.
    pub parameters_index: u64,
    /// The parameters that are not yet in effect on the responding node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pending_parameters: Vec<String>,
    pub nodes: Vec<SyncView>,
}

/// One node's digest at the log index that was verified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DigestView {
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
    pub is_equal: bool,
    /// The reason why there is no digest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
}

/// Response of `POST sync/operations/verify`: the digests of all nodes at one log index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Verification {
    pub index: u64,
    /// The digest that most nodes have. In a tie, the primary's digest wins.
    pub digest: String,
    pub is_equal: bool,
    pub nodes: Vec<DigestView>,
}

/// Body of `POST sync/operations/repair`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RepairRequest {
    #[schema(value_type = u64)]
    pub node: NodeId,
}

/// The result of rebuilding a node's state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Repaired {
    #[schema(value_type = u64)]
    pub node: NodeId,
    /// The node whose state was copied.
    #[schema(value_type = u64)]
    pub from: NodeId,
    /// The log index of the rebuilt state.
    pub index: u64,
    pub digest: String,
    /// Set if the rebuilt state is not on disk yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

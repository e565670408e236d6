//! The cluster that this one has replaced by a promotion: `cluster/oldSite`.

use flotilla_model::NodeId;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// Response of `GET cluster/oldSite`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OldSite {
    /// The time of the last promotion; absent if there has been none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promoted_at: Option<Timestamp>,
    pub is_forced: bool,
    /// The old nodes that have not confirmed that they have stopped, and still receive notices.
    pub unconfirmed: Vec<OldNodeView>,
    /// The cluster ports at which this cluster announces that a restore or a recovery has made it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub announced_at: Vec<String>,
}

/// A node of a cluster that was replaced by its reserve.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OldNodeView {
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub name: String,
    /// `host:port` of its cluster port.
    pub address: String,
    pub cluster_id: String,
}

/// Body of `POST cluster/oldSite/lateFiles`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LateFilesRequest {
    /// The id of the old cluster.
    pub cluster_id: String,
    /// A late file whose name is taken will be restored under a numbered name. The audit log records this, and an approver sees it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_both: bool,
    /// Asks for the permission for these changes, in words. Four eyes requires it after the comparison.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub list: Vec<String>,
    /// Asks only for a challenge, which the response has in `permission`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub wants_challenge: bool,
    /// Valid for its administrator, for five minutes, and until a request has succeeded with it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub challenge: String,
    /// A MAC of `challenge` under each cluster secret in the old folders, as Base64. A valid one replaces the right to handle files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub proofs: Vec<String>,
}

/// Allows its administrator the further requests of a restore, for a week and on any node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LateFilesPermission {
    pub permission: String,
}

/// Query of `PUT cluster/oldSite/lateFiles/contents/{id}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct LateContents {
    /// The permission for the restore.
    pub permission: String,
    /// The length of the body.
    pub size_bytes: u64,
    /// The SHA-256 of the body.
    pub sha256: String,
}

/// Body of `POST cluster/oldSite/lateFiles/changes`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LateChangesRequest {
    pub permission: String,
    /// The id of the old cluster.
    pub cluster_id: String,
    /// The changes in the format of the nodes' log, as Base64.
    pub changes: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approved: Option<LateFilesList>,
}

/// The `list` of an approved request, and the permission that it has returned.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LateFilesList {
    pub list: Vec<String>,
    pub permission: String,
}

impl LateFilesList {
    /// The limit for the lines and their separators, which must fit into one entry of the log.
    pub const BYTES_MAX: usize = flotilla_model::migration::ImportList::BYTES_MAX;

    pub fn bytes_of(lines: &[String]) -> usize {
        lines.iter().map(|line| line.len() + 2).sum()
    }
}

/// Response of `POST cluster/oldSite/lateFiles/changes`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LateChangesMade {
    pub refused: Vec<RefusedLateChange>,
    /// The log index that a node must have applied for the changes to be visible.
    pub log_index: u64,
}

/// A change of a restore that was not made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RefusedLateChange {
    /// The change's position in the request, from 0.
    pub position: u32,
    pub detail: String,
    /// Whether another comparison of the clusters may lead to a change that is accepted.
    pub is_temporary: bool,
}

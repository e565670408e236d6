//! The site that this cluster has replaced by a promotion: `cluster/oldSite`.

use flotilla_model::NodeId;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Response of `GET cluster/oldSite`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OldSite {
    /// The time of the last promotion; absent if there has been none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promoted_at: Option<Timestamp>,
    pub is_forced: bool,
    /// The old nodes that have not confirmed that they have stopped, and still receive notices.
    pub unconfirmed: Vec<OldNodeView>,
}

/// A node of a site that was replaced by its reserve.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OldNodeView {
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub name: String,
    /// `host:port` of its cluster port.
    pub address: String,
    pub cluster_id: String,
}

//! Live change notifications: the documents of the `changes` stream.

use flotilla_model::NodeId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{NodeRole, QueueStatus};

/// A kind of resource that has changed and that the client must read again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub enum ChangeKind {
    Nodes,
    Servers,
    Parameters,
    Accounts,
    Routes,
    Lanes,
    Queue,
    Transfers,
    Audit,
    Certificates,
    CertificateAuthorities,
    Secret,
    TransactionManager,
    Administrators,
    Sessions,
    ApiTokens,
}

impl ChangeKind {
    pub const ALL: [Self; 16] = [
        Self::Nodes,
        Self::Servers,
        Self::Parameters,
        Self::Accounts,
        Self::Routes,
        Self::Lanes,
        Self::Queue,
        Self::Transfers,
        Self::Audit,
        Self::Certificates,
        Self::CertificateAuthorities,
        Self::Secret,
        Self::TransactionManager,
        Self::Administrators,
        Self::Sessions,
        Self::ApiTokens,
    ];
}

/// The data of an event in the `changes` stream. The event's id is `log_index`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Change {
    /// The log index of the state that the responding node compared.
    pub log_index: u64,
    /// The resource kinds to read again. A `present` event lists those that may differ from the client's copy. A `change` event lists those
    /// that have changed since the previous event.
    pub kinds: Vec<ChangeKind>,
    /// Present if `kinds` includes `queue`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue: Option<QueueStatus>,
    /// Present if `kinds` includes `nodes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nodes: Option<Vec<NodeStanding>>,
}

/// A node's status, as seen by the responding node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeStanding {
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub role: NodeRole,
    pub is_up: bool,
    /// Absent for the responding node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_connected: Option<bool>,
}

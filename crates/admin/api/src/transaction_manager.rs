//! The Transaction Managers, which control whether nodes process events.

use flotilla_model::NodeId;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The state of a node's Transaction Manager.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ManagerState {
    /// The Transaction Manager claims and processes events.
    Running,
    /// The Transaction Manager was stopped and is finishing the events in progress.
    Draining,
    Stopped,
    /// The cluster is passive and another node is the primary.
    Standby,
    /// The node is a witness or a reserve, and has no Transaction Manager.
    None,
    /// The node is down or unreachable.
    Unknown,
}

impl ManagerState {
    pub fn name(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Draining => "draining",
            Self::Stopped => "stopped",
            Self::Standby => "standby",
            Self::None => "none",
            Self::Unknown => "unknown",
        }
    }

    /// Whether `stop` changes this state.
    pub fn can_stop(self) -> bool {
        matches!(self, Self::Running | Self::Standby)
    }

    /// Whether `start` changes this state.
    pub fn can_start(self) -> bool {
        matches!(self, Self::Stopped | Self::Draining)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ManagerView {
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub name: String,
    pub state: ManagerState,
    /// The number of workers running an event; absent if the node is unreachable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub busy: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workers: Option<u64>,
    /// The time at which the Transaction Manager was stopped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped_at: Option<Timestamp>,
    /// The deadline for draining. Events that are still running at that time go back to the queue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drains_until: Option<Timestamp>,
    /// The reason why the state is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
}

/// Body of `POST transactionManager/operations/stop` and `start`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ManagerOperation {
    /// Default: all nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub node: Option<NodeId>,
}

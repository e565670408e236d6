//! The values of parameters, and their history.

use serde::{Deserialize, Serialize};

use crate::ids::NodeId;

/// A configuration option, for the cluster or for one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Parameter {
    pub value: String,
    /// Incremented by every change.
    pub version: u64,
    pub changed_by: String,
    pub changed_ms: u64,
}

/// A past or current value of a parameter.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ParameterVersion {
    pub name: String,
    /// If set, the value applies to this node instead of the whole cluster.
    pub node: Option<NodeId>,
    /// `None` if the parameter was reset to its default.
    pub value: Option<String>,
    pub changed_by: String,
    pub changed_ms: u64,
}

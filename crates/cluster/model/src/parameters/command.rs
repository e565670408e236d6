//! The commands that concern parameters. `apply` dispatches them.

use std::ops::Deref;

use serde::{Deserialize, Serialize};

use crate::{Command, NodeId};

/// A command that concerns parameters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum ParameterCommand {
    /// Sets all of these parameters, or none.
    SetParameters { changes: ParameterChanges, changed_by: String, now_ms: u64 },
}

/// The new value of one parameter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParameterChange {
    pub name: String,
    /// If set, the value applies to this node instead of the whole cluster.
    pub node: Option<NodeId>,
    /// `None` restores the default.
    pub value: Option<String>,
    pub expected_version: Option<u64>,
}

/// The changes of one command. Only the audit log tells an import of one parameter from a single change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ParameterChanges {
    One(ParameterChange),
    Import(Vec<ParameterChange>),
}

impl Deref for ParameterChanges {
    type Target = [ParameterChange];

    fn deref(&self) -> &[ParameterChange] {
        match self {
            Self::One(change) => std::slice::from_ref(change),
            Self::Import(changes) => changes,
        }
    }
}

impl Command {
    pub fn set_parameter(change: ParameterChange, changed_by: String, now_ms: u64) -> Self {
        Self::Parameters(ParameterCommand::SetParameters { changes: ParameterChanges::One(change), changed_by, now_ms })
    }
}

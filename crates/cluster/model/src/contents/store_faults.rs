//! Nodes whose store is full or failing. Each node records its own fault, so that placement, repair, the queue and the choice of the
//! primary all follow the same facts.

use super::zones::keepers;
use crate::command::Command;
use crate::ids::NodeId;
use crate::members::Member;
use crate::state::State;
use crate::{ParameterChange, parameter_names};

impl State {
    /// Whether the node leaves new contents to the others. If all stores have a fault, no node steps aside: each does what it still can.
    pub fn steps_aside(&self, node: NodeId) -> bool {
        store_fault(self, node).is_some() && has_sound_store_besides(self, node)
    }
}

/// Why the node's store cannot take new contents, as the node last reported.
pub fn store_fault(state: &State, node: NodeId) -> Option<&str> {
    state.parameters.effective(parameter_names::STORE_FAULT, Some(node)).map(|row| row.value.as_str())
}

/// The command that brings the node's recorded fault up to date, if it differs.
pub fn record_store_fault(state: &State, node: NodeId, fault: Option<String>, now_ms: u64) -> Option<Command> {
    (store_fault(state, node) != fault.as_deref()).then(|| {
        Command::set_parameter(
            ParameterChange {
                name: parameter_names::STORE_FAULT.to_owned(),
                node: Some(node),
                value: fault,
                expected_version: None,
            },
            format!("node {node}"),
            now_ms,
        )
    })
}

/// Whether another full member runs without a fault of its store.
pub fn has_sound_store_besides(state: &State, node: NodeId) -> bool {
    keepers(state).any(|other| other.id != node && other.is_up() && store_fault(state, other.id).is_none())
}

/// Whether new contents can count on this member.
pub(super) fn takes_copies(state: &State, member: &Member) -> bool {
    member.is_up() && !state.steps_aside(member.id)
}

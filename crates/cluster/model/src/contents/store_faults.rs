//! Nodes whose store is full or failing. Each node records its own fault, so that placement, repair, the queue and the choice of the
//! primary all follow the same facts.

use crate::command::{Command, ParameterChange};
use crate::ids::NodeId;
use crate::member::Member;
use crate::parameter_names;
use crate::state::State;

impl State {
    /// Why the node's store cannot take new contents, as the node last reported.
    pub fn store_fault(&self, node: NodeId) -> Option<&str> {
        self.parameter(parameter_names::STORE_FAULT, Some(node)).map(|row| row.value.as_str())
    }

    /// The command that brings the node's recorded fault up to date, if it differs.
    pub fn record_store_fault(&self, node: NodeId, fault: Option<String>, now_ms: u64) -> Option<Command> {
        (self.store_fault(node) != fault.as_deref()).then(|| {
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
    pub fn has_sound_store_besides(&self, node: NodeId) -> bool {
        self.keepers().any(|other| other.id != node && other.is_up() && self.store_fault(other.id).is_none())
    }

    /// Whether the node leaves new contents to the others. If all stores have a fault, no node steps aside: each does what it still can.
    pub fn steps_aside(&self, node: NodeId) -> bool {
        self.store_fault(node).is_some() && self.has_sound_store_besides(node)
    }

    /// Whether new contents can count on this member.
    pub(super) fn takes_copies(&self, member: &Member) -> bool {
        member.is_up() && !self.steps_aside(member.id)
    }
}

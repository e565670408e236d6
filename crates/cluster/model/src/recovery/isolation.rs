//! Isolation: a copy that was restored to inspect a backup contacts nothing but its own nodes.
//!
//! The copy has the addresses and secrets of a cluster that may still be running. The isolation flag is a parameter outside the catalogue,
//! so it survives restarts and reaches nodes that join. Code that creates a client for another system calls [`check_contact`] first.

use serde::{Deserialize, Serialize};

use super::notes::{append_restore_note, read_note};
use crate::command::Command;
use crate::state::State;
use crate::{NodeId, ParameterChange, parameter_names};

/// The error returned instead of contacting another system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this cluster is an isolated copy and contacts no other system until 'flotilla processing start --all'")]
pub struct Isolated;

impl State {
    pub fn is_isolated(&self) -> bool {
        isolated_since_ms(self).is_some()
    }

    /// Whether files and records stay although their periods have ended.
    pub fn keeps_expired_data(&self) -> bool {
        self.is_isolated() && self.formats().has(crate::formats::Feature::SafeRecovery)
    }
}

/// The time of the restore, while the cluster is an isolated copy.
pub fn isolated_since_ms(state: &State) -> Option<u64> {
    state.parameters.effective(parameter_names::ISOLATED, None).map(|row| row.changed_ms)
}

/// The nodes that may still be working with a state's files.
#[derive(Debug, Serialize, Deserialize)]
pub struct OriginalMembers {
    /// 32 hexadecimal digits.
    pub cluster_id: String,
    /// Each node with its cluster address.
    pub members: Vec<(NodeId, String)>,
}

/// The state of an isolated copy stands for its original. The copy's own members are added, because its isolation may have ended since.
pub fn original_members(state: &State) -> OriginalMembers {
    let inherited = read_note(state, parameter_names::ORIGINAL_MEMBERS).filter(|_| state.is_isolated());
    let cluster_id = format!("{:032x}", state.cluster().id);
    let mut original = inherited.unwrap_or(OriginalMembers { cluster_id, members: Vec::new() });
    original.members.extend(state.members.values().map(|member| (member.id, member.mesh_address.clone())));
    original
}

/// A copy that release 0.10 has made has no record of its original.
pub fn knows_original(state: &State) -> bool {
    state.parameters.effective(parameter_names::ORIGINAL_MEMBERS, None).is_some()
}

/// Fails if the cluster is isolated, so that nodes may only contact each other.
pub fn check_contact(state: &State) -> Result<(), Isolated> {
    if state.is_isolated() { Err(Isolated) } else { Ok(()) }
}

/// The command that ends the isolation, if the cluster is isolated.
pub fn end_of_isolation(state: &State, changed_by: &str, now_ms: u64) -> Option<Command> {
    state.is_isolated().then(|| {
        Command::set_parameter(
            ParameterChange {
                name: parameter_names::ISOLATED.to_owned(),
                node: None,
                value: None,
                expected_version: None,
            },
            changed_by.to_owned(),
            now_ms,
        )
    })
}

/// A backup of an isolated copy contains the flag too, so every restore sets or clears it.
pub(super) fn set_isolated(state: &mut State, is_isolated: bool) {
    state.parameters.unset_without_history(parameter_names::ISOLATED);
    if is_isolated {
        append_restore_note(state, parameter_names::ISOLATED, "true");
    }
}

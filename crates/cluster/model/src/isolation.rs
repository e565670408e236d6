//! Isolation: a copy that was restored to inspect a backup contacts nothing but its own nodes.
//!
//! The copy has the addresses and secrets of a cluster that may still be running. The isolation flag is a parameter outside the catalogue,
//! so it survives restarts and reaches nodes that join. Code that creates a client for another system calls [`State::check_contact`] first.

use crate::command::{Command, ParameterChange};
use crate::parameter_names;
use crate::state::State;

/// The error returned instead of contacting another system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this cluster is an isolated copy and contacts no other system until 'flotilla tm start --all'")]
pub struct Isolated;

impl State {
    /// The time of the restore, while the cluster is an isolated copy.
    pub fn isolated_since_ms(&self) -> Option<u64> {
        self.parameter(parameter_names::ISOLATED, None).map(|row| row.changed_ms)
    }

    pub fn is_isolated(&self) -> bool {
        self.isolated_since_ms().is_some()
    }

    /// Fails if the cluster is isolated, so that nodes may only contact each other.
    pub fn check_contact(&self) -> Result<(), Isolated> {
        if self.is_isolated() { Err(Isolated) } else { Ok(()) }
    }

    /// The command that ends the isolation, if the cluster is isolated.
    pub fn end_of_isolation(&self, changed_by: &str, now_ms: u64) -> Option<Command> {
        self.is_isolated().then(|| {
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
    pub(crate) fn set_isolated(&mut self, is_isolated: bool) {
        self.parameters.remove(&(parameter_names::ISOLATED.to_owned(), None));
        if is_isolated {
            self.append_restore_note(parameter_names::ISOLATED, "true");
        }
    }
}

//! Decides the next step in rotating the cluster secret. Pure and level-triggered: it compares the state with this node's secrets.

use flotilla_model::{NodeId, SecretRotation, State};

use super::status::RotationStatus;
use crate::ports::{Now, PortError};

/// The pause after a failed step.
const RETRY_MS: u64 = 1_000;

/// An action that the core asks the shell to perform; the result goes to [`RotationCore::on_done`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Adopt the new secret.
    Adopt(SecretRotation),
    /// Announce that this node has the new secret.
    Announce(String),
    /// All nodes have the new secret: reseal the values and end the rotation.
    Finish(String),
    /// Discard the previous secret.
    Retire,
}

/// The decision logic. It runs one step at a time.
#[derive(Debug)]
pub struct RotationCore {
    node: NodeId,
    is_busy: bool,
    not_before_ms: u64,
    status: RotationStatus,
}

impl RotationCore {
    pub fn new(node: NodeId) -> Self {
        Self { node, is_busy: false, not_before_ms: 0, status: RotationStatus::default() }
    }

    /// Compares the desired state with the actual state. `in_force` holds the fingerprints of the current secret and of any other accepted
    /// secret.
    pub fn decide(
        &mut self,
        state: &State,
        is_primary: bool,
        in_force: (String, Option<String>),
        now: Now,
    ) -> Option<Effect> {
        (self.status.fingerprint, self.status.previous) = in_force;
        if self.is_busy || now.monotonic_ms < self.not_before_ms {
            return None;
        }
        let effect = self.next(state, is_primary)?;
        self.is_busy = true;
        Some(effect)
    }

    fn next(&self, state: &State, is_primary: bool) -> Option<Effect> {
        let rotation = state.trust.secret_rotations().values().next_back()?;
        let has_new = self.status.fingerprint == rotation.fingerprint;
        if rotation.finished_ms.is_some() {
            // Retire only the secret that the rotation replaced, not one that an operator has added.
            let is_former = self.status.previous.as_deref() == Some(rotation.previous.as_str());
            return (has_new && is_former).then_some(Effect::Retire);
        }
        if !has_new {
            return Some(Effect::Adopt(rotation.clone()));
        }
        if rotation.adopted.binary_search(&self.node).is_err() {
            return state.members.is_member(self.node).then(|| Effect::Announce(rotation.fingerprint.clone()));
        }
        let all = state.members.iter().all(|(node, _)| rotation.adopted.binary_search(node).is_ok());
        (is_primary && all).then(|| Effect::Finish(rotation.fingerprint.clone()))
    }

    /// Handles the result of a step.
    pub fn on_done(&mut self, effect: &Effect, outcome: Result<(), PortError>, now: Now) {
        self.is_busy = false;
        match outcome {
            Ok(()) => {
                self.status.last_failure = None;
                self.status.adopted += u64::from(matches!(effect, Effect::Adopt(_)));
            }
            Err(error) => {
                self.not_before_ms = now.monotonic_ms + RETRY_MS;
                self.status.last_failure = Some(error.to_string());
            }
        }
    }

    /// The current status, which the actor publishes.
    pub fn status(&self) -> &RotationStatus {
        &self.status
    }
}

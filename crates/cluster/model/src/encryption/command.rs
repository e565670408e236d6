//! The commands that concern encryption and erasure, and the rule that applies each.

use serde::{Deserialize, Serialize};

use super::changes::change_encryption;
use super::erasure::change_erasure;
use crate::{EncryptionChange, ErasureChange, Outcome, Rejection, State};

/// A command that concerns encryption and erasure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum EncryptionCommand {
    ChangeErasure { change: ErasureChange, now_ms: u64 },
    ChangeEncryption { change: EncryptionChange, now_ms: u64 },
}

impl EncryptionCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::ChangeEncryption { change, now_ms } => change_encryption(state, change, *now_ms),
            Self::ChangeErasure { change, now_ms } => change_erasure(state, change, *now_ms),
        }
    }
}

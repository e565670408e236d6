//! The commands that concern the configuration as a whole, and the rule that applies each.

use serde::{Deserialize, Serialize};

use super::draft;
use super::staging::stage_part;
use crate::author::Origin;
use crate::{EncodedCommand, FileItem, Outcome, Rejection, State};

/// A command that concerns the configuration as a whole.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum ConfigurationCommand {
    /// Stages one part of a batch until [`crate::ConfigurationCommand::CommitBatch`]. None of its commands is applied yet.
    StageBatch {
        batch: u128,
        /// Counted from 0.
        part: u32,
        commands: Vec<EncodedCommand>,
        now_ms: u64,
    },
    /// Inside `Attributed`: applies the commands of all staged parts, or none of them.
    CommitBatch {
        batch: u128,
        parts: u32,
        /// The digest of the configuration for which the commands were planned.
        configuration: u64,
    },
    /// Inside a batch: marks it as that of a file, which takes over the changes by hand of these items.
    SettleItems { items: Vec<FileItem> },
    /// Does a little of the work of a large batch or import ahead of its commit by this author. Changes nothing that is stored.
    DraftBatch { batch: u128, parts: u32, origin: Origin, credential: String },
}

impl ConfigurationCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::StageBatch { batch, part, commands, now_ms } => stage_part(state, *batch, *part, commands, *now_ms),
            Self::DraftBatch { batch, parts, origin, credential } => {
                draft::continue_draft(state, (origin, credential.as_str()), *batch, *parts);
                Ok(Outcome::Done)
            }
            // These are only valid inside `Attributed`, which writes to the audit log.
            Self::SettleItems { .. } | Self::CommitBatch { .. } => Err(Rejection::NestedCommand),
        }
    }
}

//! The commands that concern a recovery of a running cluster, and the rule that applies each.

use serde::{Deserialize, Serialize};

use super::copied_disks::{CopiedDisks, SkippedCounter, continue_from_copies};
use super::late_changes::{restore_late_files, stage_late_contents};
use crate::{LateChanges, NodeId, Outcome, Rejection, StageLateContents, State};

/// A command that concerns a recovery of a running cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum RecoveryCommand {
    StageLateContents(StageLateContents),
    /// Makes changes of the old site `cluster` that its promoted reserve has missed. `node` may claim their events first.
    RestoreLateFiles {
        cluster: u128,
        node: NodeId,
        changes: LateChanges,
        now_ms: u64,
    },
    /// Most voters have started from copies before the Raft term `term`. A repetition changes nothing.
    ContinueFromCopies {
        term: u64,
        node: NodeId,
        lineage: u128,
        counters: Vec<SkippedCounter>,
        now_ms: u64,
    },
    SetCounter(super::CounterCorrection),
}

impl RecoveryCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::ContinueFromCopies { term, node, lineage, counters, now_ms } => {
                continue_from_copies(state, CopiedDisks { term: *term, lineage: *lineage }, *node, counters, *now_ms)
            }
            Self::SetCounter(correction) => super::counters::set_counter(state, correction),
            Self::StageLateContents(command) => stage_late_contents(state, command),
            Self::RestoreLateFiles { cluster, node, changes, now_ms } => {
                restore_late_files(state, *cluster, *node, &changes.0, *now_ms)
            }
        }
    }
}

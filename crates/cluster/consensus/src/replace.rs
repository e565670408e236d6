//! Repairs a node whose state has diverged, by replacing that state with another node's.
//!
//! This node's log is correct; only the state built from it is wrong. So the node takes the other node's state at some index, applies the
//! later entries from its own log, and swaps the result in between two apply steps. The node keeps running throughout.

use std::io;
use std::ops::RangeInclusive;

use flotilla_model::{FailureText, State};
use openraft::RaftLogReader;
use tokio::sync::watch;

use crate::log::LogReader;
use crate::machine::Machine;
use crate::payloads::PayloadStore;

/// Why the state was not replaced. The old state is still in place.
#[derive(Debug, thiserror::Error)]
pub enum ReplaceError {
    /// The entries after the new state's index have been purged.
    #[error("entries {} to {} of this node's log have been purged: use a newer state", .0.start(), .0.end())]
    Purged(RangeInclusive<u64>),
    /// An entry could not be read or applied.
    #[error("this node's log cannot be applied to the new state: {0}")]
    Log(#[from] io::Error),
    /// This node did not reach the new state's index in time.
    #[error("this node has applied the log up to {applied} and cannot reach {index}: no primary is in contact with it")]
    Behind {
        /// The index of the new state.
        index: u64,
        /// The last index that this node has applied.
        applied: u64,
    },
    #[error("this node is being stopped")]
    Shutdown,
}

/// Tracks whether the last replacement is in a snapshot. The snapshot's index does not show that, because a replacement keeps the index.
#[derive(Default)]
pub(crate) struct Replacements(watch::Sender<Progress>);

#[derive(Default)]
struct Progress {
    count: u64,
    /// The result of the first snapshot that was started after the last replacement.
    snapshot: Option<Result<(), FailureText>>,
}

impl Replacements {
    pub(crate) fn count(&self) -> u64 {
        self.0.borrow().count
    }

    pub(crate) fn count_one(&self) {
        self.0.send_modify(|progress| *progress = Progress { count: progress.count + 1, snapshot: None });
    }

    /// `count` is the number of replacements when the snapshot was started.
    pub(crate) fn note_snapshot(&self, count: u64, result: Result<(), FailureText>) {
        self.0.send_modify(|progress| {
            if progress.count == count {
                progress.snapshot.get_or_insert(result);
            }
        });
    }

    pub(crate) async fn saved(&self) -> Result<(), FailureText> {
        let mut changes = self.0.subscribe();
        let progress = changes.wait_for(|progress| progress.snapshot.is_some()).await;
        progress
            .ok()
            .and_then(|progress| progress.snapshot.clone())
            .unwrap_or_else(|| Err("the log has stopped".into()))
    }
}

/// Advances the new state to the index of the old one.
pub(crate) async fn caught_up(
    old: &Machine,
    index: u64,
    state: State,
    log: &mut LogReader,
    payloads: &PayloadStore,
) -> Result<Machine, ReplaceError> {
    let target = old.applied().map_or(0, |id| id.index);
    let mut machine = old.with_state(state);
    if index < target {
        let missing = index + 1..=target;
        let entries = log.try_get_log_entries(missing.clone()).await?;
        if entries.len() as u64 != target - index {
            return Err(ReplaceError::Purged(missing));
        }
        for entry in &entries {
            machine.apply(entry, payloads, log).map_err(io::Error::other)?;
        }
    }
    Ok(machine)
}

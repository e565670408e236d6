//! Small file contents travel inside the command that stores them, and stay in the state until their holders have written them to disk.

use super::copies::is_written_enough;
use crate::ids::{BlobId, NodeId};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;

pub(crate) fn contents_written(state: &mut State, node: NodeId, contents: &[BlobId]) -> Result<Outcome, Rejection> {
    state.members.check_may_hold_contents(node)?;
    for blob in contents {
        state.contents.note_written(*blob, node);
        carry_while_needed(state, *blob);
    }
    Ok(Outcome::Done)
}

/// Drops carried contents once enough copies are on disk in enough zones, and then removes the holders that have no copy.
pub(super) fn carry_while_needed(state: &mut State, blob: BlobId) {
    if !is_written_enough(state, blob) {
        return;
    }
    if let Some(content) = state.contents.carried().get(&blob).cloned() {
        state.contents.change_holders(blob, |holders| holders.retain(|node| !content.awaited.contains(node)));
        state.contents.carry_no_more(blob);
    }
}

//! Small file contents travel inside the command that stores them, and stay in the state until their holders have written them to disk.

use super::copies::is_written_enough;
use crate::ChangeRun;
use crate::as2::As2Change;
use crate::command::{Command, EncodedCommand};
use crate::encryption::{self, Ciphertext};
use crate::ids::{BlobId, NodeId};
use crate::outcome::{Outcome, Rejection};
use crate::queue::Payload;
use crate::runs::RunChange;
use crate::state::State;

/// The id of the contents that a command introduces, if they may be encrypted.
fn encrypted_contents(command: &Command) -> Option<BlobId> {
    match command {
        Command::Runs(ChangeRun(ChangeRun { change: RunChange::HoldResult { result, .. }, .. })) => {
            Some(result.file.blob)
        }
        Command::Runs(ChangeRun(ChangeRun { change: RunChange::As2 { change, .. }, .. })) => match &**change {
            As2Change::Sealed { envelope, .. } => Some(envelope.blob),
            _ => None,
        },
        _ => Some(command.named_contents()?.0),
    }
}

pub(crate) fn with_contents(
    state: &mut State,
    ciphertext: Option<Ciphertext>,
    carried: Option<&Payload>,
    command: &EncodedCommand,
) -> Result<Outcome, Rejection> {
    let command = command.decode().ok_or(Rejection::NestedCommand)?;
    let stored = match ciphertext {
        Some(ciphertext) => encrypted_contents(&command).map(|blob| (blob, ciphertext.length)),
        None => command.named_contents(),
    };
    let (blob, length) = stored.ok_or(Rejection::NestedCommand)?;
    if carried.is_some_and(|bytes| bytes.len() as u64 != length) {
        return Err(Rejection::NestedCommand);
    }
    if state.contents.has_contents(blob) {
        return state.dispatch(&command);
    }
    // A repeated command gets its first answer, even if the file and its key are gone by now.
    if let Some(ciphertext) = ciphertext.filter(|_| !encryption::was_committed(state, blob)) {
        state.encryption.data_key(ciphertext.key)?;
    }
    let outcome = state.dispatch(&command)?;
    if let Some(ciphertext) = ciphertext {
        state.contents.note_encrypted(blob, ciphertext);
    }
    if let Some(bytes) = carried {
        state.contents.carry(blob, bytes.clone());
    }
    Ok(outcome)
}

pub(super) fn contents_written(state: &mut State, node: NodeId, contents: &[BlobId]) -> Result<Outcome, Rejection> {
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

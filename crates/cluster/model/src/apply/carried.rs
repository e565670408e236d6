//! Small file contents travel inside the command that stores them, and stay in the state until their holders have written them to disk.

use crate::as2_outbox::As2Change;
use crate::command::{ChangeRun, Command, EncodedCommand};
use crate::data_key::Ciphertext;
use crate::ids::{BlobId, NodeId};
use crate::outcome::{Outcome, Rejection};
use crate::payload::Payload;
use crate::route_run::RunChange;
use crate::state::State;

/// The id of the contents that a command introduces, if they may be encrypted.
fn encrypted_contents(command: &Command) -> Option<BlobId> {
    match command {
        Command::ChangeRun(ChangeRun { change: RunChange::HoldResult { result, .. }, .. }) => Some(result.file.blob),
        Command::ChangeRun(ChangeRun { change: RunChange::As2 { change, .. }, .. }) => match &**change {
            As2Change::Sealed { envelope, .. } => Some(envelope.blob),
            _ => None,
        },
        _ => Some(command.named_contents()?.0),
    }
}

impl State {
    pub(super) fn with_contents(
        &mut self,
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
        if self.blobs.has_contents(blob) {
            return self.dispatch(&command);
        }
        // A repeated command gets its first answer, even if the file and its key are gone by now.
        if let Some(ciphertext) = ciphertext.filter(|_| !self.was_committed(blob)) {
            self.data_key(ciphertext.key)?;
        }
        let outcome = self.dispatch(&command)?;
        if let Some(ciphertext) = ciphertext {
            self.blobs.note_encrypted(blob, ciphertext);
        }
        if let Some(bytes) = carried {
            self.blobs.carry(blob, bytes.clone());
        }
        Ok(outcome)
    }

    pub(super) fn contents_written(&mut self, node: NodeId, contents: &[BlobId]) -> Result<Outcome, Rejection> {
        self.check_may_hold_contents(node)?;
        for blob in contents {
            self.blobs.note_written(*blob, node);
            self.carry_while_needed(*blob);
        }
        Ok(Outcome::Done)
    }

    /// Drops carried contents once enough copies are on disk in enough zones, and then removes the holders that have no copy.
    pub(super) fn carry_while_needed(&mut self, blob: BlobId) {
        if !self.is_written_enough(blob) {
            return;
        }
        if let Some(content) = self.blobs.carried().get(&blob).cloned() {
            self.blobs.change_holders(blob, |holders| holders.retain(|node| !content.awaited.contains(node)));
            self.blobs.carry_no_more(blob);
        }
    }
}

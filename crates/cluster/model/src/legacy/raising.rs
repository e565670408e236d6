//! Raises formats that are older than those of the previous release. A node reads such data, but does not run in its formats.
//!
//! The target is the previous release rather than this one, so that the remaining step is an ordinary upgrade: it waits for all members,
//! and the administrator decides when the new behaviour begins.

use crate::command::{Command, EncodedCommand};
use crate::formats::Release;
use crate::parameter_names::{FORMATS, QUOTED_KEYS_FROM};
use crate::snapshot::OUTDATED_VERSION;
use crate::state::State;
use crate::{OpenUpload, Origin, ParameterChange, PutCondition, UploadId};

/// The author of the commands. No administrator can have this name.
const AUTHOR: &str = "first start";

/// The first bytes of an encoded state: eight that identify the format, and its version.
pub type SnapshotHead = [u8; 12];

impl State {
    /// Whether the cluster exists, and must raise its formats before it does anything else.
    pub fn is_outdated(&self) -> bool {
        self.cluster().id != 0 && self.formats() < Release::PREVIOUS
    }

    /// Whether the formats were raised without an administrator's decision, and the upgrade is not finished yet.
    pub fn has_raised_formats(&self) -> bool {
        self.parameters.effective(FORMATS, None).is_some_and(|row| row.changed_by == AUTHOR)
    }

    /// Whether a snapshot that begins with `head` has a version from before the previous release.
    pub fn is_outdated_snapshot(head: SnapshotHead) -> bool {
        let [.., first, second, third, fourth] = head;
        u32::from_le_bytes([first, second, third, fourth]) <= OUTDATED_VERSION
    }

    /// The commands that raise outdated formats; usually none. Propose them as one entry, from a state that has all earlier entries.
    pub fn raising_commands(&self, now_ms: u64) -> Vec<Command> {
        let mut commands = Vec::new();
        if self.is_outdated() {
            commands.push(switch_formats(self, now_ms));
            commands.extend(mark_old_attempts(self));
        }
        if self.cluster().id != 0 && self.parameters.effective(QUOTED_KEYS_FROM, None).is_none() {
            commands.push(begin_quoting(self, now_ms));
        }
        commands
    }
}

/// The command that sets the formats. The previous release applies it identically.
fn switch_formats(state: &State, now_ms: u64) -> Command {
    let switch = state.use_formats(Release::PREVIOUS, AUTHOR, now_ms);
    // Four eyes would hold an attributed command, and no approver can log in before the formats are raised.
    // An exception in `apply` would make the previous release build another state from this entry.
    if state.approvals.policy().is_some() {
        return switch;
    }
    Command::Attributed {
        origin: Origin { who: AUTHOR.to_owned(), remote: String::new() },
        credential: "folder".to_owned(),
        command: EncodedCommand::new(&switch),
        now_ms,
    }
}

/// The commands that mark the files whose replacement was interrupted under release 0.8 or earlier. The raised formats do not recognise
/// such an upload, so without a mark its client would resume by appending to the old file.
fn mark_old_attempts(state: &State) -> Vec<Command> {
    let old = state.uploads.iter().filter(|(_, row)| row.condition == PutCondition::Any);
    let marks = old.filter_map(|((account, id), row)| {
        let replaced = state.file(account, &row.path)?.blob;
        state.shown_part(account, row.path.as_str()).filter(|shown| *shown == row)?;
        Some(Command::Uploads(OpenUpload(OpenUpload {
            account: account.clone(),
            // The row keeps its own id, because it may belong to a tus client.
            id: UploadId(!id.0),
            path: row.path.clone(),
            length: row.length,
            sha256: None,
            condition: PutCondition::Attempt(Some(replaced)),
            expires_ms: row.expires_ms,
            now_ms: row.created_ms,
        })))
    });
    // A rejected command would fail a restore, so each mark is tried in the raised formats first.
    let mut raised = state.clone();
    let formats = Release::PREVIOUS.to_string();
    crate::parameters::set_without_history(&mut raised, FORMATS, formats, AUTHOR, state.clock_ms());
    marks.filter(|mark| raised.apply(mark).is_ok()).collect()
}

/// The formats of a cluster that has never recorded any.
pub(crate) fn unrecorded_formats(state: &State) -> Release {
    // Release 0.2 switched to its formats automatically once all nodes ran it, and left this marker.
    Release::new(0, if state.parameters.effective(QUOTED_KEYS_FROM, None).is_some() { 2 } else { 1 })
}

/// The command that records the first event for which webhooks send a quoted idempotency key.
fn begin_quoting(state: &State, now_ms: u64) -> Command {
    // Finished events are never retried, so only events that are still in the state can have been sent with an unquoted key.
    let first = state.queue.events().last().map_or(0, |last| last.id.0 + 1);
    let name = QUOTED_KEYS_FROM.to_owned();
    let value = Some(first.to_string());
    // The parameter must not exist yet, so if two primaries propose this, only one succeeds.
    let change = ParameterChange { name, node: None, value, expected_version: Some(0) };
    Command::set_parameter(change, AUTHOR.to_owned(), now_ms)
}

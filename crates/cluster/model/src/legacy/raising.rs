//! Raises formats that are older than those of the previous release. A node reads such data, but does not run in its formats.
//!
//! The target is the previous release rather than this one, so that the remaining step is an ordinary upgrade: it waits for all members,
//! and the administrator decides when the new behaviour begins.

use crate::command::{Command, EncodedCommand};
use crate::formats::Release;
use crate::parameter_names::{FORMATS, QUOTED_KEYS_FROM};
use crate::state::State;
use crate::{Origin, ParameterChange};

/// The author of the commands. No administrator can have this name.
const AUTHOR: &str = "first start";
/// The snapshot version of the previous release. Earlier versions belong to earlier formats.
const PREVIOUS_SNAPSHOT_VERSION: u32 = 24;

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
        u32::from_le_bytes([first, second, third, fourth]) < PREVIOUS_SNAPSHOT_VERSION
    }

    /// The commands that raise outdated formats; usually none. Propose them as one entry, from a state that has all earlier entries.
    pub fn raising_commands(&self, now_ms: u64) -> Vec<Command> {
        let formats = self.is_outdated().then(|| Command::Attributed {
            origin: Origin { who: AUTHOR.to_owned(), remote: String::new() },
            credential: "folder".to_owned(),
            command: EncodedCommand::new(&self.use_formats(Release::PREVIOUS, AUTHOR, now_ms)),
            now_ms,
        });
        let is_unmarked = self.cluster().id != 0 && self.parameters.effective(QUOTED_KEYS_FROM, None).is_none();
        formats.into_iter().chain(is_unmarked.then(|| begin_quoting(self, now_ms))).collect()
    }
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
    let (name, value) = (QUOTED_KEYS_FROM.to_owned(), Some(first.to_string()));
    // The parameter must not exist yet, so if two primaries propose this, only one succeeds.
    let change = ParameterChange { name, node: None, value, expected_version: Some(0) };
    Command::set_parameter(change, AUTHOR.to_owned(), now_ms)
}

//! The audit log: who changed what, from where, and the previous value. `apply` writes each row together with its change, so no node ever
//! has a change without its row.

use serde::{Deserialize, Serialize};

use crate::command::{ChangeRun, Command};
use crate::ids::Sha256;
use crate::ordered_map::OrderedSet;

/// The maximum length of a text in a row, in bytes. Longer texts are truncated.
pub(crate) const TEXT_MAX_BYTES: usize = 1024;
/// The author and the credential of rows that no user requested.
pub(crate) const SYSTEM: (&str, &str) = ("system", "none");

/// The user on whose behalf a command is proposed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Origin {
    /// The administrator's name, or `local` for a user with access to a node's own folder.
    pub who: String,
    /// The address that the request came from.
    pub remote: String,
}

/// A nested command. It is kept as bytes, so that even untrusted input is decoded only one level at a time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EncodedCommand(Vec<u8>);

impl EncodedCommand {
    pub fn new(command: &Command) -> Self {
        // Encoding cannot fail: every command can be written to the log.
        Self(postcard::to_stdvec(command).unwrap_or_default())
    }

    pub fn decode(&self) -> Option<Command> {
        postcard::from_bytes(&self.0).ok()
    }
}

impl Command {
    /// The maximum size of a command in one log entry, as measured by [`Command::encoded_bytes`].
    pub const BYTES_MAX: usize = 512 << 10;

    /// The size of the command in the log.
    pub fn encoded_bytes(&self) -> usize {
        EncodedCommand::new(self).0.len()
    }

    fn inner(&self) -> Option<&EncodedCommand> {
        match self {
            Self::Attributed { command, .. }
            | Self::IfVersion { command, .. }
            | Self::Once { command, .. }
            | Self::FinishUpload { file: command, .. }
            | Self::FileStoredFor { file: command, .. }
            | Self::StoreFile { file: command, .. }
            | Self::ChangeRun(ChangeRun { change: crate::RunChange::Fetched { file: command, .. }, .. })
            | Self::WithContents { command, .. } => Some(command),
            _ => None,
        }
    }

    /// Whether this version can also decode the nested commands. A node that skipped a partly unreadable command would diverge from the
    /// others. Every version rejects deeper nesting.
    pub fn is_readable(&self) -> bool {
        let Some(inner) = self.inner() else { return true };
        inner.decode().is_some_and(|inner| inner.inner().is_none_or(|innermost| innermost.decode().is_some()))
    }
}

/// The number of an audit log row, in chronological order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct AuditId(pub u64);

impl std::fmt::Display for AuditId {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(formatter)
    }
}

/// One recorded change.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AuditRecord {
    pub id: AuditId,
    /// The log's time, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    pub origin: Origin,
    /// `noun.verb`, such as `parameter.set`.
    pub operation: String,
    /// The target of the operation: a name or an id.
    pub subject: String,
    /// The subject's previous state, without secrets; `None` if it did not exist.
    pub before: Option<String>,
    pub after: Option<String>,
    /// How the user logged in, such as `password` or `token backup`. Present in every row.
    pub credential: Option<String>,
    /// [`AuditRecord::hash`] of the previous row. `None` in the very first row.
    pub previous: Option<Sha256>,
}

impl AuditRecord {
    pub(crate) fn is_of_system(&self) -> bool {
        (self.origin.who.as_str(), self.credential.as_deref()) == (SYSTEM.0, Some(SYSTEM.1))
    }

    /// False for rows that a partner or an outsider can cause: a partner's own changes, the import of a partner from a directory, and a
    /// lockout after failed logins. Administrator names contain no spaces.
    pub(crate) fn is_of_administrator(&self) -> bool {
        match self.origin.who.split_once(' ') {
            Some(("partner", _)) => false,
            Some(("directory" | "sign-on", _)) => self.operation.starts_with("administrator."),
            _ => !self.is_of_system(),
        }
    }
}

/// The rows that determine what may be removed from the audit log. Derived from the table.
#[derive(Clone, Default)]
pub(crate) struct AuditIndex {
    pub(crate) of_administrators: OrderedSet<AuditId>,
    pub(crate) links: OrderedSet<AuditId>,
}

impl AuditIndex {
    pub(crate) fn of<'a>(rows: impl Iterator<Item = &'a AuditRecord>) -> Self {
        let mut index = Self::default();
        rows.for_each(|row| index.add(row));
        index
    }

    pub(crate) fn add(&mut self, row: &AuditRecord) {
        if row.is_of_administrator() {
            self.of_administrators.insert(row.id);
        } else if row.link().is_some() {
            self.links.insert(row.id);
        }
    }

    pub(crate) fn remove(&mut self, id: AuditId) {
        self.of_administrators.remove(&id);
        self.links.remove(&id);
    }
}

/// Truncates a text to the maximum length for a row.
pub(crate) fn shortened(text: String) -> String {
    shortened_to(text, TEXT_MAX_BYTES)
}

pub(crate) fn shortened_to(mut text: String, max_bytes: usize) -> String {
    if text.len() > max_bytes {
        let mut end = max_bytes - '…'.len_utf8();
        while !text.is_char_boundary(end) {
            end -= 1;
        }
        text.truncate(end);
        text.push('…');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::VersionedRow;

    #[test]
    fn long_texts_are_truncated_at_a_character_boundary() {
        for length in [0, 1, 600, 1023, 1024, 1025, 2000] {
            for unit in ["a", "ä", "€"] {
                let text = shortened(unit.repeat(length));
                assert!(text.len() <= TEXT_MAX_BYTES);
                assert_eq!(text.ends_with('…'), unit.len() * length > TEXT_MAX_BYTES);
            }
        }
    }

    #[test]
    fn invalid_bytes_do_not_decode_as_a_command() {
        assert_eq!(EncodedCommand(vec![255; 9]).decode(), None);
        assert_eq!(EncodedCommand(Vec::new()).decode(), None);
        let tick = Command::Tick { now_ms: 7 };
        assert_eq!(EncodedCommand::new(&tick).decode(), Some(tick));
    }

    #[test]
    fn a_command_is_unreadable_if_a_nested_command_is_unreadable() {
        let within = |command| Command::IfVersion { row: VersionedRow::Servers, expected_version: 1, command };
        let of_a_person = |command| {
            let origin = Origin { who: "ann".to_owned(), remote: String::new() };
            Command::Attributed { origin, credential: String::new(), command: EncodedCommand::new(&command), now_ms: 7 }
        };
        let (tick, unknown) = (Command::Tick { now_ms: 7 }, EncodedCommand(vec![255, 3]));
        for command in [tick.clone(), of_a_person(tick.clone()), of_a_person(within(EncodedCommand::new(&tick)))] {
            assert!(command.is_readable(), "{command:?}");
        }
        for command in [within(unknown.clone()), of_a_person(within(unknown))] {
            assert!(!command.is_readable(), "{command:?}");
        }
    }
}

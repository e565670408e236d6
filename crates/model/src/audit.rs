//! The audit log: who changed what, from where, and what it was before. Rows are written by `apply` together with the
//! change itself, so that there is none without its row, on any node.

use serde::{Deserialize, Serialize};

use crate::command::{ChangeRun, Command};
use crate::ids::Sha256;
use crate::ordered_map::OrderedSet;

/// Longest text of a row, in bytes; longer ones are cut.
pub(crate) const TEXT_MAX_BYTES: usize = 1024;
/// The author and the credential of rows that no user requested.
pub(crate) const SYSTEM: (&str, &str) = ("system", "none");

/// On whose behalf a command is proposed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Origin {
    /// Name of the administrator; `local` for who has access to a node's own folder.
    pub who: String,
    /// Address from which the request came.
    pub remote: String,
}

/// A command within another one, as bytes: what is nested is read one level at a time, whoever sent it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EncodedCommand(Vec<u8>);

impl EncodedCommand {
    pub fn new(command: &Command) -> Self {
        // A command of this program has a form in which it is written to the log.
        Self(postcard::to_stdvec(command).unwrap_or_default())
    }

    pub fn decode(&self) -> Option<Command> {
        postcard::from_bytes(&self.0).ok()
    }
}

impl Command {
    /// The largest command that one entry of the log holds, in [`Command::encoded_bytes`].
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

    /// Whether this version knows what is within it, too. A node that went past a command of which it cannot read a part would differ
    /// from the others. What is nested deeper is refused by every version.
    pub fn is_readable(&self) -> bool {
        let Some(inner) = self.inner() else { return true };
        inner.decode().is_some_and(|inner| inner.inner().is_none_or(|innermost| innermost.decode().is_some()))
    }
}

/// Number of a row of the audit log, in order of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct AuditId(pub u64);

impl std::fmt::Display for AuditId {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(formatter)
    }
}

/// One change that someone made.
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
    /// How the subject stood before; `None`: it was not there. Without secrets.
    pub before: Option<String>,
    pub after: Option<String>,
    /// How the person has logged in: `password`, `token backup`. Every row has it.
    pub credential: Option<String>,
    /// [`AuditRecord::hash`] of the row before. `None` in the first row of all.
    pub previous: Option<Sha256>,
}

impl AuditRecord {
    pub(crate) fn is_of_system(&self) -> bool {
        (self.origin.who.as_str(), self.credential.as_deref()) == (SYSTEM.0, Some(SYSTEM.1))
    }

    /// False for rows that a partner or a stranger can cause: a partner's own changes, a partner's arrival from a directory, and the lock
    /// after failed logins. Names of administrators contain no space.
    pub(crate) fn is_of_administrator(&self) -> bool {
        match self.origin.who.split_once(' ') {
            Some(("partner", _)) => false,
            Some(("directory" | "sign-on", _)) => self.operation.starts_with("administrator."),
            _ => !self.is_of_system(),
        }
    }
}

/// The rows that decide what may leave the audit log. Derived from the table.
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

/// Cuts a text to what a row may hold.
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
    fn long_texts_are_cut_between_characters() {
        for length in [0, 1, 600, 1023, 1024, 1025, 2000] {
            for unit in ["a", "ä", "€"] {
                let text = shortened(unit.repeat(length));
                assert!(text.len() <= TEXT_MAX_BYTES);
                assert_eq!(text.ends_with('…'), unit.len() * length > TEXT_MAX_BYTES);
            }
        }
    }

    #[test]
    fn bytes_that_are_no_command_are_none() {
        assert_eq!(EncodedCommand(vec![255; 9]).decode(), None);
        assert_eq!(EncodedCommand(Vec::new()).decode(), None);
        let tick = Command::Tick { now_ms: 7 };
        assert_eq!(EncodedCommand::new(&tick).decode(), Some(tick));
    }

    #[test]
    fn a_command_is_readable_with_all_that_is_within_it() {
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

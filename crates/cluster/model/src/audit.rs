//! The audit log: who changed what, from where, and the previous value. `apply` writes each row together with its change, so no node ever
//! has a change without its row.

use serde::{Deserialize, Serialize};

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
}

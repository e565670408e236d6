//! The audit log: who changed or read what, and from where. `apply` writes each row together with its change, so no node ever
//! has a change without its row.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::author::Origin;
use crate::change::ChangeDescription;
use crate::ids::{AuditId, Sha256};
use crate::legacy::OptionWith;
use crate::ordered_map::OrderedSet;

/// A row counts once more against `Audit.maxRecords` for each this many bytes, so the limit also bounds the log's memory.
const ROW_BYTES: usize = 8 << 10;
/// The author and the credential of rows that no user requested.
pub(crate) const SYSTEM: (&str, &str) = ("system", "none");

/// One recorded change, or a read of partners' data.
#[derive(Clone, Debug, PartialEq, Eq)]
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
    /// One description, or one for each subject of a request for approval. Empty in rows that change nothing, and up to release 0.9.
    pub changes: Vec<ChangeDescription>,
}

/// The field order defines the format. A row without descriptions has the bytes of release 0.9.
impl Serialize for AuditRecord {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { id, at_ms, origin, operation, subject, before, after, credential, previous, changes } = self;
        let last = match previous {
            _ if !changes.is_empty() => OptionWith::With(*previous, changes),
            Some(hash) => OptionWith::Some(*hash),
            None => OptionWith::None,
        };
        (id, at_ms, origin, operation, subject, before, after, credential, last).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for AuditRecord {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (id, at_ms, origin, operation, subject, before, after, credential, last) =
            Deserialize::deserialize(deserializer)?;
        let (previous, changes) = match last {
            OptionWith::None => (None, Vec::new()),
            OptionWith::Some(hash) => (Some(hash), Vec::new()),
            OptionWith::With(previous, changes) => (previous, changes),
        };
        Ok(Self { id, at_ms, origin, operation, subject, before, after, credential, previous, changes })
    }
}

/// A row without descriptions has the digest of release 0.9.
impl Hash for AuditRecord {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { id, at_ms, origin, operation, subject, before, after, credential, previous, changes } = self;
        (id, at_ms, origin, operation, subject, before, after, credential, previous).hash(hasher);
        changes.iter().for_each(|change| change.hash(hasher));
    }
}

impl AuditRecord {
    /// The operation of the rows that record reads of partners' data.
    pub const READ: &str = "data.read";
    /// Part of the subject of a read of the audit log itself.
    pub const EXPORT_OF_THE_LOG: &str = "an export of the audit log";

    /// The number of rows that this one counts as beyond itself. A row of release 0.9 is too short to count more than once.
    fn extra_rows(&self) -> u64 {
        let texts = [Some(&self.subject), self.before.as_ref(), self.after.as_ref()];
        let bytes =
            texts.into_iter().flatten().map(String::len).chain(self.changes.iter().map(ChangeDescription::bytes));
        (bytes.sum::<usize>() / ROW_BYTES) as u64
    }

    pub(crate) fn is_of_system(&self) -> bool {
        (self.origin.who.as_str(), self.credential.as_deref()) == (SYSTEM.0, Some(SYSTEM.1))
    }

    /// False for rows that a partner or an outsider can cause: a partner's own changes, the import of a partner from a directory, and a
    /// lockout after failed logins. Also false for reads, which the lowest role can cause. Administrator names contain no spaces.
    pub(crate) fn is_of_administrator(&self) -> bool {
        match self.origin.who.split_once(' ') {
            _ if self.operation == Self::READ => false,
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
    /// The sum of [`AuditRecord::extra_rows`] over all rows, and over those of administrators.
    pub(crate) extra_rows: u64,
    pub(crate) extra_rows_of_administrators: u64,
}

impl AuditIndex {
    pub(crate) fn of<'a>(rows: impl Iterator<Item = &'a AuditRecord>) -> Self {
        let mut index = Self::default();
        rows.for_each(|row| index.add(row));
        index
    }

    pub(crate) fn add(&mut self, row: &AuditRecord) {
        self.extra_rows += row.extra_rows();
        if row.is_of_administrator() {
            self.of_administrators.insert(row.id);
            self.extra_rows_of_administrators += row.extra_rows();
        } else if row.link().is_some() {
            self.links.insert(row.id);
        }
    }

    pub(crate) fn remove(&mut self, row: &AuditRecord) {
        self.extra_rows -= row.extra_rows();
        if row.is_of_administrator() {
            self.extra_rows_of_administrators -= row.extra_rows();
        }
        self.of_administrators.remove(&row.id);
        self.links.remove(&row.id);
    }
}

//! The audit log's hash chain. Each row carries the hash of the previous row, so altering, inserting or removing a row in the middle
//! invalidates all later ones. The chain does not detect removal of the newest rows or regeneration of the whole log; to guard against
//! those, store the latest hash elsewhere.
//!
//! Old partner rows are removed before old administrator rows, which leaves gaps. A [`Link`] row follows each run of partner rows and
//! refers to the row before that run, so the chain stays intact across the gap.

use ring::digest::{Context, SHA256};

use crate::audit::{AuditId, AuditRecord, Origin, SYSTEM};
use crate::ids::Sha256;

/// Prefixed to the hashed data, so that a row cannot be mistaken for anything else.
const LABEL: &[u8] = b"flotilla audit v1";
/// The texts in a link row. They are part of the format.
const LINK_OPERATION: &str = "audit.link";
const LINK_SUBJECT: &str = "row ";
const LINK_REMOVED: &str = "partners' rows removed up to row ";

/// The contents of a link row, which allows the rows between its anchor and itself to be removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Link {
    /// The newest earlier row that is kept, and its hash.
    pub(crate) anchor: (AuditId, Sha256),
    /// The last row of the newest gap when the link was written, or 0. A gap is valid only if a later link records it.
    pub(crate) removed_until: AuditId,
}

impl Link {
    /// Builds the link's row. It is not yet part of the chain.
    pub(crate) fn row(self) -> AuditRecord {
        AuditRecord {
            id: AuditId(0),
            at_ms: 0,
            origin: Origin { who: SYSTEM.0.to_owned(), remote: String::new() },
            operation: LINK_OPERATION.to_owned(),
            subject: format!("{LINK_SUBJECT}{}", self.anchor.0),
            before: Some(self.anchor.1.to_string()),
            after: (self.removed_until.0 > 0).then(|| format!("{LINK_REMOVED}{}", self.removed_until)),
            credential: Some(SYSTEM.1.to_owned()),
            previous: None,
        }
    }
}

impl AuditRecord {
    pub(crate) fn link(&self) -> Option<Link> {
        if self.operation != LINK_OPERATION || !self.is_of_system() {
            return None;
        }
        let id = |text: &str, prefix: &str| text.strip_prefix(prefix)?.parse().ok().map(AuditId);
        let anchor = (id(&self.subject, LINK_SUBJECT)?, Sha256::parse(self.before.as_deref()?)?);
        let removed_until = self.after.as_deref().map_or(Some(AuditId(0)), |text| id(text, LINK_REMOVED))?;
        Some(Link { anchor, removed_until })
    }

    /// SHA-256 over the label and the fields, in the order of [`AuditRecord`], with numbers as decimal text. Each field is preceded by its
    /// length (8 bytes, big-endian), and an absent field has a length of all ones, so the encoding is unambiguous. Part of the format.
    pub fn hash(&self) -> Sha256 {
        let (id, at_ms) = (self.id.0.to_string(), self.at_ms.to_string());
        let parts: [Option<&[u8]>; 11] = [
            Some(LABEL),
            Some(id.as_bytes()),
            Some(at_ms.as_bytes()),
            Some(self.origin.who.as_bytes()),
            Some(self.origin.remote.as_bytes()),
            Some(self.operation.as_bytes()),
            Some(self.subject.as_bytes()),
            self.before.as_deref().map(str::as_bytes),
            self.after.as_deref().map(str::as_bytes),
            self.credential.as_deref().map(str::as_bytes),
            self.previous.as_ref().map(|hash| hash.0.as_slice()),
        ];
        let mut context = Context::new(&SHA256);
        for part in parts {
            let length = part.map_or(u64::MAX, |bytes| bytes.len() as u64);
            context.update(&length.to_be_bytes());
            context.update(part.unwrap_or_default());
        }
        let mut hash = Sha256([0; 32]);
        hash.0.copy_from_slice(context.finish().as_ref());
        hash
    }
}

/// Where and how the chain is broken.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChainError {
    #[error("row {after} is followed by row {id}: rows were removed, inserted or reordered")]
    Order { id: AuditId, after: AuditId },
    #[error("row {id} does not match the hash recorded in row {next}: it was altered")]
    Altered { id: AuditId, next: AuditId },
    #[error("row {id} has no hash of its predecessor: it was altered")]
    Unlinked { id: AuditId },
    #[error("the rows before row {id} are missing, and no later row records their removal: they were deleted")]
    Unrecorded { id: AuditId },
}

/// Verifies a chain, starting from its oldest row.
#[derive(Clone, Debug, Default)]
pub struct ChainCheck {
    last: Option<(AuditId, Sha256)>,
    rows: u64,
    removed_rows: u64,
    /// The row after the newest gap, until a link records that gap.
    unrecorded: Option<AuditId>,
}

impl ChainCheck {
    /// Checks the next row against the previous one. Call [`ChainCheck::finish`] after the last row.
    pub fn follow(&mut self, row: &AuditRecord) -> Result<(), ChainError> {
        let link = row.link();
        if let Some((after, hash)) = self.last {
            let named = match (row.id.0.checked_sub(after.0), link) {
                (Some(1), _) => row.previous.ok_or(ChainError::Unlinked { id: row.id })?,
                (Some(distance @ 2..), Some(Link { anchor, .. })) if anchor.0 == after => {
                    self.removed_rows += distance - 1;
                    self.unrecorded = Some(row.id);
                    anchor.1
                }
                _ => return Err(ChainError::Order { id: row.id, after }),
            };
            if named != hash {
                return Err(ChainError::Altered { id: after, next: row.id });
            }
        }
        self.unrecorded.take_if(|behind| link.is_some_and(|link| link.removed_until.0 >= behind.0 - 1));
        self.last = Some((row.id, row.hash()));
        self.rows += 1;
        Ok(())
    }

    /// Checks that every gap was caused by the log's own retention.
    pub fn finish(&self) -> Result<(), ChainError> {
        self.unrecorded.map_or(Ok(()), |id| Err(ChainError::Unrecorded { id }))
    }

    /// The number of partner rows that were removed from between the checked rows.
    pub fn removed_rows(&self) -> u64 {
        self.removed_rows
    }

    /// The newest row, and its hash.
    pub fn last(&self) -> Option<(AuditId, Sha256)> {
        self.last
    }

    pub fn rows(&self) -> u64 {
        self.rows
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(id: u64, previous: Option<Sha256>) -> AuditRecord {
        AuditRecord {
            id: AuditId(id),
            at_ms: 1_000,
            origin: Origin { who: "ada".to_owned(), remote: "192.0.2.7".to_owned() },
            operation: "parameter.set".to_owned(),
            subject: "x".to_owned(),
            before: None,
            after: Some("1".to_owned()),
            credential: Some("password".to_owned()),
            previous,
        }
    }

    fn chain(ids: std::ops::Range<u64>) -> Vec<AuditRecord> {
        let mut rows: Vec<AuditRecord> = Vec::new();
        for id in ids {
            let previous = rows.last().map(AuditRecord::hash).or_else(|| (id > 1).then_some(Sha256([9; 32])));
            rows.push(row(id, previous));
        }
        rows
    }

    fn checked(rows: &[AuditRecord]) -> Result<ChainCheck, ChainError> {
        let mut check = ChainCheck::default();
        rows.iter().try_for_each(|row| check.follow(row)).map(|()| check)
    }

    #[test]
    fn the_hash_of_a_row_never_changes() {
        // Computed by a separate program from the documentation of `hash`.
        let expected = "faf95ecf28e39d09e932101579be29fcc2f97fa6c7ce707c6a40df14c94ef733";
        assert_eq!(row(7, Some(Sha256([1; 32]))).hash().to_string(), expected);
    }

    #[test]
    fn verification_can_start_at_any_row() {
        let rows = chain(1..9);
        let check = checked(&rows).unwrap();
        assert_eq!(check.rows(), 8);
        assert_eq!(check.last(), rows.last().map(|row| (row.id, row.hash())));
        checked(&rows[3..]).unwrap();
        checked(&[]).unwrap();
    }

    #[test]
    fn any_change_to_a_row_breaks_the_chain() {
        type Change = fn(&mut AuditRecord);
        let changes: [Change; 8] = [
            |row| row.at_ms += 1,
            |row| row.origin.who.push('x'),
            |row| row.origin.remote.clear(),
            |row| row.operation.push('x'),
            |row| row.subject.push('x'),
            |row| row.before = Some(String::new()),
            |row| row.after = None,
            |row| row.credential = None,
        ];
        for (number, change) in changes.into_iter().enumerate() {
            let mut rows = chain(1..9);
            change(&mut rows[4]);
            let error = checked(&rows).unwrap_err();
            assert_eq!(error, ChainError::Altered { id: AuditId(5), next: AuditId(6) }, "change {number}");
        }
    }

    #[test]
    fn every_kind_of_broken_chain_is_reported() {
        let mut rows = chain(1..9);
        rows.remove(4);
        assert_eq!(checked(&rows).unwrap_err(), ChainError::Order { id: AuditId(6), after: AuditId(4) });
        let mut rows = chain(1..9);
        rows.swap(2, 3);
        assert_eq!(checked(&rows).unwrap_err(), ChainError::Order { id: AuditId(4), after: AuditId(2) });
        let mut rows = chain(1..9);
        rows[4].previous = None;
        assert_eq!(checked(&rows).unwrap_err(), ChainError::Unlinked { id: AuditId(5) });
    }
}

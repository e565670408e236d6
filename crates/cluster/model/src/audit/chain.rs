//! The audit log's hash chain. Each row carries the hash of the previous row, so altering, inserting or removing a row in the middle
//! invalidates all later ones. The chain does not detect removal of the newest rows or regeneration of the whole log; to guard against
//! those, store the latest hash elsewhere.
//!
//! Old partner rows are removed before old administrator rows, which leaves gaps. A [`Link`] row follows each run of partner rows and
//! refers to the row before that run, so the chain stays intact across the gap.

use ring::digest::{Context, SHA256};

use super::record::{AuditRecord, SYSTEM};
use crate::author::Origin;
use crate::ids::{AuditId, Sha256};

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
            changes: Vec::new(),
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
    /// length (8 bytes, big-endian), and an absent field has a length of all ones, so the encoding is unambiguous. The parts of the
    /// descriptions follow in the same way, so a row without any has the hash of release 0.9. Part of the format.
    pub fn hash(&self) -> Sha256 {
        let id = self.id.0.to_string();
        let at_ms = self.at_ms.to_string();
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
        let mut add = |part: Option<&[u8]>| {
            let length = part.map_or(u64::MAX, |bytes| bytes.len() as u64);
            context.update(&length.to_be_bytes());
            context.update(part.unwrap_or_default());
        };
        parts.into_iter().for_each(&mut add);
        for change in &self.changes {
            change.for_each_part(|part| add(part.map(str::as_bytes)));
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
    /// The last row of the newest gap, or 0.
    missing_until: u64,
    /// The last row whose removal a link records, or 0.
    recorded_until: u64,
    is_last_signed: bool,
    /// The number of times that the chain began again after a signed row.
    restarts: u64,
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
                    self.missing_until = row.id.0 - 1;
                    anchor.1
                }
                // An earlier export can end within a run that the log has removed since. Only a signature of their own proves those rows.
                (Some(distance @ 2..), Some(Link { anchor, .. })) if anchor.0 < after && self.is_last_signed => {
                    self.removed_rows += distance - 1;
                    self.missing_until = row.id.0 - 1;
                    self.restarts += 1;
                    hash
                }
                _ => return Err(ChainError::Order { id: row.id, after }),
            };
            if named != hash {
                return Err(ChainError::Altered { id: after, next: row.id });
            }
        }
        // A link cannot excuse rows that come after it.
        let recorded = link.map_or(0, |link| link.removed_until.0.min(row.id.0));
        self.recorded_until = self.recorded_until.max(recorded);
        self.last = Some((row.id, row.hash()));
        self.rows += 1;
        self.is_last_signed = false;
        Ok(())
    }

    /// Declares that the caller has verified a signature of the last row.
    pub fn note_signature(&mut self) {
        self.is_last_signed = true;
    }

    /// Increases at each row whose predecessors only their own signature covers. The caller must then trust that signature's key too.
    pub fn restarts(&self) -> u64 {
        self.restarts
    }

    /// Checks that every gap was caused by the log's own retention.
    pub fn finish(&self) -> Result<(), ChainError> {
        let is_recorded = self.missing_until <= self.recorded_until;
        is_recorded.then_some(()).ok_or(ChainError::Unrecorded { id: AuditId(self.missing_until + 1) })
    }

    /// The last row of the newest gap so far, or 0.
    pub fn missing_until(&self) -> u64 {
        self.missing_until
    }

    /// The last row whose removal the links so far record, or 0. Anybody can append a link, so only the value at a signed row is proof.
    pub fn recorded_until(&self) -> u64 {
        self.recorded_until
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
            changes: Vec::new(),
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

    fn described() -> AuditRecord {
        use crate::{AffectedPartners, ChangeDescription, ChangeEffect, FieldChange, FieldChangeKind};
        let field = "steps[0].site".to_owned();
        let step = Some("send".to_owned());
        let new = Some("bank".to_owned());
        let change = ChangeDescription {
            subject: "route".to_owned(),
            effect: ChangeEffect::Change,
            fields: vec![FieldChange { field, kind: FieldChangeKind::Value, step, old: None, new }],
            partners: AffectedPartners {
                count: 2,
                accounts: vec!["ann".to_owned(), "bob".to_owned()],
                groups: vec!["banks".to_owned()],
            },
        };
        AuditRecord { changes: vec![change], ..row(7, Some(Sha256([1; 32]))) }
    }

    #[test]
    fn the_hash_and_the_bytes_of_a_description_never_change() {
        // Computed by a separate program from the manual.
        assert_eq!(described().hash().to_string(), "2de53ef65b03d1c76199d2bffb4d8af88f95641677d41c358eb48ccc8ea62ab8");
        let start = b"\x07\xe8\x07\x03ada\x09192.0.2.7\x0dparameter.set\x01x\x00\x01\x011\x01\x08password";
        let change = b"\x01\x05route\x01\x01\x0dsteps[0].site\x00\x01\x04send\x00\x01\x04bank\x02\x02\x03ann\x03bob\x01\x05banks";
        let bytes = [&start[..], &[2, 1], &[1; 32], change].concat();
        assert_eq!(postcard::to_vec(&described()).unwrap(), bytes);
        assert_eq!(postcard::from_bytes::<AuditRecord>(&bytes).unwrap(), described());
        let plain = postcard::to_vec(&row(7, Some(Sha256([1; 32])))).unwrap();
        assert_eq!(plain, [&start[..], &[1], &[1; 32]].concat());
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
        let changes: [Change; 9] = [
            |row| row.changes = described().changes,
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

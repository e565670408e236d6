//! The few rows of the transfer log that need attention, so that a scrape, the doctor and the overview need not read the whole log.

use super::Transfers;
use super::transfer::Transfer;
use super::undelivered::UndeliveredKind;
use crate::ids::TransferId;
use crate::ordered_map::OrderedSet;

/// Derived from the rows, and not stored.
#[derive(Clone, Default)]
pub(crate) struct NotableTransfers {
    failed: OrderedSet<TransferId>,
    waiting: OrderedSet<TransferId>,
}

impl NotableTransfers {
    pub(super) fn of<'a>(rows: impl Iterator<Item = &'a Transfer>) -> Self {
        let mut notable = Self::default();
        rows.for_each(|row| notable.note(row.id, Some(row)));
        notable
    }

    fn note(&mut self, id: TransferId, row: Option<&Transfer>) {
        let has_failed = row.is_some_and(|row| row.standing().state.is_failure());
        for (set, belongs) in [(&mut self.failed, has_failed), (&mut self.waiting, row.is_some_and(may_wait))] {
            // Each change copies a part of the set, which the readers' states share.
            match (set.contains(&id), belongs) {
                (false, true) => set.insert(id),
                (true, false) => set.remove(&id),
                _ => false,
            };
        }
    }
}

/// A row that has come from a lost site may be of a release without marks.
fn may_wait(row: &Transfer) -> bool {
    matches!(row.marked_as(), Some(UndeliveredKind::NoRoute | UndeliveredKind::TemporaryName))
        || row.awaits_trigger()
        || row.steps.iter().any(|report| report.kind == RESTORE_KIND)
}

impl Transfers {
    /// Call this after a row was added or removed, or its standing or mark has changed.
    pub(crate) fn index_notable(&mut self, id: TransferId) {
        self.notable.note(id, self.rows.get(&id));
    }

    /// The rows that have failed or have an unknown outcome, oldest first.
    pub fn failed(&self) -> impl DoubleEndedIterator<Item = &Transfer> {
        self.notable.failed.iter().filter_map(|id| self.rows.get(id))
    }

    /// The rows whose files may wait for a route, a name or a trigger file, oldest first.
    pub fn possibly_waiting(&self) -> impl DoubleEndedIterator<Item = &Transfer> {
        self.notable.waiting.iter().filter_map(|id| self.rows.get(id))
    }
}

/// The kind of the entry among a transfer's steps that marks its restore.
pub const RESTORE_KIND: &str = "restore";

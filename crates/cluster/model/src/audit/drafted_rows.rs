//! The audit rows of a batch's draft. They join a copy of the log in steps of their own, so another row in the log repeats only these steps.

use std::sync::Arc;

use super::Audit;
use super::record::AuditRecord;
use super::retention::add_audit_row;
use crate::ids::AuditId;
use crate::ordered_map::OrderedMap;
use crate::{FeedFact, State, tracking};

const ROWS_PER_STEP: usize = 1000;

#[derive(Clone, Default)]
pub(crate) struct DraftedRows {
    /// By position, from 0.
    rows: OrderedMap<usize, Arc<AuditRecord>>,
    /// The log that `log` continues. `None` before the first step.
    base: Option<Audit>,
    log: Audit,
    /// The number of rows that have joined `log`.
    chained: usize,
    time_ms: u64,
}

impl DraftedRows {
    /// Moves the rows out of a draft's state, and drops their entries in its feed.
    pub(crate) fn take_from(&mut self, draft: &mut State) {
        let audit = std::mem::take(&mut draft.audit);
        for row in audit.rows.iter().filter_map(|(id, _)| audit.rows.shared(id)) {
            self.rows.insert(self.rows.len(), Arc::clone(row));
        }
        draft.tracking = tracking::Tracking::default();
    }

    fn continues(&self, audit: &Audit) -> bool {
        let Audit { rows, keys, signatures, shortenings, index: _ } = audit;
        self.base.as_ref().is_some_and(|base| {
            rows.has_rows_of(&base.rows)
                && keys.has_rows_of(&base.keys)
                && signatures.has_rows_of(&base.signatures)
                && shortenings.has_rows_of(&base.shortenings)
        })
    }

    pub(crate) fn chained(&self) -> usize {
        self.chained
    }

    pub(crate) fn are_chained_to(&self, audit: &Audit) -> bool {
        self.chained == self.rows.len() && self.continues(audit)
    }

    /// The time of the chained rows: that of the draft, or of their predecessor if it is later.
    pub(crate) fn time_ms(&self) -> u64 {
        self.time_ms
    }

    pub(crate) fn chain_some(&mut self, audit: &Audit, draft: &State) {
        if !self.continues(audit) {
            self.base = Some(audit.clone());
            self.log = audit.clone();
            self.chained = 0;
            self.time_ms = draft.clock_ms().max(audit.last().map_or(0, |(_, row)| row.at_ms));
        }
        let mut scratch = State { audit: std::mem::take(&mut self.log), ..draft.clone() };
        scratch.header.clock_ms = self.time_ms;
        let rows = self.rows.clone();
        for (position, row) in rows.range(self.chained..).take(ROWS_PER_STEP) {
            add_audit_row(&mut scratch, AuditRecord::clone(row));
            // The two forms differ only in what the log sets, so one of them is enough in memory.
            if let Some(added) = scratch.audit.last().and_then(|(id, _)| scratch.audit.shared(id)) {
                self.rows.insert(*position, Arc::clone(added));
            }
            self.chained += 1;
        }
        self.log = scratch.audit;
    }

    /// Replaces the state's log, to which the rows must be chained.
    pub(crate) fn publish(&self, state: &mut State) {
        let first = AuditId(state.audit.last().map_or(1, |(id, _)| id.0 + 1));
        state.audit = self.log.clone();
        for row in self.log.range(first..).filter_map(|(id, _)| self.log.shared(id)) {
            tracking::add_to_feed(state, FeedFact::Audit(Arc::clone(row)));
        }
    }
}

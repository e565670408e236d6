//! Adds and removes audit log rows. The log is bounded, and neither a partner's row nor a read displaces an administrator's row.
//!
//! Reads count as partners' rows here. These rows are removed in runs. Each run ends with a [`Link`], which keeps the hash chain intact once the run is gone.

use super::Audit;
use super::chain::Link;
use super::evidence_changes::count_removed_audit_row;
use super::record::AuditRecord;
use crate::ids::AuditId;
use crate::parameter_names::AUDIT_WHEN_FULL;
use crate::state::State;
use crate::{Feature, legacy, tracking};

/// The maximum number of rows that one command removes for each of the two removal reasons. If the limit is lowered, the log shrinks over
/// several commands.
const REMOVED_MAX: usize = 1000;
/// The maximum number of partner rows between two links.
const RUN_ROWS_MAX: u64 = 100;

impl Audit {
    /// The number that `Audit.maxRecords` limits. A long row counts as several.
    pub fn counted_rows(&self) -> u64 {
        self.rows.len() as u64 + self.index.extra_rows
    }

    /// The newest row that is a link or belongs to an administrator.
    fn row_before_open_run(&self) -> Option<&AuditRecord> {
        let index = &self.index;
        self.rows.get(index.links.iter().next_back().max(index.of_administrators.iter().next_back())?)
    }

    /// The number of partner rows at the end of the log.
    fn open_run_rows(&self) -> u64 {
        match (self.row_before_open_run(), self.rows.last()) {
            (Some(before), Some((newest, _))) => newest.0 - before.id.0,
            _ => self.rows.len() as u64,
        }
    }
}

/// Appends a row, setting its number, time and predecessor.
pub(super) fn add_audit_row(state: &mut State, row: AuditRecord) {
    // The newest row is always kept, because numbering continues from it.
    let limit = state.parameters.audit_rows_max().max(1);
    let protects = legacy::has_limits(state);
    let run_rows = (limit / 4).clamp(1, RUN_ROWS_MAX);
    if protects && state.audit.open_run_rows() >= if row.is_of_administrator() { 1 } else { run_rows } {
        end_run(state, limit, run_rows);
    }
    append_audit_row(state, row);
    for _ in 0..REMOVED_MAX {
        let Some((&oldest, _)) = state.audit.first() else { break };
        let protected = &state.audit.index.of_administrators;
        let protected_rows = protected.len() as u64 + state.audit.index.extra_rows_of_administrators;
        let is_exempt = protects && protected.contains(&oldest) && (protected_rows <= limit || keeps_all_rows(state));
        if is_exempt || state.audit.len() == 1 || state.audit.counted_rows() <= limit {
            break;
        }
        remove_audit_row(state, oldest);
    }
}

fn append_audit_row(state: &mut State, row: AuditRecord) {
    let last = state.audit.rows.last().map(|(_, row)| row);
    let id = AuditId(last.map_or(1, |row| row.id.0 + 1));
    let row = AuditRecord { id, at_ms: state.header.clock_ms, previous: last.map(AuditRecord::hash), ..row };
    state.audit.index.add(&row);
    state.audit.rows.insert(id, row);
    if let Some(row) = state.audit.rows.shared(&id).cloned() {
        tracking::add_to_feed(state, crate::FeedFact::Audit(row));
    }
}

pub(super) fn remove_audit_row(state: &mut State, id: AuditId) {
    if let Some(row) = state.audit.rows.remove(&id) {
        count_removed_audit_row(state, &row);
        state.audit.index.remove(&row);
    }
}

/// Removes old runs, and writes the link that records their removal.
fn end_run(state: &mut State, limit: u64, run_rows: u64) {
    let Some((_, newest)) = state.audit.last() else { return };
    // An earlier release may have left a run that is too long to remove in one command. Such a run is trimmed from the front of the
    // log instead.
    let before =
        state.audit.row_before_open_run().filter(|_| state.audit.open_run_rows() <= RUN_ROWS_MAX).unwrap_or(newest);
    let anchor = before.link().map_or_else(|| (before.id, before.hash()), |link| link.anchor);
    // Keep the newer half of the log complete, and make room for the next run.
    let removed_until =
        remove_old_runs(state, newest.id.0.saturating_sub(limit / 2), limit.saturating_sub(run_rows + 1));
    append_audit_row(state, Link { anchor, removed_until }.row());
}

/// Removes runs that end before `until`, oldest first, while the log has more than `rows_max` rows. Returns the end of the newest gap.
fn remove_old_runs(state: &mut State, until: u64, rows_max: u64) -> AuditId {
    let link_at = |copy: &State, id: &AuditId| copy.audit.get(id)?.link();
    let newest_link = state.audit.index.links.iter().next_back().and_then(|id| link_at(state, id));
    let mut removed_until = newest_link.map_or(0, |link| link.removed_until.0);
    let mut removed = 0;
    while removed < REMOVED_MAX && state.audit.counted_rows() > rows_max {
        let next = state.audit.index.links.range(AuditId(removed_until + 2)..).next().filter(|id| id.0 <= until);
        let Some((end, link)) = next.and_then(|id| Some((*id, link_at(state, id)?))) else { break };
        let run: Vec<_> = state.audit.range(AuditId(link.anchor.0.0 + 1)..end).map(|(id, _)| *id).collect();
        removed += run.len().max(1);
        run.into_iter().for_each(|id| remove_audit_row(state, id));
        removed_until = end.0 - 1;
    }
    AuditId(removed_until)
}

pub(crate) fn keeps_all_rows(state: &State) -> bool {
    let refuses = state.parameters.effective(AUDIT_WHEN_FULL, None).is_some_and(|row| row.value == "refuse");
    (refuses || state.approvals.policy().is_some()) && state.formats().has(Feature::StaffPermits)
}

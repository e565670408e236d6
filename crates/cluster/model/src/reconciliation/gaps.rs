//! The reasons why the records of a period may be incomplete.

use std::collections::BTreeMap;
use std::fmt;

use super::fact::FactKind;
use super::plans::{LaterRuns, lack_of_route};
use super::reconciler::ReconciliationScope;
use crate::backlog::Job;
use crate::formats::Feature;
use crate::history::{self, RecordFlaw, StartCause, Stream};
use crate::ids::TransferId;
use crate::state::State;
use crate::transfers::{self, Transfer, TransferNote, Undelivered};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordGap {
    pub kind: RecordGapKind,
    pub from_ms: u64,
    pub until_ms: u64,
    /// The number of affected records, if it is known.
    pub records: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordGapKind {
    NotEnded,
    /// Facts of the period have not reached their rows yet.
    Pending,
    Unreadable,
    Lost,
    Expired,
    Erased,
    HistoryOff,
    Recovery,
    Unrecorded,
    Truncated,
    Revised,
    /// The log's time is in doubt, so facts may have the date of another day.
    Clock,
}

impl From<RecordFlaw> for RecordGapKind {
    fn from(flaw: RecordFlaw) -> Self {
        match flaw {
            RecordFlaw::Lost => Self::Lost,
            RecordFlaw::Expired => Self::Expired,
            RecordFlaw::Erased => Self::Erased,
            RecordFlaw::Revised => Self::Revised,
        }
    }
}

impl RecordGapKind {
    /// The name in JSON and CSV.
    pub fn name(self) -> &'static str {
        match self {
            Self::NotEnded => "not-ended",
            Self::Pending => "pending",
            Self::Unreadable => "unreadable",
            Self::Lost => "lost",
            Self::Expired => "expired",
            Self::Erased => "erased",
            Self::HistoryOff => "history-off",
            Self::Recovery => "recovery",
            Self::Unrecorded => "unrecorded",
            Self::Truncated => "truncated",
            Self::Revised => "revised",
            Self::Clock => "clock",
        }
    }
}

impl RecordGap {
    fn new(kind: RecordGapKind, from_ms: u64, until_ms: u64) -> Self {
        Self { kind, from_ms, until_ms, records: None }
    }

    /// The gap for those of the [`old_stored_files`] whose records are gone. Nothing shows that they were delivered.
    pub fn of_old_files(scope: &ReconciliationScope, count: u64) -> Option<Self> {
        let gap = Self::new(RecordGapKind::Unrecorded, scope.since_ms, scope.until_ms);
        (count > 0).then_some(Self { records: Some(count), ..gap })
    }

    pub fn of_row(kind: RecordGapKind, from_ms: u64, until_ms: u64) -> Self {
        Self { kind, from_ms, until_ms, records: Some(1) }
    }
}

impl fmt::Display for RecordGap {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self.kind {
            RecordGapKind::NotEnded => "The period has not ended.",
            RecordGapKind::Pending => "Some records of the period are still being written. Try again in a minute.",
            RecordGapKind::Unreadable => "A part of the history cannot be read.",
            RecordGapKind::Lost => "Records of the period, or of files open in it, were lost or given up.",
            RecordGapKind::Expired => "Records of the period, or of files open in it, have expired.",
            RecordGapKind::Erased => "Records of the period, or of files open in it, were erased.",
            RecordGapKind::HistoryOff => "The transfer log has dropped records while the cluster had no history.",
            RecordGapKind::Recovery => "A recovery may have lost records of the period. Compare with the receivers.",
            RecordGapKind::Unrecorded => "Some files arrived before the cluster recorded all deliveries.",
            RecordGapKind::Truncated => "A file has too many deliveries to record, or the period too many currencies.",
            RecordGapKind::Clock => "The cluster's time may be wrong, so files may be counted on another day.",
            RecordGapKind::Revised => {
                "Late files or a corrected clock have changed the period. An earlier report may differ."
            }
        })
    }
}

/// The gaps that the state knows of without reading a segment.
pub fn record_gaps(state: &State, scope: &ReconciliationScope, now_ms: u64) -> Vec<RecordGap> {
    use RecordGapKind as Kind;
    let mut gaps = Vec::new();
    if scope.until_ms > now_ms {
        gaps.push(RecordGap::new(Kind::NotEnded, now_ms, scope.until_ms));
    }
    gaps.extend(oldest_pending_ms(state, scope).map(|at_ms| RecordGap::new(Kind::Pending, at_ms, scope.until_ms)));
    gaps.extend(state.clock_doubted_since_ms().map(|at_ms| RecordGap::new(Kind::Clock, at_ms, scope.until_ms)));
    if let Some(start) = history::coverage_start(state, Stream::Transfers) {
        let kind = if start.cause == StartCause::Retention { Kind::Expired } else { Kind::HistoryOff };
        // Without a history, a dropped row may still be open.
        let last_ms = if state.history.is_begun() { start.since_ms.saturating_sub(1) } else { scope.until_ms };
        gaps.push(RecordGap::new(kind, 0, last_ms));
    }
    for lost in state.history.losses(Stream::Transfers) {
        let records = scope.accounts.is_none().then_some(lost.records);
        gaps.push(RecordGap { records, ..RecordGap::new(Kind::Lost, lost.oldest_ms, lost.newest_ms) });
    }
    for (account, erasure) in state.history.erasures().iter() {
        let first_ms = scope.first_ms_of(account).filter(|first_ms| *first_ms <= erasure.until_ms);
        gaps.extend(first_ms.map(|first_ms| RecordGap::new(Kind::Erased, first_ms, erasure.until_ms)));
    }
    for (flaw, account, period) in state.history.flawed_periods() {
        if account.is_none_or(|account| scope.first_ms_of(account).is_some_and(|first_ms| first_ms <= period.last_ms)) {
            gaps.push(RecordGap::new(flaw.into(), period.first_ms, period.last_ms));
        }
    }
    for (from_ms, until_ms) in crate::recovery::restore_gaps_ms(state) {
        gaps.push(RecordGap::new(Kind::Recovery, from_ms, until_ms));
    }
    if !state.formats().has(Feature::BalancedDays) || has_old_open_file(state, scope) {
        gaps.push(RecordGap::new(Kind::Unrecorded, 0, scope.until_ms));
    }
    gaps.retain(|gap| gap.from_ms < scope.until_ms && gap.until_ms >= scope.since_ms);
    for gap in &mut gaps {
        gap.from_ms = gap.from_ms.max(scope.since_ms);
        gap.until_ms = gap.until_ms.min(scope.until_ms);
    }
    gaps
}

/// One gap for each reason why a scan has not found the records of these open transfers.
pub fn gaps_of_missing(
    state: &State,
    scope: &ReconciliationScope,
    missing: impl Iterator<Item = TransferId>,
) -> Vec<RecordGap> {
    let mut gaps: BTreeMap<RecordGapKind, RecordGap> = BTreeMap::new();
    for entry in missing.filter_map(|id| state.history.open_transfers().get(&id)) {
        let kind = RecordGapKind::from(entry.flaw(state));
        let from_ms = entry.stored_ms.max(scope.since_ms);
        let gap = gaps.entry(kind).or_insert_with(|| RecordGap::new(kind, from_ms, scope.until_ms));
        gap.from_ms = gap.from_ms.min(from_ms);
        *gap.records.get_or_insert(0) += 1;
    }
    gaps.into_values().collect()
}

/// Whether a file from before the facts is a dead letter, or waits for a route or a schedule. Its row alone reads as ended.
fn has_old_open_file(state: &State, scope: &ReconciliationScope) -> bool {
    let rows = state.transfers.values().chain(transfers::waiting_transfers(state).values());
    let old = rows.filter(|row| row.facts().first().is_none_or(|fact| fact.kind != FactKind::Received));
    old.filter(|row| scope.includes(row))
        .any(|row| row.event.is_some_and(|event| state.queue.events().contains(&event)) || waits_in_folder(state, row))
}

/// The files from before the upgrade that may still wait, although their rows have left the state. Only their records can tell.
pub fn old_stored_files(state: &State, scope: &ReconciliationScope) -> Vec<TransferId> {
    let upgrade = state.parameters.effective(crate::parameter_names::FORMATS, None);
    let upgraded_ms = upgrade.map_or(0, |row| row.changed_ms);
    let crowded: Vec<_> = transfers::accounts_with_too_many_waiting_files(state).collect();
    let mut found = Vec::new();
    for row in state.partners.accounts().values().filter(|row| scope.first_ms_of(&row.name).is_some()) {
        let later = LaterRuns::of(state, &row.name);
        // The state keeps the rows of files without a route, unless their account has too many.
        let is_crowded = crowded.contains(&&row.name);
        if later.is_empty() && !is_crowded {
            continue;
        }
        for (_, path, file) in state.files.files_after(Some(&row.name), None) {
            let is_old = file.arrived_ms <= upgraded_ms && state.transfer(file.transfer).is_none();
            // Imported files and the results of steps may never have had a record.
            let had_record = file.transfer.recorded() != TransferId(0);
            let is_relevant = is_old && had_record && file.arrived_ms < scope.until_ms;
            if is_relevant && (is_crowded || !later.awaiting(&[path]).is_empty()) {
                found.push(file.transfer);
            }
        }
    }
    found
}

/// The gap that the newest record of one of the [`old_stored_files`] causes.
pub fn gap_of_old_row(state: &State, scope: &ReconciliationScope, row: &Transfer) -> Option<RecordGap> {
    let is_old = row.facts().first().is_none_or(|fact| fact.kind != FactKind::Received);
    (is_old && scope.includes(row) && waits_in_folder(state, row))
        .then(|| RecordGap::new(RecordGapKind::Unrecorded, scope.since_ms, scope.until_ms))
}

fn waits_in_folder(state: &State, row: &Transfer) -> bool {
    let is_awaited = matches!(row.mark(), Some(Undelivered::AwaitsRun { .. }))
        && !LaterRuns::of(state, &row.account).awaiting(std::slice::from_ref(&row.path)).is_empty();
    (is_awaited || lack_of_route(row, row.mark()).is_some()) && state.has_live_contents(row.blob)
}

fn oldest_pending_ms(state: &State, scope: &ReconciliationScope) -> Option<u64> {
    let mut notes: Vec<_> = state.history.waiting_notes().collect();
    for job in state.backlog.jobs().values() {
        if let Job::Notes(addressed) = job {
            notes.extend(addressed.iter().flat_map(|(files, note)| files.iter().map(move |file| (*file, note))));
        }
    }
    let times = notes.into_iter().filter_map(|(file, note)| match note {
        TransferNote::Fact(fact) if state.transfer(file).is_none_or(|row| scope.includes(row)) => Some(fact.at_ms),
        _ => None,
    });
    times.min()
}

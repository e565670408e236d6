//! Changes to transfers that may have left the log. `apply` cannot read a segment, so such a change waits until the primary has supplied
//! the row. The row then returns to the log, where the usual rules make the change, count it and report it to the feed.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{HistoryTables, Stream, unwritten_max};
use crate::files::{self, Receiver};
use crate::ids::{EventId, NodeId, TransferId, WorkerId};
use crate::names::{AccountName, FilePath};
use crate::outcome::{Outcome, Rejection};
use crate::runs::FileFault;
use crate::state::State;
use crate::step_report::StepReport;
use crate::tracking::{self, TransferChange};
use crate::transfers::{self, KnownName, MarkChange, NameBound, OwnRunChange, Transfer, TransferNote, TransferState};

/// The most transfers in one command.
pub const AMENDED_MAX: usize = 128;
/// The most changes that wait for one transfer. A command that has applied this many takes no further transfer.
const APPLIED_MAX: usize = 4096;

/// Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Amendment {
    Note(TransferNote),
    Name {
        name: KnownName,
        is_of_partner: bool,
    },
    Reports {
        worker: (NodeId, WorkerId),
        reports: Vec<StepReport>,
    },
    Receiver(Receiver),
    OwnRun {
        event: EventId,
        change: OwnRunChange,
    },
    Quarantined {
        reason: String,
        counted: u32,
    },
    /// `failure` is set if the file was deleted, and no event records that.
    LeftQuarantine {
        failure: Option<String>,
    },
    Mark(MarkChange),
    Fault(Option<FileFault>),
    /// A partner has renamed the file. Only the row tells whether the file still waits for a route.
    Renamed {
        account: AccountName,
        from: FilePath,
        to: FilePath,
    },
}

impl Amendment {
    /// The row must be in the log.
    fn apply(self, state: &mut State, id: TransferId) {
        match self {
            Self::Note(note) => transfers::take_note(state, id, &note),
            Self::Name { name, is_of_partner } => {
                let bound = if is_of_partner { NameBound::OF_PARTNERS } else { NameBound::OF_STEPS };
                state.transfers.change(id, |row| row.add_names(&[name], bound));
            }
            Self::Reports { worker, reports } => transfers::report_to_transfer(state, id, worker, &reports),
            Self::Receiver(receiver) => {
                state.transfers.change(id, |row| row.add_receiver(&receiver));
            }
            Self::OwnRun { change, .. } => change.apply(state, id),
            Self::Quarantined { reason, counted } => {
                state.transfers.change(id, |row| {
                    row.failure = Some(reason);
                    row.notes.change(|notes| notes.quarantined += counted);
                });
                tracking::track(state, id, TransferChange::Quarantined);
            }
            Self::LeftQuarantine { failure } => {
                let before = state.transfers.shown_state(id);
                state.transfers.change(id, |row| {
                    row.notes.change(|notes| notes.quarantined = notes.quarantined.saturating_sub(1));
                    if row.state == TransferState::Processed {
                        row.state = if failure.is_some() { TransferState::FailedSubtransmission } else { row.state };
                        row.failure = failure;
                    }
                });
                transfers::track_if_changed(state, id, before);
            }
            Self::Mark(change) => change.apply(state, id),
            Self::Fault(fault) => transfers::keep_fault(state, id, fault),
            Self::Renamed { account, from, to } => files::route_renamed(state, id, &account, &from, &to),
        }
    }
}

impl HistoryTables {
    /// The first transfer after this one that has a waiting change.
    pub fn next_amended(&self, after: TransferId) -> Option<TransferId> {
        self.amendments.range((TransferId(after.0.checked_add(1)?), 0)..).next().map(|((id, _), _)| *id)
    }

    /// Whether changes to this transfer wait for its row.
    pub fn is_amended(&self, id: TransferId) -> bool {
        self.amendments_of(id).next().is_some()
    }

    /// The notes of runs that wait for their rows.
    pub(crate) fn waiting_notes(&self) -> impl Iterator<Item = (TransferId, &TransferNote)> {
        self.amendments.iter().filter_map(|((id, _), amendment)| match amendment {
            Amendment::Note(note) => Some((*id, note)),
            _ => None,
        })
    }

    fn amendments_of(&self, id: TransferId) -> impl DoubleEndedIterator<Item = (&(TransferId, u64), &Amendment)> {
        self.amendments.range((id, 0)..=(id, u64::MAX))
    }

    /// Call this before a resubmission, so that the file does not take a route twice.
    pub(crate) fn forget_renames(&mut self, id: TransferId) {
        let renames = self.amendments_of(id).filter(|(_, one)| matches!(one, Amendment::Renamed { .. }));
        for key in renames.map(|(key, _)| *key).collect::<Vec<_>>() {
            self.amendments.remove(&key);
        }
    }
}

/// Changes a transfer, wherever its row is.
pub(crate) fn amend(state: &mut State, id: TransferId, amendment: Amendment) {
    // Without a history, nothing would bring the change to a row that is kept apart.
    if !state.history.is_begun() && crate::legacy::has_gate(state) {
        transfers::return_to_log(state, id);
    }
    if state.transfers.contains(&id) { amendment.apply(state, id) } else { amend_later(state, id, || amendment) }
}

/// Queues a change to a transfer that is not in the log.
pub(crate) fn amend_later(state: &mut State, id: TransferId, amendment: impl FnOnce() -> Amendment) {
    if !state.history.is_begun() || id.recorded() == TransferId::default() {
        return;
    }
    // Only the row knows the transfer's time.
    let limit = unwritten_max(state, Stream::Transfers);
    let oldest_ms = state.header.cluster.created_ms;
    let newest_ms = state.header.clock_ms;
    let history = &mut state.history;
    let number = history.amendments_of(id).next_back().map_or(1, |(key, _)| key.1 + 1);
    let oldest = history.amendments_of(id).next().map_or(number, |(key, _)| key.1);
    history.amendments.insert((id, number), amendment());
    // The oldest change is given up, because the newest ones decide the transfer's state.
    if history.amendments.len() as u64 > limit || number - oldest >= APPLIED_MAX as u64 {
        history.amendments.remove(&(id, oldest));
        history.note_overflow(Stream::Transfers, history.stream_head(Stream::Transfers).last, oldest_ms, newest_ms);
    }
}

/// Makes the waiting changes of a transfer that has returned to the log, or drops them if it has not.
pub(crate) fn apply_amendments(state: &mut State, id: TransferId) {
    let keys: Vec<_> = state.history.amendments_of(id).map(|(key, _)| *key).collect();
    for key in keys {
        let amendment = state.history.amendments.remove(&key).map(Arc::unwrap_or_clone);
        if let Some(Amendment::Note(TransferNote::Fact(fact))) = &amendment
            && !state.transfers.contains(&id)
        {
            super::open_transfers::note_dropped_fact(state, id, fact);
        }
        match amendment.zip(state.transfers.get(&id)) {
            // Another run has replaced that one.
            Some((Amendment::OwnRun { event, .. }, row)) if row.event != Some(event) => {}
            Some((amendment, _)) => amendment.apply(state, id),
            None => {}
        }
    }
}

/// Puts the newest version of a transfer back into the log, with its waiting changes. `recorded` is its version in the segments.
pub(crate) fn recall(state: &mut State, id: TransferId, recorded: Option<&Transfer>) {
    transfers::return_to_log(state, id);
    let may_return =
        |row: &&Transfer| !state.transfers.contains(&id) && !state.history.is_erased_at(&row.account, row.stored_ms);
    if let Some(row) = state.history.unwritten_transfer(id).or(recorded).filter(may_return).cloned() {
        if row.brought_contents() {
            state.contents.forget_omitted(row.blob);
        }
        state.transfers.add(row);
        state.transfers.index_transfer(id);
    }
    apply_amendments(state, id);
}

/// `rows` are the newest versions in the segments up to `written`. The changes to a transfer that has no row anywhere are dropped.
pub(super) fn amend_transfers(
    state: &mut State,
    written: u64,
    rows: &[(TransferId, Option<Arc<Transfer>>)],
) -> Result<Outcome, Rejection> {
    let are_own = rows.iter().all(|(id, row)| row.as_ref().is_none_or(|row| row.id == *id));
    if written != state.history.written(Stream::Transfers) || rows.len() > AMENDED_MAX || !are_own {
        return Err(Rejection::ConditionFailed);
    }
    let waiting = state.history.amendments.len();
    for (id, recorded) in rows {
        if state.history.is_amended(*id) && waiting < state.history.amendments.len() + APPLIED_MAX {
            recall(state, *id, recorded.as_deref());
            transfers::prune(state);
        }
    }
    Ok(Outcome::Done)
}

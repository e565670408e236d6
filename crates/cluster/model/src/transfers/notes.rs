//! Changes that a run makes to the transfers of its files. A large run's changes go to the backlog, which preserves their order.

use serde::{Deserialize, Serialize};

use super::Transfers;
use super::file_names::{DeliveryId, KnownName, NameBound};
use super::status::OtherRun;
use super::transfer::{Transfer, TransferState};
use super::undelivered::Undelivered;
use crate::backlog::{self, Job};
use crate::history::{self, Amendment};
use crate::ids::{EventId, TransferId};
use crate::names::AccountName;
use crate::state::State;
use crate::tracking::{self, TransferChange};

/// The number of notes per job. Each command that works on a job hashes the whole job.
const NOTES_PER_JOB: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum TransferNote {
    /// Without a `change`, the feed gets an entry only if the transfer's standing changes.
    Run {
        run: OtherRun,
        change: Option<TransferChange>,
    },
    /// The run has succeeded. This also clears the records of earlier failed runs of the same route.
    Completed {
        event: EventId,
        route: (AccountName, String),
    },
    Names(Vec<KnownName>),
    Sent {
        delivery: DeliveryId,
        at_ms: u64,
    },
    /// The run starts again with steps that leave out a delivery.
    Skipped {
        event: EventId,
        mark: Undelivered,
    },
    /// A run is held, or a person has decided about it.
    Hold(Box<crate::Hold>),
    Fact(Box<crate::reconciliation::Fact>),
}

/// A note, and the transfers that it applies to.
pub(crate) type AddressedNote = (Vec<TransferId>, TransferNote);

impl Transfers {
    /// The state and failure of a transfer, for [`track_if_changed`].
    pub(crate) fn shown_state(&self, id: TransferId) -> Option<(TransferState, Option<String>)> {
        let standing = self.rows.get(&id)?.standing();
        Some((standing.state, standing.failure.map(str::to_owned)))
    }
}

/// Whether reports or notes are waiting in the backlog. Later ones must not overtake them.
pub fn has_waiting_notes(state: &State) -> bool {
    state.backlog.jobs().values().any(|job| matches!(job, Job::Report { .. } | Job::Notes(_)))
}

pub(crate) fn send_notes(state: &mut State, mut notes: Vec<AddressedNote>) {
    notes.retain(|(transfers, _)| !transfers.is_empty());
    let rows: usize = notes.iter().map(|(transfers, _)| transfers.len()).sum();
    if rows > state.limits.counted_at_once || has_waiting_notes(state) {
        // A job's notes are processed from last to first.
        notes.iter_mut().for_each(|(transfers, _)| transfers.reverse());
        for part in notes.chunks(NOTES_PER_JOB) {
            backlog::queue_job(state, Job::Notes(part.iter().rev().cloned().collect()));
        }
        return;
    }
    for (transfers, note) in notes {
        transfers.into_iter().for_each(|transfer| take_note(state, transfer, &note));
    }
}

/// Processes up to `items` items of a job, and returns the remainder.
pub(crate) fn work_on_notes(state: &mut State, mut notes: Vec<AddressedNote>, items: &mut usize) -> Option<Job> {
    while *items > 0 {
        let (transfers, note) = notes.last_mut()?;
        if let Some(transfer) = transfers.pop() {
            take_note(state, transfer, note);
            if matches!(note, TransferNote::Fact(fact) if fact.ends_wait()) {
                crate::reconciliation::mark_if_missed(state, transfer);
            }
            *items = items.saturating_sub(4);
        }
        notes.pop_if(|(transfers, _)| transfers.is_empty());
    }
    (!notes.is_empty()).then_some(Job::Notes(notes))
}

impl TransferNote {
    /// Returns the change that the feed gets, if the note names one.
    fn apply_to(&self, row: &mut Transfer) -> Option<TransferChange> {
        match self {
            TransferNote::Run { run, change } => {
                row.notes.change(|notes| notes.set_run(run));
                change.clone()
            }
            TransferNote::Completed { event, route } => {
                let is_settled = |run: &OtherRun| run.event == *event || (run.is_over && run.route == *route);
                row.notes.change(|notes| {
                    notes.supersede_deliveries(is_settled);
                    notes.runs.retain(|run| run.delivery().is_some() || !is_settled(run));
                });
                None
            }
            TransferNote::Skipped { event, mark } => {
                row.mark_as_skipped_by(*event, mark);
                None
            }
            TransferNote::Hold(hold) => {
                row.note_hold(hold);
                None
            }
            TransferNote::Fact(fact) => {
                row.add_fact(fact);
                None
            }
            TransferNote::Names(names) => {
                row.add_names(names, NameBound::OF_STEPS);
                None
            }
            TransferNote::Sent { delivery, at_ms } => {
                let sent = row.notes.change(|notes| notes.note_sent(*delivery, *at_ms));
                sent.map(|file| TransferChange::Sent(Box::new(file)))
            }
        }
    }
}

pub(crate) fn take_note(state: &mut State, id: TransferId, note: &TransferNote) {
    let before = state.transfers.shown_state(id);
    let Some(change) = state.transfers.change(id, |row| note.apply_to(row)) else {
        return history::amend_later(state, id, || Amendment::Note(note.clone()));
    };
    state.transfers.index_transfer(id);
    match change {
        Some(change) => tracking::track(state, id, change),
        None => track_if_changed(state, id, before),
    }
}

pub(crate) fn track_if_changed(state: &mut State, id: TransferId, before: Option<(TransferState, Option<String>)>) {
    if let Some((shown, _)) = state.transfers.shown_state(id).filter(|after| Some(after) != before.as_ref()) {
        tracking::track(state, id, TransferChange::leading_to(shown));
    }
}

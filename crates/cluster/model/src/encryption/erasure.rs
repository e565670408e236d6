//! Erasure: removing the bytes of deleted contents and dropped event data from the files of all nodes.
//!
//! The state only numbers the requests and records who has finished which. Each node does the work on its own disk.
//!
//! To erase from code, propose [`Command::erase`], read [`Erasure::number`] from [`Encryption::erasure`](crate::Encryption::erasure) once it is applied, and wait until
//! [`Encryption::is_erased`](crate::Encryption::is_erased) returns true for that number. The journal keeps the data of ended events; [`ErasureChange::DropHistory`] drops it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Encryption;
use crate::command::Command;
use crate::ids::{BlobId, EventId, NodeId};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::text::shortened;
use crate::{ChangeErasure, legacy, queue};

/// The most journal entries that one command drops.
const DROPPED_MAX: usize = 65_536;

/// The latest request, and the progress of all requests. A request covers everything that earlier ones cover.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Erasure {
    /// The latest request, counted from 1; 0 if there has been none.
    pub number: u64,
    pub requested_ms: u64,
    /// The latest request that does not wait for running downloads of deleted objects.
    pub urgent: u64,
    /// The latest request that all members and the object stores have finished.
    pub finished: u64,
    pub finished_ms: u64,
    /// Since when a request has been unfinished.
    pub waiting_since_ms: Option<u64>,
    /// The first deletion after the latest request.
    pub deleted_ms: Option<u64>,
    /// The latest request whose objects are deleted.
    pub objects: u64,
    pub nodes: BTreeMap<NodeId, NodeErasure>,
}

/// One member's progress.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct NodeErasure {
    /// The latest request that the member has finished.
    pub finished: u64,
    /// Why the member cannot finish a later request yet.
    pub obstacle: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErasureChange {
    /// Asks for the erasure of everything that has been deleted so far.
    Request { is_urgent: bool },
    /// A member has finished the request, or has met an obstacle.
    Report { number: u64, node: NodeId, obstacle: Option<String> },
    /// The objects of the contents that the request covers are deleted.
    ObjectsDeleted { number: u64 },
    /// Drops the oldest journal entries up to this event. One command may not drop them all; repeat it while
    /// [`has_history_until`] returns true.
    DropHistory { until: EventId },
}

impl Erasure {
    pub fn is_finished(&self) -> bool {
        self.finished == self.number
    }

    /// The latest request that the member has finished, or that was finished before it joined.
    pub fn finished_by(&self, node: NodeId) -> u64 {
        self.nodes.get(&node).map_or(0, |row| row.finished).max(self.finished)
    }
}

impl Command {
    /// Requests an erasure. Objects in buckets are deleted after their usual delay, which protects running downloads.
    pub fn erase(now_ms: u64) -> Self {
        Self::Encryption(ChangeErasure { change: ErasureChange::Request { is_urgent: false }, now_ms })
    }
}

impl Encryption {
    pub fn erasure(&self) -> Erasure {
        self.erasures.get(&()).cloned().unwrap_or_default()
    }

    /// Whether all members and the object stores have finished the request with this number.
    pub fn is_erased(&self, number: u64) -> bool {
        self.erasures.get(&()).map_or(0, |row| row.finished) >= number
    }
}

/// Whether the journal has an entry of this event or of an earlier one.
pub fn has_history_until(state: &State, until: EventId) -> bool {
    state.queue.journal().iter().next().is_some_and(|entry| entry.id <= until)
}

/// Whether the transfer log proves that the upload of these contents was committed. No command can introduce them again.
pub fn was_committed(state: &State, blob: BlobId) -> bool {
    state.transfers.committed_as(blob).is_some()
}

pub(super) fn change_erasure(state: &mut State, change: &ErasureChange, now_ms: u64) -> Result<Outcome, Rejection> {
    let mut row = state.encryption.erasure();
    match change {
        ErasureChange::Report { number, .. } | ErasureChange::ObjectsDeleted { number } if *number > row.number => {
            return Err(Rejection::ConditionFailed);
        }
        ErasureChange::Report { number, node, obstacle } => {
            state.members.check_member(*node)?;
            let own = row.nodes.entry(*node).or_default();
            if *number > own.finished {
                own.obstacle = obstacle.clone().map(shortened);
                own.finished = if obstacle.is_some() { own.finished } else { *number };
            }
        }
        ErasureChange::ObjectsDeleted { number } => row.objects = row.objects.max(*number),
        ErasureChange::Request { is_urgent } => {
            state.advance_clock(now_ms);
            row.number += 1;
            row.requested_ms = state.header.clock_ms;
            row.deleted_ms = None;
            row.waiting_since_ms.get_or_insert(row.requested_ms);
            if *is_urgent {
                row.urgent = row.number;
            }
        }
        ErasureChange::DropHistory { until } => {
            drop_history(state, *until);
            return Ok(Outcome::Done);
        }
    }
    state.advance_clock(now_ms);
    state.encryption.erasures.insert((), row);
    settle_erasure(state);
    Ok(Outcome::Done)
}

fn drop_history(state: &mut State, until: EventId) {
    let count = state.queue.journal().iter().take(DROPPED_MAX).take_while(|entry| entry.id <= until).count();
    if queue::drop_journal_entries(state, count) {
        note_deletion(state);
    }
}

/// Records the requests that everybody has finished. The removal of a member can finish a request too.
pub(crate) fn settle_erasure(state: &mut State) {
    let Some(row) = state.encryption.erasures.get(&()).filter(|row| !row.is_finished()) else { return };
    let finished = state.members.iter().map(|(node, _)| row.finished_by(*node)).fold(row.objects, u64::min);
    if finished <= row.finished {
        return;
    }
    let clock_ms = state.header.clock_ms;
    let members = &state.members;
    state.encryption.erasures.update(&(), |row| {
        row.finished = finished;
        row.finished_ms = clock_ms;
        row.waiting_since_ms = (finished < row.number).then_some(row.requested_ms);
        row.nodes.retain(|node, _| members.contains(node));
    });
}

/// Drops a reference to contents. The last one deletes them.
pub(crate) fn release_now(state: &mut State, blob: BlobId) {
    crate::reconciliation::note_last_reference(state, blob);
    let before = state.contents.len();
    state.contents.release(blob);
    crate::file_archive::note_release(state, blob);
    if state.contents.len() < before {
        note_deletion(state);
    }
}

/// An event's data leaves the state with the event if the journal has already dropped its entry.
pub(crate) fn note_end_of_data(state: &mut State, event: EventId) {
    if event <= state.header.journal_lost {
        note_deletion(state);
    }
}

/// Starts the period within which the next erasure is due.
pub(crate) fn note_deletion(state: &mut State) {
    let is_noted = state.encryption.erasures.get(&()).is_some_and(|row| row.deleted_ms.is_some());
    if !is_noted && legacy::has_full_records(state) {
        state
            .encryption
            .erasures
            .insert((), Erasure { deleted_ms: Some(state.header.clock_ms), ..state.encryption.erasure() });
    }
}

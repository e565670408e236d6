//! Erasure: removing the bytes of deleted contents and dropped event data from the files of all nodes.
//!
//! The state only numbers the requests and records who has finished which. Each node does the work on its own disk.
//!
//! To erase from code, propose [`Command::erase`], read [`Erasure::number`] from [`State::erasure`] once it is applied, and wait until
//! [`State::is_erased`] returns true for that number. The journal keeps the data of ended events; [`ErasureChange::DropHistory`] drops it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::audit::shortened;
use crate::command::Command;
use crate::ids::{BlobId, EventId, NodeId};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;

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
    /// [`State::has_history_until`] returns true.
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
        Self::ChangeErasure { change: ErasureChange::Request { is_urgent: false }, now_ms }
    }
}

impl State {
    pub fn erasure(&self) -> Erasure {
        self.erasure.get(&()).cloned().unwrap_or_default()
    }

    /// Whether all members and the object stores have finished the request with this number.
    pub fn is_erased(&self, number: u64) -> bool {
        self.erasure.get(&()).map_or(0, |row| row.finished) >= number
    }

    /// Whether the journal has an entry of this event or of an earlier one.
    pub fn has_history_until(&self, until: EventId) -> bool {
        self.journal.iter().next().is_some_and(|entry| entry.id <= until)
    }

    /// Whether the transfer log proves that the upload of these contents was committed. No command can introduce them again.
    pub fn was_committed(&self, blob: BlobId) -> bool {
        self.transfer_of_blob.contains(&blob)
    }

    pub(crate) fn change_erasure(&mut self, change: &ErasureChange, now_ms: u64) -> Result<Outcome, Rejection> {
        let mut row = self.erasure();
        match change {
            ErasureChange::Report { number, .. } | ErasureChange::ObjectsDeleted { number } if *number > row.number => {
                return Err(Rejection::ConditionFailed);
            }
            ErasureChange::Report { number, node, obstacle } => {
                self.check_member(*node)?;
                let own = row.nodes.entry(*node).or_default();
                if *number > own.finished {
                    own.obstacle = obstacle.clone().map(shortened);
                    own.finished = if obstacle.is_some() { own.finished } else { *number };
                }
            }
            ErasureChange::ObjectsDeleted { number } => row.objects = row.objects.max(*number),
            ErasureChange::Request { is_urgent } => {
                self.advance_clock(now_ms);
                (row.number, row.requested_ms, row.deleted_ms) = (row.number + 1, self.header.clock_ms, None);
                row.waiting_since_ms.get_or_insert(row.requested_ms);
                if *is_urgent {
                    row.urgent = row.number;
                }
            }
            ErasureChange::DropHistory { until } => {
                self.drop_history(*until);
                return Ok(Outcome::Done);
            }
        }
        self.advance_clock(now_ms);
        self.erasure.insert((), row);
        self.settle_erasure();
        Ok(Outcome::Done)
    }

    fn drop_history(&mut self, until: EventId) {
        let count = self.journal.iter().take(DROPPED_MAX).take_while(|entry| entry.id <= until).count();
        if let Some(lost) = self.journal.trim(0, 0, count) {
            self.header.journal_lost = lost;
            self.note_deletion();
        }
    }

    /// Records the requests that everybody has finished. The removal of a member can finish a request too.
    pub(crate) fn settle_erasure(&mut self) {
        let Some(row) = self.erasure.get(&()).filter(|row| !row.is_finished()) else { return };
        let finished = self.members.iter().map(|(node, _)| row.finished_by(*node)).fold(row.objects, u64::min);
        if finished <= row.finished {
            return;
        }
        let (clock_ms, members) = (self.header.clock_ms, &self.members);
        self.erasure.update(&(), |row| {
            (row.finished, row.finished_ms) = (finished, clock_ms);
            row.waiting_since_ms = (finished < row.number).then_some(row.requested_ms);
            row.nodes.retain(|node, _| members.contains(node));
        });
    }

    /// Drops a reference to contents. The last one deletes them.
    pub(crate) fn release_now(&mut self, blob: BlobId) {
        let before = self.blobs.len();
        self.blobs.release(blob);
        if self.blobs.len() < before {
            self.note_deletion();
        }
    }

    /// An event's data leaves the state with the event if the journal has already dropped its entry.
    pub(crate) fn note_end_of_data(&mut self, event: EventId) {
        if event <= self.header.journal_lost {
            self.note_deletion();
        }
    }

    /// Starts the period within which the next erasure is due.
    pub(crate) fn note_deletion(&mut self) {
        let is_noted = self.erasure.get(&()).is_some_and(|row| row.deleted_ms.is_some());
        if !is_noted && self.has_full_records() {
            self.erasure.insert((), Erasure { deleted_ms: Some(self.header.clock_ms), ..self.erasure() });
        }
    }
}

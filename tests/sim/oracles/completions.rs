//! An event is completed at most once, and only by the worker that holds its lease.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{Command, EventId};
use parking_lot::Mutex;

#[derive(Default)]
pub(crate) struct Completions {
    completed: Mutex<BTreeSet<EventId>>,
    /// The last result of each event, with its attempt.
    pub(crate) reports: Mutex<BTreeMap<EventId, (u32, Command)>>,
}

impl Completions {
    /// Records that a worker's result was accepted.
    pub(crate) fn counted(&self, event: EventId) -> Result<(), String> {
        if self.completed.lock().insert(event) { Ok(()) } else { Err(format!("event {event} was completed twice")) }
    }
}

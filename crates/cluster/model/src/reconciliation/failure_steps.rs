//! Records the deliveries of the steps after `on-failure` beyond their arrivals. No plan names those steps, and their run may end or be
//! corrected while they have sent only some parts of a file.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::fact::{Affected, ClosureKind, FactKind};
use super::plans::present_transfers;
use super::recording::{is_recording, record};
use crate::ids::EventId;
use crate::queue::EventRecord;
use crate::runs::DeliveryState;
use crate::state::State;
use crate::transfers;

/// The failure steps that a correction of the route has kept. Stored by position.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct KeptFailureSteps {
    pub(super) run: EventId,
    /// The former index of each step, and its present one.
    pub(super) steps: Vec<(u32, u32)>,
}

impl KeptFailureSteps {
    pub(super) fn present_index(&self, former: u32) -> Option<u32> {
        self.steps.iter().find(|(step, _)| *step == former).map(|(_, present)| *present)
    }
}

/// Call this before the run gets its new plan.
pub(crate) fn note_kept_failure_steps(state: &mut State, event: &EventRecord, steps: Vec<(u32, u32)>) {
    if is_recording(state) {
        let fact = FactKind::FailureStepsKept(Box::new(KeptFailureSteps { run: event.id, steps }));
        record(state, vec![(transfers::transfers_of_run(state, event), fact)]);
    }
}

/// Ends the step's delivery of the files that have no part left. A row does not list all parts of a large archive.
pub(crate) fn note_sent_by_failure_step(state: &mut State, event: &EventRecord, step: u32, is_finished: bool) {
    if !is_recording(state) {
        return;
    }
    let mut files = BTreeSet::from_iter(present_transfers(state, event));
    if !is_finished {
        let known = state.runs.deliveries(event.id, step);
        let count = state.runs.files().get(&event.id).map_or(1, Vec::len) as u32;
        for position in (0..count).filter(|position| known.state_of(*position) != DeliveryState::Delivered) {
            for file in transfers::carried_at(state, event, position) {
                files.remove(&file);
            }
        }
    }
    let affected = Affected::Steps { run: event.id, first: step, last: step, destination: None };
    record(state, vec![(Vec::from_iter(files), FactKind::ended(affected, ClosureKind::Completed, "", Vec::new()))]);
}

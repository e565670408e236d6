//! The steps that a former cluster may have run, and that are unsafe to repeat. Each waits until an operator has been asked about it.

use std::collections::BTreeSet;

use super::former_cluster::doubting_cluster_of;
use super::promotion::reason_for_holding;
use super::report::Way;
use crate::formats::Feature;
use crate::ids::{EventId, NodeId, WorkerId};
use crate::queue::{EventRecord, EventState, WorkEnd, WorkResult};
use crate::routes::{Route, is_unsafe_to_repeat};
use crate::runs;
use crate::state::State;
use crate::step_report::{StepReport, StepResult};

pub(super) fn unsafe_steps(route: &Route) -> impl Iterator<Item = u32> {
    (0..).zip(&route.steps).filter(|(_, step)| is_unsafe_to_repeat(step)).map(|(index, _)| index)
}

/// Whether an operator must make a decision before this step of the event runs.
pub fn waits_after_restore(state: &State, event: &EventRecord, index: u32) -> bool {
    // The operator is asked about each of the deliveries instead.
    if state.runs.has_started_deliveries(event.id, index) {
        return false;
    }
    match state.recovery.late.doubts.get(&event.id) {
        Some(steps) => steps.contains(&index),
        None => {
            event.route.steps.get(index as usize).is_some_and(is_unsafe_to_repeat)
                && awaits_operator_question(state, event, index)
        }
    }
}

/// Releases up to 0.10 did not list the steps in doubt. A later report of the step then shows that an operator has been asked.
fn awaits_operator_question(state: &State, event: &EventRecord, step: u32) -> bool {
    let Some(former) = doubting_cluster_of(state, event.id) else { return false };
    let transfer = event.file().and_then(|file| state.transfers.get(&file.transfer));
    let reports = transfer.map_or_else(|| event.steps(), |transfer| &transfer.steps);
    !reports.iter().any(|report| report.step == step && report.started_ms > former.left_ms)
}

/// Carries the open doubts of an event over to the steps that replace its own.
pub(crate) fn doubt_other_steps(state: &mut State, event: &EventRecord, route: &Route) {
    let is_open = state.recovery.late.doubts.get(&event.id).is_some_and(|steps| !steps.is_empty());
    if is_open && state.formats().has(Feature::SafeRecovery) {
        state.recovery.late.doubts.insert(event.id, unsafe_steps(route).collect());
    }
}

/// Puts all unsafe steps in doubt, whatever was answered after an earlier recovery.
pub(super) fn hold_pending_steps(state: &mut State, node: NodeId, left_ms: u64) {
    for event in state.queue.events().values() {
        // Late files may have put further steps in doubt, such as a publication.
        let open = state.recovery.late.doubts.get(&event.id).into_iter().flatten().copied();
        let steps: BTreeSet<u32> = unsafe_steps(&event.route).chain(open).collect();
        if !steps.is_empty() {
            state.recovery.late.doubts.insert(event.id, steps);
        }
    }
    hold_next_steps(state, node, left_ms);
}

/// Holds the events whose next step needs a decision. A worker would do the same, but only at the event's next attempt.
fn hold_next_steps(state: &mut State, node: NodeId, left_ms: u64) {
    let started_ms = state.header.clock_ms.max(left_ms + 1);
    let held = |event: &EventRecord| {
        let has_no_files = state.runs.files().get(&event.id).is_some_and(Vec::is_empty);
        let doubt = reason_for_holding(state, event.id);
        let (step, reason) = match &event.state {
            EventState::OutcomeUnknown { step, reason, .. } => (*step, reason.as_str()),
            EventState::Ready { .. } | EventState::Waiting { .. } if !has_no_files => (event.next_step, doubt),
            _ => return None,
        };
        let kind = event.route.steps.get(step as usize).filter(|_| waits_after_restore(state, event, step))?.kind();
        let attempt = event.attempt;
        let worker = WorkerId(0);
        let result = StepResult::Failed { message: doubt.to_owned() };
        let report =
            StepReport { step, kind: kind.to_owned(), attempt, node, worker, started_ms, duration_us: 0, result };
        let end = WorkEnd::OutcomeUnknown { step, reason: reason.to_owned() };
        Some(WorkResult { event: event.id, attempt, worker, steps: vec![report], end })
    };
    let results: Vec<WorkResult> = state.queue.events().values().filter_map(held).collect();
    for result in &results {
        runs::take_result(state, node, result);
    }
}

/// Ends the attempts of the former cluster's workers.
pub(super) fn release_leases(state: &mut State, way: Way) {
    let reason = match way {
        Way::Restore => "the step had begun when the backup was taken",
        Way::IsolatedCopy | Way::Recover => "the step had begun in the original cluster",
        Way::CopiedDisks => "the step had begun when the disks were copied",
        Way::PlannedSwitch | Way::ForcedPromotion | Way::LateFiles => {
            "the step had begun when the reserve last heard from the old site"
        }
    };

    let leased = state.members.values().flat_map(|member| state.queue.leased_to(member.id));
    for id in leased.map(|event| event.id).collect::<Vec<EventId>>() {
        runs::drop_results(state, id);
        if crate::holds::await_decision(state, id) {
            continue;
        }
        match state.queue.events().get(&id).and_then(|event| event.doubtful_step()) {
            Some(step) => runs::mark_outcome_unknown(state, id, step, reason),
            None => {
                let since_ms = state.header.clock_ms;
                state.queue.set_event_state(id, |event| event.state = EventState::Ready { since_ms });
            }
        }
    }
}

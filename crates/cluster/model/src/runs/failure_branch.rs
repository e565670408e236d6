//! The steps after `on-failure`: a run enters them at its last failure, and returns to the failed step when they end.
//!
//! A retry may bring the run to them again. A step that has copied the files is then skipped, and a `send` that has stopped halfway
//! continues, so that it repeats no file and sends the triggers that it owes.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Runs;
use super::current_route::setting_of;
use super::deliveries::Deliveries;
use super::run::{RunFailure, StepProgress};
use crate::ids::EventId;
use crate::named::is_default;
use crate::queue::{EventRecord, EventState};
use crate::routes::{Route, Step};
use crate::state::State;
use crate::{gate, legacy, reconciliation};

/// The work that a copying step has done at an earlier failure of its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FailureWork {
    /// The digest of the run's contents and the step's target. A corrected route may have the step in another place.
    digest: u64,
    /// `None` once the step has finished.
    #[serde(default, skip_serializing_if = "is_default")]
    progress: Option<StepProgress>,
}

impl Runs {
    fn failure_work(&self, event: EventId) -> &[FailureWork] {
        self.run_notes(event).map_or(&[], |notes| &notes.failure_work)
    }

    fn set_failure_work(&mut self, event: EventId, work: Vec<FailureWork>) {
        if self.failure_work(event) != work {
            self.change_notes(event, |notes| notes.failure_work.change(|known| *known = work));
        }
    }

    /// The progress of a `send` that an earlier failure has left unfinished.
    pub(crate) fn earlier_progress(&self, event: EventId, step: u32) -> Option<StepProgress> {
        self.failure_work(event).iter().filter_map(|one| one.progress).find(|progress| progress.step == step)
    }
}

/// The place to which a failure step takes its files, whatever its position in the route. A correction of a `send` may change its
/// trigger and its commands.
pub(crate) fn target_of(route: &Route, index: u32) -> String {
    let settings_of = |step: &Step| match step.kind() {
        "send" => ["site", "folder", "name"].map(|key| setting_of(step, key).to_string()).concat(),
        _ => serde_json::to_string(step).unwrap_or_default(),
    };
    let steps = route.steps.iter().take(index as usize + 1).skip_while(|step| **step != Step::OnFailure);
    let mut earlier: Vec<_> = steps.map(settings_of).collect();
    let target = earlier.pop().unwrap_or_default();
    let occurrence = earlier.iter().filter(|other| **other == target).count();
    format!("{target} {occurrence}")
}

/// The failure steps that deliver, each with its target.
fn targets_of(route: &Route) -> Vec<(u32, String)> {
    let steps = (0..).zip(&route.steps).skip_while(|(_, step)| **step != Step::OnFailure);
    steps.filter(|(_, step)| step.passes_file_on()).map(|(index, _)| (index, target_of(route, index))).collect()
}

/// Records where the failure steps of the event are in its `corrected` route, unless all keep their places.
pub(super) fn note_corrected_failure_steps(state: &mut State, event: &EventRecord, corrected: &Route) {
    let former = targets_of(&event.route);
    let present = targets_of(corrected);
    if former.iter().any(|step| !present.contains(step)) {
        let place_of = |target: &String| present.iter().find(|(_, other)| other == target).map(|(index, _)| *index);
        let kept = former.iter().filter_map(|(index, target)| Some((*index, place_of(target)?))).collect();
        reconciliation::note_kept_failure_steps(state, event, kept);
    }
}

/// The failure steps that copy files, each with its digest.
fn copying_steps(state: &State, event: &EventRecord) -> Vec<(u32, u64)> {
    let files = state.runs.work_files(event);
    let contents = Vec::from_iter(files.iter().map(|one| one.file.blob.0.to_string())).join(" ");
    let steps = (0..event.route.steps.len() as u32).filter(|index| gate::copies_after_failure(event, *index));
    steps
        .map(|index| (index, gate::short_digest_of(&format!("{} {contents}", target_of(&event.route, index)))))
        .collect()
}

/// Whether an earlier failure has taken this step to its end, with the same contents.
pub(crate) fn has_finished_before(state: &State, event: &EventRecord, step: u32) -> bool {
    let mut finished = state.runs.failure_work(event.id).iter().filter(|one| one.progress.is_none());
    finished.any(|one| copying_steps(state, event).contains(&(step, one.digest)))
}

/// Continues with the route's failure steps. Returns `false` if it has none.
pub(crate) fn begin_failure_branch(state: &mut State, id: EventId, reason: &str) -> bool {
    let Some(event) = state.queue.events().get(&id) else { return false };
    let Some(marker) = event.route.steps.iter().position(|step| *step == Step::OnFailure) else { return false };
    let failure = RunFailure {
        progress: state.runs.step_progress(id, event.next_step),
        reason: reason.to_owned(),
        attempt: event.attempt,
    };
    state.runs.update_run(id, |run| (run.progress, run.failure) = (StepProgress::default(), Some(failure)));
    find_unfinished_sends(state, id);

    let since_ms = state.header.clock_ms;
    state.queue.set_event_state(id, |event| {
        event.next_step = marker as u32 + 1;
        event.failures = 0;
        event.lost_leases = 0;
        event.state = EventState::Ready { since_ms };
    });
    true
}

/// Moves the progress of each unfinished `send` to the step that now does the same work. Without such a step the progress is dropped,
/// and the gate objects to the copies that the site has.
pub(super) fn find_unfinished_sends(state: &mut State, id: EventId) {
    let mut work = state.runs.failure_work(id).to_vec();
    let Some(event) = state.queue.events().get(&id).filter(|_| !work.is_empty()) else { return };
    let steps = copying_steps(state, event);
    let mut moves = Vec::new();
    work.retain_mut(|FailureWork { digest, progress }| {
        let Some(progress) = progress else { return true };
        let states = state.runs.delivery_states.remove(&(id, progress.step));
        let Some((step, _)) = steps.iter().find(|(_, other)| other == digest) else { return false };
        moves.push((progress.step, *step, states));
        progress.step = *step;
        true
    });

    gate::move_flights(&mut state.gate, id, &moves.iter().map(|(former, step, _)| (*former, *step)).collect());
    for (_, step, states) in moves {
        if let Some(states) = states {
            state.runs.delivery_states.insert((id, step), Arc::unwrap_or_clone(states));
        }
    }
    state.runs.set_failure_work(id, work);
}

/// Whether the worker passes over the steps that deliver, although they have not finished.
fn has_quarantined_file(state: &State, event: &EventRecord) -> bool {
    state.runs.work_files(event).iter().any(|one| state.contents.is_held(one.file.blob))
}

/// Adds the work of the failure steps up to the one that they have `reached`.
fn work_until(state: &State, event: &EventRecord, reached: u32) -> Vec<FailureWork> {
    let mut work = state.runs.failure_work(event.id).to_vec();
    let may_have_skipped = has_quarantined_file(state, event);
    for (step, digest) in copying_steps(state, event) {
        if may_have_skipped && work.iter().any(|one| one.digest == digest && one.progress.is_some()) {
            continue;
        }
        let has_begun = state.runs.deliveries(event.id, step) != Deliveries::default();
        // A worker skips some steps, for example for a file in the quarantine.
        let has_worked = || work.iter().any(|one| one.digest == digest) || gate::has_delivered_at(state, event, step);
        let progress = if step < reached && has_worked() {
            None
        } else if step == reached && has_begun && event.route.steps[step as usize].kind() == "send" {
            Some(state.runs.step_progress(event.id, step))
        } else {
            continue;
        };
        work.retain(|one| one.digest != digest);
        work.push(FailureWork { digest, progress });
    }
    work
}

/// Goes back to the failed step and returns its reason; `None` if the failure steps were not running. `reached` is the first of them
/// that has not finished.
pub(crate) fn end_failure_branch(state: &mut State, id: EventId, reached: u32) -> Option<String> {
    let RunFailure { progress, reason, .. } = state.runs.run_failure(id)?.clone();
    let event = state.queue.events().get(&id).filter(|_| legacy::has_gate(state)).cloned();
    let work = event.as_ref().map(|event| work_until(state, event, reached)).unwrap_or_default();
    if let Some(event) = &event {
        let may_have_skipped = has_quarantined_file(state, event);
        for (step, _) in targets_of(&event.route).into_iter().filter(|(step, _)| *step <= reached) {
            reconciliation::note_sent_by_failure_step(state, event, step, step < reached && !may_have_skipped);
        }
    }
    let unfinished: Vec<_> = work.iter().filter_map(|one| Some(one.progress?.step)).collect();
    state.runs.forget_deliveries(id, |step| step > progress.step && !unfinished.contains(&step));
    state.runs.set_failure_work(id, work);

    state.runs.update_run(id, |run| (run.progress, run.failure) = (progress, None));
    state.queue.return_to_step(id, progress.step);
    Some(reason)
}

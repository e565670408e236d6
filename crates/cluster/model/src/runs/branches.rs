//! A `send` step with several destinations. The step starts an event for each destination, and its run is blocked until they have ended.
//!
//! A failed delivery is a dead letter of its own. The run stays blocked behind it, so one failure never makes two dead letters.
//! `branch_operations` has the operators' actions.

use serde::{Deserialize, Serialize};

use super::Runs;
use super::delivery_events::{add_delivery, route_of_delivery};
use super::ends::finish_event;
use super::failure_branch::{begin_failure_branch, end_failure_branch};
use super::operations::revive_event;
use super::run::{RunNotes, StepProgress};
use crate::ids::EventId;
use crate::outcome::Rejection;
use crate::queue::{DeliveryOrigin, EventEnd, EventHeader, EventKind, EventRecord, EventState};
use crate::routes::{DESTINATIONS_MAX, Destination, Step};
use crate::state::State;
use crate::transfers::{self, TransferState};

/// The room for the reasons of all failed deliveries, in characters.
const REASONS_MAX: usize = 1600;

/// The deliveries that a step of a run has started.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Branches {
    pub(super) step: u32,
    count: u32,
    pub(super) started: Vec<Branch>,
    /// A delivery has failed since the failure steps last began.
    has_new_failure: bool,
    /// The failure steps are running because of a delivery, and not because of the run itself.
    is_reporting: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Branch {
    pub(super) event: EventId,
    pub(super) destination: Destination,
    end: Option<EventEnd>,
}

/// How far a step with several destinations has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BranchProgress {
    /// Fewer deliveries have been started than the step has destinations.
    Starting {
        started: usize,
    },
    Waiting,
    Delivered(Vec<Destination>),
}

impl Branches {
    fn are_started(&self) -> bool {
        self.started.len() >= self.count as usize
    }

    pub(super) fn open(&self) -> impl Iterator<Item = &Branch> {
        self.started.iter().filter(|branch| branch.end.is_none())
    }

    fn given_up(&self) -> impl Iterator<Item = &Branch> {
        self.started.iter().filter(|branch| branch.end.is_some_and(|end| end != EventEnd::Completed))
    }
}

impl Runs {
    fn branches(&self, event: EventId) -> Option<&Branches> {
        self.run_notes(event)?.branches.as_deref()
    }

    /// The deliveries of the step at which the event stands, or at which it has failed.
    pub(super) fn current_branches(&self, event: &EventRecord) -> Option<&Branches> {
        let step = self.open_step(event);
        self.branches(event.id).filter(|branches| branches.step == step)
    }

    pub(super) fn set_branches(&mut self, event: EventId, branches: Option<Branches>) {
        self.change_notes(event, |notes| notes.branches = branches.map(Box::new));
    }

    pub fn branch_progress(&self, event: EventId, step: u32) -> BranchProgress {
        match self.branches(event).filter(|branches| branches.step == step) {
            None => BranchProgress::Starting { started: 0 },
            Some(branches) if !branches.are_started() => BranchProgress::Starting { started: branches.started.len() },
            Some(branches) if branches.open().chain(branches.given_up()).next().is_some() => BranchProgress::Waiting,
            Some(branches) => {
                BranchProgress::Delivered(branches.started.iter().map(|one| one.destination.clone()).collect())
            }
        }
    }

    /// Whether the step has left all its work to events of their own.
    pub fn has_started_deliveries(&self, event: EventId, step: u32) -> bool {
        self.branches(event).is_some_and(|branches| branches.step == step && branches.are_started())
    }

    /// The events of the unfinished deliveries that a run waits for.
    pub fn awaited_deliveries(&self, event: &EventRecord) -> Vec<EventId> {
        self.current_branches(event).into_iter().flat_map(Branches::open).map(|branch| branch.event).collect()
    }

    /// Whether the step at which the event stands has started a delivery to the destination.
    pub(crate) fn has_branch_to(&self, event: &EventRecord, destination: &Destination) -> bool {
        self.current_branches(event).is_some_and(|all| all.started.iter().any(|one| one.destination == *destination))
    }

    pub(crate) fn is_blocked_by_deliveries(&self, event: &EventRecord) -> bool {
        matches!(event.state, EventState::Blocked { .. }) && self.current_branches(event).is_some()
    }

    /// Why a run is blocked, if its deliveries are the reason.
    pub(crate) fn wait_for_deliveries_in_words(&self, event: &EventRecord) -> Option<String> {
        let branches = self.current_branches(event).filter(|_| self.is_blocked_by_deliveries(event))?;
        let open: Vec<_> = branches.open().map(|one| format!("{} (event {})", one.destination, one.event)).collect();
        Some(format!("send: waiting for the delivery to {}", open.join(", ")))
    }
}

/// Whether the event delivers to a destination other than its step's main one. If the main one was replaced, all count again.
pub fn is_side_delivery(state: &State, event: &EventRecord) -> bool {
    event.delivery().is_some_and(|origin| {
        let run = origin.run.and_then(|id| state.queue.events().get(&id));
        run.is_some_and(|run| is_beside_main(state, run, event.delivery_step(), &origin.destination))
    })
}

fn is_beside_main(state: &State, run: &EventRecord, step: u32, destination: &Destination) -> bool {
    let Some(main) = run.route.steps.get(step as usize).and_then(|step| step.main_destination()) else { return false };
    let main = main.for_partner(state, &run.account);
    let branches = state.runs.current_branches(run).filter(|branches| branches.are_started());
    let has_main = branches.is_none_or(|all| all.started.iter().any(|branch| branch.destination == main));
    has_main && main != *destination
}

/// The deliveries of the event's step, if no main destination among them decides the file's deadline.
fn equal_branches<'a>(state: &'a State, event: &EventRecord) -> Option<&'a Branches> {
    let run = state.queue.events().get(&event.delivery()?.run?)?;
    let branches = state.runs.current_branches(run).filter(|_| state.parameters.asks_when_in_doubt())?;
    run.route.steps.get(branches.step as usize)?.main_destination().is_none().then_some(branches)
}

/// Whether the event delivers to one of several sites, and the last of them meets the file's deadline.
pub(crate) fn needs_all_sites(state: &State, event: &EventRecord) -> bool {
    equal_branches(state, event).is_some() && event.delivery().is_some_and(|origin| !origin.destination.is_account)
}

/// Whether another such site still lacks the file at `position`.
pub(crate) fn awaits_other_site(state: &State, event: &EventRecord, position: u32) -> bool {
    let Some(branches) = equal_branches(state, event) else { return false };
    branches.started.iter().any(|other| {
        other.event != event.id
            && !other.destination.is_account
            && other.end != Some(EventEnd::Completed)
            && state.runs.step_progress(other.event, branches.step).done <= position
            && state.runs.deliveries(other.event, branches.step).state_of(position) != super::DeliveryState::Delivered
    })
}

/// Starts the deliveries that the step has not started yet. A run with very many files needs several commands for that.
pub(super) fn start_deliveries(state: &mut State, run: &EventRecord, step: u32) -> Result<(), Rejection> {
    let destinations = run.route.steps.get(step as usize).map(Step::destinations).unwrap_or_default();
    if !(1..=DESTINATIONS_MAX).contains(&destinations.len()) || state.runs.run_failure(run.id).is_some() {
        return Err(Rejection::ConditionFailed);
    }
    let count = destinations.len() as u32;
    let known = state.runs.branches(run.id).filter(|branches| branches.step == step).cloned();
    let mut branches =
        known.unwrap_or(Branches { step, count, started: Vec::new(), has_new_failure: false, is_reporting: false });
    let files = state.runs.work_files(run);
    let carried = transfers::carried_by_all(state, run.id, &files);
    let mut inherited = RunNotes { transfers: carried, ..RunNotes::default() };
    if let Some(notes) = state.runs.run_notes(run.id) {
        inherited.merged.clone_from(&notes.merged);
        inherited.unmet_conditions.clone_from(&notes.unmet_conditions);
        inherited.hold.clone_from(&notes.hold);
        inherited.cut_offs_ms.clone_from(&notes.cut_offs_ms);
        inherited.repeats_processed = notes.repeats_processed;
    }
    inherited.values = Some(Box::new(state.runs.values_of(run)));
    let first_number = state.runs.step_progress(run.id, step).first_number;
    let most = (state.limits.run_files / files.len().max(inherited.transfers.len()).max(1)).max(1);
    for (destination, single) in destinations.into_iter().skip(branches.started.len()).take(most) {
        let destination = destination.for_partner(state, &run.account);
        let origin = DeliveryOrigin {
            destination: destination.clone(),
            run: Some(run.id),
            run_kind: run.kind.name().to_owned(),
            occurred_ms: run.occurred_ms(),
        };
        let kind = EventKind::Delivery(Box::new(origin));
        let route = route_of_delivery(&run.route, step, single);
        let header = EventHeader { kind, route, ..EventHeader::clone(&run.header) };
        // The run's own time, because it decides whether the account is still the same.
        let event = add_delivery(state, header, run.created_ms, files.clone())?;
        state.runs.set_progress(event.id, StepProgress { step, first_number, ..StepProgress::default() });
        state.runs.change_notes(event.id, |notes| notes.clone_from(&inherited));
        transfers::note_delivery(state, &event, TransferState::InProgress);
        branches.started.push(Branch { event: event.id, destination, end: None });
    }
    state.runs.set_branches(run.id, Some(branches));
    Ok(())
}

/// Blocks a run whose step waits for its deliveries. Returns `false` if the run waits for something else.
pub(crate) fn await_deliveries(state: &mut State, id: EventId) -> bool {
    let is_waiting = |event: &&EventRecord| state.runs.has_started_deliveries(id, event.next_step);
    let Some(event) = state.queue.events().get(&id).filter(is_waiting).cloned() else { return false };
    // The transfers still show the run's last failed attempt.
    if event.failures > 0 {
        revive_event(state, &event, event.next_step, None);
    }
    let since_ms = state.header.clock_ms;
    state.queue.set_event_state(id, |event| event.state = EventState::Blocked { since_ms, not_before_ms: 0 });
    settle(state, id);
    true
}

/// Blocks a run again after its failure steps, if they have run because of a delivery.
pub(crate) fn await_failed_deliveries(state: &mut State, id: EventId) -> bool {
    take_reporting(&mut state.runs, id) && await_deliveries(state, id)
}

/// Drops the failure steps that the gate holds, if no delivery is failed any more. A delivery that was given up still counts as failed.
pub(crate) fn drop_held_fallback(state: &mut State, id: EventId) -> bool {
    let is_dead = |branch: &Branch| {
        state.queue.events().get(&branch.event).is_some_and(|event| matches!(event.state, EventState::Dead { .. }))
    };
    let is_mended = |all: &Branches| all.is_reporting && all.given_up().next().is_none() && !all.open().any(is_dead);
    let is_needless = |run: &&EventRecord| {
        matches!(run.state, EventState::Held { .. })
            && state.formats().has(crate::Feature::SafeRecovery)
            && state.runs.current_branches(run).is_some_and(is_mended)
            && crate::gate::has_objections(state, run)
            && !state.runs.is_delivery_in_doubt(run)
    };
    let Some(run) = state.queue.events().get(&id).filter(is_needless).cloned() else { return false };
    let step = state.runs.open_step(&run);
    crate::holds::lift(state, &run, "no delivery is failed any more, so the remaining failure steps were dropped");
    end_failure_branch(state, id, run.next_step);
    revive_event(state, &run, step, None);
    await_failed_deliveries(state, id)
}

fn take_reporting(runs: &mut Runs, id: EventId) -> bool {
    let Some(branches) = runs.branches(id).filter(|branches| branches.is_reporting).cloned() else {
        return false;
    };
    runs.set_branches(id, Some(Branches { is_reporting: false, ..branches }));
    true
}

/// Tells the run of a delivery that has become a dead letter.
pub(crate) fn note_dead_letter(state: &mut State, id: EventId) {
    take_reporting(&mut state.runs, id);
    let run = state.queue.events().get(&id).and_then(|event| event.delivery()?.run);
    if let Some(run) = run {
        change_branch(state, run, id, None);
    }
    report_again(state, run.unwrap_or(id));
}

/// Gives a run whose failure steps have failed another try, if a further delivery has failed since they began.
fn report_again(state: &mut State, id: EventId) {
    let has_news = |run: &&EventRecord| {
        let branches = state.runs.current_branches(run).filter(|branches| branches.are_started());
        matches!(run.state, EventState::Dead { .. })
            && branches.is_some_and(|branches| branches.has_new_failure && branches.open().next().is_some())
    };
    if let Some(run) =
        state.queue.events().get(&id).filter(has_news).filter(|_| crate::legacy::has_gate(state)).cloned()
    {
        revive_event(state, &run, run.next_step, None);
        await_deliveries(state, id);
    }
}

/// Tells the run of a delivery that has ended. Call this before the delivery's own rows are dropped.
pub(crate) fn note_end_of_delivery(state: &mut State, event: &EventRecord, end: EventEnd) {
    let Some(run) = event.delivery().and_then(|origin| origin.run) else { return };
    // The run must not delete a copy that has taken the place of its own file.
    let placed = state.runs.placements.get(&event.id).filter(|_| state.runs.rows.contains(&run)).cloned();
    if let Some(placed) = placed {
        let mut all = state.runs.placements.get(&run).cloned().unwrap_or_default();
        all.names.extend(placed.names);
        state.runs.placements.insert(run, all);
    }
    let branches = state.runs.branches(run).filter(|branches| branches.are_started()).cloned();
    // After the rejection of one file, the others must stay for the next run.
    let owes_others = || {
        let files = transfers::transfers_of_run(state, event);
        files.len() > 1 && files.iter().any(|file| state.gate.is_refused(*file))
    };
    match branches.filter(|_| end != EventEnd::Completed && is_side_delivery(state, event) && !owes_others()) {
        Some(branches) => drop_branch(state, run, branches, event.id),
        None => change_branch(state, run, event.id, Some(end)),
    }
}

/// Lets the run succeed without this delivery.
fn drop_branch(state: &mut State, run: EventId, mut branches: Branches, delivery: EventId) {
    branches.started.retain(|branch| branch.event != delivery);
    branches.count = branches.started.len() as u32;
    state.runs.set_branches(run, Some(branches));
    settle(state, run);
}

/// Gives up the deliveries of a restored run that have not come back with it. The run would wait for them for ever.
pub(super) fn give_up_missing_deliveries(state: &mut State, run: &EventRecord) {
    let open = state.runs.current_branches(run).into_iter().flat_map(Branches::open);
    let missing: Vec<_> = open.filter(|branch| !state.queue.events().contains(&branch.event)).cloned().collect();
    for Branch { event, destination, .. } in missing {
        let is_side = is_beside_main(state, run, state.runs.open_step(run), &destination);
        transfers::note_missing_delivery(state, run, event, destination, is_side);
        match state.runs.branches(run.id).filter(|all| is_side && all.are_started()).cloned() {
            Some(branches) => drop_branch(state, run.id, branches, event),
            None => change_branch(state, run.id, event, Some(EventEnd::Discarded)),
        }
    }
}

/// An `end` of `None` records a failure.
fn change_branch(state: &mut State, run: EventId, delivery: EventId, end: Option<EventEnd>) {
    let Some(mut branches) = state.runs.branches(run).cloned() else { return };
    let Some(branch) = branches.started.iter_mut().find(|branch| branch.event == delivery) else { return };
    branch.end = end;
    branches.has_new_failure |= end.is_none();
    state.runs.set_branches(run, Some(branches));
    settle(state, run);
}

/// Runs the failure steps of a blocked run for each new failure. Continues or ends the run once none of its deliveries is in progress.
fn settle(state: &mut State, id: EventId) {
    if drop_held_fallback(state, id) {
        return;
    }
    let is_blocked = state.queue.events().get(&id).is_some_and(|event| state.runs.is_blocked_by_deliveries(event));
    let Some(branches) = state.runs.branches(id).filter(|_| is_blocked).cloned() else { return };
    let failure_of = |branch: &Branch| match &state.queue.events().get(&branch.event)?.state {
        EventState::Dead { reason, .. } => {
            let room = REASONS_MAX / branches.open().count();
            Some(format!("delivery to {}: {reason:.room$}", branch.destination))
        }
        _ => None,
    };
    let failures: Vec<_> = branches.open().filter_map(failure_of).collect();
    if failures.len() < branches.open().count() && (failures.is_empty() || !crate::legacy::has_gate(state)) {
        return;
    }
    if failures.is_empty() && branches.given_up().next().is_none() {
        let since_ms = state.header.clock_ms;
        state.queue.set_event_state(id, |event| event.state = EventState::Ready { since_ms });
    } else if failures.is_empty() {
        end_without(state, id, &branches);
    } else if branches.has_new_failure {
        let is_reporting = begin_failure_branch(state, id, &failures.join("; "));
        state.runs.set_branches(id, Some(Branches { has_new_failure: false, is_reporting, ..branches }));
    }
}

/// Ends a run some of whose deliveries were given up.
fn end_without(state: &mut State, id: EventId, branches: &Branches) {
    let Some(run) = state.queue.events().get(&id).cloned() else { return };
    let notes = state.runs.run_notes(id);
    let is_unwanted = branches.given_up().any(|branch| branch.end == Some(EventEnd::Cancelled));
    // A file stays processed if only its repetition was rejected.
    if is_unwanted && notes.is_some_and(|notes| notes.repeats_processed) && crate::legacy::has_gate(state) {
        transfers::spread_success(state, &run);
        return finish_event(state, id, EventEnd::Cancelled, None);
    }
    let is_refused = run.file().is_some_and(|file| state.gate.is_refused(file.transfer));
    let verb = if is_refused { "rejected or withdrawn" } else { "discarded" };
    let given_up: Vec<_> = branches.given_up().map(|branch| branch.destination.to_string()).collect();
    let reason = format!("{verb}: the delivery to {} was given up", given_up.join(", "));
    crate::gate::end_barred_run(state, &run, &reason);
}

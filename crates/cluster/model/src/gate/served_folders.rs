//! The folders into which a run's normal steps have brought a file. Without a guard or a schedule, these steps leave no records. The
//! folders follow from the run's route, and become records only when an operator replaces that route.

use std::collections::BTreeMap;

use super::copies::{DeliveryKey, DeliveryRecord};
use super::passage::Recipient;
use super::short_digest_of;
use super::standing::{is_shared, track};
use super::target_folder::TargetFolder;
use crate::ids::{EventId, TransferId};
use crate::queue::{EventKind, EventRecord, EventState};
use crate::routes::{Destination, Step};
use crate::runs::DeliveryState;
use crate::state::State;
use crate::transfers;

/// One destination of a normal step.
pub(super) struct StepTarget {
    pub(super) index: u32,
    destination: Destination,
    /// The step, reduced to this destination.
    pub(super) step: Step,
}

impl StepTarget {
    fn all_of(state: &State, run: &EventRecord, index: usize, step: &Step) -> Vec<Self> {
        let placed = step.receiving_account().map(|account| (account, step.clone()));
        let destinations = step.destinations().into_iter().chain(placed);
        let target = |(destination, step): (Destination, Step)| Self {
            index: index as u32,
            destination: destination.for_partner(state, &run.account),
            step,
        };
        destinations.map(target).collect()
    }

    pub(super) fn recipient(&self) -> Recipient {
        self.destination.clone().into()
    }

    pub(super) fn has_made(&self, key: &DeliveryKey, record: &DeliveryRecord) -> bool {
        let (recipient, folder) = self.place();
        let has_other_folder = folder.as_ref().zip(record.folder.as_ref()).is_some_and(|(own, other)| own != other);
        self.index == record.step && recipient == key.recipient && !has_other_folder
    }

    fn place(&self) -> (Recipient, Option<TargetFolder>) {
        (self.recipient(), TargetFolder::of(&self.step, None))
    }
}

/// The normal steps that a run has reached.
#[derive(Clone, Copy)]
pub(super) struct ReachedSteps<'a> {
    pub(super) state: &'a State,
    pub(super) run: &'a EventRecord,
    /// The event at the gate, if any. The deliveries beside it may arrive at any moment.
    pub(super) at_gate: Option<EventId>,
}

/// Whether the run has the same files, in the same order, after this step.
pub(super) fn keeps_files(step: &Step) -> bool {
    step.passes_file_on() || matches!(step.kind(), "notify" | "log" | "on-failure")
}

impl ReachedSteps<'_> {
    fn steps(&self) -> impl DoubleEndedIterator<Item = (usize, &Step)> {
        self.run.route.steps.iter().enumerate().take(self.state.runs.open_step(self.run) as usize + 1)
    }

    fn targets_of<'s>(&self, steps: impl Iterator<Item = (usize, &'s Step)>) -> Vec<StepTarget> {
        let Self { state, run, .. } = *self;
        let included = steps.filter(|(index, _)| !state.runs.is_excluded(run, *index));
        included.flat_map(|(index, step)| StepTarget::all_of(state, run, index, step)).collect()
    }

    /// The targets of the run's present files. The steps before a `select` had other files.
    pub(super) fn targets(&self) -> Vec<StepTarget> {
        self.targets_of(self.steps().rev().take_while(|(_, step)| step.kind() != "select"))
    }

    pub(super) fn targets_between(&self, first: usize, last: usize) -> Vec<StepTarget> {
        self.targets_of(self.run.route.steps.iter().enumerate().take(last + 1).skip(first))
    }

    /// The targets of the run's own file, if a `select` has replaced it since.
    fn targets_before_selection(&self) -> Vec<StepTarget> {
        let first = self.steps().position(|(_, step)| step.kind() == "select");
        self.targets_of(self.steps().take(first.unwrap_or(0)))
    }

    /// Whether the step at which the event has stopped may have delivered one of these files. It had finished `done` files.
    fn may_have_sent(&self, event: &EventRecord, index: u32, done: u32, positions: &[u32]) -> bool {
        let known = self.state.runs.deliveries(event.id, index);
        let mut failure_steps = self.run.route.steps.iter().skip_while(|step| **step != Step::OnFailure);
        if !failure_steps.all(keeps_files) {
            return done > 0 || known.delivered().next().is_some() || known.in_doubt().next().is_some();
        }
        positions.iter().any(|position| *position < done || known.state_of(*position) != DeliveryState::NotDelivered)
    }

    /// Whether the target has got one of the files at these positions, or its step is still trying.
    pub(super) fn may_have_served(&self, target: &StepTarget, positions: &[u32]) -> bool {
        let Self { state, run, at_gate } = *self;
        let index = target.index;
        if index < state.runs.open_step(run) {
            return true;
        }
        if !run.route.steps[index as usize].has_several_destinations() {
            let failed = state.runs.run_failure(run.id).map(|failure| failure.progress);
            let progress = failed.unwrap_or_else(|| state.runs.step_progress(run.id, index));
            return self.may_have_sent(run, index, progress.done, positions);
        }
        let open = state.runs.awaited_deliveries(run);
        let mut events = open.iter().filter_map(|id| state.queue.events().get(id));
        match events.find(|event| event.delivery().is_some_and(|origin| origin.destination == target.destination)) {
            None => state.runs.has_branch_to(run, &target.destination),
            Some(own) if Some(own.id) == at_gate => false,
            Some(own) if at_gate.is_some() && !matches!(own.state, EventState::Dead { .. }) => true,
            Some(own) => self.may_have_sent(own, index, 0, positions),
        }
    }
}

/// Whether a correction has given one of a run's several deliveries a target that the run's own route does not show.
pub(super) fn is_redirected(state: &State, event: &EventRecord) -> bool {
    let run = state.queue.events().get(&event.run_id()).filter(|run| run.route.version != event.route.version);
    let index = event.delivery_step() as usize;
    let Some((planned, own)) = run.and_then(|run| run.route.steps.get(index)).zip(event.route.steps.get(index)) else {
        return false;
    };
    planned.destinations().iter().all(|(_, step)| step != own) && records_replaced_steps(state)
}

fn records_replaced_steps(state: &State) -> bool {
    state.parameters.asks_when_in_doubt() && state.formats().has(crate::Feature::BalancedDays)
}

/// The records that a run needs once its route is gone.
#[derive(Default)]
pub(crate) struct ServedFolders(Vec<(DeliveryKey, DeliveryRecord)>);

impl ServedFolders {
    /// For a run that starts again with other steps. Call this while it still has its deliveries.
    pub(crate) fn before_restart(state: &State, run: &EventRecord) -> Self {
        let reached = ReachedSteps { state, run, at_gate: None };
        let mut served = Self::among(reached, &reached.targets());
        if let Some(own) = run.file().filter(|own| needs_record(state, run, own.transfer)) {
            served.0.extend(reached.targets_before_selection().iter().map(|one| record_of(run, own.transfer, one)));
        }
        served
    }

    /// For a run that continues with `current` in place of its unfinished step.
    pub(crate) fn before_correction(state: &State, run: &EventRecord, current: Option<&Step>) -> Self {
        let reached = ReachedSteps { state, run, at_gate: None };
        let index = state.runs.open_step(run);
        let kept = current.map(|step| StepTarget::all_of(state, run, index as usize, step)).unwrap_or_default();
        let mut targets = reached.targets();
        targets.retain(|one| one.index == index && kept.iter().all(|other| other.place() != one.place()));
        Self::among(reached, &targets)
    }

    fn among(reached: ReachedSteps<'_>, targets: &[StepTarget]) -> Self {
        let ReachedSteps { state, run, .. } = reached;
        let mut positions: BTreeMap<TransferId, Vec<u32>> = BTreeMap::new();
        for (position, one) in (0..).zip(state.runs.work_files(run)) {
            let files = transfers::carried_by(state, run.id, one.file.transfer, one.file.blob);
            files.into_iter().for_each(|file| positions.entry(file).or_default().push(position));
        }
        positions.retain(|file, _| needs_record(state, run, *file));

        let mut records = Vec::new();
        for (file, positions) in positions {
            let served = targets.iter().filter(|target| reached.may_have_served(target, &positions));
            records.extend(served.map(|target| record_of(run, file, target)));
        }
        Self(records)
    }

    /// Call this while the run still has its files.
    pub(crate) fn record(self, state: &mut State, run: &EventRecord) {
        if !self.0.is_empty() {
            track(state, run);
        }
        for (key, record) in self.0 {
            state.gate.change_standing(key.file, |row| row.has_left = true);
            state.gate.add_delivery(key, record);
        }
    }
}

/// Guarded files and those of a schedule have their records already.
fn needs_record(state: &State, run: &EventRecord, file: TransferId) -> bool {
    records_replaced_steps(state)
        && run.delivery().is_none()
        && !matches!(run.kind, EventKind::Scheduled { .. })
        && !is_shared(file)
        && !state.gate.is_guarded(file)
}

fn record_of(run: &EventRecord, file: TransferId, target: &StepTarget) -> (DeliveryKey, DeliveryRecord) {
    let (recipient, folder) = target.place();
    let part = short_digest_of(&serde_json::to_string(&folder).unwrap_or_default());
    let record = DeliveryRecord { folder, ..DeliveryRecord::once(run.id, target.index, None) };
    (DeliveryKey::whole(file, recipient, part), record)
}

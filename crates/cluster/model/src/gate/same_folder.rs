//! A failure step and a normal step that lead to the same folder, possibly through two sites on one server. Only one of them may
//! deliver a file there, also without a guard.

use std::collections::BTreeMap;

use super::aliases::roots_on_one_server;
use super::copies::{DeliveryKey, DeliveryRecord};
use super::fallbacks::is_failure_step;
use super::objection::Objection;
use super::passage::{Passage, Recipient};
use super::ruling::Judge;
use super::target_folder::TargetFolder;
use crate::ids::TransferId;
use crate::queue::{EventRecord, EventState};
use crate::routes::{Destination, Step};
use crate::runs::DeliveryState;
use crate::state::State;

/// Whether the run has the same files, in the same order, after this step.
fn keeps_files(step: &Step) -> bool {
    step.passes_file_on() || matches!(step.kind(), "notify" | "log" | "on-failure")
}

impl Passage<'_> {
    /// The folder of the run's step at `index`, or of one of its destinations.
    fn folder_at(&self, index: u32, step: &Step) -> Option<TargetFolder> {
        let mut between = self.run.route.steps.iter().take(self.index as usize).skip(index as usize);
        let has_moved = between.any(|step| matches!(step.kind(), "move" | "rename"));
        let only_file = if let [one] = &self.files[..] { Some(&one.file.path) } else { None };
        TargetFolder::of(step, only_file.filter(|_| !has_moved))
    }

    pub(super) fn may_share_folder_with(&self, record: &DeliveryRecord) -> bool {
        let folders = record.folder.as_ref().zip(self.folder_at(self.index, self.step));
        folders.is_none_or(|(other, own)| !other.differs_from(&own))
    }

    /// Whether this step, which goes to `own`, may reach that `folder` of the `other` recipient.
    fn may_reach(&self, own: &Recipient, other: &Recipient, folder: Option<&TargetFolder>) -> bool {
        let roots = if own == other { vec![Default::default()] } else { roots_on_one_server(self.state, own, other) };
        roots.iter().any(|[own_root, other_root]| {
            let folders = folder.zip(self.folder_at(self.index, self.step));
            folders.is_none_or(|(other, own)| !other.below(other_root).differs_from(&own.below(own_root)))
        })
    }

    /// The copies that failure steps have brought into this step's folder.
    fn fallbacks_in_folder(&self, file: TransferId, recipient: &Recipient) -> Vec<(&DeliveryKey, &DeliveryRecord)> {
        let records = self.state.gate.records_of(file).filter(|(key, record)| {
            self.is_bound_by_fallback(record) && self.may_reach(recipient, &key.recipient, record.folder.as_ref())
        });
        records.collect()
    }

    /// Whether the step at which the event has stopped may have delivered the file. It had finished `done` files.
    fn may_have_sent(&self, event: &EventRecord, index: u32, done: u32, file: TransferId) -> bool {
        let known = self.state.runs.deliveries(event.id, index);
        let mut failure_steps = self.run.route.steps.iter().skip_while(|step| **step != Step::OnFailure);
        if !failure_steps.all(keeps_files) {
            return done > 0 || known.delivered().next().is_some() || known.in_doubt().next().is_some();
        }
        let has_left = |position: &u32| *position < done || known.state_of(*position) != DeliveryState::NotDelivered;
        self.positions_of(file).iter().any(has_left)
    }

    /// Whether the normal step at `index` has given the file to the destination, or is still trying.
    fn may_have_served(&self, index: u32, destination: &Destination, file: TransferId) -> bool {
        let Self { state, run, .. } = *self;
        if index < state.runs.open_step(run) {
            return true;
        }
        if !run.route.steps[index as usize].has_several_destinations() {
            let done = state.runs.run_failure(run.id).map_or(0, |failure| failure.progress.done);
            return self.may_have_sent(run, index, done, file);
        }
        let open = state.runs.awaited_deliveries(run);
        let mut events = open.iter().filter_map(|id| state.queue.events().get(id));
        match events.find(|event| event.delivery().is_some_and(|origin| origin.destination == *destination)) {
            None => !open.is_empty(),
            Some(own) if own.id == self.event.id => false,
            Some(own) => !matches!(own.state, EventState::Dead { .. }) || self.may_have_sent(own, index, 0, file),
        }
    }

    /// The recipients at which the run's normal steps have brought the file into this step's folder. They leave no records.
    fn served_by_normal_steps(&self, file: TransferId, recipient: &Recipient) -> Vec<Recipient> {
        let Self { state, run, .. } = *self;
        let reached = run.route.steps.iter().enumerate().take(state.runs.open_step(run) as usize + 1);
        // The steps before a `select` had other files.
        let steps = reached.rev().take_while(|(_, step)| step.kind() != "select");
        let mut served = Vec::new();
        for (index, step) in steps.filter(|(index, _)| !state.runs.is_excluded(run, *index)) {
            let index = index as u32;
            let placed = step.receiving_account().map(|account| (account, step.clone()));
            for (destination, single) in step.destinations().into_iter().chain(placed) {
                let destination = destination.for_partner(state, &run.account);
                let other = Recipient::from(destination.clone());
                if self.may_reach(recipient, &other, self.folder_at(index, &single).as_ref())
                    && self.may_have_served(index, &destination, file)
                {
                    served.push(other);
                }
            }
        }
        served
    }
}

/// Whether the step brings the file into a folder that the other kind of step has reached through another site.
pub(super) fn repeats_at_alias(
    state: &State,
    event: &EventRecord,
    step: u32,
    file: TransferId,
    to: &Recipient,
) -> bool {
    let has_copy = |at: Passage<'_>| {
        at.fallbacks_in_folder(file, to).iter().any(|(key, _)| key.recipient != *to)
            || (at.handles_failure() && at.served_by_normal_steps(file, to).iter().any(|other| other != to))
    };
    (is_failure_step(event, step) || state.gate.records_of(file).any(|(_, record)| record.is_fallback))
        && Passage::of(state, event, step).is_some_and(has_copy)
}

impl Judge<'_> {
    /// For a file without a guard. The records of any other file show all its copies.
    pub(super) fn examine_same_folder(&mut self, position: u32, file: TransferId, recipient: &Recipient) {
        let passage = self.passage;
        let is_recorded = passage.state.gate.standings.contains(&file);
        if !(is_recorded || passage.handles_failure()) || !self.examined_folders.insert((file, recipient.clone())) {
            return;
        }
        let fallbacks = passage.fallbacks_in_folder(file, recipient);
        let mut copies: BTreeMap<Recipient, u32> = BTreeMap::new();
        if passage.handles_failure() || !fallbacks.is_empty() {
            for served in passage.served_by_normal_steps(file, recipient) {
                *copies.entry(served).or_default() += 1;
            }
        }
        // The records at the recipient itself have their own objection. Here they keep an earlier release from covering a further copy.
        let follows_release = !passage.handles_failure() && copies.contains_key(recipient);
        for (key, record) in fallbacks.into_iter().filter(|(key, _)| key.recipient != *recipient || follows_release) {
            *copies.entry(key.recipient.clone()).or_default() += record.times;
        }
        for (recipient, count) in copies {
            self.add_objection(position, file, Objection::Copies { recipient, count });
        }
    }
}

//! Steps that lead to the same folder, possibly through two sites on one server. Also without a guard, a file enters it only once,
//! unless the normal steps of one route ask for more.

use std::cell::LazyCell;
use std::collections::{BTreeMap, HashMap};

use super::aliases::roots_on_one_server;
use super::copies::{DeliveryKey, DeliveryRecord};
use super::fallbacks::is_failure_step;
use super::objection::Objection;
use super::passage::{Passage, Recipient};
use super::repeated_sends::follows_send;
use super::ruling::Judge;
use super::served_folders::{ReachedSteps, is_redirected};
use super::target_folder::TargetFolder;
use crate::ids::TransferId;
use crate::queue::EventRecord;
use crate::routes::{Destination, Step};
use crate::state::State;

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
    pub(super) fn may_reach(&self, own: &Recipient, other: &Recipient, folder: Option<&TargetFolder>) -> bool {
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

    /// The copies in this step's folder from a discarded run of its schedule, or from steps that an operator has taken out of its run.
    fn earlier_passes_in_folder(
        &self,
        file: TransferId,
        to: &Recipient,
        is_wanted: impl Fn(&Recipient) -> bool,
    ) -> Vec<(&DeliveryKey, &DeliveryRecord)> {
        if self.state.gate.is_guarded(file) {
            return Vec::new();
        }
        let targets = LazyCell::new(|| self.reached_steps().targets());
        let is_replaced = |key: &DeliveryKey, record: &DeliveryRecord| {
            // A corrected step continues the work of the former one. Only the steps of sites always name their recipient.
            let may_repeat =
                self.handles_failure() || (record.step != self.index && matches!(key.recipient, Recipient::Site(_)));
            may_repeat && !targets.iter().any(|target| target.has_made(key, record))
        };
        let is_earlier_pass = |key: &DeliveryKey, record: &DeliveryRecord| match self.end_of(record) {
            None => record.run == self.run.id && is_replaced(key, record),
            // The schedule's copies at the recipient itself have their own objection.
            Some(_) if record.schedule.is_some() => record.is_of_schedule(self.run) && key.recipient != *to,
            Some(_) => record.run == self.run.id,
        };
        // The parts of an archive have thousands of records with one folder.
        let mut verdicts = HashMap::new();
        let records = self.state.gate.records_of(file).filter(|(key, record)| {
            let judge = || is_earlier_pass(key, record) && self.may_reach(to, &key.recipient, record.folder.as_ref());
            is_wanted(&key.recipient)
                && !record.is_fallback
                && *verdicts.entry((&key.recipient, *record)).or_insert_with(judge)
        });
        records.collect()
    }

    fn reached_steps(&self) -> ReachedSteps<'_> {
        ReachedSteps { state: self.state, run: self.run, at_gate: Some(self.event.id) }
    }

    /// Whether the run's normal steps may not have been meant to deliver beside this one.
    fn is_substitute(&self) -> bool {
        self.handles_failure() || is_redirected(self.state, self.event)
    }

    /// The recipients at which the steps of the run's present route have brought the file into this step's folder.
    fn served_by_normal_steps(&self, file: TransferId, recipient: &Recipient) -> Vec<Recipient> {
        let reached = self.reached_steps();
        let served = reached.targets().into_iter().filter(|target| {
            self.may_reach(recipient, &target.recipient(), self.folder_at(target.index, &target.step).as_ref())
                && reached.may_have_served(target, self.positions_of(file))
        });
        served.map(|target| target.recipient()).collect()
    }
}

/// Whether the step repeats a copy in its folder that the records of its recipient do not show as such.
pub(super) fn repeats_in_folder(
    state: &State,
    event: &EventRecord,
    step: u32,
    file: TransferId,
    to: &Recipient,
    has_arrived: impl Fn(&Destination) -> bool,
) -> bool {
    // A step that was still trying may have been given up since.
    let is_served = |other: &Recipient| match other {
        Recipient::Site(name) => has_arrived(&Destination::site(name)),
        _ => true,
    };
    let has_copy = |at: Passage<'_>| {
        at.fallbacks_in_folder(file, to).iter().any(|(key, _)| key.recipient != *to)
            || !at.earlier_passes_in_folder(file, to, |other| other != to).is_empty()
            || at.repeated_sends(file, to).iter().any(is_served)
            || (at.is_substitute()
                && at.served_by_normal_steps(file, to).iter().any(|other| other != to && is_served(other)))
    };
    let may_count = |record: &DeliveryRecord| record.is_fallback || record.folder.is_some();
    (is_failure_step(event, step)
        || follows_send(event, step)
        || state.gate.records_of(file).any(|(_, record)| may_count(record)))
        && Passage::of(state, event, step).is_some_and(has_copy)
}

impl Judge<'_> {
    /// For a file without a guard. The records of any other file show all its copies.
    pub(super) fn examine_same_folder(&mut self, position: u32, file: TransferId, recipient: &Recipient) {
        let passage = self.passage;
        let is_recorded = passage.state.gate.standings.contains(&file);
        if !(is_recorded || passage.is_substitute()) || !self.examined_folders.insert((file, recipient.clone())) {
            return;
        }
        let fallbacks = passage.fallbacks_in_folder(file, recipient);
        let mut copies: BTreeMap<Recipient, u32> = BTreeMap::new();
        if passage.is_substitute() || !fallbacks.is_empty() {
            for served in passage.served_by_normal_steps(file, recipient) {
                *copies.entry(served).or_default() += 1;
            }
        }
        // The records at the recipient itself have their own objection. Here they keep an earlier release from covering a further copy.
        let follows_release = !passage.handles_failure() && copies.contains_key(recipient);
        for (key, record) in fallbacks.into_iter().filter(|(key, _)| key.recipient != *recipient || follows_release) {
            *copies.entry(key.recipient.clone()).or_default() += record.times;
        }
        for (key, record) in passage.earlier_passes_in_folder(file, recipient, |_| true) {
            *copies.entry(key.recipient.clone()).or_default() += record.times;
        }
        for (recipient, count) in copies {
            self.add_objection(position, file, Objection::Copies { recipient, count });
        }
    }
}

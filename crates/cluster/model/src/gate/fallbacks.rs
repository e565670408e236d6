//! The steps after `on-failure`. A program, a webhook or another account there may report the failure or pay the file, and nothing tells
//! which. A guarded file therefore reaches each of them once, but also if its checks have failed or its sender is stopped. Any other file
//! reaches a site, an account or a link once, and is reported to programs and webhooks at each failure.

use std::collections::BTreeSet;

use super::copies::{DeliveryKey, DeliveryRecord};
use super::objection::Objection;
use super::passage::{Passage, Recipient};
use super::ruling::Judge;
use super::standing::Standing;
use crate::ids::{EventId, TransferId};
use crate::queue::EventRecord;
use crate::reconciliation::Addressee;
use crate::routes::Step;
use crate::state::State;

/// A delivery that may have the same effect as the present one. At least one of the two is a failure step.
struct Substitute<'a> {
    recipient: &'a Recipient,
    run: EventId,
    step: u32,
    times: u32,
    is_fallback: bool,
}

pub(super) fn is_failure_step(event: &EventRecord, step: u32) -> bool {
    event.route.steps.iter().take(step as usize).any(|step| *step == Step::OnFailure)
}

/// Whether each repetition of this failure step could give its recipient another copy. Such a step records files without a guard too.
pub(crate) fn copies_after_failure(event: &EventRecord, index: u32) -> bool {
    let copies = |step: &Step| step.passes_file_on() && !matches!(step, Step::Webhook(_) | Step::Command { .. });
    is_failure_step(event, index) && event.route.steps.get(index as usize).is_some_and(copies)
}

/// Whether the run's failure step has delivered one of its files.
pub(crate) fn has_delivered_at(state: &State, event: &EventRecord, step: u32) -> bool {
    let files = crate::transfers::carried_by_all(state, event.id, &state.runs.work_files(event));
    files.into_iter().flat_map(|file| state.gate.records_of(file)).any(|(key, record)| {
        record.is_fallback
            && (record.run, record.step, record.end) == (event.run_id(), step, None)
            && may_go_to(state, event, step, &key.recipient)
    })
}

/// Whether the step may deliver to the recipient. A record's step may have been replaced by a correction of the route.
fn may_go_to(state: &State, event: &EventRecord, index: u32, recipient: &Recipient) -> bool {
    let Some(step) = event.route.steps.get(index as usize).filter(|step| step.passes_file_on()) else { return false };
    Addressee::all_of(state, &event.account, step).into_iter().any(|to| match (to, recipient) {
        (Addressee::Site(name), Recipient::Site(other)) => name == *other,
        // A placeholder stands for any account.
        (Addressee::Account(name), Recipient::Account(other)) => name == *other || name.contains('{'),
        (Addressee::Undecided, Recipient::Account(_)) => true,
        _ => Recipient::named_by(step).as_ref() == Some(recipient),
    })
}

/// Drops the failure steps' records of a file without a guard at the recipients of a schedule whose run has completed. The schedule
/// may leave the file in its folder, and mean to deliver it again.
pub(super) fn forget_fallbacks(state: &mut State, run: &EventRecord, file: TransferId) {
    if run.file().is_some() || state.gate.is_guarded(file) {
        return;
    }
    let is_served = |to: &Recipient| (0..run.route.steps.len() as u32).any(|step| may_go_to(state, run, step, to));
    // A retry of another run still needs its records.
    let is_over = |record: &DeliveryRecord| record.run == run.id || !state.queue.events().contains(&record.run);
    let records = state.gate.records_of(file);
    let records = records.filter(|(key, record)| record.is_fallback && is_over(record) && is_served(&key.recipient));
    for key in records.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
        state.gate.deliveries.remove(&key);
    }
}

/// Whether a failure step records even the files that have failed before their guard. A retry may bring them past it.
pub(super) fn is_fallback_of_guard(state: &State, event: &EventRecord, step: u32) -> bool {
    is_failure_step(event, step) && event.route.has_guard() && crate::legacy::has_gate(state)
}

/// The deliveries of a file that have happened or begun.
fn deliveries_of(state: &State, file: TransferId) -> Vec<Substitute<'_>> {
    let mut found = Vec::new();
    for (key, record) in state.gate.records_of(file) {
        let DeliveryRecord { run, step, times, is_fallback, .. } = *record;
        found.push(Substitute { recipient: &key.recipient, run, step, times, is_fallback });
    }
    // An idempotent call that has failed stays in flight, and may have taken effect.
    for (key, flight) in state.gate.flights_of_file(file) {
        if let Some(event) = state.queue.events().get(&key.event)
            && let Some(first) = flight.records.first()
        {
            let step = key.step;
            let is_fallback = is_failure_step(event, step);
            found.push(Substitute { recipient: &first.recipient, run: event.run_id(), step, times: 1, is_fallback });
        }
    }
    found
}

/// Whether the worker skips a failure step, because an earlier failure of the run has done its work. The gate would hold the step.
pub fn is_finished_fallback(state: &State, event: &EventRecord, step: u32) -> bool {
    is_failure_step(event, step)
        && (crate::runs::has_finished_before(state, event, step)
            || Passage::of(state, event, step)
                .is_some_and(|passage| passage.may_be_report() && passage.is_under_guard() && passage.has_run_before()))
}

impl Passage<'_> {
    fn may_be_report(&self) -> bool {
        self.handles_failure() && !matches!(self.step.kind(), "send" | "publish")
    }

    fn is_under_guard(&self) -> bool {
        self.event.route.has_guard() || super::has_guarded_file(self.state, self.event)
    }

    /// Whether this is a failure step that the gate neither judges nor records.
    pub(super) fn is_exempt(&self) -> bool {
        self.handles_failure()
            && !copies_after_failure(self.event, self.index)
            && (!self.is_under_guard() || self.repeats_key() || self.is_quarantined())
    }

    /// Whether the worker marks a program as begun, but then skips it because a scanner has not released a file.
    fn is_quarantined(&self) -> bool {
        matches!(self.step, Step::Command { .. })
            && self.files.iter().any(|one| self.state.contents.is_held(one.file.blob))
    }

    /// Whether the objection may be the very failure that the step reports.
    pub(super) fn tolerates(&self, objection: &Objection) -> bool {
        use Objection as O;
        if self.handles_failure() && self.terms.is_none() && !self.is_under_guard() {
            return !matches!(objection, O::Copies { .. });
        }
        self.may_be_report()
            && matches!(
                objection,
                O::Unchecked | O::LateQuarantine | O::Disabled { .. } | O::Removed { .. } | O::Expired { .. }
            )
    }

    /// Whether a retry would bring the recipient a file that the failure steps have given it. A move to another folder leaves no
    /// second copy.
    pub(super) fn follows_fallback(&self, recipient: &Recipient, record: &DeliveryRecord) -> bool {
        // Two failure steps may share a recipient, but a corrected route may have the same step in another place.
        let is_of_this_pass = || {
            self.handles_failure()
                && record.step <= self.index
                && is_failure_step(self.event, record.step)
                && (record.step == self.index || may_go_to(self.state, self.event, record.step, recipient))
        };
        record.is_fallback
            && !is_of_this_pass()
            && (!self.step.is_move() || (!self.handles_failure() && self.may_share_folder_with(record)))
    }

    /// Whether the failure steps' record of a file without a guard counts against this run. A resubmission counts as a
    /// consent, but a schedule's next run does not.
    pub(super) fn is_bound_by_fallback(&self, record: &DeliveryRecord) -> bool {
        record.is_fallback && (record.run == self.run.id || self.scheduled_work().is_some())
    }

    /// The copies of the run's file at `position` that the same failure step has delivered for other runs.
    pub(super) fn copies_by_other_runs(&self, file: TransferId, recipient: &Recipient, position: u32) -> u32 {
        let keys = self.keys_at(position, file, recipient);
        let records = keys.iter().filter_map(|key| self.state.gate.deliveries.get(key));
        records.filter(|one| one.run != self.run.id && self.is_bound_by_fallback(one)).map(|one| one.times).sum()
    }

    /// The copies of a file without a guard that this failure step has delivered under names other than those of the run's files.
    pub(super) fn copies_in_other_forms(&self, file: TransferId, recipient: &Recipient) -> u32 {
        let positions = self.positions_of(file).iter();
        let present: BTreeSet<_> = positions.flat_map(|position| self.keys_at(*position, file, recipient)).collect();
        let records = self.state.gate.records_of(file).filter(|(key, record)| {
            key.recipient == *recipient
                && record.step == self.index
                && self.is_bound_by_fallback(record)
                && !present.contains(key)
        });
        records.map(|(_, record)| record.times).sum()
    }

    /// The recipients at which a release of the file has shown all recorded copies.
    fn known_recipients<'s>(&self, file: TransferId, standing: &'s Standing) -> Vec<&'s Recipient> {
        let gate = &self.state.gate;
        let mut known = Vec::new();
        for consent in &standing.consents {
            let Objection::Copies { recipient, count } = consent else { continue };
            let family = gate.twins_of(file).into_iter().chain([file]);
            let records = family.flat_map(|member| gate.records_at(member, recipient));
            if records.map(|record| record.times_before(self.run.id)).sum::<u32>() <= *count {
                known.push(recipient);
            }
        }
        known
    }

    /// The deliveries of `other`, which is `file` or a twin, that this step may repeat by another way.
    fn substitutes(&self, file: TransferId, other: TransferId) -> Vec<Substitute<'_>> {
        let Some(standing) = self.state.gate.standings.get(&file) else { return Vec::new() };
        let handles_failure = self.handles_failure();
        let mut found = deliveries_of(self.state, other);
        found.retain(|one| handles_failure || one.is_fallback);
        if found.is_empty() {
            return found;
        }

        // An account that has got the file from another one must be able to send it on.
        let is_open_at_sender = !standing.is_processed && standing.sender.as_ref() == Some(&self.run.account);
        let own_account = Recipient::Account(self.run.account.to_string());
        let known = self.known_recipients(file, standing);
        let recipient = self.recipient();
        found.retain(|one| {
            let is_elsewhere = recipient.as_ref() != Some(one.recipient);
            let is_news = is_elsewhere && !known.contains(&one.recipient);
            match (handles_failure, one.run == self.run.id) {
                (true, true) => !one.is_fallback,
                (true, false) => is_news && *one.recipient != own_account,
                (false, true) => is_elsewhere,
                (false, false) => is_news && is_open_at_sender,
            }
        });
        found
    }

    /// Names the steps that may have paid `other`. The run's readers may not know the recipients of another account.
    pub(super) fn substitutes_in_words(&self, held: TransferId, other: TransferId) -> String {
        let standings = &self.state.gate.standings;
        let is_own = standings.get(&other).is_some_and(|row| row.sender.as_ref() == Some(&self.run.account));
        let mut steps = Vec::new();
        for one in self.substitutes(held, other) {
            let is_shown = is_own || one.run == self.run.id;
            let recipient = if is_shown { one.recipient.to_string() } else { "another destination".to_owned() };
            steps.push(format!("{recipient} (step {})", one.step + 1));
        }
        steps.sort_unstable();
        steps.dedup();
        steps.join(" and ")
    }

    /// Whether the step repeats a call with its idempotency key. The key may change once a run has files of its own.
    fn repeats_key(&self) -> bool {
        matches!(self.step, Step::Webhook(_) | Step::Command { .. })
            && self.step.is_idempotent()
            && !self.state.runs.files().contains(&self.event.id)
            && self.own_fallbacks(self.files[0].file.transfer).any(|(_, record)| record.step == self.index)
    }

    /// The deliveries that this run's failure steps have made to the step's recipient.
    fn own_fallbacks(&self, file: TransferId) -> impl Iterator<Item = (&DeliveryKey, &DeliveryRecord)> {
        let run = self.run.id;
        self.state.gate.records_of(file).filter(move |(key, record)| {
            record.is_fallback
                && record.run == run
                && record.end.is_none()
                && may_go_to(self.state, self.event, self.index, &key.recipient)
        })
    }

    /// The files may have other names by now, so the parts of each received file are counted.
    fn has_run_before(&self) -> bool {
        let mut files: Vec<_> = (0..self.files.len() as u32).flat_map(|position| self.transfers_at(position)).collect();
        files.sort_unstable();
        let is_delivered = |parts: &[TransferId]| {
            self.own_fallbacks(parts[0]).filter(|(_, record)| record.step == self.index).count() >= parts.len()
        };
        !files.is_empty() && files.chunk_by(|one, next| one == next).all(is_delivered)
    }
}

impl Judge<'_> {
    /// Objects if the run has failed before a guard could find the file's twins and remember it.
    pub(super) fn examine_missed_guard(&mut self, position: u32, file: TransferId) {
        let passage = self.passage;
        let Passage { state, event, .. } = *passage;
        if !passage.handles_failure() || state.gate.is_guarded(file) {
            return;
        }
        let steps = event.route.steps.iter().take_while(|step| **step != Step::OnFailure);
        let mut missed = steps.enumerate().skip(state.runs.open_step(event) as usize);
        // Nobody can read, and so pay, a file that a scanner has not released.
        if missed.any(|(index, step)| step.kind() == "guard" && !state.runs.is_excluded(event, index))
            && !state.contents.is_held(passage.files[position as usize].file.blob)
        {
            self.add_objection(position, file, Objection::Unjudged);
        }
    }

    /// Objects if a failure step and another step would each deliver the file or a twin. Both ways may lead to the same payment.
    pub(super) fn examine_fallbacks(&mut self, position: u32, file: TransferId, standing: &Standing) {
        let passage = self.passage;
        let Passage { state, event, .. } = *passage;
        if !standing.is_guarded {
            return;
        }
        for other in state.gate.twins_of(file).into_iter().chain([file]) {
            let count: u32 = passage.substitutes(file, other).iter().map(|one| one.times).sum();
            if count > 0 && passage.handles_failure() {
                self.add_objection(position, file, Objection::BeforeFallback { file: other, count });
            } else if count > 0 && !crate::runs::is_side_delivery(state, event) {
                self.add_objection(position, file, Objection::Fallback { file: other, count });
            }
        }
    }
}

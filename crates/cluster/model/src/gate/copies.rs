//! The deliveries that have happened. Those of a guarded file stay with its standing; those of other files only until a schedule's run
//! has finished them, so that the run after a discarded one repeats none. The steps after `on-failure` leave records of all files, and
//! so do [replaced steps](super::served_folders).

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::Gate;
use super::flights::{Flight, FlightKey, end_flights};
use super::objection::Objection;
use super::part_copies::digest_of_portions;
use super::passage::{Passage, Recipient, part_of};
use super::portion::Portion;
use super::same_folder::repeats_in_folder;
use super::target_folder::TargetFolder;
use crate::ids::{EventId, TransferId};
use crate::named::is_default;
use crate::names::FilePath;
use crate::queue::{EventEnd, EventRecord};
use crate::reconciliation::{Addressee, recorded_deliveries};
use crate::routes::{passing_steps, wait_for_run};
use crate::runs::{DeliveryState, SendFollowUp};
use crate::state::State;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DeliveryKey {
    pub(super) file: TransferId,
    pub(super) recipient: Recipient,
    /// Whole, unless the file or its route has a guard.
    #[serde(default, with = "crate::named::only", skip_serializing_if = "is_default")]
    pub(super) portion: Portion,
    /// See [`Passage::part_at`](super::passage::Passage::part_at).
    pub(super) part: u64,
}

/// The portion counts only if it is set, so that stored snapshots keep their digests.
impl Hash for DeliveryKey {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.file, &self.recipient, self.part).hash(hasher);
        if !self.portion.is_whole() {
            self.portion.hash(hasher);
        }
    }
}

impl DeliveryKey {
    pub(super) fn whole(file: TransferId, recipient: Recipient, part: u64) -> Self {
        Self { file, recipient, portion: Portion::WHOLE, part }
    }
}

/// All fields but `times` describe the last delivery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DeliveryRecord {
    /// Includes deliveries whose outcome has stayed unknown.
    pub(super) times: u32,
    pub(super) run: EventId,
    pub(super) step: u32,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) schedule: Option<ScheduledWork>,
    /// `None` while the run continues.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) end: Option<RunEnd>,
    /// The step follows `on-failure`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) is_fallback: bool,
    /// Only of such a step, or of a file without a guard.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) folder: Option<TargetFolder>,
    /// The file has entered a shared folder before its checks, and has not been readable yet.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) is_withheld: bool,
    /// The repetitions among `times` that have entered a shared folder before their checks, and have not been readable yet.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) withheld_repeats: u32,
}

impl Hash for DeliveryRecord {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.times, self.run, self.step, &self.schedule, self.end).hash(hasher);
        if self.is_fallback {
            self.is_fallback.hash(hasher);
        }
        if let Some(folder) = &self.folder {
            folder.hash(hasher);
        }
        if self.is_withheld {
            "withheld".hash(hasher);
        }
        if self.withheld_repeats > 0 {
            ("withheld repeats", self.withheld_repeats).hash(hasher);
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum RunEnd {
    Completed,
    /// The run was discarded, or started again, after the delivery.
    Abandoned,
    /// Nobody has found out whether the file arrived.
    InDoubt,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ScheduledWork {
    pub(super) kind: String,
    /// A digest of the steps up to the delivery. After a change of them, the recipient may need the file again.
    pub(super) steps: u64,
}

impl DeliveryRecord {
    /// One delivery by a normal step, without a schedule.
    pub(super) fn once(run: EventId, step: u32, end: Option<RunEnd>) -> Self {
        Self {
            times: 1,
            run,
            step,
            schedule: None,
            end,
            is_fallback: false,
            folder: None,
            is_withheld: false,
            withheld_repeats: 0,
        }
    }

    /// The delivery of one of the event's files.
    pub(super) fn of_flight(state: &State, event: &EventRecord, key: FlightKey, end: Option<RunEnd>) -> Self {
        let is_fallback = super::fallbacks::is_failure_step(event, key.step);
        let lacks_guard = |flight: &Flight| flight.records.iter().any(|one| !state.gate.is_guarded(one.file));
        let needs_folder = is_fallback
            || (state.formats().has(crate::Feature::BalancedDays)
                && state.gate.flights.get(&key).is_some_and(lacks_guard));
        let folder_of = |step| {
            let listed = state.runs.files().get(&event.id).and_then(|files| files.get(key.position as usize));
            TargetFolder::of(step, listed.map(|one| &one.file).or(event.file()).map(|file| &file.path))
        };
        let folder = event.route.steps.get(key.step as usize).filter(|_| needs_folder).and_then(folder_of);
        Self { is_fallback, folder, ..Self::once(event.run_id(), key.step, end) }
    }

    pub(super) fn is_of_schedule(&self, run: &EventRecord) -> bool {
        self.schedule.as_ref().is_some_and(|work| work.kind == run.kind.name())
    }

    pub(super) fn has_withheld_copy(&self) -> bool {
        self.is_withheld || self.withheld_repeats > 0
    }

    /// The deliveries without the one that this unfinished run has made.
    pub(super) fn times_before(&self, run: EventId) -> u32 {
        self.times - u32::from(self.run == run && self.end.is_none())
    }
}

impl Gate {
    pub(super) fn records_of(&self, file: TransferId) -> impl Iterator<Item = (&DeliveryKey, &DeliveryRecord)> {
        let first = DeliveryKey::whole(file, Recipient::Links, 0);
        self.deliveries.range(first..).take_while(move |(key, _)| key.file == file)
    }

    pub(super) fn records_at<'a>(
        &'a self,
        file: TransferId,
        recipient: &Recipient,
    ) -> impl Iterator<Item = &'a DeliveryRecord> + use<'a> {
        let first = DeliveryKey::whole(file, recipient.clone(), 0);
        let records = self.deliveries.range(first.clone()..);
        records
            .take_while(move |(key, _)| key.file == file && key.recipient == first.recipient)
            .map(|(_, record)| record)
    }

    /// Whether the records show that this ended event has delivered the file. Only a guarded file is sure to have records.
    pub(crate) fn proves_success(&self, file: TransferId, event: &EventRecord) -> bool {
        let recipient = event.delivery().map(|origin| Recipient::from(origin.destination.clone()));
        let mut own = self.records_of(file).filter(|(_, record)| record.run == event.run_id() && !record.is_fallback);
        own.any(|(key, record)| match &recipient {
            Some(recipient) => key.recipient == *recipient && record.end != Some(RunEnd::InDoubt),
            None => record.end == Some(RunEnd::Completed),
        })
    }

    pub(super) fn add_delivery(&mut self, key: DeliveryKey, mut record: DeliveryRecord) {
        if let Some(former) = self.deliveries.get(&key) {
            record.times += former.times;
            record.is_withheld = former.is_withheld;
            record.withheld_repeats = former.withheld_repeats;
        }
        self.deliveries.insert(key, record);
    }

    fn close_records(&mut self, file: TransferId, run: &EventRecord, end: RunEnd) {
        let forgets = end == RunEnd::Completed && !self.is_guarded(file);
        for (key, record) in self.records_of(file).map(|(key, row)| (key.clone(), row.clone())).collect::<Vec<_>>() {
            if forgets && record.is_of_schedule(run) {
                self.deliveries.remove(&key);
            } else if record.run == run.id && record.end.is_none() {
                self.deliveries.insert(key, DeliveryRecord { end: Some(end), ..record });
            }
        }
    }

    fn forget_if_blank(&mut self, file: TransferId) {
        let Some(row) = self.standings.get(&file) else { return };
        let has_verdict = row.is_guarded
            || row.bar.is_some()
            || row.is_withdrawn
            || !row.failed_sends.is_empty()
            || row.has_facts_of_arrival()
            || !row.portions.is_empty()
            || !row.packed.is_empty()
            || !row.archives.is_empty()
            || !row.doubled.is_empty()
            || row.has_unknown_deliveries;
        let is_related = !row.families.is_empty() || self.members(file).next().is_some();
        let has_deliveries = self.records_of(file).next().is_some() || self.flights_of_file(file).next().is_some();
        if !has_verdict && !is_related && !has_deliveries && row.holds.is_empty() && row.consents.is_empty() {
            self.standings.remove(&file);
        }
    }
}

/// Whether the records show that a delivery which was given up at `at_ms` has not arrived. Every doubt about a guarded file leaves a record.
pub(crate) fn proves_absence(state: &State, file: TransferId, destination: &crate::Destination, at_ms: u64) -> bool {
    let gate = &state.gate;
    gate.standings.get(&file).is_some_and(|row| row.is_guarded && row.since_ms <= at_ms && !row.has_unknown_deliveries)
        && !gate.awaits_adoption(file)
        && crate::recovery::lost_period(state).is_none_or(|period| !period.had_file(file))
        && gate.records_at(file, &destination.clone().into()).next().is_none()
}

/// Records the arrival of an AS2 message that no step waits for. Unless it `is_uncounted`, an existing record stands for it.
pub(crate) fn note_late_confirmation(state: &mut State, message: &crate::As2Dispatch, is_uncounted: bool) {
    if !crate::legacy::has_gate(state) || !state.formats().has(crate::Feature::BalancedDays) {
        return;
    }
    let recipient = Recipient::Site(message.sealed.partner.as_str().to_owned());
    // The record belongs to no run, so that it also stops the message's own.
    let record = DeliveryRecord::once(EventId(0), message.delivery.step, Some(RunEnd::Abandoned));
    let gate = &mut state.gate;
    for &file in &message.transfers {
        if gate.is_guarded(file) && (is_uncounted || gate.records_at(file, &recipient).next().is_none()) {
            gate.change_standing(file, |row| row.has_left = true);
            gate.add_delivery(DeliveryKey::whole(file, recipient.clone(), 0), record.clone());
        } else if gate.standings.contains(&file) {
            gate.change_standing(file, |row| row.failed_sends.retain(|event| *event != message.delivery.event));
        }
    }
}

/// A copy that a person has confirmed, and a receipt has refused.
pub(crate) struct RefusedCopy<'a> {
    pub(crate) run: EventId,
    /// The [digest of its part](super::digest_of_part), if it has one.
    pub(crate) source: u64,
    /// Its path in the run, if the file has several parts.
    pub(crate) path: Option<&'a FilePath>,
    /// The step has sent no other part of the file.
    pub(crate) is_alone: bool,
}

impl RefusedCopy<'_> {
    fn may_have(&self, key: &DeliveryKey, record: &DeliveryRecord) -> bool {
        if !key.portion.is_whole() {
            return digest_of_portions(std::slice::from_ref(&key.portion)) == self.source;
        }
        // The route may be gone, and with it the number of its earlier deliveries.
        let has_path = |path: &FilePath| (0..=record.step as usize).any(|earlier| part_of(earlier, path) == key.part);
        self.path.map_or(self.is_alone, has_path)
    }
}

/// Takes the copy back. One whose record cannot be told stays, so a person decides about its next delivery.
pub(crate) fn note_late_refusal(state: &mut State, file: TransferId, site: &str, copy: &RefusedCopy<'_>) {
    let gate = &mut state.gate;
    let site = Recipient::Site(site.to_owned());
    let run = copy.run;
    let refused = gate.records_of(file).filter(|(key, record)| key.recipient == site && copy.may_have(key, record));
    let records: Vec<_> = refused.map(|(key, record)| (key.clone(), record.clone())).collect();
    let [(key, record)] = records.as_slice() else {
        // A failure step would leave the part out.
        let own = gate.records_of(file).filter(|(key, one)| key.recipient == site && one.is_fallback && one.run == run);
        for key in own.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            gate.deliveries.update(&key, |record| record.end = Some(RunEnd::InDoubt));
        }
        return;
    };
    if record.times > 1 {
        // The remaining copies may be older than the record's run, which must not take one for its own.
        let end = record.end.or((record.run == run).then_some(RunEnd::InDoubt));
        gate.deliveries.insert(key.clone(), DeliveryRecord { times: record.times - 1, end, ..record.clone() });
    } else if record.run == run {
        gate.deliveries.remove(key);
    }
    // A consent names a number of copies, which another copy could reach again.
    for twin in gate.twins_of(file).into_iter().chain([file]) {
        if gate.standings.contains(&twin) {
            gate.change_standing(twin, |row| {
                row.consents.retain(|one| !matches!(one, Objection::Copies { recipient, .. } if *recipient == site));
            });
        }
    }
}

/// The twin that the site has, with its run, if the site has neither the file nor another twin.
pub(crate) fn only_twin_at(state: &State, file: TransferId, site: &str) -> Option<(TransferId, EventId)> {
    let site = Recipient::Site(site.to_owned());
    let family = state.gate.twins_of(file).into_iter().chain([file]);
    let mut delivered = family.filter_map(|one| Some((one, state.gate.records_at(one, &site).next()?.run)));
    let first = delivered.next()?;
    (first.0 != file && delivered.next().is_none()).then_some(first)
}

fn recipient_at(destination: &Addressee, step: &crate::Step) -> Option<Recipient> {
    match destination {
        Addressee::Site(name) => Some(Recipient::Site(name.clone())),
        Addressee::Account(name) => Some(Recipient::Account(name.clone())),
        _ => Recipient::named_by(step),
    }
}

/// Whether the destination has got some of the run's file at `position` under another name, or in another form.
pub(crate) fn repeats_other_part(
    state: &State,
    event: &EventRecord,
    step: u32,
    position: u32,
    file: TransferId,
    destination: &Addressee,
) -> bool {
    if !state.gate.is_guarded(file) || (state.gate.is_in_one_piece(file) && !state.gate.has_doubled_contents(file)) {
        return false;
    }
    let Some(passage) = Passage::of(state, event, step) else { return false };
    recipient_at(destination, passage.step).is_some_and(|to| passage.repeats_other_part(position, file, &to))
}

/// Whether the file has deliveries on record, but none at this site.
pub(crate) fn has_only_other_sites(state: &State, file: TransferId, destination: &Addressee) -> bool {
    let Addressee::Site(name) = destination else { return false };
    state.gate.has_records(file) && state.gate.records_at(file, &Recipient::Site(name.clone())).next().is_none()
}

/// A twin of the file that the destination of this step has got, or may have got.
pub(crate) fn delivered_twin(
    state: &State,
    event: &EventRecord,
    step: u32,
    position: u32,
    file: TransferId,
    destination: &Addressee,
) -> Option<TransferId> {
    let recipient = recipient_at(destination, event.route.steps.get(step as usize)?)?;
    // One command may publish two twins. The older file then counts as the first.
    let is_simultaneous = |record: &DeliveryRecord| {
        matches!(recipient, Recipient::Account(_) | Recipient::Links)
            && (record.run, record.step, record.times) == (event.run_id(), step, 1)
    };
    let twin = state.gate.twins_of(file).into_iter().find(|twin| {
        !state.gate.are_lookalikes(file, *twin)
            && state.gate.records_at(*twin, &recipient).any(|record| *twin < file || !is_simultaneous(record))
    });
    let has_arrived = |site: &crate::Destination| {
        let site = Addressee::from(site.clone());
        state.transfer(file).is_none_or(|row| recorded_deliveries(row).iter().any(|one| one.destination == site))
    };
    let at_alias = || {
        let mut records =
            state.gate.twins_of(file).into_iter().chain([file]).flat_map(|one| state.gate.records_of(one));
        let is_elsewhere = state.gate.is_guarded(file) && records.any(|(key, _)| key.recipient != recipient);
        is_elsewhere.then(|| Passage::of(state, event, step)?.copy_at_alias(position, file, &recipient))?
    };
    twin.or_else(at_alias)
        .or_else(|| super::shares::copy_by_other_way(state, event, file, &recipient))
        .or_else(|| repeats_in_folder(state, event, step, file, &recipient, has_arrived).then_some(file))
}

/// Whether the run delivers its files for good. A webhook or a copy may only announce a file that a schedule is going to send.
pub(crate) fn is_last_run(state: &State, event: &EventRecord) -> bool {
    let is_awaited = || event.file().is_some_and(|file| wait_for_run(state, &event.account, &file.path).is_some());
    passing_steps(&event.route.steps)
        .any(|step| matches!(step.kind(), "send" | "publish") || step.is_move() || !is_awaited())
}

/// Whether the step has delivered all files, with their triggers and commands.
fn is_step_delivered(state: &State, event: &EventRecord, index: u32) -> bool {
    let Some(passage) = Passage::of(state, event, index) else {
        return matches!(state.runs.branch_progress(event.id, index), crate::BranchProgress::Delivered(_));
    };
    let known = state.runs.deliveries(event.id, index);
    let is_done = |position: u32| known.state_of(position) == DeliveryState::Delivered;
    let files = passage.files.len() as u32;
    let terms = passage.terms.as_ref().filter(|_| !passage.can_leave_out());
    let last = terms.map(|terms| if terms.trigger.is_some() { SendFollowUp::Trigger } else { SendFollowUp::Commands });
    (0..files).all(|position| is_done(position) && last.is_none_or(|last| is_done(last.position(position, files))))
}

/// Whether the site's own commands after a delivery have yet to succeed.
fn owes_site_commands(state: &State, event: &EventRecord) -> bool {
    let Some(passage) = Passage::of(state, event, event.next_step) else { return false };
    let Some(site) = passage.recipient().and_then(|to| super::aliases::site_of(state, &to)) else { return false };
    let settings: serde_json::Value = serde_json::from_str(&site.settings).unwrap_or_default();
    let files = passage.files.len() as u32;
    let last = SendFollowUp::Commands.position(files - 1, files);
    settings["site"]["after_send"].as_array().is_some_and(|commands| !commands.is_empty())
        && state.runs.deliveries(event.id, event.next_step).state_of(last) != DeliveryState::Delivered
}

/// Whether the event is a delivery whose files have all arrived, and whose end no worker has reported yet.
pub(crate) fn lacks_only_report(state: &State, event: &EventRecord) -> bool {
    use crate::queue::EventState as S;
    let has_died = matches!(event.state, S::Dead { .. })
        && state.formats().has(crate::Feature::BalancedDays)
        && (event.has_lost_report() || !owes_site_commands(state, event));
    state.formats().has(crate::Feature::SafeRecovery)
        && event.delivery().is_some()
        && (has_died || matches!(event.state, S::Ready { .. } | S::Leased(_) | S::Waiting { .. }))
        && (state.runs.open_step(event)..=event.delivery_step()).all(|index| is_step_delivered(state, event, index))
}

/// Whether a file's own run has stopped in a `send` that has nothing left to do, and no delivery or check follows.
pub(crate) fn has_finished_last_send(state: &State, event: &EventRecord) -> bool {
    let steps = event.route.steps.iter().take_while(|step| **step != crate::Step::OnFailure);
    let mut ahead = steps.skip(event.next_step as usize);
    state.formats().has(crate::Feature::BalancedDays)
        && event.file().is_some()
        && !event.awaits_late_files()
        && ahead.next().is_some_and(|step| step.kind() == "send")
        && !ahead.any(|step| step.passes_file_on() || step.is_check())
        && is_step_delivered(state, event, event.next_step)
        && !owes_site_commands(state, event)
}

/// Whether the event has made all its deliveries, so that ending it would stop none.
pub(crate) fn has_delivered_all(state: &State, event: &EventRecord) -> bool {
    let steps = (0..).zip(&event.route.steps).take_while(|(_, step)| **step != crate::Step::OnFailure);
    let mut ahead = steps.skip(state.runs.open_step(event) as usize);
    state.formats().has(crate::Feature::SafeRecovery)
        && is_last_run(state, event)
        && crate::transfers::transfers_of_run(state, event).iter().all(|file| state.gate.has_records(*file))
        && ahead.all(|(index, step)| !step.passes_file_on() || is_step_delivered(state, event, index))
}

/// Records the end of a run, or that it starts again. Call this while the run still has its files.
pub(crate) fn end_run(state: &mut State, event: &EventRecord, end: EventEnd) {
    let is_completed = end == EventEnd::Completed;
    if !is_completed {
        super::uploads::doubt_uploads(state, event);
        // An event that starts again may still deliver.
        if !state.queue.events().contains(&event.id) {
            super::refusals::note_failed_sends(state, event);
        }
    }
    end_flights(state, event, is_completed);
    if state.gate.standings.is_empty() || event.run_id() != event.id {
        return;
    }
    if !is_completed && state.formats().has(crate::Feature::BalancedDays) {
        super::standing::keep_with_originals(state, event);
    }
    let delivers = is_last_run(state, event);
    for file in crate::transfers::transfers_of_run(state, event) {
        if !state.gate.standings.contains(&file) {
            continue;
        }
        if is_completed {
            super::fallbacks::forget_fallbacks(state, event, file);
        }
        state.gate.close_records(file, event, if is_completed { RunEnd::Completed } else { RunEnd::Abandoned });
        // A run that only checks the file leaves its consents to the schedule that delivers it.
        if delivers || !is_completed {
            state.gate.change_standing(file, |row| {
                // A schedule that leaves its file in the folder asks about a recovery only once.
                let is_answered = is_completed && !row.is_guarded;
                row.consents
                    .retain(|one| one.is_listing() || (is_answered && matches!(one, Objection::LostPeriod { .. })));
                row.repeated_parts = None;
                row.is_processed |= is_completed && !event.is_resend();
            });
        }
        state.gate.forget_if_blank(file);
    }
}

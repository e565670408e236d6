//! The gate's questions about the files that a step is about to deliver. Asking them changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use super::copies::{DeliveryKey, DeliveryRecord, RunEnd};
use super::flights::LeftOut;
use super::objection::Objection;
use super::part_copies::PartCopies;
use super::passage::{Departure, Passage, Recipient};
use super::standing::{Bar, Standing};
use super::verdicts::makes_checks;
use crate::ids::{EventId, TransferId};
use crate::names::AccountName;
use crate::queue::EventState;
use crate::{partners, runs};

/// The answers for all files. The fields are in the order in which they take effect.
#[derive(Default)]
pub(super) struct Ruling {
    /// Why the run must end.
    pub(super) end: Option<String>,
    pub(super) left_out: BTreeMap<u32, LeftOut>,
    /// Why the facts are about to change.
    pub(super) wait: Option<String>,
    /// Each with the position of the run's file.
    pub(super) objections: BTreeMap<(Objection, TransferId), u32>,
}

impl Ruling {
    pub(super) fn of(passage: &Passage<'_>, departures: &[Departure], now_ms: u64) -> Self {
        let mut judge = Judge {
            passage,
            now_ms: now_ms.max(passage.state.clock_ms()),
            lost_period: crate::recovery::lost_period(passage.state),
            ruling: Self::default(),
            ahead: BTreeMap::new(),
            counted: BTreeMap::new(),
            counted_twins: BTreeMap::new(),
            other_forms: BTreeMap::new(),
            part_copies: BTreeMap::new(),
            searched_files: BTreeSet::new(),
            examined_origins: BTreeSet::new(),
            examined_aliases: BTreeSet::new(),
            examined_ways: BTreeSet::new(),
            examined_folders: BTreeSet::new(),
            examined_sends: BTreeSet::new(),
            searched_places: BTreeSet::new(),
        };
        departures.iter().for_each(|departure| judge.examine(departure));
        judge.ruling
    }

    pub(super) fn is_open(&self) -> bool {
        self.end.is_none() && self.left_out.is_empty() && self.wait.is_none() && self.objections.is_empty()
    }
}

pub(super) struct Judge<'a> {
    pub(super) passage: &'a Passage<'a>,
    now_ms: u64,
    lost_period: Option<crate::recovery::LostPeriod>,
    pub(super) ruling: Ruling,
    /// By family: the files that leave before the present one, with their positions.
    ahead: BTreeMap<(TransferId, Recipient), BTreeMap<TransferId, Vec<u32>>>,
    /// The recorded copies of files without a guard. An archive asks once for each of its entries.
    counted: BTreeMap<(TransferId, Recipient), u32>,
    counted_twins: BTreeMap<(TransferId, Recipient), u32>,
    other_forms: BTreeMap<(TransferId, Recipient), u32>,
    part_copies: BTreeMap<(TransferId, Recipient), PartCopies>,
    /// The files and places whose flights have been looked at.
    searched_files: BTreeSet<(TransferId, Recipient)>,
    pub(super) searched_places: BTreeSet<crate::Sha256>,
    examined_origins: BTreeSet<TransferId>,
    examined_aliases: BTreeSet<TransferId>,
    examined_ways: BTreeSet<(TransferId, Recipient)>,
    pub(super) examined_folders: BTreeSet<(TransferId, Recipient)>,
    pub(super) examined_sends: BTreeSet<TransferId>,
}

impl Judge<'_> {
    pub(super) fn add_objection(&mut self, position: u32, file: TransferId, objection: Objection) {
        if self.passage.tolerates(&objection) {
            return;
        }
        let standing = self.passage.state.gate.standings.get(&file);
        if !standing.is_some_and(|row| self.passage.is_overruled(&objection, &row.consents)) {
            self.ruling.objections.entry((objection, file)).or_insert(position);
        }
    }

    /// `task` completes "waiting for event 7".
    pub(super) fn wait_for(&mut self, event: EventId, task: &str) {
        let advice = match self.passage.state.queue.events().get(&event).map(|other| &other.state) {
            Some(EventState::Dead { .. }) => "; that event has failed: retry or discard it",
            Some(EventState::OutcomeUnknown { .. }) => "; its outcome is unknown: resolve it",
            Some(EventState::Held { .. }) => "; that event is held: release or reject it",
            _ => "",
        };
        self.ruling.wait.get_or_insert_with(|| format!("waiting for event {event} {task}{advice}"));
    }

    fn examine(&mut self, departure: &Departure) {
        let Passage { state, event, .. } = *self.passage;
        let position = departure.position;
        let files = self.passage.transfers_at(position);
        if files.iter().any(|file| state.gate.awaits_adoption(*file)) {
            self.ruling.wait =
                Some("waiting until the upgrade has recorded the deliveries of earlier files".to_owned());
            return;
        }
        if let Some(key) = self.abandoned_delivery(departure, &files) {
            self.ruling.left_out.insert(position, LeftOut::Delivered(key));
            return;
        }
        self.examine_place(position);
        for file in files {
            self.examine_account(position, file, &event.account, event.created_ms);
            self.examine_cut_offs(position, file, state.runs.cut_offs_ms(event.id));
            self.examine_missed_guard(position, file);
            self.examine_archives(position, file);
            if state.gate.standings.get(&file).is_some_and(|row| row.is_quarantined_late) {
                self.add_objection(position, file, Objection::LateQuarantine);
            }
            if let Some(period) = self.lost_period {
                self.examine_lost_period(departure, file, period);
            }
            if let Some(recipient) = &departure.recipient {
                self.examine_repeated_sends(position, file, recipient);
                if !state.gate.is_guarded(file) {
                    self.examine_same_folder(position, file, recipient);
                }
            }
            let Some(standing) = state.gate.standings.get(&file) else { continue };
            self.examine_standing(position, file, standing);
            if let Some(recipient) = &departure.recipient {
                self.examine_copies(position, file, standing, recipient);
                if standing.is_guarded && self.examined_aliases.insert(file) {
                    self.examine_aliases(position, file, recipient);
                }
                if standing.is_guarded && self.examined_ways.insert((file, recipient.clone())) {
                    self.examine_share_aliases(position, file, recipient);
                }
            }
        }
    }

    /// The record of this very delivery, if a discarded run of the same schedule or this run's failure steps have made it.
    fn abandoned_delivery(&self, departure: &Departure, files: &[TransferId]) -> Option<DeliveryKey> {
        let passage = self.passage;
        let may_have_one = passage.scheduled_work().is_some() || passage.handles_failure();
        if !may_have_one || files.len() > 1 || !passage.can_leave_out() {
            return None;
        }
        let standing = passage.state.gate.standings.get(&files[0])?;
        let [key] = passage.keys_at(departure.position, files[0], departure.recipient.as_ref()?).try_into().ok()?;
        let record = passage.state.gate.deliveries.get(&key)?;
        // An archive of several parts may have other entries this time.
        let is_joint = standing.is_split && passage.state.runs.selected_count(passage.run.id) > passage.files.len();
        let is_wanted =
            |consent: &Objection| matches!(consent, Objection::Copies { recipient, .. } if *recipient == key.recipient);
        // A guarded file whose run is missing is held instead.
        let end = if standing.is_guarded { record.end } else { passage.end_of(record) };
        let is_same = match end {
            None => passage.handles_failure() && record.run == passage.run.id,
            Some(RunEnd::Abandoned | RunEnd::Completed) if passage.handles_failure() => {
                !standing.is_guarded && passage.is_bound_by_fallback(record)
            }
            Some(RunEnd::Abandoned) => {
                record.schedule.is_some() && record.schedule.as_ref() == passage.scheduled_work()
            }
            Some(RunEnd::Completed | RunEnd::InDoubt) => false,
        };
        (is_same && !is_joint && !standing.consents.iter().any(is_wanted)).then_some(key)
    }

    fn examine_account(&mut self, position: u32, file: TransferId, name: &AccountName, since_ms: u64) {
        let state = self.passage.state;
        let row = state.partners.accounts().get(name);
        match row.filter(|_| partners::check_same_account(state, name, since_ms).is_ok()) {
            Some(row) if row.enabled => {}
            Some(row) => {
                self.add_objection(position, file, Objection::Disabled { account: name.clone(), version: row.version })
            }
            None => self.add_objection(position, file, Objection::Removed { account: name.clone() }),
        }
    }

    fn examine_cut_offs(&mut self, position: u32, file: TransferId, cut_offs_ms: &[u64]) {
        let Passage { state, event, .. } = *self.passage;
        if cut_offs_ms.is_empty() || self.passage.handles_failure() || runs::is_side_delivery(state, event) {
            return;
        }
        if state.clock_doubt().is_some() {
            self.ruling.wait.get_or_insert_with(|| crate::ClockDoubt::WAIT_REASON.to_owned());
        } else if let Some(at_ms) = cut_offs_ms.iter().copied().filter(|at_ms| *at_ms <= self.now_ms).max() {
            self.add_objection(position, file, Objection::CutOff { at_ms });
        }
    }

    fn examine_standing(&mut self, position: u32, file: TransferId, standing: &Standing) {
        let Passage { state, run, .. } = *self.passage;
        match standing.bar {
            None => {}
            Some(Bar::Unchecked { checks }) if makes_checks(run, file, checks) => {}
            Some(Bar::Unchecked { .. }) => self.add_objection(position, file, Objection::Unchecked),
            Some(_) if run.is_resend() => self.add_objection(position, file, Objection::Refused),
            Some(Bar::Rejected) => self.ruling.end = Some(format!("{} was rejected", file.in_words())),
            Some(Bar::Replaced { by }) => {
                self.ruling.end = Some(format!("transfer {file} was replaced by transfer {by}"))
            }
        }
        let is_own_run =
            |other: &&crate::EventRecord| other.id != run.id && other.file().is_some_and(|own| own.transfer == file);
        if let Some(holder) = standing.holders(state).find(is_own_run) {
            self.wait_for(holder.id, &format!("to pass transfer {file}"));
        }
        if standing.is_uncertain_download && !standing.is_processed {
            self.add_objection(position, file, Objection::UncertainDownload);
        }
        if standing.may_repeat_old_fetch && !standing.is_processed {
            self.add_objection(position, file, Objection::OldFetch);
        }
        if let Some(twin) = state.gate.unmatched_late_twin(file)
            && !self.passage.is_settled(twin.0, standing)
        {
            self.add_objection(position, file, Objection::LateTwin { file: twin });
        }
        if standing.is_withdrawn {
            self.add_objection(position, file, Objection::Withdrawn);
        }
        // An archive asks once for each of its entries.
        if self.examined_origins.insert(file) {
            self.examine_growth(position, file, standing);
            self.examine_sender(position, file, standing);
            self.examine_fallbacks(position, file, standing);
        }
    }

    /// Later runs that only file a finished payment away depend on neither its sender nor its day.
    fn examine_sender(&mut self, position: u32, file: TransferId, standing: &Standing) {
        let Passage { state, run, index, .. } = *self.passage;
        let Some(sender) = &standing.sender else { return };
        let is_repeated = run.is_resend() || standing.consents.iter().any(Objection::needs_single_release);
        // Late files can bring back a delivery whose run has ended here.
        let outlives_run = state.formats().has(crate::Feature::SafeRecovery)
            && !state.queue.events().contains(&self.passage.event.run_id());
        let is_open = !standing.is_processed || is_repeated || outlives_run;
        // Another account may collect the payments of several senders, and send them later.
        let has_reached_site = || {
            let mut records = state.gate.records_of(file).filter(|(_, record)| record.run != run.id);
            records.any(|(key, _)| matches!(key.recipient, Recipient::Site(_)))
        };
        if is_open || (run.account != *sender && !has_reached_site()) {
            self.examine_sending_account(position, file, sender, standing.since_ms);
        }
        // The guard of a collecting account records that account as the sender.
        let uploader = crate::reconciliation::uploader_of(state, file).filter(|uploader| *uploader != sender);
        if let Some(uploader) = uploader.filter(|_| state.formats().has(crate::Feature::BalancedDays))
            && (is_open || !has_reached_site())
        {
            let since_ms = state.transfer(file).map_or(standing.since_ms, |row| row.stored_ms);
            self.examine_sending_account(position, file, uploader, since_ms);
        }
        if is_open && !run.route.steps.iter().skip(index as usize).any(|step| step.kind() == "guard") {
            self.examine_cut_offs(position, file, &standing.cut_offs_ms);
        }
    }

    fn examine_sending_account(&mut self, position: u32, file: TransferId, name: &AccountName, since_ms: u64) {
        self.examine_account(position, file, name, since_ms);
        if let Some(at_ms) = self.passage.state.settings_of(name).expires_ms().filter(|at_ms| *at_ms <= self.now_ms) {
            self.add_objection(position, file, Objection::Expired { account: name.clone(), at_ms });
        }
    }

    fn examine_copies(&mut self, position: u32, file: TransferId, standing: &Standing, recipient: &Recipient) {
        let Passage { state, event, index, .. } = *self.passage;
        let mut count = self.own_copies(position, file, standing, recipient);
        if standing.is_guarded {
            let mut ahead = self.take_turn(position, file, standing, recipient);
            for other in state.gate.twins_of(file).into_iter().chain([file]) {
                if super::consent::lacks_records(state, other, file) {
                    self.add_objection(position, file, Objection::UnknownCopy { file: other });
                }
                if other != file {
                    let records = state.gate.records_at(other, recipient).map(|record| record.times);
                    count += *self.counted_twins.entry((other, recipient.clone())).or_insert_with(|| records.sum());
                } else if standing.has_parts && !self.searched_files.insert((file, recipient.clone())) {
                    continue;
                }
                let flights = state.gate.flights_of_file(other).filter(|(_, flight)| flight.goes_to(recipient));
                for (key, _) in flights {
                    if key.event != event.id {
                        self.wait_for(
                            key.event,
                            &format!("to finish the delivery of {} to {recipient}", other.in_words()),
                        );
                    } else if key.step == index && key.position < position && (other != file || !standing.has_parts) {
                        ahead.insert((other, key.position));
                    }
                }
            }
            count += ahead.len() as u32 + u32::from(self.passage.is_doubled_at(position, file, recipient));
        }
        if count > 0 {
            self.add_objection(position, file, Objection::Copies { recipient: recipient.clone(), count });
        }
    }

    /// Returns the copies that this step would deliver first.
    fn take_turn(
        &mut self,
        position: u32,
        file: TransferId,
        standing: &Standing,
        recipient: &Recipient,
    ) -> BTreeSet<(TransferId, u32)> {
        let mut ahead = BTreeSet::new();
        for family in self.passage.state.gate.families_of(file) {
            let members = self.ahead.entry((family, recipient.clone())).or_default();
            for (other, positions) in members.iter().filter(|(other, _)| **other != file || !standing.has_parts) {
                ahead.extend(positions.iter().map(|position| (*other, *position)));
            }
            members.entry(file).or_default().push(position);
        }
        ahead
    }

    /// Two steps of one run may deliver to one recipient, and a schedule may take the parts of a file in several runs.
    fn own_copies(&mut self, position: u32, file: TransferId, standing: &Standing, recipient: &Recipient) -> u32 {
        let Passage { state, run, index, .. } = *self.passage;
        let passage = self.passage;
        if standing.is_guarded && standing.has_parts {
            let copies = self.part_copies.entry((file, recipient.clone()));
            return copies.or_insert_with(|| PartCopies::of(passage, file, recipient)).count(passage, position);
        }

        let is_guarded = standing.is_guarded || passage.event.route.has_guard();
        // Without a guard, a route may mean to send its failures to another folder of the same recipient.
        let repeats_fallback = |record: &DeliveryRecord| {
            let is_same_target = || passage.handles_failure() || passage.may_share_folder_with(record);
            passage.follows_fallback(recipient, record)
                && (is_guarded || (passage.is_bound_by_fallback(record) && is_same_target()))
        };
        if !standing.is_guarded && super::copies_after_failure(passage.event, index) {
            // The step's own progress tells which files this run has sent.
            if state.runs.earlier_progress(passage.event.id, index).is_some() {
                return passage.copies_by_other_runs(file, recipient, position);
            }
            let count = self.copies_of_failure_step(position, file, recipient);
            if count > 0 {
                return count;
            }
        }

        let copies = |record: &DeliveryRecord| match standing.is_guarded {
            _ if repeats_fallback(record) => record.times,
            true if record.step == index => record.times,
            true => record.times_before(run.id),
            false if passage.end_of(record).is_some() && record.is_of_schedule(run) => record.times,
            false => 0,
        };
        if !standing.has_parts {
            state.gate.records_at(file, recipient).map(copies).sum()
        } else if standing.is_split && passage.scheduled_work().is_some() {
            let keys = passage.keys_at(position, file, recipient);
            let record = keys.iter().find_map(|key| state.gate.deliveries.get(key));
            // An unfinished run may have delivered this part under another name.
            let unfinished =
                |record: &DeliveryRecord| if record.end == Some(RunEnd::Completed) { 0 } else { copies(record) };
            record.map_or_else(|| self.recorded_copies(file, recipient, unfinished), copies)
        } else {
            self.recorded_copies(file, recipient, copies)
        }
    }

    /// The copies that this step has made at an earlier failure, if the run's file at `position` may be one of them.
    fn copies_of_failure_step(&mut self, position: u32, file: TransferId, recipient: &Recipient) -> u32 {
        let passage = self.passage;
        let keys = passage.keys_at(position, file, recipient);
        let own = keys.iter().filter_map(|key| passage.state.gate.deliveries.get(key));
        let own: u32 = own.filter(|record| passage.is_bound_by_fallback(record)).map(|record| record.times).sum();
        let others = self.other_forms.entry((file, recipient.clone()));
        own + *others.or_insert_with(|| passage.copies_in_other_forms(file, recipient))
    }

    fn recorded_copies(
        &mut self,
        file: TransferId,
        recipient: &Recipient,
        copies: impl Fn(&DeliveryRecord) -> u32,
    ) -> u32 {
        let records = self.passage.state.gate.records_at(file, recipient);
        *self.counted.entry((file, recipient.clone())).or_insert_with(|| records.map(copies).sum())
    }
}

//! The deliveries of a transfer: the records that their events leave in its row, and the list that users see.
//!
//! A step with one destination leaves no record. Its delivery is derived from the file's names, its reports and its event.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::file_names::NameScope;
use super::notes::{AddressedNote, TransferNote, send_notes};
use super::run_states::{other_run, other_transfers, reason_of};
use super::status::{OtherRun, TransferNotes};
use super::transfer::{Transfer, TransferState};
use crate::files::Receiver;
use crate::ids::EventId;
use crate::names::FilePath;
use crate::queue::{EventRecord, EventState};
use crate::reconciliation::{Addressee, LATE_REFUSAL, RecordedDelivery, late_refusals, recorded_deliveries};
use crate::routes::{Destination, Step};
use crate::state::State;
use crate::step_report::{StepReport, StepResult};

/// The part of a run's record that only a delivery has.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct DeliveryNotes {
    destination: Destination,
    attempts: u32,
    is_resend: bool,
    /// The delivery does not decide the file's state: later work has made up for it, or its step has another main destination.
    is_superseded: bool,
}

impl DeliveryNotes {
    fn title(&self) -> String {
        format!("{} to {}: ", if self.is_resend { "resend" } else { "delivery" }, self.destination)
    }
}

impl OtherRun {
    pub(super) fn delivery(&self) -> Option<&DeliveryNotes> {
        self.delivery.as_deref()
    }

    /// Completes the record if the event is a delivery. The reason then names the destination, since it may become that of the file.
    pub(super) fn completed_for(mut self, state: &State, event: &EventRecord) -> Self {
        if let Some(origin) = event.delivery() {
            let destination = origin.destination.clone();
            let is_resend = event.is_resend();
            let is_superseded = self.state != TransferState::Held && crate::runs::is_side_delivery(state, event);
            let notes = DeliveryNotes { destination, attempts: event.attempt, is_resend, is_superseded };
            self.failure = self.failure.map(|failure| notes.title() + &failure);
            self.route.1.clone_from(&origin.run_kind);
            self.delivery = Some(Box::new(notes));
        }
        self
    }

    /// The same record of a delivery, which no longer decides the file's state.
    pub(super) fn superseded(mut self) -> Self {
        self.delivery.iter_mut().for_each(|notes| notes.is_superseded = true);
        self
    }

    /// Whether the record can decide the state of a file that is in this state otherwise.
    pub(super) fn counts_beside(&self, other: TransferState) -> bool {
        let Some(notes) = self.delivery() else { return true };
        let is_usual = self.state == TransferState::InProgress && other == self.state && self.failure.is_none();
        !(is_usual || notes.is_superseded || (notes.is_resend && self.is_over))
    }
}

impl Transfer {
    /// The open deliveries beside that to the main destination. They do not show in the file's state.
    fn side_deliveries(&self) -> impl Iterator<Item = &OtherRun> {
        self.notes.runs.iter().filter(|run| !run.is_over && run.delivery().is_some_and(|notes| notes.is_superseded))
    }

    pub fn has_open_side_delivery(&self) -> bool {
        self.side_deliveries().next().is_some()
    }

    pub fn has_failed_side_delivery(&self) -> bool {
        self.side_deliveries().any(|run| run.state.is_failure())
    }

    /// Stops counting the failures from before `left_ms`. The row `old` has had them too, and has since been processed.
    pub(crate) fn drop_settled_failures(&mut self, old: &Self, left_ms: u64) {
        let is_settled = |run: &OtherRun| {
            let is_unchanged = old.notes.runs.contains(run);
            run.is_over && run.state.is_failure() && run.since_ms <= left_ms && !is_unchanged
        };
        self.notes.change(|notes| {
            notes.supersede_deliveries(is_settled);
            notes.runs.retain(|run| run.delivery().is_some() || !is_settled(run));
        });
    }

    /// The reason with which the event, or a later delivery of its route, has given up this selected file.
    pub(crate) fn failure_in(&self, event: &EventRecord) -> Option<&str> {
        let is_its_delivery = |one: &OtherRun| {
            event.delivery().is_none()
                && one.event > event.id
                && one.route == event.route_key()
                && one.delivery().is_some_and(|notes| !notes.is_superseded && !notes.is_resend)
        };
        let mut failed = self.notes.runs.iter().filter(|one| one.is_over && one.state.is_failure());
        let record = failed.find(|one| one.event == event.id || is_its_delivery(one))?;
        Some(record.failure.as_deref().unwrap_or_default())
    }

    /// Adds the ended runs that only the old site has had. A failure does not count if this site has made up for it.
    pub(crate) fn add_late_ends(&mut self, old: &Self, is_late: impl Fn(EventId) -> bool, is_delivered_here: bool) {
        let own = self.notes.runs.clone();
        let has_reached = |destination: &Destination| {
            let succeeded = own.iter().filter(|one| one.state == TransferState::Processed);
            succeeded.filter_map(OtherRun::delivery).any(|notes| notes.destination == *destination)
        };
        let is_missing = |run: &&OtherRun| is_late(run.event) && own.iter().all(|one| one.event != run.event);
        let records = old.notes.runs.iter();
        for run in records.filter(|run| run.is_over).filter(is_missing) {
            let record = match run.delivery() {
                Some(notes) if has_reached(&notes.destination) => run.clone().superseded(),
                None if is_delivered_here => continue,
                _ => run.clone(),
            };
            self.notes.change(|notes| notes.set_run(&record));
        }
    }

    /// Whether the row records the end of a delivery that this run has started.
    pub(super) fn has_ended_delivery(&self, run: &EventRecord, destination: &Destination) -> bool {
        let records = self.notes.runs.iter();
        let own = records.filter(|one| one.is_over && one.event > run.id && one.route == run.route_key());
        own.filter_map(OtherRun::delivery).any(|notes| notes.destination == *destination)
    }
}

impl TransferNotes {
    /// When the main destination got the file, if the run `own` waits only for its other destinations.
    pub(super) fn main_delivered_ms(&self, own: Option<EventId>) -> Option<u64> {
        let of_run =
            || self.runs.iter().filter(|run| Some(run.event) > own).filter_map(|run| Some((run, run.delivery()?)));
        of_run().find(|(run, notes)| notes.is_superseded && !run.is_over)?;
        let (main, _) =
            of_run().filter(|(_, notes)| !notes.is_superseded && !notes.is_resend).max_by_key(|(run, _)| run.event)?;
        (main.state == TransferState::Processed).then_some(main.since_ms)
    }

    /// Keeps the deliveries that were given up in the list, but no longer counts them as failures.
    pub(super) fn supersede_deliveries(&mut self, is_meant: impl Fn(&OtherRun) -> bool) {
        for run in self.runs.iter_mut().filter(|run| run.is_over && run.delivery().is_some() && is_meant(run)) {
            run.delivery.iter_mut().for_each(|notes| notes.is_superseded = true);
        }
    }

    /// A delivery that has succeeded makes up for earlier ones to its destination.
    pub(super) fn supersede_by(&mut self, run: &OtherRun) {
        if let Some(own) = run.delivery().filter(|_| run.state == TransferState::Processed) {
            self.supersede_deliveries(|other| {
                other.delivery().is_some_and(|notes| notes.destination == own.destination)
            });
        }
    }
}

/// Records in the transfers of a restored run's files that its delivery `event` has not come back with it.
pub(crate) fn note_missing_delivery(
    state: &mut State,
    run: &EventRecord,
    event: EventId,
    destination: Destination,
    is_beside_main: bool,
) {
    let notes = DeliveryNotes { destination, attempts: 0, is_resend: false, is_superseded: is_beside_main };
    let failure = notes.title() + "not restored from the old cluster: ask the receiver before sending the file again";
    let record = OtherRun {
        event,
        is_over: true,
        delivery: Some(Box::new(notes)),
        ..other_run(state, run, TransferState::FailedSubtransmission, Some(&failure))
    };
    let files = super::transfers_of_run(state, run);
    send_notes(state, vec![(files, TransferNote::Run { run: record, change: None })]);
}

/// Records in the transfers of its files that a delivery has begun or succeeded.
pub(crate) fn note_delivery(state: &mut State, event: &EventRecord, transfer_state: TransferState) {
    let run = OtherRun {
        is_over: transfer_state == TransferState::Processed,
        ..other_run(state, event, transfer_state, None)
    };
    let mut notes = vec![(other_transfers(state, event), TransferNote::Run { run: run.clone(), change: None })];
    notes.extend(left_out_notes(state, event, &run));
    send_notes(state, notes);
}

/// A file that the gate has left out is neither delivered by this event nor a failure.
pub(super) fn left_out_notes(state: &State, event: &EventRecord, run: &OtherRun) -> Vec<AddressedNote> {
    let mut notes = Vec::new();
    let step = event.delivery_step();
    for (position, reason) in crate::gate::left_out(state, event.id, step) {
        let run = OtherRun { state: TransferState::FailedSubtransmission, failure: Some(reason), ..run.clone() };
        let transfers = super::run_names::whole_transfer_at(state, event, position).into_iter().collect();
        notes.push((transfers, TransferNote::Run { run: run.superseded(), change: None }));
    }
    notes
}

/// Stops counting the deliveries of a completed run's own file that an operator has given up in favour of other steps.
pub(super) fn supersede_own(state: &mut State, event: &EventRecord) {
    let is_given_up = |run: &OtherRun| run.delivery().is_some() && run.state != TransferState::Processed;
    let has_any = |row: &Transfer| row.notes.runs.iter().any(is_given_up);
    let own = event.file().map(|file| file.transfer);
    if let Some(id) = own.filter(|id| state.transfers.get(id).map_or(state.history.is_begun(), has_any)) {
        send_notes(state, vec![(vec![id], TransferNote::Completed { event: event.id, route: event.route_key() })]);
    }
}

/// The state of a file at one destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeliveryStatus {
    InProgress,
    Delivered,
    /// The event is a dead letter.
    Failed,
    OutcomeUnknown,
    /// The event has ended without the delivery.
    GivenUp,
}

impl DeliveryStatus {
    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::InProgress => "in-progress",
            Self::Delivered => "delivered",
            Self::Failed => "failed",
            Self::OutcomeUnknown => "outcome-unknown",
            Self::GivenUp => "given-up",
        }
    }

    fn of_event(event: &EventRecord) -> Self {
        match event.state {
            EventState::Dead { .. } => Self::Failed,
            EventState::OutcomeUnknown { .. } => Self::OutcomeUnknown,
            _ => Self::InProgress,
        }
    }
}

/// The delivery of a transfer's files to one destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransferDelivery {
    pub destination: Destination,
    pub status: DeliveryStatus,
    /// The event that delivers, if it is known. The event may have ended.
    pub event: Option<EventId>,
    pub attempts: u32,
    /// When the files arrived, or else when the state last changed.
    pub at_ms: Option<u64>,
    /// The paths at the destination.
    pub names: Vec<FilePath>,
    /// Why the delivery has failed, or what it waits for.
    pub reason: Option<String>,
    pub is_resend: bool,
}

impl TransferDelivery {
    fn new(destination: Destination, status: DeliveryStatus, event: Option<EventId>) -> Self {
        Self { destination, status, event, attempts: 1, at_ms: None, names: Vec::new(), reason: None, is_resend: false }
    }

    fn follow(&mut self, state: &State, event: &EventRecord) {
        let has_failed = state.runs.run_failure(event.id).is_some();
        self.status = if has_failed { DeliveryStatus::Failed } else { DeliveryStatus::of_event(event) };
        self.reason = reason_of(state, event).map(String::from);
    }
}

/// The deliveries of a transfer's files that have been started, in the order of their events.
pub fn deliveries_of(state: &State, row: &Transfer) -> Vec<TransferDelivery> {
    let runs = row.notes.runs.iter();
    let mut all: Vec<_> = runs.filter_map(|run| recorded(state, row, run)).collect();
    let named = by_names(state, row, &all);
    all.extend(named);
    for event in row.event.into_iter().chain(row.open_runs()).filter_map(|id| state.queue.events().get(&id)) {
        let unnamed = at_current_step(state, event);
        let is_listed = |one: &TransferDelivery| {
            all.iter().any(|other| (other.event, &other.destination) == (one.event, &one.destination))
        };
        if let Some(one) = unnamed.filter(|one| !is_listed(one)) {
            all.push(one);
        }
    }
    // One replay of the row's facts serves all receivers.
    let copies = if row.receivers().is_empty() { Vec::new() } else { recorded_deliveries(row) };
    for receiver in row.receivers() {
        let destination = Destination::account(receiver.account.as_str());
        if all
            .iter()
            .all(|one| one.destination != destination || one.is_resend || one.status != DeliveryStatus::Delivered)
        {
            let delivered = TransferDelivery::new(destination, status_at(state, row, receiver), None);
            let names = names_at(row, receiver, &copies);
            all.push(TransferDelivery { at_ms: Some(receiver.at_ms), names, ..delivered });
            all.extend(given_again(state, row, receiver, &all, &copies));
        }
    }
    all.extend(only_in_archive(state, row, &all));
    for one in all.iter_mut().filter(|one| one.status == DeliveryStatus::Delivered) {
        if late_refusals(row)
            .any(|(id, site)| one.event == Some(id.event) && one.destination == Destination::site(site))
        {
            one.status = DeliveryStatus::GivenUp;
            one.reason = Some(LATE_REFUSAL.to_owned());
        }
    }
    all.sort_by_key(|one| one.event);
    all
}

/// The owner of a shared folder has not got a guarded file that it was never allowed to read.
fn status_at(state: &State, row: &Transfer, receiver: &Receiver) -> DeliveryStatus {
    let placed = status_of_placement(state, row, receiver);
    if placed != DeliveryStatus::Delivered {
        return placed;
    }
    let is_in_share = || {
        let shares = state.shares_owned_by(&receiver.account);
        shares.iter().any(|share| receiver.path.folders().any(|folder| folder == share.folder.as_str()))
    };
    let is_lost_unchecked = !state.gate.is_guarded(row.id) && row.mark() == Some(&super::Undelivered::Gone);
    if !(state.gate.is_unsent(row.id) || is_lost_unchecked) || !is_in_share() {
        DeliveryStatus::Delivered
    } else if state.gate.is_refused(row.id) || row.mark() == Some(&super::Undelivered::Gone) {
        DeliveryStatus::GivenUp
    } else if row.is_held() {
        DeliveryStatus::InProgress
    } else {
        DeliveryStatus::Delivered
    }
}

/// A receiver counts as served unless it has only a copy that a step has shared before its checks.
pub fn status_of_placement(state: &State, row: &Transfer, receiver: &Receiver) -> DeliveryStatus {
    let has_ended = || row.event.is_none_or(|run| !state.queue.events().contains(&run));
    if !crate::gate::has_only_withheld_copies(state, row.id, &receiver.account) {
        DeliveryStatus::Delivered
    } else if has_ended() && state.gate.has_bar(row.id) {
        DeliveryStatus::GivenUp
    } else {
        DeliveryStatus::InProgress
    }
}

/// Whether another account has got the file, and was allowed to read it.
pub fn has_reached_account(state: &State, row: &Transfer) -> bool {
    row.receivers().iter().any(|receiver| status_of_placement(state, row, receiver) == DeliveryStatus::Delivered)
}

/// The sites and other destinations that have got a file, or a part of it, although it is shown as failed or held.
pub fn sites_despite_problem(state: &State, row: &Transfer) -> Vec<String> {
    if matches!(row.standing().state, TransferState::Processed | TransferState::InProgress) {
        return Vec::new();
    }
    let delivered = deliveries_of(state, row).into_iter().filter(|one| one.status == DeliveryStatus::Delivered);
    let named = row.names().iter().filter_map(|name| match &name.place {
        NameScope::Site { site, delivery, sent_ms: Some(_) } => {
            late_refusals(row).all(|(refused, _)| refused != *delivery).then(|| site.clone())
        }
        _ => None,
    });
    let sites = delivered.filter(|one| !one.destination.is_account).map(|one| one.destination.name).chain(named);
    let sites = sites.chain(crate::gate::was_readable_in_share(state, row.id).then(|| "a shared folder".to_owned()));
    std::collections::BTreeSet::from_iter(sites.chain(other_receivers(row))).into_iter().collect()
}

/// The kinds of the destinations other than sites that have got the file. Their names may belong to another unit.
fn other_receivers(row: &Transfer) -> impl Iterator<Item = String> {
    let arrived = recorded_deliveries(row).into_iter().filter(|one| one.is_certain);
    let kinds = arrived.filter_map(|one| match one.destination {
        Addressee::Account(name) => (name != row.account.as_str()).then_some("another account"),
        // A call after `on-failure` usually reports the failure.
        Addressee::Webhook(_) | Addressee::Program(_) if one.is_fallback => None,
        Addressee::Webhook(_) => Some("a webhook"),
        Addressee::Program(_) => Some("a program"),
        Addressee::Links => Some("a link"),
        Addressee::Site(_) | Addressee::Mailbox | Addressee::Undecided => None,
    });
    kinds.map(str::to_owned)
}

/// The row's receiver has only the first of the names that steps have given to its files there.
fn names_at(row: &Transfer, receiver: &Receiver, all_copies: &[RecordedDelivery]) -> Vec<FilePath> {
    let addressee = Addressee::Account(receiver.account.to_string());
    let copies: Vec<_> = all_copies.iter().filter(|one| one.destination == addressee).collect();
    let are_recorded = !copies.is_empty() && copies.iter().all(|one| one.name.is_some() && !one.has_unrecorded_parts);
    // The receiver's own steps add further names to the row.
    let was_given = |path: &FilePath| !are_recorded || copies.iter().any(|one| one.name.as_ref() == Some(path));
    let there =
        row.names().iter().filter(|name| matches!(&name.place, NameScope::Account(one) if *one == receiver.account));
    let others = there.map(|name| &name.path).filter(|path| **path != receiver.path && was_given(path));
    std::iter::once(&receiver.path).chain(others).cloned().collect()
}

/// The deliveries of earlier runs that the row lacks, because a resubmission has rebuilt it from the archive.
fn only_in_archive(state: &State, row: &Transfer, listed: &[TransferDelivery]) -> Vec<TransferDelivery> {
    let mut found: BTreeMap<_, TransferDelivery> = BTreeMap::new();
    for (_, file) in state.archive.of_transfer(row.id) {
        let Some(sent) = file.delivery().filter(|sent| Some(sent.run) < row.event) else { continue };
        let is_same = |one: &TransferDelivery| {
            one.destination == sent.destination && one.is_resend == sent.is_resend && one.event < row.event
        };
        if !listed.iter().any(|one| is_same(one) && may_be_archived(state, row, one)) {
            let new = TransferDelivery::new(sent.destination.clone(), DeliveryStatus::Delivered, Some(sent.run));
            let new = TransferDelivery { at_ms: Some(file.at_ms), is_resend: sent.is_resend, ..new };
            found.entry((sent.run, &sent.destination)).or_insert(new).names.push(file.path.clone());
        }
    }
    found.into_values().collect()
}

/// An attempt that has delivered nothing cannot stand for a delivery that the archive has.
fn may_be_archived(state: &State, row: &Transfer, one: &TransferDelivery) -> bool {
    let has_sent_part = row.names().iter().any(|name| match &name.place {
        NameScope::Site { delivery, sent_ms: Some(_), .. } => Some(delivery.event) == one.event,
        _ => false,
    });
    one.status == DeliveryStatus::Delivered || has_sent_part || !state.formats().has(crate::Feature::SafeRecovery)
}

/// The later runs that have given the file to the same account. The row's receiver stands only for the first.
fn given_again(
    state: &State,
    row: &Transfer,
    receiver: &Receiver,
    listed: &[TransferDelivery],
    all_copies: &[RecordedDelivery],
) -> Vec<TransferDelivery> {
    let mut runs: BTreeMap<EventId, TransferDelivery> = BTreeMap::new();
    let destination = Destination::account(receiver.account.as_str());
    for (_, file) in state.archive.of_transfer(row.id) {
        if let Some(sent) = file.delivery().filter(|sent| sent.destination == destination && !sent.is_resend) {
            let new = TransferDelivery::new(destination.clone(), DeliveryStatus::Delivered, Some(sent.run));
            let delivery = runs.entry(sent.run).or_insert(TransferDelivery { at_ms: Some(file.at_ms), ..new });
            delivery.names.push(file.path.clone());
        }
    }
    runs.retain(|_, one| one.at_ms > Some(receiver.at_ms));

    let addressee = Addressee::Account(receiver.account.to_string());
    let mut copies: Vec<_> = all_copies.iter().filter(|one| one.is_certain && one.destination == addressee).collect();
    let first = copies.first().map(|one| one.event);
    let is_listed =
        |event: EventId| listed.iter().any(|one| one.event == Some(event) && one.destination == destination);
    let is_known = |event: EventId| runs.contains_key(&event) || is_listed(event);
    copies.retain(|one| Some(one.event) != first && !is_known(one.event));
    for copy in copies {
        let new = TransferDelivery::new(destination.clone(), DeliveryStatus::Delivered, Some(copy.event));
        let delivery = runs.entry(copy.event).or_insert(TransferDelivery { at_ms: Some(copy.at_ms), ..new });
        delivery.names.extend(copy.name.clone());
    }
    runs.into_values().collect()
}

fn recorded(state: &State, row: &Transfer, run: &OtherRun) -> Option<TransferDelivery> {
    let notes = run.delivery()?;
    let status =
        if run.state == TransferState::Processed { DeliveryStatus::Delivered } else { DeliveryStatus::GivenUp };
    let mut delivery = TransferDelivery {
        attempts: notes.attempts,
        at_ms: Some(run.since_ms),
        reason: run.failure.as_deref().map(|text| text.strip_prefix(&notes.title()).unwrap_or(text).to_owned()),
        is_resend: notes.is_resend,
        ..TransferDelivery::new(notes.destination.clone(), status, Some(run.event))
    };
    match state.queue.events().get(&run.event) {
        // The event continues for other files.
        Some(_) if run.is_over && crate::legacy::has_gate(state) => {}
        Some(event) => (delivery.status, delivery.attempts) = (DeliveryStatus::of_event(event), event.attempt),
        // The note of the end is still in the backlog.
        None if !run.is_over => delivery.status = DeliveryStatus::InProgress,
        None => {}
    }
    for name in row.names() {
        match &name.place {
            NameScope::Site { site, delivery: id, .. } if id.event == run.event => {
                // The account may have got another site since the delivery was started.
                delivery.destination.name.clone_from(site);
            }
            NameScope::Account(account)
                if status == DeliveryStatus::Delivered
                    && notes.destination == Destination::account(account.as_str()) => {}
            _ => continue,
        }
        delivery.names.push(name.path.clone());
    }
    Some(delivery)
}

/// The deliveries to sites that have no record, because their steps have one destination.
fn by_names(state: &State, row: &Transfer, recorded: &[TransferDelivery]) -> Vec<TransferDelivery> {
    let mut groups: BTreeMap<_, TransferDelivery> = BTreeMap::new();
    for name in row.names() {
        let NameScope::Site { site, delivery: id, sent_ms } = &name.place else { continue };
        if recorded.iter().all(|one| one.event != Some(id.event)) {
            let new = || TransferDelivery::new(Destination::site(site), DeliveryStatus::Delivered, Some(id.event));
            let group = groups.entry((id.event, id.step, site)).or_insert_with(new);
            group.names.push(name.path.clone());
            group.at_ms = group.at_ms.max(*sent_ms);
            group.status = if sent_ms.is_some() { group.status } else { DeliveryStatus::GivenUp };
        }
    }
    // Reports do not name their event. Those after a delivery belong to the next event that has run the same step.
    let mut counted_until: BTreeMap<u32, u64> = BTreeMap::new();
    for ((event, step, _), group) in &mut groups {
        let is_delivered = group.status == DeliveryStatus::Delivered;
        let after_ms = counted_until.get(step).copied();
        let until_ms = group.at_ms.filter(|_| is_delivered);
        let is_own = |report: &&StepReport| {
            (report.kind == "send" && report.step == *step)
                && after_ms < Some(report.started_ms)
                && until_ms.is_none_or(|until_ms| report.started_ms <= until_ms)
        };
        let reports: Vec<_> = row.steps.iter().filter(is_own).collect();
        counted_until.extend(until_ms.map(|until_ms| (*step, until_ms)));
        group.attempts = reports.len().max(1) as u32;
        if is_delivered {
            continue;
        }
        let failure = reports.iter().rev().find_map(|report| match &report.result {
            StepResult::Failed { message } => Some((Some(report.started_ms), Some(message.clone()))),
            StepResult::Succeeded { .. } => None,
        });
        (group.at_ms, group.reason) = failure.unwrap_or_default();
        if let Some(event) = state.queue.events().get(event) {
            group.follow(state, event);
        }
    }
    groups.into_values().collect()
}

/// The delivery at which a run stands, which may not have come far enough to record a name.
fn at_current_step(state: &State, event: &EventRecord) -> Option<TransferDelivery> {
    let index = state.runs.run_failure(event.id).map_or(event.next_step, |failure| failure.progress.step);
    let is_own = |step: &&Step| !step.has_several_destinations() && event.delivery().is_none();
    let (destination, _) = event.route.steps.get(index as usize).filter(is_own)?.destinations().pop()?;
    let destination = destination.for_partner(state, &event.account);
    let mut delivery = TransferDelivery::new(destination, DeliveryStatus::InProgress, Some(event.id));
    delivery.attempts = event.attempt;
    delivery.follow(state, event);
    Some(delivery)
}

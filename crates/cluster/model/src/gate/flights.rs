//! The deliveries that are in progress. A file that is neither guarded, scheduled nor failed, and that claims no path at a site, needs no row.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::Gate;
use super::copies::{DeliveryKey, DeliveryRecord, RunEnd, ScheduledWork};
use super::fallbacks::{copies_after_failure, is_failure_step, is_fallback_of_guard};
use super::passage::{Departure, Passage, Recipient};
use super::places::{SitePlace, note_version};
use super::served_folders::is_redirected;
use super::share_entries::repeated_file;
use super::standing::{is_shared, track};
use super::withheld_copies::withhold_copy;
use crate::ids::{EventId, Sha256, TransferId};
use crate::indexed_table::IndexedRow;
use crate::named::is_default;
use crate::queue::{EventRecord, WorkEnd};
use crate::routes::Step;
use crate::runs::DeliveryState;
use crate::state::State;
use crate::transfers;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct FlightKey {
    pub(super) event: EventId,
    pub(super) step: u32,
    pub(super) position: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Flight {
    pub(super) stage: FlightStage,
    /// The records that the arrival adds to.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) records: Vec<DeliveryKey>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) schedule: Option<ScheduledWork>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) place: Option<SitePlace>,
    /// The recovery after which the delivery has begun, if that matters to its follow-ups.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) recovery_ms: Option<u64>,
    /// See [`begun_upload`](super::begun_upload).
    #[serde(skip_serializing_if = "is_default")]
    pub(super) upload: Option<u32>,
}

/// The last fields count only if they are set, so that stored snapshots keep their digests.
impl Hash for Flight {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.stage, &self.records, &self.schedule, self.place).hash(hasher);
        if let Some(recovery_ms) = self.recovery_ms {
            recovery_ms.hash(hasher);
        }
        if let Some(generation) = self.upload {
            ("upload", generation).hash(hasher);
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum FlightStage {
    #[default]
    Due,
    Begun,
    /// The row stays only for a file that a trigger must follow, or commands after a recovery.
    Arrived,
    LeftOut(LeftOut),
}

/// Why a step finishes without one of its files.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum LeftOut {
    Delivered(DeliveryKey),
    ReplacedBy(TransferId),
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FlightTerm {
    File(TransferId),
    Place(Sha256),
    /// A file is due at this place.
    Line(Sha256),
    /// The file is due, and has a temporary file at its site.
    Upload(TransferId),
}

impl IndexedRow for Flight {
    type Term = FlightTerm;

    fn terms(&self) -> impl Iterator<Item = FlightTerm> {
        let files = self.records.iter().filter(|_| self.stage == FlightStage::Begun);
        let place = self.place.map(|place| match self.stage {
            FlightStage::Due => FlightTerm::Line(place.digest),
            _ => FlightTerm::Place(place.digest),
        });
        let uploads = self.records.iter().filter(|_| self.stage == FlightStage::Due && self.upload.is_some());
        files.map(|key| FlightTerm::File(key.file)).chain(place).chain(uploads.map(|key| FlightTerm::Upload(key.file)))
    }
}

impl Flight {
    /// The row of a file that is due, with the record of this one's temporary file.
    pub(super) fn only_upload(&self) -> Option<Self> {
        self.upload.is_some().then(|| Self { upload: self.upload, records: self.records.clone(), ..Self::default() })
    }

    pub(super) fn goes_to(&self, recipient: &Recipient) -> bool {
        self.records.first().is_some_and(|key| key.recipient == *recipient)
    }
}

impl Gate {
    pub(super) fn flights_of_file(&self, file: TransferId) -> impl Iterator<Item = (&FlightKey, &Flight)> {
        self.flights.with(FlightTerm::File(file))
    }

    pub(super) fn flights_of(&self, event: EventId) -> impl Iterator<Item = (&FlightKey, &Flight)> {
        self.flights.range(FlightKey { event, step: 0, position: 0 }..).take_while(move |(key, _)| key.event == event)
    }

    fn begun_flights(&self, event: EventId) -> Vec<FlightKey> {
        self.flights_of(event).filter(|(_, flight)| flight.stage == FlightStage::Begun).map(|(key, _)| *key).collect()
    }
}

impl Passage<'_> {
    pub(super) fn key_at(&self, position: u32) -> FlightKey {
        FlightKey { event: self.event.id, step: self.index, position }
    }

    /// The row of a delivery that begins now, if it needs one.
    pub(super) fn flight_of(&self, departure: &Departure) -> Option<(FlightKey, Flight)> {
        let key = self.key_at(departure.position);
        let recipient = departure.recipient.as_ref()?;
        let schedule = self.scheduled_work().cloned().filter(|_| !self.handles_failure());
        // The guard may follow the step that shares the file.
        let awaits_guard = matches!(recipient, Recipient::SharedFolder(_)) && self.event.route.has_guard();
        let records_all = schedule.is_some()
            || awaits_guard
            || is_redirected(self.state, self.event)
            || copies_after_failure(self.event, self.index)
            || is_fallback_of_guard(self.state, self.event, self.index);
        let mut files = self.transfers_at(key.position);
        files.retain(|file| self.state.gate.is_guarded(*file) || (records_all && !is_shared(*file)));
        let place = self.state.gate.flights.get(&key).and_then(|flight| flight.place);
        let recovery_ms = self.recovery_ms();
        let upload = self.state.gate.flights.get(&key).and_then(|flight| flight.upload);
        if files.is_empty() && place.is_none() && recovery_ms.is_none() && upload.is_none() {
            return None;
        }
        let records = files.into_iter().flat_map(|file| self.keys_at(key.position, file, recipient)).collect();
        Some((key, Flight { stage: FlightStage::Begun, records, schedule, place, recovery_ms, upload }))
    }
}

pub(super) fn begin_flight(state: &mut State, event: &EventRecord, key: FlightKey, flight: Flight) {
    if flight.records.iter().any(|record| !state.gate.standings.contains(&record.file)) {
        track(state, event);
    }
    for record in &flight.records {
        if state.gate.standings.get(&record.file).is_none_or(|row| !row.has_left) {
            state.gate.change_standing(record.file, |row| row.has_left = true);
        }
    }
    state.gate.flights.insert(key, flight);
}

/// A withdrawal has come too late if the event's last delivery arrives. The failure of a later step must not read as a rejection.
fn void_withdrawal(state: &mut State, event: &EventRecord, step: u32, file: TransferId) {
    let mut ahead = event.route.steps.iter().skip(step as usize + 1).take_while(|next| **next != Step::OnFailure);
    if state.transfers.get(&file).is_some_and(transfers::Transfer::has_withdrawal) && !ahead.any(Step::passes_file_on) {
        state.transfers.change(file, transfers::Transfer::forget_withdrawal);
    }
}

/// Records a delivery that has begun. `end` is [`RunEnd::InDoubt`] or `None`.
pub(super) fn land(state: &mut State, event: &EventRecord, key: FlightKey, end: Option<RunEnd>) {
    let flight = state.gate.flights.get(&key).filter(|flight| flight.stage == FlightStage::Begun).cloned();
    let Some(Flight { records, schedule, place, recovery_ms, .. }) = flight else { return };
    let record = DeliveryRecord { schedule, ..DeliveryRecord::of_flight(state, event, key, end) };
    if end.is_none() && !record.is_fallback {
        records.iter().for_each(|one| void_withdrawal(state, event, key.step, one.file));
    }
    records.into_iter().for_each(|one| state.gate.add_delivery(one, record.clone()));
    state.gate.flights.remove(&key);
    if let Some(place) = &place {
        note_version(state, event, place, end);
    }
    let place = place.filter(|place| place.has_trigger);
    if (place.is_some() || recovery_ms.is_some()) && end.is_none() {
        state.gate.flights.insert(key, Flight { stage: FlightStage::Arrived, place, recovery_ms, ..Flight::default() });
    }
}

/// Records the deliveries that one command carries out, and reports those to shared folders to the reconciliation.
pub(super) fn land_at_once(state: &mut State, event: &EventRecord, flights: Vec<(FlightKey, Flight)>) {
    let mut shared = Vec::new();
    for (key, flight) in flights {
        let to_shares = flight.records.iter().filter(|one| matches!(one.recipient, Recipient::SharedFolder(_)));
        shared.extend(to_shares.map(|one| (key.step, one.clone())));
        begin_flight(state, event, key, flight);
        land(state, event, key, None);
    }

    let mut seen = BTreeSet::new();
    for (step, key) in shared {
        let earlier = repeated_file(state, event, &key);
        if withhold_copy(state, event, step, &key, earlier) {
            continue;
        }
        if seen.insert((key.file, earlier.is_some())) {
            crate::reconciliation::note_shared_copy(state, event, step, key.file, earlier);
        }
    }
}

/// Follows a file of a `send` step until just before its arrival.
pub(crate) fn note_send_state(state: &mut State, event: &EventRecord, step: u32, position: u32, now: DeliveryState) {
    let key = FlightKey { event: event.id, step, position };
    let stage = state.gate.flights.get(&key).map(|flight| &flight.stage);
    match (stage, now) {
        (Some(FlightStage::Begun), DeliveryState::NotDelivered) => {
            state.gate.flights.update(&key, |flight| flight.stage = FlightStage::Due);
        }
        (None | Some(FlightStage::Due), DeliveryState::InDoubt | DeliveryState::AwaitsOperator) => {
            let passage = Passage::of(state, event, step).filter(|passage| (position as usize) < passage.files.len());
            let flight = passage.and_then(|at| at.flight_of(&Departure { position, recipient: at.recipient() }));
            if let Some((key, flight)) = flight {
                // A file that this cluster has not marked itself may have been sent before the recovery.
                let recovery_ms = flight.recovery_ms.filter(|_| now == DeliveryState::InDoubt);
                begin_flight(state, event, key, Flight { recovery_ms, ..flight });
            }
        }
        _ => {}
    }
}

/// Records that the step has delivered these files. A person may say so of files that this cluster has never marked.
pub(crate) fn note_arrivals(state: &mut State, event: &EventRecord, step: u32, positions: Range<u32>) {
    if !matches!(event.route.steps.get(step as usize).map(Step::kind), Some("send" | "webhook" | "command")) {
        return;
    }
    let files = state.runs.files().get(&event.id).map_or(1, Vec::len) as u32;
    for position in positions.start..positions.end.min(files) {
        note_arrival_at_all(state, event, step, position);
        note_send_state(state, event, step, position, DeliveryState::AwaitsOperator);
        land(state, event, FlightKey { event: event.id, step, position }, None);
    }
}

/// Records a guarded file at all destinations of a step that a person has confirmed before it has started their deliveries.
fn note_arrival_at_all(state: &mut State, event: &EventRecord, index: u32, position: u32) {
    let Some(step) = event.route.steps.get(index as usize).filter(|step| step.has_several_destinations()) else {
        return;
    };
    let mut files = transfers::carried_at(state, event, position);
    files.retain(|file| state.gate.is_guarded(*file));
    for (destination, _) in step.destinations() {
        let recipient = Recipient::from(destination.for_partner(state, &event.account));
        for &file in &files {
            if state.gate.records_at(file, &recipient).any(|record| (record.run, record.step) == (event.id, index)) {
                continue;
            }
            let record = DeliveryRecord::once(event.id, index, None);
            state.gate.add_delivery(DeliveryKey::whole(file, recipient.clone(), 0), record);
            state.gate.change_standing(file, |row| row.has_left = true);
        }
    }
}

/// Forgets the paths of the files that are still due, because a retry may use other ones. A step that owes a trigger keeps its claim to them.
pub(crate) fn forget_places(gate: &mut Gate, event: EventId) {
    if gate.flights_of(event).any(|(_, flight)| flight.stage == FlightStage::Arrived) {
        return;
    }
    let due = gate.flights_of(event).filter(|(_, flight)| flight.stage == FlightStage::Due);
    for key in due.map(|(key, _)| *key).collect::<Vec<_>>() {
        super::places::set_place(gate, key, None);
    }
}

/// Gives the event's rows the new positions of their `steps`, after a correction of its route.
pub(crate) fn move_flights(gate: &mut Gate, event: EventId, steps: &BTreeMap<u32, u32>) {
    let mut moved = Vec::new();
    for key in gate.flights_of(event).map(|(key, _)| *key).collect::<Vec<_>>() {
        if let Some(&step) = steps.get(&key.step).filter(|step| **step != key.step) {
            moved.extend(gate.flights.remove(&key).map(|flight| (FlightKey { step, ..key }, flight)));
        }
    }
    for (key, flight) in moved {
        gate.flights.insert(key, Flight::clone(&flight));
    }
}

/// Counts the deliveries that the event has begun as copies, although nobody knows whether they have arrived.
pub(crate) fn doubt_flights(state: &mut State, event: &EventRecord) {
    for key in state.gate.begun_flights(event.id) {
        land(state, event, key, Some(RunEnd::InDoubt));
    }
}

/// Settles the webhooks and programs of an attempt that has ended at the step `reached`.
pub(crate) fn end_calls(state: &mut State, event: &EventRecord, reached: u32, end: &WorkEnd) {
    for key in state.gate.begun_flights(event.id) {
        let Some(step @ (Step::Webhook(_) | Step::Command { .. })) = event.route.steps.get(key.step as usize) else {
            continue;
        };
        // The failure steps settle nothing about the call that has failed, and a retry nothing about theirs.
        if is_failure_step(event, key.step) != state.runs.run_failure(event.id).is_some() {
            continue;
        }
        if key.step < reached {
            land(state, event, key, None);
        } else if !step.is_idempotent() && !matches!(end, WorkEnd::OutcomeUnknown { .. }) {
            // The failure of an idempotent call does not tell whether it took effect, so that one stays in flight.
            state.gate.flights.remove(&key);
        }
    }
}

pub(super) fn end_flights(state: &mut State, event: &EventRecord, is_completed: bool) {
    for key in state.gate.flights_of(event.id).map(|(key, _)| *key).collect::<Vec<_>>() {
        land(state, event, key, (!is_completed).then_some(RunEnd::InDoubt));
        state.gate.flights.remove(&key);
    }
}

/// Lets the step finish without the file.
pub(super) fn leave_out(state: &mut State, event: &EventRecord, key: FlightKey, reason: LeftOut) {
    let later = if let LeftOut::ReplacedBy(file) = reason { Some(file) } else { None };
    crate::reconciliation::note_left_out(state, event, key.step, key.position, later);
    match &reason {
        LeftOut::Delivered(record) => drop(state.gate.deliveries.update(record, |record| {
            record.run = event.run_id();
            record.step = key.step;
            record.end = None;
        })),
        LeftOut::ReplacedBy(_) => transfers::note_outdated(state, event, key.position),
    }
    state.gate.flights.insert(key, Flight { stage: FlightStage::LeftOut(reason), ..Flight::default() });
}

/// Lets a step that publishes the event's own file finish without it, because the `later` version has taken its place.
pub(crate) fn leave_out_for(state: &mut State, event: &EventRecord, step: u32, later: TransferId) {
    leave_out(state, event, FlightKey { event: event.id, step, position: 0 }, LeftOut::ReplacedBy(later));
}

/// The positions of the files that a step has not delivered although it counts them as finished, each with the reason.
pub fn left_out(state: &State, event: EventId, step: u32) -> BTreeMap<u32, String> {
    let reason = |(key, flight): (&FlightKey, &Flight)| match &flight.stage {
        FlightStage::LeftOut(LeftOut::Delivered(_)) => {
            Some((key.position, "an earlier run has delivered it".to_owned()))
        }
        FlightStage::LeftOut(LeftOut::ReplacedBy(file)) => {
            Some((key.position, format!("transfer {file} has delivered a later version")))
        }
        _ => None,
    };
    state.gate.flights_of(event).filter(|(key, _)| key.step == step).filter_map(reason).collect()
}

//! The temporary files at sites. Some partners collect them, so a retry must know whether one has had contents.

use super::flights::{Flight, FlightKey, FlightStage, note_send_state};
use super::passage::{Departure, Passage};
use crate::formats::Feature;
use crate::ids::EventId;
use crate::queue::EventRecord;
use crate::runs::DeliveryState;
use crate::state::State;
use crate::transfers;

/// Whether the worker must propose [`RunChange::NoteUpload`](crate::RunChange::NoteUpload) for the file at this position.
pub fn must_record_upload(state: &State, event: &EventRecord, position: u32) -> bool {
    let needs_record = |file| state.parameters.asks_when_in_doubt() || state.gate.is_guarded(file);
    crate::legacy::has_gate(state)
        && state.formats().has(Feature::BalancedDays)
        && transfers::carried_at(state, event, position).into_iter().any(needs_record)
}

/// The generation of the temporary file that the site must still have.
pub fn begun_upload(state: &State, event: EventId, step: u32, position: u32) -> Option<u32> {
    state.gate.flights.get(&FlightKey { event, step, position })?.upload
}

pub(crate) fn begin_upload(state: &mut State, event: &EventRecord, step: u32, position: u32, generation: u32) {
    let is_delivered = state.runs.deliveries(event.id, step).state_of(position) == DeliveryState::Delivered;
    if !is_delivered && must_record_upload(state, event, position) {
        let key = FlightKey { event: event.id, step, position };
        let mut flight = state.gate.flights.get(&key).cloned().unwrap_or_default();
        let passage = Passage::of(state, event, step).filter(|passage| (position as usize) < passage.files.len());
        let planned = passage.and_then(|at| at.flight_of(&Departure { position, recipient: at.recipient() }));
        if let Some((_, planned)) = planned.filter(|_| flight.stage == FlightStage::Due) {
            flight.records = planned.records;
        }
        state.gate.flights.insert(key, Flight { upload: flight.upload.max(Some(generation)), ..flight });
    }
}

/// A delayed duplicate of the command leaves the upload of a later generation alone.
pub(crate) fn forget_upload(state: &mut State, event: EventId, step: u32, position: u32, generation: u32) {
    if begun_upload(state, event, step, position).is_some_and(|begun| begun <= generation) {
        state.gate.flights.update(&FlightKey { event, step, position }, |flight| flight.upload = None);
    }
}

/// Counts the uploads of an abandoned run as begun deliveries, because no attempt will look for their temporary files.
pub(super) fn doubt_uploads(state: &mut State, event: &EventRecord) {
    let due = state.gate.flights_of(event.id).filter(|(_, flight)| flight.stage == FlightStage::Due);
    let written: Vec<_> = due.filter(|(_, flight)| flight.upload.is_some()).map(|(key, _)| *key).collect();
    for key in written {
        note_send_state(state, event, key.step, key.position, DeliveryState::AwaitsOperator);
    }
}

//! The progress of a step that has several files in flight.
//!
//! [`StepProgress`](crate::StepProgress) counts the leading files that are finished, and marks the next one as in doubt. Anything beyond
//! that is stored in a row of its own, which exists only while it is needed.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Runs;
use super::run::StepProgress;
use crate::ids::EventId;
use crate::outcome::Rejection;
use crate::queue::EventRecord;
use crate::routes::{ActionKind, Step};
use crate::state::State;
use crate::{TooManyFiles, gate, legacy, transfers};

/// The maximum number of files in one report, and therefore of the files that a crash can leave in doubt.
pub const DELIVERIES_MAX: usize = 64;

/// Work that a `send` step does for a file once all its files have arrived. Like a delivery it must happen once, so it has a position and
/// a [`DeliveryState`]. These positions follow those of the files, and count as no delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendFollowUp {
    Trigger = 1,
    Commands = 2,
}

impl SendFollowUp {
    /// The position for the file at `index`, in a step with this many files.
    pub fn position(self, index: u32, files: u32) -> u32 {
        self as u32 * files + index
    }
}

/// The number of positions for which the step may report a state.
fn positions_of(state: &State, event: &EventRecord, step: u32) -> u32 {
    let files = state.runs.files().get(&event.id).map_or(usize::from(event.file().is_some()), Vec::len) as u32;
    let is_send = matches!(event.route.steps.get(step as usize), Some(Step::Action { kind: ActionKind::Send, .. }));
    if is_send && legacy::has_send_follow_ups(state) { SendFollowUp::Commands.position(files, files) } else { files }
}

/// The state of one file of a step. A report only moves a file down this list, so that a delayed duplicate of an earlier command cannot undo
/// a later one. The exception is `NotDelivered`, which ends `InDoubt`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum DeliveryState {
    /// An attempt that reports this for a file does not try the file again.
    NotDelivered,
    /// The partner may have the file. The next attempt asks the site.
    InDoubt,
    /// The partner may have the file, or a part of it, and the site's answer would prove nothing.
    AwaitsOperator,
    Delivered,
}

/// The states of a step's files, by position.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Deliveries {
    /// All files before this position are delivered, and the file at it is not.
    pub(crate) done: u32,
    /// The states of later files, except `NotDelivered`.
    pub(crate) rest: BTreeMap<u32, DeliveryState>,
}

impl Deliveries {
    pub fn state_of(&self, position: u32) -> DeliveryState {
        let usual = if position < self.done { DeliveryState::Delivered } else { DeliveryState::NotDelivered };
        self.rest.get(&position).copied().unwrap_or(usual)
    }

    /// The positions of the files that may have been delivered, in order. An operator's answer is about the first one.
    pub fn in_doubt(&self) -> impl Iterator<Item = u32> {
        self.rest.iter().filter(|(_, state)| **state != DeliveryState::Delivered).map(|(position, _)| *position)
    }

    /// The positions of the delivered files, in order.
    pub fn delivered(&self) -> impl Iterator<Item = u32> {
        let ahead = self.rest.iter().filter(|(_, state)| **state == DeliveryState::Delivered);
        (0..self.done).chain(ahead.map(|(position, _)| *position))
    }

    /// Sets the state of a file that is not delivered yet.
    pub(crate) fn set(&mut self, position: u32, state: DeliveryState) {
        match state {
            DeliveryState::NotDelivered => self.rest.remove(&position),
            _ => self.rest.insert(position, state),
        };
        while self.rest.get(&self.done) == Some(&DeliveryState::Delivered) {
            self.rest.remove(&self.done);
            self.done += 1;
        }
    }
}

impl Runs {
    pub fn deliveries(&self, event: EventId, step: u32) -> Deliveries {
        let progress = self.step_progress(event, step);
        let mut rest = self.delivery_states.get(&(event, step)).cloned().unwrap_or_default();
        if progress.is_in_doubt {
            rest.entry(progress.done).or_insert(DeliveryState::InDoubt);
        }
        Deliveries { done: progress.done, rest }
    }

    fn store_deliveries(&mut self, event: EventId, step: u32, Deliveries { done, mut rest }: Deliveries) {
        let is_in_doubt = rest.contains_key(&done);
        self.set_progress(event, StepProgress { done, is_in_doubt, ..self.step_progress(event, step) });
        if rest.get(&done) == Some(&DeliveryState::InDoubt) {
            rest.remove(&done);
        }
        if rest.is_empty() {
            self.delivery_states.remove(&(event, step));
        } else {
            self.delivery_states.insert((event, step), rest);
        }
    }

    pub(crate) fn finish_without_delivery(&mut self, event: EventId, step: u32, positions: impl Iterator<Item = u32>) {
        let mut deliveries = self.deliveries(event, step);
        positions.for_each(|position| deliveries.set(position, DeliveryState::Delivered));
        self.store_deliveries(event, step, deliveries);
    }

    /// Whether a file of the event's `send` step may have reached its site.
    pub(crate) fn is_delivery_in_doubt(&self, event: &EventRecord) -> bool {
        let step = event.route.steps.get(event.next_step as usize);
        matches!(step, Some(Step::Action { kind: ActionKind::Send, .. }))
            && self.deliveries(event.id, event.next_step).in_doubt().next().is_some()
    }

    pub(super) fn forget_deliveries(&mut self, event: EventId, is_over: impl Fn(u32) -> bool) {
        let rows = self.delivery_states.range((event, 0)..=(event, u32::MAX));
        for key in rows.map(|(key, _)| *key).filter(|(_, step)| is_over(*step)).collect::<Vec<_>>() {
            self.delivery_states.remove(&key);
        }
    }

    /// Keeps only the deliveries that are certain.
    pub(crate) fn forget_doubts(&mut self) {
        for event in self.rows.iter().map(|(event, _)| *event).collect::<Vec<_>>() {
            self.rows.update(&event, |run| run.progress.is_in_doubt = false);
        }
        for (key, mut row) in self.delivery_states.iter().map(|(key, row)| (*key, row.clone())).collect::<Vec<_>>() {
            row.retain(|_, state| *state == DeliveryState::Delivered);
            if row.is_empty() {
                self.delivery_states.remove(&key);
            } else {
                self.delivery_states.insert(key, row);
            }
        }
    }
}

pub(crate) fn report_deliveries(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    files: &[(u32, DeliveryState)],
) -> Result<(), Rejection> {
    if files.len() > DELIVERIES_MAX {
        return Err(TooManyFiles { limit: DELIVERIES_MAX as u64 }.into());
    }
    let mut deliveries = state.runs.deliveries(event.id, step);
    let positions = positions_of(state, event, step);
    for &(position, delivery_state) in files {
        if position >= positions {
            return Err(Rejection::ConditionFailed);
        }
        let former = deliveries.state_of(position);
        if delivery_state > former || (former, delivery_state) == (DeliveryState::InDoubt, DeliveryState::NotDelivered)
        {
            deliveries.set(position, delivery_state);
            gate::note_send_state(state, event, step, position, delivery_state);
            if delivery_state == DeliveryState::NotDelivered {
                crate::reconciliation::note_denial(state, event, step, Some(position));
            }
            if delivery_state == DeliveryState::Delivered {
                transfers::note_sent(state, event, step, position..position + 1);
            }
        }
    }
    state.runs.store_deliveries(event.id, step, deliveries);
    Ok(())
}

/// Applies an operator's answer, and returns the step at which the run continues.
///
/// The answer concerns only the first file in doubt, and the step continues with its other files. If no file is in doubt, as after a
/// restore, the answer concerns all remaining files.
pub(crate) fn resolve_deliveries(state: &mut State, event: &EventRecord, step: u32, has_happened: bool) -> u32 {
    let mut deliveries = state.runs.deliveries(event.id, step);
    let first_in_doubt = deliveries.in_doubt().next();
    if !has_happened {
        crate::reconciliation::note_denial(state, event, step, first_in_doubt);
    }
    match first_in_doubt {
        Some(position) if has_happened => {
            transfers::note_sent(state, event, step, position..position + 1);
            deliveries.set(position, DeliveryState::Delivered);
        }
        Some(position) => {
            deliveries.set(position, DeliveryState::NotDelivered);
            gate::note_send_state(state, event, step, position, DeliveryState::NotDelivered);
            gate::forget_upload(state, event.id, step, position, u32::MAX);
        }
        None if has_happened => {
            let mut first = deliveries.done;
            for delivered in deliveries.rest.into_keys() {
                transfers::note_sent(state, event, step, first..delivered);
                first = delivered + 1;
            }
            transfers::note_sent(state, event, step, first..u32::MAX);
            state.runs.delivery_states.remove(&(event.id, step));
            return step + 1;
        }
        None => return step,
    }
    state.runs.store_deliveries(event.id, step, deliveries);
    step
}

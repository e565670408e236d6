//! Moves the data of existing events to another data key, and knows which keys they need.

use std::ops::Bound;

use super::Queue;
use super::event::{EventRecord, EventsByKey, ReencryptedData, Subject};
use crate::encryption::REENCRYPTED_EVENTS_MAX;
use crate::ids::EventId;
use crate::outcome::Rejection;
use crate::payload::Payload;
use crate::state::State;

impl Queue {
    /// The number of applications' events in the queue or the journal whose data is under this key, or clear.
    pub(crate) fn events_under_key(&self, key: Option<u32>) -> u64 {
        self.index.by_key.count(key) + self.journal.ended_by_key().count(key)
    }

    /// The data of applications' events after `after`, each once and in id order. Other events yield `None`, so that the caller can
    /// bound its search.
    pub fn published_data_after(&self, after: EventId) -> impl Iterator<Item = (EventId, Option<&Payload>)> {
        let range = (Bound::Excluded(after), Bound::Unbounded);
        let mut queued = self.events.range(range).map(|event| (event.id, event.published_data())).peekable();
        let mut kept = self.journal.after(after).map(|entry| (entry.id, Some(&entry.data))).peekable();
        std::iter::from_fn(move || {
            let first = queued.peek().into_iter().chain(kept.peek()).map(|(id, _)| *id).min()?;
            let event = queued.next_if(|(id, _)| *id == first);
            let entry = kept.next_if(|(id, _)| *id == first);
            event.or(entry)
        })
    }
}

/// Rejects data that nobody could open later.
pub(super) fn check_event_keys<'a>(state: &State, data: impl Iterator<Item = &'a Payload>) -> Result<(), Rejection> {
    let mut checked = None;
    for number in data.filter_map(Payload::data_key) {
        if checked.replace(number) != Some(number) {
            state.encryption.data_key(number)?;
        }
    }
    Ok(())
}

/// Skips events that are gone. Ids are never reused and an event's clear data never changes, so a repetition is harmless.
pub(crate) fn convert_events(state: &mut State, events: &[ReencryptedData]) -> Result<(), Rejection> {
    if events.len() > REENCRYPTED_EVENTS_MAX {
        return Err(Rejection::ConditionFailed);
    }
    check_event_keys(state, events.iter().map(|one| &one.data))?;
    for ReencryptedData { event, data } in events {
        let queued = state.queue.events.get(event).and_then(EventRecord::published_data);
        let old = queued.or_else(|| state.queue.journal.get(*event).map(|entry| &entry.data));
        if data.data_key().is_none() || old.is_some_and(|old| old.clear_length() != data.clear_length()) {
            return Err(Rejection::ConditionFailed);
        }
    }
    for ReencryptedData { event, data } in events {
        if let Some(old) = state.queue.events.get(event).and_then(EventRecord::published_data) {
            state.queue.index.by_key.remove(old);
            state.queue.index.by_key.add(data);
            state.queue.events.update(event, |row| row.subject = Subject::Data(data.clone()));
        }
        state.queue.journal.replace_data(*event, data);
    }
    if !events.is_empty() {
        state.encryption.set_needs_erasure(true);
    }
    Ok(())
}

/// The first broken rule about the keys of event data. The queue's own counts are checked with its indexes.
pub(crate) fn event_key_violation(state: &State) -> Option<String> {
    let mut ended = EventsByKey::default();
    for entry in state.queue.journal.iter() {
        let queued = state.queue.events.get(&entry.id).and_then(EventRecord::published_data);
        if queued.map(Payload::data_key) != entry.ended.is_none().then_some(entry.data.data_key()) {
            return Some(format!("the journal's entry of event {} disagrees with the queue", entry.id));
        }
        if entry.ended.is_some() {
            ended.add(&entry.data);
        }
    }
    if ended != *state.queue.journal.ended_by_key() {
        return Some("the journal's counts by data key are wrong".to_owned());
    }
    let missing =
        state.queue.index.by_key.keys().chain(ended.keys()).find(|key| !state.encryption.data_keys().contains(key));
    missing.map(|key| format!("events need data key {key}, which does not exist"))
}

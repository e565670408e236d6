//! The stored tables of the events, lanes and the journal.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;

use super::event::{EventRecord, EventRow, EventState, Subject};
use super::index::Lines;
use super::journal::JournalEntry;
use crate::ids::EventId;
use crate::interned::Interner;
use crate::legacy;
use crate::routes::Route;
use crate::snapshot::{Part, Reader, SnapshotError, Writer, table_part};
use crate::state::State;

pub(crate) const EVENTS: Part = Part {
    name: "the events",
    write: write_events,
    read: read_events,
    index: index_events,
    digest: |state| state.queue.events.digest(),
    is_sound: |state| state.queue.events.digest() == state.queue.events.recomputed_digest(),
    ..Part::EMPTY
};
pub(crate) const JOURNAL: Part = Part {
    name: "the journal",
    write: write_journal,
    read: read_journal,
    digest: |state| state.queue.journal.digest(),
    is_sound: |state| state.queue.journal.digest() == state.queue.journal.recomputed_digest(),
    ..Part::EMPTY
};
pub(crate) const LANES: Part = Part {
    index: |state| state.queue.lane_ids = state.queue.lanes.iter().map(|(id, lane)| (lane.name.clone(), *id)).collect(),
    ..table_part!(named, |state| state.queue.lanes)
};
pub(crate) const PASSES: Part = Part {
    is_kept: true,
    ..table_part!(positional, |state| state.queue.index.lines.passes(), read: |state, reader| {
        reader.positional().map(|rows| state.queue.index.lines = Lines::of(rows))
    })
};
pub(crate) const IDEMPOTENCY_KEYS: Part = Part {
    index: |state| {
        state.queue.keys_by_age =
            state.queue.idempotency_keys.iter().map(|(key, row)| (row.event, key.clone())).collect()
    },
    ..table_part!(positional, |state| state.queue.idempotency_keys)
};

/// Writes the routes of the events, then the events, each with the number of its route.
fn write_events(state: &State, writer: &mut Writer<'_, '_>) -> Result<(), SnapshotError> {
    // Equal routes get the same number, so that equal states have equal snapshots. The lookup by address avoids comparing routes for
    // every event.
    let mut routes = Vec::new();
    let mut by_value = HashMap::<&Route, u64>::new();
    let mut by_address = HashMap::new();
    for event in state.queue.events.values() {
        by_address.entry(Arc::as_ptr(&event.route)).or_insert_with(|| {
            *by_value.entry(&event.route).or_insert_with(|| {
                routes.push(&event.route);
                routes.len() as u64 - 1
            })
        });
    }
    writer.count(routes.len() as u64)?;
    routes.iter().try_for_each(|route| writer.named_row(&(), route))?;
    writer.count(state.queue.events.len() as u64)?;
    state.queue.events.values().try_for_each(|event| {
        let mut row = EventRow::of(event, by_address[&Arc::as_ptr(&event.route)]);
        match event.data() {
            Some(data) => writer.row_with(data, |data| {
                row.subject = Cow::Owned(Subject::Data(data));
                (event.id, row)
            }),
            None => writer.row(&(event.id, row)),
        }
    })
}

fn read_events(state: &mut State, reader: &mut Reader<'_, '_>) -> Result<(), SnapshotError> {
    let has_numbers = reader.version >= 17;
    let count = if has_numbers { reader.count()? } else { 0 };
    let routes =
        (0..count).map(|_| reader.edited_row().map(|((), route)| route)).collect::<Result<Vec<Arc<Route>>, _>>()?;
    let mut headers = Interner::default();
    for _ in 0..reader.count()? {
        let mut event = if has_numbers { read_event(reader, &routes)? } else { legacy::snapshots::event(reader)? };
        if !reader.keeps_rows {
            state.queue.events.count_in(&event);
            continue;
        }
        if let Subject::Data(data) = &event.subject {
            reader.place(data)?;
        }
        headers.share(&mut event.header);
        state.queue.events.insert(event);
    }
    Ok(())
}

fn read_event(reader: &mut Reader<'_, '_>, routes: &[Arc<Route>]) -> Result<EventRecord, SnapshotError> {
    let (_, row): (EventId, EventRow<'_, u64>) = reader.row()?;
    let route = routes.get(row.route as usize).ok_or(SnapshotError::Reference("a route"))?;
    Ok(row.into_record(Arc::clone(route)))
}

/// Lanes keep their positions in the lines.
fn index_events(state: &mut State) {
    let lines = std::mem::take(&mut state.queue.index).lines;
    for (id, lane) in state.queue.lanes.iter() {
        state.queue.index.open_lane(*id, lane);
    }
    state.queue.lease_check_ms = u64::MAX;
    for event in state.queue.events.values() {
        state.queue.index.add(event);
        if let EventState::Leased(lease) = &event.state {
            state.queue.lease_check_ms = state.queue.lease_check_ms.min(lease.expires_ms);
        }
    }
    state.queue.index.lines.take_places_of(&lines);
}

fn write_journal(state: &State, writer: &mut Writer<'_, '_>) -> Result<(), SnapshotError> {
    writer.count(state.queue.journal.len() as u64)?;
    for entry in state.queue.journal.iter() {
        // If the event is still in the queue, its data was already placed with the event.
        if state.queue.events.contains(&entry.id) {
            writer.row(entry)?;
        } else {
            writer.row_with(&entry.data, |data| JournalEntry { data, ..entry.clone() })?;
        }
    }
    Ok(())
}

fn read_journal(state: &mut State, reader: &mut Reader<'_, '_>) -> Result<(), SnapshotError> {
    let mut headers = Interner::default();
    let mut entries = Vec::new();
    for _ in 0..reader.count()? {
        let mut entry: JournalEntry = reader.row()?;
        headers.share(&mut entry.header);
        match state.queue.events.get(&entry.id).and_then(|event| event.data()) {
            // The event and its journal entry share one copy, as they did when it was published.
            Some(data) => entry.data.share(data),
            None => reader.place(&entry.data)?,
        }
        entries.push(entry);
    }
    state.queue.journal.extend(entries);
    Ok(())
}

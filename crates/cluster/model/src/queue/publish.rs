//! Accepts events published by applications.

use std::sync::Arc;

use super::Queue;
use super::deduplication::{forget_keys, remembered};
use super::event::{EventHeader, EventKind, EventOptions, EventRecord, EventState, FileSubject, Subject};
use super::event_data::check_event_keys;
use super::index::{Arrivals, QueueBounds};
use super::journal::{EventEnd, JournalEntry, JournalHeader};
use super::lane::lane_or_new;
use super::new_event::NewEvent;
use crate::ids::{EventId, NodeId};
use crate::interned::Shared;
use crate::names::{AccountName, KindName, LaneName};
use crate::outcome::{Outcome, Publication, Rejection};
use crate::routes::Route;
use crate::state::State;
use crate::{AccountDisabled, EventExpired, NoSuchAccount, encryption, parameter_names};

/// The journal's size limit, regardless of the number of events.
const JOURNAL_BYTES_MAX: u64 = 64 << 20;

/// The headers shared by all events of one kind in a command, looked up once.
struct Destination {
    journal: Shared<JournalHeader>,
    /// `None` if there is no route. The event is then only journalled, and finishes immediately.
    header: Option<Shared<EventHeader>>,
}

/// The rows for a command's events, which are inserted into the tables together.
struct NewEventRows {
    ready: Arrivals,
    events: Vec<EventRecord>,
    entries: Vec<JournalEntry>,
}

impl Queue {
    fn enqueue(
        &mut self,
        id: EventId,
        new: &NewEvent,
        header: &Shared<EventHeader>,
        arriving: &mut NewEventRows,
        created_ms: u64,
        is_delayed: bool,
    ) {
        let not_before_ms = new.not_before_ms.unwrap_or(0);
        let of_key = |key| self.index.of_key(&header.account, key).next();
        let state = if new.ordering_key.as_ref().and_then(of_key).is_some() {
            EventState::Blocked { since_ms: created_ms, not_before_ms }
        } else if is_delayed {
            EventState::Waiting { not_before_ms }
        } else {
            EventState::Ready { since_ms: created_ms }
        };
        let header = match new.priority {
            Some(priority) if priority != header.priority => {
                Shared::new(EventHeader { priority, ..EventHeader::clone(header) })
            }
            _ => header.clone(),
        };
        let mut event = EventRecord::new(id, header, Subject::Data(new.data.clone()), state, created_ms);
        if new.ordering_key.is_some() || new.expires_ms.is_some() || new.trace_id.is_some() {
            event.options = Some(Box::new(EventOptions {
                ordering_key: new.ordering_key.clone(),
                expires_ms: new.expires_ms,
                trace_id: new.trace_id,
                ..EventOptions::default()
            }));
        }
        self.count_in_lane(event.lane, |lane| lane.published += 1);
        self.index.add_arriving(&event, &mut arriving.ready);
        arriving.events.push(event);
    }
}

pub(crate) fn publish_events(
    state: &mut State,
    account: &AccountName,
    node: NodeId,
    events: &[NewEvent],
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let row = state.partners.accounts().get(account).ok_or_else(|| NoSuchAccount { name: account.clone() })?;
    if !row.enabled {
        return Err(AccountDisabled { name: account.clone() }.into());
    }
    // Clone the account's own name, so that all its events share one string.
    let account = row.name.clone();
    check_event_keys(state, events.iter().map(|event| &event.data))?;
    state.advance_clock(now_ms);
    let bounds = state.parameters.queue_bounds();
    let mut destination: Option<Destination> = None;
    let mut arriving = NewEventRows {
        ready: Arrivals::default(),
        events: Vec::with_capacity(events.len()),
        entries: Vec::with_capacity(events.len()),
    };
    let mut publications = Vec::with_capacity(events.len());
    for event in events {
        let known = destination.take().filter(|known| known.journal.kind == event.kind);
        let published = match known.map_or_else(|| destination_of(state, &account, node, &event.kind), Ok) {
            Ok(to) => {
                let published = publish_one(state, &account, event, &to, bounds, &mut arriving);
                destination = Some(to);
                published
            }
            Err(rejection) => Err(rejection),
        };
        publications.push(published.unwrap_or_else(Publication::Refused));
    }
    state.queue.index.settle(&mut arriving.ready);
    state.queue.events.extend(arriving.events);
    state.queue.journal.extend(arriving.entries);
    let history = state.parameters.number(parameter_names::MAX_HISTORY, 10_000) as usize;
    // Trim up to twice as many entries as were added. If the limit was lowered, the journal then shrinks gradually, without a long
    // pause.
    if let Some(lost) = state.queue.journal.trim(history, JOURNAL_BYTES_MAX, 2 * events.len()) {
        state.header.journal_lost = lost;
        encryption::note_deletion(state);
    }
    forget_keys(state);
    Ok(Outcome::Published(publications))
}

fn destination_of(
    state: &mut State,
    account: &AccountName,
    origin: NodeId,
    kind: &KindName,
) -> Result<Destination, Rejection> {
    let journal = Shared::new(JournalHeader { kind: kind.clone(), account: account.clone() });
    let Some(route) = state.routes.kind_route(account, kind.as_str()).cloned() else {
        return Ok(Destination { journal, header: None });
    };
    let lane = route.lane.clone().unwrap_or_else(|| LaneName::of(account));
    state.queue.check_lane(&lane)?;
    let header = Shared::new(EventHeader {
        kind: EventKind::Own(kind.clone()),
        account: account.clone(),
        lane: lane_or_new(state, &lane),
        priority: route.priority.unwrap_or_default(),
        origin,
        route,
    });
    Ok(Destination { journal, header: Some(header) })
}

fn publish_one(
    state: &mut State,
    account: &AccountName,
    new: &NewEvent,
    to: &Destination,
    bounds: QueueBounds,
    arriving: &mut NewEventRows,
) -> Result<Publication, Rejection> {
    if let Some(event) = new.idempotency_key.as_ref().and_then(|key| remembered(state, account, key)) {
        state.header.totals.events_repeated += 1;
        return Ok(Publication::Again(event));
    }
    let clock_ms = state.header.clock_ms;
    if new.expires_ms.is_some_and(|expires_ms| expires_ms <= clock_ms) && !state.may_clock_be_ahead() {
        return Err(EventExpired.into());
    }
    if to.header.is_some() {
        state.queue.check_room(bounds, arriving.events.len(), new.data.clear_length())?;
    }
    state.header.last_event += 1;
    state.header.totals.events_published += 1;
    let id = EventId(state.header.last_event);
    if let Some(key) = &new.idempotency_key {
        state.queue.remember(account, key, id, state.header.clock_ms);
    }
    let ended = match &to.header {
        Some(header) => {
            let is_delayed = new.not_before_ms.is_some_and(|at_ms| at_ms > state.certain_clock_ms());
            state.queue.enqueue(id, new, header, arriving, state.header.clock_ms, is_delayed);
            None
        }
        None => {
            state.header.totals.events_completed += 1;
            Some((EventEnd::Completed, clock_ms))
        }
    };
    let header = to.journal.clone();
    let data = new.data.clone();
    arriving.entries.push(JournalEntry { id, header, data, published_ms: clock_ms, ended });
    Ok(Publication::New(id))
}

/// The node on which an event originates, and the earliest time at which it may run.
#[derive(Clone, Copy)]
pub(crate) struct EventStart {
    pub(crate) origin: NodeId,
    pub(crate) not_before_ms: Option<u64>,
}

impl EventStart {
    pub(crate) fn immediate(origin: NodeId) -> Self {
        Self { origin, not_before_ms: None }
    }
}

pub(crate) fn announce_file(
    state: &mut State,
    account: &AccountName,
    file: FileSubject,
    start: EventStart,
    route: Arc<Route>,
    lane: &LaneName,
) -> EventId {
    state.contents.refer_to(file.blob);
    announce(state, account, EventKind::FileReceived, Subject::File(Box::new(file)), start, route, lane)
}

/// Queues an event that the cluster itself generates.
pub(crate) fn announce(
    state: &mut State,
    account: &AccountName,
    kind: EventKind,
    subject: Subject,
    start: EventStart,
    route: Arc<Route>,
    lane: &LaneName,
) -> EventId {
    let EventStart { origin, not_before_ms } = start;
    state.header.last_event += 1;
    let id = EventId(state.header.last_event);
    let now_ms = state.header.clock_ms;
    let header = Shared::new(EventHeader {
        kind,
        account: account.clone(),
        lane: lane_or_new(state, lane),
        priority: route.priority.unwrap_or_default(),
        origin,
        route,
    });
    let event_state = match not_before_ms {
        Some(not_before_ms) => EventState::Waiting { not_before_ms },
        None => EventState::Ready { since_ms: now_ms },
    };
    add_event(state, EventRecord::new(id, header, subject, event_state, now_ms));
    id
}

pub(crate) fn add_event(state: &mut State, event: EventRecord) {
    state.header.totals.events_published += 1;
    state.queue.count_in_lane(event.lane, |lane| lane.published += 1);
    state.queue.index.add(&event);
    state.queue.events.insert(event);
}

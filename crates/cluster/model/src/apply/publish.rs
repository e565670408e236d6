//! Accepts events published by applications.

use std::sync::Arc;

use crate::event::{EventHeader, EventKind, EventOptions, EventRecord, EventState, Subject};
use crate::ids::{EventId, NodeId};
use crate::interned::Shared;
use crate::journal::{EventEnd, JournalEntry, JournalHeader};
use crate::names::{AccountName, KindName, KindPattern, LaneName};
use crate::new_event::NewEvent;
use crate::outcome::{Outcome, Publication, Rejection};
use crate::parameter_names;
use crate::queue::{Arrivals, QueueBounds};
use crate::route::Route;
use crate::state::State;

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

impl State {
    pub(super) fn publish_events(
        &mut self,
        account: &AccountName,
        node: NodeId,
        events: &[NewEvent],
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        let row = self.accounts.get(account).ok_or_else(|| Rejection::NoSuchAccount { name: account.clone() })?;
        if !row.enabled {
            return Err(Rejection::AccountDisabled { name: account.clone() });
        }
        // Clone the account's own name, so that all its events share one string.
        let account = row.name.clone();
        self.check_event_keys(events.iter().map(|event| &event.data))?;
        self.advance_clock(now_ms);
        let bounds = self.queue_bounds();
        let mut destination: Option<Destination> = None;
        let mut arriving = NewEventRows {
            ready: Arrivals::default(),
            events: Vec::with_capacity(events.len()),
            entries: Vec::with_capacity(events.len()),
        };
        let mut publications = Vec::with_capacity(events.len());
        for event in events {
            let known = destination.take().filter(|known| known.journal.kind == event.kind);
            let published = match known.map_or_else(|| self.destination(&account, node, &event.kind), Ok) {
                Ok(to) => {
                    let published = self.publish_one(&account, event, &to, bounds, &mut arriving);
                    destination = Some(to);
                    published
                }
                Err(rejection) => Err(rejection),
            };
            publications.push(published.unwrap_or_else(Publication::Refused));
        }
        self.queue.settle(&mut arriving.ready);
        self.events.extend(arriving.events);
        self.journal.extend(arriving.entries);
        let history = self.number(parameter_names::MAX_HISTORY, 10_000) as usize;
        // Trim up to twice as many entries as were added. If the limit was lowered, the journal then shrinks gradually, without a long
        // pause.
        if let Some(lost) = self.journal.trim(history, JOURNAL_BYTES_MAX, 2 * events.len()) {
            self.header.journal_lost = lost;
            self.note_deletion();
        }
        self.forget_keys();
        Ok(Outcome::Published(publications))
    }

    fn destination(
        &mut self,
        account: &AccountName,
        origin: NodeId,
        kind: &KindName,
    ) -> Result<Destination, Rejection> {
        let journal = Shared::new(JournalHeader { kind: kind.clone(), account: account.clone() });
        let Some(route) = self.kind_route(account, kind.as_str()).cloned() else {
            return Ok(Destination { journal, header: None });
        };
        let lane = route.lane.clone().unwrap_or_else(|| LaneName::of(account));
        self.check_lane(&lane)?;
        let header = Shared::new(EventHeader {
            kind: EventKind::Own(kind.clone()),
            account: account.clone(),
            lane: self.lane_or_new(&lane),
            priority: route.priority.unwrap_or_default(),
            origin,
            route,
        });
        Ok(Destination { journal, header: Some(header) })
    }

    /// The route for an account's events of the given kind: the exact match, or else the longest matching prefix.
    pub fn kind_route(&self, account: &AccountName, kind: &str) -> Option<&Arc<Route>> {
        let from = (account.clone(), KindPattern::lowest());
        let own = self.kind_routes.range(from..).take_while(|((owner, _), _)| owner == account);
        let matching = own.filter(|((_, pattern), _)| pattern.matches(kind));
        let closeness = |pattern: &KindPattern| (!pattern.as_str().ends_with('*'), pattern.as_str().len());
        matching.max_by_key(|((_, pattern), _)| closeness(pattern)).map(|(_, route)| route)
    }

    fn publish_one(
        &mut self,
        account: &AccountName,
        new: &NewEvent,
        to: &Destination,
        bounds: QueueBounds,
        arriving: &mut NewEventRows,
    ) -> Result<Publication, Rejection> {
        if let Some(event) = new.idempotency_key.as_ref().and_then(|key| self.remembered(account, key)) {
            self.header.totals.events_repeated += 1;
            return Ok(Publication::Again(event));
        }
        let clock_ms = self.header.clock_ms;
        if new.expires_ms.is_some_and(|expires_ms| expires_ms <= clock_ms) {
            return Err(Rejection::EventExpired);
        }
        if to.header.is_some() {
            self.check_room(bounds, arriving.events.len(), new.data.clear_length())?;
        }
        self.header.last_event += 1;
        self.header.totals.events_published += 1;
        let id = EventId(self.header.last_event);
        if let Some(key) = &new.idempotency_key {
            self.remember(account, key, id);
        }
        let ended = match &to.header {
            Some(header) => {
                self.enqueue(id, new, header, arriving);
                None
            }
            None => {
                self.header.totals.events_completed += 1;
                Some((EventEnd::Completed, clock_ms))
            }
        };
        let (header, data) = (to.journal.clone(), new.data.clone());
        arriving.entries.push(JournalEntry { id, header, data, published_ms: clock_ms, ended });
        Ok(Publication::New(id))
    }

    fn enqueue(&mut self, id: EventId, new: &NewEvent, header: &Shared<EventHeader>, arriving: &mut NewEventRows) {
        let created_ms = self.header.clock_ms;
        let not_before_ms = new.not_before_ms.unwrap_or(0);
        let of_key = |key| self.queue.of_key(&header.account, key).next();
        let state = if new.ordering_key.as_ref().and_then(of_key).is_some() {
            EventState::Blocked { since_ms: created_ms, not_before_ms }
        } else if not_before_ms > created_ms {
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
                steps: Vec::new(),
            }));
        }
        self.count_in_lane(event.lane, |lane| lane.published += 1);
        self.queue.add_arriving(&event, &mut arriving.ready);
        arriving.events.push(event);
    }
}

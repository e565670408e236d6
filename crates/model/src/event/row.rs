//! An event as a snapshot holds it: all that is known of it, one after the other.

use std::borrow::Cow;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::event::{EventHeader, EventKind, EventOptions, EventRecord, EventState, Subject};
use crate::ids::{EventId, LaneId, NodeId};
use crate::lane::Priority;
use crate::names::AccountName;
use crate::party::Route;
use crate::shared::Shared;

/// The order of the fields is the format.
#[derive(Serialize, Deserialize)]
struct EventRow<'a> {
    id: EventId,
    kind: EventKind,
    account: AccountName,
    subject: Cow<'a, Subject>,
    lane: LaneId,
    priority: Priority,
    options: Cow<'a, Option<Box<EventOptions>>>,
    origin: NodeId,
    created_ms: u64,
    route: Arc<Route>,
    next_step: u32,
    state: Cow<'a, EventState>,
    attempt: u32,
    failures: u32,
    lost_leases: u32,
}

impl Serialize for EventRecord {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let EventHeader { kind, account, lane, priority, origin, route } = EventHeader::clone(&self.header);
        let row = EventRow {
            id: self.id,
            kind,
            account,
            subject: Cow::Borrowed(&self.subject),
            lane,
            priority,
            options: Cow::Borrowed(&self.options),
            origin,
            created_ms: self.created_ms,
            route,
            next_step: self.next_step,
            state: Cow::Borrowed(&self.state),
            attempt: self.attempt,
            failures: self.failures,
            lost_leases: self.lost_leases,
        };
        row.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for EventRecord {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let row = EventRow::deserialize(deserializer)?;
        let EventRow { id, kind, account, subject, lane, priority, options, origin, created_ms, route, .. } = row;
        let header = Shared::new(EventHeader { kind, account, lane, priority, origin, route });
        let EventRow { next_step, state, attempt, failures, lost_leases, .. } = row;
        let (subject, options, state) = (subject.into_owned(), options.into_owned(), state.into_owned());
        Ok(Self { id, header, subject, options, created_ms, next_step, state, attempt, failures, lost_leases })
    }
}

//! An event as stored in a snapshot, with all its fields flattened.

use std::borrow::Cow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::header::EventHeader;
use super::{EventKind, EventOptions, EventRecord, EventState, Subject};
use crate::ids::{EventId, LaneId, NodeId};
use crate::interned::Shared;
use crate::names::AccountName;
use crate::queue::lane::Priority;
use crate::routes::Route;

/// The field order defines the format. `R` is the route itself up to snapshot version 16, and its index in a list of routes after that.
#[derive(Serialize, Deserialize)]
pub(crate) struct EventRow<'a, R> {
    id: EventId,
    kind: EventKind,
    account: AccountName,
    pub(crate) subject: Cow<'a, Subject>,
    lane: LaneId,
    priority: Priority,
    options: Cow<'a, Option<Box<EventOptions>>>,
    origin: NodeId,
    created_ms: u64,
    pub(crate) route: R,
    next_step: u32,
    state: Cow<'a, EventState>,
    attempt: u32,
    failures: u32,
    lost_leases: u32,
}

impl<'a, R> EventRow<'a, R> {
    pub(crate) fn of(event: &'a EventRecord, route: R) -> Self {
        Self {
            id: event.id,
            kind: event.kind.clone(),
            account: event.account.clone(),
            subject: Cow::Borrowed(&event.subject),
            lane: event.lane,
            priority: event.priority,
            options: Cow::Borrowed(&event.options),
            origin: event.origin,
            created_ms: event.created_ms,
            route,
            next_step: event.next_step,
            state: Cow::Borrowed(&event.state),
            attempt: event.attempt,
            failures: event.failures,
            lost_leases: event.lost_leases,
        }
    }

    pub(crate) fn into_record(self, route: Arc<Route>) -> EventRecord {
        let Self { id, kind, account, subject, lane, priority, options, origin, created_ms, .. } = self;
        let header = Shared::new(EventHeader { kind, account, lane, priority, origin, route });
        let Self { next_step, state, attempt, failures, lost_leases, .. } = self;
        let subject = subject.into_owned();
        let options = options.into_owned();
        let state = state.into_owned();
        EventRecord { id, header, subject, options, created_ms, next_step, state, attempt, failures, lost_leases }
    }
}

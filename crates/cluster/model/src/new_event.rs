//! Events as an application submits them for publication.

use serde::{Deserialize, Serialize};

use crate::lane::Priority;
use crate::names::{EventKey, KindName};
use crate::payload::Payload;

/// An event that an application publishes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewEvent {
    pub kind: KindName,
    pub data: Payload,
    /// Events with the same account and key run one at a time, in publication order.
    pub ordering_key: Option<EventKey>,
    /// Publishing again with the same key within the window returns the same event.
    pub idempotency_key: Option<EventKey>,
    /// `None` uses the route's priority.
    pub priority: Option<Priority>,
    /// The event is not given to a worker before this time.
    pub not_before_ms: Option<u64>,
    /// The event expires unless a worker has claimed it by this time.
    pub expires_ms: Option<u64>,
    /// W3C trace id.
    pub trace_id: Option<u128>,
}

impl NewEvent {
    /// Creates an event with no options set.
    pub fn new(kind: KindName, data: Payload) -> Self {
        Self {
            kind,
            data,
            ordering_key: None,
            idempotency_key: None,
            priority: None,
            not_before_ms: None,
            expires_ms: None,
            trace_id: None,
        }
    }
}

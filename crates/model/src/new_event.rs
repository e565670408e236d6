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
    /// Events of one account and key run in the order in which they were published, one at a time.
    pub ordering_key: Option<EventKey>,
    /// Published again under the same key within the window, it is the same event.
    pub idempotency_key: Option<EventKey>,
    /// `None`: as the route says.
    pub priority: Option<Priority>,
    /// Not given to a worker before.
    pub not_before_ms: Option<u64>,
    /// Ends unless a worker has it by then.
    pub expires_ms: Option<u64>,
    /// W3C trace id.
    pub trace_id: Option<u128>,
}

impl NewEvent {
    /// One without a wish.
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

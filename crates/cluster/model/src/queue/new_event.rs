//! Events as an application submits them for publication.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::event::OptionWithKey;
use super::lane::Priority;
use crate::names::{EventKey, KindName};
use crate::payload::{Payload, StoredBytes};

/// An event that an application publishes.
#[derive(Clone, Debug, PartialEq, Eq)]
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

/// An event as stored in a command. The field order defines the format.
#[derive(Serialize, Deserialize)]
struct NewEventRow<N, D, K> {
    kind: N,
    data: D,
    ordering_key: K,
    idempotency_key: K,
    priority: Option<Priority>,
    not_before_ms: Option<u64>,
    expires_ms: Option<u64>,
    trace_id: OptionWithKey<u128>,
}

impl Serialize for NewEvent {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { kind, data, ordering_key, idempotency_key, .. } = self;
        let Self { priority, not_before_ms, expires_ms, trace_id, .. } = *self;
        let trace_id = OptionWithKey::with_key_of(trace_id, data);
        NewEventRow { kind, data, ordering_key, idempotency_key, priority, not_before_ms, expires_ms, trace_id }
            .serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for NewEvent {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let NewEventRow { kind, data, ordering_key, idempotency_key, priority, not_before_ms, expires_ms, trace_id } =
            NewEventRow::<KindName, StoredBytes, Option<EventKey>>::deserialize(deserializer)?;
        let (trace_id, key) = trace_id.split_key();
        let data = data.under_key::<D::Error>(key)?;
        Ok(Self { kind, data, ordering_key, idempotency_key, priority, not_before_ms, expires_ms, trace_id })
    }
}

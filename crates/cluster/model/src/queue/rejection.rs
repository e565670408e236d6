//! The rejections that concern events and lanes.

use serde::{Deserialize, Serialize};

use crate::EventId;

/// A rejection that concerns events and lanes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum QueueRejection {
    #[error("the event queue has reached its limit of {limit} events: try again later")]
    QueueFull { limit: u64 },
    #[error("there is no event {event}")]
    NoSuchEvent { event: EventId },
    #[error("event {event} is {state}")]
    WrongEventState { event: EventId, state: String },
    #[error("the lease on event {event} is no longer valid")]
    StaleLease { event: EventId },
    #[error("the event queue has reached its limit of {limit} bytes of data: try again later")]
    QueueBytesFull { limit: u64 },
    #[error("the cluster has reached its limit of {limit} lanes")]
    TooManyLanes { limit: u64 },
    #[error("a lane's weight must be between 1 and {limit}")]
    LaneWeight { limit: u64 },
    #[error("the event had expired before it was published")]
    EventExpired,
    #[error("one command can change at most {limit} events")]
    TooManyEvents { limit: u64 },
}

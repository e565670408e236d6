//! Traffic classes: kinds of traffic that each have their own connection and limits, so that none waits behind another.
//!
//! Metric labels, log fields and error messages call a traffic class a `lane`. It is unrelated to the lanes of the event queue.

use serde::{Deserialize, Serialize};

/// A kind of traffic between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TrafficClass {
    /// Pings and the failure detector's messages. Never used for large messages.
    Liveness,
    /// The consensus protocol.
    Raft,
    /// All other requests.
    Control,
    /// Streams of file contents, each on its own connection.
    Bulk,
}

impl TrafficClass {
    /// All traffic classes, in order.
    pub const ALL: [TrafficClass; 4] =
        [TrafficClass::Liveness, TrafficClass::Raft, TrafficClass::Control, TrafficClass::Bulk];
    /// The traffic classes that carry requests over one persistent connection.
    pub const REQUEST_CLASSES: [TrafficClass; 3] = [TrafficClass::Liveness, TrafficClass::Raft, TrafficClass::Control];

    pub(crate) fn code(self) -> u8 {
        match self {
            Self::Liveness => 1,
            Self::Raft => 2,
            Self::Control => 3,
            Self::Bulk => 4,
        }
    }
}

//! Lanes: kinds of traffic that each have their own connection and limits, so that none waits behind another.

use serde::{Deserialize, Serialize};

/// A kind of traffic between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Lane {
    /// Pings and the failure detector's messages. Never used for large messages.
    Liveness,
    /// The consensus protocol.
    Raft,
    /// All other requests.
    Control,
    /// Streams of file contents, each on its own connection.
    Bulk,
}

impl Lane {
    /// All lanes, in order.
    pub const ALL: [Lane; 4] = [Lane::Liveness, Lane::Raft, Lane::Control, Lane::Bulk];
    /// The lanes that carry requests over one persistent connection.
    pub const REQUEST_LANES: [Lane; 3] = [Lane::Liveness, Lane::Raft, Lane::Control];

    pub(crate) fn code(self) -> u8 {
        match self {
            Self::Liveness => 1,
            Self::Raft => 2,
            Self::Control => 3,
            Self::Bulk => 4,
        }
    }
}

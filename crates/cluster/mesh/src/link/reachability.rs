//! Derives a peer's reachability from the events of the liveness connection. Pure.
//!
//! A reset followed by a refused redial is evidence that the process is gone. Silence only raises a suspicion, since the process may be
//! paused or the network down. The failure detector needs this distinction.

use serde::Serialize;

use crate::rpc::ConnectionEnd;
use crate::wire::refusal::CutReason;

/// The reachability of one peer. `since_ms` is when this level was entered, in milliseconds since the Unix epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "level", rename_all = "snake_case")]
pub enum PeerReachability {
    /// The peer has not been reached since it was added.
    Connecting {
        since_ms: u64,
        /// The host refused the last attempt, so no process is listening.
        refused: bool,
    },
    /// The peer responds in time.
    Connected { since_ms: u64 },
    /// The connection broke.
    Reset {
        since_ms: u64,
        /// The host refused a later redial, so the process is gone.
        refused_redial: bool,
    },
    /// The peer does not respond, or dialling timed out. It may be paused or cut off.
    Silent { since_ms: u64 },
    /// The peer announced its shutdown.
    Farewell { since_ms: u64 },
    /// The peer is running, but one side refuses the handshake.
    Rejected { since_ms: u64 },
    /// The peer is running, but refuses us as a former member.
    Barred { since_ms: u64 },
}

impl PeerReachability {
    /// Whether requests can be sent.
    pub fn is_connected(self) -> bool {
        matches!(self, Self::Connected { .. })
    }

    /// Whether the peer's process is known to be gone.
    pub fn is_gone(self) -> bool {
        matches!(self, Self::Reset { refused_redial: true, .. } | Self::Farewell { .. })
    }
}

/// The kinds of dial failure that affect reachability.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DialFailure {
    /// The host refused the connection, so no process is listening.
    Refused,
    /// The attempt timed out, or the transport failed in another way.
    NoAnswer,
    /// The handshake was refused by either side.
    Rejected,
    /// The peer reports that we are no longer a member.
    Barred,
}

#[derive(Debug)]
pub(crate) struct Tracker {
    level: PeerReachability,
}

impl Tracker {
    pub(crate) fn new(now_ms: u64) -> Self {
        Self { level: PeerReachability::Connecting { since_ms: now_ms, refused: false } }
    }

    pub(crate) fn level(&self) -> PeerReachability {
        self.level
    }

    pub(crate) fn on_connected(&mut self, now_ms: u64) {
        self.level = PeerReachability::Connected { since_ms: now_ms };
    }

    pub(crate) fn on_ended(&mut self, end: &ConnectionEnd, now_ms: u64) {
        self.level = match end {
            ConnectionEnd::CutByPeer(CutReason::ShuttingDown) => PeerReachability::Farewell { since_ms: now_ms },
            ConnectionEnd::Cut(CutReason::Silent | CutReason::SlowPeer) => {
                PeerReachability::Silent { since_ms: now_ms }
            }
            ConnectionEnd::Cut(CutReason::Distrusted) | ConnectionEnd::CutByPeer(CutReason::Distrusted) => {
                PeerReachability::Rejected { since_ms: now_ms }
            }
            _ => PeerReachability::Reset { since_ms: now_ms, refused_redial: false },
        };
    }

    pub(crate) fn on_dial_failed(&mut self, failure: DialFailure, now_ms: u64) {
        use PeerReachability as Level;
        self.level = match (self.level, failure) {
            (Level::Connecting { since_ms, .. }, DialFailure::Rejected) => Level::Rejected { since_ms },
            (Level::Connecting { since_ms, .. }, DialFailure::Barred) => Level::Barred { since_ms },
            (Level::Connecting { since_ms, .. }, failure) => {
                Level::Connecting { since_ms, refused: failure == DialFailure::Refused }
            }
            // The process is gone either way, so keep the original cause.
            (farewell @ Level::Farewell { .. }, DialFailure::Refused) => farewell,
            (Level::Reset { since_ms, .. }, DialFailure::Refused) => Level::Reset { since_ms, refused_redial: true },
            (_, DialFailure::Refused) => Level::Reset { since_ms: now_ms, refused_redial: true },
            // A timeout does not override earlier evidence. However, a peer that times out after a reset, with no refused redial, may only
            // be paused.
            (reset @ Level::Reset { refused_redial: true, .. }, DialFailure::NoAnswer) => reset,
            (farewell @ Level::Farewell { .. }, DialFailure::NoAnswer) => farewell,
            (silent @ Level::Silent { .. }, DialFailure::NoAnswer) => silent,
            (_, DialFailure::NoAnswer) => Level::Silent { since_ms: now_ms },
            (rejected @ Level::Rejected { .. }, DialFailure::Rejected) => rejected,
            (_, DialFailure::Rejected) => Level::Rejected { since_ms: now_ms },
            (barred @ Level::Barred { .. }, DialFailure::Barred) => barred,
            (_, DialFailure::Barred) => Level::Barred { since_ms: now_ms },
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_is_gone_after_a_reset_and_a_refused_redial() {
        let mut tracker = Tracker::new(1);
        tracker.on_dial_failed(DialFailure::Refused, 2);
        assert_eq!(tracker.level(), PeerReachability::Connecting { since_ms: 1, refused: true });
        assert!(!tracker.level().is_gone(), "a peer that never was there cannot be gone");
        tracker.on_connected(3);
        assert!(tracker.level().is_connected());
        tracker.on_ended(&ConnectionEnd::Lost(String::new()), 4);
        assert_eq!(tracker.level(), PeerReachability::Reset { since_ms: 4, refused_redial: false });
        assert!(!tracker.level().is_gone());
        tracker.on_dial_failed(DialFailure::Refused, 5);
        assert_eq!(tracker.level(), PeerReachability::Reset { since_ms: 4, refused_redial: true });
        assert!(tracker.level().is_gone());
        tracker.on_dial_failed(DialFailure::NoAnswer, 6);
        assert!(tracker.level().is_gone());
        tracker.on_connected(7);
        assert!(tracker.level().is_connected());
    }

    #[test]
    fn a_silent_peer_is_gone_only_after_a_refused_redial() {
        let mut tracker = Tracker::new(1);
        tracker.on_connected(1);
        tracker.on_ended(&ConnectionEnd::Cut(CutReason::Silent), 2);
        tracker.on_dial_failed(DialFailure::NoAnswer, 3);
        assert_eq!(tracker.level(), PeerReachability::Silent { since_ms: 2 });
        tracker.on_dial_failed(DialFailure::Refused, 4);
        assert!(tracker.level().is_gone());
    }

    #[test]
    fn farewells_and_rejections_are_distinguished_from_crashes() {
        let mut tracker = Tracker::new(1);
        tracker.on_connected(1);
        tracker.on_ended(&ConnectionEnd::CutByPeer(CutReason::ShuttingDown), 2);
        tracker.on_dial_failed(DialFailure::Refused, 3);
        assert_eq!(tracker.level(), PeerReachability::Farewell { since_ms: 2 });
        tracker.on_dial_failed(DialFailure::Rejected, 4);
        assert_eq!(tracker.level(), PeerReachability::Rejected { since_ms: 4 });
        assert!(!tracker.level().is_gone());
    }
}

//! Derives a peer's health from the state of its link. Pure.

use flotilla_model::SessionId;
use serde::Serialize;

use crate::ports::LinkLevel;

/// The health of a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Health {
    /// The peer is connected and responds.
    Alive,
    /// The peer does not respond, but it is too early to act on that.
    Suspected,
    /// There is evidence that the peer's process is gone.
    Gone,
    /// The peer has been silent for the connection timeout: gone, cut off, or paused.
    Lost,
}

impl Health {
    /// Whether the peer is gone or lost.
    pub fn is_dead(self) -> bool {
        matches!(self, Self::Gone | Self::Lost)
    }
}

/// After this node was paused, the mesh has this long to refresh the link levels before they are used.
pub(crate) const SETTLE_MS: u64 = 500;

/// The history of one link, timed with this node's clock.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Track {
    level: LinkLevel,
    seen_ms: u64,
    /// When the peer was last connected. It may have received responses from this node until then.
    reached_ms: u64,
    /// The session of the peer's last known process.
    session: Option<SessionId>,
    /// Whether this node has been connected to the peer at any time since this node started.
    was_connected: bool,
}

impl Track {
    pub(crate) fn new(level: LinkLevel, now_ms: u64) -> Self {
        Self { level, seen_ms: now_ms, reached_ms: now_ms, session: None, was_connected: level.is_connected() }
    }

    pub(crate) fn on_level(&mut self, level: LinkLevel, now_ms: u64) {
        let stays_unheard =
            self.is_unheard() && matches!(level, LinkLevel::Connecting { .. } | LinkLevel::Silent { .. });
        if self.level != level && !stays_unheard {
            self.seen_ms = now_ms;
        }
        // A disconnect is noticed slightly late, but never early.
        if self.level.is_connected() || level.is_connected() {
            self.reached_ms = now_ms;
        }
        self.was_connected |= level.is_connected();
        self.level = level;
    }

    /// Records the process that sent the peer's latest heartbeat.
    pub(crate) fn on_session(&mut self, heard: Option<SessionId>) {
        if !self.is_gone() {
            self.session = heard;
        }
    }

    /// Whether a heartbeat from this process proves that the peer is alive although this node cannot reach it. Either the process has
    /// replaced the one that is gone, or this node has just started and cannot resolve the peer's address.
    pub(crate) fn is_heard_first(&self, session: SessionId) -> bool {
        match self.level {
            LinkLevel::Gone { .. } | LinkLevel::Left { .. } => self.session != Some(session),
            LinkLevel::Connecting { .. } => !self.was_connected,
            LinkLevel::Connected { .. } | LinkLevel::Silent { .. } => false,
        }
    }

    fn is_gone(&self) -> bool {
        matches!(self.level, LinkLevel::Gone { .. } | LinkLevel::Left { .. })
    }

    /// Restarts the timers of earlier observations, because this node was paused while its peers kept running.
    pub(crate) fn on_woken(&mut self, now_ms: u64) {
        self.seen_ms = now_ms;
        self.reached_ms = now_ms;
    }

    fn is_unheard(&self) -> bool {
        matches!(self.level, LinkLevel::Connecting { .. } | LinkLevel::Silent { .. })
    }

    pub(crate) fn seen_ms(&self) -> u64 {
        self.seen_ms
    }

    pub(crate) fn reached_ms(&self) -> u64 {
        self.reached_ms
    }

    pub(crate) fn level(&self) -> LinkLevel {
        self.level
    }

    pub(crate) fn health(&self, now_ms: u64, woken_ms: Option<u64>, timeout_ms: u64) -> Health {
        let is_settled = woken_ms.is_none_or(|woken_ms| now_ms.saturating_sub(woken_ms) >= SETTLE_MS);
        match self.level {
            LinkLevel::Connected { .. } => Health::Alive,
            LinkLevel::Gone { .. } | LinkLevel::Left { .. } if is_settled => Health::Gone,
            LinkLevel::Gone { .. } | LinkLevel::Left { .. } => Health::Suspected,
            LinkLevel::Connecting { .. } | LinkLevel::Silent { .. } => {
                if now_ms.saturating_sub(self.seen_ms) >= timeout_ms { Health::Lost } else { Health::Suspected }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_is_dead_as_soon_as_there_is_evidence_or_its_silence_times_out() {
        let since_ms = 0;
        for (level, after_ms, expected) in [
            (LinkLevel::Connected { since_ms }, 0, Health::Alive),
            (LinkLevel::Connected { since_ms }, 9_999, Health::Alive),
            (LinkLevel::Gone { since_ms }, 0, Health::Gone),
            (LinkLevel::Left { since_ms }, 0, Health::Gone),
            (LinkLevel::Silent { since_ms }, 999, Health::Suspected),
            (LinkLevel::Silent { since_ms }, 1_000, Health::Lost),
            (LinkLevel::Connecting { since_ms }, 999, Health::Suspected),
            (LinkLevel::Connecting { since_ms }, 1_000, Health::Lost),
        ] {
            assert_eq!(Track::new(level, 50).health(50 + after_ms, None, 1_000), expected, "{level:?} {after_ms}");
        }
    }

    #[test]
    fn redialling_does_not_reset_the_silence_timer() {
        let mut track = Track::new(LinkLevel::Silent { since_ms: 0 }, 0);
        track.on_level(LinkLevel::Connecting { since_ms: 5 }, 600);
        assert_eq!(track.health(1_000, None, 1_000), Health::Lost);
        track.on_level(LinkLevel::Connected { since_ms: 6 }, 1_100);
        track.on_level(LinkLevel::Silent { since_ms: 7 }, 1_200);
        assert_eq!(track.health(2_100, None, 1_000), Health::Suspected);
    }

    #[test]
    fn observations_from_before_a_pause_are_ignored() {
        let mut silent = Track::new(LinkLevel::Silent { since_ms: 0 }, 0);
        let mut gone = Track::new(LinkLevel::Gone { since_ms: 0 }, 0);
        silent.on_woken(60_000);
        gone.on_woken(60_000);
        assert_eq!(silent.health(60_999, Some(60_000), 1_000), Health::Suspected);
        assert_eq!(gone.health(60_000 + SETTLE_MS - 1, Some(60_000), 1_000), Health::Suspected);
        assert_eq!(gone.health(60_000 + SETTLE_MS, Some(60_000), 1_000), Health::Gone);
    }
}

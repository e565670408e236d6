//! The settings that are fixed when an actor is spawned.

use std::time::Duration;

use super::restart::RestartPolicy;

/// The action to take when an actor exhausts its restart budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Weight {
    /// The node cannot work without the actor: the process exits with a clear reason, and the other nodes take over.
    Critical,
    /// The actor is shown as failed, and is started again after a pause.
    Ordinary,
}

/// How often an actor must prove that its thread is free.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Liveness {
    /// Pause between pings.
    pub ping_every: Duration,
    /// If a ping is not handled within this time, the actor is marked as unresponsive until it handles the ping.
    pub answer_within: Duration,
}

/// The policy of one actor.
#[derive(Debug, Clone)]
pub struct Policy {
    /// The named Arbiter (one thread) that the actor runs on; created on first use.
    pub group: String,
    /// The restart back-off and budget.
    pub restart: RestartPolicy,
    /// The consequence of an exhausted restart budget.
    pub weight: Weight,
    /// The tick period, if the actor needs ticks.
    pub tick: Option<Duration>,
    /// The watchdog.
    pub liveness: Liveness,
}

impl Policy {
    /// The policy of an ordinary actor in `group`, pinged every second.
    pub fn ordinary(group: &str) -> Self {
        Self {
            group: group.to_owned(),
            restart: RestartPolicy::default(),
            weight: Weight::Ordinary,
            tick: None,
            liveness: Liveness { ping_every: Duration::from_secs(1), answer_within: Duration::from_secs(5) },
        }
    }

    /// Like [`Policy::ordinary`], but the process exits when the actor runs out of restarts.
    pub fn critical(group: &str) -> Self {
        Self { weight: Weight::Critical, ..Self::ordinary(group) }
    }

    /// Sets the tick period.
    pub fn with_tick(mut self, period: Duration) -> Self {
        self.tick = Some(period);
        self
    }

    pub fn with_restart(mut self, restart: RestartPolicy) -> Self {
        self.restart = restart;
        self
    }

    pub fn with_liveness(mut self, liveness: Liveness) -> Self {
        self.liveness = liveness;
        self
    }
}

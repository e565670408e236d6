//! An actor's lifecycle state and failures, as the supervisor records them.

use flotilla_clock::now_ms;
use serde::Serialize;

/// The lifecycle state of an actor.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ActorState {
    /// The actor's first incarnation is being built.
    Starting,
    /// The actor is running and gets turns.
    Running,
    /// The actor failed, and a new incarnation starts after a pause.
    Restarting,
    /// The actor has run out of restarts: the process exits, or the actor is suspended for a while.
    Failed,
    /// A graceful stop is in progress.
    Stopping,
    /// The actor has stopped permanently.
    Stopped,
}

/// The kinds of failure, which are counted separately.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum FailureKind {
    /// The actor panicked.
    Panic,
    /// The actor reported an error.
    Error,
    /// The actor ended without being asked to.
    Stop,
}

/// Why an incarnation ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Failure {
    pub kind: FailureKind,
    /// The panic's or the error's message.
    pub message: String,
    /// The time of the failure, in milliseconds since the Unix epoch.
    pub at_ms: u64,
}

impl Failure {
    pub(super) fn new(kind: FailureKind, message: String) -> Self {
        Self { kind, message, at_ms: now_ms() }
    }
}

/// The lifecycle state and failure counts of one actor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ActorStatus {
    /// The actor's unique name.
    pub name: String,
    /// The Arbiter that the actor runs on.
    pub group: String,
    /// Whether the process exits when the actor runs out of restarts.
    pub critical: bool,
    pub state: ActorState,
    /// A ping has not been handled in time.
    pub unresponsive: bool,
    /// Incarnations after the first.
    pub restarts: u64,
    /// Failures caused by a panic.
    pub panics: u64,
    /// Failures caused by an error.
    pub errors: u64,
    /// Unexpected stops.
    pub stops: u64,
    pub last_failure: Option<Failure>,
}

impl ActorStatus {
    pub(super) fn record(&mut self, failure: Failure) {
        match failure.kind {
            FailureKind::Panic => self.panics += 1,
            FailureKind::Error => self.errors += 1,
            FailureKind::Stop => self.stops += 1,
        }
        self.unresponsive = false;
        self.last_failure = Some(failure);
    }
}

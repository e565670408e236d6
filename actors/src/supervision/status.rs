//! An actor's lifecycle state and failures, as the supervisor records them.

use flotilla_clock::now_ms;
use serde::Serialize;

/// Where an actor is in its life.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ActorState {
    /// Its first incarnation is being built.
    Starting,
    /// The actor is running and gets turns.
    Running,
    /// The actor failed, and a new incarnation starts after a pause.
    Restarting,
    /// Its restarts are used up: the process ends, or the actor rests for a while.
    Failed,
    /// An ordered stop is in progress.
    Stopping,
    /// Gone for good.
    Stopped,
}

/// Kinds of failure, counted apart.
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
    /// The kind of failure.
    pub kind: FailureKind,
    /// The panic's or the error's message.
    pub message: String,
    /// When, in milliseconds since the Unix epoch.
    pub at_ms: u64,
}

impl Failure {
    pub(super) fn new(kind: FailureKind, message: String) -> Self {
        Self { kind, message, at_ms: now_ms() }
    }
}

/// The life of one actor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ActorStatus {
    /// Its unique name.
    pub name: String,
    /// The Arbiter it runs on.
    pub group: String,
    /// Whether its end is the end of the process.
    pub critical: bool,
    /// Where it is in its life.
    pub state: ActorState,
    /// A ping has not been handled in time.
    pub unresponsive: bool,
    /// Incarnations after the first.
    pub restarts: u64,
    /// Failures by panic.
    pub panics: u64,
    /// Failures by error.
    pub errors: u64,
    /// Ends that nobody asked for.
    pub stops: u64,
    /// The last failure.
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

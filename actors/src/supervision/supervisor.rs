//! The supervisor of a process: spawns actors, lists them all, and ends their threads.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use thiserror::Error;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::actor::Supervised;
use super::observer::Observer;
use super::placement::Placement;
use super::policy::{Policy, Weight};
use super::status::{ActorState, ActorStatus};
use super::supervise::{Stop, Supervision};

/// An actor could not be put under supervision.
#[derive(Debug, Error)]
pub enum SpawnError {
    /// Names must be unique, so that actors can be told apart in the status, metrics and logs.
    #[error("an actor named {0} is already supervised")]
    NameTaken(String),
    /// The supervisor has been shut down.
    #[error("the supervisor is shut down")]
    ShutDown,
}

/// The actor did not stop in time, and its work was cancelled.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("actor {name} did not stop within {deadline:?} and was cut off")]
pub struct StopError {
    pub name: String,
    pub deadline: Duration,
}

/// Some actors were still running at shutdown.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("actors were never stopped: {}", names.join(", "))]
pub struct Leaked {
    pub names: Vec<String>,
}

/// Supervises the actors of a process. Clones are cheap and refer to the same supervisor.
#[derive(Clone)]
pub struct Supervisor {
    inside: Arc<Inner>,
}

pub(super) struct Inner {
    pub(super) runtime: Handle,
    pub(super) placement: Placement,
    /// The actors by name; `None` after shutdown.
    actors: Mutex<Option<BTreeMap<String, Observer<ActorStatus>>>>,
    wakeups: Mutex<BTreeMap<String, Arc<AtomicU64>>>,
    /// Why the process must exit.
    fatal: Observer<Option<String>>,
}

impl Inner {
    /// Numbered actors, such as workers, share one counter, which outlives them.
    fn wakeup_counter(&self, name: &str) -> Arc<AtomicU64> {
        let kind = name.trim_end_matches(|last: char| last.is_ascii_digit()).trim_end_matches('-');
        Arc::clone(self.wakeups.lock().entry(kind.to_owned()).or_default())
    }

    pub(super) fn remove(&self, name: &str) {
        if let Some(actors) = self.actors.lock().as_mut() {
            actors.remove(name);
        }
    }

    /// Only the first reason is kept.
    pub(super) fn end_process(&self, reason: String) {
        self.fatal.change(|first| _ = first.get_or_insert(reason));
    }
}

impl Supervisor {
    /// Creates a supervisor that runs its own tasks and its actors' offloaded work on `runtime`.
    pub fn new(runtime: Handle) -> Self {
        let placement = Placement::default();
        let actors = Mutex::new(Some(BTreeMap::new()));
        let wakeups = Mutex::default();
        Self { inside: Arc::new(Inner { runtime, placement, actors, wakeups, fatal: Observer::new(None) }) }
    }

    /// Puts an actor under supervision until it finishes or is stopped. `factory` runs on the actor's Arbiter for each incarnation; a panic
    /// in it counts as a failed start.
    pub fn spawn<A: Supervised>(
        &self,
        name: &str,
        policy: Policy,
        factory: impl Fn() -> A + Send + Sync + 'static,
    ) -> Result<ActorHandle<A::Status>, SpawnError> {
        let life = Observer::new(ActorStatus {
            name: name.to_owned(),
            group: policy.group.clone(),
            critical: policy.weight == Weight::Critical,
            state: ActorState::Starting,
            unresponsive: false,
            restarts: 0,
            panics: 0,
            errors: 0,
            stops: 0,
            last_failure: None,
        });
        match self.inside.actors.lock().as_mut() {
            None => return Err(SpawnError::ShutDown),
            Some(actors) if actors.contains_key(name) => return Err(SpawnError::NameTaken(name.to_owned())),
            Some(actors) => actors.insert(name.to_owned(), life.clone()),
        };
        // A second stop request waits for the first.
        let (sender, stops) = mpsc::channel(1);
        let handle = ActorHandle { life: life.clone(), status: Observer::new(A::Status::default()), stops: sender };
        let inside = Arc::clone(&self.inside);
        let status = handle.status.clone();
        let wakeups = inside.wakeup_counter(name);
        let supervision = Supervision { inside, policy, life, status, wakeups, factory: Arc::new(factory), stops };
        self.inside.runtime.spawn(supervision.run());
        Ok(handle)
    }

    /// The status of every actor that has not been stopped, ordered by name.
    pub fn statuses(&self) -> Vec<ActorStatus> {
        self.inside.actors.lock().iter().flat_map(BTreeMap::values).map(Observer::get).collect()
    }

    /// The turns that changes have caused, by kind of actor. Ticks do not count.
    pub fn wakeups(&self) -> Vec<(String, u64)> {
        self.inside.wakeups.lock().iter().map(|(kind, count)| (kind.clone(), count.load(Ordering::Relaxed))).collect()
    }

    /// Waits until a critical actor is out of restarts, and returns why the process must exit.
    pub async fn fatal(&self) -> String {
        self.inside.fatal.wait_for(Option::is_some).await.unwrap_or_default()
    }

    /// The shared runtime.
    pub fn runtime(&self) -> &Handle {
        &self.inside.runtime
    }

    /// Stops all Arbiter threads. All actors must have been stopped first; the error names any that were not.
    pub async fn shutdown(&self) -> Result<(), Leaked> {
        let names: Vec<_> = self.inside.actors.lock().take().into_iter().flat_map(BTreeMap::into_keys).collect();
        let inside = Arc::clone(&self.inside);
        // A thread on which an actor hangs cannot be joined.
        let wait = names.is_empty();
        let joined = self.inside.runtime.spawn_blocking(move || inside.placement.end_all(wait)).await;
        if let Err(error) = joined {
            tracing::error!(%error, "joining the Arbiter threads failed");
        }
        if wait { Ok(()) } else { Err(Leaked { names }) }
    }
}

/// A handle to one actor that stays valid across restarts. `S` is the status that the actor publishes.
#[derive(Debug)]
pub struct ActorHandle<S> {
    life: Observer<ActorStatus>,
    status: Observer<S>,
    stops: mpsc::Sender<Stop>,
}

impl<S> Clone for ActorHandle<S> {
    fn clone(&self) -> Self {
        Self { life: self.life.clone(), status: self.status.clone(), stops: self.stops.clone() }
    }
}

impl<S> ActorHandle<S> {
    /// The status that the actor publishes.
    pub fn status(&self) -> &Observer<S> {
        &self.status
    }

    /// The actor's lifecycle state and failures, as the supervisor records them.
    pub fn life(&self) -> &Observer<ActorStatus> {
        &self.life
    }

    /// Waits until the actor has stopped permanently.
    pub async fn stopped(&self) {
        self.life.wait_for(|life| life.state == ActorState::Stopped).await;
    }

    /// Stops the actor gracefully, and cuts it off after `deadline`. Stopping a stopped actor has no effect.
    pub async fn stop(&self, deadline: Duration) -> Result<(), StopError> {
        let (done, is_done) = oneshot::channel();
        let stop = Stop { until: Instant::now() + deadline, deadline, done };
        if self.stops.send(stop).await.is_err() {
            return Ok(());
        }
        // No response means that the actor ended by itself before it read the request.
        is_done.await.unwrap_or(Ok(()))
    }
}

//! The decision logic of a running node: the real cores of `flotilla-actors`, connected to the same ports as in a real node.
//!
//! Instead of a supervised actor, each core has a task on the simulation's single thread. The task wakes when the actor would, passes the
//! current state to the core, and carries out the effects that it returns.
//!
//! | file | subject |
//! |---|---|
//! | `failover`, `membership`, `pool`, `ticker` | drives the core of that name |
//! | `steps`, `clock` | a worker's run; a node's clocks |

mod clock;
mod failover;
mod membership;
mod pool;
mod steps;
mod ticker;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use flotilla_actor_ports::RaftLevers;
use flotilla_actors::failover::Heartbeats;
use flotilla_actors::ports::{Fence, MeshLinks, ReplicatedLog};
use flotilla_model::{NodeId, SessionId};
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use tokio::sync::Notify;
use tokio::task::AbortHandle;

pub(crate) use clock::SimClock;

use crate::world::World;

/// How often actors poll for changes that have no notification, and how often nodes send heartbeats.
const TICK: Duration = Duration::from_millis(250);
/// The default of `Cluster.connectionTimeout`.
const CONNECTION_TIMEOUT_MS: u64 = 1_000;

/// The calls that an actor has started and is waiting for.
type Pending<T> = FuturesUnordered<BoxFuture<'static, T>>;

/// A node's process, as its actors see it.
pub(crate) struct Process {
    pub(crate) world: Arc<World>,
    pub(crate) node: NodeId,
    pub(crate) session: SessionId,
    pub(crate) log: Arc<dyn ReplicatedLog>,
    pub(crate) raft: Arc<RaftLevers>,
    pub(crate) links: Arc<dyn MeshLinks>,
    pub(crate) beats: Heartbeats,
    pub(crate) clock: Arc<SimClock>,
    pub(crate) fence: Fence,
    /// Notified for each new view. Only one task waits on it, because tokio wakes multiple waiters of a channel in random order.
    pub(crate) has_new_view: Arc<Notify>,
    /// Whether an announcement or a membership change is in progress.
    pub(crate) is_changing: Arc<AtomicBool>,
}

impl Process {
    /// Starts the actors; they run until they are aborted.
    pub(crate) fn start(self) -> Vec<AbortHandle> {
        let process = Arc::new(self);
        let tasks = [
            tokio::spawn(failover::run(Arc::clone(&process))),
            tokio::spawn(membership::run(Arc::clone(&process))),
            tokio::spawn(ticker::run(Arc::clone(&process))),
            tokio::spawn(pool::run(Arc::clone(&process))),
        ];
        tasks.map(|task| task.abort_handle()).into()
    }

    fn note(&self, event: impl std::fmt::Debug) {
        self.world.note(format!("node {}: {event:?}", self.node));
    }
}

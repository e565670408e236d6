//! Starting, watching and stopping a node's pool.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::core::{PoolConfig, PoolCore};
use super::pool::{Pool, PoolParts};
use super::status::PoolStatus;
use super::work_queue::WorkQueue;
use super::worker::Tools;
use crate::ports::{Clock, CpuLoad, Fence, RaftControl, ReplicatedLog, StepRunner};
use crate::supervision::{ActorHandle, Observer, Policy, SpawnError, StopError, Supervisor};

/// Renewals, retries and late steals are looked after this often when nothing else happens.
const TICK: Duration = Duration::from_millis(250);

/// How long a stopping pool may take, beyond its deadline, to give back what it has recalled: one entry of the log, and another try.
const GIVING_BACK: Duration = Duration::from_secs(3);

/// The dependencies of the pool.
#[derive(Clone)]
pub struct GmpPorts {
    /// The log.
    pub log: Arc<dyn ReplicatedLog>,
    /// Raft, for passive mode.
    pub raft: Arc<dyn RaftControl>,
    /// The runner that executes an event's steps.
    pub runner: Arc<dyn StepRunner>,
    /// Time.
    pub clock: Arc<dyn Clock>,
    /// How busy the machine is, for a pool that chooses its own size.
    pub cpu: Arc<dyn CpuLoad>,
}

/// A node's pool.
#[derive(Clone)]
pub struct Gmp {
    pool: ActorHandle<PoolStatus>,
    queue: Arc<WorkQueue>,
}

impl Gmp {
    /// Starts the pool; its size follows the parameters of `…GeneralMessageProcessing` live. Workers are spread over `threads`
    /// Arbiters, which only watch: steps run on the shared runtime.
    pub fn start(
        supervisor: &Supervisor,
        ports: GmpPorts,
        config: PoolConfig,
        threads: u32,
    ) -> Result<Self, SpawnError> {
        let queue = Arc::new(WorkQueue::default());
        let parts = PoolParts {
            config,
            core: Arc::new(Mutex::new(PoolCore::new(config, 0))),
            queue: Arc::clone(&queue),
            tools: Tools {
                queue: Arc::clone(&queue),
                runner: ports.runner,
                fence: Fence::new(Arc::clone(&ports.clock)),
                clock: ports.clock,
                runtime: supervisor.runtime().clone(),
            },
            log: ports.log,
            raft: ports.raft,
            cpu: ports.cpu,
            supervisor: supervisor.clone(),
            threads,
        };
        let policy = Policy::critical("gmp-pool").with_tick(TICK);
        let pool = supervisor.spawn("gmp-pool", policy, move || Pool::new(parts.clone()))?;
        Ok(Self { pool, queue })
    }

    /// The pool's status, for console, metrics and tests.
    pub fn status(&self) -> &Observer<PoolStatus> {
        self.pool.status()
    }

    /// Ends without giving anything back, for a node whose log takes nothing any more: its leases return with the end of the
    /// session.
    pub async fn abandon(&self) {
        // A deadline of zero is always missed, and is the order to cut off.
        let _ = self.pool.stop(Duration::ZERO).await;
        let left: Vec<_> = self.queue.workers.lock().values().map(|worker| worker.handle.clone()).collect();
        futures::future::join_all(left.iter().map(|worker| worker.stop(Duration::ZERO))).await;
    }

    /// Stops claiming, gives back what is not begun, lets workers end their events and records the results. What is not
    /// done at the deadline is given back with the steps that have ended. What cannot even be given back within
    /// [`GIVING_BACK`] is cut off; its leases return with the end of the session.
    pub async fn stop(&self, deadline: Duration) -> Result<(), StopError> {
        let until = Instant::now() + deadline + GIVING_BACK;
        let mut stopping = std::pin::pin!(self.pool.stop(deadline + GIVING_BACK));
        let outcome = match tokio::time::timeout(deadline, &mut stopping).await {
            Ok(outcome) => outcome,
            Err(_elapsed) => {
                self.queue.recall();
                stopping.await
            }
        };
        let left: Vec<_> = self.queue.workers.lock().values().map(|worker| worker.handle.clone()).collect();
        for worker in left {
            let rest = until.saturating_duration_since(Instant::now());
            if let Err(error) = worker.stop(rest).await {
                tracing::warn!(%error, "a worker was cut off");
            }
        }
        outcome
    }
}

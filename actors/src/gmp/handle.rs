//! Starting, watching and stopping a node's pool.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::core::{PoolConfig, PoolCore};
use super::pool::{Pool, PoolParts};
use super::status::PoolStatus;
use super::upload_log::UploadLog;
use super::work_queue::WorkQueue;
use super::worker::Tools;
use crate::ports::{Clock, CpuLoad, Fence, RaftControl, ReplicatedLog, StepRunner};
use crate::supervision::{ActorHandle, Observer, Policy, SpawnError, StopError, Supervisor};

/// The interval at which an otherwise idle pool handles renewals, retries and delayed steals.
const TICK: Duration = Duration::from_millis(250);

/// A stopping pool gets this much time beyond its deadline to return recalled events: enough for one log entry and one retry.
const GIVING_BACK: Duration = Duration::from_secs(3);

/// The dependencies of the pool.
#[derive(Clone)]
pub struct GmpPorts {
    pub log: Arc<dyn ReplicatedLog>,
    /// Used in passive mode to check whether this node is the primary.
    pub raft: Arc<dyn RaftControl>,
    /// The runner that executes an event's steps.
    pub runner: Arc<dyn StepRunner>,
    pub clock: Arc<dyn Clock>,
    /// The machine's CPU load, for automatic sizing.
    pub cpu: Arc<dyn CpuLoad>,
}

/// A node's pool.
#[derive(Clone)]
pub struct Gmp {
    pool: ActorHandle<PoolStatus>,
    queue: Arc<WorkQueue>,
    upload_log: Arc<UploadLog>,
}

impl Gmp {
    /// Starts the pool. It is resized at run time when the `…GeneralMessageProcessing` parameters change. Workers are spread over `threads`
    /// Arbiters, which only supervise: steps run on the shared runtime.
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
        let log = Arc::clone(&parts.log);
        let core = Arc::clone(&parts.core);
        let tools = parts.tools.clone();
        let upload_log = Arc::new(UploadLog { log, core, tools });
        let policy = Policy::critical("gmp-pool").with_tick(TICK);
        let pool = supervisor.spawn("gmp-pool", policy, move || Pool::new(parts.clone()))?;
        Ok(Self { pool, queue, upload_log })
    }

    /// The log for the partner protocols. It adds the pool's claims and results to the entries of their uploads.
    pub fn log_for_uploads(&self) -> Arc<dyn ReplicatedLog> {
        Arc::clone(&self.upload_log) as _
    }

    /// The pool's status, for the console, metrics and tests.
    pub fn status(&self) -> &Observer<PoolStatus> {
        self.pool.status()
    }

    /// Stops the pool without returning any events, for a node whose log no longer accepts writes. The leases are released when the session
    /// ends.
    pub async fn abandon(&self) {
        // A deadline of zero is always missed, which cuts the pool off.
        let _ = self.pool.stop(Duration::ZERO).await;
        let left: Vec<_> = self.queue.workers.lock().values().map(|worker| worker.handle.clone()).collect();
        futures::future::join_all(left.iter().map(|worker| worker.stop(Duration::ZERO))).await;
    }

    /// Stops claiming, returns queued events, lets workers finish their events and records the results. Events that are unfinished at the
    /// deadline are returned with their completed steps. If that takes longer than [`GIVING_BACK`], the pool is cut off, and its leases are
    /// released when the session ends.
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

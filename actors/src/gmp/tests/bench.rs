//! A pool with real actors, a fake log and fake steps.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use flotilla_model::{EventId, EventState, NodeId, SessionId, StepReport, StepResult, WorkEnd, WorkItem, WorkerId};
use flotilla_replicated_log::MemoryLog;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::gmp::{Gmp, GmpPorts, PoolConfig};
use crate::ports::{Progress, RaftStatus, StepRunner, SystemClock, WorkOutcome};
use crate::supervision::Supervisor;
use crate::testing::{Cluster, FakeCpu, FakeRaft, within};

pub(super) const THREADS: &str = "Cluster.ThreadPools.ThreadPool.GeneralMessageProcessing.maxThreads";

pub(super) const THREADS_MIN: &str = "Cluster.ThreadPools.ThreadPool.GeneralMessageProcessing.minThreads";
pub(super) const SIZING: &str = "Cluster.ThreadPools.ThreadPool.GeneralMessageProcessing.sizing";

/// A fault injected at the start of the next run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mishap {
    Panic,
    /// The run never returns. Its step has a timeout of 20 ms instead of the usual minute.
    Hang,
    /// Like `Hang`, but the run also blocks its thread until the test releases it.
    Block,
    /// Leaves something running.
    Leak,
}

/// A step runner that the test controls.
pub(super) struct FakeRunner {
    /// One permit for each run that may proceed.
    pub(super) gate: Semaphore,
    pub(super) runs: Mutex<Vec<EventId>>,
    /// The number of runs that have finished and been flushed.
    pub(super) flushed: AtomicUsize,
    pub(super) ended: AtomicUsize,
    /// Makes the next flush panic, which takes the pool down with it.
    pub(super) flush_panics: AtomicBool,
    pub(super) next: Mutex<Option<Mishap>>,
    /// A blocking step blocks until the sender is dropped.
    pub(super) blocked: Mutex<Option<std::sync::mpsc::Receiver<()>>>,
    pub(super) idempotent: AtomicBool,
    /// One permit for each step that has started.
    pub(super) begun: Semaphore,
}

impl Default for FakeRunner {
    fn default() -> Self {
        Self {
            gate: Semaphore::new(0),
            runs: Mutex::default(),
            flushed: AtomicUsize::new(0),
            ended: AtomicUsize::new(0),
            flush_panics: AtomicBool::new(false),
            next: Mutex::default(),
            blocked: Mutex::default(),
            idempotent: AtomicBool::new(true),
            begun: Semaphore::new(0),
        }
    }
}

impl StepRunner for FakeRunner {
    fn run(&self, work: Arc<WorkItem>, worker: WorkerId, progress: Progress) -> BoxFuture<'_, WorkOutcome> {
        Box::pin(async move {
            self.runs.lock().push(work.event.id);
            let mishap = self.next.lock().take();
            let hangs = matches!(mishap, Some(Mishap::Hang | Mishap::Block));
            let timeout = if hangs { Duration::from_millis(20) } else { Duration::from_secs(60) };
            progress.may_begin().await;
            if progress.begin(0, self.idempotent.load(Ordering::SeqCst), timeout).is_err() {
                return WorkOutcome { steps: Vec::new(), end: WorkEnd::Returned };
            }
            self.begun.add_permits(1);
            match mishap {
                Some(Mishap::Panic) => panic!("the step was told to panic"),
                Some(Mishap::Hang) => std::future::pending::<()>().await,
                Some(Mishap::Block) => drop(self.blocked.lock().take().map(|blocked| blocked.recv())),
                Some(Mishap::Leak) => progress.leaked("two processes".to_owned()),
                None => {}
            }
            self.gate.acquire().await.unwrap().forget();
            progress.end(StepReport {
                step: 0,
                kind: "checksum".to_owned(),
                attempt: work.lease.attempt,
                node: work.lease.node,
                worker,
                started_ms: 0,
                duration_us: 1,
                result: StepResult::Succeeded { detail: String::new() },
            });
            self.ended.fetch_add(1, Ordering::SeqCst);
            WorkOutcome { steps: progress.ended(), end: WorkEnd::Done }
        })
    }

    fn flush(&self) {
        assert!(!self.flush_panics.swap(false, Ordering::SeqCst), "the flush was told to panic");
        self.flushed.store(self.ended.load(Ordering::SeqCst), Ordering::SeqCst);
    }
}

pub(super) struct Bench {
    pub(super) supervisor: Supervisor,
    pub(super) log: Arc<MemoryLog>,
    pub(super) runner: Arc<FakeRunner>,
    pub(super) cpu: Arc<FakeCpu>,
    pub(super) gmp: Gmp,
}

impl Bench {
    pub(super) fn start(workers: u32, prepare: impl FnOnce(&mut Cluster)) -> Self {
        let mut cluster = Cluster::new(2);
        cluster.set_clock();
        cluster.set(THREADS, Some(&workers.to_string()));
        cluster.set("EventQueue.retryDelayInterval", Some("0"));
        prepare(&mut cluster);
        let supervisor = Supervisor::new(tokio::runtime::Handle::current());
        let log = Arc::new(MemoryLog::new(cluster.view));
        let runner = Arc::new(FakeRunner::default());
        let cpu = Arc::new(FakeCpu::default());
        let ports = GmpPorts {
            log: log.clone(),
            raft: Arc::new(FakeRaft::new(RaftStatus::default())),
            runner: runner.clone(),
            clock: Arc::new(SystemClock::default()),
            cpu: cpu.clone(),
        };
        let config = PoolConfig { node: NodeId(1), session: SessionId(1000), steal_after_ms: 20 };
        let gmp = Gmp::start(&supervisor, ports, config, 2).unwrap();
        Self { supervisor, log, runner, cpu, gmp }
    }

    pub(super) async fn end(self) {
        within(self.gmp.stop(Duration::from_secs(10))).await.unwrap();
        within(self.supervisor.shutdown()).await.unwrap();
    }

    pub(super) async fn completed(&self, count: u64) {
        within(self.log.wait_for(|view| view.state.totals().events_completed == count)).await;
    }

    /// Waits until the event's state satisfies `is_so`.
    pub(super) async fn event_is(&self, event: EventId, is_so: impl Fn(&EventState) -> bool) {
        within(self.log.wait_for(|view| view.state.queue.events().get(&event).is_some_and(|row| is_so(&row.state))))
            .await;
    }

    /// The number of worker failures that the supervisor has counted.
    pub(super) fn worker_failures(&self) -> u64 {
        let statuses = self.supervisor.statuses();
        let workers = statuses.iter().filter(|actor| actor.name.starts_with("gmp-worker"));
        workers.map(|actor| actor.restarts).sum()
    }
}

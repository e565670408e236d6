//! Measures how well the pool keeps its workers busy. The figures are printed, and only invariants are asserted.

use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_model::{NodeId, SessionId, WorkEnd, WorkItem, WorkerId};
use flotilla_replicated_log::MemoryLog;
use futures::future::BoxFuture;
use parking_lot::Mutex;

use super::bench::THREADS;
use crate::gmp::{Gmp, GmpPorts, PoolConfig};
use crate::ports::{Progress, RaftStatus, StepRunner, SystemClock, WorkOutcome};
use crate::supervision::Supervisor;
use crate::testing::{ChangeCluster, Cluster, FakeCpu, FakeRaft, within};

/// A step that waits for an external system.
struct Waiting {
    for_how_long: Duration,
    running: Mutex<(u32, u32)>,
}

impl StepRunner for Waiting {
    fn run(&self, _: Arc<WorkItem>, _: WorkerId, progress: Progress) -> BoxFuture<'_, WorkOutcome> {
        Box::pin(async move {
            {
                let mut running = self.running.lock();
                running.0 += 1;
                running.1 = running.1.max(running.0);
            }
            progress.may_begin().await;
            progress.begin(0, true, Duration::from_secs(60)).unwrap();
            // This sleep is the simulated work, not a substitute for waiting on a condition.
            tokio::time::sleep(self.for_how_long).await;
            self.running.lock().0 -= 1;
            WorkOutcome { steps: Vec::new(), end: WorkEnd::Done }
        })
    }
}

async fn measure(workers: u32, events: u64, step: Duration, log_latency: Duration) {
    let mut cluster = Cluster::new(1);
    cluster.set_clock();
    cluster.set(THREADS, Some(&workers.to_string()));
    let supervisor = Supervisor::new(tokio::runtime::Handle::current());
    let log = Arc::new(MemoryLog::new(cluster.view));
    log.set_latency(log_latency);
    let runner = Arc::new(Waiting { for_how_long: step, running: Mutex::default() });
    let ports = GmpPorts {
        log: log.clone(),
        raft: Arc::new(FakeRaft::new(RaftStatus::default())),
        runner: runner.clone(),
        clock: Arc::new(SystemClock::default()),
        cpu: Arc::new(FakeCpu::default()),
    };
    let config = PoolConfig { node: NodeId(1), session: SessionId(1000), steal_after_ms: 20 };
    let gmp = Gmp::start(&supervisor, ports, config, 2).unwrap();
    within(gmp.status().wait_for(|status| status.workers == workers)).await;
    let begun = Instant::now();
    log.change_cluster(|cluster| (0..events).for_each(|_| _ = cluster.upload(1, 10)));
    within(log.wait_for(|view| view.state.totals().events_completed == events)).await;
    let rate = events as f64 / begun.elapsed().as_secs_f64();
    let proposals = log.proposed().len();
    let most = runner.running.lock().1;
    let ideal = f64::from(workers) / step.as_secs_f64();
    println!(
        "{workers} workers, steps of {step:?}, a log of {log_latency:?}: {rate:.0} events/s, {:.3} of the ideal, \
         {:.1} events a proposal",
        rate / ideal,
        events as f64 / proposals as f64
    );
    assert!(most <= workers, "{most} ran at once");
    within(gmp.stop(Duration::from_secs(10))).await.unwrap();
    within(supervisor.shutdown()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn workers_that_wait_for_external_systems_are_kept_busy() {
    for workers in [4, 32, 128] {
        measure(workers, u64::from(workers) * 20, Duration::from_millis(50), Duration::from_millis(8)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn instant_steps_have_little_overhead() {
    measure(32, 10_000, Duration::from_micros(1), Duration::from_millis(5)).await;
}

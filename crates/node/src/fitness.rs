//! Measures whether this node is fit to be the primary, and to store files. The failover actor evaluates the first; a fault of the store
//! is recorded in the log.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use flotilla_actors::gmp::PoolStatus;
use flotilla_actors::ports::{Fitness, FitnessSource};
use flotilla_actors::supervision::Observer;
use flotilla_clock::now_ms;
use flotilla_config::parameters::{ClusterMode, Parameters};
use flotilla_consensus::Consensus;
use flotilla_files::{DiskProbe, StoreFault, StoreSample, StoreWatch};
use flotilla_model::{Member, NodeId, contents};
use parking_lot::Mutex;

use crate::readiness::CopyWait;

/// How often the disk is probed with a small synced write. The cost is negligible, even on an idle node.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// A healthy pool signals progress several times a second.
const WORK_STALL_MS: u64 = 10_000;
/// Longer than a healthy disk takes for a probe under load.
const DISK_STALL_MS: u64 = 5_000;

/// The start time of the first unsuccessful disk probe since the last success, or 0 if there is none.
#[derive(Default)]
struct Stall(AtomicU64);

impl Stall {
    /// Marks a probe as started. A failed probe stays marked, because a disk that rejects writes is as bad as one that hangs.
    fn begin(&self, now_ms: u64) {
        // A stall that is already in progress keeps its start time.
        let _ = self.0.compare_exchange(0, now_ms.max(1), Ordering::Relaxed, Ordering::Relaxed);
    }

    fn end(&self) {
        self.0.store(0, Ordering::Relaxed);
    }

    fn lasts_ms(&self, now_ms: u64) -> u64 {
        match self.0.load(Ordering::Relaxed) {
            0 => 0,
            began_ms => now_ms.saturating_sub(began_ms),
        }
    }
}

/// The latest measurements.
pub(crate) struct Health {
    node: NodeId,
    consensus: Consensus,
    start: Instant,
    disk_stall: Stall,
    store: Mutex<StoreWatch>,
    draining: AtomicBool,
    pub(crate) copy_wait: CopyWait,
    /// The worker pool, once it has started. `pool_seen` holds its last beat and when that beat was seen.
    pool: OnceLock<Observer<PoolStatus>>,
    pool_seen: Mutex<(u64, Instant)>,
}

impl Health {
    pub(crate) fn new(node: NodeId, consensus: Consensus) -> Arc<Self> {
        let start = Instant::now();
        Arc::new(Self {
            node,
            consensus,
            start,
            store: Mutex::default(),
            disk_stall: Stall::default(),
            draining: AtomicBool::new(false),
            copy_wait: CopyWait::default(),
            pool: OnceLock::new(),
            pool_seen: Mutex::new((0, start)),
        })
    }

    /// Starts monitoring the pool's progress.
    pub(crate) fn watch(&self, pool: Observer<PoolStatus>) {
        *self.pool_seen.lock() = (0, Instant::now());
        // The pool is built only once, so the cell is still empty.
        let _ = self.pool.set(pool);
    }

    fn work_stalled_ms(&self) -> u64 {
        let Some(pool) = self.pool.get() else { return 0 };
        let beat = pool.get().beat;
        let mut seen = self.pool_seen.lock();
        if seen.0 != beat {
            *seen = (beat, Instant::now());
        }
        seen.1.elapsed().as_millis() as u64
    }

    /// Returns once the runtime, the log and the worker pool have responded. Watchdog notifications depend on this.
    ///
    /// Components that are waiting for the disk count as alive, because a restarted process would wait for the same disk.
    pub(crate) async fn answers(&self) {
        // Spawning a task proves that the runtime has a thread that accepts new work.
        let _ = tokio::spawn(async {}).await;
        let parts = async {
            // An error from a stopped log also counts as a response, since the node then exits.
            let _ = self.consensus.is_initialized().await;
            while self.work_stalled_ms() > WORK_STALL_MS {
                tokio::time::sleep(PROBE_INTERVAL).await;
            }
        };
        let disk = async {
            while self.disk_stall.lasts_ms(self.elapsed_ms()) < DISK_STALL_MS {
                tokio::time::sleep(PROBE_INTERVAL).await;
            }
        };
        tokio::select! {
            () = parts => {}
            () = disk => {}
        }
    }

    fn elapsed_ms(&self) -> u64 {
        self.start.elapsed().as_millis() as u64
    }

    /// Marks the node as shutting down.
    pub(crate) fn drain(&self) {
        self.draining.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_draining(&self) -> bool {
        self.draining.load(Ordering::Relaxed)
    }

    /// Probes the disk periodically until the runtime shuts down.
    pub(crate) async fn probe(&self, disk: &DiskProbe) {
        let mut interval = tokio::time::interval(PROBE_INTERVAL);
        interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            interval.tick().await;
            self.disk_stall.begin(self.elapsed_ms());
            let sample = disk.sample().await;
            match &sample.probe_failure {
                None => self.disk_stall.end(),
                Some(error) => tracing::warn!(error, "the disk rejected a write"),
            }
            self.observe_store(&sample);
            // The next round tries again.
            let _ = tokio::time::timeout(PROBE_INTERVAL, self.record_store_fault()).await;
        }
    }

    fn observe_store(&self, sample: &StoreSample) {
        let former = self.store_fault();
        self.store.lock().observe(sample, self.elapsed_ms());
        match self.store_fault() {
            fault if fault == former => {}
            Some(fault) => tracing::error!(%fault, "this node cannot store new files"),
            None => tracing::info!("this node stores new files again"),
        }
    }

    async fn record_store_fault(&self) {
        let command = {
            let state = self.consensus.view().state.clone();
            let is_recorded = state.members.get(&self.node).is_some_and(Member::is_full);
            let fault = self.store_fault().map(|fault| fault.to_string());
            contents::record_store_fault(&state, self.node, fault, now_ms()).filter(|_| is_recorded)
        };
        if let Some(command) = command
            && let Err(error) = self.consensus.propose(command).await
        {
            tracing::debug!(%error, "the condition of the store is not recorded yet");
        }
    }

    pub(crate) fn store_fault(&self) -> Option<StoreFault> {
        self.store.lock().fault().cloned()
    }

    /// Whether partners should use another node. A full node keeps them and passes their uploads on, but a failing disk may also delay
    /// downloads. The last nodes stay, and so does the primary of a passive cluster until it has handed over.
    pub(crate) fn sends_partners_away(&self) -> bool {
        let view = self.consensus.view();
        let parameters =
            Parameters(|name: &str| view.state.parameters.effective(name, None).map(|row| row.value.clone()));
        matches!(self.store_fault(), Some(StoreFault::Failing(_)))
            && contents::has_sound_store_besides(&view.state, self.node)
            && parameters.cluster_mode() != ClusterMode::Passive
    }
}

impl FitnessSource for Health {
    fn fitness(&self) -> Fitness {
        let status = self.consensus.status();
        let lag = status.committed_index.unwrap_or(0).saturating_sub(status.applied_index.unwrap_or(0));
        Fitness {
            disk_stalled_ms: self.disk_stall.lasts_ms(self.elapsed_ms()),
            apply_lag: lag,
            draining: self.is_draining(),
            work_stalled_ms: self.work_stalled_ms(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_stall_is_timed_from_the_first_failed_probe() {
        let stall = Stall::default();
        assert_eq!(stall.lasts_ms(5_000), 0);
        for now_ms in [5_000, 7_000, 9_000] {
            stall.begin(now_ms);
        }
        assert_eq!(stall.lasts_ms(9_500), 4_500);
        stall.end();
        stall.begin(11_000);
        assert_eq!(stall.lasts_ms(11_001), 1);
    }
}

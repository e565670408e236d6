//! The queue between pool and workers: leased events that wait, the workers' slots, and results. It outlives restarts of both.
//!
//! A worker takes the next event by itself, so that an event costs no message; the pool is woken by results,
//! once for many.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Instant;

use crossbeam::queue::{ArrayQueue, SegQueue};
use flotilla_model::{EventId, WorkItem, WorkResult, WorkerId};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};

use super::leases::returned;
use super::slot::{Incarnation, Slot};
use crate::ports::{Changes, Clock, Fence, Progress, changes};
use crate::supervision::ActorHandle;

/// Leased events that wait for a worker. The core never holds more than the largest pool and its work in advance; beyond
/// that an event is given back.
const QUEUE_MAX: usize = 4096;

pub(crate) struct WorkerEntry {
    pub(crate) slot: Arc<Slot>,
    pub(crate) handle: ActorHandle<()>,
}

/// Where an event is that was handed over and whose result was not taken yet.
enum Place {
    Queued,
    /// Queued, and to be skipped.
    Revoked,
    Slot(Arc<Slot>),
}

/// Since the process started.
#[derive(Default)]
pub(crate) struct RunFailures {
    pub(crate) panics: AtomicU64,
    pub(crate) hung: AtomicU64,
    pub(crate) leaked: AtomicU64,
}

pub(crate) struct WorkQueue {
    waiting: ArrayQueue<Arc<WorkItem>>,
    /// One permit for each queued event: a fair line of idle workers.
    queued: Semaphore,
    /// Bounded by the events held: each has one result at most.
    results: SegQueue<(WorkResult, u64)>,
    changed: watch::Sender<()>,
    /// Locked before a slot, never the other way round.
    assigned: Mutex<HashMap<(EventId, u32), Place>>,
    busy: AtomicU32,
    /// When a worker took an event last, by the monotonic clock.
    taken_ms: AtomicU64,
    pub(crate) workers: Mutex<BTreeMap<WorkerId, WorkerEntry>>,
    pub(crate) failures: RunFailures,
}

impl Default for WorkQueue {
    fn default() -> Self {
        Self {
            waiting: ArrayQueue::new(QUEUE_MAX),
            queued: Semaphore::new(0),
            results: SegQueue::new(),
            changed: watch::Sender::new(()),
            assigned: Mutex::default(),
            busy: AtomicU32::new(0),
            taken_ms: AtomicU64::new(0),
            workers: Mutex::default(),
            failures: RunFailures::default(),
        }
    }
}

impl WorkQueue {
    /// A change: results have come, or a slot is free.
    pub(crate) fn changes(&self) -> Changes {
        changes(self.changed.subscribe())
    }

    pub(crate) fn hand(&self, work: Arc<WorkItem>) {
        let lease = (work.event.id, work.lease.attempt);
        self.assigned.lock().insert(lease, Place::Queued);
        match self.waiting.push(work) {
            Ok(()) => self.queued.add_permits(1),
            Err(work) => self.report(returned(work.event.id, work.lease.attempt), 0),
        }
    }

    /// Puts the next event into the worker's slot. Nothing is lost when the future is dropped: it takes the event in the poll that
    /// returns it.
    pub(crate) async fn next(
        &self,
        slot: &Arc<Slot>,
        incarnation: Incarnation,
        clock: &dyn Clock,
        fence: &Fence,
    ) -> (Arc<WorkItem>, Progress) {
        loop {
            match self.queued.acquire().await {
                Ok(permit) => permit.forget(),
                // The semaphore is never closed.
                Err(_closed) => std::future::pending::<()>().await,
            }
            let mut assigned = self.assigned.lock();
            if !slot.is_of(incarnation) {
                drop(assigned);
                // This worker was replaced at this very moment: the event is for another.
                self.queued.add_permits(1);
                std::future::pending::<()>().await;
                continue;
            }
            let Some(work) = self.waiting.pop() else { continue };
            let lease = (work.event.id, work.lease.attempt);
            if let Some(Place::Revoked) = assigned.insert(lease, Place::Slot(Arc::clone(slot))) {
                assigned.remove(&lease);
                continue;
            }
            let progress = slot.take(Arc::clone(&work), fence.clone(), clock.unix_ms());
            self.taken_ms.store(clock.monotonic_ms(), Ordering::Relaxed);
            self.busy.fetch_add(1, Ordering::Relaxed);
            return (work, progress);
        }
    }

    pub(crate) fn queued(&self) -> u32 {
        self.waiting.len() as u32
    }

    /// Workers with an event.
    pub(crate) fn busy(&self) -> u32 {
        self.busy.load(Ordering::Relaxed)
    }

    /// For how long all workers have been at what they have, so that nothing queued was taken; 0 while one is free.
    pub(crate) fn standstill_ms(&self, now_ms: u64) -> u64 {
        let size = self.workers.lock().len().max(1);
        if (self.busy() as usize) < size { 0 } else { now_ms.saturating_sub(self.taken_ms.load(Ordering::Relaxed)) }
    }

    /// A slot is free again.
    pub(crate) fn slot_freed(&self) {
        self.busy.fetch_sub(1, Ordering::Relaxed);
    }

    /// A worker's result.
    pub(crate) fn report(&self, result: WorkResult, duration_us: u64) {
        self.results.push((result, duration_us));
        self.notify();
    }

    /// Something on the queue has changed.
    pub(crate) fn notify(&self) {
        self.changed.send_replace(());
    }

    /// The lease is lost: a queued event is skipped, a running one stopped.
    pub(crate) fn revoke(&self, event: EventId, attempt: u32) {
        if let Some(place) = self.assigned.lock().get_mut(&(event, attempt)) {
            match place {
                Place::Slot(slot) => slot.revoke(event, attempt),
                Place::Queued | Place::Revoked => *place = Place::Revoked,
            }
        }
    }

    /// The event left its slot without a result.
    pub(crate) fn forget(&self, event: EventId, attempt: u32) {
        self.assigned.lock().remove(&(event, attempt));
    }

    /// Results that have come, each once.
    pub(crate) fn take_results(&self, mut take: impl FnMut(WorkResult, u64)) {
        while let Some((result, duration_us)) = self.results.pop() {
            let lease = (result.event, result.attempt);
            take(result, duration_us);
            self.forget(lease.0, lease.1);
        }
    }

    /// Gives back what no worker has begun.
    pub(crate) fn return_queued(&self) {
        while let Ok(permit) = self.queued.try_acquire() {
            permit.forget();
            if let Some(work) = self.waiting.pop() {
                self.report(returned(work.event.id, work.lease.attempt), 0);
            }
        }
    }

    /// Stops all that runs, to be given back.
    pub(crate) fn recall(&self) {
        self.workers.lock().values().for_each(|worker| worker.slot.recall());
    }

    /// Stops what others may repeat.
    pub(crate) fn interrupt(&self) {
        self.workers.lock().values().for_each(|worker| worker.slot.interrupt());
    }

    /// Leases of workers that make no progress.
    pub(crate) fn overdue(&self, now: Instant) -> BTreeSet<(EventId, u32)> {
        self.workers.lock().values().filter_map(|worker| worker.slot.overdue(now)).collect()
    }

    /// The leases assigned to workers: queued, running in a slot, or finished with a result that the pool has not collected.
    pub(crate) fn assigned(&self) -> BTreeSet<(EventId, u32)> {
        self.assigned.lock().keys().copied().collect()
    }
}

//! The pool's shell: reads the view, carries out the core's decisions, starts and retires workers.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use flotilla_config::parameters::{ClusterMode, GmpSizing};
use flotilla_model::{Member, State, WorkerId, queue};
use parking_lot::Mutex;

use super::claimable::ClaimableEvents;
use super::core::{Effect, PoolConfig, PoolCore};
use super::majority_contact::FenceOrder;
use super::settings::Settings;
use super::sizing::Load;
use super::slot::Slot;
use super::status::PoolStatus;
use super::work_queue::{WorkQueue, WorkerEntry};
use super::worker::{Tools, Worker};
use crate::parameters::Cached;
use crate::ports::{Changes, CpuLoad, Now, RaftControl, ReplicatedLog, View, calmed_unless};
use crate::supervision::{
    ActorHandle, Cause, Ctx, Drain, Liveness, Policy, RestartPolicy, SpawnError, Supervised, Supervisor,
};

/// How often to check for hung workers.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// A worker whose delivery takes longer than this gets a substitute, so that a slow destination cannot keep all workers from the others.
const SLOW_DELIVERY: Duration = Duration::from_secs(1);
/// Enough for 16 slow sites with the usual four connections each.
const SUBSTITUTES_MAX: usize = 64;

/// The state and dependencies that survive a restart of the pool actor.
#[derive(Clone)]
pub(crate) struct PoolParts {
    pub(crate) config: PoolConfig,
    pub(crate) core: Arc<Mutex<PoolCore>>,
    pub(crate) queue: Arc<WorkQueue>,
    pub(crate) tools: Tools,
    pub(crate) log: Arc<dyn ReplicatedLog>,
    pub(crate) raft: Arc<dyn RaftControl>,
    pub(crate) cpu: Arc<dyn CpuLoad>,
    pub(crate) supervisor: Supervisor,
    /// The number of Arbiters that the workers are spread over.
    pub(crate) threads: u32,
}

pub(crate) struct Pool {
    parts: PoolParts,
    settings: Cached<Settings>,
    /// The target number of workers.
    target: u32,
    /// The part of the target that stands in for workers with slow deliveries.
    substitutes: u32,
    /// The target size at the last resize; `None` if a worker has left since.
    sized_for: Option<u32>,
    stopping: bool,
    alarm_ms: Option<u64>,
    looks_after_workers: bool,
    /// When this node's Transaction Manager was stopped.
    halted_ms: Option<u64>,
    fence_ms: u64,
    beat: u64,
}

impl Pool {
    pub(crate) fn new(parts: PoolParts) -> Self {
        Self {
            parts,
            settings: Cached::default(),
            target: 0,
            substitutes: 0,
            sized_for: None,
            stopping: false,
            alarm_ms: None,
            looks_after_workers: false,
            halted_ms: None,
            fence_ms: 0,
            beat: 0,
        }
    }

    fn look(&mut self, ctx: &mut Ctx<'_, Self>) {
        let view = self.parts.log.view();
        let now = self.parts.tools.clock.now();
        self.target = self.read_settings(&view.state, now);
        let effects = {
            let queue = &self.parts.queue;
            let standstill_ms = queue.standstill_ms(now.monotonic_ms);
            let mut core = self.parts.core.lock();
            if core.on_standstill(standstill_ms) {
                queue.return_queued();
            }
            queue.take_results(|result, duration_us| core.on_result(result, duration_us));
            if core.looks_at_leases(now) {
                core.on_overdue(queue.overdue(Instant::now()));
            }
            core.decide(&view, now)
        };
        for effect in effects {
            self.carry_out(effect, ctx);
        }
        self.keep_contact(&view, now, ctx);
        self.resize(if self.stopping { 0 } else { self.target }, ctx);
        self.beat += 1;
        if self.stopping && self.parts.core.lock().is_drained() && self.parts.queue.workers.lock().is_empty() {
            ctx.finish();
        }
    }

    /// Probes the majority while there is work. If there has been no response for too long, interrupts the steps that other nodes may
    /// repeat. Call this after the workers have been notified of the leases that the view shows as lost.
    fn keep_contact(&mut self, view: &View, now: Now, ctx: &mut Ctx<'_, Self>) {
        let (FenceOrder { closes_ms, asks, asks_after_ms }, is_drained) = {
            let mut core = self.parts.core.lock();
            (core.keep_contact(view, self.fence_ms, now), core.is_drained())
        };
        // After a freeze, the fence may have been closed without any turn of the pool.
        if !is_drained && self.parts.tools.fence.is_closed() {
            self.parts.queue.interrupt();
        }
        self.parts.tools.fence.close_at(closes_ms);
        match closes_ms.saturating_sub(now.monotonic_ms) {
            _ if is_drained => {}
            0 => self.parts.queue.interrupt(),
            // Replaced alarms are not cancelled, so the long ones of a lone node would pile up.
            left_ms => self.set_alarm(left_ms.min(self.fence_ms), ctx),
        }
        if let Some(delay_ms) = asks_after_ms {
            self.set_alarm(delay_ms, ctx);
        }
        if asks {
            let log = Arc::clone(&self.parts.log);
            let patience = Duration::from_millis(self.fence_ms);
            let asking = async move { tokio::time::timeout(patience, log.probe_majority()).await.ok()?.ok() };
            ctx.offload(asking, move |pool, latest, _| {
                pool.parts.core.lock().on_contact(latest.as_ref(), now.monotonic_ms);
            });
        }
    }

    /// Reads the target number of workers, and whether this node claims events.
    fn read_settings(&mut self, state: &State, now: Now) -> u32 {
        let settings = self.settings.read(state, self.parts.config.node, Settings::read);
        let own = self.parts.config.node;
        // A node that is about to be removed starts no new work either.
        let is_halted = state.members.is_tm_stopped(own) || state.members.is_leaving(own) || state.is_isolated();
        let may_work = settings.mode != ClusterMode::Passive || self.parts.raft.status().is_primary;
        self.fence_ms = settings.fence_ms;
        self.drain(is_halted, settings.drain_ms, now);
        let holds_files = state.members.get(&self.parts.config.node).is_none_or(Member::is_full);
        // A hand-over waits for running events however long they take, because an interrupted step may have an unknown outcome.
        if state.members.is_handed_over() {
            self.parts.queue.return_queued();
        }
        let claims = may_work && !is_halted && holds_files && !state.members.is_handed_over();
        let load = match settings.bounds.sizing {
            GmpSizing::Fixed => Load::default(),
            GmpSizing::Auto => self.load(state, now),
        };
        let mut core = self.parts.core.lock();
        let target = core.sizer.decide(settings.bounds, load, now.monotonic_ms) + self.substitutes;
        core.on_settings(target, claims, settings.lease_timeout_ms);
        target
    }

    /// A stopped Transaction Manager returns queued events immediately. It also returns running events that do not finish in time.
    fn drain(&mut self, is_halted: bool, drain_ms: u64, now: Now) {
        if !is_halted {
            self.halted_ms = None;
            return;
        }
        let since_ms = *self.halted_ms.get_or_insert(now.monotonic_ms);
        self.parts.queue.return_queued();
        if now.monotonic_ms.saturating_sub(since_ms) >= drain_ms {
            self.parts.queue.recall();
        }
    }

    fn load(&self, state: &State, now: Now) -> Load {
        let queue = &self.parts.queue;
        let supply = ClaimableEvents::read(state, &self.parts.config, now);
        Load {
            busy: queue.busy().saturating_sub(self.substitutes),
            waiting: queue.queued() + supply.open(),
            oldest_ms: supply.oldest_ms,
            cpu: self.parts.cpu.busy_share(),
        }
    }

    fn carry_out(&mut self, effect: Effect, ctx: &mut Ctx<'_, Self>) {
        match effect {
            Effect::Hand(work) => {
                self.parts.queue.hand(work);
                self.look_after_workers(ctx);
            }
            Effect::Revoke(event, attempt) => self.parts.queue.revoke(event, attempt),
            Effect::DecideAfter(delay_ms) => self.set_alarm(delay_ms, ctx),
            Effect::Propose(id, commands) => {
                self.parts.tools.runner.flush();
                let log = Arc::clone(&self.parts.log);
                let proposal = async move { log.propose_many(&commands).await };
                ctx.offload(proposal, move |pool, answer, _| {
                    if let Err(error) = &answer {
                        tracing::warn!(%error, "the pool's results and claims were not recorded; keeping them for a retry");
                    }
                    let now = pool.parts.tools.clock.now();
                    pool.parts.core.lock().on_answer(id, answer, now);
                });
            }
        }
    }

    /// Sets the single alarm. A pending alarm is replaced only by an earlier one.
    fn set_alarm(&mut self, delay_ms: u64, ctx: &mut Ctx<'_, Self>) {
        let at_ms = self.parts.tools.clock.monotonic_ms() + delay_ms;
        if self.alarm_ms.is_some_and(|alarm_ms| alarm_ms <= at_ms) {
            return;
        }
        self.alarm_ms = Some(at_ms);
        ctx.spawn(tokio::time::sleep(Duration::from_millis(delay_ms)), |pool, (), _| pool.alarm_ms = None);
    }

    /// Periodically abandons overdue runs while there is work. The timer runs on the pool's own thread, because a step may be blocking the
    /// very thread on which the shared runtime polls its timers and sockets. The poke makes another thread take over the polling.
    fn look_after_workers(&mut self, ctx: &mut Ctx<'_, Self>) {
        if std::mem::replace(&mut self.looks_after_workers, true) {
            return;
        }
        ctx.spawn(tokio::time::sleep(LOOK_EVERY), |pool, (), ctx| {
            pool.looks_after_workers = false;
            let queue = &pool.parts.queue;
            let now = Instant::now();
            queue.workers.lock().values().for_each(|worker| worker.slot.give_up_if_overdue(now));
            let slow =
                queue.workers.lock().values().filter(|one| one.slot.has_delivered_for(SLOW_DELIVERY, now)).count();
            pool.substitutes = slow.min(SUBSTITUTES_MAX) as u32;
            pool.parts.tools.runtime.spawn(async {});
            // A worker whose lease was lost may still be running although the pool holds no lease for it.
            if queue.busy() > 0 || pool.substitutes > 0 || !pool.parts.core.lock().is_drained() {
                pool.look_after_workers(ctx);
            }
        });
    }

    /// Grows the pool immediately, or shrinks it by retiring workers, which leave after their current event.
    fn resize(&mut self, target: u32, ctx: &mut Ctx<'_, Self>) {
        if self.sized_for == Some(target) {
            return;
        }
        let size = target as usize;
        let mut started = Vec::new();
        let mut workers = self.parts.queue.workers.lock();
        for (position, worker) in workers.values().enumerate() {
            worker.slot.set_retired(position >= size);
        }
        let missing = size.saturating_sub(workers.len());
        let free: Vec<_> = (1..).map(WorkerId).filter(|id| !workers.contains_key(id)).take(missing).collect();
        for id in free {
            match self.start_worker(id) {
                Ok(worker) => {
                    started.push((id, worker.handle.clone()));
                    workers.insert(id, worker);
                }
                Err(error) => tracing::error!(%error, worker = id.0, "a worker could not be started"),
            }
        }
        self.sized_for = (started.len() == missing).then_some(target);
        drop(workers);
        for (id, handle) in started {
            self.watch(id, handle, ctx);
        }
    }

    fn start_worker(&self, id: WorkerId) -> Result<WorkerEntry, SpawnError> {
        let slot = Arc::new(Slot::new(id));
        let at = Arc::clone(&slot);
        let tools = self.parts.tools.clone();
        let group = format!("gmp-{}", id.0 % self.parts.threads.max(1));
        let factory = move || Worker { slot: Arc::clone(&at), tools: tools.clone() };
        let handle = self.parts.supervisor.spawn(&format!("gmp-worker-{}", id.0), worker_policy(&group), factory)?;
        Ok(WorkerEntry { slot, handle })
    }

    fn watch(&self, id: WorkerId, handle: ActorHandle<()>, ctx: &mut Ctx<'_, Self>) {
        ctx.spawn(async move { handle.stopped().await }, move |pool, (), _| {
            pool.parts.queue.workers.lock().remove(&id);
            pool.sized_for = None;
        });
    }
}

impl Supervised for Pool {
    type Status = PoolStatus;

    fn turn(&mut self, cause: Cause, ctx: &mut Ctx<'_, Self>) {
        match cause {
            Cause::Start => {
                self.parts.core.lock().on_restart(&self.parts.queue.assigned());
                let workers = self.parts.queue.workers.lock();
                let handles: Vec<_> = workers.iter().map(|(id, worker)| (*id, worker.handle.clone())).collect();
                drop(workers);
                handles.into_iter().for_each(|(id, handle)| self.watch(id, handle, ctx));
                self.look_after_workers(ctx);
            }
            // Flush the log output buffered by runs that lost their lease, whose results are never reported.
            Cause::Tick => self.parts.tools.runner.flush(),
            Cause::Change => {}
        }
        self.look(ctx);
    }

    fn status(&self) -> PoolStatus {
        let queue = &self.parts.queue;
        let mishap = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let threads = queue.workers.lock();
        let workers = threads.len() as u32;
        let busy = queue.busy();
        drop(threads);
        let core = self.parts.core.lock();
        PoolStatus {
            target: self.target,
            workers,
            busy,
            idle: workers.saturating_sub(busy),
            retiring: workers.saturating_sub(self.sized_for.unwrap_or(workers)),
            queued: queue.queued(),
            unrecorded: core.unrecorded() as u32,
            panics: mishap(&queue.failures.panics),
            hung: mishap(&queue.failures.hung),
            leaked: mishap(&queue.failures.leaked),
            work_us: core.pace.work_us(),
            round_us: core.pace.round_us(),
            beat: self.beat,
            claiming: core.is_claiming(),
            drained: core.is_drained(),
            totals: core.totals,
        }
    }

    fn changes(&self) -> Vec<Changes> {
        // Under load there are thousands of entries a second, and many of them bring no work for this node.
        let log = Arc::clone(&self.parts.log);
        let node = self.parts.config.node;
        let has_work = move || {
            let state = &log.view().state;
            queue::ready_for(state, node) > 0 || state.queue.leased_to(node).next().is_some()
        };
        vec![calmed_unless(self.parts.log.changes(), has_work), self.parts.queue.changes()]
    }

    fn stopping(&mut self) -> Drain {
        self.stopping = true;
        self.parts.core.lock().on_stop();
        self.parts.queue.return_queued();
        Drain::Later
    }
}

/// Workers run steps that partners and operators have configured, so they may fail often, and each failure already counts against its
/// event. Workers are therefore always restarted, with back-off.
fn worker_policy(group: &str) -> Policy {
    Policy::ordinary(group)
        .with_restart(RestartPolicy {
            restarts_in_window: u32::MAX,
            window: Duration::from_secs(10),
            first_backoff: Duration::from_millis(1),
            longest_backoff: Duration::from_millis(500),
        })
        .with_liveness(Liveness { ping_every: Duration::from_secs(10), answer_within: Duration::from_secs(30) })
}

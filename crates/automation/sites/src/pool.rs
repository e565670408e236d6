//! The slots of one site on one node, and the idle connections in them.
//!
//! Every connection, busy or idle, takes a slot. The pool's owner sets the number of slots, and closes expired connections. A pool
//! outlives a change of the site's settings, so that the connections of running steps still count.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_supervised_tasks::WorkPermit;
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::address::SiteAddress;
use crate::connection::Connection;
use crate::error::Result;
use crate::kinds::SiteTransport;
use crate::site::SiteContext;

/// How long a wait that has timed out predicts the result of further waits.
const CONGESTION_TIME: Duration = Duration::from_secs(10);

pub struct ConnectionPool {
    state: Mutex<PoolState>,
    changed: Notify,
    /// Called whenever a caller has to wait for a slot.
    on_shortage: Box<dyn Fn() + Send + Sync>,
}

#[derive(Default)]
struct PoolState {
    capacity: usize,
    busy: usize,
    /// Each connection with the time of its last use, the oldest first.
    idle: VecDeque<(Connection, Instant)>,
    /// The tickets of the waiting callers, in order of arrival. Bounded by the node's workers.
    waiting: VecDeque<u64>,
    tickets_total: u64,
    /// Element `n` is the last time at which `n + 1` slots were in use or awaited.
    demanded_at: Vec<Option<Instant>>,
    congested_at: Option<Instant>,
    /// Connections whose slot was taken in an earlier generation are not kept.
    generation: u64,
    logins_total: u64,
    login_time: Duration,
}

/// The figures of a pool at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PoolUsage {
    pub capacity: usize,
    /// May exceed the capacity after that was lowered.
    pub busy: usize,
    pub idle: usize,
    /// Attempts to log in over SFTP and FTPS.
    pub logins_total: u64,
}

/// A permit for one connection. When the slot is dropped, its connection returns to the pool or is closed.
pub struct Slot {
    pub(crate) pool: Arc<ConnectionPool>,
    pub(crate) connection: Option<Connection>,
    generation: u64,
    /// The permit of the step that has taken the slot.
    permit: WorkPermit,
}

/// A place in the line for a slot.
struct SlotTicket<'a> {
    pool: &'a ConnectionPool,
    number: u64,
}

impl PoolState {
    fn demand(&self) -> usize {
        self.busy + self.waiting.len()
    }

    /// Must be called before the demand falls.
    fn record_demand(&mut self) {
        let demand = self.demand();
        self.demanded_at.resize(self.demanded_at.len().max(demand), None);
        self.demanded_at[demand - 1] = Some(Instant::now());
    }

    fn keep_newest_idle(&mut self, count: usize) {
        let surplus = self.idle.len().saturating_sub(count);
        self.idle.drain(..surplus);
    }
}

impl ConnectionPool {
    pub fn new(capacity: usize, on_shortage: impl Fn() + Send + Sync + 'static) -> Arc<Self> {
        let state = Mutex::new(PoolState { capacity, ..PoolState::default() });
        Arc::new(Self { state, changed: Notify::new(), on_shortage: Box::new(on_shortage) })
    }

    /// Waits for a slot, in order of arrival. The slot holds the most recently used idle connection, if there is one.
    pub async fn slot(self: &Arc<Self>) -> Slot {
        let ticket = SlotTicket::new(self);
        if let Some(slot) = self.take(&ticket) {
            return slot;
        }
        (self.on_shortage)();
        loop {
            let changed = self.changed.notified();
            if let Some(slot) = self.take(&ticket) {
                return slot;
            }
            changed.await;
        }
    }

    /// Like [`Self::slot`], but gives up after the limit. The pool then counts as congested.
    pub async fn slot_within(self: &Arc<Self>, limit: Duration) -> Option<Slot> {
        let slot = tokio::time::timeout(limit, self.slot()).await.ok();
        if slot.is_none() {
            self.state.lock().congested_at = Some(Instant::now());
        }
        slot
    }

    /// Whether a caller has recently given up, and no slot has been to spare since.
    pub fn is_congested(&self) -> bool {
        self.state.lock().congested_at.is_some_and(|at| at.elapsed() < CONGESTION_TIME)
    }

    fn take(self: &Arc<Self>, ticket: &SlotTicket<'_>) -> Option<Slot> {
        let mut state = self.state.lock();
        if state.busy >= state.capacity || state.waiting.front() != Some(&ticket.number) {
            return None;
        }
        state.waiting.pop_front();
        state.busy += 1;
        let newest = state.idle.pop_back().filter(|(connection, since)| connection.is_reusable_after(since.elapsed()));
        let connection = newest.map(|(connection, _)| connection);
        let permit = WorkPermit::current();
        connection.iter().for_each(|open| open.link.protocol().assign(permit.clone()));
        Some(Slot { pool: self.clone(), connection, generation: state.generation, permit })
    }

    /// Closes the idle connections that no longer fit. Busy ones are closed when their steps end.
    pub fn set_capacity(&self, capacity: usize) {
        let mut state = self.state.lock();
        if capacity > state.capacity {
            state.congested_at = None;
            self.changed.notify_waiters();
        }
        state.capacity = capacity;
        let room = capacity.saturating_sub(state.busy);
        state.keep_newest_idle(room);
    }

    /// Closes the idle connections now, and the busy ones when their steps end.
    pub fn retire_connections(&self) {
        let mut state = self.state.lock();
        state.generation += 1;
        state.idle.clear();
    }

    /// Closes the idle connections that are too old or broken, and the oldest ones beyond `idle_max`. Returns how many remain.
    pub fn close_expired(&self, idle_max: usize) -> usize {
        let mut state = self.state.lock();
        state.idle.retain(|(connection, since)| connection.is_reusable_after(since.elapsed()));
        state.keep_newest_idle(idle_max);
        state.idle.len()
    }

    /// The largest number of slots that were in use or awaited at the same time, within the given time before now.
    pub fn peak_demand(&self, within: Duration) -> usize {
        let state = self.state.lock();
        let recent = state.demanded_at.iter().rposition(|at| at.is_some_and(|at| at.elapsed() < within));
        state.demand().max(recent.map_or(0, |position| position + 1))
    }

    /// How long the last successful login took.
    pub fn login_time(&self) -> Duration {
        self.state.lock().login_time
    }

    pub fn usage(&self) -> PoolUsage {
        let state = self.state.lock();
        let PoolState { capacity, busy, logins_total, .. } = *state;
        PoolUsage { capacity, busy, idle: state.idle.len(), logins_total }
    }
}

impl<'a> SlotTicket<'a> {
    fn new(pool: &'a ConnectionPool) -> Self {
        let mut state = pool.state.lock();
        state.tickets_total += 1;
        let number = state.tickets_total;
        state.waiting.push_back(number);
        Self { pool, number }
    }
}

impl Drop for SlotTicket<'_> {
    fn drop(&mut self) {
        let mut state = self.pool.state.lock();
        if let Some(place) = state.waiting.iter().position(|number| *number == self.number) {
            state.record_demand();
            state.waiting.remove(place);
        }
        self.pool.changed.notify_waiters();
    }
}

impl Slot {
    pub fn close_connection(&mut self) {
        self.connection = None;
    }

    /// Closes the slot's connection, and opens a new one in its place.
    pub(crate) async fn log_in(&mut self, site: &Arc<SiteContext>, address: &Arc<SiteAddress>) -> Result<&Connection> {
        self.close_connection();
        if matches!(address.kind.transport, SiteTransport::Tcp { .. }) {
            self.pool.state.lock().logins_total += 1;
        }
        let connection = Connection::open(site, address).await?;
        self.pool.state.lock().login_time = connection.login_time;
        Ok(self.connection.insert(connection))
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        // The connection of a step that has lost its run may hold requests that must never be sent.
        let is_permitted = self.permit.is_valid();
        let mut state = self.pool.state.lock();
        state.record_demand();
        state.busy -= 1;
        let has_room = state.busy + state.idle.len() < state.capacity;
        let is_kept = is_permitted && has_room && self.generation == state.generation;
        if let Some(connection) =
            self.connection.take().filter(|open| is_kept && open.is_reusable_after(Duration::ZERO))
        {
            connection.link.protocol().assign(WorkPermit::default());
            state.idle.push_back((connection, Instant::now()));
        }
        if has_room && state.waiting.is_empty() {
            state.congested_at = None;
        }
        self.pool.changed.notify_waiters();
    }
}

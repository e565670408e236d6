//! This node's connection pools, one for each site that it has used: waiting for a slot, and closing idle connections.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use flotilla_model::{IntegrationName, SessionId, State};
use flotilla_settings::Service;
use flotilla_sites::{CONNECTIONS_DEFAULT, ConnectionPool, PoolUsage, Site, Slot};
use futures::FutureExt;
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};

use crate::Services;

/// How long a step waits for a slot before it frees its worker for other events.
const BRIEF_WAIT: Duration = Duration::from_secs(1);
/// One step on the node waits this long, which covers the turns of several other nodes.
pub(crate) const LONG_WAIT: Duration = Duration::from_secs(10);
pub(crate) const SWEEP_EVERY: Duration = Duration::from_secs(1);
/// How long the node may fail to reach a majority before it closes the connections whose slots other nodes may get.
const MAJORITY_WAIT: Duration = Duration::from_secs(2);
/// The idle connections of all sites. Each takes two file descriptors; further ones are closed.
const IDLE_MAX: usize = 4096;

pub(crate) struct SitePools {
    pub entries: Mutex<BTreeMap<IntegrationName, PoolEntry>>,
    pub unsettled: Arc<UnsettledSites>,
    pub requests_total: AtomicU64,
    long_waits: Semaphore,
}

/// The sites whose slots the next round of `slot_sharing` examines.
#[derive(Default)]
pub(crate) struct UnsettledSites {
    pub names: Mutex<BTreeSet<IntegrationName>>,
    pub added: Notify,
}

pub(crate) struct PoolEntry {
    pub pool: Arc<ConnectionPool>,
    /// The client that has used the pool last.
    pub site: Weak<Site>,
    /// The version of the site's settings; 0 if there is no such site.
    pub version: u64,
    /// The site's limit, which the log divides among the nodes.
    pub shared_limit: Option<u32>,
    /// Since when another node has been waiting for its first slot, and how many slots this node has held in that time.
    pub turn: Option<(Instant, u32)>,
    /// The last request has no known result. It may still return slots, so the node must not start to use more.
    pub is_unconfirmed: bool,
}

impl Default for SitePools {
    fn default() -> Self {
        Self {
            entries: Mutex::default(),
            unsettled: Arc::default(),
            requests_total: AtomicU64::new(0),
            long_waits: Semaphore::new(1),
        }
    }
}

impl PoolEntry {
    fn new(name: &IntegrationName, unsettled: &Arc<UnsettledSites>) -> Self {
        let name = name.clone();
        let unsettled = Arc::clone(unsettled);
        let pool = ConnectionPool::new(0, move || {
            unsettled.names.lock().insert(name.clone());
            unsettled.added.notify_one();
        });
        Self { pool, site: Weak::new(), version: 0, shared_limit: None, turn: None, is_unconfirmed: false }
    }

    /// Follows a change of the site's settings.
    pub(crate) fn refresh(&mut self, name: &IntegrationName, state: &State) {
        let row = state.integrations.get(name);
        let version = row.map_or(0, |row| row.version);
        if self.version == version {
            return;
        }
        let limit = match row.and_then(Service::of) {
            Some(Service::Site(settings)) => flotilla_sites::connections_limit(&settings),
            _ => None,
        };
        self.version = version;
        self.shared_limit = limit;
        self.pool.retire_connections();
        let capacity = if limit.is_some() { 0 } else { CONNECTIONS_DEFAULT };
        self.pool.set_capacity(capacity as usize);
    }
}

/// Closes the idle connections when the node stops, before it returns its slots.
struct CloseOnDrop<'a>(&'a SitePools);

impl Drop for CloseOnDrop<'_> {
    fn drop(&mut self) {
        self.0.entries.lock().values().for_each(|entry| entry.pool.retire_connections());
    }
}

impl Services {
    pub(crate) fn pool_of(&self, name: &IntegrationName, site: &Arc<Site>) -> Arc<ConnectionPool> {
        // The view is read under the lock, so that an entry never returns to older settings.
        let mut entries = self.pools.entries.lock();
        let state = self.log.view().state;
        let entry = entries.entry(name.clone()).or_insert_with(|| PoolEntry::new(name, &self.pools.unsettled));
        entry.refresh(name, &state);
        entry.site = Arc::downgrade(site);
        Arc::clone(&entry.pool)
    }

    /// Returns `None` if the step should free its worker and try again later, so that one busy site cannot occupy all workers.
    pub(crate) async fn slot_for_step(&self, pool: &Arc<ConnectionPool>) -> Option<Slot> {
        if let Some(slot) = pool.slot().now_or_never() {
            return Some(slot);
        }
        match self.pools.long_waits.try_acquire() {
            Ok(_permit) => pool.slot_within(LONG_WAIT).await,
            Err(_) if pool.is_congested() => None,
            Err(_) => pool.slot_within(BRIEF_WAIT).await,
        }
    }

    /// The connections and logins of each site that this node has used.
    pub fn site_usage(&self) -> Vec<(IntegrationName, PoolUsage)> {
        self.pools.entries.lock().iter().map(|(name, entry)| (name.clone(), entry.pool.usage())).collect()
    }

    /// Closes idle connections, and exchanges slots with the other nodes. Runs until the node stops.
    pub async fn keep_site_connections(&self, session: SessionId) {
        let _closing = CloseOnDrop(&self.pools);
        tokio::join!(self.share_slots(session), self.sweep_pools());
    }

    async fn sweep_pools(&self) {
        loop {
            tokio::time::sleep(SWEEP_EVERY).await;
            let has_shared_idle = self.sweep_once();
            if has_shared_idle && !matches!(tokio::time::timeout(MAJORITY_WAIT, self.log.latest()).await, Ok(Ok(_))) {
                let entries = self.pools.entries.lock();
                let shared = entries.values().filter(|entry| entry.shared_limit.is_some());
                shared.for_each(|entry| entry.pool.retire_connections());
            }
        }
    }

    /// Returns whether an idle connection remains in a slot that the log has granted.
    fn sweep_once(&self) -> bool {
        let mut entries = self.pools.entries.lock();
        let state = self.log.view().state;
        let is_isolated = state.is_isolated();
        let mut idle_left = IDLE_MAX;
        let mut has_shared_idle = false;
        entries.retain(|name, entry| {
            entry.refresh(name, &state);
            // Idle connections may be the cause of another node's failure, if the server limits the sessions of an account.
            if is_isolated || state.integrations.site_states().get(name).is_some_and(|row| row.failure.is_some()) {
                entry.pool.retire_connections();
            }
            let idle = entry.pool.close_expired(idle_left);
            idle_left -= idle;
            has_shared_idle |= idle > 0 && entry.shared_limit.is_some();
            entry.version != 0 || Arc::strong_count(&entry.pool) > 1
        });
        has_shared_idle
    }
}

//! Keeps the capacity of each pool equal to the slots that the log has granted to this node.
//!
//! The order of the actions keeps the cluster within a site's limit: a node uses a slot only after it has seen the grant, and returns a
//! slot only after it has closed the connection. `slot_plan` makes the decisions.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use flotilla_model::{Command, IntegrationName, RequestSiteSlots, SessionId, SiteSlots, SlotRequest, State};

use crate::Services;
use crate::site_pools::{PoolEntry, SWEEP_EVERY};
use crate::slot_plan::{SlotSituation, turn_time};

/// A slot counts as needed for this long after its use, so that it does not change its node between two steps.
const NEEDED_TIME: Duration = Duration::from_millis(500);
/// A slot that no other node wants is kept for this long, so that a schedule that looks every minute causes no requests.
const USEFUL_TIME: Duration = Duration::from_secs(90);
/// The time between rounds while a node waits for a slot, and while the nodes merely hold slots.
const CONTESTED_PAUSE: Duration = Duration::from_millis(20);
const QUIET_PAUSE: Duration = Duration::from_millis(100);
const FAILURE_PAUSE: Duration = Duration::from_millis(250);
/// The requests in one log entry. Further ones follow in the next round.
const REQUESTS_MAX: usize = 500;

impl PoolEntry {
    /// Adjusts the pool, and fills in the request. Returns whether the request must be sent, and whether the site needs another round.
    fn plan(&mut self, row: Option<&SiteSlots>, request: &mut SlotRequest) -> (bool, bool) {
        let own = row.and_then(|row| row.share_of(request.node, request.session));
        let Some(limit) = self.shared_limit else { return (own.is_some(), false) };
        let pool = &self.pool;
        let before = self.pool.usage();
        let situation = SlotSituation {
            limit,
            own,
            others: row.iter().flat_map(|row| &row.shares).filter(|share| share.node != request.node).collect(),
            needed: pool.peak_demand(NEEDED_TIME) as u32,
            useful: pool.peak_demand(USEFUL_TIME).max(before.busy + before.idle) as u32,
        };
        let held = situation.held();
        let turn = self.turn.filter(|(_, held_then)| *held_then == held).unwrap_or_else(|| (Instant::now(), held));
        self.turn = situation.excludes_another_node().then_some(turn);
        let planned = situation.capacity(turn.0.elapsed() >= turn_time(pool.login_time())) as usize;
        let capacity = if self.is_unconfirmed { planned.min(before.capacity) } else { planned };
        pool.set_capacity(capacity);
        // Read after the change of the capacity, when the number can only fall.
        let busy = pool.usage().busy;
        (request.limit, request.kept, request.wanted) =
            (limit, held.min(capacity.max(busy) as u32), situation.wanted());
        if request.kept < held
            && let Some(site) = self.site.upgrade()
        {
            site.close_idle_http_connections();
        }
        let has_old_limit = own.is_some() && row.is_some_and(|row| row.limit != limit);
        let is_sent = self.is_unconfirmed || has_old_limit || situation.needs_request(request.kept);
        (is_sent, situation.is_contested() || busy > capacity)
    }
}

impl Services {
    pub(crate) async fn share_slots(&self, session: SessionId) {
        let mut seen = self.log.view().state.integrations.site_slots().clone();
        let mut swept_at = Instant::now();
        loop {
            let mut names = std::mem::take(&mut *self.pools.unsettled.names.lock());
            let rows = self.log.view().state.integrations.site_slots().clone();
            names.extend(rows.changed_since(&seen).into_iter().map(|(name, _)| name.clone()));
            seen = rows;
            if swept_at.elapsed() >= SWEEP_EVERY {
                swept_at = Instant::now();
                let entries = self.pools.entries.lock();
                let shared = entries.iter().filter(|(name, entry)| entry.shared_limit.is_some() || seen.contains(name));
                names.extend(shared.map(|(name, _)| name.clone()));
            }
            let requests = self.plan_round(names, session);
            if !requests.is_empty() {
                self.send_slot_requests(requests).await;
                continue;
            }
            let pause = match self.pools.unsettled.names.lock().is_empty() {
                false => CONTESTED_PAUSE,
                true if seen.is_empty() => SWEEP_EVERY,
                true => QUIET_PAUSE,
            };
            let _ = tokio::time::timeout(pause, self.pools.unsettled.added.notified()).await;
        }
    }

    fn plan_round(&self, names: BTreeSet<IntegrationName>, session: SessionId) -> Vec<(IntegrationName, Command)> {
        let mut entries = self.pools.entries.lock();
        let state: &State = &self.log.view().state;
        let mut requests = Vec::new();
        for name in names {
            let Some(entry) = entries.get_mut(&name) else { continue };
            entry.refresh(&name, state);
            let mut request = SlotRequest { node: self.node, session, number: 0, limit: 0, kept: 0, wanted: 0 };
            let (is_sent, is_unsettled) = entry.plan(state.integrations.site_slots().get(&name), &mut request);
            if is_sent && requests.len() < REQUESTS_MAX {
                entry.is_unconfirmed = true;
                request.number = self.pools.requests_total.fetch_add(1, Ordering::Relaxed) + 1;
                let command =
                    Command::Integrations(RequestSiteSlots { name: name.clone(), version: entry.version, request });
                requests.push((name.clone(), command));
            }
            if is_sent || is_unsettled {
                self.pools.unsettled.names.lock().insert(name);
            }
        }
        requests
    }

    async fn send_slot_requests(&self, requests: Vec<(IntegrationName, Command)>) {
        let (names, commands): (Vec<_>, Vec<_>) = requests.into_iter().unzip();
        match self.log.propose_many(&commands).await {
            Ok(applied) if applied.answers.iter().all(Result::is_ok) => {
                let mut entries = self.pools.entries.lock();
                for name in &names {
                    if let Some(entry) = entries.get_mut(name) {
                        entry.is_unconfirmed = false;
                    }
                }
            }
            // There is no majority, or this node has been declared lost.
            _ => tokio::time::sleep(FAILURE_PAUSE).await,
        }
    }
}

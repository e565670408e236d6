//! Idempotency keys: an application that publishes an event again with the same key gets the original event's id.
//!
//! The window is limited by time (`EventQueue.deduplicationWindow`) and by count (`EventQueue.maxDeduplicationKeys`).

use std::ops::Bound;

use serde::{Deserialize, Serialize};

use super::Queue;
use crate::backlog::{self, Job};
use crate::ids::EventId;
use crate::limits::CLOCK_TOLERANCE_MS;
use crate::names::{AccountName, EventKey};
use crate::parameters::Parameters;
use crate::state::State;
use crate::{legacy, parameter_names};

/// The maximum number of keys that one command removes. If the limit is lowered, the table shrinks over several commands.
const FORGOTTEN_MAX: usize = 4096;

/// The event that was published with a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RememberedKey {
    pub event: EventId,
    pub at_ms: u64,
}

impl Queue {
    pub(super) fn remember(&mut self, account: &AccountName, key: &EventKey, event: EventId, now_ms: u64) {
        let key = (account.clone(), key.clone());
        let at_ms = now_ms;
        if let Some(old) = self.idempotency_keys.get(&key) {
            self.keys_by_age.remove(&old.event);
        }
        self.idempotency_keys.insert(key.clone(), RememberedKey { event, at_ms });
        self.keys_by_age.insert(event, key);
    }

    /// Extends the lifetime of recent keys after the log's time has stalled. Clients that published shortly before or during the outage may
    /// not know the outcome, and will retry now.
    pub(crate) fn prolong_keys(&mut self, by_ms: u64, now_ms: u64) {
        let recent_ms = now_ms.saturating_sub(CLOCK_TOLERANCE_MS);
        for key in self.keys_by_age.values().rev() {
            let is_recent = self.idempotency_keys.get(key).is_some_and(|row| row.at_ms >= recent_ms);
            if !is_recent {
                return;
            }
            self.idempotency_keys.update(key, |row| row.at_ms = row.at_ms.saturating_add(by_ms));
        }
    }

    /// Drops the account's keys after `after` whose events are no later than `up_to`, and returns the remaining job.
    pub(crate) fn drop_keys(
        &mut self,
        account: AccountName,
        up_to: EventId,
        after: Option<EventKey>,
        items: &mut usize,
    ) -> Option<Job> {
        let first = (account.clone(), after.unwrap_or_else(EventKey::lowest));
        let own = self.idempotency_keys.range((Bound::Excluded(first), Bound::Unbounded));
        let own = own.take_while(|((owner, _), _)| *owner == account).take(*items);
        let own: Vec<_> = own.map(|(key, row)| (key.clone(), row.event)).collect();
        for (key, event) in own.iter().filter(|(_, event)| *event <= up_to) {
            self.idempotency_keys.remove(key);
            self.keys_by_age.remove(event);
        }
        *items -= own.len();
        (*items == 0).then(|| Job::DropKeys { account, up_to, after: own.last().map(|((_, key), _)| key.clone()) })
    }
}

impl Parameters {
    fn deduplication_keys_max(&self) -> usize {
        self.number(parameter_names::MAX_DEDUPLICATION_KEYS, 100_000) as usize
    }

    fn deduplication_window_ms(&self) -> u64 {
        self.number(parameter_names::DEDUPLICATION_WINDOW, 300).saturating_mul(1000)
    }
}

/// How long the keys of `count` more events will be remembered at the current event rate.
pub fn remembers_keys_for_ms(state: &State, count: usize) -> u64 {
    let limit = state.parameters.deduplication_keys_max();
    let window_ms = state.parameters.deduplication_window_ms();
    if count > limit {
        return 0;
    }
    let oldest = state.queue.keys_by_age.first().filter(|_| state.queue.idempotency_keys.len() + count > limit);
    let oldest = oldest.and_then(|(_, key)| state.queue.idempotency_keys.get(key));
    oldest.map_or(window_ms, |row| window_ms.min(state.clock_ms().saturating_sub(row.at_ms)))
}

/// Whether the next key displaces one that is still within the window.
pub fn forgets_keys_early(state: &State) -> bool {
    remembers_keys_for_ms(state, 1) < state.parameters.deduplication_window_ms()
}

/// The event that was published with this key within the window, if any.
pub(super) fn remembered(state: &State, account: &AccountName, key: &EventKey) -> Option<EventId> {
    let row = state.queue.idempotency_keys.get(&(account.clone(), key.clone()))?;
    let is_recent = row.at_ms.saturating_add(state.parameters.deduplication_window_ms()) > state.certain_clock_ms();
    let is_dropped = |job: &Job| matches!(job, Job::DropKeys { account: removed, up_to, .. } if removed == account && row.event <= *up_to);
    (is_recent && !state.backlog.jobs().values().any(is_dropped)).then_some(row.event)
}

/// Drops the keys that are outside the window.
pub(crate) fn forget_keys(state: &mut State) {
    let limit = state.parameters.deduplication_keys_max();
    let window_ms = state.parameters.deduplication_window_ms();
    let now_ms = state.certain_clock_ms();
    for _ in 0..FORGOTTEN_MAX {
        let Some((event, key)) = state.queue.keys_by_age.first() else { return };
        let event = *event;
        let key = key.clone();
        let is_old =
            state.queue.idempotency_keys.get(&key).is_none_or(|row| row.at_ms.saturating_add(window_ms) <= now_ms);
        if !is_old && state.queue.idempotency_keys.len() <= limit {
            return;
        }
        state.queue.keys_by_age.remove(&event);
        state.queue.idempotency_keys.remove(&key);
    }
}

/// Drops an account's keys, so that a new account with the same name does not see the old one's events.
pub(crate) fn forget_keys_of(state: &mut State, account: &AccountName) {
    let up_to = EventId(state.header.last_event);
    let mut items = if legacy::has_limits(state) { state.limits.counted_at_once } else { usize::MAX };
    if let Some(rest) = state.queue.drop_keys(account.clone(), up_to, None, &mut items) {
        backlog::queue_job(state, rest);
    }
}

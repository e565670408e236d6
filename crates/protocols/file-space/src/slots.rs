//! Limits the number of uploads or streams per node and per account, so that no account can take them all.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use flotilla_model::AccountName;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::timeout;

#[derive(Clone, Default)]
pub struct Slots(Arc<Shared>);

#[derive(Default)]
struct Shared {
    counts: Mutex<Counts>,
    left: Notify,
}

#[derive(Default)]
struct Counts {
    all: usize,
    by_account: HashMap<AccountName, usize>,
}

/// How many slots may be in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlotLimit {
    pub all: usize,
    pub per_account: usize,
}

impl From<usize> for SlotLimit {
    /// An account may take half.
    fn from(all: usize) -> Self {
        Self { all, per_account: all.div_ceil(2) }
    }
}

/// A reserved slot; dropping it frees the slot.
pub struct Slot {
    slots: Slots,
    account: AccountName,
}

impl Slots {
    /// Returns `None` if all slots, or all of the account's share, are in use.
    pub fn enter(&self, account: &AccountName, limit: impl Into<SlotLimit>) -> Option<Slot> {
        let mut counts = self.0.counts.lock();
        if !counts.has_room(account, limit.into()) {
            return None;
        }
        counts.all += 1;
        *counts.by_account.entry(account.clone()).or_default() += 1;
        drop(counts);
        Some(Slot { slots: self.clone(), account: account.clone() })
    }

    /// Like `enter`, but waits up to `patience` for a slot to become free.
    pub async fn enter_within(
        &self,
        account: &AccountName,
        limit: impl Into<SlotLimit>,
        patience: Duration,
    ) -> Option<Slot> {
        let limit: SlotLimit = limit.into();
        let entering = async {
            loop {
                let left = self.0.left.notified();
                if let Some(slot) = self.enter(account, limit) {
                    return slot;
                }
                left.await;
            }
        };
        timeout(patience, entering).await.ok()
    }

    /// Whether a slot is available.
    pub fn has_room(&self, account: &AccountName, limit: impl Into<SlotLimit>) -> bool {
        self.0.counts.lock().has_room(account, limit.into())
    }

    /// The slots in use: all of them, and those of the account.
    pub(crate) fn used(&self, account: &AccountName) -> (usize, usize) {
        let counts = self.0.counts.lock();
        (counts.all, counts.by_account.get(account).copied().unwrap_or(0))
    }
}

impl Counts {
    fn has_room(&self, account: &AccountName, limit: SlotLimit) -> bool {
        let own = self.by_account.get(account).copied().unwrap_or(0);
        self.all < limit.all && own < limit.per_account
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut counts = self.slots.0.counts.lock();
        counts.all -= 1;
        let own = counts.by_account.get(&self.account).copied().unwrap_or(0);
        if own > 1 {
            counts.by_account.insert(self.account.clone(), own - 1);
        } else {
            counts.by_account.remove(&self.account);
        }
        drop(counts);
        self.slots.0.left.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_account_gets_at_most_half_of_the_slots() {
        let slots = Slots::default();
        let limit = SlotLimit::from(3);
        let [ann, bob, eve] = ["ann", "bob", "eve"].map(|name| AccountName::parse(name).unwrap());
        let first = slots.enter(&ann, limit).unwrap();
        let _second = slots.enter(&ann, limit).unwrap();
        assert!(slots.enter(&ann, limit).is_none());
        let _third = slots.enter(&bob, limit).unwrap();
        assert!(slots.enter(&eve, limit).is_none() && !slots.has_room(&eve, limit));
        drop(first);
        let again = slots.enter(&ann, limit).unwrap();
        drop(again);
        assert!(slots.enter(&eve, limit).is_some());
        assert_eq!(slots.0.counts.lock().by_account.len(), 2);
    }
}

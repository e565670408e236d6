//! Per-account limits on this node: concurrent connections and transfers, and bytes per second in each direction.

use std::collections::HashMap;
use std::sync::Arc;

use flotilla_files::GrantedBytes;
use flotilla_model::{AccountName, State};
use parking_lot::Mutex;

use crate::codes;
use crate::error_mapping::RETRY_AFTER_S;
use crate::partners::Partners;
use crate::problem::Problem;

/// The direction of a transfer, from the partner's point of view.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Direction {
    Upload,
    Download,
}

#[derive(Default)]
pub(crate) struct Limits {
    present: Mutex<HashMap<AccountName, u32>>,
    /// Holds only accounts that have a bandwidth limit.
    paces: Mutex<HashMap<(AccountName, Direction), Arc<GrantedBytes>>>,
}

/// An SFTP connection or an HTTPS transfer. It counts towards the account's limit until this value is dropped.
pub struct Presence {
    limits: Arc<Limits>,
    account: AccountName,
}

impl Drop for Presence {
    fn drop(&mut self) {
        let mut present = self.limits.present.lock();
        let count = present.remove(&self.account).unwrap_or_default();
        if count > 1 {
            present.insert(self.account.clone(), count - 1);
        }
    }
}

impl Limits {
    /// If the account has reached its limit, returns the limit as the error.
    fn enter(self: &Arc<Self>, account: &AccountName, limit: Option<u32>) -> Result<Presence, u32> {
        let mut present = self.present.lock();
        let count = present.get(account).copied().unwrap_or_default();
        match limit.filter(|limit| count >= *limit) {
            Some(limit) => Err(limit),
            None => {
                present.insert(account.clone(), count + 1);
                Ok(Presence { limits: Arc::clone(self), account: account.clone() })
            }
        }
    }
}

impl Partners {
    /// Registers a connection or transfer, and refuses it if the account is at its limit.
    pub fn enter(&self, state: &State, account: &AccountName) -> Result<Presence, Problem> {
        self.limits.enter(account, state.settings_of(account).sessions_max()).map_err(|limit| {
            let detail = format!(
                "this account has reached its limit of concurrent connections and transfers on one node ({limit})"
            );
            Problem::new(&codes::SESSIONS_FULL, detail).retry_after_s(RETRY_AFTER_S)
        })
    }

    /// Waits until the account may transfer `bytes` more bytes.
    pub(crate) async fn keep_pace(&self, account: &AccountName, direction: Direction, bytes: usize) {
        let Some(limit) = self.state().settings_of(account).bytes_per_second() else { return };
        let pace = Arc::clone(self.limits.paces.lock().entry((account.clone(), direction)).or_default());
        pace.acquire(bytes as u64, limit).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn concurrent_connections_are_limited_per_account() {
        let limits = Arc::new(Limits::default());
        let [ann, bob] = ["ann", "bob"].map(|name| AccountName::parse(name).unwrap());
        let first = limits.enter(&ann, Some(2)).unwrap();
        let second = limits.enter(&ann, None).unwrap();
        assert_eq!(limits.enter(&ann, Some(2)).err(), Some(2));
        assert!(limits.enter(&bob, Some(1)).is_ok());
        drop(first);
        assert!(limits.enter(&ann, Some(2)).is_ok());
        drop(second);
        assert!(limits.present.lock().is_empty());
    }
}

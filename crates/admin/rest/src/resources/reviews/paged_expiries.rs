//! The list of expiries that a client is reading page by page. Building it walks all accounts, so later pages reuse it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_integrations::Expiry;
use parking_lot::Mutex;

const AGE_MAX: Duration = Duration::from_secs(10);

struct BuiltExpiries {
    items: Arc<[Expiry]>,
    begun: Instant,
    /// A name must still mean the same account when the caller's scope is applied to the items.
    accounts_digest: u64,
}

#[derive(Default)]
pub(crate) struct PagedExpiries(Mutex<Option<BuiltExpiries>>);

impl PagedExpiries {
    /// A request for a first page always gets a new list.
    pub(super) fn list(
        &self,
        is_later_page: bool,
        accounts_digest: u64,
        now: Instant,
        build: impl FnOnce() -> Vec<Expiry>,
    ) -> Arc<[Expiry]> {
        if is_later_page
            && let Some(built) = self.0.lock().as_ref()
            && built.accounts_digest == accounts_digest
            && now < built.begun + AGE_MAX
        {
            return Arc::clone(&built.items);
        }
        let items: Arc<[Expiry]> = build().into();
        let mut kept = self.0.lock();
        if kept.as_ref().is_none_or(|built| built.begun <= now) {
            *kept = Some(BuiltExpiries { items: Arc::clone(&items), begun: now, accounts_digest });
        }
        items
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_later_pages_reuse_a_recent_list_of_the_same_accounts() {
        let paged = PagedExpiries::default();
        let start = Instant::now();
        for (is_later_page, digest, seconds, expected) in
            [(false, 1, 0, true), (true, 1, 1, false), (false, 1, 2, true), (true, 2, 3, true), (true, 2, 13, true)]
        {
            let mut was_built = false;
            paged.list(is_later_page, digest, start + Duration::from_secs(seconds), || {
                was_built = true;
                Vec::new()
            });
            assert_eq!(was_built, expected, "after {seconds} s");
        }
    }
}

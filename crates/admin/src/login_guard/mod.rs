//! Protection against password guessing: first this node's own rate limits, then the count of failures in the log.
//!
//! The limits apply to each name that is tried, whether it exists or not, and to each address. They bound the number of failures. Failures
//! for existing names are counted in the log, at most one entry a second from each node, and lock the name on all nodes. A successful login
//! does not count against the limits.

mod reports;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use flotilla_credentials::{LeakyBuckets, Rate};
use flotilla_log::ReplicatedLog;
use flotilla_model::AccountName;
use parking_lot::Mutex;

use crate::error::ApiError;
use crate::problems::Code;
use reports::Reports;

/// The limit per name. It allows more failures than it takes to lock the name, so that the lockout comes first.
const OF_NAME: Rate = Rate { burst: 30, recover: Duration::from_secs(5) };
/// The limit per address, which many people may share.
const OF_ADDRESS: Rate = Rate { burst: 100, recover: Duration::from_secs(1) };

pub(crate) struct LoginGuard {
    failures: Mutex<Failures>,
    reports: Arc<Reports>,
    refused_total: AtomicU64,
    limited_total: AtomicU64,
}

struct Failures {
    names: LeakyBuckets,
    addresses: LeakyBuckets,
}

impl LoginGuard {
    pub(crate) fn new(log: Arc<dyn ReplicatedLog>) -> Self {
        Self {
            failures: Mutex::new(Failures {
                names: LeakyBuckets::new(OF_NAME),
                addresses: LeakyBuckets::new(OF_ADDRESS),
            }),
            reports: Arc::new(Reports::new(log)),
            refused_total: AtomicU64::new(0),
            limited_total: AtomicU64::new(0),
        }
    }

    /// Before anything is looked at. The answer is the same for names that nobody has.
    pub(crate) fn admit(&self, name: &str, remote: &str, now: Instant) -> Result<(), ApiError> {
        let has_room = {
            let failures = self.failures.lock();
            // A bucket is full when it has no room at all, not even for a part of one more.
            failures.names.excess(&name, now) < 1.0 && failures.addresses.excess(&remote, now) < 1.0
        };
        if has_room {
            return Ok(());
        }
        self.limited_total.fetch_add(1, Ordering::Relaxed);
        let detail = "too many logins under this name, or from this address, have failed on this node";
        let error = ApiError::new(Code::TooManyRequests, detail);
        Err(error.mend("nothing was checked; wait a minute"))
    }

    /// A login was refused. `counted`: the administrator for whom it counts; `None` for a name that nobody has or that is locked.
    pub(crate) fn refused(&self, tried: &str, counted: Option<&AccountName>, remote: &str, now: Instant) {
        self.refused_total.fetch_add(1, Ordering::Relaxed);
        {
            let mut failures = self.failures.lock();
            failures.names.add(&tried, now);
            failures.addresses.add(&remote, now);
        }
        tracing::warn!(name = %tried.chars().take(64).collect::<String>().escape_debug(), remote, "administrator login refused");
        if let Some(name) = counted {
            self.reports.note(name, remote);
        }
    }

    pub(crate) fn refused_total(&self) -> u64 {
        self.refused_total.load(Ordering::Relaxed)
    }

    pub(crate) fn limited_total(&self) -> u64 {
        self.limited_total.load(Ordering::Relaxed)
    }
}

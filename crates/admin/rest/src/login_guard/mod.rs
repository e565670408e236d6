//! Protection against password guessing, in two layers: this node's own rate limits, and a failure count in the replicated log.
//!
//! The rate limits bound the number of failures for each address and for each name that is tried, whether or not the name exists. Failures
//! for existing names are also counted in the log, with at most one entry per second from each node, and lock the name on all nodes. A
//! successful login does not count against the limits. Every refusal is recorded in the activity log.

mod reports;

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use flotilla_credentials::{LeakyBuckets, Rate};
use flotilla_model::{AccountName, Protocol, State};
use flotilla_replicated_log::{RefusalKind, RefusalLog, RefusedAttempt, ReplicatedLog};
use parking_lot::Mutex;

use crate::error::ApiError;
use crate::problems::Code;
use reports::Reports;

/// The limit per name. It allows more failures than it takes to lock the name, so that the lockout comes first.
const OF_NAME: Rate = Rate { burst: 30, recover: Duration::from_secs(5) };
/// The limit per address. Many people may share one address.
const OF_ADDRESS: Rate = Rate { burst: 100, recover: Duration::from_secs(1) };

pub struct LoginGuard {
    failures: Mutex<Failures>,
    reports: Arc<Reports>,
    refusals: Arc<RefusalLog>,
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
            refusals: RefusalLog::new(Arc::clone(&log)),
            reports: Arc::new(Reports::new(log)),
            refused_total: AtomicU64::new(0),
            limited_total: AtomicU64::new(0),
        }
    }

    /// Applies the rate limits before any credential is checked. The result does not depend on whether the name exists.
    pub(crate) fn admit(&self, name: &str, remote: &str, now: Instant) -> Result<(), ApiError> {
        let has_room = {
            let failures = self.failures.lock();
            // A bucket counts as full only if it has no room for even a fraction of another failure.
            failures.names.excess(&name, now) < 1.0 && failures.addresses.excess(&remote, now) < 1.0
        };
        if has_room {
            return Ok(());
        }
        self.limited_total.fetch_add(1, Ordering::Relaxed);
        self.record(Some(name), remote, "too many failed logins under this name or from this address", None);
        let detail = "too many logins under this name or from this address have failed on this node";
        let error = ApiError::new(Code::TooManyRequests, detail);
        Err(error.remedy("the credentials were not checked; wait a minute"))
    }

    /// Records a wrong password or code. `counted` is the administrator that the failure counts against, or `None` for an unknown or locked
    /// name.
    pub(crate) fn refused(&self, tried: &str, counted: Option<&AccountName>, remote: &str, reason: &str) {
        let now = Instant::now();
        self.record(Some(tried), remote, reason, None);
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

    /// Records a refused login without counting it against the limits. `credential` identifies the token or certificate.
    pub fn record(&self, name: Option<&str>, remote: &str, reason: &str, credential: Option<&str>) {
        self.refusals.record(RefusedAttempt { detail: credential, ..attempt(name, remote, reason) });
    }

    /// Notes that the console has asked for a one-time code. The login is recorded as refused unless a correct code follows soon.
    pub(crate) fn code_expected(&self, state: &State, name: &AccountName, remote: &str) {
        let attempt = attempt(Some(name.as_str()), remote, "no one-time code followed the password");
        let before = state.administrators.second_factor(name).cloned();
        let name = name.clone();
        self.refusals.record_unless_code_follows(attempt, move |state| {
            state.administrators.second_factor(&name) != before.as_ref()
        });
    }

    pub(crate) fn record_change(&self, name: &str, remote: &str, reason: &str, request: &str) {
        let kind = RefusalKind::AdministratorChange;
        let detail = Some(request);
        self.refusals.record(RefusedAttempt { kind, detail, ..attempt(Some(name), remote, reason) });
    }

    /// Writes the pending refusals before shutdown.
    pub(crate) async fn flush(&self) {
        self.refusals.flush().await;
    }

    pub(crate) fn refused_total(&self) -> u64 {
        self.refused_total.load(Ordering::Relaxed)
    }

    pub(crate) fn limited_total(&self) -> u64 {
        self.limited_total.load(Ordering::Relaxed)
    }
}

fn attempt<'a>(name: Option<&'a str>, remote: &str, reason: &'a str) -> RefusedAttempt<'a> {
    let kind = RefusalKind::AdministratorLogin;
    let address = remote.parse().unwrap_or(Ipv4Addr::UNSPECIFIED.into());
    RefusedAttempt { kind, name, address, protocol: Protocol::Https, reason, detail: None }
}

//! Reports this node's failed logins to the replicated log. Failures are batched by name, with one entry in flight at a time and at most
//! one per second.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use flotilla_model::{AccountName, Command, FailedLogins, RecordFailedLogins};
use flotilla_replicated_log::ReplicatedLog;
use parking_lot::Mutex;

use crate::server::now_ms;

/// The first failure is reported immediately; later ones are batched at this interval.
const REPORT_EVERY: Duration = Duration::from_secs(1);
/// The maximum number of names per command; the rest go into the next report.
const NAMES_MAX: usize = 1000;

pub(super) struct Reports {
    log: Arc<dyn ReplicatedLog>,
    pending: Mutex<UnreportedFailures>,
}

#[derive(Default)]
struct UnreportedFailures {
    /// Keyed by administrator, which bounds the size of the map.
    failed: BTreeMap<AccountName, (u32, String)>,
    is_reporting: bool,
}

impl Reports {
    pub(super) fn new(log: Arc<dyn ReplicatedLog>) -> Self {
        Self { log, pending: Mutex::default() }
    }

    pub(super) fn note(self: &Arc<Self>, name: &AccountName, remote: &str) {
        let mut pending = self.pending.lock();
        let (count, last) = pending.failed.entry(name.clone()).or_default();
        *count = count.saturating_add(1);
        remote.clone_into(last);
        if !std::mem::replace(&mut pending.is_reporting, true) {
            // The task ends when nothing is left to report.
            tokio::spawn(Arc::clone(self).report());
        }
    }

    async fn report(self: Arc<Self>) {
        let _reporting = Reporting(&self);
        while let Some(failed) = self.take() {
            let command = Command::Administrators(RecordFailedLogins { failed, now_ms: now_ms() });
            if let Err(error) = self.log.propose(command).await {
                // Without a majority, failures cannot be counted cluster-wide. This node's own limits still apply, and no session can be
                // opened.
                tracing::warn!(%error, "refused logins could not be counted cluster-wide");
            }
            tokio::time::sleep(REPORT_EVERY).await;
        }
    }

    /// Abandons the current report, so that the next failure starts a new one.
    fn give_up(&self) {
        self.pending.lock().is_reporting = false;
    }

    fn take(&self) -> Option<Vec<FailedLogins>> {
        let mut pending = self.pending.lock();
        let failed: Vec<_> = std::iter::from_fn(|| pending.failed.pop_first()).take(NAMES_MAX).collect();
        pending.is_reporting = !failed.is_empty();
        let rows = failed.into_iter().map(|(name, (count, remote))| FailedLogins { name, count, remote });
        pending.is_reporting.then(|| rows.collect())
    }
}

/// Guards a report in progress, so that a panic does not block all later reports.
struct Reporting<'a>(&'a Reports);

impl Drop for Reporting<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.give_up();
        }
    }
}

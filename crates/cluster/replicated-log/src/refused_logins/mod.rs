//! Writes refused logins from the partner ports and the admin port to the activity log.
//!
//! Anybody can cause a refusal, so `entry` sanitizes its texts and `tally` limits the rate of rows. A login never waits for its row. A
//! crash loses the rows that have not been written yet.

mod entry;
mod tally;

use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_clock::now_ms;
use flotilla_model::{Activity, Command, RecordActivity, State};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::sleep;

use crate::{ProposalError, ReplicatedLog};
use entry::RefusalKey;
pub use entry::{RefusalKind, RefusedAttempt};
use tally::RefusalCounts;

const GATHERED_FOR: Duration = Duration::from_secs(1);
/// The time allowed for a user to find the authenticator and type its code.
const CODE_WAIT: Duration = Duration::from_secs(120);
/// The maximum number of logins waiting for their code. Further ones are recorded immediately.
const CODE_WAITS_MAX: usize = 1000;

pub struct RefusalLog {
    log: Arc<dyn ReplicatedLog>,
    runtime: Handle,
    pending: Mutex<UnreportedRefusals>,
    /// Held while rows are proposed, so that a flush also waits for rows in flight.
    writing: tokio::sync::Mutex<()>,
    code_waits: Arc<Semaphore>,
}

struct UnreportedRefusals {
    tally: RefusalCounts,
    is_reporting: bool,
}

impl RefusalLog {
    /// Must be called within a tokio runtime.
    pub fn new(log: Arc<dyn ReplicatedLog>) -> Arc<Self> {
        let pending = Mutex::new(UnreportedRefusals { tally: RefusalCounts::new(Instant::now()), is_reporting: false });
        let code_waits = Arc::new(Semaphore::new(CODE_WAITS_MAX));
        Arc::new(Self { log, runtime: Handle::current(), pending, writing: tokio::sync::Mutex::default(), code_waits })
    }

    pub fn record(self: &Arc<Self>, attempt: RefusedAttempt<'_>) {
        self.add(RefusalKey::new(attempt, &self.log.view().state));
    }

    /// Records a browser login as refused if the password is not soon followed by the one-time code. The code may be sent to another node,
    /// so `has_code` checks in the state whether it was used.
    pub fn record_unless_code_follows(
        self: &Arc<Self>,
        attempt: RefusedAttempt<'_>,
        has_code: impl FnOnce(&State) -> bool + Send + 'static,
    ) {
        // A stop ends the wait without a row, because the code may still reach another node.
        let name = attempt.name;
        tracing::info!(name, address = %attempt.address, "a login waits for its one-time code");
        let entry = RefusalKey::new(attempt, &self.log.view().state);
        let Ok(place) = Arc::clone(&self.code_waits).try_acquire_owned() else { return self.add(entry) };
        let this = Arc::clone(self);
        // The task ends after the wait.
        self.runtime.spawn(async move {
            sleep(CODE_WAIT).await;
            if !has_code(&this.log.view().state) {
                this.add(entry);
            }
            drop(place);
        });
    }

    fn add(self: &Arc<Self>, entry: RefusalKey) {
        let mut pending = self.pending.lock();
        pending.tally.add(entry, Instant::now(), now_ms());
        if !std::mem::replace(&mut pending.is_reporting, true) {
            // The task ends when nothing is left to report.
            self.runtime.spawn(Arc::clone(self).report());
        }
    }

    async fn report(self: Arc<Self>) {
        loop {
            sleep(GATHERED_FOR).await;
            self.pending.lock().tally.sum_up_if_due(Instant::now());
            self.write().await;
            let mut pending = self.pending.lock();
            if pending.tally.is_empty() {
                pending.is_reporting = false;
                return;
            }
        }
    }

    /// Writes all pending rows and counts immediately. Called before shutdown.
    pub async fn flush(&self) {
        self.pending.lock().tally.sum_up();
        self.write().await;
    }

    async fn write(&self) {
        let _writing = self.writing.lock().await;
        loop {
            let rows = self.pending.lock().tally.take();
            if rows.is_empty() {
                return;
            }
            match self.log.propose(Command::Tracking(RecordActivity { rows: rows.clone(), now_ms: now_ms() })).await {
                Ok(_) => {}
                Err(ProposalError::Rejected(rejection)) => {
                    rows.iter().for_each(|row| log_only(row, &rejection.to_string()));
                }
                // If the outcome is unknown, a row that appears twice is better than a missing one.
                Err(error) => {
                    tracing::warn!(%error, "refused logins could not be recorded yet");
                    return self.pending.lock().tally.put_back(rows);
                }
            }
        }
    }
}

fn log_only(row: &Activity, cause: &str) {
    let name = row.who();
    let address = &row.remote;
    let reason = row.failure.as_deref();
    tracing::warn!(name, address, reason, cause, "a refusal is missing from the activity log");
}

#[cfg(test)]
mod tests {
    use flotilla_model::{CreateCluster, Protocol, Release};

    use super::*;
    use crate::{MemoryLog, View};

    fn cluster() -> (Arc<MemoryLog>, Arc<RefusalLog>) {
        let log = Arc::new(MemoryLog::new(View::default()));
        log.apply(Command::Members(CreateCluster {
            id: 1,
            name: "test".to_owned(),
            parameters: Vec::new(),
            now_ms: 1,
        }));
        log.apply(log.state().use_formats(Release::newest(), "test", 1));
        (Arc::clone(&log), RefusalLog::new(log))
    }

    fn attempt(name: &str) -> RefusedAttempt<'_> {
        let kind = RefusalKind::PartnerLogin;
        let address = [192, 0, 2, 7].into();
        RefusedAttempt { kind, name: Some(name), address, protocol: Protocol::Https, reason: "wrong", detail: None }
    }

    fn names(log: &MemoryLog) -> Vec<String> {
        log.state().tracking.activity().values().map(|row| row.who().to_owned()).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_flush_after_an_outage_writes_the_accumulated_counts() {
        let (log, refusals) = cluster();
        (0..5000).for_each(|number| refusals.record(attempt(&format!("guess{number}"))));
        log.trouble_always(Some(crate::ProposalFault::Refused));
        refusals.flush().await;
        assert!(names(&log).is_empty());
        log.trouble_always(None);
        refusals.flush().await;
        assert_eq!(log.state().tracking.activity().values().map(Activity::attempts).sum::<u64>(), 5000);
    }

    #[tokio::test(start_paused = true)]
    async fn a_login_is_recorded_as_refused_only_if_its_code_never_arrives() {
        let (log, refusals) = cluster();
        refusals.record_unless_code_follows(attempt("finished"), |_| true);
        refusals.record_unless_code_follows(attempt("abandoned"), |_| false);
        log.wait_for(|view| !view.state.tracking.activity().is_empty()).await;
        assert_eq!(names(&log), ["abandoned"]);
    }
}

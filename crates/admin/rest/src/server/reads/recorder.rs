//! Writes the audit rows of reads, one at a time.
//!
//! A response waits briefly for its row. Without a majority the data is still served, because operators need it most during a failure: the
//! read then goes to the server log immediately, and to the audit log when the cluster can write again.

use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_api::from_ms;
use flotilla_model::{AuditRecord, Command, EncodedCommand, Origin, RecordOperation};
use flotilla_replicated_log::{ProposalError, ReplicatedLog};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use super::journal::{DataRead, Journal, Login, Noted, Row};
use crate::server::now_ms;

/// The longest time that a response waits for its row.
const PATIENCE: Duration = Duration::from_secs(1);
/// The pause between looks at collected reads, and after a failed proposal.
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Default)]
struct Progress {
    journal: Journal,
    /// The number of the last round that has taken its rows.
    round: u64,
    is_stopping: bool,
}

pub(crate) struct ReadRecorder {
    log: Arc<dyn ReplicatedLog>,
    progress: Mutex<Progress>,
    wake: Notify,
    /// The number of the last round whose rows are written.
    written: watch::Sender<u64>,
}

impl ReadRecorder {
    pub(crate) fn new(log: Arc<dyn ReplicatedLog>) -> Self {
        Self { log, progress: Mutex::default(), wake: Notify::new(), written: watch::Sender::new(0) }
    }

    pub(super) async fn record(&self, login: Login, read: DataRead) {
        let (noted, round) = {
            let mut progress = self.progress.lock();
            (progress.journal.note(login.clone(), &read, Instant::now()), progress.round + 1)
        };
        if noted == Noted::Repeated {
            return;
        }
        self.wake.notify_one();
        let mut written = self.written.subscribe();
        // A collected read is logged too, because a node that is killed never writes its row.
        if noted != Noted::Due || timeout(PATIENCE, written.wait_for(|last| *last >= round)).await.is_err() {
            let Login { who, remote, credential } = login;
            tracing::info!(
                by = who,
                remote,
                login = credential,
                data = read.in_words(),
                "data was read; the audit log records it later"
            );
        }
    }

    /// Runs until [`Self::stop`] has been called and every row is written.
    pub(crate) async fn run(&self) {
        loop {
            let (rows, round, is_stopping) = {
                let mut progress = self.progress.lock();
                let is_stopping = progress.is_stopping;
                progress.round += 1;
                let rows = progress.journal.take_due(Instant::now(), is_stopping);
                (rows, progress.round, is_stopping)
            };
            for row in &rows {
                self.write(row).await;
            }
            self.written.send_replace(round);
            if is_stopping {
                return;
            }
            let has_waiting_rows = self.progress.lock().journal.has_waiting_rows();
            tokio::select! {
                () = self.wake.notified() => {}
                () = sleep(PAUSE), if has_waiting_rows => {}
            }
        }
    }

    pub(crate) fn stop(&self) {
        self.progress.lock().is_stopping = true;
        self.wake.notify_one();
    }

    /// Repeats a proposal whose outcome is unknown, because a second row is better than none.
    async fn write(&self, row: &Row) {
        let operation = AuditRecord::READ.to_owned();
        let Login { who, remote, credential } = &row.login;
        // The row's own time is that of its entry in the log, which can be much later.
        let now = Instant::now();
        let clock_ms = now_ms();
        let [first, last] = row.times.map(|at| from_ms(clock_ms.saturating_sub((now - at).as_millis() as u64)));
        let [first, last] = [first, last].map(|time| format!("{time:.0}"));
        let after =
            Some(if first == last { format!("read at {first}") } else { format!("read from {first} to {last}") });
        let read = Command::Audit(RecordOperation { operation, subject: row.subject(), before: None, after });
        loop {
            let origin = Origin { who: who.clone(), remote: remote.clone() };
            let command = EncodedCommand::new(&read);
            match self
                .log
                .propose(Command::Attributed { origin, credential: credential.clone(), command, now_ms: now_ms() })
                .await
            {
                Ok(_) => return,
                Err(ProposalError::Rejected(rejection)) => {
                    tracing::error!(%rejection, by = who, data = row.subject(), "a read cannot be recorded in the audit log");
                    return;
                }
                Err(_) => sleep(PAUSE).await,
            }
        }
    }
}

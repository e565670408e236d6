//! Watches the log on behalf of all streams and uploads, so that each is woken only by relevant changes. Most log entries change no
//! account, add no event and do not move the primary role.

use std::sync::Arc;

use flotilla_model::{EventId, State};
use flotilla_replicated_log::ReplicatedLog;
use flotilla_supervised_tasks::Loops;
use futures::StreamExt;
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};

use flotilla_file_space::{Standby, settings_digest};

/// Changes that streams and uploads wait for. Receivers hold the latest value, so a slow reader skips only outdated ones.
#[derive(Clone)]
pub(crate) struct Observed {
    /// The digest of all accounts and groups.
    pub(crate) accounts: watch::Receiver<u64>,
    /// The digest of all resumable uploads.
    pub(crate) uploads: watch::Receiver<u64>,
    /// The newest event of the journal.
    pub(crate) journal: watch::Receiver<EventId>,
    /// Whether this node is on standby.
    pub(crate) standby: watch::Receiver<bool>,
    /// Stops the task when the last clone is dropped.
    _task: Arc<DropGuard>,
}

struct Senders {
    accounts: watch::Sender<u64>,
    uploads: watch::Sender<u64>,
    journal: watch::Sender<EventId>,
    standby: watch::Sender<bool>,
}

/// Starts the task, which ends when the log closes or the last [`Observed`] is dropped.
pub(crate) fn observe(log: &Arc<dyn ReplicatedLog>, standby: &Standby, loops: &Loops) -> Observed {
    let state = log.view().state;
    let (accounts_sender, accounts) = watch::channel(settings_digest(&state));
    let (uploads_sender, uploads) = watch::channel(state.uploads.digest());
    let (journal_sender, journal) = watch::channel(newest(&state));
    let (standby_sender, standby_changes) = watch::channel(standby().is_some());
    let senders = Arc::new(Senders {
        accounts: accounts_sender,
        uploads: uploads_sender,
        journal: journal_sender,
        standby: standby_sender,
    });
    drop(state);
    let stop = CancellationToken::new();
    let stopped = stop.clone().cancelled_owned();
    let log = Arc::clone(log);
    let stands_by = Arc::clone(standby);
    let observing = loops.keep("gateway-observer", move || {
        let log = Arc::clone(&log);
        let standby = Arc::clone(&stands_by);
        let senders = Arc::clone(&senders);
        async move {
            // Subscribe before reading the state, so that no change is missed.
            let mut changes = log.changes();
            senders.look(&log.view().state, standby().is_some());
            while changes.next().await.is_some() {
                senders.look(&log.view().state, standby().is_some());
            }
        }
    });
    tokio::spawn(async move {
        tokio::select! {
            () = observing => {}
            () = stopped => {}
        }
    });
    Observed { accounts, uploads, journal, standby: standby_changes, _task: Arc::new(stop.drop_guard()) }
}

impl Senders {
    fn look(&self, state: &State, is_standby: bool) {
        self.standby.send_if_modified(|stands_by| std::mem::replace(stands_by, is_standby) != is_standby);
        for (sender, newest) in [(&self.accounts, settings_digest(state)), (&self.uploads, state.uploads.digest())] {
            sender.send_if_modified(|digest| std::mem::replace(digest, newest) != newest);
        }
        self.journal.send_if_modified(|end| {
            let old = std::mem::replace(end, newest(state));
            *end != old
        });
    }
}

/// The newest event ever added to the journal.
pub(crate) fn newest(state: &State) -> EventId {
    state.queue.journal().newest().unwrap_or(state.journal_lost())
}

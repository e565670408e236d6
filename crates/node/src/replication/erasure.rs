//! Carries out the state's requests for an erasure on this node. On the primary, it also makes a request when a deletion is old enough.
//!
//! A blob that the state does not list was either deleted, or belongs to an upload that is not committed yet. Only a blob that is known to
//! have been committed is deleted early. The others are left to the sweep and its grace period, and the erasure waits for that.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use flotilla_clock::now_ms;
use flotilla_config::parameters::Parameters;
use flotilla_history::History;
use flotilla_model::{BlobId, ChangeErasure, Command, ErasureChange, State, encryption};
use tokio::time::{Instant, sleep};

use super::Replication;
use crate::passes::PassKind;

/// The search of the store takes seconds, and must begin after the request. So it needs no cursor, and only its status is published.
const ERASURE: PassKind = PassKind { name: "erasure", ..PassKind::ON_DEMAND };
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The pause before an erasure that has met an obstacle continues.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// The pause between two searches for newly committed blobs: at least this long, and long enough to use little of a processor.
const CONFIRM_PAUSE: Duration = Duration::from_millis(20);
const CONFIRM_PAUSE_FACTOR: u32 = 50;
const PAGE_BLOBS: usize = 512;

/// The work that this process has done for a request.
#[derive(Default)]
struct Progress {
    number: u64,
    is_log_erased: bool,
    /// The blobs that may belong to uploads; `None` until the store has been searched.
    doubtful: Option<Vec<BlobId>>,
}

fn is_request_due(state: &State) -> bool {
    let parameters = Parameters(|name: &str| state.parameters.effective(name, None).map(|row| row.value.clone()));
    let delay_ms = parameters.files_erasure_delay().as_millis() as u64;
    let is_old = |at_ms: u64| at_ms.saturating_add(delay_ms) <= now_ms().max(state.clock_ms());
    !state.members.is_handed_over() && state.encryption.erasure().deleted_ms.is_some_and(is_old)
}

impl Replication {
    /// Tells the store which of its new blobs have been committed. Runs until the log stops.
    pub(crate) async fn keep_confirming(&self) {
        let mut views = self.consensus.watch();
        loop {
            let state = views.borrow_and_update().state.clone();
            let started = Instant::now();
            self.files.store().confirm(|blob| state.contents.contains(&blob));
            drop(state);
            sleep(CONFIRM_PAUSE.max(started.elapsed() * CONFIRM_PAUSE_FACTOR)).await;
            if views.changed().await.is_err() {
                return;
            }
        }
    }

    /// `old_log` is the folder to which a diverged log is moved. Runs until the node aborts it.
    pub(crate) async fn keep_erasing(&self, old_log: &Path, history: &History) {
        let mut progress = Progress::default();
        let mut scan = self.passes.resume(ERASURE);
        loop {
            sleep(LOOK_EVERY).await;
            if is_request_due(&self.consensus.view().state) && self.consensus.status().leader == Some(self.node) {
                self.tell_log(Command::erase(now_ms())).await;
            }
            let erasure = self.consensus.view().state.encryption.erasure();
            let number = erasure.number;
            let own = erasure.nodes.get(&self.node).cloned().unwrap_or_default();
            if own.finished >= number || self.consensus.view().state.encryption.is_erased(number) {
                scan.idle(now_ms());
                self.passes.publish(&scan, 0);
                continue;
            }
            self.passes.publish(&scan, progress.doubtful.as_ref().map_or(0, Vec::len).max(1) as u64);
            if progress.number != number {
                // A view that is replaying the log shows old requests. Until the backlog is done, deleted folders still hold contents.
                let view = self.consensus.linearizable_view().await;
                if !view.is_ok_and(|view| view.state.encryption.erasure().number == number && !view.state.has_backlog())
                {
                    continue;
                }
                progress = Progress { number, ..Progress::default() };
            }
            let obstacle = self.erase(&mut progress, old_log, history).await.err().map(|error| error.to_string());
            let is_blocked = obstacle.is_some();
            if !is_blocked || own.obstacle != obstacle {
                match &obstacle {
                    Some(reason) => tracing::warn!(number, reason, "the erasure of deleted contents is not finished"),
                    None => tracing::info!(number, "erased deleted contents"),
                }
                let change = ErasureChange::Report { number, node: self.node, obstacle };
                self.tell_log(Command::Encryption(ChangeErasure { change, now_ms: now_ms() })).await;
            }
            if is_blocked {
                sleep(RETRY_PAUSE).await;
            }
        }
    }

    async fn tell_log(&self, command: Command) {
        if !self.consensus.propose(command).await.is_ok_and(|applied| applied.outcome.is_ok()) {
            tracing::debug!("a step of the erasure is not recorded yet");
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Does everything that is possible now, and returns the first obstacle.
    async fn erase(&self, progress: &mut Progress, old_log: &Path, history: &History) -> Result<()> {
        let mut log = Ok(());
        if !progress.is_log_erased {
            log = self.consensus.erase_history().await.map_err(anyhow::Error::from);
            progress.is_log_erased = log.is_ok();
        }
        log.and(self.erase_blobs(&mut progress.doubtful).await)?;
        let history = history.clone();
        let state = self.consensus.view().state.clone();
        if let Err(error) = tokio::task::spawn_blocking(move || history.erase_obsolete_index(&state)).await? {
            bail!("the index of the history may still have deleted records: {error}");
        }
        if old_log.exists() {
            bail!("{} holds an old log; delete it when you no longer need it", old_log.display());
        }
        let count = self.files.keyring().clear_uploads();
        if count > 0 && self.consensus.view().state.encryption.current_data_key().is_some() {
            bail!("uploads that began before encryption was switched on are still running: {count}");
        }
        Ok(())
    }

    pub(super) async fn erase_blobs(&self, doubtful: &mut Option<Vec<BlobId>>) -> Result<()> {
        let is_first = doubtful.is_none();
        let unlisted = match doubtful.take() {
            Some(blobs) => blobs,
            None => self.unlisted_blobs().await,
        };
        let store = self.files.store();
        let mut left = Vec::new();
        for blob in &unlisted {
            tokio::task::consume_budget().await;
            // In this order: a blob that was confirmed after the view was taken would look deleted.
            let is_confirmed = store.is_confirmed(*blob);
            let view = self.consensus.view();
            if view.state.contents.contains(blob) || !store.contains(*blob) {
                continue;
            }
            // A reserve receives no uploads.
            if is_confirmed
                || encryption::is_known_as_deleted(&view.state, *blob)
                || view.state.members.is_reserve(self.node)
            {
                store.delete(*blob).await?;
            } else {
                left.push(*blob);
            }
        }
        let count = left.len();
        // While the erasure only waits, later deletions do not make it wipe again and again.
        if is_first || count < unlisted.len() {
            store.wipe().await?;
        }
        *doubtful = Some(left);
        ensure!(
            count == 0,
            "stored contents that may belong to uploads in progress: {count}; unless they are committed, they are erased when they \
                 are about ten minutes old"
        );
        Ok(())
    }

    async fn unlisted_blobs(&self) -> Vec<BlobId> {
        // Contents that are being copied may have been deleted in the meantime.
        let deleted = self.counters.busy.deleted(&self.consensus.view().state);
        while !self.counters.busy.deleted(&self.consensus.view().state).is_disjoint(&deleted) {
            sleep(LOOK_EVERY).await;
        }
        drop(self.counters.writing.lock().await);
        self.counters.fetching.settle(&self.consensus.view().state).await;
        let view = self.consensus.view();
        let mut unlisted = Vec::new();
        let mut after = None;
        loop {
            let page = self.files.store().list(after, PAGE_BLOBS);
            let Some((last, _)) = page.last() else { return unlisted };
            after = Some(*last);
            unlisted.extend(page.iter().map(|(blob, _)| *blob).filter(|blob| !view.state.contents.contains(blob)));
            tokio::task::yield_now().await;
        }
    }
}

//! About once a second, a reserve has a primary confirm its state, compares its store with that state, and reports the result.
//!
//! The result reaches the reserve's own disk before the main cluster. The main cluster can therefore rely on an answer to a hand-over: a
//! promotion reads the same answer from the disk.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use flotilla_clock::now_ms;
use flotilla_consensus::View;
use flotilla_model::{
    ChangeReserve, Command, HandOverPhase, RESERVE_SILENCE_MS, ReserveAnswer, ReserveChange, ReserveReport, State,
    members,
};
use tokio::task::JoinError;
use tokio::time::{Instant, sleep, timeout};

use super::fetch_queue::BlobKind;
use super::inventory::Shortfall;
use super::{PAUSE_FACTOR, Reserve, ReserveProgress};

const INTERVAL: Duration = Duration::from_millis(700);
/// While nothing changes, a report is proposed only this often, because each one is an entry in the log.
const IDLE_INTERVAL_MS: u64 = RESERVE_SILENCE_MS / 3;
/// How long the log may take to reach the index that the primary has named. On a slow link, the reserve can be minutes behind.
const CONFIRMATION_PATIENCE: Duration = Duration::from_secs(600);
/// While no confirmation arrives, the missing blobs are counted again this often. It is also the longest pause between two reports,
/// because a reserve that is busy counting must not seem to have lost contact.
const RECOUNT_INTERVAL: Duration = Duration::from_secs(3);

/// Whether the main cluster should get this report.
fn is_news(report: &ReserveReport, last: Option<&ReserveReport>) -> bool {
    let findings = |one: &ReserveReport| (one.data_digest, one.missing_files, one.obstacle.clone());
    last.is_none_or(|last| {
        findings(last) != findings(report) || report.contact_ms.abs_diff(last.contact_ms) >= IDLE_INTERVAL_MS
    })
}

impl Reserve {
    pub(super) async fn keep_reporting(self: Arc<Self>) {
        self.until_reserve().await;
        loop {
            let contact_ms = now_ms();
            let mut pause = INTERVAL;
            if let Some(view) = self.confirmed_view().await {
                let started = Instant::now();
                // Read first, so that the comparison includes all damage that the verification has found.
                let verified = self.verification.lock().finished;
                let shortfall = self.compare(&view, Some(contact_ms)).await;
                pause = (started.elapsed() * PAUSE_FACTOR).clamp(INTERVAL, RECOUNT_INTERVAL);
                let report = ReserveReport {
                    contact_ms,
                    applied_index: view.index,
                    data_digest: members::data_digest(&view.state),
                    newest_blob: view.state.contents.last().map(|(blob, _)| *blob),
                    ..ReserveReport::default()
                };
                self.publish(self.with_shortfall(report, shortfall, &view.state), &view.state, verified).await;
            }
            sleep(pause).await;
        }
    }

    /// A view that includes everything that was acknowledged before the call.
    async fn confirmed_view(self: &Arc<Self>) -> Option<Arc<View>> {
        let mut confirming = std::pin::pin!(self.consensus.linearizable_view_within(CONFIRMATION_PATIENCE));
        let mut pause = RECOUNT_INTERVAL;
        loop {
            if let Ok(confirmed) = timeout(pause, &mut confirming).await {
                return confirmed.ok();
            }
            let started = Instant::now();
            self.recount().await;
            pause = RECOUNT_INTERVAL.max(started.elapsed() * PAUSE_FACTOR);
        }
    }

    /// Keeps the queue filled and the reserve's own status current while the main cluster is gone or the log is behind.
    async fn recount(self: &Arc<Self>) {
        let view = self.consensus.view();
        let shortfall = self.compare(&view, None).await;
        // After a restart, the state can be older than the last report.
        if let Some(last) = self.report().filter(|last| view.index >= last.applied_index) {
            *self.report.lock() = Some(self.with_shortfall(last, shortfall, &view.state));
        }
    }

    /// Counts the blobs that the store lacks, and queues them. After a start, this takes seconds for millions of blobs.
    async fn compare(self: &Arc<Self>, view: &View, contact_ms: Option<u64>) -> Shortfall {
        let reserve = Arc::clone(self);
        let state = Arc::clone(&view.state);
        let comparing = tokio::task::spawn_blocking(move || {
            let damaged = reserve.files.store().damaged();
            let mut inventory = reserve.inventory.lock();
            let shortfall = inventory.compare(&state, contact_ms, damaged, |blob, row| {
                // Contents that an earlier promotion has lost can never be fetched.
                let is_missing = reserve.lacks(blob) && !flotilla_files::is_nowhere(&state, blob);
                if is_missing {
                    reserve.queue.lock().offer(blob, BlobKind::of(row));
                }
                is_missing
            });
            inventory.scan.obstacle = reserve.failure.lock().as_ref().map(|failure| failure.reason.clone());
            reserve.passes.publish(&inventory.scan, shortfall.files);
            shortfall
        });
        match comparing.await.map_err(JoinError::try_into_panic) {
            Ok(shortfall) => shortfall,
            // The supervisor reports the panic and restarts the loop.
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The runtime is shutting down.
            Err(Err(_)) => std::future::pending().await,
        }
    }

    fn with_shortfall(&self, report: ReserveReport, shortfall: Shortfall, state: &State) -> ReserveReport {
        let mut failure = self.failure.lock();
        failure.take_if(|failure| !state.contents.contains(&failure.blob) || !self.lacks(failure.blob));
        let unreadable = self.verification.lock().failure.clone();
        ReserveReport {
            complete_ms: shortfall.since_ms.map_or(report.contact_ms, |since_ms| since_ms.min(report.contact_ms)),
            missing_files: shortfall.files,
            missing_bytes: shortfall.bytes,
            obstacle: failure.as_ref().map(|failure| failure.reason.clone()).or(unreadable),
            ..report
        }
    }

    /// `verified` is the hand-over for which all contents were read before the report's comparison.
    async fn publish(&self, mut report: ReserveReport, state: &State, verified: Option<u64>) {
        let complete = members::is_closed_for(state, self.node)
            .filter(|number| report.missing_files == 0 && verified == Some(*number));
        let hand_over = state.members.hand_over().filter(|row| row.reserve == self.node);
        let cancelled = hand_over.filter(|row| row.phase == HandOverPhase::Cancelling).map(|row| row.number);
        let mut answer = complete.map(ReserveAnswer::HasEverything).or(cancelled.map(ReserveAnswer::StaysReserve));
        if let Err(error) = self.save(ReserveProgress::of(&report, complete)).await {
            answer = None;
            report.obstacle = Some(error.to_string());
        }
        let former = self.report.lock().replace(report.clone());
        if let Some(reason) = &report.obstacle
            && former.is_none_or(|former| former.obstacle.is_none())
        {
            tracing::warn!(reason, "the reserve is falling behind");
        }
        let changes_phase = hand_over.is_some_and(|row| (row.phase == HandOverPhase::Ready) != answer.is_some());
        if !changes_phase && !is_news(&report, state.members.reserve_report(self.node)) {
            return;
        }
        let change = ReserveChange::Report { node: self.node, report, answer };
        if let Err(error) = self.consensus.propose(Command::Members(ChangeReserve { change, now_ms: now_ms() })).await {
            tracing::debug!(%error, "the main cluster has not received the reserve's report");
        }
    }

    async fn save(&self, progress: ReserveProgress) -> Result<()> {
        let dir = self.dir.clone();
        Ok(tokio::task::spawn_blocking(move || progress.write(&dir)).await??)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_reserve_reports_only_often_enough_to_stay_in_contact() {
        let last = ReserveReport { contact_ms: 1000, ..ReserveReport::default() };
        let later = ReserveReport { contact_ms: 2000, complete_ms: 2000, applied_index: 9, ..last.clone() };
        assert!(is_news(&later, None));
        for (report, expected) in [
            (later.clone(), false),
            (ReserveReport { contact_ms: 1000 + IDLE_INTERVAL_MS, ..later.clone() }, true),
            (ReserveReport { data_digest: 1, ..later.clone() }, true),
            (ReserveReport { missing_files: 1, ..later.clone() }, true),
            (ReserveReport { obstacle: Some("full".to_owned()), ..later.clone() }, true),
        ] {
            assert_eq!(is_news(&report, Some(&last)), expected, "{report:?}");
        }
    }
}

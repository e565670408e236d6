//! The primary's work on the history: it writes, merges and rewrites segments, amends transfers that have left the log, and drives erasures.
//!
//! The state shows what is left to do, so a new primary continues without a record of its own. A blob whose command fails is swept.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use bytes::Bytes;
use flotilla_actors::ports::ProposalError;
use flotilla_clock::now_ms;
use flotilla_file_space::admission::ReplicaPlan;
use flotilla_file_space::new_id;
use flotilla_files::{StoredBlob, UploadRequest};
use flotilla_history::segment::{self, Job, Upkeep};
use flotilla_model::{
    AdvanceErasures, BeginHistory, BlobId, Command, NoteHistoryFailure, Rejection, SegmentStep, Sha256, State, Stream,
    TransferId, history,
};
use futures::future::{join_all, join3};
use futures::stream;
use parking_lot::Mutex;
use tokio::runtime::Handle;

use super::{Automation, LOOK_EVERY};
use crate::segment_store::BlobSegments;

/// A new segment stays at least this long. A holder that never sees it in the state takes its copy for an upload, and delays erasures.
const SETTLE_PAUSE: Duration = Duration::from_millis(250);
const FAILURE_PAUSE: Duration = Duration::from_secs(3);
/// A repair may have replaced the damaged copy, or a holder may have returned.
const RECHECK_EVERY: Duration = Duration::from_secs(60);
/// A change waits for the reserves for at most this long, and only while the backlog is below this part of its limit.
const RESERVE_PATIENCE: Duration = Duration::from_secs(600);
const BACKLOG_DIVISOR: u64 = 10;

/// Why the last round of each stream has failed.
type Failures = Mutex<[Option<String>; 4]>;

impl Automation {
    pub(super) async fn keep_history(self) {
        let failures = Failures::default();
        let streams = join_all(Stream::ALL.map(|stream| self.keep_segments(stream, &failures)));
        join3(streams, self.keep_records(&failures), self.watch_objects()).await;
    }

    /// The state, if this node is the primary.
    fn state_as_primary(&self) -> Option<Arc<State>> {
        self.is_primary().then(|| self.log.view().state)
    }

    pub(super) fn segment_store(&self) -> BlobSegments {
        BlobSegments::new(self.files.clone(), Handle::current())
    }

    /// Proposes the commands that need no blob.
    async fn keep_records(&self, failures: &Failures) {
        let mut amended = TransferId::default();
        loop {
            let mut has_worked = false;
            for command in self.due_record_commands(failures, &mut amended).await {
                match self.log.propose(command).await {
                    Ok(_) => has_worked = true,
                    Err(error) => tracing::debug!(%error, "a change of the history will be retried"),
                }
            }
            // The changes of one transfer gather between two passes, because each pass gives the transfer a new version.
            let is_erasing = self.state_as_primary().is_some_and(|state| history::can_advance_erasures(&state));
            if !has_worked || !(is_erasing || amended != TransferId::default()) {
                tokio::time::sleep(LOOK_EVERY).await;
            }
        }
    }

    async fn due_record_commands(&self, failures: &Failures, amended: &mut TransferId) -> Vec<Command> {
        let Some(state) = self.state_as_primary() else { return Vec::new() };
        if !state.history.is_begun() {
            return vec![BeginHistory { now_ms: now_ms() }.into()];
        }
        let mut commands = Vec::new();
        let failure = failures.lock().iter().flatten().next().cloned();
        if failure.is_some() != state.history.failure().is_some() {
            commands.push(NoteHistoryFailure { failure }.into());
        }
        if history::can_advance_erasures(&state) {
            commands.push(AdvanceErasures { now_ms: now_ms() }.into());
        }
        if state.history.next_amended(*amended).is_none() {
            *amended = TransferId::default();
            return commands;
        }
        let store = self.segment_store();
        let mut after = *amended;
        let lookup =
            tokio::task::spawn_blocking(move || (segment::amendment_command(&store, &state, &mut after), after));
        if let Ok((command, after)) = lookup.await {
            *amended = after;
            commands.extend(command);
        }
        commands
    }

    /// Alternates between new segments and the upkeep of old ones, so that neither holds up the other. A long backlog is written first.
    async fn keep_segments(&self, stream: Stream, failures: &Failures) {
        let mut upkeep = Upkeep::new(stream);
        let mut rechecked = 0;
        let mut rechecked_at = Instant::now();
        let mut logged = None;
        loop {
            let written = self.run_segment_job(stream, |state| segment::write_job(state, stream, false)).await;
            if matches!(written, Ok(true)) {
                if history::backlog_of(&self.log.view().state, stream).records >= history::WRITTEN_MAX as u64 {
                    failures.lock()[stream as usize] = None;
                    continue;
                }
                tokio::time::sleep(SETTLE_PAUSE).await;
            }
            let kept_up = self.run_segment_job(stream, |state| {
                if state.history.totals(stream).damaged == 0 || rechecked_at.elapsed() < RECHECK_EVERY {
                    return upkeep.next_job(state);
                }
                let damaged = state.history.segments_after(stream, rechecked).find(|row| row.damage.is_some());
                (rechecked, rechecked_at) = (damaged.map_or(0, |row| row.last), Instant::now());
                damaged.map(Job::rewrite)
            });
            let results = [written, kept_up.await];
            let failure = results.iter().find_map(|result| result.as_ref().err()).map(|error| format!("{error:#}"));
            // A merge that fails endangers no record, and only delays an erasure.
            let is_urgent =
                results[0].is_err() || self.log.view().state.history.segments_to_erase(stream).next().is_some();
            failures.lock()[stream as usize] = failure.clone().filter(|_| is_urgent);
            let former = std::mem::replace(&mut logged, failure.clone());
            if let Some(error) = failure.as_ref().filter(|_| former != failure) {
                tracing::warn!(
                    stream = stream.name(),
                    error,
                    "a segment of the history could not be written, and will be retried"
                );
            }
            match results {
                [_, Ok(true)] => tokio::time::sleep(SETTLE_PAUSE).await,
                [Ok(true), _] => {}
                _ => tokio::time::sleep(if failure.is_some() { FAILURE_PAUSE } else { LOOK_EVERY }).await,
            }
        }
    }

    /// Returns whether a job was done.
    async fn run_segment_job(&self, stream: Stream, choose: impl FnOnce(&State) -> Option<Job>) -> Result<bool> {
        let Some(state) = self.state_as_primary().filter(|state| state.history.is_begun()) else { return Ok(false) };
        let Some(job) = choose(&state) else { return Ok(false) };
        // A cluster that cannot store need not build the segment first.
        let read_bytes = if let Job::Rewrite(segments) = &job {
            segments.iter().map(|row| row.length).sum()
        } else {
            ReplicaPlan::check(&state, self.node)?;
            0
        };
        let store = self.segment_store();
        let mut draft = tokio::task::spawn_blocking(move || job.build(&store, &state)).await??;
        self.files.background_rate().acquire(read_bytes).await;
        let blob = BlobId(new_id());
        let bytes = draft.take_bytes();
        if bytes.is_empty() {
            return self.record_segment(draft.command(blob, Sha256([0; 32]), Vec::new(), now_ms())).await;
        }
        let stored = self.store_segment(blob, bytes).await.context("the segment could not be stored")?;
        let stored_ms = now_ms();
        let command = |step| draft.command_for(step, blob, stored.sha256, stored.nodes.clone(), stored_ms);
        let is_staged = self.awaits_reserves(stream, u64::MAX);
        let first = stored.wrap(command(if is_staged { SegmentStep::Stage } else { SegmentStep::Whole }));
        let is_recorded = self.record_segment(first).await;
        if matches!(is_recorded, Ok(false))
            && let Err(error) = self.files.remove(blob, &stored.nodes).await
        {
            tracing::debug!(%blob, %error, "leaving an unreferenced blob to the sweep");
        }
        if !(is_staged && matches!(is_recorded, Ok(true))) {
            return is_recorded;
        }
        let staged_ms = now_ms();
        let staged_at = Instant::now();
        while self.awaits_reserves(stream, staged_ms) && staged_at.elapsed() < RESERVE_PATIENCE {
            tokio::time::sleep(LOOK_EVERY / 4).await;
        }
        self.record_segment(command(SegmentStep::Finish)).await
    }

    /// Whether a reserve that is in contact may lack a blob that was recorded at this time.
    fn awaits_reserves(&self, stream: Stream, recorded_ms: u64) -> bool {
        let Some(state) = self.state_as_primary() else { return false };
        let backlog = history::backlog_of(&state, stream);
        let mut reports = state.members.values().filter_map(|member| member.reserve_report.as_ref());
        backlog.records < backlog.limit / BACKLOG_DIVISOR
            && reports.any(|report| report.is_in_contact(now_ms()) && report.complete_ms <= recorded_ms)
    }

    async fn store_segment(&self, blob: BlobId, bytes: Vec<u8>) -> Result<StoredBlob> {
        let ReplicaPlan { replicas, candidates } = ReplicaPlan::plan(&self.log.view().state, self.node, blob)?;
        let limit_bytes = bytes.len() as u64;
        let request = UploadRequest {
            blob,
            length: Some(limit_bytes),
            sha256: None,
            limit_bytes,
            replicas,
            candidates,
            gathered_max: 0,
        };
        Ok(self.files.upload(request, stream::iter([Ok::<_, Infallible>(Bytes::from(bytes))])).await?)
    }

    /// Returns false if the state has changed meanwhile, so that the job must be chosen again.
    async fn record_segment(&self, command: Command) -> Result<bool> {
        match self.log.propose(command).await {
            Ok(_) => Ok(true),
            Err(ProposalError::Rejected(
                Rejection::ConditionFailed | Rejection::Contents(flotilla_model::NoSuchBlob),
            )) => Ok(false),
            Err(error) => Err(error).context("the segment could not be recorded"),
        }
    }
}

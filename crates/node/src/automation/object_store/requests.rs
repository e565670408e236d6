//! Carries out a batch of tasks at one store, many at a time, and records their results in one log entry.

use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Result, anyhow, ensure};
use flotilla_clock::now_ms;
use flotilla_model::{BlobId, ChangeObject, Command, IntegrationName, ObjectChange, Rejection};
use flotilla_sites::{ExpectedObject, SMALL_OBJECT_BYTES, Site, SiteError};
use flotilla_steps::ContentReader;
use futures::{FutureExt, StreamExt, stream};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::object_path;
use super::rules::ObjectTask;
use crate::automation::workers::BlobWorkers;
use crate::automation::{Automation, LOOK_EVERY};

/// The tasks of a batch. Their commands fit into one entry even if every version has the maximum length.
pub(super) const BATCH_BLOBS: usize = 256;
const TASKS_AT_A_TIME_MAX: usize = 64;
/// Each upload of a large object holds some of its parts in memory.
const LARGE_COPIES_MAX: usize = 4;
/// After this many failures without a success in between, the store rather than the objects is at fault.
const FAILURES_MAX: usize = 16;
const RECORD_ATTEMPTS: usize = 3;
/// The maximum length of an object's version string, which is chosen by the store and kept in the state.
pub(super) const VERSION_BYTES_MAX: usize = 1024;

/// The result of a batch.
#[derive(Default)]
pub(super) struct BatchOutcome {
    /// The number of changes that the log has accepted.
    pub(super) recorded: u64,
    /// The first failure. The nodes keep their copies of these contents.
    pub(super) failure: Option<anyhow::Error>,
    /// The rest of the batch was given up, because the store fails.
    pub(super) is_store_failing: bool,
}

/// The tasks of one batch share this.
struct RunningBatch<'a> {
    task: ObjectTask,
    site: &'a IntegrationName,
    client: &'a Site,
    large_copies: Semaphore,
    failures_in_a_row: AtomicUsize,
    changes: Mutex<Vec<(BlobId, ObjectChange)>>,
    failure: Mutex<Option<anyhow::Error>>,
}

impl RunningBatch<'_> {
    fn is_store_failing(&self) -> bool {
        self.failures_in_a_row.load(Ordering::Relaxed) >= FAILURES_MAX
    }

    fn note(&self, blob: BlobId, result: Result<Option<ObjectChange>>, lacks_copy: bool) {
        match result {
            Ok(None) => {}
            Ok(Some(change)) => {
                self.failures_in_a_row.store(0, Ordering::Relaxed);
                self.changes.lock().push((blob, change));
            }
            Err(error) => {
                // A lost or damaged local copy says nothing about the store.
                let concerns_site = error.downcast_ref::<SiteError>().is_some_and(SiteError::concerns_site);
                self.failures_in_a_row
                    .fetch_add(if concerns_site { FAILURES_MAX } else { usize::from(!lacks_copy) }, Ordering::Relaxed);
                self.failure.lock().get_or_insert_with(|| anyhow!("{error:#} (contents {blob})"));
            }
        }
    }
}

impl Automation {
    pub(super) async fn carry_out(
        &self,
        task: ObjectTask,
        site: &IntegrationName,
        mut blobs: Vec<BlobId>,
    ) -> BatchOutcome {
        let client = match self.services.site(site.as_str()) {
            Ok(client) => client,
            Err(error) => return BatchOutcome { recorded: 0, failure: Some(error.into()), is_store_failing: true },
        };
        let nodes = BlobWorkers::of(&self.log.view().state).count();
        // Blobs that always fail must not end their batch at the same place in every pass.
        let first = now_ms().checked_rem(blobs.len() as u64).unwrap_or(0);
        blobs.rotate_left(first as usize);
        let is_of_primary = task == ObjectTask::Delete;
        let at_a_time = client.background_connections(if is_of_primary { 1 } else { nodes }).min(TASKS_AT_A_TIME_MAX);
        // An erasure waits until the objects of deleted contents are recorded, so that the primary can find them.
        let _running: Vec<_> =
            blobs.iter().filter(|_| task == ObjectTask::Copy).map(|blob| self.running_copies.add(*blob)).collect();
        // An answer may be lost, or the node may stop, after the store has taken an object.
        if task == ObjectTask::Copy {
            let begun = blobs.iter().map(|blob| (*blob, ObjectChange::Begun { site: site.clone() })).collect();
            if let (_, failure @ Some(_)) = self.record_changes(task, begun).await {
                return BatchOutcome { failure, ..BatchOutcome::default() };
            }
        }
        let batch = &RunningBatch {
            task,
            site,
            client: &client,
            large_copies: Semaphore::new(LARGE_COPIES_MAX),
            failures_in_a_row: AtomicUsize::new(0),
            changes: Mutex::default(),
            failure: Mutex::default(),
        };
        let work = stream::iter(blobs)
            .for_each_concurrent(at_a_time, move |blob| async move {
                if !batch.is_store_failing() {
                    let result = self.change_object(batch, blob).await;
                    let store = self.files.store();
                    batch.note(
                        blob,
                        result,
                        task == ObjectTask::Copy && (!store.contains(blob) || store.is_damaged(blob)),
                    );
                }
            })
            .boxed();
        // The next pass finds whatever a closed fence has cut off.
        let _ = if is_of_primary { self.as_primary(work).await } else { self.as_member(work).await };
        let changes = std::mem::take(&mut *batch.changes.lock());
        let (recorded, unrecorded) = self.record_changes(task, changes).await;
        let failure = batch.failure.lock().take().or(unrecorded);
        BatchOutcome { recorded, failure, is_store_failing: batch.is_store_failing() }
    }

    /// Returns `None` if the task is no longer due.
    async fn change_object(&self, batch: &RunningBatch<'_>, blob: BlobId) -> Result<Option<ObjectChange>> {
        let (path, row, has_object) = {
            let state = self.log.view().state;
            let row = state.contents.get(&blob).map(|row| (row.length, row.hash, row.holders.is_empty()));
            (object_path(&state, blob), row, state.contents.objects().contains(&blob))
        };
        Ok(Some(match (batch.task, row, has_object) {
            (ObjectTask::Delete, None, true) => {
                let session = batch.client.connect().await?;
                session.remove_object(&path).await?;
                ObjectChange::Gone
            }
            (ObjectTask::Copy, Some((length, hash, false)), false) => {
                let _permit =
                    if length > SMALL_OBJECT_BYTES { Some(batch.large_copies.acquire().await?) } else { None };
                let source = ContentReader::as_stored(&self.files, &self.log, blob);
                let session = batch.client.connect().await?;
                session.put_object(&ExpectedObject { path, length, hash }, &source).await?;
                ObjectChange::Copied { site: batch.site.clone() }
            }
            (ObjectTask::Evict, Some((length, hash, false)), true) => {
                let session = batch.client.connect().await?;
                let Some(version) = session.intact_version(&ExpectedObject { path, length, hash }).await? else {
                    tracing::warn!(%blob, site = %batch.site, "the store has lost or changed an object; copying it again");
                    return Ok(Some(ObjectChange::Gone));
                };
                ensure!(version.len() <= VERSION_BYTES_MAX, "an object's version exceeds {VERSION_BYTES_MAX} bytes");
                ObjectChange::Evicted { version }
            }
            _ => return Ok(None),
        }))
    }

    /// Returns the number of accepted changes, and why others were not recorded. A change of the primary must not leave objects that the
    /// state does not list, so the proposal is repeated. A verification may be outdated by then, and is left to the next pass.
    async fn record_changes(
        &self,
        task: ObjectTask,
        changes: Vec<(BlobId, ObjectChange)>,
    ) -> (u64, Option<anyhow::Error>) {
        let command = |(blob, change)| Command::Contents(ChangeObject { blob, change, now_ms: now_ms() });
        let commands = changes.into_iter().map(command).collect::<Vec<Command>>();
        let mut failure = None;
        if commands.is_empty() {
            return (0, None);
        }
        let attempts = if task == ObjectTask::Evict { 1 } else { RECORD_ATTEMPTS };
        for _ in 0..attempts {
            match self.log.propose_many(&commands).await {
                Ok(applied) => {
                    let recorded = applied.answers.iter().filter(|answer| answer.is_ok()).count() as u64;
                    // A failed condition means that the change has been made already.
                    let mut rejections = applied.answers.into_iter().filter_map(Result::err);
                    return (recorded, rejections.find(|one| *one != Rejection::ConditionFailed).map(Into::into));
                }
                Err(error) => failure = Some(error.into()),
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        (0, failure)
    }
}

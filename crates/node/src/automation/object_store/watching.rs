//! Finds segments of the history that an object store has lost. A search cannot tell such a loss from an outage.
//!
//! The loss of any other object shows when the object is read. The store is then asked again until the object is back.

use std::time::Duration;

use anyhow::{Context, Result};
use flotilla_actors::ports::ReplicatedLog;
use flotilla_model::contents::record_object_probe;
use flotilla_model::{BlobId, NoteSegment, Segment, SegmentFinding, Stream};

use super::object_path;
use crate::automation::Automation;

/// Stores charge for each request, so the segments take turns.
const PROBE_EVERY: Duration = Duration::from_secs(5);

/// A download must not wait for a lost majority.
const RECORD_TIMEOUT: Duration = Duration::from_secs(2);

/// Records whether the store lacks a blob's only copy. After a failure, the next probe tries again.
pub(super) async fn record_probe(log: &dyn ReplicatedLog, blob: BlobId, is_missing: bool) {
    let Some(command) = record_object_probe(&log.view().state, blob, is_missing) else { return };
    let _ = tokio::time::timeout(RECORD_TIMEOUT, log.propose(command)).await;
}

impl Automation {
    /// Runs until it is dropped. The check of damaged segments takes a finding back once the object can be read again.
    pub(in crate::automation) async fn watch_stored_segments(&self) {
        let mut last = None;
        let mut last_missing = None;
        loop {
            tokio::time::sleep(PROBE_EVERY).await;
            last_missing = self.probe_missing_objects(last_missing).await;
            last = self.next_stored_segment(last);
            if let Some(segment) = last
                && let Err(error) = self.probe_segment(segment).await
            {
                tracing::debug!(%segment, %error, "the object of a segment could not be checked");
            }
        }
    }

    /// Asks for missing objects in turn, and returns the first one that is not back.
    async fn probe_missing_objects(&self, mut last: Option<BlobId>) -> Option<BlobId> {
        loop {
            let blob = self.next_missing_object(last)?;
            last = Some(blob);
            if !matches!(self.probe_object(blob).await, Ok(None)) {
                return last;
            }
        }
    }

    fn next_missing_object(&self, after: Option<BlobId>) -> Option<BlobId> {
        let state = self.log.view().state;
        let next = state.contents.unreadable().iter().find(|(blob, node)| node.is_none() && Some(**blob) > after);
        next.map(|(blob, _)| *blob).filter(|_| self.is_primary())
    }

    fn next_stored_segment(&self, after: Option<BlobId>) -> Option<BlobId> {
        let state = self.log.view().state;
        if !self.is_primary() || state.contents.objects().is_empty() {
            return None;
        }
        let is_due = |row: &&Segment| {
            Some(row.contents) > after
                && row.damage.is_none()
                && state.contents.row_of(row.contents).is_some_and(|blob| blob.holders.is_empty())
        };
        let segments = Stream::ALL.into_iter().flat_map(|stream| state.history.segments(stream));
        segments.filter(is_due).map(|row| row.contents).min()
    }

    async fn probe_segment(&self, contents: BlobId) -> Result<()> {
        let blob = self.log.view().state.contents.blob_of(contents);
        if let Some(loss) = self.probe_object(blob).await? {
            self.log.propose(NoteSegment { contents, finding: SegmentFinding::Damaged(loss) }.into()).await?;
        }
        Ok(())
    }

    /// Describes the loss, if the store lacks the object.
    async fn probe_object(&self, blob: BlobId) -> Result<Option<String>> {
        let state = self.log.view().state;
        let site = state.contents.objects().get(&blob).context("the contents have no object")?.site.clone();
        let path = object_path(&state, blob);
        drop(state);
        let session = self.services.site(site.as_str())?.connect().await?;
        let is_missing = session.stat(&path).await?.is_none();
        record_probe(self.log.as_ref(), blob, is_missing).await;
        Ok(is_missing.then(|| format!("the object store {site} lacks the object {path}")))
    }
}

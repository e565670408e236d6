//! Finds segments of the history that an object store has lost. A search cannot tell such a loss from an outage.

use std::time::Duration;

use anyhow::{Context, Result};
use flotilla_model::{BlobId, NoteSegment, Segment, SegmentFinding, Stream};

use super::object_path;
use crate::automation::Automation;

/// Stores charge for each request, so the segments take turns.
const PROBE_EVERY: Duration = Duration::from_secs(5);

impl Automation {
    /// Runs until it is dropped. The check of damaged segments takes a finding back once the object can be read again.
    pub(in crate::automation) async fn watch_stored_segments(&self) {
        let mut last = None;
        loop {
            tokio::time::sleep(PROBE_EVERY).await;
            last = self.next_stored_segment(last);
            if let Some(segment) = last
                && let Err(error) = self.probe_segment(segment).await
            {
                tracing::debug!(%segment, %error, "the object of a segment could not be checked");
            }
        }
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
        let state = self.log.view().state;
        let blob = state.contents.blob_of(contents);
        let site = state.contents.objects().get(&blob).context("the segment has no object")?.site.clone();
        let path = object_path(&state, blob);
        drop(state);
        let session = self.services.site(site.as_str())?.connect().await?;
        if session.stat(&path).await?.is_none() {
            let finding = SegmentFinding::Damaged(format!("the object store {site} lacks the object {path}"));
            self.log.propose(NoteSegment { contents, finding }.into()).await?;
        }
        Ok(())
    }
}

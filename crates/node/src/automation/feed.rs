//! Sends the tracking feed to its readers, each at its own pace. Their positions are in the log, so a new primary can resume from them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use flotilla_model::{Command, FeedRead, IntegrationName};
use flotilla_tracking::FeedView;
use futures::StreamExt;
use futures::stream::FuturesUnordered;

use super::{Automation, LOOK_EVERY};

/// Entries that arrive within this time are sent together.
const PAUSE_MIN: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(30);

impl Automation {
    pub(super) async fn send_feed(self) {
        let mut names = BTreeSet::new();
        let mut readers = FuturesUnordered::new();
        loop {
            tokio::select! {
                Some(name) = readers.next() => drop(names.remove(&name)),
                () = tokio::time::sleep(LOOK_EVERY) => {}
            }
            for (name, position) in self.log.view().state.tracking.feed_readers().iter() {
                if self.is_primary() && !self.is_isolated() && names.insert(name.clone()) {
                    readers.push(self.send_to(name.clone(), *position));
                }
            }
        }
    }

    /// Ends when the reader is removed or this node is no longer the primary.
    async fn send_to(&self, name: IntegrationName, mut position: u64) -> IntegrationName {
        let mut pause = PAUSE_MIN;
        let mut recorded_at = Instant::now();
        while let Some(recorded) = self.recorded_position(&name) {
            if position > recorded && recorded_at.elapsed() >= LOOK_EVERY {
                // If the position is not recorded, the next primary merely repeats some entries.
                let _ = self.log.propose(Command::Tracking(FeedRead { reader: name.clone(), position })).await;
                recorded_at = Instant::now();
            }
            let Some(sent) = self.as_primary(self.advance(&name, position)).await else {
                tokio::time::sleep(PAUSE_MIN).await;
                continue;
            };
            if sent.as_ref().ok() != Some(&position) || pause > PAUSE_MIN {
                self.services.note(name.as_str(), &sent);
            }
            pause = if sent.is_ok() { PAUSE_MIN } else { (pause * 2).min(PAUSE_MAX) };
            match sent {
                Ok(reached) if reached != position => position = reached,
                _ => tokio::time::sleep(pause).await,
            }
        }
        name
    }

    fn recorded_position(&self, name: &IntegrationName) -> Option<u64> {
        self.log.view().state.tracking.feed_readers().get(name).copied().filter(|_| self.is_primary())
    }

    async fn advance(&self, name: &IntegrationName, position: u64) -> Result<u64> {
        let state = self.log.view().state;
        let tracker = self.services.tracker(name.as_str())?;
        anyhow::ensure!(tracker.is_for(&state), "the cluster has just continued from copies of its disks");
        let segments = self.segment_store();
        Ok(tracker.advance(position, &FeedView::new(state, Some(Arc::new(segments)))).await?)
    }
}

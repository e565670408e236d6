//! Removes from this node's files everything that the state no longer holds: old log entries, reused segments and old snapshots.
//!
//! The log continues in a new file of zeros. Once a snapshot covers all earlier entries, they are purged and their files are deleted. A
//! follower that still needs them gets the snapshot, as after any other purge.

use std::io;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::consensus::Consensus;

const POLL: Duration = Duration::from_millis(50);
/// How long the primary keeps the entries for followers that are behind. Sending entries is cheaper than sending a snapshot.
const FOLLOWER_PATIENCE: Duration = Duration::from_secs(2);

/// Why the old log is still on the disk.
#[derive(Debug, thiserror::Error)]
pub enum EraseError {
    #[error("the log's files cannot be replaced: {0}")]
    Disk(#[from] io::Error),
    #[error("snapshots are failing: {0}")]
    Snapshot(String),
    #[error("the log has stopped")]
    Shutdown,
}

impl Consensus {
    /// Returns when no file of the log holds data that had left the state before the call. Waits for as long as a snapshot takes.
    pub async fn erase_history(&self) -> Result<(), EraseError> {
        let inner = &self.inner;
        let applied = self.view().index;
        if let Some(reason) = self.snapshot_failure() {
            return Err(EraseError::Snapshot(reason));
        }
        inner.log.renew().await?;
        let last = inner.log.last_stale_index().unwrap_or(0).max(applied);
        while self.status().snapshot_index < Some(last) {
            if let Some(reason) = self.snapshot_failure() {
                return Err(EraseError::Snapshot(reason));
            }
            if self.view().index >= last && !inner.published.is_writing_snapshot() {
                // Raft ignores the request while it is building another snapshot.
                self.trigger_snapshot().await.map_err(|_| EraseError::Shutdown)?;
            }
            self.pause().await?;
        }
        let patience = Instant::now() + FOLLOWER_PATIENCE;
        while Instant::now() < patience && self.status().peers.values().any(|peer| peer.matched_index < Some(last)) {
            self.pause().await?;
        }
        while inner.log.last_stale_index().is_some() {
            inner.raft.trigger().purge_log(last).await.map_err(|_| EraseError::Shutdown)?;
            self.pause().await?;
        }
        Ok(inner.raft_server.discard_incoming().await?)
    }

    async fn pause(&self) -> Result<(), EraseError> {
        sleep(POLL).await;
        let has_stopped = self.inner.stop.is_cancelled() || self.status().fatal_error.is_some();
        if has_stopped { Err(EraseError::Shutdown) } else { Ok(()) }
    }
}

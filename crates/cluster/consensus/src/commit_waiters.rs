//! Tracks which followers are waiting for a commit. A follower that has forwarded a batch or requested a read index cannot continue until
//! it has applied that entry. The primary notifies these followers of a commit immediately; the rest learn of it with the next entries.

use std::collections::HashMap;
use std::sync::Arc;

use flotilla_model::NodeId;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The log entries that this node's followers are waiting for.
#[derive(Default)]
pub(crate) struct CommitWaiters {
    peers: Mutex<HashMap<NodeId, WaitingFollower>>,
    changed: Notify,
}

#[derive(Default)]
struct WaitingFollower {
    /// The number of this peer's batches in progress on this node.
    batches: usize,
    /// The highest index that the peer is known to be waiting for.
    index: u64,
}

/// A peer's batch that is in progress on this node.
pub(crate) struct ForwardedBatch {
    awaited: Arc<CommitWaiters>,
    peer: NodeId,
}

impl CommitWaiters {
    /// Marks a batch from `peer` as in progress until the returned guard is dropped.
    pub(crate) fn batch(self: &Arc<Self>, peer: NodeId) -> ForwardedBatch {
        self.change(peer, |waiting| waiting.batches += 1);
        ForwardedBatch { awaited: Arc::clone(self), peer }
    }

    /// Records that `peer` is waiting for the entry at `index`.
    pub(crate) fn entry(&self, peer: NodeId, index: u64) {
        self.change(peer, |waiting| waiting.index = waiting.index.max(index));
    }

    /// Returns as soon as `peer` is, or may be, waiting for a commit beyond `told`.
    pub(crate) async fn beyond(&self, peer: NodeId, told: u64) {
        loop {
            let changed = self.changed.notified();
            let waits = |waiting: &WaitingFollower| waiting.batches > 0 || waiting.index > told;
            if self.peers.lock().get(&peer).is_some_and(waits) {
                return;
            }
            changed.await;
        }
    }

    fn change(&self, peer: NodeId, change: impl FnOnce(&mut WaitingFollower)) {
        change(self.peers.lock().entry(peer).or_default());
        self.changed.notify_waiters();
    }
}

impl ForwardedBatch {
    /// Records that the batch was applied on this node, at `index`.
    pub(crate) fn applied(&self, index: u64) {
        self.awaited.entry(self.peer, index);
    }
}

impl Drop for ForwardedBatch {
    fn drop(&mut self) {
        // This only reduces what the peer is waiting for, so no notification is needed.
        if let Some(waiting) = self.awaited.peers.lock().get_mut(&self.peer) {
            waiting.batches -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures::FutureExt;
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_peer_awaits_a_commit_after_forwarding_a_batch_or_requesting_a_read() {
        let reader = NodeId(1);
        let sender = NodeId(2);
        let idle = NodeId(3);
        let awaited = Arc::new(CommitWaiters::default());
        let waits = |peer, told| awaited.beyond(peer, told).now_or_never().is_some();
        assert!(!waits(reader, 0) && !waits(sender, 0));

        awaited.entry(reader, 7);
        awaited.entry(reader, 5);
        assert!(waits(reader, 6) && !waits(reader, 7));

        let batch = awaited.batch(sender);
        assert!(waits(sender, 100), "its entry is not known yet");
        batch.applied(101);
        drop(batch);
        assert!(waits(sender, 100) && !waits(sender, 101) && !waits(idle, 0));

        // The wait has already begun when the entry becomes known.
        let later = timeout(Duration::from_secs(1), awaited.beyond(reader, 7));
        let (woken, ()) = tokio::join!(later, async { awaited.entry(reader, 8) });
        woken.unwrap();
    }
}

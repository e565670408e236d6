//! Decides when a snapshot is due: after a certain number of entries or bytes since the last one.
//!
//! A large state is written less often. The cost of a snapshot is proportional to the size of the state, so the next one waits until the
//! log has written as many bytes. This at most doubles the bytes written, and bounds the replay after a restart by the snapshot's size.
//!
//! While the log is growing fast, the CPUs are busy and a queue that is full now may drain soon. The snapshot is then delayed for a while,
//! or until the log is several times its usual length.
//!
//! Snapshots can also be requested explicitly: after the state was replaced, and to retry one that failed.

use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use crate::config::Config;
use crate::disk::BLOCK_BYTES;
use crate::state_machine::PublishedState;
use crate::types::Raft;

/// The log writes a whole block for a sync, so small entries cost more than their length, and take longer to replay. From this multiple of
/// the usual number of entries on, each counts as a block.
const BLOCKS_FACTOR: u64 = 10;
/// Once the log reaches this multiple of its usual length, the snapshot is no longer delayed, however fast the log grows.
const HURRY_FACTOR: u64 = 4;

/// Raft drops a snapshot request while it considers another snapshot unfinished. The request is repeated after this pause.
const ORDER_PAUSE: Duration = Duration::from_millis(100);

/// Entries and bytes applied, and time elapsed, since the last snapshot or since the start.
#[derive(Clone, Copy)]
struct SinceSnapshot {
    entries: u64,
    bytes: u64,
    time: Duration,
}

/// Ends when Raft has stopped, or is cancelled by its owner.
pub(crate) async fn snapshot_when_due(raft: &Raft, published: &PublishedState, config: &Config) {
    let mut last = Instant::now();
    loop {
        moved(published).await;
        let (entries, bytes) = published.log_since_snapshot();
        let since = SinceSnapshot { entries, bytes, time: last.elapsed() };
        let is_ordered = published.snapshot_ordered().is_some_and(|from| from <= Instant::now());
        let is_wanted = match published.failed_snapshot() {
            // A restarted node first replays the log up to the index of the failed snapshot. The retry pause applies even if the log is
            // long.
            Some(failure) => is_ordered && published.view().index >= failure.index,
            None => is_ordered || is_due(since, published.snapshot_bytes(), config),
        };
        if is_wanted && !published.is_writing_snapshot() {
            last = Instant::now();
            if raft.trigger().snapshot().await.is_err() {
                return;
            }
        }
    }
}

/// Waits until an entry has been applied or a requested snapshot may start.
async fn moved(published: &PublishedState) {
    let applied = published.applied.notified();
    match published.snapshot_ordered() {
        None => applied.await,
        Some(from) => drop(timeout_at(from.max(Instant::now() + ORDER_PAUSE), applied).await),
    }
}

fn is_due(since: SinceSnapshot, snapshot_bytes: u64, config: &Config) -> bool {
    let counts_blocks = since.entries >= config.snapshot_entries * BLOCKS_FACTOR;
    let block_bytes = if counts_blocks { since.entries * BLOCK_BYTES as u64 } else { 0 };
    let has_paid = since.bytes.max(block_bytes) >= snapshot_bytes;
    let is_long =
        |factor| since.entries >= config.snapshot_entries * factor || since.bytes >= config.snapshot_bytes * factor;
    has_paid && is_long(1) && (since.time >= config.snapshot_pause || is_long(HURRY_FACTOR))
}

#[cfg(test)]
mod tests {
    use flotilla_model::NodeId;

    use super::*;

    #[test]
    fn large_states_are_written_less_often() {
        let config = Config::new(NodeId(1));
        let entries = config.snapshot_entries;
        let bytes = config.snapshot_bytes;
        let time = config.snapshot_pause;
        for (since, snapshot_bytes, expected) in [
            ((0, 0), 0, false),
            ((entries, 0), 0, true),
            ((0, bytes), 0, true),
            ((entries - 1, bytes - 1), 0, false),
            ((0, bytes), bytes * 10, false),
            ((0, bytes * 10), bytes * 10, true),
            ((entries, 1000), 2000, false),
            ((entries * 10, 1000), 2000, true),
            ((entries * 10, bytes), 11 << 30, false),
            (((11 << 18) - 1, bytes), 11 << 30, false),
            ((11 << 18, bytes), 11 << 30, true),
        ] {
            let due = is_due(SinceSnapshot { entries: since.0, bytes: since.1, time }, snapshot_bytes, &config);
            assert_eq!(due, expected, "{since:?} {snapshot_bytes}");
        }
    }

    #[test]
    fn the_snapshot_is_delayed_while_the_log_grows_fast() {
        let config = Config::new(NodeId(1));
        let entries = config.snapshot_entries;
        let bytes = config.snapshot_bytes;
        let pause = config.snapshot_pause;
        for (since, time, expected) in [
            ((0, bytes), pause / 2, false),
            ((entries, 0), pause / 2, false),
            ((0, bytes), pause, true),
            ((entries, 0), pause, true),
            ((0, bytes * HURRY_FACTOR), pause / 2, true),
            ((entries * HURRY_FACTOR, 0), pause / 2, true),
            ((0, bytes - 1), pause * 100, false),
        ] {
            let due = is_due(SinceSnapshot { entries: since.0, bytes: since.1, time }, 0, &config);
            assert_eq!(due, expected, "{since:?} {time:?}");
        }
    }
}

//! Writes the small files that the log carries to this node's disk. Many files share one sync and are reported in one command.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use flotilla_consensus::Consensus;
use flotilla_files::{BlobDigest, ByteRange, ReadRequest, collect};
use flotilla_model::{BlobId, CarriedContent, Command, ContentsWritten, NodeId, Payload, State, contents};
use futures::{StreamExt, stream};
use tokio::sync::Semaphore;
use tokio::time::{Instant, MissedTickBehavior};

use super::layout::Layout;
use super::{Replication, layout_of};

/// How often a node checks whether a round is due.
const INTERVAL: Duration = Duration::from_millis(250);
/// While files keep arriving, a round waits this long, or until the state holds this much. Each round costs a log entry, but snapshots
/// grow with the files that wait.
const GATHERING_MAX: Duration = Duration::from_secs(2);
const GATHERED_BYTES_MAX: u64 = 4 << 20;
/// Pause after a failure, such as a full disk.
const PAUSE: Duration = Duration::from_secs(2);
/// The limits on the files per round and on concurrent writes.
const ROUND_MAX: usize = 8192;
const WRITES_MAX: usize = 1024;
/// Each read takes a thread if the bytes have left the memory for the log or a snapshot.
const READS_MAX: usize = 4;

/// Returns a function that finds the bytes of a carried blob in the latest state.
pub(crate) fn carried(consensus: Consensus) -> Arc<dyn Fn(BlobId) -> Option<Payload> + Send + Sync> {
    Arc::new(move |blob| consensus.view().state.contents.carried().get(&blob).map(|content| content.bytes.clone()))
}

/// Whether this node has to write or report a carried blob.
fn is_due(state: &State, node: NodeId, layout: &Layout, blob: BlobId, content: &CarriedContent) -> bool {
    let Some(record) = state.contents.get(&blob) else { return false };
    if content.awaited.contains(&node) {
        return true;
    }
    let has_written = record.holders.contains(&node);
    if contents::is_written_enough(state, blob) {
        // `Files.replicas` was lowered after the last report. Another report lets the contents leave the state.
        return has_written;
    }
    // Other nodes write the copies of holders that are down or step aside. They do not wait for a lost zone, because the state would grow
    // meanwhile.
    let is_stuck = |holder: &NodeId| content.awaited.contains(holder) && state.steps_aside(*holder);
    let counts = |holder: &NodeId| layout.is_present(*holder) && !is_stuck(holder);
    let holders: Vec<NodeId> = record.holders.iter().copied().filter(counts).collect();
    !has_written && layout.need_of(node, blob, &holders).is_some()
}

/// Decides when the files that have gathered in the state are written.
struct Gathering {
    since: Instant,
    newest: Option<BlobId>,
}

impl Gathering {
    /// `newest` is the highest id of a carried blob.
    fn ends(&mut self, newest: Option<BlobId>, carried_bytes: u64, now: Instant) -> bool {
        let is_growing = newest > self.newest;
        let ends = !is_growing || carried_bytes >= GATHERED_BYTES_MAX || now >= self.since + GATHERING_MAX;
        self.newest = self.newest.max(newest);
        if ends {
            self.since = now;
        }
        ends
    }
}

impl Replication {
    /// Runs until the node aborts it.
    pub(crate) async fn keep_writing(&self) {
        let mut round = tokio::time::interval(INTERVAL);
        round.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut gathering = Gathering { since: Instant::now(), newest: None };
        loop {
            let now = round.tick().await;
            let is_due = {
                let contents = &self.consensus.view().state.contents;
                let newest = contents.carried().iter().next_back().map(|(blob, _)| *blob);
                gathering.ends(newest, contents.carried_bytes(), now)
            };
            if is_due && !self.write_carried().await {
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    /// Returns false after any failure.
    pub(super) async fn write_carried(&self) -> bool {
        let _writing = self.counters.writing.lock().await;
        let view = self.consensus.view();
        let state = &view.state;
        if state.contents.carried().is_empty() {
            return true;
        }
        let layout = layout_of(state);
        let mut due = Vec::new();
        for (blob, content) in state.contents.carried().iter() {
            tokio::task::consume_budget().await;
            if is_due(state, self.node, &layout, *blob, content) {
                due.push(*blob);
            }
            if due.len() == ROUND_MAX {
                break;
            }
        }
        let reads = Semaphore::new(READS_MAX);
        let writes = due.into_iter().map(|blob| self.try_to_write(Arc::clone(state), blob, &reads));
        let outcomes: Vec<Result<BlobId, BlobId>> = stream::iter(writes).buffer_unordered(WRITES_MAX).collect().await;
        // A file that was replaced meanwhile is no failure.
        let is_carried = |blob| self.consensus.view().state.contents.carried().contains(&blob);
        let failed = outcomes.iter().filter(|outcome| outcome.is_err_and(is_carried)).count();
        if failed > 0 {
            tracing::warn!(failed, "small files cannot be written to this disk; they stay in the log");
        }
        let contents: Vec<BlobId> = outcomes.into_iter().flatten().collect();
        if contents.is_empty() {
            return failed == 0;
        }
        let written = self.consensus.propose(Command::Contents(ContentsWritten { node: self.node, contents })).await;
        if let Err(error) = &written {
            tracing::debug!(%error, "the small files on this disk are not recorded yet");
        }
        failed == 0 && written.is_ok()
    }

    /// Returns the id if the blob is now on disk.
    async fn try_to_write(&self, state: Arc<State>, blob: BlobId, reads: &Semaphore) -> Result<BlobId, BlobId> {
        let written = self.write(&state, blob, reads).await;
        written
            .inspect_err(
                |reason| tracing::debug!(%blob, reason = reason.to_string(), "a small file is not on this disk yet"),
            )
            .map(|()| blob)
            .map_err(|_| blob)
    }

    async fn write(&self, state: &State, blob: BlobId, reads: &Semaphore) -> Result<()> {
        let store = self.files.store();
        let Some(record) = state.contents.get(&blob) else { return Ok(()) };
        let digest = BlobDigest::of(record);
        let holders = record.holders.clone();
        if store.is_damaged(blob) {
            self.files.repair(blob, digest, &holders).await?;
            return Ok(());
        }
        if store.contains(blob) {
            return Ok(());
        }
        // If the bytes cannot be read from this node's log, a holder may have them.
        let request = ReadRequest { blob, digest, range: ByteRange::ALL, holders };
        let permit = reads.acquire().await?;
        let download = self.files.read(request).await?;
        drop(permit);
        let bytes = collect(download.chunks, digest.length as usize).await?;
        store.put(blob, digest, bytes).await?;
        // If the file was deleted during the write, no later state lists it, and an erasure would mistake the copy for an upload.
        store.confirm_blob(blob);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_gather_while_more_arrive_for_two_seconds_or_up_to_a_size() {
        // Each letter is one check: `n` finds a new file, `l` also finds many bytes, and `-` finds nothing new.
        for (checks, expected) in [
            ("nnnnnnnnnnnnnnnn", ".......W.......W"),
            ("n--n-", ".WW.W"),
            ("nlln", ".WW."),
            ("---------n", "WWWWWWWWW."),
        ] {
            let mut now = Instant::now();
            let mut newest = None;
            let mut gathering = Gathering { since: now, newest };
            let round = |(number, check): (usize, char)| {
                now += INTERVAL;
                newest = if check == '-' { newest } else { Some(BlobId(number as u128)) };
                let bytes = if check == 'l' { GATHERED_BYTES_MAX } else { 4096 };
                if gathering.ends(newest, bytes, now) { 'W' } else { '.' }
            };
            assert_eq!(checks.chars().enumerate().map(round).collect::<String>(), expected, "{checks}");
        }
    }
}

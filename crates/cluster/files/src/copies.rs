//! The last stage of an upload: waits until enough nodes have confirmed their copy. A spare node gets a copy when another node fails or is
//! slow to answer, so that a stalled node does not delay every upload until it is declared lost.
//!
//! In a cluster that spans zones, `spares` chooses the spare nodes from the latest state.

use flotilla_model::{BlobId, NodeId, Rejection, State, TooFewZones, contents, members};
use futures::{StreamExt, future::FutureExt, stream, stream::FuturesUnordered};
use tokio::time::{Instant, sleep, sleep_until};

use crate::spares::{CopyProgress, NextCopy, would_help};
use crate::zones::CHECK_INTERVAL;
use crate::{
    BlobDigest, ByteRange, ChunkStream, Counters, Files, ReadRequest, ReplicaError, Seal, StoredBlob, StreamError,
    UploadError, fan_out::Confirmation,
};

pub(crate) struct Copies<'a> {
    files: &'a Files,
    blob: BlobId,
    digest: BlobDigest,
    /// Nodes that were sent the bytes and have not responded yet.
    open: Vec<NodeId>,
    confirmations: FuturesUnordered<Confirmation>,
    /// Nodes that hold the blob.
    good: Vec<NodeId>,
    /// Nodes that answered, but did not store the blob.
    refused: Vec<NodeId>,
}

impl<'a> Copies<'a> {
    pub(crate) fn new(
        files: &'a Files,
        blob: BlobId,
        digest: BlobDigest,
        good: Vec<NodeId>,
        open: Vec<NodeId>,
        confirmations: Vec<Confirmation>,
    ) -> Self {
        let confirmations = confirmations.into_iter().collect();
        Self { files, blob, digest, open, confirmations, good, refused: Vec::new() }
    }

    /// Returns the nodes that hold the blob, starting with this one if it has a copy. If they are too few, the blob is removed from all of them.
    pub(crate) async fn settle(mut self, spare: Vec<NodeId>, wanted: usize) -> Result<Vec<NodeId>, UploadError> {
        let has_zones = self.files.state_with_zones().is_some();
        let settled = if has_zones { self.reach_zones().await } else { self.reach_count(spare, wanted).await };
        // Stop waiting for the remaining nodes, and remove anything they have stored in the meantime.
        self.confirmations.clear();
        self.files.remove_everywhere(self.blob, self.open);
        if let Err(error) = settled {
            self.files.remove(self.blob, &self.good).await?;
            return Err(error);
        }
        Ok(self.good)
    }

    async fn reach_count(&mut self, spare: Vec<NodeId>, wanted: usize) -> Result<(), UploadError> {
        let mut spare = spare.into_iter();
        let mut patience_ends = Instant::now() + self.files.config.replica_patience;
        while self.good.len() < wanted {
            // Without a copy on this node, a spare must wait for the first confirmed one.
            let has_source = !self.good.is_empty();
            while has_source
                && self.good.len() + self.open.len() < wanted
                && let Some(node) = spare.next()
            {
                self.send_again(node);
            }
            tokio::select! {
                Some((node, result)) = self.confirmations.next() => self.enter(node, result),
                () = sleep_until(patience_ends), if has_source && spare.len() > 0 => {
                    if let Some(node) = spare.next() {
                        tracing::info!(slow = ?self.open, spare = %node, blob = %self.blob, "sending a copy to a spare node");
                        self.send_again(node);
                    }
                    patience_ends = Instant::now() + self.files.config.replica_patience;
                }
                else => return Err(UploadError::TooFewNodes { wanted, reached: self.good.len() }),
            }
        }
        Ok(())
    }

    /// Makes copies until the log would record them. A node that may have had the whole blob is not sent it again, because the removal of its first
    /// copy may arrive late.
    async fn reach_zones(&mut self) -> Result<(), UploadError> {
        let files = self.files;
        let started = Instant::now();
        let mut sent: Vec<(NodeId, Instant)> = self.open.iter().map(|node| (*node, started)).collect();
        let mut last_contact = started;
        loop {
            let Some(state) = (files.config.state)() else { return Err(UploadError::TooFewZones) };
            // Copies behind a cut do not count, because they would only end with their own, much longer timeout.
            if self.open.iter().any(|node| files.reaches(*node)) {
                last_contact = Instant::now();
            }
            let is_over = last_contact.elapsed() >= files.config.zone_patience;
            match self.next_copy(&state, &sent) {
                NextCopy::Complete => return Ok(()),
                NextCopy::SendTo(node) => {
                    tracing::info!(slow = ?self.open, spare = %node, blob = %self.blob, "sending a copy to a spare node");
                    sent.push((node, Instant::now()));
                    self.send_again(node);
                    continue;
                }
                NextCopy::Wait if !is_over => drop(state),
                NextCopy::Wait | NextCopy::Impossible => return Err(self.shortage(&state)),
            }
            tokio::select! {
                Some((node, result)) = self.confirmations.next() => {
                    self.enter(node, result);
                    if files.reaches(node) {
                        last_contact = Instant::now();
                    }
                }
                () = sleep(CHECK_INTERVAL) => {}
            }
        }
    }

    fn next_copy(&self, state: &State, sent: &[(NodeId, Instant)]) -> NextCopy {
        if self.good.is_empty() {
            return if self.open.is_empty() { NextCopy::Impossible } else { NextCopy::Wait };
        }
        let files = self.files;
        let is_expected = |(node, since): &&(NodeId, Instant)| {
            let is_running = files.reaches(*node) && !files.is_lost(*node);
            self.open.contains(node) && since.elapsed() < files.config.replica_patience && is_running
        };
        let expected: Vec<NodeId> = sent.iter().filter(is_expected).map(|(node, _)| *node).collect();
        let blob = self.blob;
        let node = files.node;
        let progress = CopyProgress { blob, node, good: &self.good, expected: &expected, refused: &self.refused };
        progress.next(state, |spare| files.reaches(spare) && sent.iter().all(|(tried, _)| *tried != spare))
    }

    fn shortage(&self, state: &State) -> UploadError {
        match state.check_copies(&self.good) {
            Err(Rejection::Contents(TooFewZones { .. }))
                if members::running_zones(state).len() < contents::needed_zones(state) =>
            {
                UploadError::ZoneDown
            }
            Err(Rejection::Contents(TooFewZones { .. })) => UploadError::TooFewZones,
            _ => UploadError::TooFewNodes { wanted: state.needed_replicas(), reached: self.good.len() },
        }
    }

    /// Records a node's response.
    fn enter(&mut self, node: NodeId, result: Result<BlobDigest, ReplicaError>) {
        self.open.retain(|open| *open != node);
        match result.and_then(|copy| if copy == self.digest { Ok(()) } else { Err(ReplicaError::Mismatch) }) {
            Ok(()) => self.good.push(node),
            Err(error) => {
                tracing::warn!(%node, blob = %self.blob, %error, "a node did not store its copy");
                if matches!(error, ReplicaError::Refused(_) | ReplicaError::Mismatch) {
                    self.refused.push(node);
                }
                Counters::add(&self.files.store.counters().replica_failures, 1);
                self.files.remove_everywhere(self.blob, vec![node]);
            }
        }
    }

    /// Sends the finished blob to another node.
    fn send_again(&mut self, node: NodeId) {
        Counters::add(&self.files.store.counters().replica_replays, 1);
        self.open.push(node);
        let files = self.files.clone();
        let blob = self.blob;
        let digest = self.digest;
        let holders = self.good.clone();
        let sending = async move {
            let sent =
                async { send_copy(&files, blob, digest, read_copy(&files, blob, digest, holders).await?, node).await };
            match sent.await {
                Ok(confirmation) => confirmation.await,
                Err(error) => (node, Err(ReplicaError::Unreachable(error.to_string()))),
            }
        };
        self.confirmations.push(sending.boxed());
    }
}

/// Copies a finished upload to further nodes, until it has the copies and zones that `state` requires.
pub(crate) async fn add_copies(files: &Files, state: &State, blob: BlobId, stored: &mut StoredBlob) {
    let digest = stored.stored_digest();
    let gathered = stored.gathered.take();
    // The log may not stand for more copies than were planned, so a small upload now needs all of them on disk.
    if let Some(bytes) = &gathered {
        stored.nodes.clear();
        if !state.steps_aside(files.node) && files.store.put(blob, digest, bytes.clone()).await.is_ok() {
            stored.nodes.push(files.node);
        }
    }
    for node in state.copy_candidates(files.node, blob) {
        if !would_help(state, &stored.nodes, node) {
            continue;
        }
        let holders = stored.nodes.clone();
        let sent = async {
            let chunks = match gathered.clone() {
                Some(bytes) => stream::iter([Ok(bytes)]).boxed(),
                None => read_copy(files, blob, digest, holders).await?,
            };
            let (_, confirmed) = send_copy(files, blob, digest, chunks, node).await?.await;
            if confirmed? == digest { Ok(()) } else { Err(StreamError::from(ReplicaError::Mismatch)) }
        };
        match sent.await {
            Ok(()) => stored.nodes.push(node),
            Err(error) => tracing::debug!(%blob, %node, %error, "cannot make an additional copy"),
        }
    }
}

/// Reads the blob from the local disk, or else from a holder.
async fn read_copy(
    files: &Files,
    blob: BlobId,
    digest: BlobDigest,
    holders: Vec<NodeId>,
) -> Result<ChunkStream, StreamError> {
    let download = files.read(ReadRequest { blob, digest, range: ByteRange::ALL, holders }).await;
    Ok(download.map_err(|error| StreamError::Aborted(error.to_string()))?.chunks)
}

async fn send_copy(
    files: &Files,
    blob: BlobId,
    digest: BlobDigest,
    mut chunks: ChunkStream,
    node: NodeId,
) -> Result<Confirmation, StreamError> {
    let mut fan_out = files.fan_out(blob, Some(digest.length), &[node]);
    let mut checksum = crc32fast::Hasher::new();
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk?;
        checksum.update(&chunk);
        fan_out.send(&chunk).await;
        if fan_out.alive() == 0 {
            break;
        }
    }
    let seal = Seal { digest, checksum: checksum.finalize() };
    fan_out.end(seal).await.pop().ok_or_else(|| StreamError::Aborted("no node can store the file".into()))
}

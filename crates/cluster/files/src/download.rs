//! Reads a range of a blob from any source that has it, and switches to another source if one fails midway.

use std::{collections::VecDeque, ops::Range, time::Duration};

use bytes::Bytes;
use flotilla_model::{BlobId, NodeId, Payload};
use futures::{StreamExt, stream};
use tokio::time::timeout;

use crate::{
    BlobDigest, ByteRange, ChunkStream, Counters, Files, ReadError, ReplicaError, StreamError, stream::Hasher,
};

#[derive(Clone, Debug)]
pub struct ReadRequest {
    pub blob: BlobId,
    /// The checksum and length recorded in the state.
    pub digest: BlobDigest,
    pub range: ByteRange,
    /// Nodes that hold the blob, best first.
    pub holders: Vec<NodeId>,
}

/// A download in progress.
pub struct Download {
    pub length: u64,
    pub chunks: ChunkStream,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Origin {
    Local,
    Node(NodeId),
    ObjectStore,
}

struct State {
    files: Files,
    blob: BlobId,
    digest: BlobDigest,
    range: Range<u64>,
    position: u64,
    untried: VecDeque<Origin>,
    /// The holders that have been among the sources.
    holders: Vec<NodeId>,
    current: ChunkStream,
    origin: Origin,
    /// The offset at which the current source started.
    begun_at: u64,
    /// Set if the whole blob comes from other nodes. The blob is then verified before its last bytes are returned.
    hasher: Option<Hasher>,
    ended: bool,
}

/// The verification of bytes that come from other nodes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Checks {
    /// A whole blob is compared with its checksum.
    Here,
    /// The caller decrypts or hashes them, and has found the first `skipped` sources damaged.
    ByCaller { skipped: usize },
}

/// `in_log` has the blob's bytes if the reader's own state carries them.
pub(crate) async fn read(
    files: &Files,
    request: ReadRequest,
    checks: Checks,
    in_log: Option<Payload>,
) -> Result<Download, ReadError> {
    let length = request.digest.length;
    let range = request.range.within(length).ok_or(ReadError::InvalidRange { length })?;
    let skipped = if let Checks::ByCaller { skipped } = checks { skipped } else { 0 };
    if skipped == 0
        && !files.store.contains(request.blob)
        && let Some(bytes) = (files.config.carried)(request.blob).or(in_log)
        && let Some(download) = carried(request.blob, bytes, range.clone()).await
    {
        return Ok(download);
    }
    let mut untried: VecDeque<Origin> = VecDeque::new();
    if files.store.contains(request.blob) {
        untried.push_back(Origin::Local);
    }
    let mut holders = request.holders;
    untried.extend(holders.iter().filter(|node| **node != files.node).map(|node| Origin::Node(*node)));
    add_new_holders(files, request.blob, &mut holders, &mut untried);
    if files.config.objects.as_ref().is_some_and(|objects| objects.has(request.blob)) {
        untried.push_back(Origin::ObjectStore);
    }
    let tried = untried.len();
    untried.drain(..skipped.min(tried));
    let Some((current, origin)) = open_next(files, request.blob, range.clone(), &mut untried).await else {
        return Err(ReadError::NoHolder { tried });
    };
    let whole = range == (0..length);
    let state = State {
        files: files.clone(),
        blob: request.blob,
        digest: request.digest,
        position: range.start,
        untried,
        holders,
        current,
        origin,
        begun_at: range.start,
        hasher: (whole && checks == Checks::Here && origin != Origin::Local).then(|| Hasher::verifying(request.digest)),
        ended: range.is_empty(),
        range: range.clone(),
    };
    Ok(Download { length: range.end - range.start, chunks: Box::pin(stream::unfold(state, next_chunk)) })
}

/// Rebalancing may have moved the copies since the reader looked them up. For a backup, that can be hours ago.
fn add_new_holders(files: &Files, blob: BlobId, known: &mut Vec<NodeId>, untried: &mut VecDeque<Origin>) {
    let Some(state) = (files.config.state)() else { return };
    for node in state.contents.get(&blob).map_or(&[][..], |row| &row.holders) {
        if !known.contains(node) {
            known.push(*node);
            let origin = if *node == files.node { Origin::Local } else { Origin::Node(*node) };
            if !untried.contains(&origin) {
                untried.push_back(origin);
            }
        }
    }
}

/// Reads a range of contents that are carried in the log.
async fn carried(blob: BlobId, bytes: Payload, range: Range<u64>) -> Option<Download> {
    let read = if bytes.is_in_memory() {
        bytes.read()
    } else {
        tokio::task::spawn_blocking(move || bytes.read()).await.unwrap_or_else(|error| Err(error.into()))
    };
    let bytes = match read {
        Ok(bytes) => bytes,
        Err(error) => {
            tracing::warn!(%blob, %error, "cannot read contents carried in the log; a holder may have them");
            return None;
        }
    };
    let part = bytes.slice(range.start as usize..range.end as usize);
    let chunks = stream::iter((!part.is_empty()).then_some(Ok(part)));
    Some(Download { length: range.end - range.start, chunks: Box::pin(chunks) })
}

async fn next_chunk(mut state: State) -> Option<(Result<Bytes, StreamError>, State)> {
    if state.ended {
        return None;
    }
    let result = state.advance().await;
    state.ended = result.is_err() || state.position == state.range.end;
    Some((result, state))
}

impl State {
    async fn advance(&mut self) -> Result<Bytes, StreamError> {
        loop {
            let limit = if self.origin == Origin::ObjectStore {
                Duration::MAX
            } else {
                self.files.config.replica_stall_timeout
            };
            let next = tokio::select! {
                biased;
                next = timeout(limit, self.current.next()) => next,
                error = until_cut_off(&self.files, self.origin, &self.untried) => Ok(Some(Err(error))),
            };
            let error = match next {
                Ok(Some(Ok(chunk))) if chunk.is_empty() => continue,
                Ok(Some(Ok(chunk))) => return self.take(chunk),
                Ok(Some(Err(error))) => error,
                Ok(None) => StreamError::Aborted("it ended before the last byte".into()),
                Err(_) => ReplicaError::Stalled.into(),
            };
            tracing::warn!(blob = %self.blob, %error, position = self.position, "a source failed in the middle of a download");
            // A source that has already delivered bytes may be tried again, because sources disconnect readers that pause for too long.
            if self.position > self.begun_at {
                self.untried.push_back(self.origin);
            }
            add_new_holders(&self.files, self.blob, &mut self.holders, &mut self.untried);
            let rest = self.position..self.range.end;
            let Some((next, origin)) = open_next(&self.files, self.blob, rest, &mut self.untried).await else {
                return Err(error);
            };
            Counters::add(&self.files.store.counters().read_failovers, 1);
            self.current = next;
            self.origin = origin;
            self.begun_at = self.position;
        }
    }

    fn take(&mut self, mut chunk: Bytes) -> Result<Bytes, StreamError> {
        let rest = self.range.end - self.position;
        chunk.truncate(usize::try_from(rest).unwrap_or(usize::MAX).min(chunk.len()));
        self.position += chunk.len() as u64;
        if let Some(hasher) = &mut self.hasher {
            hasher.update(&chunk);
        }
        if self.position == self.range.end
            && let Some(hasher) = self.hasher.take()
            && hasher.finish() != self.digest
        {
            Counters::add(&self.files.store.counters().corrupt_found, 1);
            return Err(StreamError::Damaged { blob: self.blob });
        }
        Ok(chunk)
    }
}

async fn open_next(
    files: &Files,
    blob: BlobId,
    range: Range<u64>,
    untried: &mut VecDeque<Origin>,
) -> Option<(ChunkStream, Origin)> {
    while let Some(origin) = untried.pop_front() {
        let opened = tokio::select! {
            biased;
            opened = open(files, blob, range.clone(), origin) => opened,
            error = until_cut_off(files, origin, untried) => Err(error),
        };
        match opened {
            Ok(chunks) => return Some((chunks, origin)),
            Err(error) => tracing::warn!(%blob, ?origin, %error, "a source could not serve a blob"),
        }
    }
    None
}

/// Ends when the source is a node that is gone, and another source is not.
async fn until_cut_off(files: &Files, origin: Origin, untried: &VecDeque<Origin>) -> StreamError {
    let is_gone = |origin: Origin| matches!(origin, Origin::Node(node) if !files.reaches(node) || files.is_lost(node));
    files.until_given_up(|| is_gone(origin) && !untried.iter().copied().all(is_gone)).await;
    ReplicaError::Unreachable("its link is down".into()).into()
}

async fn open(files: &Files, blob: BlobId, range: Range<u64>, origin: Origin) -> Result<ChunkStream, StreamError> {
    match origin {
        Origin::Local => Ok(files.store.reader(blob).await?.stream(ByteRange::new(range))?),
        Origin::ObjectStore => files.config.objects.as_ref().ok_or(ReplicaError::Stalled)?.get(blob, range).await,
        Origin::Node(node) => {
            let opening = files.replicator.get(node, blob, ByteRange::new(range));
            Ok(timeout(files.config.replica_stall_timeout, opening).await.map_err(|_| ReplicaError::Stalled)??)
        }
    }
}

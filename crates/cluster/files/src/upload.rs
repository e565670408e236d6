//! Streams an upload to the local disk and to other nodes at the same time. It is complete when enough nodes have synced identical bytes.
//!
//! A small upload stays in memory instead, if the log is synced on as many nodes as the upload needs copies: the command that records the
//! file then carries its bytes to all nodes.

use std::mem;

use bytes::Bytes;
use flotilla_cipher::stored_length;
use flotilla_model::{BlobHash, BlobId, Ciphertext, HashAlgorithm, NodeId, Sha256, contents};
use futures::{Stream, StreamExt};

use crate::{
    BlobDigest, Counters, Encryption, Files, StoreError, StoredBlob, UploadError,
    buffer::SMALLEST_BUFFER,
    chunker::{Chunker, ticks},
    copies::Copies,
    encryption::Sealer,
    fan_out::FanOut,
    own_copy::{OwnCopy, OwnCopyNeed},
};

#[derive(Clone, Debug)]
pub struct UploadRequest {
    pub blob: BlobId,
    /// The length, if the client announced it. Any other length is an error.
    pub length: Option<u64>,
    /// The checksum, if the client announced it.
    pub sha256: Option<Sha256>,
    /// The maximum size of the upload.
    pub limit_bytes: u64,
    /// Nodes that must hold the blob, this one included. If this one cannot, another takes its place.
    pub replicas: usize,
    /// Other nodes that may hold the blob, best first. Surplus candidates replace nodes that fail.
    pub candidates: Vec<NodeId>,
    /// Uploads up to this length stay in memory. Values above [`GATHERED_MAX`] have no further effect.
    pub gathered_max: usize,
}

/// The shortest length of the first chunk of an upload.
pub const GATHERED_MAX: usize = SMALLEST_BUFFER;

impl UploadRequest {
    pub(crate) fn check_limit(&self, length: u64) -> Result<(), UploadError> {
        if length > self.limit_bytes { Err(UploadError::TooLarge { limit_bytes: self.limit_bytes }) } else { Ok(()) }
    }

    pub(crate) fn check_length(&self, actual: u64) -> Result<(), UploadError> {
        match self.length {
            Some(announced) if announced != actual => Err(UploadError::WrongLength { announced, actual }),
            _ => Ok(()),
        }
    }

    pub(crate) fn check_sha256(&self, actual: BlobDigest) -> Result<(), UploadError> {
        match self.sha256 {
            Some(announced) if actual.hash != announced.into() => Err(UploadError::WrongChecksum { actual }),
            _ => Ok(()),
        }
    }

    /// The request for the ciphertext. The limit and the checksum apply to the clear bytes.
    fn encrypted(&self) -> Self {
        let gathered_max = if self.gathered_max == 0 { 0 } else { stored_length(self.gathered_max as u64) as usize };
        let (length, gathered_max) = (self.length.map(stored_length), gathered_max.min(GATHERED_MAX));
        Self { length, sha256: None, limit_bytes: u64::MAX, gathered_max, ..self.clone() }
    }
}

pub(crate) async fn upload(
    files: &Files,
    request: UploadRequest,
    source: impl Stream<Item = Result<Bytes, UploadError>>,
) -> Result<StoredBlob, UploadError> {
    request.check_limit(request.length.unwrap_or(0))?;
    let source = std::pin::pin!(source);
    let buffers = files.store.buffers().clone();
    let Some(key) = files.config.keyring.current()? else {
        let _counted = files.config.keyring.count_clear_upload();
        let Written { digest, nodes, gathered } =
            store(files, &request, Chunker::new(buffers), HashAlgorithm::Sha256, source).await?;
        return Ok(StoredBlob { gathered, ..StoredBlob::plain(Sha256(digest.hash.0), digest.length, nodes) });
    };
    let mut sealer = Sealer::new(files, &request, &key)?;
    let chunker = Chunker::for_ciphertext(buffers);
    // Boxed, so that the future of an upload is not twice as large.
    let Written { digest, nodes, gathered } =
        Box::pin(store(files, &request.encrypted(), chunker, HashAlgorithm::Blake3, sealer.seal(source))).await?;
    let clear = sealer.digest().ok_or(StoreError::Closed)?;
    let ciphertext = Ciphertext { key: key.number(), length: digest.length, hash: digest.hash };
    let encryption = Some(Encryption { ciphertext, _key: key });
    Ok(StoredBlob { sha256: Sha256(clear.hash.0), length: clear.length, nodes, gathered, encryption })
}

/// The stored bytes of an upload. The fields are as in [`StoredBlob`].
struct Written {
    digest: BlobDigest,
    nodes: Vec<NodeId>,
    gathered: Option<Bytes>,
}

async fn store(
    files: &Files,
    request: &UploadRequest,
    chunker: Chunker,
    algorithm: HashAlgorithm,
    source: impl Stream<Item = Result<Bytes, UploadError>>,
) -> Result<Written, UploadError> {
    let mut candidates = candidates_of(files, request);
    let wanted = request.replicas.max(1);
    if candidates.len() + 1 < wanted {
        return Err(UploadError::TooFewNodes { wanted, reached: candidates.len() + 1 });
    }
    let (copies, need) = weigh_own_copy(files, wanted, &candidates);
    let own = OwnCopy::start(files, request, need, algorithm)?;
    let spare = candidates.split_off(if own.is_kept() { wanted - 1 } else { copies });
    // With zones, the nodes that must hold the blob may change before the last byte arrives.
    let has_zones = files.state_with_zones().is_some();
    let alive_min = |others: usize| if has_zones { 0 } else { others.saturating_sub(spare.len()) };
    let (alive_min, alive_min_alone) = (alive_min(wanted - 1), alive_min(copies).max(1));
    let mut outlet = LargeBodyWriter {
        files,
        request,
        nodes: &candidates,
        alive_min,
        alive_min_alone,
        own,
        fan_out: None,
        first: None,
    };
    let (length, last) = outlet.stream(chunker, source).await?;
    // If the holders are unreachable, the cluster may have no majority. Streaming detects that before a command is proposed.
    let is_reachable = candidates.iter().all(|node| files.replicator.reaches(*node));
    let may_carry = is_reachable && outlet.own.is_kept();
    if let Some(gathered) = outlet.gathered(&last).filter(|_| may_carry && log_has_enough_copies(files, copies)) {
        let digest = BlobDigest { hash: BlobHash::of(algorithm, &gathered), length };
        request.check_sha256(digest)?;
        let nodes = [&[files.node], candidates.as_slice()].concat();
        return Ok(Written { digest, nodes, gathered: Some(gathered) });
    }
    let (mut own, mut fan_out) = outlet.end(last).await?;
    let seal = own.seal().await?;
    let digest = seal.digest;
    request.check_sha256(digest)?;
    // A node that was away during a long upload may be back by now, and may be the only one in its zone.
    for node in if has_zones { fan_out.forget_failed() } else { Vec::new() } {
        tracing::warn!(%node, blob = %request.blob, "the copy to a node broke off before the last byte");
        Counters::add(&files.store.counters().replica_failures, 1);
        candidates.retain(|candidate| *candidate != node);
    }
    let (local, confirmations) = tokio::join!(own.finish(), fan_out.end(seal));
    if let (Err(error), OwnCopyNeed::Required) = (&local, need) {
        files.remove_everywhere(request.blob, candidates);
        return Err(error.clone().into());
    }
    let (holders, wanted) = if matches!(local, Ok(true)) { (vec![files.node], wanted) } else { (Vec::new(), copies) };
    let settled =
        Copies::new(files, request.blob, digest, holders, candidates, confirmations).settle(spare, wanted).await;
    let nodes = match (settled, local) {
        (Err(_), Err(cause)) => return Err(cause.into()),
        (Ok(nodes), Err(error)) => {
            tracing::warn!(blob = %request.blob, %error, "an upload was passed on, because this node cannot store it");
            nodes
        }
        (settled, Ok(_)) => settled?,
    };
    Ok(Written { digest, nodes, gathered: None })
}

/// Returns how many of the `wanted` copies count, and whether this node has to make one.
fn weigh_own_copy(files: &Files, wanted: usize, candidates: &[NodeId]) -> (usize, OwnCopyNeed) {
    let state = (files.config.state)();
    // The copy on a node that is about to be removed is an additional one.
    let is_leaving = state.as_ref().is_some_and(|state| !state.members.keeps_contents(files.node));
    let copies = (wanted - usize::from(is_leaving)).max(1);
    let is_unwanted = state.filter(|state| state.steps_aside(files.node)).is_some_and(|state| {
        let sound: Vec<NodeId> = candidates.iter().copied().filter(|node| !state.steps_aside(*node)).collect();
        state.check_copies(&sound).is_ok()
    });
    let need = match is_unwanted {
        _ if candidates.len() < copies => OwnCopyNeed::Required,
        true => OwnCopyNeed::Unwanted,
        false => OwnCopyNeed::Optional,
    };
    (copies, need)
}

/// Whether a committed command is on as many disks as the upload needs. A carried file therefore never lists more holders than it has
/// copies, and the log's check of the holders also catches a `Files.replicas` that is raised later.
fn log_has_enough_copies(files: &Files, copies: usize) -> bool {
    (files.config.state)().is_none_or(|state| contents::may_carry_contents(&state))
        && copies <= (files.config.log_copies)()
}

fn candidates_of(files: &Files, request: &UploadRequest) -> Vec<NodeId> {
    let mut candidates = Vec::with_capacity(request.candidates.len());
    for &node in &request.candidates {
        if node != files.node && !candidates.contains(&node) {
            candidates.push(node);
        }
    }
    candidates
}

/// Passes a body to the disk and the other nodes once it is too large to stay in memory.
struct LargeBodyWriter<'a> {
    files: &'a Files,
    request: &'a UploadRequest,
    nodes: &'a [NodeId],
    /// The upload fails if fewer than this many other nodes are still accepting bytes.
    alive_min: usize,
    /// The same without a copy on this node.
    alive_min_alone: usize,
    own: OwnCopy,
    fan_out: Option<FanOut>,
    /// The first chunk, which is held back as long as it may be the only one.
    first: Option<Bytes>,
}

/// The last chunk of a body. The other nodes already have its first `ahead` bytes.
struct LastChunk {
    chunk: Option<Bytes>,
    ahead: usize,
}

impl LargeBodyWriter<'_> {
    /// Reads the whole body; returns its length and the last chunk.
    async fn stream(
        &mut self,
        mut chunker: Chunker,
        source: impl Stream<Item = Result<Bytes, UploadError>>,
    ) -> Result<(u64, LastChunk), UploadError> {
        let mut source = std::pin::pin!(source);
        let mut length = 0;
        // The number of bytes of the current chunk that have already been sent to the nodes.
        let mut ahead = 0;
        // Set while the client's bytes wait to be encrypted. The nodes then get an empty piece instead.
        let mut is_alive = false;
        let mut ticks = ticks();
        loop {
            let piece = tokio::select! {
                biased;
                piece = source.next() => piece,
                _ = ticks.tick() => {
                    // Boxed, so that the future of an upload stays small.
                    ahead = Box::pin(self.tick(&mut chunker, ahead, mem::take(&mut is_alive))).await?;
                    continue;
                }
            };
            let Some(piece) = piece else { break };
            let mut piece = piece?;
            is_alive = piece.is_empty();
            length += piece.len() as u64;
            self.request.check_limit(length)?;
            while let Some(chunk) = chunker.push(&mut piece) {
                if self.fan_out.is_none() && self.first.is_none() && chunk.len() <= self.request.gathered_max {
                    self.first = Some(chunk);
                    continue;
                }
                self.take(chunk, mem::take(&mut ahead)).await?;
            }
        }
        self.request.check_length(length)?;
        Ok((length, LastChunk { chunk: chunker.finish(), ahead }))
    }

    /// Sends the waiting bytes to the other nodes, and frees the memory of a slow client. Returns how many bytes of the current chunk the
    /// nodes have afterwards.
    async fn tick(&mut self, chunker: &mut Chunker, ahead: usize, is_alive: bool) -> Result<usize, UploadError> {
        if chunker.filling().len() > ahead || self.first.is_some() || is_alive && self.fan_out.is_some() {
            self.send_first().await?;
            // Send a copy, so that the disk still gets the whole, aligned chunk.
            self.send(&Bytes::copy_from_slice(&chunker.filling()[ahead..])).await?;
        }
        if chunker.has_rested() {
            if let Some(chunk) = chunker.shrink() {
                self.own.write(chunk).await?;
            }
            self.own.rest().await?;
        }
        Ok(chunker.filling().len())
    }

    /// The whole body, if it is small and was not sent to any node.
    fn gathered(&mut self, last: &LastChunk) -> Option<Bytes> {
        let most = self.request.gathered_max;
        match (&self.fan_out, &self.first, &last.chunk) {
            (None, Some(first), None) => Some(first.clone()),
            (None, None, Some(chunk)) if chunk.len() <= most => Some(chunk.clone()),
            (None, None, None) if most > 0 => Some(Bytes::new()),
            _ => None,
        }
    }

    async fn end(mut self, last: LastChunk) -> Result<(OwnCopy, FanOut), UploadError> {
        self.send_first().await?;
        if let Some(chunk) = last.chunk {
            self.take(chunk, last.ahead).await?;
        }
        let fan_out = self.fan_out.take().unwrap_or_else(|| self.open());
        Ok((self.own, fan_out))
    }

    async fn send_first(&mut self) -> Result<(), UploadError> {
        match self.first.take() {
            Some(first) => self.put(first, 0).await,
            None => Ok(()),
        }
    }

    async fn take(&mut self, chunk: Bytes, ahead: usize) -> Result<(), UploadError> {
        self.send_first().await?;
        self.put(chunk, ahead).await
    }

    /// Writes a chunk and sends it to the other nodes, except for the `ahead` bytes that were already sent.
    async fn put(&mut self, chunk: Bytes, ahead: usize) -> Result<(), UploadError> {
        self.send(&chunk.slice(ahead..)).await?;
        Ok(self.own.write(chunk).await?)
    }

    async fn send(&mut self, piece: &Bytes) -> Result<(), UploadError> {
        if self.fan_out.is_none() {
            self.fan_out = Some(self.open());
        }
        let Some(fan_out) = &mut self.fan_out else { return Ok(()) };
        fan_out.send(piece).await;
        let is_kept = self.own.is_kept();
        if fan_out.alive() >= if is_kept { self.alive_min } else { self.alive_min_alone } {
            return Ok(());
        }
        let (wanted, reached) = (self.request.replicas, fan_out.alive() + usize::from(is_kept));
        Err(self.own.failure().map_or(UploadError::TooFewNodes { wanted, reached }, |cause| cause.clone().into()))
    }

    fn open(&self) -> FanOut {
        self.files.fan_out(self.request.blob, self.request.length, self.nodes)
    }
}

//! The interface for accessing blobs on other nodes, and the service that handles their requests for this node's blobs.

use bytes::Bytes;
use flotilla_model::{BlobId, NodeId};
use futures::future::BoxFuture;
use futures::{Stream, StreamExt};
use tokio::sync::{mpsc, oneshot};

use crate::chunker::{Chunker, ticks};
use crate::{BlobDigest, BlobStore, ByteRange, ChunkStream, PartialCopy, ReplicaError, Seal, StoreError, StreamError};

pub trait Replicator: Send + Sync + 'static {
    /// Whether a node is believed to be reachable. Does not contact the node.
    fn reaches(&self, node: NodeId) -> bool;

    /// Sends a blob's chunks to a node, followed by their seal. An empty chunk only shows that the sender is alive. The node answers with the digest once they are durable. If the stream ends
    /// in an error or the future is dropped, the node must discard what it has received.
    fn put(
        &self,
        node: NodeId,
        blob: BlobId,
        length: Option<u64>,
        chunks: ChunkStream,
        seal: oneshot::Receiver<Seal>,
    ) -> BoxFuture<'_, Result<BlobDigest, ReplicaError>>;

    /// Fetches a range of a blob from a node.
    fn get(&self, node: NodeId, blob: BlobId, range: ByteRange) -> BoxFuture<'_, Result<ChunkStream, ReplicaError>>;

    /// Fetches the node's [`BlobStore::read_batch`]. After an error, the caller fetches each blob alone.
    fn get_many<'a>(&'a self, node: NodeId, _blobs: &'a [BlobId]) -> BoxFuture<'a, Result<ChunkStream, ReplicaError>> {
        Box::pin(async move { Err(ReplicaError::Refused(format!("node {node} sends no batches"))) })
    }

    /// Removes a blob from a node. Also succeeds if the node does not have it.
    fn remove(&self, node: NodeId, blob: BlobId) -> BoxFuture<'_, Result<(), ReplicaError>>;
}

/// The port to copies in object stores.
pub trait ObjectSource: Send + Sync + 'static {
    fn has(&self, blob: BlobId) -> bool;

    /// The source applies its own timeouts.
    fn get(&self, blob: BlobId, range: std::ops::Range<u64>) -> BoxFuture<'_, Result<ChunkStream, crate::StreamError>>;
}

#[derive(Clone)]
pub struct FileService {
    store: BlobStore,
    remains: Option<mpsc::Sender<PartialCopy>>,
}

impl FileService {
    pub fn new(store: BlobStore) -> Self {
        Self { store, remains: None }
    }

    /// When a large copy of unknown length is interrupted, the part received so far is sent to `remains`. Parts are discarded while that
    /// queue is full.
    pub fn with_remains(self, remains: mpsc::Sender<PartialCopy>) -> Self {
        Self { remains: Some(remains), ..self }
    }

    /// Stores a copy and responds once it is durable. An interrupted stream leaves nothing in the store. Without a
    /// `seal`, this node hashes the bytes itself.
    pub async fn handle_put(
        &self,
        blob: BlobId,
        length: Option<u64>,
        mut chunks: impl Stream<Item = Result<Bytes, StreamError>> + Send + Unpin,
        seal: Option<oneshot::Receiver<Seal>>,
    ) -> Result<BlobDigest, StreamError> {
        let writer = self.store.writer(blob, length)?;
        let mut writer = if seal.is_some() { writer.of_copy() } else { writer };
        // Copy the pieces while they are in the CPU cache. The connection can then reuse their memory, and the disk can write the chunks
        // directly.
        let mut chunker = Chunker::new(self.store.buffers().clone());
        let mut ticks = ticks();
        let failure = loop {
            let next = tokio::select! {
                biased;
                next = chunks.next() => next,
                _ = ticks.tick() => {
                    if chunker.has_rested() {
                        if let Some(chunk) = chunker.shrink() {
                            writer.write(chunk).await?;
                        }
                        writer.rest().await?;
                    }
                    continue;
                }
            };
            let mut piece = match next {
                Some(Ok(piece)) => piece,
                end => break end.and_then(Result::err),
            };
            while let Some(chunk) = chunker.push(&mut piece) {
                writer.write(chunk).await?;
            }
        };
        if let Some(last) = chunker.finish() {
            writer.write(last).await?;
        }
        if let Some(error) = failure {
            if let Some(queue) = self.remains.as_ref().filter(|_| length.is_none())
                && let Some(remains) = writer.into_remains().await
            {
                let _ = queue.try_send(remains);
            }
            return Err(error);
        }
        let Some(seal) = seal else { return Ok(writer.finish(None).await?) };
        let seal = seal.await.map_err(|_| StreamError::Aborted("the bytes arrived without their seal".into()))?;
        Ok(writer.finish_sealed(seal).await?)
    }

    pub async fn handle_get(&self, blob: BlobId, range: ByteRange) -> Result<(BlobDigest, ChunkStream), StoreError> {
        let reader = self.store.reader(blob).await?;
        Ok((reader.digest(), reader.stream(range)?))
    }

    /// Removes a blob and returns whether it existed. A copy that is still being stored will fail.
    pub async fn handle_remove(&self, blob: BlobId) -> Result<bool, StoreError> {
        self.store.delete_for_good(blob).await
    }
}

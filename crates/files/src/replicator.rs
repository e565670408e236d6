//! The port to the blobs of other nodes, and what a node does when another one asks for its own.

use async_trait::async_trait;
use bytes::Bytes;
use flotilla_model::{BlobId, NodeId};
use futures::{Stream, StreamExt};
use tokio::sync::{mpsc, oneshot};

use crate::chunker::Chunker;
use crate::{BlobDigest, BlobStore, ByteRange, ChunkStream, Remains, ReplicaError, Seal, StoreError, StreamError};

#[async_trait]
pub trait Replicator: Send + Sync + 'static {
    /// Whether a node answers, as far as is known without asking it.
    fn reaches(&self, node: NodeId) -> bool;

    /// Sends the chunks of a blob and then their seal to a node. The node answers when they are durable there, with their digest. When
    /// the stream ends in an error, or the future is dropped, the node must discard what came.
    async fn put(
        &self,
        node: NodeId,
        blob: BlobId,
        length: Option<u64>,
        chunks: ChunkStream,
        seal: oneshot::Receiver<Seal>,
    ) -> Result<BlobDigest, ReplicaError>;

    /// Fetches a part of a blob from a node.
    async fn get(&self, node: NodeId, blob: BlobId, range: ByteRange) -> Result<ChunkStream, ReplicaError>;

    /// Removes a blob on a node; done too when it has none.
    async fn remove(&self, node: NodeId, blob: BlobId) -> Result<(), ReplicaError>;
}

/// The port to copies in object stores.
#[async_trait]
pub trait ObjectSource: Send + Sync + 'static {
    fn has(&self, blob: BlobId) -> bool;

    /// The source has deadlines of its own.
    async fn get(&self, blob: BlobId, range: std::ops::Range<u64>) -> Result<ChunkStream, crate::StreamError>;
}

#[derive(Clone)]
pub struct FileService {
    store: BlobStore,
    remains: Option<mpsc::Sender<Remains>>,
}

impl FileService {
    pub fn new(store: BlobStore) -> Self {
        Self { store, remains: None }
    }

    /// Passes on what has come of large copies of unknown length that break off. While the queue is full, it is discarded.
    pub fn with_remains(self, remains: mpsc::Sender<Remains>) -> Self {
        Self { remains: Some(remains), ..self }
    }

    /// Stores a copy; answers when it is durable. A stream that breaks off leaves nothing in the store. Nodes up to release 0.4 send no `seal`, so this node
    /// hashes the bytes itself.
    pub async fn handle_put(
        &self,
        blob: BlobId,
        length: Option<u64>,
        mut chunks: impl Stream<Item = Result<Bytes, StreamError>> + Send + Unpin,
        seal: Option<oneshot::Receiver<Seal>>,
    ) -> Result<BlobDigest, StreamError> {
        let writer = self.store.writer(blob, length)?;
        let mut writer = if seal.is_some() { writer.of_copy() } else { writer };
        // Pieces are copied while the processor's cache has them. The connection reuses their memory, and the disk takes the chunks as they are.
        let mut chunker = Chunker::new(self.store.buffers().clone());
        let failure = loop {
            let mut piece = match chunks.next().await {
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
        let seal = seal.await.map_err(|_| StreamError::Aborted("the bytes came without their seal".into()))?;
        Ok(writer.finish_sealed(seal).await?)
    }

    pub async fn handle_get(&self, blob: BlobId, range: ByteRange) -> Result<(BlobDigest, ChunkStream), StoreError> {
        let reader = self.store.reader(blob).await?;
        Ok((reader.digest(), reader.stream(range)?))
    }

    /// Says whether the blob was here. A copy that is still being stored ends in an error.
    pub async fn handle_remove(&self, blob: BlobId) -> Result<bool, StoreError> {
        self.store.delete_for_good(blob).await
    }
}

//! The port to the blobs of other nodes, implemented over the mesh where the node is put together.

use async_trait::async_trait;
use flotilla_model::{BlobId, NodeId};
use tokio::sync::oneshot;

use crate::{BlobDigest, ByteRange, ChunkStream, ReplicaError, Seal};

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

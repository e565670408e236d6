//! The other end of [`Replicator`](crate::Replicator): what a node does when another one asks for its blobs.

use bytes::Bytes;
use flotilla_model::BlobId;
use futures::{Stream, StreamExt};
use tokio::sync::{mpsc, oneshot};

use crate::{BlobDigest, BlobStore, ByteRange, ChunkStream, Remains, Seal, StoreError, StreamError};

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
        while let Some(chunk) = chunks.next().await {
            match chunk {
                Ok(chunk) => writer.write(chunk).await?,
                Err(error) => {
                    if let Some(queue) = self.remains.as_ref().filter(|_| length.is_none())
                        && let Some(remains) = writer.into_remains().await
                    {
                        let _ = queue.try_send(remains);
                    }
                    return Err(error);
                }
            }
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

//! Transfers blobs to and from other nodes over the mesh's bulk connections.

use std::time::Duration;

use anyhow::{Result, anyhow};
use flotilla_files::{BlobDigest, ByteRange, ChunkStream, ReplicaError, Replicator, Seal, StreamError};
use flotilla_mesh::{CallError, Mesh, PeerReachability, Refusal, TrafficClass};
use flotilla_model::{BlobId, NodeId};
use futures::StreamExt;
use futures::future::BoxFuture;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::mesh_handler::{BLOB_BATCH, DISK_SIZE, GetHeader, PutHeader, REMOVE_BLOB, VERIFY_BLOBS, decode, encode};
use super::transport::tagged;
use crate::replication::CopyHolders;

const REMOVE_DEADLINE: Duration = Duration::from_secs(5);
const DISK_SIZE_DEADLINE: Duration = Duration::from_secs(2);
/// Chunks that arrive within this time of each other are sent together; a longer pause flushes the stream.
const TOGETHER: Duration = Duration::from_millis(20);
/// The end of a download is sent directly after its last chunk.
const END_TIMEOUT: Duration = Duration::from_millis(100);
const CODE_ABANDONED: u16 = 499;
const CODE_NOT_FOUND: u16 = 404;

/// Implements replication over the mesh.
pub(crate) struct Replicas(pub(crate) Mesh);

fn failure(error: CallError) -> ReplicaError {
    match error {
        CallError::Refused(refusal) if refusal.code == CODE_NOT_FOUND => ReplicaError::NotFound,
        CallError::Refused(refusal) => ReplicaError::Refused(refusal.text),
        other => ReplicaError::Unreachable(other.to_string()),
    }
}

fn unreadable(error: impl ToString) -> ReplicaError {
    ReplicaError::Refused(error.to_string())
}

impl Replicator for Replicas {
    fn reaches(&self, node: NodeId) -> bool {
        matches!(self.0.watch_links().borrow().get(&node), Some(PeerReachability::Connected { .. }))
    }

    fn put(
        &self,
        node: NodeId,
        blob: BlobId,
        length: Option<u64>,
        mut chunks: ChunkStream,
        seal: oneshot::Receiver<Seal>,
    ) -> BoxFuture<'_, Result<BlobDigest, ReplicaError>> {
        Box::pin(async move {
            let header = encode(&PutHeader { blob, length, is_sealed: true }).map_err(unreadable)?;
            let mut stream = self.0.upload(node, header).await.map_err(failure)?;
            loop {
                let chunk = match timeout(TOGETHER, chunks.next()).await {
                    Ok(chunk) => chunk,
                    // Flush a slow sender's bytes, or the other node would mistake the silence for a dead connection.
                    Err(_) => {
                        stream.flush().await.map_err(|error| failure(error.into()))?;
                        chunks.next().await
                    }
                };
                let Some(chunk) = chunk else { break };
                match chunk {
                    Ok(chunk) if chunk.is_empty() => {
                        stream.keep_alive().await.map_err(|error| failure(error.into()))?
                    }
                    Ok(chunk) => stream.send(chunk).await.map_err(|error| failure(error.into()))?,
                    Err(error) => {
                        stream.abort(Refusal::new(CODE_ABANDONED, error.to_string())).await;
                        return Err(ReplicaError::Refused(error.to_string()));
                    }
                }
            }
            let seal = seal.await.map_err(unreadable)?;
            let answer = stream.finish(encode(&seal).map_err(unreadable)?).await.map_err(failure)?;
            decode(&answer, "the digest").map_err(unreadable)
        })
    }

    fn get(&self, node: NodeId, blob: BlobId, range: ByteRange) -> BoxFuture<'_, Result<ChunkStream, ReplicaError>> {
        Box::pin(async move {
            let header = encode(&GetHeader { blob, range }).map_err(unreadable)?;
            let (digest, reader) = self.0.download(node, header).await.map_err(failure)?;
            let digest: BlobDigest = decode(&digest, "the digest").map_err(unreadable)?;
            let length = range.within(digest.length).map(|range| range.end - range.start);
            let stream = futures::stream::unfold(Some(reader), move |reader| async move {
                let mut reader = reader?;
                match reader.next().await {
                    Ok(Some(chunk)) if length == Some(reader.received_bytes()) => {
                        // The caller stops at the last byte, but only a stream that was read to its end leaves a reusable connection. A new
                        // one costs several round trips.
                        let _ = timeout(END_TIMEOUT, reader.next()).await;
                        Some((Ok(chunk), None))
                    }
                    Ok(Some(chunk)) => Some((Ok(chunk), Some(reader))),
                    Ok(None) => None,
                    Err(error) => Some((Err(StreamError::Replica(failure(error.into()))), None)),
                }
            });
            Ok(stream.boxed())
        })
    }

    fn get_many<'a>(&'a self, node: NodeId, blobs: &'a [BlobId]) -> BoxFuture<'a, Result<ChunkStream, ReplicaError>> {
        Box::pin(async move {
            let header = tagged(BLOB_BATCH, &encode(&blobs).map_err(unreadable)?);
            let (_, reader) = self.0.download(node, header).await.map_err(failure)?;
            let stream = futures::stream::try_unfold(reader, |mut reader| async move {
                let chunk = reader.next().await.map_err(|error| failure(error.into()))?;
                Ok::<_, StreamError>(chunk.map(|chunk| (chunk, reader)))
            });
            Ok(stream.boxed())
        })
    }

    fn remove(&self, node: NodeId, blob: BlobId) -> BoxFuture<'_, Result<(), ReplicaError>> {
        Box::pin(async move {
            let request = tagged(REMOVE_BLOB, &encode(&blob).map_err(unreadable)?);
            self.0.call(node, TrafficClass::Control, request, REMOVE_DEADLINE).await.map(|_| ()).map_err(failure)
        })
    }
}

impl CopyHolders for Replicas {
    fn disk_size_bytes(&self, node: NodeId) -> BoxFuture<'_, Result<u64>> {
        Box::pin(async move {
            let answer = self.0.call(node, TrafficClass::Control, tagged(DISK_SIZE, &[]), DISK_SIZE_DEADLINE).await;
            decode(&answer?, "the size of the disk").map_err(|refusal| anyhow!(refusal.text))
        })
    }

    fn verify<'a>(
        &'a self,
        node: NodeId,
        copies: &'a [(BlobId, BlobDigest)],
        deadline: Duration,
    ) -> BoxFuture<'a, Result<Vec<BlobId>>> {
        Box::pin(async move {
            let request = tagged(VERIFY_BLOBS, &encode(&copies)?);
            let answer = self.0.call(node, TrafficClass::Control, request, deadline).await;
            decode(&answer?, "the list of blobs").map_err(|refusal| anyhow!(refusal.text))
        })
    }
}

#[cfg(test)]
mod tests {
    use flotilla_config::parameters::{Kind, find};
    use flotilla_mesh::Limits;

    #[test]
    fn the_mesh_upload_limit_covers_the_maximum_of_the_parameter() {
        let Some(Kind::Integer { max, .. }) = find("Gateway.maxUploads").map(|parameter| parameter.kind) else {
            panic!("the parameter is a number");
        };
        assert!(Limits::default().bulk_uploads_max as u64 >= max);
    }
}

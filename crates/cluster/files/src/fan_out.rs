//! Sends a blob's chunks to several nodes as they arrive. A slow node slows down the source; a node that stalls or fails is abandoned.

use std::{mem, pin::Pin, sync::Arc, time::Duration};

use bytes::Bytes;
use flotilla_model::{BlobId, NodeId};
use futures::{future::join_all, stream};
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinHandle,
    time::timeout,
};

use crate::{BlobDigest, ChunkStream, Files, FilesConfig, ReplicaError, Seal, StreamError};

/// A message to one target node. The end is explicit: a channel that closes without `End` means that the upload was abandoned.
#[derive(Clone)]
enum ReplicaMessage {
    Chunk(Bytes),
    End(Seal),
}

struct ReplicaTarget {
    node: NodeId,
    pieces: mpsc::Sender<ReplicaMessage>,
    sending: JoinHandle<Result<BlobDigest, ReplicaError>>,
    failure: Option<ReplicaError>,
}

/// If this is dropped before the end of the stream, every node discards what it has received.
pub(crate) struct FanOut {
    targets: Vec<ReplicaTarget>,
    config: Arc<FilesConfig>,
}

impl FanOut {
    pub(crate) fn start(files: &Files, blob: BlobId, length: Option<u64>, nodes: &[NodeId]) -> Self {
        let begin = |&node: &NodeId| {
            let (pieces, waiting) = mpsc::channel(files.config.replica_queue_chunks.max(1));
            let (sealed, seal) = oneshot::channel();
            let sender = files.clone();
            let chunks = chunks_of(waiting, sealed);
            let sending = files.runtime.spawn(async move {
                tokio::select! {
                    biased;
                    result = sender.replicator.put(node, blob, length, chunks, seal) => result,
                    () = sender.until_given_up(|| sender.is_lost(node)) => {
                        Err(ReplicaError::Unreachable("the cluster has declared it lost".into()))
                    }
                }
            });
            ReplicaTarget { node, pieces, sending, failure: None }
        };
        Self { targets: nodes.iter().map(begin).collect(), config: Arc::clone(&files.config) }
    }

    /// Nodes that have not failed so far.
    pub(crate) fn alive(&self) -> usize {
        self.targets.iter().filter(|target| target.failure.is_none()).count()
    }

    /// Forgets the nodes that have failed so far, and returns them. They never get the seal, so they keep nothing and can be sent the blob
    /// again.
    pub(crate) fn forget_failed(&mut self) -> Vec<NodeId> {
        let has_failed = |target: &ReplicaTarget| target.failure.is_some() || target.sending.is_finished();
        let (failed, alive): (Vec<_>, Vec<_>) = mem::take(&mut self.targets).into_iter().partition(has_failed);
        self.targets = alive;
        failed.iter().map(|target| target.node).collect()
    }

    /// Sends the chunk to every node, and returns when all have room for the next one.
    pub(crate) async fn send(&mut self, chunk: &Bytes) {
        for target in self.targets.iter_mut().filter(|target| target.failure.is_none()) {
            target.send(ReplicaMessage::Chunk(chunk.clone()), self.config.replica_stall_timeout).await;
        }
    }

    /// Ends the stream with the seal. Each confirmation resolves when the bytes are durable on its node; dropping it abandons that node.
    pub(crate) async fn end(mut self, seal: Seal) -> Vec<Confirmation> {
        let stall_timeout = self.config.replica_stall_timeout;
        let end = ReplicaMessage::End(seal);
        let alive = self.targets.iter_mut().filter(|target| target.failure.is_none());
        join_all(alive.map(|target| target.send(end.clone(), stall_timeout))).await;
        let limit = self.config.replica_finish_timeout;
        self.targets.into_iter().map(|target| -> Confirmation { Box::pin(target.confirm(limit)) }).collect()
    }
}

/// Resolves to a node and the digest of what it stored durably.
pub(crate) type Confirmation = Pin<Box<dyn Future<Output = (NodeId, Result<BlobDigest, ReplicaError>)> + Send>>;

impl ReplicaTarget {
    async fn send(&mut self, piece: ReplicaMessage, stall_timeout: Duration) {
        match timeout(stall_timeout, self.pieces.send(piece)).await {
            Ok(Ok(())) => {}
            // The actual reason is in the sending task's result.
            Ok(Err(_)) => self.failure = Some(ReplicaError::Unreachable("it stopped accepting bytes".into())),
            Err(_) => self.failure = Some(ReplicaError::Stalled),
        }
    }

    async fn confirm(mut self, limit: Duration) -> (NodeId, Result<BlobDigest, ReplicaError>) {
        let result = match &self.failure {
            Some(ReplicaError::Stalled) => Err(ReplicaError::Stalled),
            failure => match timeout(limit, &mut self.sending).await {
                // The node responded before it had received all bytes.
                Ok(Ok(Ok(_))) if failure.is_some() => Err(ReplicaError::Mismatch),
                Ok(Ok(result)) => result,
                Ok(Err(_)) => Err(ReplicaError::Unreachable("the sending task ended".into())),
                Err(_) => Err(ReplicaError::Stalled),
            },
        };
        (self.node, result)
    }
}

impl Drop for ReplicaTarget {
    fn drop(&mut self) {
        self.sending.abort();
    }
}

fn chunks_of(waiting: mpsc::Receiver<ReplicaMessage>, sealed: oneshot::Sender<Seal>) -> ChunkStream {
    Box::pin(stream::unfold(Some((waiting, sealed)), |waiting| async move {
        let (mut waiting, sealed) = waiting?;
        match waiting.recv().await {
            Some(ReplicaMessage::Chunk(chunk)) => Some((Ok(chunk), Some((waiting, sealed)))),
            Some(ReplicaMessage::End(seal)) => {
                // The receiver is gone if the copy was abandoned.
                let _ = sealed.send(seal);
                None
            }
            None => Some((Err(StreamError::Aborted("the upload was abandoned".into())), None)),
        }
    }))
}

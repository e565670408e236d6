//! The facade through which gateways and actors access file contents.

use std::sync::Arc;

use bytes::Bytes;
use flotilla_model::{BlobId, NodeId};
use futures::Stream;
use tokio::runtime::Handle;

use crate::{
    BlobDigest, BlobStore, Download, FilesConfig, RateLimiter, ReadError, ReadRequest, RepairError, Repaired,
    ReplicaError, Replicator, ScrubReport, StoreError, StoredBlob, StreamError, SweepReport, UploadError,
    UploadRequest, copies::send_copy, download, fan_out::FanOut, repair, scrub, upload,
};

/// File contents on this node and its peers. Cheap to clone.
#[derive(Clone)]
pub struct Files {
    pub(crate) node: NodeId,
    pub(crate) store: BlobStore,
    pub(crate) replicator: Arc<dyn Replicator>,
    pub(crate) config: Arc<FilesConfig>,
    pub(crate) runtime: Handle,
    pub(crate) background: Arc<RateLimiter>,
    named: Arc<scrub::ReferencedBlobs>,
}

impl Files {
    /// `runtime` runs the transfers to other nodes. They must not run on a single-threaded runtime together with a gateway's connections.
    pub fn new(
        node: NodeId,
        store: BlobStore,
        replicator: Arc<dyn Replicator>,
        config: FilesConfig,
        runtime: Handle,
    ) -> Self {
        let background = Arc::new(RateLimiter::new(Arc::clone(&config.background_bytes_per_second)));
        Self { node, store, replicator, config: Arc::new(config), runtime, background, named: Arc::default() }
    }

    pub fn store(&self) -> &BlobStore {
        &self.store
    }

    /// Streams a body to the disk and to other nodes, and returns once it is durable on the requested number of nodes. An error or a
    /// dropped future leaves nothing behind; a node that cannot be told to remove its copy removes it in its next sweep.
    pub async fn upload<S, E>(&self, request: UploadRequest, source: S) -> Result<StoredBlob, UploadError>
    where
        S: Stream<Item = Result<Bytes, E>>,
        E: Into<Box<dyn std::error::Error + Send + Sync>>,
    {
        upload::upload(self, request, source).await
    }

    /// Opens a range of a blob, from the local disk or else from a holder. If a holder fails, the download continues with the next one.
    pub async fn read(&self, request: ReadRequest) -> Result<Download, ReadError> {
        download::read(self, request).await
    }

    /// Fetches a missing or damaged copy from a holder, at the background rate. The copy is accepted only if its checksum is correct.
    pub async fn repair(
        &self,
        blob: BlobId,
        expected: BlobDigest,
        holders: &[NodeId],
    ) -> Result<Repaired, RepairError> {
        repair::repair(self, blob, expected, holders).await
    }

    /// Sends an additional copy of a local blob to another node, and returns once that node has it on disk.
    pub async fn send_copy(&self, blob: BlobId, node: NodeId) -> Result<(), StreamError> {
        let digest = self.store.reader(blob).await?.digest();
        let (_, sent) = send_copy(self, blob, digest, node).await?.await;
        if sent? == digest { Ok(()) } else { Err(ReplicaError::Mismatch.into()) }
    }

    /// Re-reads local blobs after the given one, at the background rate, until about `limit_bytes` were read.
    pub async fn scrub(&self, after: Option<BlobId>, limit_bytes: u64) -> ScrubReport {
        scrub::scrub(self, after, limit_bytes).await
    }

    /// Deletes unreferenced local blobs that are older than the grace period. Only call this with an up-to-date view.
    pub async fn sweep(
        &self,
        known: impl Fn(BlobId) -> bool,
        grace_ms: u64,
        now_ms: u64,
    ) -> Result<SweepReport, StoreError> {
        scrub::sweep(&self.store, &self.named, known, grace_ms, now_ms).await
    }

    /// Deletes a blob locally and, in the background, on the given nodes. The sweep cleans up after any failures.
    pub async fn remove(&self, blob: BlobId, holders: &[NodeId]) -> Result<(), StoreError> {
        self.remove_everywhere(blob, holders.to_vec());
        self.store.delete(blob).await.map(|_| ())
    }

    pub(crate) fn remove_everywhere(&self, blob: BlobId, mut nodes: Vec<NodeId>) {
        nodes.retain(|node| *node != self.node);
        if nodes.is_empty() {
            return;
        }
        let (replicator, limit) = (Arc::clone(&self.replicator), self.config.replica_finish_timeout);
        // The task ends after the last response or timeout.
        self.runtime.spawn(async move {
            for node in nodes {
                if !matches!(tokio::time::timeout(limit, replicator.remove(node, blob)).await, Ok(Ok(()))) {
                    tracing::debug!(%node, %blob, "could not remove a copy; the node's sweep will remove it");
                }
            }
        });
    }

    /// Whether a node is believed to be reachable. Does not contact the node.
    pub fn reaches(&self, node: NodeId) -> bool {
        node == self.node || self.replicator.reaches(node)
    }

    pub(crate) fn fan_out(&self, blob: BlobId, length: Option<u64>, nodes: &[NodeId]) -> FanOut {
        FanOut::start(&self.replicator, &self.runtime, &self.config, blob, length, nodes)
    }
}

//! The facade through which gateways and actors access file contents.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use flotilla_model::{BlobId, NodeId, State};
use futures::{Stream, StreamExt, stream};
use tokio::runtime::Handle;

use crate::{
    BlobDigest, BlobStore, ByteRange, ChunkStream, Download, FilesConfig, Keyring, Location, PartialCopy, RateLimiter,
    ReadError, ReadRequest, RepairError, Repaired, Replicator, ScrubReport, StoreError, StoredBlob, StreamError,
    SweepReport, UploadError, UploadRequest, contents, copies, download, fan_out::FanOut, repair, scrub, upload,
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
        Self { node, store, replicator, config: Arc::new(config), runtime, background }
    }

    /// The same files, for transfers over a link that needs another [`FilesConfig::replica_stall_timeout`].
    pub fn with_stall_timeout(&self, replica_stall_timeout: Duration) -> Self {
        let config = FilesConfig { replica_stall_timeout, ..FilesConfig::clone(&self.config) };
        Self { config: Arc::new(config), ..self.clone() }
    }

    pub fn store(&self) -> &BlobStore {
        &self.store
    }

    /// Encrypts a body if the cluster has a data key, streams it to the disk and to other nodes, and returns once it is durable on the requested number of nodes. An error or a
    /// dropped future leaves nothing behind; a node that cannot be told to remove its copy removes it in its next sweep.
    pub async fn upload<S, E>(&self, request: UploadRequest, source: S) -> Result<StoredBlob, UploadError>
    where
        S: Stream<Item = Result<Bytes, E>>,
        E: Into<Box<dyn std::error::Error + Send + Sync>>,
    {
        upload::upload(self, request, source.map(|piece| piece.map_err(|error| UploadError::Source(error.into()))))
            .await
    }

    /// Opens a range of contents in clear.
    pub async fn read_contents(&self, location: Location, range: ByteRange) -> Result<Download, ReadError> {
        contents::read(self, location, range).await
    }

    /// The location of contents that have this length and checksum in clear. They can still be read from this node for a while after
    /// `state` has dropped them.
    pub fn locate(&self, state: &State, contents: BlobId, clear: BlobDigest) -> Location {
        Location::of(state, contents).unwrap_or_else(|| Location::of_deleted(self, contents, clear))
    }

    /// Opens the first `length` clear bytes of an upload that no command references yet.
    pub async fn read_upload(&self, blob: BlobId, upload: &StoredBlob, length: u64) -> Result<ChunkStream, ReadError> {
        let Some(stored) = upload.gathered.clone() else {
            return Ok(self.read_contents(Location::of_upload(blob, upload), ByteRange::new(0..length)).await?.chunks);
        };
        let clear = contents::open_gathered(self, blob, upload, stored).map(|clear| clear.slice(..length as usize));
        Ok(stream::iter([clear]).boxed())
    }

    /// The clear bytes of a copy whose sender is gone, and their length. A chunk that arrived only in part is left out.
    pub async fn open_partial_copy(&self, copy: PartialCopy) -> Result<(u64, ChunkStream), StreamError> {
        contents::open_partial_copy(self, copy).await
    }

    pub fn keyring(&self) -> &Keyring {
        &self.config.keyring
    }

    /// The rate limit that all background work on this node shares.
    pub fn background_rate(&self) -> &RateLimiter {
        &self.background
    }

    /// Opens a range of a blob's stored bytes, which may be ciphertext, from the local disk or else from a holder. If a holder fails, the download continues with the next one.
    pub async fn read(&self, mut request: ReadRequest) -> Result<Download, ReadError> {
        self.prefer_near(&mut request.holders);
        download::read(self, request, download::Checks::Here, None).await
    }

    /// Like [`Files::read`], for a caller that verifies the hash itself and has found the first `skipped` copies damaged.
    pub async fn read_copy(&self, mut request: ReadRequest, skipped: usize) -> Result<Download, ReadError> {
        self.prefer_near(&mut request.holders);
        download::read(self, request, download::Checks::ByCaller { skipped }, None).await
    }

    /// Fetches a missing or damaged copy from a holder, at the background rate. The copy is accepted only if its checksum is correct.
    pub async fn repair(
        &self,
        blob: BlobId,
        expected: BlobDigest,
        holders: &[NodeId],
    ) -> Result<Repaired, RepairError> {
        let sources: Vec<_> = holders.iter().map(|node| (*node, Vec::new())).collect();
        repair::repair(self, blob, expected, &sources, &|| true).await
    }

    /// Like [`Files::repair`], but each holder comes with further rate limits for the bytes from it. The copy is abandoned as soon as
    /// `is_wanted` returns false.
    pub async fn repair_within(
        &self,
        blob: BlobId,
        expected: BlobDigest,
        sources: &[(NodeId, Vec<&RateLimiter>)],
        is_wanted: &(dyn Fn() -> bool + Sync),
    ) -> Result<Repaired, RepairError> {
        repair::repair(self, blob, expected, sources, is_wanted).await
    }

    /// Reads local copies in full, at the background rate, and returns those that have the given digest.
    pub async fn verify_copies(&self, copies: &[(BlobId, BlobDigest)]) -> Vec<BlobId> {
        let blobs: Vec<BlobId> = copies.iter().map(|(blob, _)| *blob).collect();
        let results = scrub::verify_all(self, blobs).await;
        let intact =
            copies.iter().zip(results).filter(|((_, expected), result)| result.as_ref().ok() == Some(expected));
        intact.map(|((blob, _), _)| *blob).collect()
    }

    /// Reads a local copy at full speed, and marks it as damaged if it is corrupt or has vanished from the disk. An error means that the
    /// copy cannot be checked at the moment.
    pub async fn find_damage(&self, blob: BlobId) -> Result<(), StoreError> {
        match scrub::verify_at(self, blob, None).await {
            Ok(_) | Err(StoreError::NotFound(_)) => {}
            Err(StoreError::Corrupt { .. }) => self.store.found_lost(blob),
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Copies an upload to further nodes, because the log has refused its holders as too few. Afterwards, `stored` lists only nodes that
    /// have synced it; they may still be too few.
    pub async fn add_copies(&self, state: &State, blob: BlobId, stored: &mut StoredBlob) {
        copies::add_copies(self, state, blob, stored).await;
    }

    /// Re-reads local blobs at the background rate, and marks the corrupt ones as damaged.
    pub async fn scrub(&self, blobs: &[BlobId]) -> ScrubReport {
        scrub::scrub(self, blobs).await
    }

    /// Deletes those of these local blobs that are older than the grace period. They must be unreferenced in a view that was current
    /// after `now_ms`.
    pub async fn sweep(
        &self,
        unreferenced: Vec<BlobId>,
        grace_ms: u64,
        now_ms: u64,
    ) -> Result<SweepReport, StoreError> {
        scrub::sweep(&self.store, unreferenced, grace_ms, now_ms).await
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
        let replicator = Arc::clone(&self.replicator);
        let limit = self.config.replica_finish_timeout;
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
        FanOut::start(self, blob, length, nodes)
    }
}

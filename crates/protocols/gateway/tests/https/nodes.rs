//! The blob stores of three nodes, connected by an in-memory replicator.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use flotilla_files::*;
use flotilla_model::{BlobId, NodeId};
use futures::future::BoxFuture;
use tempfile::TempDir;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use crate::log::TestLog;

pub(crate) struct Node {
    pub(crate) store: BlobStore,
    pub(crate) unreachable: AtomicBool,
    _directory: TempDir,
}

pub(crate) struct Nodes(BTreeMap<NodeId, Node>);

impl Nodes {
    pub(crate) fn three() -> Arc<Self> {
        let node = |number| {
            let directory = tempfile::tempdir().unwrap();
            let config = BlobStoreConfig { reserve_bytes: 0, ..BlobStoreConfig::new(directory.path()) };
            let store = BlobStore::open(config, Handle::current()).unwrap();
            (NodeId(number), Node { store, unreachable: AtomicBool::new(false), _directory: directory })
        };
        Arc::new(Self((1..=3).map(node).collect()))
    }

    pub(crate) fn files(self: &Arc<Self>, node: u64) -> Files {
        let store = self.node(node).store.clone();
        // The tests count copies, so a slow disk must not cause a spare one.
        let config = FilesConfig { replica_patience: crate::rig::NEVER, ..FilesConfig::default() };
        Files::new(NodeId(node), store, Arc::new(InMemory(Arc::clone(self))), config, Handle::current())
    }

    pub(crate) fn node(&self, number: u64) -> &Node {
        &self.0[&NodeId(number)]
    }

    /// The number of blobs on each node.
    pub(crate) fn counts(&self) -> [usize; 3] {
        [1, 2, 3].map(|number| self.node(number).store.list(None, 1000).len())
    }

    pub(crate) fn total(&self) -> usize {
        self.counts().iter().sum()
    }

    /// Waits until the nodes hold `total` blobs between them. The sweep removes any blob that a node stored while being told to drop it.
    pub(crate) async fn settle(self: &Arc<Self>, log: &TestLog, total: usize) {
        let deadline = tokio::time::Instant::now() + crate::rig::HANG_DEADLINE;
        while self.total() != total {
            assert!(tokio::time::Instant::now() < deadline, "{total} blobs expected, found {:?}", self.counts());
            self.sweep(log, 2).await;
            self.sweep(log, 3).await;
            tokio::time::sleep(std::time::Duration::from_millis(2)).await;
        }
    }

    /// Removes blobs that the state does not reference.
    pub(crate) async fn sweep(self: &Arc<Self>, log: &TestLog, node: u64) {
        let state = log.state();
        let files = self.files(node);
        let blobs = files.store().iter_after(None).map(|(blob, _)| blob);
        let unreferenced = blobs.filter(|blob| !state.contents.contains(blob)).collect();
        files.sweep(unreferenced, 0, u64::MAX).await.unwrap();
    }

    pub(crate) fn cut(&self, number: u64) {
        self.node(number).unreachable.store(true, Ordering::SeqCst);
    }
}

struct InMemory(Arc<Nodes>);

impl InMemory {
    fn service(&self, node: NodeId) -> Result<FileService, ReplicaError> {
        let node = &self.0.0[&node];
        if node.unreachable.load(Ordering::SeqCst) {
            return Err(ReplicaError::Unreachable("cut".into()));
        }
        Ok(FileService::new(node.store.clone()))
    }
}

impl Replicator for InMemory {
    fn reaches(&self, node: NodeId) -> bool {
        self.service(node).is_ok()
    }

    fn put(
        &self,
        node: NodeId,
        blob: BlobId,
        length: Option<u64>,
        chunks: ChunkStream,
        seal: oneshot::Receiver<Seal>,
    ) -> BoxFuture<'_, Result<BlobDigest, ReplicaError>> {
        Box::pin(async move {
            let result = self.service(node)?.handle_put(blob, length, chunks, Some(seal)).await;
            result.map_err(|error| ReplicaError::Refused(error.to_string()))
        })
    }

    fn get(&self, node: NodeId, blob: BlobId, range: ByteRange) -> BoxFuture<'_, Result<ChunkStream, ReplicaError>> {
        Box::pin(
            async move { Ok(self.service(node)?.handle_get(blob, range).await.map_err(|_| ReplicaError::NotFound)?.1) },
        )
    }

    fn remove(&self, node: NodeId, blob: BlobId) -> BoxFuture<'_, Result<(), ReplicaError>> {
        Box::pin(async move {
            self.service(node)?.handle_remove(blob).await.map(|_| ()).map_err(|_| ReplicaError::NotFound)
        })
    }
}

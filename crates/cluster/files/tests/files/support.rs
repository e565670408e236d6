//! Stores in temporary folders, connected by in-memory replicators with fault injection.

use std::{
    collections::BTreeMap,
    fs::File,
    io,
    os::unix::fs::FileExt,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use flotilla_files::*;
use futures::future::BoxFuture;
use futures::{Stream, StreamExt, stream};
use parking_lot::Mutex;
use tempfile::TempDir;
use tokio::{runtime::Handle, sync::oneshot};

pub(crate) fn bytes_of(length: usize, seed: u64) -> Bytes {
    let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    let mut bytes = Vec::with_capacity(length + 8);
    while bytes.len() < length {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        bytes.extend_from_slice(&state.to_le_bytes());
    }
    bytes.truncate(length);
    bytes.into()
}

pub(crate) fn sha256_of(bytes: &[u8]) -> Sha256 {
    Sha256(ring::digest::digest(&ring::digest::SHA256, bytes).as_ref().try_into().unwrap())
}

pub(crate) fn digest_of(bytes: &[u8]) -> BlobDigest {
    BlobDigest::clear(sha256_of(bytes), bytes.len() as u64)
}

pub(crate) fn body(
    bytes: &Bytes,
    piece: usize,
) -> impl Stream<Item = Result<Bytes, io::Error>> + Send + 'static + use<> {
    let bytes = bytes.clone();
    let count = bytes.len().div_ceil(piece);
    stream::iter((0..count).map(move |number| Ok(bytes.slice(number * piece..((number + 1) * piece).min(bytes.len())))))
}

/// Segments of 1 MiB, so that tests fill several.
pub(crate) fn config(directory: &Path) -> BlobStoreConfig {
    BlobStoreConfig { segment_bytes: 1 << 20, reserve_bytes: 0, ..BlobStoreConfig::new(directory) }
}

pub(crate) fn open(directory: &Path) -> BlobStore {
    BlobStore::open(config(directory), Handle::current()).unwrap()
}

pub(crate) async fn put(store: &BlobStore, blob: BlobId, bytes: &Bytes) -> Result<BlobDigest, StoreError> {
    let mut writer = store.writer(blob, None)?;
    for piece in bytes.chunks(60_000) {
        writer.write(Bytes::copy_from_slice(piece)).await?;
    }
    writer.finish(None).await
}

pub(crate) async fn get(store: &BlobStore, blob: BlobId, range: ByteRange) -> Result<Bytes, StreamError> {
    collect(store.reader(blob).await?.stream(range)?, 1 << 30).await
}

pub(crate) fn is_no_space(error: &StoreError) -> bool {
    error.is_disk_full()
}

pub(crate) fn copy_folder(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_folder(&entry.path(), &target);
        } else {
            std::fs::copy(entry.path(), target).unwrap();
        }
    }
}

pub(crate) fn files_in(directory: &Path) -> Vec<std::path::PathBuf> {
    let mut names: Vec<_> = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect();
    names.sort();
    names
}

/// The files in a folder and in its subfolders, sorted by path.
pub(crate) fn files_below(directory: &Path) -> Vec<std::path::PathBuf> {
    files_in(directory)
        .into_iter()
        .flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] })
        .collect()
}

/// Flips one bit of the file that holds these bytes.
pub(crate) fn damage(directory: &Path, needle: &[u8]) {
    for folder in ["segments", "large"] {
        for path in files_below(&directory.join(folder)) {
            let bytes = std::fs::read(&path).unwrap();
            if let Some(position) = bytes.windows(needle.len()).position(|window| window == needle) {
                let file = File::options().write(true).open(path).unwrap();
                file.write_all_at(&[bytes[position] ^ 1], position as u64).unwrap();
                return;
            }
        }
    }
    panic!("the bytes are not there");
}

pub(crate) async fn wait_until(what: &str, mut predicate: impl FnMut() -> bool) {
    let deadline = tokio::time::Instant::now() + Duration::from_secs(60);
    while !predicate() {
        assert!(tokio::time::Instant::now() < deadline, "waited in vain until {what}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// Makes selected disk operations fail.
#[derive(Default)]
pub(crate) struct FaultyDisk {
    pub(crate) failing: Mutex<Option<(DiskOperation, io::ErrorKind)>>,
    pub(crate) syncs: AtomicU64,
    pub(crate) hold_syncs: AtomicBool,
    /// Threads whose names start with this prefix panic.
    pub(crate) panics_in: Mutex<Option<&'static str>>,
    pub(crate) is_full: AtomicBool,
    pub(crate) lacks_inodes: AtomicBool,
}

impl DiskGate for FaultyDisk {
    fn before(&self, operation: DiskOperation, _: u64) -> io::Result<()> {
        let panics_in = *self.panics_in.lock();
        let thread = std::thread::current();
        let is_told = panics_in.is_some_and(|name| thread.name().is_some_and(|own| own.starts_with(name)));
        assert!(!is_told, "told to panic");
        if operation == DiskOperation::Sync {
            self.syncs.fetch_add(1, Ordering::SeqCst);
            while self.hold_syncs.load(Ordering::SeqCst) {
                std::thread::yield_now();
            }
        }
        match *self.failing.lock() {
            Some((failing, kind)) if failing == operation => Err(kind.into()),
            _ => Ok(()),
        }
    }

    fn free_bytes(&self, measured_bytes: u64) -> u64 {
        if self.is_full.load(Ordering::SeqCst) { 0 } else { measured_bytes }
    }

    fn free_inodes(&self, measured: u64) -> u64 {
        if self.lacks_inodes.load(Ordering::SeqCst) { 0 } else { measured }
    }
}

/// A disk of fixed capacity that holds a single folder.
pub(crate) struct SmallDisk {
    pub(crate) directory: std::path::PathBuf,
    pub(crate) capacity_bytes: u64,
    /// How often the free space was queried.
    pub(crate) looks: AtomicU64,
    /// The lowest free space seen at any write or sync.
    pub(crate) lowest_bytes: AtomicU64,
}

impl SmallDisk {
    pub(crate) fn new(directory: &Path, capacity_bytes: u64) -> Arc<Self> {
        let directory = directory.to_path_buf();
        let looks = 0.into();
        let lowest_bytes = capacity_bytes.into();
        Arc::new(Self { directory, capacity_bytes, looks, lowest_bytes })
    }

    pub(crate) fn free(&self) -> u64 {
        let mut files = BTreeMap::new();
        measure(&self.directory, &mut files);
        self.capacity_bytes.saturating_sub(files.values().sum())
    }
}

/// Records the disk usage of each file under a folder. Files are keyed by inode, because they may vanish during the walk or move to a
/// folder that is visited later.
fn measure(directory: &Path, files: &mut BTreeMap<u64, u64>) {
    use std::os::unix::fs::MetadataExt;
    for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
        match entry.metadata() {
            Ok(metadata) if metadata.is_dir() => measure(&entry.path(), files),
            Ok(metadata) => drop(files.insert(metadata.ino(), metadata.blocks() * 512)),
            Err(_) => {}
        }
    }
}

impl DiskGate for SmallDisk {
    fn before(&self, _: DiskOperation, _: u64) -> io::Result<()> {
        self.lowest_bytes.fetch_min(self.free(), Ordering::SeqCst);
        Ok(())
    }

    fn free_bytes(&self, _: u64) -> u64 {
        self.looks.fetch_add(1, Ordering::SeqCst);
        self.free()
    }
}

/// How a node responds to requests.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Mood {
    Healthy,
    Unreachable,
    /// Transfers this many bytes, then fails.
    FailsAfter(usize),
    /// Transfers this many bytes, then hangs.
    HangsAfter(usize),
    /// Flips a bit.
    Garbles,
}

pub(crate) struct Node {
    pub(crate) store: BlobStore,
    pub(crate) disk: Arc<FaultyDisk>,
    pub(crate) mood: Mutex<Mood>,
    pub(crate) asked: AtomicU64,
    /// Bytes of copies received.
    pub(crate) received: AtomicU64,
    pub(crate) empty_pieces: AtomicU64,
    _directory: TempDir,
}

impl Node {
    pub(crate) fn set(&self, mood: Mood) {
        *self.mood.lock() = mood;
    }
}

pub(crate) struct Fleet {
    pub(crate) nodes: BTreeMap<NodeId, Arc<Node>>,
}

struct InMemory(Arc<Fleet>);

pub(crate) fn fleet(count: u64) -> Arc<Fleet> {
    let node = || {
        let directory = tempfile::tempdir().unwrap();
        let disk = Arc::new(FaultyDisk::default());
        let config = BlobStoreConfig { gate: disk.clone(), reserve_bytes: 1 << 20, ..config(directory.path()) };
        let store = BlobStore::open(config, Handle::current()).unwrap();
        let mood = Mutex::new(Mood::Healthy);
        Arc::new(Node {
            store,
            disk,
            mood,
            asked: 0.into(),
            received: 0.into(),
            empty_pieces: 0.into(),
            _directory: directory,
        })
    };
    Arc::new(Fleet { nodes: (1..=count).map(|number| (NodeId(number), node())).collect() })
}

impl Fleet {
    pub(crate) fn node(&self, number: u64) -> &Arc<Node> {
        &self.nodes[&NodeId(number)]
    }

    pub(crate) fn files(self: &Arc<Self>, number: u64) -> Files {
        self.files_with(number, FilesConfig::default())
    }

    /// Waits for replicas long enough that a busy machine does not make a healthy one look slow.
    pub(crate) fn files_with(self: &Arc<Self>, number: u64, config: FilesConfig) -> Files {
        let minute = Duration::from_secs(60);
        self.files_as_configured(
            number,
            FilesConfig { replica_stall_timeout: minute, replica_patience: minute, ..config },
        )
    }

    /// Gives up on a hanging node.
    pub(crate) fn impatient_files(self: &Arc<Self>, number: u64) -> Files {
        self.files_as_configured(number, FilesConfig::default()).with_stall_timeout(Duration::from_secs(2))
    }

    pub(crate) fn files_as_configured(self: &Arc<Self>, number: u64, config: FilesConfig) -> Files {
        Files::new(NodeId(number), self.node(number).store.clone(), self.replicator(), config, Handle::current())
    }

    pub(crate) fn replicator(self: &Arc<Self>) -> Arc<dyn Replicator> {
        Arc::new(InMemory(Arc::clone(self)))
    }

    pub(crate) fn request(&self, blob: u128, replicas: usize, candidates: &[u64]) -> UploadRequest {
        UploadRequest {
            blob: BlobId(blob),
            length: None,
            sha256: None,
            limit_bytes: u64::MAX,
            replicas,
            candidates: candidates.iter().map(|number| NodeId(*number)).collect(),
            gathered_max: 0,
        }
    }
}

fn in_mood(mood: Mood, chunks: ChunkStream) -> ChunkStream {
    let mut passed = 0;
    let chunks = chunks.map(move |chunk| (chunk, mood)).then(move |(chunk, mood)| {
        passed += chunk.as_ref().map_or(0, |chunk: &Bytes| chunk.len());
        let passed = passed;
        async move {
            match mood {
                Mood::FailsAfter(limit) if passed > limit => {
                    Err(ReplicaError::Unreachable("link was cut".into()).into())
                }
                Mood::HangsAfter(limit) if passed > limit => std::future::pending().await,
                Mood::Garbles => chunk.map(|chunk| {
                    let mut garbled = chunk.to_vec();
                    garbled.iter_mut().take(1).for_each(|byte| *byte ^= 1);
                    garbled.into()
                }),
                _ => chunk,
            }
        }
    });
    Box::pin(chunks)
}

impl Replicator for InMemory {
    fn reaches(&self, node: NodeId) -> bool {
        *self.0.nodes[&node].mood.lock() != Mood::Unreachable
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
            let node = &self.0.nodes[&node];
            node.asked.fetch_add(1, Ordering::SeqCst);
            let mood = *node.mood.lock();
            if mood == Mood::Unreachable {
                return Err(ReplicaError::Unreachable("no link".into()));
            }
            let service = FileService::new(node.store.clone());
            let receiver = Arc::clone(node);
            let chunks: ChunkStream = Box::pin(chunks.inspect(move |chunk| {
                let length = chunk.as_ref().map_or(0, |chunk| chunk.len() as u64);
                receiver.received.fetch_add(length, Ordering::SeqCst);
                receiver.empty_pieces.fetch_add((length == 0).into(), Ordering::SeqCst);
            }));
            service
                .handle_put(blob, length, in_mood(mood, chunks), Some(seal))
                .await
                .map_err(|error| ReplicaError::Refused(error.to_string()))
        })
    }

    fn get(&self, node: NodeId, blob: BlobId, range: ByteRange) -> BoxFuture<'_, Result<ChunkStream, ReplicaError>> {
        Box::pin(async move {
            let node = &self.0.nodes[&node];
            node.asked.fetch_add(1, Ordering::SeqCst);
            let mood = *node.mood.lock();
            if mood == Mood::Unreachable {
                return Err(ReplicaError::Unreachable("no link".into()));
            }
            let answer = FileService::new(node.store.clone()).handle_get(blob, range).await;
            Ok(in_mood(mood, answer.map_err(|_| ReplicaError::NotFound)?.1))
        })
    }

    fn get_many<'a>(&'a self, node: NodeId, blobs: &'a [BlobId]) -> BoxFuture<'a, Result<ChunkStream, ReplicaError>> {
        Box::pin(async move {
            let node = &self.0.nodes[&node];
            node.asked.fetch_add(1, Ordering::SeqCst);
            Ok(in_mood(*node.mood.lock(), node.store.read_batch(blobs.to_vec())))
        })
    }

    fn remove(&self, node: NodeId, blob: BlobId) -> BoxFuture<'_, Result<(), ReplicaError>> {
        Box::pin(async move {
            let node = &self.0.nodes[&node];
            FileService::new(node.store.clone())
                .handle_remove(blob)
                .await
                .map(|_| ())
                .map_err(|_| ReplicaError::NotFound)
        })
    }
}

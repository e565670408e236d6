//! Encrypted uploads and reads, with a real state and real keys.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use flotilla_cipher::{CHUNK_BYTES, HEADER_BYTES, TAG_BYTES, decrypt, stored_length};
use flotilla_files::*;
use flotilla_model::{ChangeEncryption, Command, CreateCluster, Release, State};
use flotilla_pki::{ClusterSecret, SecretSet};
use futures::future::BoxFuture;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::support::*;

const BLOB: BlobId = BlobId(1);

struct Scene {
    fleet: Arc<Fleet>,
    state: Arc<Mutex<State>>,
    secrets: SecretSet,
    keyring: Keyring,
}

impl Scene {
    /// Three nodes and one data key.
    fn new() -> Self {
        let mut state = State::default();
        state
            .apply(&Command::Members(CreateCluster { id: 1, name: "x".to_owned(), parameters: vec![], now_ms: 1 }))
            .unwrap();
        state.apply(&state.use_formats(Release::newest(), "test", 1)).unwrap();
        let state = Arc::new(Mutex::new(state));
        let secrets = SecretSet::new(ClusterSecret::generate().unwrap());
        let shared = Arc::clone(&state);
        let keyring = Keyring::new(secrets.clone().into(), move || Arc::new(shared.lock().clone()));
        let scene = Self { fleet: fleet(3), state, secrets, keyring };
        scene.add_key(1, &scene.secrets);
        scene
    }

    fn add_key(&self, number: u32, secrets: &SecretSet) {
        let change = new_data_key(number, secrets).unwrap();
        self.state.lock().apply(&Command::Encryption(ChangeEncryption { change, now_ms: 1 })).unwrap();
    }

    fn files(&self, node: u64) -> Files {
        self.fleet.files_with(node, FilesConfig { keyring: self.keyring.clone(), ..FilesConfig::default() })
    }

    /// Uploads to nodes 1 and 2.
    async fn upload(&self, blob: u128, bytes: &Bytes) -> StoredBlob {
        self.files(1).upload(self.fleet.request(blob, 2, &[2]), body(bytes, 9_999)).await.unwrap()
    }

    /// Returns the bytes that were handed out, and whether the read succeeded.
    async fn read(&self, node: u64, upload: &StoredBlob, range: Range<usize>) -> (Vec<u8>, bool) {
        let range = ByteRange::new(range.start as u64..range.end as u64);
        let mut download = self.files(node).read_contents(Location::of_upload(BLOB, upload), range).await.unwrap();
        let mut bytes = Vec::new();
        while let Some(chunk) = download.chunks.next().await {
            let Ok(chunk) = chunk else { return (bytes, false) };
            bytes.extend_from_slice(&chunk);
        }
        (bytes, true)
    }

    async fn stored(&self, node: u64, blob: BlobId) -> Bytes {
        get(&self.fleet.node(node).store, blob, ByteRange::ALL).await.unwrap()
    }

    /// Replaces a node's copy in a way that the store's own checksums do not reveal.
    async fn replace(&self, node: u64, bytes: Vec<u8>) {
        let store = &self.fleet.node(node).store;
        store.delete(BLOB).await.unwrap();
        put(store, BLOB, &bytes.into()).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_copies_are_the_same_ciphertext_and_every_range_reads_in_clear() {
    const C: usize = CHUNK_BYTES;
    for length in [0, 1, C - 1, C, C + 1, 4 * C, 16 * C, 200 * C + 17] {
        let scene = Scene::new();
        let bytes = bytes_of(length, 3);
        let upload = scene.upload(1, &bytes).await;
        assert_eq!(BlobDigest::clear(upload.sha256, upload.length), digest_of(&bytes));
        let stored = scene.stored(1, BLOB).await;
        let ciphertext = upload.encryption.as_ref().unwrap().ciphertext;
        assert_eq!(
            (BlobHash::of(HashAlgorithm::Blake3, &stored), stored.len() as u64),
            (ciphertext.hash, ciphertext.length)
        );
        assert!(stored == scene.stored(2, BLOB).await, "{length}");
        assert!(decrypt(&scene.keyring.get(1).unwrap(), &BLOB.0.to_be_bytes(), &stored).unwrap() == bytes, "{length}");
        let mut edges = vec![0, 1, C - 1, C, C + 1, 3 * C, 70 * C + 5, length.saturating_sub(1), length];
        edges.retain(|edge| *edge <= length);
        for (start, end) in edges.iter().flat_map(|start| edges.iter().map(move |end| (*start, *end))) {
            for node in [1, 3].into_iter().filter(|_| start <= end) {
                let (read, is_complete) = scene.read(node, &upload, start..end).await;
                assert!(is_complete && read == bytes[start..end], "{start}..{end} of {length} on node {node}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ciphertext_under_either_hash_is_verified_and_repaired_without_a_key() {
    let scene = Scene::new();
    let mut uploads = Vec::new();
    for length in [5_000, 700_000] {
        let blob = uploads.len() as u128 + 1;
        let ciphertext = scene.upload(blob, &bytes_of(length, 3)).await.encryption.unwrap().ciphertext;
        assert_eq!(ciphertext.hash.algorithm(), HashAlgorithm::Blake3);
        uploads.push((BlobId(blob), BlobDigest { hash: ciphertext.hash, length: ciphertext.length }));
        // Releases before 0.10 stored ciphertext under its SHA-256.
        let bytes = scene.stored(1, BlobId(blob)).await;
        let older = BlobId(blob + 1);
        put(&scene.fleet.node(1).store, older, &bytes).await.unwrap();
        let digest = put(&scene.fleet.node(2).store, older, &bytes).await.unwrap();
        assert_eq!(digest.hash.algorithm(), HashAlgorithm::Sha256);
        uploads.push((older, digest));
    }
    let keyless = |node| scene.fleet.files_with(node, FilesConfig::default());
    for (blob, digest) in uploads.iter().copied() {
        let mut wrong = digest;
        wrong.hash.0[31] ^= 1;
        keyless(3).repair(blob, wrong, &[NodeId(2)]).await.unwrap_err();
        let request = ReadRequest { blob, digest, range: ByteRange::ALL, holders: vec![NodeId(2)] };
        assert!(digest.hash.matches(&collect(keyless(3).read(request).await.unwrap().chunks, 1 << 20).await.unwrap()));
        keyless(3).repair(blob, digest, &[NodeId(2)]).await.unwrap();
    }
    for node in 1..=3 {
        assert_eq!(keyless(node).verify_copies(&uploads).await.len(), uploads.len(), "node {node}");
    }
}

/// Holds its only connection for as long as a range is open, and refuses where a real store's pool would wait.
struct OneConnection {
    object: Bytes,
    connection: Arc<Semaphore>,
}

impl ObjectSource for OneConnection {
    fn has(&self, _: BlobId) -> bool {
        true
    }

    fn get(&self, _: BlobId, range: Range<u64>) -> BoxFuture<'_, Result<ChunkStream, StreamError>> {
        Box::pin(async move {
            let held =
                self.connection.clone().try_acquire_owned().map_err(|_| StreamError::Aborted("in use".into()))?;
            let piece = self.object.slice(range.start as usize..range.end as usize);
            Ok(stream::iter([Ok(piece)]).inspect(move |_| assert_eq!(held.num_permits(), 1)).boxed())
        })
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_range_from_an_object_store_needs_one_connection() {
    let scene = Scene::new();
    let bytes = bytes_of(3 * CHUNK_BYTES, 5);
    let upload = scene.upload(1, &bytes).await;
    let store = OneConnection { object: scene.stored(1, BLOB).await, connection: Arc::new(Semaphore::new(1)) };
    for node in [1, 2] {
        scene.fleet.node(node).store.delete(BLOB).await.unwrap();
    }
    let config = FilesConfig { keyring: scene.keyring, objects: Some(Arc::new(store)), ..FilesConfig::default() };
    let files = scene.fleet.files_with(3, config);
    let range = 2 * CHUNK_BYTES as u64..bytes.len() as u64;
    let download = files.read_contents(Location::of_upload(BLOB, &upload), ByteRange::new(range)).await.unwrap();
    let pieces: Vec<Bytes> = download.chunks.map(Result::unwrap).collect().await;
    assert!(pieces.concat() == bytes[2 * CHUNK_BYTES..]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_changed_byte_is_never_handed_out_and_another_copy_is_used() {
    let scene = Scene::new();
    let bytes = bytes_of(40 * CHUNK_BYTES + 5, 4);
    let upload = scene.upload(1, &bytes).await;
    let intact = scene.stored(1, BLOB).await.to_vec();
    let late_chunk = HEADER_BYTES + 30 * (CHUNK_BYTES + TAG_BYTES);
    for at in (0..HEADER_BYTES).step_by(3).chain([HEADER_BYTES, late_chunk, intact.len() - 1]) {
        let mut changed = intact.clone();
        changed[at] ^= 1;
        scene.replace(1, changed.clone()).await;
        scene.replace(2, intact.clone()).await;
        for node in [1, 3] {
            assert!(scene.read(node, &upload, 0..bytes.len()).await == (bytes.to_vec(), true), "{at}, node {node}");
        }
        scene.replace(2, changed).await;
        let (read, is_complete) = scene.read(1, &upload, 0..bytes.len()).await;
        assert!(!is_complete && read.len() < bytes.len() && bytes.starts_with(&read), "{at}");
    }
    assert!(scene.fleet.node(1).store.counters().corrupt_found.load(Ordering::Relaxed) > 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_ciphertext_of_one_blob_does_not_pass_for_another() {
    let scene = Scene::new();
    let upload = scene.upload(1, &bytes_of(100, 1)).await;
    scene.upload(2, &bytes_of(100, 2)).await;
    for node in [1, 2] {
        scene.replace(node, scene.stored(1, BlobId(2)).await.to_vec()).await;
    }
    assert_eq!(scene.read(1, &upload, 0..100).await, (vec![], false));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn limits_lengths_and_checksums_apply_to_the_clear_bytes() {
    let scene = Scene::new();
    let bytes = bytes_of(300_000, 5);
    let exact = UploadRequest {
        length: Some(300_000),
        sha256: Some(sha256_of(&bytes)),
        limit_bytes: 300_000,
        ..scene.fleet.request(1, 2, &[2])
    };
    let upload = async |request| scene.files(1).upload(request, body(&bytes, 7_000)).await;
    let refused = upload(UploadRequest { length: None, limit_bytes: 299_999, ..exact.clone() }).await;
    assert!(matches!(refused, Err(UploadError::TooLarge { limit_bytes: 299_999 })), "{refused:?}");
    let refused = upload(UploadRequest { length: Some(299_999), ..exact.clone() }).await;
    assert!(matches!(refused, Err(UploadError::WrongLength { announced: 299_999, actual: 300_000 })), "{refused:?}");
    let refused = upload(UploadRequest { sha256: Some(Sha256([1; 32])), ..exact.clone() }).await;
    assert!(matches!(refused, Err(UploadError::WrongChecksum { actual }) if actual == digest_of(&bytes)));
    assert!(scene.fleet.node(1).store.is_empty() && scene.fleet.node(2).store.is_empty());
    upload(exact).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_at_the_limit_is_still_carried_in_the_log() {
    let scene = Scene::new();
    for (length, is_carried) in [(0, true), (16 << 10, true), ((16 << 10) + 1, false)] {
        let bytes = bytes_of(length, 6);
        let blob = BlobId(length as u128);
        let request = UploadRequest { gathered_max: 16 << 10, ..scene.fleet.request(blob.0, 2, &[2]) };
        let upload = scene.files(1).upload(request, body(&bytes, 1_000)).await.unwrap();
        let carried = upload.wrap(Command::Tick { now_ms: 1 }).carried_contents().map(|bytes| bytes.len() as u64);
        assert_eq!(carried, is_carried.then_some(stored_length(length as u64)));
        let start = scene.files(1).read_upload(blob, &upload, length as u64 / 2).await.unwrap();
        assert!(collect(start, length).await.unwrap() == bytes[..length / 2]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_of_64_kib_takes_one_buffer_on_each_node() {
    let scene = Scene::new();
    scene.upload(1, &bytes_of(64 << 10, 1)).await;
    let peaks = [1, 2].map(|node| scene.fleet.node(node).store.buffers().used_peak_bytes());
    assert_eq!(peaks, [128 << 10; 2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_body_is_encrypted_correctly_in_pieces_of_any_size() {
    let scene = Scene::new();
    let bytes = bytes_of(70 * CHUNK_BYTES + 3, 2);
    for (blob, piece) in (1_u128..).zip([61, CHUNK_BYTES - 1, CHUNK_BYTES, CHUNK_BYTES + 1, 255 << 10, bytes.len()]) {
        let upload = scene.files(1).upload(scene.fleet.request(blob, 2, &[2]), body(&bytes, piece)).await.unwrap();
        assert_eq!(BlobDigest::clear(upload.sha256, upload.length), digest_of(&bytes), "{piece}");
        let stored = scene.stored(2, BlobId(blob)).await;
        assert!(decrypt(&scene.keyring.get(1).unwrap(), &blob.to_be_bytes(), &stored).unwrap() == bytes, "{piece}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_is_in_use_until_the_upload_that_took_it_is_dropped() {
    let scene = Scene::new();
    let upload = scene.upload(1, &bytes_of(10, 1)).await;
    scene.add_key(2, &scene.secrets);
    assert_eq!(scene.upload(2, &bytes_of(10, 1)).await.encryption.unwrap().ciphertext.key, 2);
    assert!(scene.keyring.is_in_use(1) && !scene.keyring.is_in_use(2));
    drop(upload);
    assert!(!scene.keyring.is_in_use(1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_is_stored_in_clear_if_the_key_cannot_be_opened() {
    let scene = Scene::new();
    scene.add_key(2, &SecretSet::new(ClusterSecret::generate().unwrap()));
    let refused = scene.files(1).upload(scene.fleet.request(1, 1, &[]), body(&bytes_of(10, 1), 10)).await;
    assert!(matches!(refused, Err(UploadError::Key(KeyError::Sealed(2)))), "{refused:?}");
    assert!(scene.fleet.node(1).store.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn contents_that_were_just_deleted_are_still_read_in_clear() {
    let scene = Scene::new();
    let bytes = bytes_of(20_000, 7);
    scene.upload(1, &bytes).await;
    scene.fleet.files(1).upload(scene.fleet.request(2, 1, &[]), body(&bytes, 9_999)).await.unwrap();
    for blob in [BLOB, BlobId(2)] {
        let location = scene.files(1).locate(&State::default(), blob, digest_of(&bytes));
        let download = scene.files(1).read_contents(location, ByteRange::ALL).await.unwrap();
        assert!(collect(download.chunks, 20_000).await.unwrap() == bytes, "{blob}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_interrupted_copy_yields_its_whole_chunks_in_clear() {
    let scene = Scene::new();
    let bytes = bytes_of(1 << 20, 8);
    scene.upload(1, &bytes).await;
    let (queue, mut remains) = tokio::sync::mpsc::channel(1);
    let service = FileService::new(scene.fleet.node(3).store.clone()).with_remains(queue);
    // 768 KiB are kept of each.
    for (sent, clear_bytes) in [(scene.stored(1, BLOB).await, 47 * CHUNK_BYTES), (bytes.clone(), 48 * CHUNK_BYTES)] {
        let broken = stream::iter([Ok(sent.slice(..1 << 20)), Err(StreamError::Aborted("cut".into()))]);
        service.handle_put(BLOB, None, broken, None).await.unwrap_err();
        let (length, chunks) = scene.files(3).open_partial_copy(remains.try_recv().unwrap()).await.unwrap();
        assert_eq!(length, clear_bytes as u64);
        assert!(collect(chunks, 1 << 20).await.unwrap() == bytes[..clear_bytes]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_other_node_hears_from_a_client_that_sends_less_than_a_chunk() {
    let scene = Scene::new();
    let start = bytes_of(64 << 10, 9);
    let other = Arc::clone(scene.fleet.node(2));
    // The client sends single bytes until the other node has received two empty pieces.
    let trickle = stream::unfold(other, |other| async move {
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        (other.empty_pieces.load(Ordering::SeqCst) < 2).then(|| (Ok::<_, io::Error>(Bytes::from_static(b"x")), other))
    });
    let source = body(&start, 64 << 10).chain(trickle.take(3_000));
    let upload = scene.files(1).upload(scene.fleet.request(1, 2, &[2]), source).await.unwrap();
    assert!(upload.length < (64 << 10) + 3_000, "the other node heard nothing for a minute");
    assert!(scene.stored(1, BLOB).await == scene.stored(2, BLOB).await);
}

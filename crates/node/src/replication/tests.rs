//! Replication on a node with a real log. Its only peer is a folder that can be made unreachable.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::atomic::AtomicBool;

use bytes::Bytes;
use flotilla_consensus::disk::DirectoryDisk;
use flotilla_consensus::{Config, PeerAddress, TrafficClass, Transport, TransportError};
use flotilla_files::{
    BlobDigest, BlobStore, BlobStoreConfig, ByteRange, ChunkStream, FileService, FilesConfig, ReplicaError, Replicator,
    Seal,
};
use flotilla_model::{
    AccountName, AdmitMember, Authority, ContentsWritten, CreateCluster, CreateJoinToken, EncodedCommand, FilePath,
    FileStored, MemberRole, NodeLost, NodeStarted, ParameterChange, Password, Payload, Protocol, PutAccount,
    PutCondition, Release, RemoveFile, ReplicaLost, SessionId, SetMemberZone, Sha256, StoreFile, ZoneName,
};
use futures::future::BoxFuture;
use tempfile::TempDir;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::copying::CopyPurpose;
use super::inventory::StoreInventory;
use super::repair::RepairSearch;
use super::*;

const HERE: NodeId = NodeId(1);
const OTHER: NodeId = NodeId(2);
pub(super) const LONG_AGO_MS: u64 = 1_000_000;

struct NoPeers;

impl Transport for NoPeers {
    fn call(
        &self,
        _: NodeId,
        _: TrafficClass,
        _: Vec<Bytes>,
        _: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async move { Err(TransportError::Unreachable { reason: "there are no peers".to_owned() }) })
    }
}

struct Peer {
    store: BlobStore,
    is_up: AtomicBool,
}

impl Replicator for Peer {
    fn reaches(&self, _: NodeId) -> bool {
        false
    }

    fn put(
        &self,
        _: NodeId,
        _: BlobId,
        _: Option<u64>,
        _: ChunkStream,
        _: oneshot::Receiver<Seal>,
    ) -> BoxFuture<'_, Result<BlobDigest, ReplicaError>> {
        Box::pin(async move { Err(ReplicaError::Refused("nothing is sent here".to_owned())) })
    }

    fn get(&self, _: NodeId, blob: BlobId, range: ByteRange) -> BoxFuture<'_, Result<ChunkStream, ReplicaError>> {
        Box::pin(async move {
            if !self.is_up.load(Ordering::Relaxed) {
                return Err(ReplicaError::Unreachable("it is down".to_owned()));
            }
            let found = FileService::new(self.store.clone()).handle_get(blob, range).await;
            Ok(found.map_err(|_| ReplicaError::NotFound)?.1)
        })
    }

    fn get_many<'a>(&'a self, _: NodeId, blobs: &'a [BlobId]) -> BoxFuture<'a, Result<ChunkStream, ReplicaError>> {
        Box::pin(async move {
            if !self.is_up.load(Ordering::Relaxed) {
                return Err(ReplicaError::Unreachable("it is down".to_owned()));
            }
            Ok(self.store.read_batch(blobs.to_vec()))
        })
    }

    fn remove(&self, _: NodeId, _: BlobId) -> BoxFuture<'_, Result<(), ReplicaError>> {
        Box::pin(async move { Ok(()) })
    }
}

impl CopyHolders for Peer {
    fn disk_size_bytes(&self, _: NodeId) -> BoxFuture<'_, anyhow::Result<u64>> {
        Box::pin(async move { Ok(self.store.disk_size_bytes()?) })
    }

    fn verify<'a>(
        &'a self,
        _: NodeId,
        copies: &'a [(BlobId, BlobDigest)],
        _: Duration,
    ) -> BoxFuture<'a, anyhow::Result<Vec<BlobId>>> {
        Box::pin(async move {
            if !self.is_up.load(Ordering::Relaxed) {
                anyhow::bail!("it is down");
            }
            let itself = Arc::new(Self { store: self.store.clone(), is_up: AtomicBool::new(false) });
            let files = Files::new(OTHER, self.store.clone(), itself, FilesConfig::default(), Handle::current());
            Ok(files.verify_copies(copies).await)
        })
    }
}

struct Scene {
    replication: Replication,
    peer: Arc<Peer>,
    dir: TempDir,
}

async fn put(store: &BlobStore, bytes: &[u8], blob: BlobId) -> BlobDigest {
    let mut writer = store.writer(blob, None).unwrap();
    writer.write(Bytes::copy_from_slice(bytes)).await.unwrap();
    writer.finish(None).await.unwrap()
}

pub(super) fn admitted(node: NodeId, token: Option<Sha256>) -> Command {
    let authority = Authority {
        fingerprint: format!("ca{node}"),
        certificate_pem: "PEM".to_owned(),
        node: None,
        added_ms: LONG_AGO_MS,
    };
    Command::Members(AdmitMember(AdmitMember {
        token,
        name: format!("node{node}"),
        role: MemberRole::Full,
        mesh_address: format!("node{node}:44431"),
        admin_url: format!("https://node{node}:8444"),
        transfer_url: format!("https://node{node}:8443"),
        authority,
        zone: None,
        now_ms: LONG_AGO_MS,
    }))
}

pub(super) fn started(node: NodeId) -> Command {
    Command::Members(NodeStarted(NodeStarted {
        node,
        session: SessionId(node.0),
        version: "1".to_owned(),
        mesh_address: format!("node{node}:44431"),
        admin_url: format!("https://node{node}:8444"),
        transfer_url: format!("https://node{node}:8443"),
        now_ms: LONG_AGO_MS,
    }))
}

pub(super) fn stored(blob: BlobId, digest: BlobDigest) -> Command {
    Command::from(FileStored {
        account: AccountName::parse("ann").unwrap(),
        path: FilePath::parse(&blob.to_string()).unwrap(),
        blob,
        length: digest.length,
        sha256: Sha256(digest.hash.0),
        holders: vec![HERE, OTHER],
        node: HERE,
        protocol: Protocol::Https,
        remote: "127.0.0.1".to_owned(),
        condition: PutCondition::Any,
        started_ms: LONG_AGO_MS,
        now_ms: LONG_AGO_MS,
    })
}

fn set(name: &str, value: &str) -> Command {
    Command::set_parameter(
        ParameterChange { name: name.to_owned(), node: None, value: Some(value.to_owned()), expected_version: None },
        "ada".to_owned(),
        LONG_AGO_MS,
    )
}

impl Scene {
    /// Starts with two running members.
    async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let disk = Arc::new(DirectoryDisk::open(&dir.path().join("raft")).unwrap());
        let consensus = Consensus::start(Config::new(HERE), disk, Arc::new(NoPeers)).await.unwrap();
        let open = |name| BlobStore::open(BlobStoreConfig::new(dir.path().join(name)), Handle::current()).unwrap();
        let peer = Arc::new(Peer { store: open("peer"), is_up: AtomicBool::new(true) });
        let config = FilesConfig { carried: small_files::carried(consensus.clone()), ..FilesConfig::default() };
        let files = Files::new(HERE, open("here"), peer.clone(), config, Handle::current());
        let replication = Replication::new(HERE, files, consensus, peer.clone(), Arc::default(), Passes::default());
        let scene = Self { replication, peer, dir };
        scene.replication.consensus.initialize(PeerAddress::default()).await.unwrap();
        let token = Sha256([7; 32]);
        let create =
            Command::Members(CreateCluster { id: 5, name: "two".to_owned(), parameters: vec![], now_ms: LONG_AGO_MS });
        let join = Command::Members(CreateJoinToken {
            secret_hash: token,
            expires_ms: LONG_AGO_MS + 1_000,
            created_by: "ada".to_owned(),
            now_ms: LONG_AGO_MS,
            host: None,
        });
        let account = Command::Partners(PutAccount(PutAccount {
            password: Some(Password::Hash("$argon2id$".to_owned())),
            ..PutAccount::new(AccountName::parse("ann").unwrap(), LONG_AGO_MS)
        }));
        let members = [admitted(HERE, None), join, admitted(OTHER, Some(token)), started(HERE), started(OTHER)];
        scene.propose(&[&[create][..], &members, &[account]].concat()).await;
        scene
    }

    async fn propose(&self, commands: &[Command]) {
        for applied in self.replication.consensus.propose_many(commands).await.unwrap() {
            applied.outcome.unwrap();
        }
    }

    async fn other_goes(&self) {
        self.peer.is_up.store(false, Ordering::Relaxed);
        let session = SessionId(OTHER.0);
        let reason = "test".to_owned();
        self.propose(&[Command::Members(NodeLost { node: OTHER, session, reason, now_ms: LONG_AGO_MS })]).await;
    }

    async fn other_comes_back(&self) {
        self.peer.is_up.store(true, Ordering::Relaxed);
        self.propose(&[started(OTHER)]).await;
    }

    /// Flips a bit in this node's copy of the large blob 1.
    fn damage(&self) {
        let mut files = std::fs::read_dir(self.dir.path().join("here/large/by-id/001")).unwrap();
        let path = files.next().unwrap().unwrap().path();
        let first = std::fs::read(&path).unwrap()[0];
        File::options().write(true).open(path).unwrap().write_all_at(&[first ^ 1], 0).unwrap();
    }

    async fn re_read(&self) {
        self.replication.scrub_batch(&mut self.replication.passes.resume(scrubbing::SCRUB)).await;
    }

    async fn sweep(&self, grace_ms: u64) {
        self.replication.sweep(&mut self.replication.passes.resume(sweeping::SWEEP), grace_ms).await;
    }

    /// Runs a full scan: missing copies are reported, replaced and counted. Returns the number of blobs with too few copies.
    async fn look(&self) -> u64 {
        let replication = &self.replication;
        let passes = Passes::default();
        let mut inventory = StoreInventory::new(&passes);
        let mut search = RepairSearch::new(&passes);
        for _ in 0..2 {
            replication.take_inventory(&mut inventory).await;
            while replication.repair_batch(&mut search).await {}
        }
        self.replication.counters.under_replicated(&self.replication.consensus.view().state)
    }

    fn holders(&self, blob: BlobId) -> Vec<NodeId> {
        self.replication.consensus.view().state.contents.get(&blob).unwrap().holders.clone()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_copy_is_kept_until_a_good_one_arrives() {
    let scene = Scene::start().await;
    let blob = BlobId(1);
    let bytes = vec![3; 400_000];
    let store = scene.replication.files.store().clone();
    let digest = put(&store, &bytes, blob).await;
    put(&scene.peer.store, &bytes, blob).await;
    scene.propose(&[stored(blob, digest)]).await;
    scene.damage();
    scene.other_goes().await;
    scene.re_read().await;
    assert_eq!(scene.look().await, 1, "an administrator sees it");
    assert!(store.contains(blob), "it may be the last that can be reached");
    assert_eq!(scene.holders(blob), [OTHER], "nobody relies on it");

    scene.other_comes_back().await;
    assert_eq!(scene.look().await, 0);
    assert_eq!(store.verify(blob).await.unwrap(), digest);
    assert_eq!(scene.holders(blob), [HERE, OTHER]);
    scene.replication.consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_missing_copy_is_replaced() {
    let scene = Scene::start().await;
    let store = scene.replication.files.store().clone();
    let mut digests = Vec::new();
    for (blob, length) in [(BlobId(1), 1_000), (BlobId(2), 400_000)] {
        let digest = put(&scene.peer.store, &vec![5; length], blob).await;
        scene.propose(&[stored(blob, digest)]).await;
        digests.push((blob, digest));
    }
    scene.other_goes().await;
    assert_eq!(scene.look().await, 2);
    scene.other_comes_back().await;
    assert_eq!(scene.look().await, 0);
    for (blob, digest) in digests {
        assert_eq!(store.verify(blob).await.unwrap(), digest);
        assert_eq!(scene.holders(blob), [HERE, OTHER]);
    }
    scene.replication.consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_copy_is_removed_when_there_are_enough_good_ones() {
    let scene = Scene::start().await;
    let blob = BlobId(1);
    let bytes = vec![3; 400_000];
    let store = scene.replication.files.store().clone();
    let digest = put(&store, &bytes, blob).await;
    scene.propose(&[stored(blob, digest)]).await;
    scene.damage();
    scene.re_read().await;
    scene.propose(&[set("Files.replicas", "1")]).await;
    assert_eq!(scene.look().await, 0);
    assert_eq!(scene.holders(blob), [OTHER]);
    assert!(!store.contains(blob));
    scene.replication.consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_copy_is_kept_even_if_damaged() {
    let scene = Scene::start().await;
    let blob = BlobId(1);
    let bytes = vec![3; 400_000];
    let digest = put(scene.replication.files.store(), &bytes, blob).await;
    scene.propose(&[stored(blob, digest), Command::Contents(ReplicaLost { blob, node: OTHER })]).await;
    scene.damage();
    scene.re_read().await;
    assert_eq!(scene.look().await, 1);
    assert_eq!(scene.holders(blob), [HERE]);
    assert!(scene.replication.files.store().contains(blob));
    scene.replication.consensus.shutdown().await;
}

/// A three-byte file whose contents are carried in the command.
fn carried(blob: BlobId, holders: Vec<NodeId>) -> Command {
    let bytes = b"abc";
    let sha256 = ring::digest::digest(&ring::digest::SHA256, bytes);
    let digest = BlobDigest::clear(Sha256(sha256.as_ref().try_into().unwrap()), 3);
    let mut file = stored(blob, digest);
    if let Command::Files(StoreFile(StoreFile { file: FileStored { holders: of_file, .. }, .. })) = &mut file {
        *of_file = holders;
    }
    Command::WithContents { ciphertext: None, carried: Some(Payload::new(bytes)), command: EncodedCommand::new(&file) }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_carried_file_that_is_replaced_stays_readable_for_its_reader() {
    let scene = Scene::start().await;
    let state = || Arc::clone(&scene.replication.consensus.view().state);
    scene.propose(&[state().use_formats(Release::newest(), "ada", LONG_AGO_MS)]).await;
    // Only the reader's state has the file.
    let mut earlier = flotilla_model::State::clone(&state());
    earlier.apply(&carried(BlobId(1), vec![HERE, OTHER])).unwrap();
    let location = flotilla_files::Location::of(&earlier, BlobId(1)).unwrap();
    let download = scene.replication.files.read_contents(location, flotilla_files::ByteRange::ALL).await.unwrap();
    assert_eq!(flotilla_files::collect(download.chunks, 3).await.unwrap(), &b"abc"[..]);
    scene.replication.consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn contents_carried_by_the_log_are_written_to_disk() {
    let scene = Scene::start().await;
    let state = || Arc::clone(&scene.replication.consensus.view().state);
    scene.propose(&[state().use_formats(Release::newest(), "ada", LONG_AGO_MS)]).await;
    let blobs: Vec<BlobId> = (1..=300).map(BlobId).collect();
    scene.propose(&blobs.iter().map(|blob| carried(*blob, vec![HERE, OTHER])).collect::<Vec<_>>()).await;
    assert_eq!(scene.look().await, 0, "nothing is missing");
    assert!(scene.replication.write_carried().await);
    assert_eq!(state().contents.carried().len(), 300, "the other node has not written its copies");
    let store = scene.replication.files.store();
    for blob in &blobs {
        assert_eq!(store.verify(*blob).await.unwrap().length, 3);
    }
    scene.propose(&[Command::Contents(ContentsWritten { node: OTHER, contents: blobs })]).await;
    assert!(state().contents.carried().is_empty());
    assert_eq!(scene.look().await, 0);
    scene.replication.consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn contents_carried_by_the_log_are_written_without_waiting_for_a_lost_node() {
    let scene = Scene::start().await;
    let state = || Arc::clone(&scene.replication.consensus.view().state);
    let replicas = |value: &str| set("Files.replicas", value);
    scene.propose(&[state().use_formats(Release::newest(), "ada", LONG_AGO_MS), replicas("1")]).await;
    scene.propose(&[carried(BlobId(1), vec![OTHER])]).await;
    assert!(scene.replication.write_carried().await);
    assert!(!scene.replication.files.store().contains(BlobId(1)), "the other node does it");
    scene.other_goes().await;
    assert!(scene.replication.write_carried().await);
    assert!(scene.replication.files.store().contains(BlobId(1)));
    assert_eq!((state().contents.carried().len(), scene.holders(BlobId(1))), (0, vec![HERE]));

    // Two copies are required and one exists; then the requirement drops to one.
    scene.other_comes_back().await;
    scene.propose(&[replicas("2"), carried(BlobId(2), vec![HERE, OTHER])]).await;
    assert!(scene.replication.write_carried().await);
    scene.propose(&[replicas("1")]).await;
    assert_eq!(state().contents.carried().len(), 1);
    assert!(scene.replication.write_carried().await);
    assert_eq!((state().contents.carried().len(), scene.holders(BlobId(2))), (0, vec![HERE]));
    scene.replication.consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn many_small_copies_share_their_syncs_and_log_entries_and_a_lost_one_blocks_no_other() {
    let scene = Scene::start().await;
    let consensus = &scene.replication.consensus;
    let store = scene.replication.files.store();
    let formats = consensus.view().state.use_formats(Release::newest(), "ada", LONG_AGO_MS);
    scene.propose(&[formats]).await;
    let blobs: Vec<BlobId> = (1..=1_200).map(BlobId).collect();
    let digests = futures::future::join_all(blobs.iter().map(|blob| put(&scene.peer.store, b"small", *blob))).await;
    for group in blobs.chunks(400) {
        scene.propose(&group.iter().map(|blob| stored(*blob, digests[0])).collect::<Vec<_>>()).await;
    }
    scene.peer.store.delete(blobs[5]).await.unwrap();
    let first_index = consensus.view().index;
    assert_eq!((scene.look().await, store.len()), (1, 1_199));
    let entries = consensus.view().index - first_index;
    let syncs = store.counters().snapshot().segment_syncs;
    assert!(entries <= 8 && syncs <= 600, "{entries} entries and {syncs} syncs");
    assert_eq!((scene.holders(blobs[5]), scene.holders(blobs[1_199])), (vec![OTHER], vec![HERE, OTHER]));
    consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_sweep_deletes_only_what_a_current_view_does_not_list() {
    let scene = Scene::start().await;
    let replication = &scene.replication;
    let store = scene.replication.files.store();
    let blobs = [1, 2, 3].map(BlobId);
    for blob in blobs {
        put(store, b"contents", blob).await;
    }
    scene.sweep(600_000).await;
    assert_eq!(store.len(), 3, "they may belong to uploads");
    // The first one is committed after a search has found it, and a repair is adopting the second.
    scene.propose(&[stored(blobs[0], store.verify(blobs[0]).await.unwrap())]).await;
    let busy = replication.counters.busy.claim_all(&blobs[1..2]);
    replication.sweep_batch(&blobs, 0).await.unwrap();
    assert_eq!(blobs.map(|blob| store.contains(blob)), [true, true, false]);
    drop(busy);
    replication.consensus.shutdown().await;
    scene.sweep(0).await;
    assert!(store.contains(blobs[1]), "no view is known to be current");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_erasure_waits_for_an_upload_that_is_not_committed() {
    let scene = Scene::start().await;
    let store = scene.replication.files.store();
    let [deleted, seen, uploading] = [1, 2, 3].map(BlobId);
    let digest = put(store, b"contents", deleted).await;
    put(store, b"contents", seen).await;
    put(store, b"contents", uploading).await;
    // A part of an upload has no transfer, but this node has seen it in the state.
    store.confirm(|blob| blob == seen);
    let account = AccountName::parse("ann").unwrap();
    let path = FilePath::parse(&deleted.to_string()).unwrap();
    scene.propose(&[stored(deleted, digest), Command::Files(RemoveFile { account, path, expected: None })]).await;

    let mut doubtful = None;
    let obstacle = scene.replication.erase_blobs(&mut doubtful).await.unwrap_err().to_string();
    assert!(obstacle.contains("uploads in progress: 1"), "{obstacle}");
    assert_eq!([deleted, seen, uploading].map(|blob| store.contains(blob)), [false, false, true]);
    scene.propose(&[stored(uploading, digest)]).await;
    scene.replication.erase_blobs(&mut doubtful).await.unwrap();
    assert_eq!(store.verify(uploading).await.unwrap(), digest);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_surplus_or_unlisted_copy_is_deleted_only_if_the_remaining_one_is_intact() {
    let scene = Scene::start().await;
    let replication = &scene.replication;
    let store = scene.replication.files.store();
    // In each half, the other node's copies are intact, different and missing.
    let blobs = [1, 2, 3, 4, 5, 6].map(BlobId);
    for (blob, other) in blobs.into_iter().zip([Some(b"right"), Some(b"wrong"), None].into_iter().cycle()) {
        let digest = put(store, b"right", blob).await;
        if let Some(bytes) = other {
            put(&scene.peer.store, bytes, blob).await;
        }
        scene.propose(&[stored(blob, digest)]).await;
    }
    let (listed, unlisted) = blobs.split_at(3);
    scene
        .propose(
            &unlisted.iter().map(|blob| Command::Contents(ReplicaLost { blob: *blob, node: HERE })).collect::<Vec<_>>(),
        )
        .await;
    let formats = replication.consensus.view().state.use_formats(Release::newest(), "ada", LONG_AGO_MS);
    scene.propose(&[formats, set("Files.replicas", "1")]).await;
    scene.sweep(600_000).await;
    assert!(replication.counters.strays.lock().is_empty(), "without zones or a new member, nothing is removed");
    scene.propose(&[set("Files.rebalance", "always")]).await;
    scene.sweep(600_000).await;
    assert_eq!(*replication.counters.strays.lock(), unlisted);

    let sizes = BTreeMap::from([(HERE, 1), (OTHER, 1)]);
    for (is_up, cause, are_here) in [
        (false, "node 2 cannot verify", [true; 6]),
        (true, "node 2 lacks an intact copy", [false, true, true, false, true, true]),
    ] {
        scene.peer.is_up.store(is_up, Ordering::Relaxed);
        let obstacle = replication.drop_surplus(listed).await.obstacle.unwrap();
        assert!(obstacle.contains(cause), "{obstacle}");
        replication.delete_strays(&blobs, &sizes).await;
        assert_eq!(blobs.map(|blob| store.contains(blob)), are_here);
    }
    assert_eq!([0, 1, 2].map(|at| scene.holders(blobs[at]).len()), [1, 2, 2]);
    replication.consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_late_request_to_remove_an_upload_spares_a_repaired_copy() {
    let scene = Scene::start().await;
    let replication = &scene.replication;
    let store = scene.replication.files.store();
    let blobs = [1, 2, 3, 4].map(BlobId);
    let [repaired, arriving, unlisted, failed] = blobs;
    let digest = put(&scene.peer.store, b"contents", repaired).await;
    for blob in [repaired, arriving, unlisted] {
        scene.propose(&[stored(blob, digest), Command::Contents(ReplicaLost { blob, node: HERE })]).await;
    }
    assert!(replication.copy_all(&[repaired], CopyPurpose::Repair).await.has_advanced);
    for blob in [arriving, unlisted, failed] {
        put(store, b"contents", blob).await;
    }
    let _busy = replication.counters.busy.claim_all(&[arriving]);
    for blob in blobs {
        replication.remove_abandoned(blob).await.unwrap();
    }
    assert_eq!(blobs.map(|blob| store.contains(blob)), [true, true, false, false]);
    replication.consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copies_that_the_first_pass_could_not_see_are_missed_without_a_rest() {
    let scene = Scene::start().await;
    let replication = &scene.replication;
    let [old, late, small] = [1, 2, 3].map(BlobId);
    let formats = replication.consensus.view().state.use_formats(Release::newest(), "ada", LONG_AGO_MS);
    let digest = put(replication.files.store(), b"contents", old).await;
    let written = |node| Command::Contents(flotilla_model::ContentsWritten { node, contents: vec![small] });
    scene.propose(&[formats, stored(old, digest), carried(small, vec![HERE, OTHER]), written(HERE)]).await;
    let mut inventory = super::inventory::StoreInventory::new(&replication.passes);
    replication.take_inventory(&mut inventory).await;
    for change in [stored(late, digest), written(OTHER)] {
        scene.propose(&[change]).await;
        replication.cover_start(&mut inventory).await;
        replication.take_inventory(&mut inventory).await;
    }
    assert_eq!([old, late, small].map(|blob| scene.holders(blob)), [vec![HERE, OTHER], vec![OTHER], vec![OTHER]]);
    replication.consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_that_was_dropped_during_a_scan_is_not_missing() {
    let scene = Scene::start().await;
    let blob = BlobId(1);
    scene.propose(&[stored(blob, put(&scene.peer.store, b"contents", blob).await)]).await;
    assert!(scene.replication.lacks(blob));
    scene.propose(&[Command::Contents(ReplicaLost { blob, node: HERE })]).await;
    assert!(!scene.replication.lacks(blob));
    scene.replication.consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_move_ends_when_it_is_no_longer_wanted() {
    let blob = BlobId(1);
    let account = AccountName::parse("ann").unwrap();
    let path = FilePath::parse(&blob.to_string()).unwrap();
    let session = SessionId(OTHER.0);
    let reason = "test".to_owned();
    for change in [
        set("Files.rebalance", "off"),
        Command::Files(RemoveFile { account, path, expected: None }),
        Command::Members(NodeLost { node: OTHER, session, reason, now_ms: LONG_AGO_MS }),
    ] {
        let scene = Scene::start().await;
        let replication = &scene.replication;
        let digest = put(&scene.peer.store, &vec![3; 8 << 20], blob).await;
        let slowly = set("Files.rebalanceRate", "1048576");
        scene.propose(&[stored(blob, digest), Command::Contents(ReplicaLost { blob, node: HERE }), slowly]).await;
        // The move reads the state when it is first polled, which is before the change.
        let changes = [change];
        let blobs = [blob];
        let (moved, ()) =
            futures::future::join(replication.copy_all(&blobs, CopyPurpose::Move), scene.propose(&changes)).await;
        assert_eq!(
            (moved.has_advanced, moved.obstacle, replication.files.store().contains(blob)),
            (false, None, false),
            "{changes:?}"
        );
        replication.consensus.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_repair_from_another_zone_keeps_to_the_rate_between_zones() {
    let scene = Scene::start().await;
    let replication = &scene.replication;
    let blob = BlobId(1);
    let digest = put(&scene.peer.store, &vec![3; 4 << 20], blob).await;
    let zone =
        |node, name| Command::Members(SetMemberZone { node, zone: ZoneName::parse(name).ok(), now_ms: LONG_AGO_MS });
    let formats = replication.consensus.view().state.use_formats(Release::newest(), "ada", LONG_AGO_MS);
    scene.propose(&[formats]).await;
    scene.propose(&[zone(HERE, "a"), zone(OTHER, "b"), set("Files.zoneRate", "1048576")]).await;
    scene.propose(&[stored(blob, digest), Command::Contents(ReplicaLost { blob, node: HERE })]).await;
    let begun = Instant::now();
    assert!(replication.copy_all(&[blob], CopyPurpose::Repair).await.has_advanced);
    // The limit makes each chunk wait for the ones before it.
    assert!(begun.elapsed() >= Duration::from_secs(2), "{:?}", begun.elapsed());
    replication.consensus.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_carried_file_is_confirmed_as_soon_as_it_is_written() {
    let scene = Scene::start().await;
    let replication = &scene.replication;
    let formats = replication.consensus.view().state.use_formats(Release::newest(), "ada", LONG_AGO_MS);
    scene.propose(&[formats]).await;
    scene.propose(&[carried(BlobId(1), vec![HERE, OTHER])]).await;
    assert!(replication.write_carried().await);
    // The file and its transfer may be gone before the next search for committed blobs.
    assert!(replication.files.store().is_confirmed(BlobId(1)));
    replication.consensus.shutdown().await;
}

//! Uploads and downloads while a zone fails. Nodes 1 and 2 are in one zone, and nodes 3 and 4 in another.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use flotilla_files::*;
use flotilla_model::{
    AdmitMember, Authority, Command, CreateCluster, CreateJoinToken, MemberRole, NodeLost, NodeStarted,
    ParameterChange, Release, SessionId, SetMemberLeaving, SetMemberZone, State, ZoneName, contents, parameter_names,
};
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::support::*;

const BLOB: BlobId = BlobId(0);
/// Longer than any test, so that a transfer that ends has not waited for a timeout.
const NEVER: Duration = Duration::from_secs(600);
const DEADLINE: Duration = Duration::from_secs(20);

type Uploading = JoinHandle<Result<StoredBlob, UploadError>>;

pub(crate) struct Scene {
    pub(crate) fleet: Arc<Fleet>,
    pub(crate) state: Arc<Mutex<State>>,
    bytes: Bytes,
    zone_patience: Duration,
    replica_patience: Duration,
    pub(crate) voters: usize,
}

fn started(node: u64) -> Command {
    Command::Members(NodeStarted(NodeStarted {
        node: NodeId(node),
        session: SessionId(node),
        version: "1".to_owned(),
        mesh_address: format!("node{node}:1"),
        admin_url: String::new(),
        transfer_url: String::new(),
        now_ms: 1,
    }))
}

impl Scene {
    fn new(length: usize) -> Self {
        Self { bytes: bytes_of(length, 1), replica_patience: Duration::from_millis(20), ..Self::of("a a b b") }
    }

    /// One word for each member: its zone or `-`, then `w` for a witness, `r` for a reserve, `d` if it is down, `x` if it is leaving, and
    /// `f` if the log knows that its disk is full.
    pub(crate) fn of(members: &str) -> Self {
        let members: Vec<_> = members.split(' ').map(|word| word.split_at(1)).zip(1..).collect();
        let fleet = fleet(members.len() as u64);
        let state = Arc::default();
        let scene =
            Self { fleet, state, bytes: Bytes::new(), zone_patience: NEVER, replica_patience: NEVER, voters: 3 };
        scene.apply(&Command::Members(CreateCluster { id: 1, name: "x".to_owned(), parameters: vec![], now_ms: 1 }));
        scene.set(parameter_names::FORMATS, &Release::newest().to_string());
        for &((zone, flags), node) in &members {
            let role = match flags {
                "w" => MemberRole::Witness,
                "r" => MemberRole::Reserve,
                _ => MemberRole::Full,
            };
            scene.admit(node, role, Some(zone).filter(|zone| *zone != "-"));
        }
        for ((_, flags), node) in members {
            if flags.contains('d') {
                scene.declare_lost(&[node]);
            }
            if flags.contains('x') {
                scene.apply(&Command::Members(SetMemberLeaving { node: NodeId(node), is_leaving: true, now_ms: 1 }));
            }
            if flags.contains('f') {
                scene.fleet.node(node).disk.is_full.store(true, Ordering::SeqCst);
                let full = contents::record_store_fault(&scene.state.lock(), NodeId(node), Some("full".to_owned()), 1);
                scene.apply(&full.unwrap());
            }
        }
        scene
    }

    fn admit(&self, node: u64, role: MemberRole, zone: Option<&str>) {
        let secret_hash = Sha256([node as u8; 32]);
        self.apply(&Command::Members(CreateJoinToken {
            secret_hash,
            expires_ms: 9,
            created_by: String::new(),
            now_ms: 1,
            host: None,
        }));
        let fingerprint = format!("ca{node}");
        self.apply(&Command::Members(AdmitMember(AdmitMember {
            token: Some(secret_hash),
            name: format!("node{node}"),
            role,
            mesh_address: format!("node{node}:1"),
            admin_url: String::new(),
            transfer_url: String::new(),
            authority: Authority { fingerprint, certificate_pem: String::new(), node: None, added_ms: 1 },
            zone: None,
            now_ms: 1,
        })));
        self.apply(&started(node));
        let zone = zone.map(|zone| ZoneName::parse(zone).unwrap());
        self.apply(&Command::Members(SetMemberZone { node: NodeId(node), zone, now_ms: 1 }));
    }

    fn apply(&self, command: &Command) {
        self.state.lock().apply(command).unwrap();
    }

    pub(crate) fn set(&self, name: &str, value: &str) {
        let name = name.to_owned();
        let value = Some(value.to_owned());
        let changed_by = String::new();
        self.apply(&Command::set_parameter(
            ParameterChange { name, node: None, value, expected_version: None },
            changed_by,
            1,
        ));
    }

    fn declare_lost(&self, nodes: &[u64]) {
        for &node in nodes {
            let session = SessionId(node);
            let reason = String::new();
            self.apply(&Command::Members(NodeLost { node: NodeId(node), session, reason, now_ms: 1 }));
        }
    }

    fn set_mood(&self, nodes: &[u64], mood: Mood) {
        nodes.iter().for_each(|node| self.fleet.node(*node).set(mood));
    }

    fn asked(&self, node: u64) -> u64 {
        self.fleet.node(node).asked.load(Ordering::SeqCst)
    }

    /// The nodes that have the blob on their disks.
    pub(crate) fn stores_with(&self, blob: BlobId) -> Vec<NodeId> {
        self.fleet.nodes.iter().filter(|(_, node)| node.store.contains(blob)).map(|(id, _)| *id).collect()
    }

    /// The request that a gateway on node 1 makes.
    pub(crate) fn plan(&self, blob: BlobId) -> UploadRequest {
        let state = self.state.lock();
        let replicas = state.needed_replicas() + usize::from(!state.members.keeps_contents(NodeId(1)));
        let candidates = state.copy_candidates(NodeId(1), blob);
        UploadRequest { candidates, ..self.fleet.request(blob.0, replicas, &[]) }
    }

    pub(crate) fn files(&self, node: u64) -> Files {
        let state = Arc::clone(&self.state);
        let voters = self.voters;
        let config = FilesConfig {
            log_copies: Arc::new(move || voters / 2 + 1),
            state: Arc::new(move || Some(Arc::new(state.lock().clone()))),
            replica_stall_timeout: NEVER,
            replica_finish_timeout: NEVER,
            replica_patience: self.replica_patience,
            zone_patience: self.zone_patience,
            ..FilesConfig::default()
        };
        Files::new(
            NodeId(node),
            self.fleet.node(node).store.clone(),
            self.fleet.replicator(),
            config,
            Handle::current(),
        )
    }

    /// Starts an upload through node 1. Its first copy goes to node 3 if that node runs.
    fn upload(&self) -> Uploading {
        let files = self.files(1);
        let body = body(&self.bytes, 60_000);
        let request = self.plan(BLOB);
        tokio::spawn(async move { files.upload(request, body).await })
    }

    /// Stores the blob on nodes 1 and 3, and starts to read it through node 4.
    async fn download(&self, mood_of_near_holder: Mood) -> JoinHandle<Bytes> {
        for node in [1, 3] {
            put(&self.fleet.node(node).store, BLOB, &self.bytes).await.unwrap();
        }
        self.set_mood(&[3], mood_of_near_holder);
        let upload = StoredBlob::plain(sha256_of(&self.bytes), self.bytes.len() as u64, vec![NodeId(1), NodeId(3)]);
        let files = self.files(4);
        let location = Location::of_upload(BLOB, &upload);
        tokio::spawn(async move {
            collect(files.read_contents(location, ByteRange::ALL).await.unwrap().chunks, 1 << 30).await.unwrap()
        })
    }
}

async fn ended<T>(task: JoinHandle<T>) -> T {
    timeout(DEADLINE, task).await.unwrap().unwrap()
}

async fn holders(uploading: Uploading) -> Vec<u64> {
    let mut nodes: Vec<u64> = ended(uploading).await.unwrap().nodes.iter().map(|node| node.0).collect();
    nodes.sort_unstable();
    nodes
}

#[tokio::test]
async fn a_spare_for_the_other_zone_is_in_that_zone() {
    for mood in [Mood::Unreachable, Mood::HangsAfter(0), Mood::FailsAfter(0), Mood::Garbles] {
        let scene = Scene::new(1_000);
        scene.set_mood(&[3], mood);
        assert_eq!((holders(scene.upload()).await, scene.asked(2)), (vec![1, 4], 0), "{mood:?}");
    }
}

#[tokio::test]
async fn an_upload_completes_in_one_zone_only_after_the_other_is_declared_lost() {
    let scene = Scene::new(1_000);
    scene.set_mood(&[3, 4], Mood::HangsAfter(0));
    let uploading = scene.upload();
    wait_until("both nodes of the other zone are asked", || scene.asked(4) == 1).await;
    let failures = || scene.fleet.node(1).store.counters().replica_failures.load(Ordering::SeqCst);
    scene.declare_lost(&[3]);
    wait_until("the copy on the lost node is abandoned", || failures() == 1).await;
    assert!(!uploading.is_finished() && scene.asked(2) == 0);
    scene.declare_lost(&[4]);
    assert_eq!(holders(uploading).await, [1, 2]);
}

#[tokio::test]
async fn a_stream_to_a_lost_zone_does_not_wait_for_the_stall_timeout() {
    let scene = Scene::new(20 << 20);
    scene.set_mood(&[3, 4], Mood::HangsAfter(1 << 20));
    let uploading = scene.upload();
    wait_until("the stream hangs", || scene.fleet.node(3).received.load(Ordering::SeqCst) > 1 << 20).await;
    scene.declare_lost(&[3, 4]);
    assert_eq!(holders(uploading).await, [1, 2]);
    assert!(get(&scene.fleet.node(2).store, BLOB, ByteRange::ALL).await.unwrap() == scene.bytes);
}

#[tokio::test]
async fn an_upload_in_flight_is_refused_if_one_zone_is_not_accepted() {
    let scene = Scene::new(1_000);
    scene.set(parameter_names::ZONE_LOSS, "refuse");
    scene.set_mood(&[3, 4], Mood::HangsAfter(0));
    let uploading = scene.upload();
    scene.declare_lost(&[3, 4]);
    assert!(matches!(ended(uploading).await, Err(UploadError::ZoneDown)));
    assert!(!scene.fleet.node(1).store.contains(BLOB) && scene.asked(2) == 0);
}

#[tokio::test]
async fn a_zone_that_returns_during_an_upload_gets_a_copy() {
    let scene = Scene::new(1_000);
    scene.declare_lost(&[3, 4]);
    let uploading = scene.upload();
    // The upload's task has not run yet, because the runtime has one thread.
    scene.apply(&started(4));
    assert!(holders(uploading).await.contains(&4));
}

#[tokio::test]
async fn the_only_node_of_a_zone_gets_its_copy_after_a_cut_during_the_upload() {
    let scene = Scene::new(20 << 20);
    scene.declare_lost(&[4]);
    scene.set_mood(&[3], Mood::HangsAfter(1 << 20));
    let (proceed, proceeds) = oneshot::channel::<()>();
    let (has_paused, paused) = oneshot::channel();
    let pause = stream::once(async move {
        has_paused.send(()).unwrap();
        proceeds.await.map(|()| Bytes::new()).map_err(std::io::Error::other)
    });
    let files = scene.files(1);
    let source = body(&scene.bytes, 60_000).chain(pause);
    let request = UploadRequest { candidates: vec![NodeId(3), NodeId(2)], ..scene.fleet.request(BLOB.0, 2, &[]) };
    let uploading = tokio::spawn(async move { files.upload(request, source).await });
    wait_until("the stream hangs", || scene.fleet.node(3).received.load(Ordering::SeqCst) > 1 << 20).await;
    scene.declare_lost(&[3]);
    timeout(DEADLINE, paused).await.unwrap().unwrap();
    scene.set_mood(&[3], Mood::Healthy);
    scene.apply(&started(3));
    proceed.send(()).unwrap();
    assert_eq!(holders(uploading).await, [1, 3]);
    assert!(get(&scene.fleet.node(3).store, BLOB, ByteRange::ALL).await.unwrap() == scene.bytes);
}

#[tokio::test]
async fn an_upload_fails_without_waiting_if_the_other_zone_runs_but_stores_nothing() {
    let scene = Scene::new(1_000);
    scene.set_mood(&[3, 4], Mood::FailsAfter(0));
    assert!(matches!(ended(scene.upload()).await, Err(UploadError::TooFewZones)));
    assert!(!scene.fleet.node(1).store.contains(BLOB) && scene.asked(2) == 0);
}

#[tokio::test]
async fn an_upload_fails_if_an_unreachable_zone_is_not_declared_lost() {
    let scene = Scene { zone_patience: Duration::from_millis(200), ..Scene::new(1_000) };
    scene.set_mood(&[3, 4], Mood::Unreachable);
    assert!(matches!(ended(scene.upload()).await, Err(UploadError::TooFewZones)));
    assert_eq!(scene.asked(2), 0);
}

#[tokio::test]
async fn an_upload_on_the_cut_off_side_does_not_wait_for_its_copies_to_time_out() {
    let scene = Scene { zone_patience: Duration::from_millis(200), ..Scene::new(1_000) };
    scene.set_mood(&[3, 4], Mood::HangsAfter(0));
    let uploading = scene.upload();
    wait_until("both nodes of the other zone are asked", || scene.asked(4) == 1).await;
    scene.set_mood(&[3, 4], Mood::Unreachable);
    assert!(matches!(ended(uploading).await, Err(UploadError::TooFewZones)));
    assert!(!scene.fleet.node(1).store.contains(BLOB));
}

#[tokio::test]
async fn a_third_copy_does_not_replace_the_second_zone() {
    let scene = Scene::new(1_000);
    scene.set(parameter_names::REPLICAS, "3");
    scene.set_mood(&[3], Mood::Unreachable);
    assert_eq!(holders(scene.upload()).await, [1, 2, 4]);
}

#[tokio::test]
async fn a_download_does_not_contact_the_other_zone() {
    let scene = Scene::new(1_000);
    scene.set_mood(&[1], Mood::HangsAfter(0));
    assert!(ended(scene.download(Mood::Healthy).await).await == scene.bytes);
    assert_eq!((scene.asked(1), scene.asked(3)), (0, 1));
}

#[tokio::test]
async fn a_download_moves_to_the_other_zone_when_the_link_to_its_holder_goes_down() {
    let scene = Scene::new(4 << 20);
    let downloading = scene.download(Mood::HangsAfter(1 << 20)).await;
    wait_until("the near holder is asked", || scene.asked(3) == 1).await;
    scene.set_mood(&[3], Mood::Unreachable);
    assert!(ended(downloading).await == scene.bytes);
    assert_eq!(scene.asked(1), 1);
}

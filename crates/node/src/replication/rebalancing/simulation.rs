//! A cluster of planners over a real state. All nodes plan from the same view, so each one's view is stale when its commands are applied.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use flotilla_api::RebalancingStatus;
use flotilla_config::parameters::RebalanceMode;
use flotilla_files::BlobDigest;
use flotilla_model::{
    AccountName, BlobId, Command, CreateCluster, CreateJoinToken, DropReplica, MemberFilled, NodeId, NodeLost,
    Password, PutAccount, Release, ReplicaAdded, ReplicaLost, SessionId, SetMemberZone, Sha256, State, StoreFile,
    ZoneName, contents,
};

use super::planner::{BatchKind, PlanInputs, Planned, Planner};
use super::shares::running_keepers;
use crate::passes::Passes;
use crate::replication::layout::{Layout, Need};
use crate::replication::tests::{LONG_AGO_MS, admitted, started, stored};

pub(super) const MIB: u64 = 1 << 20;
pub(super) const ZONE_DELAY_S: u64 = 20;
/// Longer than the rest after a failure.
const QUIET_ROUNDS: u64 = 8;

pub(super) struct SimulatedCluster {
    pub(super) state: State,
    pub(super) mode: RebalanceMode,
    pub(super) room_bytes: u64,
    pub(super) now: Duration,
    /// Whether nodes replace missing copies, as the repair loop does.
    pub(super) repairs: bool,
    pub(super) copied_bytes: u64,
    pub(super) searches: u64,
    pub(super) statuses: BTreeMap<NodeId, RebalancingStatus>,
    disk_sizes: BTreeMap<NodeId, u64>,
    planners: BTreeMap<NodeId, Planner>,
}

impl SimulatedCluster {
    /// One member for each letter, which is its zone; a hyphen is none.
    pub(super) fn new(zones: &str, replicas: usize) -> Self {
        let mut cluster = Self {
            state: State::default(),
            mode: RebalanceMode::Auto,
            room_bytes: u64::MAX,
            now: Duration::ZERO,
            repairs: true,
            copied_bytes: 0,
            searches: 0,
            statuses: BTreeMap::new(),
            disk_sizes: BTreeMap::new(),
            planners: BTreeMap::new(),
        };
        let parameters = vec![("Files.replicas".to_owned(), replicas.to_string())];
        cluster.apply(&Command::Members(CreateCluster {
            id: 5,
            name: "zones".to_owned(),
            parameters,
            now_ms: LONG_AGO_MS,
        }));
        let formats = cluster.state.use_formats(Release::newest(), "ada", LONG_AGO_MS);
        cluster.apply(&formats);
        cluster.apply(&Command::Partners(PutAccount(PutAccount {
            password: Some(Password::Hash("$argon2id$".to_owned())),
            ..PutAccount::new(AccountName::parse("ann").unwrap(), LONG_AGO_MS)
        })));
        zones.chars().for_each(|zone| cluster.join(zone, 100));
        cluster
    }

    pub(super) fn apply(&mut self, command: &Command) {
        self.state.apply(command).unwrap_or_else(|rejection| panic!("{command:?}: {rejection}"));
    }

    fn now_ms(&self) -> u64 {
        LONG_AGO_MS + self.now.as_millis() as u64
    }

    pub(super) fn join(&mut self, zone: char, disk_gib: u64) {
        let node = NodeId(self.state.members.len() as u64 + 1);
        let secret_hash = Sha256([node.0 as u8; 32]);
        let created_by = "ada".to_owned();
        let now_ms = self.now_ms();
        self.apply(&Command::Members(CreateJoinToken {
            secret_hash,
            expires_ms: now_ms + 1_000,
            created_by,
            now_ms,
            host: None,
        }));
        self.apply(&admitted(node, Some(secret_hash)));
        self.set_zone(node.0, zone);
        self.start(node.0);
        self.disk_sizes.insert(node, disk_gib << 30);
    }

    pub(super) fn set_zone(&mut self, node: u64, zone: char) {
        let zone = ZoneName::parse(&zone.to_string()).ok();
        self.apply(&Command::Members(SetMemberZone { node: NodeId(node), zone, now_ms: self.now_ms() }));
    }

    pub(super) fn start(&mut self, node: u64) {
        self.apply(&started(NodeId(node)));
        self.planners.insert(NodeId(node), Planner::new(NodeId(node), &Passes::default()));
    }

    pub(super) fn lose(&mut self, node: u64) {
        if self.planners.remove(&NodeId(node)).is_some() {
            let session = SessionId(node);
            let reason = "test".to_owned();
            self.apply(&Command::Members(NodeLost { node: NodeId(node), session, reason, now_ms: self.now_ms() }));
        }
    }

    /// Stores blobs on exactly these nodes, whatever the rules for uploads are.
    pub(super) fn store(&mut self, count: usize, length: u64, holders: &[u64]) {
        let all: Vec<NodeId> = self.state.members.values().map(|member| member.id).collect();
        for _ in 0..count {
            let blob = BlobId(self.state.contents.len() as u128 + 1);
            let mut command = stored(blob, BlobDigest::clear(Sha256([0; 32]), length));
            if let Command::Files(StoreFile(StoreFile { file, .. })) = &mut command {
                file.holders.clone_from(&all);
            }
            self.apply(&command);
            for node in all.iter().filter(|node| !holders.contains(&node.0)) {
                self.apply(&Command::Contents(ReplicaLost { blob, node: *node }));
            }
        }
    }

    pub(super) fn layout(&self) -> Layout {
        Layout::of(&self.state, self.now_ms(), ZONE_DELAY_S * 1000)
    }

    pub(super) fn held_mib(&self) -> Vec<u64> {
        self.state.members.values().map(|member| self.state.contents.bytes_held_by(member.id) / MIB).collect()
    }

    /// Runs one second, and returns whether any node proposed a command.
    pub(super) fn round(&mut self) -> bool {
        self.now += Duration::from_secs(1);
        let state = self.state.clone();
        let layout = self.layout();
        let now_ms = self.now_ms();
        let disk_sizes = self.disk_sizes.clone();
        let mode = self.mode;
        let room_bytes = self.room_bytes;
        let batch_bytes = 256 * MIB;
        let now = self.now;
        let inputs = PlanInputs {
            state: &state,
            layout: &layout,
            mode,
            disk_sizes: &disk_sizes,
            room_bytes,
            batch_bytes,
            now,
            now_ms,
        };
        let mut nodes: Vec<NodeId> = self.planners.keys().copied().collect();
        let first = (now.as_secs() as usize).checked_rem(nodes.len()).unwrap_or(0);
        nodes.rotate_left(first);
        let mut has_proposed = false;
        for node in nodes {
            for (blob, row) in state.contents.iter() {
                if self.repairs && layout.need_of(node, *blob, &row.holders) == Some(Need::Missing) {
                    has_proposed |= self.carry_out(&state, node, BatchKind::Copy, *blob);
                }
            }
            let (planned, status) = self.planners.get_mut(&node).unwrap().plan(&inputs);
            self.statuses.insert(node, status);
            self.searches += u64::from(matches!(planned, Planned::Batch(..)));
            match planned {
                Planned::Batch(kind, blobs) if !blobs.is_empty() => {
                    let done = blobs.into_iter().filter(|blob| self.carry_out(&state, node, kind, *blob)).count();
                    self.planners.get_mut(&node).unwrap().note(kind, done > 0, None);
                    has_proposed = true;
                }
                Planned::ReportFilled => self.apply(&Command::Members(MemberFilled { node })),
                Planned::Batch(..) | Planned::Nothing => {}
            }
        }
        has_proposed
    }

    fn carry_out(&mut self, view: &State, node: NodeId, kind: BatchKind, blob: BlobId) -> bool {
        let row = view.contents.get(&blob).unwrap();
        let others = running_keepers(view).filter(|member| member.id != node && row.holders.contains(&member.id));
        let verified: Vec<_> = others.map(|member| (member.id, member.session.unwrap())).collect();
        if verified.is_empty() {
            return false;
        }
        if kind != BatchKind::Drop {
            self.copied_bytes += row.length;
            self.apply(&Command::Contents(ReplicaAdded { blob, node }));
            return true;
        }
        let before = self.safety(blob);
        let is_dropped = self.state.apply(&Command::Contents(DropReplica { blob, node, verified })).is_ok();
        assert_eq!(self.safety(blob), before, "node {node} dropped {blob}");
        is_dropped
    }

    /// The running copies of a blob and their zones, each counted up to the number that is required.
    fn safety(&self, blob: BlobId) -> (usize, usize) {
        let holders = &self.state.contents.get(&blob).unwrap().holders;
        let running: Vec<NodeId> = holders.iter().copied().filter(|node| self.planners.contains_key(node)).collect();
        let zones: BTreeSet<_> = running.iter().filter_map(|node| self.state.members.zone_of(*node)).collect();
        (running.len().min(contents::lasting_replicas(&self.state)), zones.len().min(2))
    }

    /// Runs until no node has had work for a while.
    pub(super) fn settle(&mut self) {
        let mut quiet = 0;
        for _ in 0..500 {
            quiet = if self.round() { 0 } else { quiet + 1 };
            if quiet == QUIET_ROUNDS {
                return self.state.check_invariants().unwrap();
            }
        }
        panic!("the copies keep moving: {:?}", self.held_mib());
    }
}

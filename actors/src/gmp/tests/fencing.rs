//! A seeded simulation that checks the two timeouts of [`crate::ports::Fence`] against each other. Whichever links break and whichever node
//! is the primary, node 3 must not lose its work while it may still start steps.
//!
//! The failure detectors of nodes 1 and 2 and the contact tracking of node 3 are real. Raft and the mesh are minimal models that keep the
//! relevant timing: which nodes are reachable, which vote, and when a link counts as silent.

use std::collections::BTreeMap;

use flotilla_model::{NodeId, SessionId};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::failover::{DetectorSettings, Effect, FailoverConfig, FailoverCore, Observed};
use crate::gmp::PoolConfig;
use crate::gmp::majority_contact::MajorityContact;
use crate::ports::{Fitness, LinkLevel, LinkView, Now, RaftStatus, closes_after_ms};
use crate::testing::Cluster;

const SEEDS: u64 = 100;
const RUN_MS: u64 = 30_000;
const STEP_MS: u64 = 10;
const TIMEOUT_MS: u64 = 1_000;
/// The values from `flotilla-consensus`: how long a vote stays with a reachable leader, and how much silence triggers an election.
const LEADER_LEASE_MS: u64 = 480;
const ELECTION_MS: u64 = 500;
/// The values from `flotilla-mesh`: the ping interval, and the time after which a link counts as silent.
const PING_EVERY_MS: u64 = 500;
const SILENT_AFTER_MS: u64 = 1_100;
/// The node whose work is at stake.
const WORKER: usize = 2;

#[derive(Clone, Copy, Default)]
struct Node {
    term: u64,
    leads: bool,
    leader: usize,
    heard_ms: u64,
}

struct World {
    random: StdRng,
    now_ms: u64,
    /// Whether each node's messages reach each other node.
    is_up: [[bool; 3]; 3],
    nodes: [Node; 3],
    /// The links of nodes 1 and 2: the last contact with each peer, and whether the link is connected.
    links: [[(u64, bool); 3]; 2],
    detectors: [FailoverCore; 2],
    contact: MajorityContact,
    /// When the probe was sent, and when its response arrives.
    question: Option<(u64, Option<u64>)>,
    cluster: Cluster,
    taken: u32,
}

impl World {
    fn new(seed: u64) -> Self {
        let detector = |node| FailoverCore::new(FailoverConfig { node: NodeId(node), session: SessionId(node * 1000) });
        let mut nodes = [Node { term: 1, ..Node::default() }; 3];
        nodes[0].leads = true;
        Self {
            random: StdRng::seed_from_u64(seed),
            now_ms: 0,
            is_up: [[true; 3]; 3],
            nodes,
            links: [[(0, true); 3]; 2],
            detectors: [detector(1), detector(2)],
            contact: MajorityContact::default(),
            question: None,
            cluster: Cluster::new(3),
            taken: 0,
        }
    }

    fn happens(&mut self, per_mille: u32) -> bool {
        self.random.random_range(0..1000) < per_mille
    }

    fn both_ways(&self, one: usize, other: usize) -> bool {
        self.is_up[one][other] && self.is_up[other][one]
    }

    /// Whether the node is the leader and can currently reach a majority.
    fn has_majority(&self, leader: usize) -> bool {
        let follows = |node: &usize| {
            *node == leader || (self.both_ways(leader, *node) && self.nodes[*node].term == self.nodes[leader].term)
        };
        self.nodes[leader].leads && (0..3).filter(follows).count() >= 2
    }

    fn break_something(&mut self) {
        if self.happens(2) {
            let one = self.random.random_range(0..3);
            let other = self.random.random_range(0..3);
            self.is_up[one][other] = one == other;
            if self.happens(500) {
                self.is_up[other][one] = one == other;
            }
            // The connection is reset, and redialling gets no response.
            if one < 2 && self.happens(200) {
                self.links[one][other].1 = one == other;
            }
        }
        if self.happens(1) {
            self.is_up = [[true; 3]; 3];
        }
    }

    fn follow(&mut self) {
        for leader in (0..3).filter(|node| self.nodes[*node].leads).collect::<Vec<_>>() {
            for node in (0..3).filter(|node| *node != leader) {
                let term = self.nodes[leader].term;
                let theirs = self.nodes[node].term;
                if theirs <= term && self.is_up[leader][node] {
                    self.nodes[node] = Node { term, leads: false, leader, heard_ms: self.now_ms };
                } else if theirs > term && self.is_up[node][leader] {
                    self.nodes[leader].leads = false;
                }
            }
        }
    }

    fn elect(&mut self) {
        let node = self.random.random_range(0..3);
        let former = self.nodes[node].leader;
        let is_handed_over = self.happens(1) && self.both_ways(node, former) && self.has_majority(former);
        let is_silent = |node: &Node, after_ms| !node.leads && self.now_ms - node.heard_ms >= after_ms;
        let votes = |voter: &usize| {
            let may = is_handed_over || is_silent(&self.nodes[*voter], LEADER_LEASE_MS);
            *voter == node || (may && self.both_ways(node, *voter))
        };
        let stands = is_handed_over || is_silent(&self.nodes[node], ELECTION_MS);
        if stands && !self.nodes[node].leads && (0..3).filter(votes).count() >= 2 {
            let term = self.nodes.iter().map(|node| node.term).max().unwrap_or_default() + 1;
            self.nodes[node] = Node { term, leads: true, leader: node, heard_ms: self.now_ms };
        }
    }

    /// Node 3 probes the node that it believes to be the leader.
    fn ask(&mut self) {
        let now = Now { unix_ms: 0, monotonic_ms: self.now_ms };
        let config = PoolConfig { node: NodeId(3), session: SessionId(3000), steal_after_ms: 0 };
        if self.contact.begins_to_ask(now) {
            self.question = Some((self.now_ms, None));
        }
        let leader = self.nodes[WORKER].leader;
        let delay_ms = self.random.random_range(0..300);
        let is_answered = self.has_majority(leader) && self.both_ways(WORKER, leader);
        match &mut self.question {
            Some((asked_ms, Some(there_ms))) if *there_ms <= self.now_ms => {
                self.contact.on_answer(Some(&self.cluster.view), &config, *asked_ms);
                self.question = None;
            }
            Some((_, answer @ None)) if is_answered => *answer = Some(self.now_ms + delay_ms),
            Some((asked_ms, _)) if *asked_ms + closes_after_ms(TIMEOUT_MS) <= self.now_ms => {
                self.contact.on_answer(None, &config, *asked_ms);
                self.question = None;
            }
            _ => {}
        }
    }

    fn detect(&mut self, own: usize) {
        for peer in (0..3).filter(|peer| *peer != own) {
            let is_up = self.both_ways(own, peer);
            let (heard_ms, is_connected) = &mut self.links[own][peer];
            if is_up && (!*is_connected || self.now_ms.is_multiple_of(PING_EVERY_MS)) {
                *heard_ms = self.now_ms;
                *is_connected = true;
            }
            *is_connected &= self.now_ms - *heard_ms < SILENT_AFTER_MS;
        }
        let level = |is_connected| match is_connected {
            true => LinkLevel::Connected { since_ms: 0 },
            false => LinkLevel::Silent { since_ms: 0 },
        };
        let link = |peer: usize| LinkView {
            node: NodeId(peer as u64 + 1),
            level: level(self.links[own][peer].1),
            round_trip_us: None,
            connects: 1,
            last_error: None,
        };
        let links: Vec<_> = (0..3).filter(|peer| *peer != own).map(link).collect();
        let node = self.nodes[own];
        let raft = RaftStatus {
            term: node.term,
            primary: Some(NodeId(node.leader as u64 + 1)),
            is_primary: node.leads,
            voters: [1, 2, 3].map(NodeId).into(),
            ..RaftStatus::default()
        };
        let observed = Observed {
            links: &links,
            beats: &BTreeMap::new(),
            raft: &raft,
            state: self.cluster.state(),
            fitness: Fitness::default(),
            parameters_index: 0,
            machine_ms: 0,
        };
        let patience = DetectorSettings { connection_timeout_ms: TIMEOUT_MS, fails_back: false };
        let effects = self.detectors[own].decide(&observed, patience, self.now_ms);
        let takes = |effect: &Effect| matches!(effect, Effect::ProposeLost { node: NodeId(3), .. });
        if effects.iter().any(takes) && self.has_majority(own) {
            self.taken += 1;
            let left_ms = self.contact.closes_ms(closes_after_ms(TIMEOUT_MS)).saturating_sub(self.now_ms);
            assert_eq!(left_ms, 0, "node {} takes work away that goes on, at {} ms", own + 1, self.now_ms);
        }
    }

    fn run(mut self) -> u32 {
        while self.now_ms < RUN_MS {
            self.now_ms += STEP_MS;
            self.break_something();
            self.follow();
            self.elect();
            self.ask();
            self.detect(0);
            self.detect(1);
        }
        self.taken
    }
}

#[test]
fn no_work_is_taken_from_a_node_whose_fence_is_still_open() {
    let mut taken = 0;
    for seed in 0..SEEDS {
        let run = std::panic::catch_unwind(|| World::new(seed).run());
        taken += run.unwrap_or_else(|_| panic!("with seed {seed}"));
    }
    assert!(taken > SEEDS as u32 / 4, "it happened {taken} times only");
}

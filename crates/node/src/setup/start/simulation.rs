//! Draws the orders in which hosts start, answer, join, fail and lose their disks. Each host runs the real [`Discovery`]. A cluster is
//! reduced to its members: it admits a host while most of them run.

use std::collections::BTreeMap;

use flotilla_api::join_token::PeerState;
use flotilla_config::{HostPort, parse_peers};

use super::discovery::{Discovery, NextStep, Reply};

const SEEDS: u64 = 2_000;
const FAULTY_BURSTS: usize = 100;

/// A node's identity.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Node {
    cluster: usize,
    id: u64,
}

enum Process {
    Down,
    Asking {
        discovery: Discovery,
        epoch: u64,
        replies: Vec<Reply>,
    },
    Joining {
        through: usize,
    },
    /// The node is admitted or created, but not on the disk yet.
    Writing(Node),
    Running(Node),
}

struct World {
    random: u64,
    peers: Vec<HostPort>,
    disks: Vec<Option<Node>>,
    processes: Vec<Process>,
    /// The members of each cluster that was ever created, by host.
    clusters: Vec<BTreeMap<usize, Node>>,
    /// The planted bug: one round of answers counts as two.
    skips_confirmation: bool,
    has_second_cluster: bool,
}

impl World {
    fn new(seed: u64, skips_confirmation: bool) -> Self {
        let hosts = 1 + seed as usize % 5;
        Self {
            random: seed,
            peers: parse_peers(&(0..hosts).map(|host| format!("ft{host} ")).collect::<String>(), 1).unwrap(),
            disks: vec![None; hosts],
            processes: (0..hosts).map(|_| Process::Down).collect(),
            clusters: Vec::new(),
            skips_confirmation,
            has_second_cluster: false,
        }
    }

    fn draw(&mut self, below: u64) -> u64 {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % below
    }

    fn asking(&mut self, host: usize) -> Process {
        let discovery = Discovery::new(self.peers[host].clone(), self.peers.clone());
        Process::Asking { discovery, epoch: self.draw(1 << 31), replies: Vec::new() }
    }

    fn reply(&self, host: usize) -> Reply {
        Reply::State(match &self.processes[host] {
            Process::Down => return Reply::Unknown(String::new()),
            Process::Asking { discovery, epoch, .. } => discovery.empty(*epoch),
            Process::Joining { .. } | Process::Writing(_) => PeerState::Joining,
            Process::Running(node) => {
                PeerState::Member { cluster_id: node.cluster.to_string(), authority: String::new() }
            }
        })
    }

    fn runs(&self, host: usize, node: Node) -> bool {
        matches!(self.processes[host], Process::Running(running) if running == node)
    }

    fn has_majority(&self, cluster: usize, counts: impl Fn(usize, Node) -> bool) -> bool {
        let members = &self.clusters[cluster];
        members.iter().filter(|(host, node)| counts(**host, **node)).count() * 2 > members.len()
    }

    fn admit(&mut self, host: usize, cluster: usize) -> Process {
        let node = Node { cluster, id: self.draw(1 << 31) };
        self.clusters[cluster].insert(host, node);
        Process::Writing(node)
    }

    /// Lets the host's process do its next indivisible piece of work.
    fn step(&mut self, host: usize) {
        self.processes[host] = match std::mem::replace(&mut self.processes[host], Process::Down) {
            Process::Down => self.disks[host].map_or_else(|| self.asking(host), Process::Running),
            Process::Asking { mut discovery, epoch, mut replies } => {
                let next = (0..self.peers.len()).filter(|other| *other != host).nth(replies.len());
                let step = match next {
                    Some(other) => {
                        replies.push(self.reply(other));
                        NextStep::Confirm
                    }
                    None => self.decide(&mut discovery, &std::mem::take(&mut replies)),
                };
                match step {
                    NextStep::Confirm | NextStep::Wait(_) => Process::Asking { discovery, epoch, replies },
                    NextStep::Join(members) => {
                        let (member, _) = &members[self.draw(members.len() as u64) as usize];
                        Process::Joining { through: self.peers.iter().position(|peer| peer == member).unwrap() }
                    }
                    NextStep::Create => {
                        let is_admitted = self.processes.iter().any(|process| matches!(process, Process::Writing(_)));
                        self.has_second_cluster |= is_admitted || self.disks.iter().any(Option::is_some);
                        self.clusters.push(BTreeMap::new());
                        self.admit(host, self.clusters.len() - 1)
                    }
                }
            }
            Process::Joining { through } => match self.processes[through] {
                Process::Running(node) if self.has_majority(node.cluster, |host, node| self.runs(host, node)) => {
                    self.admit(host, node.cluster)
                }
                _ => self.asking(host),
            },
            Process::Writing(node) | Process::Running(node) => {
                self.disks[host] = Some(node);
                Process::Running(node)
            }
        };
    }

    fn decide(&self, discovery: &mut Discovery, replies: &[Reply]) -> NextStep {
        match discovery.decide(replies) {
            NextStep::Confirm if self.skips_confirmation => discovery.decide(replies),
            step => step,
        }
    }

    fn lose_disk(&mut self, host: usize) {
        (self.processes[host], self.disks[host]) = (Process::Down, None);
    }

    /// Hosts work in bursts, so that much can happen between two questions of one round. Purely random losses would hardly ever fool the
    /// first peer, so some strike the host that it is about to ask.
    fn run_with_faults(&mut self) {
        let kill_percent = self.draw(10);
        let loss_percent = self.draw(20);
        let aimed_percent = self.draw(3) * 50;
        if self.draw(4) > 0 {
            self.run_without_faults();
        }
        for _ in 0..FAULTY_BURSTS {
            let host = self.draw(self.peers.len() as u64) as usize;
            let fate = self.draw(100);
            if fate < kill_percent {
                self.processes[host] = Process::Down;
            } else if fate < kill_percent + loss_percent {
                self.lose_disk(host);
            }
            let asked = match &self.processes[host] {
                Process::Asking { replies, .. } if host == 0 => replies.len() + 1,
                _ => self.peers.len(),
            };
            if asked < self.peers.len() && self.draw(100) < aimed_percent {
                self.lose_disk(asked);
                self.step(asked);
            }
            for _ in 0..if host == 0 { 1 } else { self.draw(12) } {
                self.step(host);
            }
        }
    }

    fn run_without_faults(&mut self) {
        for _ in 0..50 {
            (0..self.peers.len()).for_each(|host| self.step(host));
        }
    }
}

#[test]
fn empty_nodes_never_create_a_second_cluster_and_form_one_unless_a_majority_is_lost() {
    let mut formed = 0;
    let mut stuck = 0;
    for seed in 0..SEEDS {
        let mut world = World::new(seed, false);
        world.run_with_faults();
        world.run_without_faults();
        assert!(!world.has_second_cluster, "seed {seed}");
        let cluster = world.clusters.len().checked_sub(1).unwrap_or_else(|| panic!("seed {seed}: no cluster"));
        if world.has_majority(cluster, |host, node| world.disks[host] == Some(node)) {
            let members: Vec<_> = world.clusters[cluster].values().copied().map(Some).collect();
            assert_eq!(members, world.disks, "seed {seed}");
            formed += 1;
        } else {
            assert!(world.disks.iter().flatten().any(|node| node.cluster == cluster), "seed {seed}: nothing is left");
            stuck += 1;
        }
    }
    assert!(formed > SEEDS / 4 && stuck > SEEDS / 20, "{formed} formed, {stuck} without a majority");
}

#[test]
fn the_simulation_finds_a_second_cluster_after_a_single_round() {
    let finds = |seed| {
        let mut world = World::new(seed, true);
        world.run_with_faults();
        world.has_second_cluster
    };
    assert!((0..SEEDS).any(finds));
}

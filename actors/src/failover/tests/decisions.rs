//! Tests of the pure core. Node 2 observes nodes 1 and 3.

use std::collections::BTreeMap;

use flotilla_model::{NodeId, SessionId};

use crate::failover::{DetectorSettings, Effect, FailoverConfig, FailoverCore, Health, Observed};
use crate::ports::{Fitness, Heartbeat, LinkLevel, LinkView, RaftStatus};
use crate::testing::Cluster;

const TIMEOUT_MS: u64 = 1_000;
const CONNECTED: LinkLevel = LinkLevel::Connected { since_ms: 0 };
pub(super) const GONE: LinkLevel = LinkLevel::Gone { since_ms: 0 };
pub(super) const SILENT: LinkLevel = LinkLevel::Silent { since_ms: 0 };

pub(super) struct Scene {
    own: u64,
    pub(super) core: FailoverCore,
    pub(super) cluster: Cluster,
    pub(super) raft: RaftStatus,
    pub(super) links: BTreeMap<u64, LinkLevel>,
    pub(super) beats: BTreeMap<NodeId, (Heartbeat, u64)>,
    fitness: Fitness,
    fails_back: bool,
    /// The round-trip time of this node's links.
    round_trip_us: Option<u64>,
}

impl Scene {
    /// Three fully connected members in the order 1, 2, 3. `primary` is the primary in term 5.
    fn new(own: u64, primary: u64) -> Self {
        Self::of(Cluster::new(3), own, primary)
    }

    /// The same for any cluster. All members vote.
    pub(super) fn of(cluster: Cluster, own: u64, primary: u64) -> Self {
        let config = FailoverConfig { node: NodeId(own), session: SessionId(own * 1000) };
        let raft = RaftStatus {
            term: 5,
            primary: Some(NodeId(primary)),
            is_primary: own == primary,
            last_log_index: 100,
            voters: cluster.state().servers().to_vec(),
            ..RaftStatus::default()
        };
        let others: Vec<u64> = raft.voters.iter().map(|node| node.0).filter(|node| *node != own).collect();
        let mut scene = Self {
            own,
            core: FailoverCore::new(config),
            cluster,
            raft,
            links: others.iter().map(|node| (*node, CONNECTED)).collect(),
            beats: BTreeMap::new(),
            fitness: Fitness::default(),
            fails_back: false,
            round_trip_us: None,
        };
        for node in others {
            scene.beat(node, 100, Some(primary), 0);
        }
        assert_eq!(scene.at(0), []);
        scene
    }

    pub(super) fn beat(&mut self, node: u64, last_log_index: u64, hears_primary: Option<u64>, at_ms: u64) {
        let beat = Heartbeat {
            node: NodeId(node),
            session: SessionId(node * 1000),
            term: 5,
            hears_primary: hears_primary.map(NodeId),
            last_log_index,
            applied_index: last_log_index,
            fitness: Fitness::default(),
            checkpoint: None,
            current: None,
            parameters_index: 0,
            majority_round_trip_us: None,
            unix_ms: None,
            former_primary_age_ms: None,
            lacks_majority: false,
        };
        self.beats.insert(NodeId(node), (beat, at_ms));
    }

    pub(super) fn at(&mut self, now_ms: u64) -> Vec<Effect> {
        let link = |(node, level): (&u64, &LinkLevel)| LinkView {
            node: NodeId(*node),
            level: *level,
            round_trip_us: self.round_trip_us,
            connects: 1,
            last_error: None,
        };
        let links: Vec<_> = self.links.iter().map(link).collect();
        let observed = Observed {
            links: &links,
            beats: &self.beats,
            raft: &self.raft,
            state: self.cluster.state(),
            fitness: self.fitness,
            parameters_index: 0,
            machine_ms: 0,
        };
        let patience = DetectorSettings { connection_timeout_ms: TIMEOUT_MS, fails_back: self.fails_back };
        self.core.decide(&observed, patience, now_ms)
    }

    /// Ticks every 100 ms until `until_ms`, and returns the effects with their times.
    pub(super) fn run(&mut self, from_ms: u64, until_ms: u64) -> Vec<(u64, Effect)> {
        let ticks = (from_ms..=until_ms).step_by(100);
        ticks.flat_map(|now_ms| self.at(now_ms).into_iter().map(move |effect| (now_ms, effect))).collect()
    }
}

pub(super) fn suspect(primary: u64, next: u64) -> Effect {
    Effect::SuspectDead { primary: NodeId(primary), next: Some(NodeId(next)) }
}

pub(super) fn lost(node: u64, reason: &'static str) -> Effect {
    Effect::ProposeLost { node: NodeId(node), session: SessionId(node * 1000), reason }
}

#[test]
fn the_successor_campaigns_immediately_when_the_primary_is_gone() {
    let mut scene = Scene::new(2, 1);
    scene.links.insert(1, GONE);
    assert_eq!(scene.at(10), [suspect(1, 2), Effect::Campaign]);
    assert_eq!(scene.at(20), [], "not again at once");
    assert_eq!(scene.at(1_010).len(), 2, "again if nothing came of it");
}

#[test]
fn a_lower_priority_node_defers_to_the_successor() {
    let mut scene = Scene::new(3, 1);
    scene.links.insert(1, GONE);
    assert_eq!(scene.at(10), [suspect(1, 2)]);
}

#[test]
fn a_lower_priority_node_campaigns_if_the_successor_is_dead_or_far_behind() {
    let mut dead = Scene::new(3, 1);
    dead.links.extend([(1, GONE), (2, GONE)]);
    assert_eq!(dead.at(10), [suspect(1, 3), Effect::Campaign]);

    let mut behind = Scene::new(3, 1);
    behind.raft.last_log_index = 50_000;
    behind.links.insert(1, GONE);
    assert_eq!(behind.at(10), [suspect(1, 3), Effect::Campaign]);
}

#[test]
fn a_restarted_primary_is_not_mistaken_for_its_previous_process() {
    let mut scene = Scene::new(3, 2);
    // The link still shows the old process as gone, because it is only redialled after a pause.
    scene.links.insert(2, GONE);
    let mut started = scene.beats[&NodeId(2)].0.clone();
    started.session = SessionId(2001);
    scene.beats.insert(NodeId(2), (started, 500));
    assert_eq!(scene.run(500, 1_400), [], "its heartbeats come in");
    // Then the heartbeats stop, and the link level applies again.
    assert_eq!(scene.at(1_500), [suspect(2, 1)]);

    // A late heartbeat from the dead process changes nothing.
    let mut scene = Scene::new(3, 2);
    scene.links.insert(2, GONE);
    scene.beat(2, 100, Some(2), 10);
    assert_eq!(scene.at(10), [suspect(2, 1)]);
}

#[test]
fn heartbeats_prove_a_primary_alive_even_if_its_address_does_not_resolve() {
    let mut scene = Scene::new(2, 1);
    // The node has just started, and DNS does not resolve the primary's address.
    scene.core = FailoverCore::new(FailoverConfig { node: NodeId(2), session: SessionId(2001) });
    scene.links.insert(1, LinkLevel::Connecting { since_ms: 0 });
    for now_ms in (100..=5_100).step_by(250) {
        scene.beat(1, 100, None, now_ms);
        assert_eq!(scene.at(now_ms), [], "after {now_ms} ms");
    }
    assert_eq!(scene.run(5_200, 6_000), [], "the last heartbeat still counts");
    assert_eq!(scene.at(6_100), [suspect(1, 2), Effect::Campaign], "its heartbeats have ended");
}

#[test]
fn each_new_link_triggers_one_heartbeat() {
    let mut scene = Scene::new(3, 2);
    let mut greets_with = |level| {
        scene.links.insert(2, level);
        scene.at(10);
        scene.core.takes_new_link()
    };
    assert_eq!(
        [CONNECTED, CONNECTED, GONE, CONNECTED, SILENT].map(&mut greets_with),
        [true, false, false, true, false]
    );
}

#[test]
fn a_silent_primary_is_suspected_after_the_timeout() {
    let mut scene = Scene::new(2, 1);
    scene.links.insert(1, SILENT);
    scene.beat(3, 100, None, 150);
    let decided = scene.run(100, 1_200);
    assert_eq!(decided, [(1_100, suspect(1, 2)), (1_100, Effect::Campaign)]);
}

#[test]
fn a_silent_primary_is_not_replaced_while_other_nodes_reach_it() {
    let mut scene = Scene::new(2, 1);
    scene.links.insert(1, SILENT);
    scene.at(100);
    scene.beat(3, 100, Some(1), 150);
    assert_eq!(scene.run(200, 3_000), [], "only our own link is down");
    scene.beat(3, 100, None, 3_050);
    assert_eq!(scene.at(3_100), [suspect(1, 2), Effect::Campaign]);
}

#[test]
fn heartbeats_from_before_the_primary_fell_silent_are_ignored() {
    let mut scene = Scene::new(2, 1);
    scene.beat(3, 100, Some(1), 50);
    scene.links.insert(1, SILENT);
    assert_eq!(scene.run(100, 1_100).len(), 2);
}

#[test]
fn a_paused_node_ignores_its_earlier_observations() {
    let mut scene = Scene::new(2, 1);
    scene.at(100);
    scene.links.extend([(1, GONE), (3, SILENT)]);
    assert_eq!(scene.at(60_000), [], "the clock jumped");
    assert_eq!(scene.run(60_100, 60_400), [], "the mesh is finding out how things stand");
    scene.links.insert(1, CONNECTED);
    assert_eq!(scene.run(60_500, 65_000), []);
    let status = scene.core.status();
    assert_eq!((status.pauses, status.last_pause_ms), (1, 59_900));
}

#[test]
fn a_paused_primary_does_not_declare_nodes_lost() {
    let mut scene = Scene::new(1, 1);
    scene.at(100);
    scene.links.extend([(2, SILENT), (3, GONE)]);
    assert_eq!(scene.at(60_000), []);
    assert_eq!(scene.run(60_100, 60_400), []);
    scene.links.extend([(2, CONNECTED), (3, CONNECTED)]);
    assert_eq!(scene.run(60_500, 70_000), []);
}

#[test]
fn a_paused_node_acts_on_failure_evidence_that_persists_after_the_pause() {
    let mut scene = Scene::new(2, 1);
    scene.at(100);
    scene.links.insert(1, GONE);
    assert_eq!(scene.run(60_000, 60_400), []);
    assert_eq!(scene.run(60_500, 60_600), [(60_500, suspect(1, 2)), (60_500, Effect::Campaign)]);
}

#[test]
fn the_primary_declares_dead_nodes_lost() {
    for (node, level, at_ms, reason) in [
        (2, GONE, vec![100, 1_100, 2_100], "its process is gone"),
        (3, SILENT, vec![1_900, 2_900], "it has been silent for too long"),
    ] {
        let mut scene = Scene::new(1, 1);
        scene.links.insert(node, level);
        let expected: Vec<_> = at_ms.into_iter().map(|at_ms| (at_ms, lost(node, reason))).collect();
        assert_eq!(scene.run(100, 2_900), expected, "repeated each second until it is in the log");
        scene.cluster.lose(node);
        assert_eq!(scene.run(3_000, 5_000), []);
    }
}

#[test]
fn a_silent_node_keeps_its_work_until_it_is_fenced() {
    let mut scene = Scene::new(1, 2);
    scene.links.insert(3, SILENT);
    assert_eq!(scene.run(100, 10_000), [], "this node is not the primary");
    // Node 2 may have been in contact with the silent node right up to the hand-over.
    scene.raft.primary = Some(NodeId(1));
    scene.raft.is_primary = true;
    let reason = "it has been silent for too long";
    assert_eq!(scene.run(10_100, 12_000), [(11_900, lost(3, reason))]);
    scene.links.insert(3, CONNECTED);
    scene.at(12_100);
    scene.links.insert(3, SILENT);
    assert_eq!(scene.run(12_200, 13_900), []);
    assert_eq!(scene.at(14_000), [lost(3, reason)]);
}

#[test]
fn an_isolated_primary_does_not_declare_nodes_lost() {
    for (levels, why) in [
        ([SILENT, SILENT], "it is the one that is lost"),
        ([GONE, SILENT], "there is evidence of one, and nobody who would agree"),
        ([GONE, GONE], "the others die, and nothing can be written"),
    ] {
        let mut scene = Scene::new(1, 1);
        scene.links.extend([2, 3].into_iter().zip(levels));
        assert_eq!(scene.run(100, 10_000), [], "{why}");
    }
}

#[test]
fn heartbeats_of_a_starting_node_count_before_it_is_reachable() {
    let mut scene = Scene::new(1, 1);
    // Node 3 has joined but is not running yet: it has sent no heartbeat, and nothing answers at its address.
    scene.links.remove(&3);
    scene.beats.remove(&NodeId(3));
    scene.cluster.lose(3);
    scene.at(50);
    scene.links.insert(3, GONE);
    assert_eq!(scene.run(100, 1_000), []);
    scene.cluster.start(3, SessionId(3000));
    scene.beat(3, 0, None, 1_050);
    assert_eq!(scene.run(1_100, 2_000), [], "its heartbeats come in");
    assert_eq!(scene.at(2_050), [lost(3, "its process is gone")], "they have ended");
}

#[test]
fn a_node_that_never_sent_a_heartbeat_is_declared_lost() {
    let mut scene = Scene::new(1, 1);
    scene.core = FailoverCore::new(FailoverConfig { node: NodeId(1), session: SessionId(1001) });
    scene.links.insert(3, GONE);
    scene.beats.remove(&NodeId(3));
    assert_eq!(scene.at(100), [lost(3, "its process is gone")], "this process is new, the other one died before");
}

#[test]
fn a_secondary_does_not_declare_nodes_lost() {
    let mut scene = Scene::new(2, 1);
    scene.links.insert(3, GONE);
    assert_eq!(scene.run(100, 3_000), []);
    assert_eq!(scene.core.status().peers[1].health, Health::Gone);
}

#[test]
fn an_unfit_primary_hands_over_to_the_first_fit_node() {
    let mut scene = Scene::new(1, 1);
    scene.fitness.disk_stalled_ms = 2 * TIMEOUT_MS;
    let reason = "this node is not fit to be the primary";
    assert_eq!(scene.at(100), [Effect::TransferLeadership { to: NodeId(2), reason }]);
    assert_eq!(scene.run(200, 5_000), []);
    assert_eq!(scene.run(5_100, 5_200).len(), 1, "again after a while");
    assert!(!scene.core.status().fit);

    let mut nobody = Scene::new(1, 1);
    nobody.fitness.draining = true;
    nobody.links.extend([(2, SILENT), (3, SILENT)]);
    nobody.cluster.lose(2);
    nobody.cluster.lose(3);
    assert_eq!(nobody.run(100, 3_000), [], "nobody is there to take it");
}

#[test]
fn a_primary_with_a_full_disk_hands_over_only_to_a_node_with_room() {
    for (full, successor) in [(&[1][..], Some(2)), (&[1, 2], Some(3)), (&[1, 2, 3], None), (&[2], None)] {
        let mut scene = Scene::new(1, 1);
        for node in full {
            scene.cluster.set_on(Some(*node), flotilla_model::parameter_names::STORE_FAULT, Some("its disk is full"));
        }
        let reason = "this node's disk is full or failing, and that of another node is not";
        let expected = successor.map(|node| Effect::TransferLeadership { to: NodeId(node), reason });
        assert_eq!(scene.at(100), Vec::from_iter(expected), "{full:?}");
    }
}

#[test]
fn a_primary_hands_over_if_its_workers_hang_or_its_outgoing_links_fail() {
    let reason = "this node is not fit to be the primary";
    let mut hung = Scene::new(1, 1);
    hung.fitness.work_stalled_ms = 10 * TIMEOUT_MS - 1;
    assert_eq!(hung.at(100), []);
    hung.fitness.work_stalled_ms = 10 * TIMEOUT_MS;
    assert_eq!(hung.at(200), [Effect::TransferLeadership { to: NodeId(2), reason }]);

    let mut unheard = Scene::new(1, 1);
    let mut handed_over = Vec::new();
    for now_ms in (100..=2_300).step_by(100) {
        // If one peer receives nothing from the primary, that peer may be at fault. If two receive nothing, the primary is.
        unheard.beat(2, 100, (now_ms < 300).then_some(1), now_ms);
        unheard.beat(3, 100, None, now_ms);
        handed_over.extend(unheard.at(now_ms).into_iter().map(|effect| (now_ms, effect)));
    }
    assert_eq!(handed_over, [(2_300, Effect::TransferLeadership { to: NodeId(2), reason })]);
}

#[test]
fn a_primary_with_slow_links_gives_up_its_role_until_they_recover() {
    let near = |scene: &mut Scene, node: u64| {
        let (beat, _) = scene.beats.get_mut(&NodeId(node)).unwrap();
        beat.majority_round_trip_us = Some(2_000);
    };
    let mut slow = Scene::new(1, 1);
    slow.round_trip_us = Some(300_000);
    assert_eq!(slow.run(100, 20_000), [], "nobody is known to be nearer");
    near(&mut slow, 3);
    let reason = "another node is much closer to the others";
    let decided = [(30_100, Effect::TransferLeadership { to: NodeId(3), reason })];
    assert_eq!(slow.run(20_100, 31_000), decided);

    let mut new = Scene::new(3, 3);
    new.fails_back = true;
    new.round_trip_us = Some(2_000);
    for node in [1, 2] {
        new.beats.get_mut(&NodeId(node)).unwrap().0.majority_round_trip_us = Some(300_000);
    }
    assert_eq!(new.run(100, 20_000), [], "it would come back here");
    near(&mut new, 1);
    assert_eq!(new.run(20_100, 31_000).len(), 1);
}

#[test]
fn an_unfit_secondary_does_not_hand_over() {
    let mut scene = Scene::new(2, 1);
    scene.fitness.draining = true;
    assert_eq!(scene.run(100, 3_000), []);
}

#[test]
fn failback_requires_the_policy_and_a_stable_candidate() {
    let mut scene = Scene::new(2, 2);
    assert_eq!(scene.run(100, 20_000), [], "manual");
    scene.fails_back = true;
    let decided = scene.run(20_100, 31_000);
    let reason = "a node earlier in the promotion order has caught up";
    assert_eq!(decided, [(30_100, Effect::TransferLeadership { to: NodeId(1), reason })]);
}

#[test]
fn heartbeats_report_whether_the_primary_is_reachable() {
    let mut scene = Scene::new(2, 1);
    let hears = |scene: &Scene| {
        let observed = Observed {
            links: &[],
            beats: &scene.beats,
            raft: &scene.raft,
            state: scene.cluster.state(),
            fitness: scene.fitness,
            parameters_index: 7,
            machine_ms: 0,
        };
        let beat = scene.core.heartbeat(&observed);
        assert_eq!((beat.node, beat.parameters_index), (NodeId(scene.own), 7));
        beat.hears_primary
    };
    assert_eq!(hears(&scene), Some(NodeId(1)));
    scene.links.insert(1, SILENT);
    scene.at(100);
    assert_eq!(hears(&scene), None);
}

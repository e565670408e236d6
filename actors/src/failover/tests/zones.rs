//! Tests of the pure core with zones: nodes 1 and 2 are in one zone, 3 and 4 in the other, and 5 is the witness.

use flotilla_model::{NodeId, SessionId};

use super::decisions::{GONE, SILENT, Scene, lost, suspect};
use crate::failover::Effect;
use crate::testing::Cluster;

const TOO_LONG: &str = "it has been silent for too long";

fn scene(own: u64, primary: u64) -> Scene {
    Scene::of(Cluster::in_zones("aabbw"), own, primary)
}

/// The first zone, which had the primary, is cut off at 0 ms. `own` is elected at 700 ms, and the links are silent from 1,200 ms.
/// `former_ms` is when `slow` last heard the former primary, if it reports that.
fn after_cut(mut scene: Scene, own: u64, slow: u64, former_ms: Option<u64>) -> Vec<(u64, Effect)> {
    (scene.raft.term, scene.raft.primary, scene.raft.is_primary) = (6, Some(NodeId(own)), true);
    let mut decided = Vec::new();
    for now_ms in (700..=3_200).step_by(50) {
        if now_ms == 1_200 {
            scene.links.extend([(1, SILENT), (2, SILENT)]);
        }
        scene.raft.former_primary_age_ms = now_ms;
        for node in [3, 4, 5].into_iter().filter(|node| *node != own) {
            scene.beat(node, 100, Some(own), now_ms);
            let (beat, _) = scene.beats.get_mut(&NodeId(node)).unwrap();
            beat.term = 6;
            let heard_ms = if node == slow { former_ms } else { Some(0) };
            beat.former_primary_age_ms = heard_ms.map(|at_ms| now_ms - at_ms);
        }
        for effect in scene.at(now_ms) {
            if let Effect::ProposeLost { node, .. } = effect {
                scene.cluster.lose(node.0);
            }
            decided.push((now_ms, effect));
        }
    }
    decided
}

fn both_lost(at_ms: u64) -> [(u64, Effect); 2] {
    [(at_ms, lost(1, TOO_LONG)), (at_ms, lost(2, TOO_LONG))]
}

#[test]
fn a_new_primary_declares_a_zone_lost_as_soon_as_its_fences_have_closed() {
    assert_eq!(after_cut(scene(3, 1), 3, 5, Some(0)), both_lost(1_750));
    assert_eq!(after_cut(scene(3, 1), 3, 5, Some(200)), both_lost(1_950), "the witness was cut off later");
    assert_eq!(after_cut(scene(3, 1), 3, 5, None), both_lost(2_450), "without a report, the election counts");
    let mut without_zones = scene(3, 1);
    without_zones.cluster.set_zone(1, None);
    assert_eq!(after_cut(without_zones, 3, 5, Some(0)), both_lost(2_950));
}

#[test]
fn the_reports_of_voters_that_did_not_elect_the_primary_do_not_count() {
    let mut changed = scene(3, 1);
    changed.raft.voters = [3, 4, 5].map(NodeId).into();
    assert_eq!(after_cut(changed, 3, 5, Some(0)), both_lost(2_450));
}

#[test]
fn a_silent_node_keeps_its_work_while_its_last_request_keeps_its_fence_open() {
    let mut scene = scene(3, 3);
    scene.run(100, 1_000);
    scene.links.insert(2, SILENT);
    for now_ms in (1_100..2_250).step_by(50) {
        scene.raft.request_ages_ms.insert(NodeId(2), now_ms - 500);
        assert_eq!(scene.at(now_ms), []);
        assert_eq!(scene.core.next_loss_in_ms(), Some(2_250 - now_ms));
    }
    scene.raft.request_ages_ms.insert(NodeId(2), 1_750);
    assert_eq!(scene.at(2_250), [lost(2, TOO_LONG)]);
}

#[test]
fn a_returning_node_has_time_to_connect_its_link() {
    let mut scene = scene(3, 3);
    scene.links.insert(1, SILENT);
    scene.cluster.lose(1);
    assert_eq!(scene.run(100, 10_000), []);
    scene.cluster.start(1, SessionId(1_000));
    assert_eq!(scene.run(10_100, 11_800), [(11_800, lost(1, TOO_LONG))]);
}

#[test]
fn an_elected_witness_declares_the_zone_lost_before_it_hands_over() {
    let reason = "this node is a witness, and a full node can be the primary";
    let hand_over = (1_800, Effect::TransferLeadership { to: NodeId(3), reason });
    assert_eq!(after_cut(scene(5, 1), 5, 3, Some(0)), [&both_lost(1_750)[..], &[hand_over]].concat());
}

#[test]
fn the_first_node_of_the_other_zone_campaigns_when_a_zone_is_killed() {
    for (own, expected) in [(3, vec![suspect(1, 3), Effect::Campaign]), (4, vec![suspect(1, 3)])] {
        let mut scene = scene(own, 1);
        scene.links.extend([(1, GONE), (2, GONE)]);
        assert_eq!(scene.at(10), expected);
        assert!(!scene.core.status().is_cut_off);
    }
}

#[test]
fn a_zone_that_reaches_only_the_witness_stands_back() {
    let mut scene = scene(3, 1);
    scene.links.extend([(1, SILENT), (2, SILENT)]);
    for now_ms in (100..=10_000).step_by(100) {
        scene.beat(4, 100, None, now_ms);
        scene.beat(5, 100, Some(1), now_ms);
        scene.raft.primary_age_ms = now_ms;
        assert_eq!(scene.at(now_ms), [], "the witness still follows the primary");
        assert_eq!(scene.core.status().is_cut_off, now_ms >= 1_500, "after {now_ms} ms");
    }
}

#[test]
fn a_node_without_a_majority_is_cut_off_although_it_hears_its_primary() {
    let mut scene = scene(2, 1);
    scene.links.extend([(3, SILENT), (4, SILENT), (5, SILENT)]);
    scene.at(100);
    assert!(scene.core.status().is_cut_off);
    scene.cluster.set_zone(1, None);
    scene.at(200);
    assert!(!scene.core.status().is_cut_off, "only with zones");
}

#[test]
fn a_node_without_a_majority_neither_campaigns_nor_receives_the_primary_role() {
    // The zones are cut from each other, and then the primary dies. Node 2 reaches only the witness.
    let mut alone = scene(2, 1);
    alone.links.extend([(1, GONE), (3, SILENT), (4, SILENT)]);
    assert_eq!(alone.at(10), [suspect(1, 5)]);

    let mut witness = scene(5, 1);
    witness.links.insert(1, GONE);
    witness.cluster.lose(1);
    witness.beats.get_mut(&NodeId(2)).unwrap().0.lacks_majority = true;
    (witness.raft.primary, witness.raft.is_primary) = (Some(NodeId(5)), true);
    assert!(matches!(witness.at(10)[..], [Effect::TransferLeadership { to: NodeId(3), .. }]));
}

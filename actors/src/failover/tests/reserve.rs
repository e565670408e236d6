//! Three voters, and node 4 as a reserve.

use flotilla_model::{MemberRole, NodeId, RESERVE_SILENCE_MS, SessionId};

use super::decisions::{SILENT, Scene, lost, suspect};
use crate::failover::Effect;
use crate::testing::Cluster;

fn with_reserve(own: u64) -> Scene {
    let mut cluster = Cluster::in_zones("aaa");
    cluster.admit_as(4, MemberRole::Reserve);
    cluster.start(4, SessionId(4000));
    let mut scene = Scene::of(cluster, own, 1);
    scene.raft.voters.retain(|node| *node != NodeId(4));
    scene
}

#[test]
fn a_reserve_may_be_silent_for_longer_than_other_members() {
    let mut scene = with_reserve(1);
    scene.links.insert(4, SILENT);
    assert_eq!(scene.run(100, RESERVE_SILENCE_MS), []);
    assert_eq!(scene.at(RESERVE_SILENCE_MS + 100), [lost(4, "it has been silent for too long")]);
}

#[test]
fn a_primary_that_reaches_only_the_reserve_is_replaced() {
    let mut scene = with_reserve(2);
    scene.links.insert(1, SILENT);
    scene.at(100);
    scene.beat(3, 100, None, 150);
    scene.beat(4, 100, Some(1), 150);
    assert_eq!(scene.run(200, 1_200), [(1_100, suspect(1, 2)), (1_100, Effect::Campaign)]);
}

#[test]
fn a_reserve_suspects_no_primary() {
    let mut scene = with_reserve(4);
    scene.links.extend([1, 2, 3].map(|node| (node, SILENT)));
    assert_eq!(scene.run(100, 5_000), []);
}

//! The decisions of repair and rebalancing, in a simulated cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use flotilla_api::RebalancingStatus;
use flotilla_config::parameters::RebalanceMode;
use flotilla_model::{BlobId, NodeId, contents};

use super::planner::REPAIR_PATIENCE;
use super::simulation::{MIB, SimulatedCluster, ZONE_DELAY_S};
use crate::replication::layout::Need::{Missing, SecondZone, ZoneLost};
use crate::replication::layout::rank;

fn nodes(ids: &[u64]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

fn status(cluster: &SimulatedCluster, node: u64) -> &RebalancingStatus {
    &cluster.statuses[&NodeId(node)]
}

fn assert_near(held: &[u64], expected: &[u64]) {
    let is_near = held.iter().zip(expected).all(|(held, expected)| held.abs_diff(*expected) * 10 <= *expected);
    assert!(is_near && held.len() == expected.len(), "{held:?} is not near {expected:?}");
}

/// Three nodes without zones that hold 320 MiB each.
fn three_even_nodes() -> SimulatedCluster {
    let mut cluster = SimulatedCluster::new("---", 2);
    for _ in 0..40 {
        for holders in [[1, 2], [2, 3], [1, 3]] {
            cluster.store(1, 4 * MIB, &holders);
        }
    }
    cluster
}

#[test]
fn a_copy_is_made_in_the_zone_that_lacks_one() {
    const LATE: u64 = ZONE_DELAY_S;
    for (zones, replicas, lost, seconds, holders, needs, allowed) in [
        ("---", 2, &[][..], 0, &[1, 2][..], &[][..], &[][..]),
        ("---", 2, &[1], 2, &[1, 2], &[], &[]),
        ("---", 2, &[1], 3, &[1, 2], &[Missing], &[3]),
        ("-----", 3, &[4, 5], 3, &[1, 4], &[Missing, Missing], &[2, 3]),
        ("aabb", 2, &[], 0, &[1, 3], &[], &[]),
        ("aabb", 2, &[], 0, &[1], &[Missing], &[3, 4]),
        ("aabb", 1, &[], 0, &[1], &[Missing], &[3, 4]),
        ("aabb", 2, &[1], 3, &[1, 3], &[Missing], &[2]),
        ("aabb", 2, &[], 0, &[1, 2], &[SecondZone], &[3, 4]),
        ("aabb", 2, &[3], 3, &[1, 2, 3], &[SecondZone], &[4]),
        ("aab-", 2, &[], 0, &[1, 2], &[], &[]),
        ("aabb", 2, &[3, 4], LATE - 1, &[1, 3], &[], &[]),
        ("aabb", 2, &[3, 4], LATE, &[1, 3], &[ZoneLost], &[2]),
        ("aabb", 2, &[3, 4], LATE, &[1, 2], &[], &[]),
        ("aabb", 2, &[3, 4], 3, &[1], &[Missing], &[2]),
        ("aabc", 2, &[3], LATE, &[1, 3], &[ZoneLost], &[4]),
        ("aabc", 2, &[3], LATE, &[1, 2, 3], &[SecondZone], &[4]),
        ("aabc", 3, &[], 0, &[1, 3], &[Missing], &[4]),
    ] {
        let mut cluster = SimulatedCluster::new(zones, replicas);
        lost.iter().for_each(|node| cluster.lose(*node));
        cluster.now = Duration::from_secs(seconds);
        let layout = cluster.layout();
        let holders = nodes(holders);
        let allowed = nodes(allowed);
        for blob in (0..8).map(BlobId) {
            let (helpers, reasons): (Vec<_>, Vec<_>) = layout.helpers(blob, &holders).into_iter().unzip();
            assert_eq!(reasons, needs, "{zones} {lost:?} {holders:?}");
            assert!(helpers.iter().all(|node| allowed.contains(node)), "{zones} {holders:?}: {helpers:?}");
            assert!(helpers.len() < 2 || helpers[0] != helpers[1]);
        }
    }
}

#[test]
fn copy_work_is_spread_evenly() {
    for zones in ["----", "abbb"] {
        let layout = SimulatedCluster::new(zones, 2).layout();
        let mut counts = BTreeMap::<NodeId, u64>::new();
        for blob in (0..6_000).map(BlobId) {
            *counts.entry(layout.helpers(blob, &nodes(&[1]))[0].0).or_default() += 1;
        }
        assert_near(&counts.into_values().collect::<Vec<_>>(), &[2_000; 3]);
    }
}

#[test]
fn setting_zones_spreads_the_copies_and_drops_the_surplus() {
    let mut cluster = SimulatedCluster::new("----", 2);
    for holders in [[1, 2], [3, 4], [1, 3], [2, 4]] {
        cluster.store(40, MIB, &holders);
    }
    "aabb".chars().zip(1..).for_each(|(zone, node)| cluster.set_zone(node, zone));
    cluster.round();
    assert_eq!(status(&cluster, 1).contents_to_copy, 80);
    cluster.settle();
    assert_eq!((cluster.state.contents_short_of_zones(), cluster.copied_bytes), (0, 80 * MIB));
    assert_eq!(cluster.held_mib().iter().sum::<u64>(), 320);
    assert_near(&cluster.held_mib(), &[80; 4]);
    assert_eq!(*status(&cluster, 1), RebalancingStatus::default());
}

#[test]
fn setting_zones_needs_little_extra_room() {
    let mut cluster = SimulatedCluster::new("----", 2);
    cluster.store(200, 64 * MIB, &[1, 2]);
    cluster.store(200, 64 * MIB, &[3, 4]);
    "aabb".chars().zip(1..).for_each(|(zone, node)| cluster.set_zone(node, zone));
    // All copies before the first drop would be 300 on each node.
    while cluster.round() {
        assert!(cluster.held_mib().iter().all(|held| *held <= 230 * 64), "{:?}", cluster.held_mib());
    }
    assert_eq!(cluster.state.contents_short_of_zones(), 0);
}

#[test]
fn a_lost_zone_is_rebuilt_late_and_within_the_room_and_the_surplus_goes_when_it_returns() {
    let mut cluster = SimulatedCluster::new("aabb", 2);
    cluster.store(50, MIB, &[1, 3]);
    cluster.store(50, MIB, &[2, 4]);
    cluster.lose(3);
    cluster.lose(4);
    for _ in 1..ZONE_DELAY_S {
        assert!(!cluster.round());
    }
    assert_eq!(status(&cluster, 1).waits, ["zone b is lost; unless it returns, its copies are rebuilt in 1 s"]);
    assert_eq!(cluster.searches, 0);

    cluster.room_bytes = MIB - 1;
    cluster.settle();
    assert!(status(&cluster, 1).obstacle.as_ref().unwrap().contains("no room"));
    assert_eq!(cluster.copied_bytes, 0);
    cluster.room_bytes = u64::MAX;
    cluster.settle();
    assert_eq!((cluster.held_mib(), &status(&cluster, 1).obstacle), (vec![100, 100, 50, 50], &None));

    cluster.start(3);
    cluster.start(4);
    cluster.settle();
    assert_eq!(cluster.held_mib().iter().sum::<u64>(), 200);
    assert_near(&cluster.held_mib(), &[50; 4]);
}

#[test]
fn a_new_node_takes_a_share_in_proportion_to_its_disk() {
    for (disk_gib, expected) in [(100, [240; 4]), (200, [192, 192, 192, 384]), (20, [300, 300, 300, 60])] {
        let mut cluster = three_even_nodes();
        cluster.join('-', disk_gib);
        cluster.round();
        assert_near(&[status(&cluster, 1).bytes_to_move / MIB], &expected[3..]);
        cluster.settle();
        assert_near(&cluster.held_mib(), &expected);
        assert_near(&[cluster.copied_bytes / MIB], &expected[3..]);
        assert_eq!(cluster.held_mib().iter().sum::<u64>(), 960);
        assert_eq!(cluster.state.members.filling_members().count(), 0);
    }
}

#[test]
fn a_new_node_in_one_of_two_zones_relieves_only_that_zone() {
    let mut cluster = SimulatedCluster::new("ab", 2);
    cluster.store(100, MIB, &[1, 2]);
    cluster.join('b', 100);
    cluster.settle();
    assert_near(&cluster.held_mib(), &[100, 50, 50]);
}

#[test]
fn without_zones_nothing_moves_unless_it_is_requested() {
    let mut cluster = SimulatedCluster::new("---", 2);
    cluster.store(90, MIB, &[1, 2]);
    cluster.store(10, MIB, &[1, 2, 3]);
    cluster.settle();
    assert_eq!((cluster.held_mib(), cluster.searches), (vec![100, 100, 10], 0));
    cluster.mode = RebalanceMode::Always;
    cluster.settle();
    assert_near(&cluster.held_mib(), &[67; 3]);
}

#[test]
fn moves_wait_while_they_are_switched_off_and_while_repair_advances() {
    let mut cluster = three_even_nodes();
    cluster.store(1, MIB, &[1]);
    cluster.join('-', 100);
    cluster.mode = RebalanceMode::Off;
    cluster.repairs = false;
    cluster.settle();
    assert_eq!(status(&cluster, 1).waits, ["Files.rebalance is off"]);
    cluster.mode = RebalanceMode::Auto;
    cluster.settle();
    assert_eq!(status(&cluster, 4).waits, ["files move once all contents have their copies"]);
    assert_eq!((cluster.copied_bytes, cluster.state.members.filling_members().count()), (0, 1));
    cluster.now += REPAIR_PATIENCE;
    cluster.settle();
    assert_near(&cluster.held_mib(), &[240; 4]);
}

#[test]
fn small_differences_and_indivisible_files_move_nothing() {
    for (first, second, length, is_searched) in
        [(100, 92, 8 * MIB, false), (10, 0, MIB, false), (2, 1, 900 * MIB, true)]
    {
        let mut cluster = SimulatedCluster::new("aab", 2);
        cluster.store(first, length, &[1, 3]);
        cluster.store(second, length, &[2, 3]);
        cluster.settle();
        assert_eq!((cluster.copied_bytes, cluster.searches > 0), (0, is_searched));
        assert_eq!(*status(&cluster, 2), RebalancingStatus::default());
    }
}

/// The simulation checks each drop for safety.
#[test]
fn random_clusters_settle_with_the_right_copies_after_random_faults() {
    for seed in 0..24 {
        println!("seed {seed}");
        let mut draws = (0..).map(|number| rank(BlobId(seed), NodeId(number)) >> 16);
        let mut draw = |below: u64| draws.next().unwrap() % below;
        let zones: Vec<char> = ["--", "ab", "abc"][seed as usize % 3].chars().collect();
        let mut cluster = SimulatedCluster::new(&String::from_iter(&zones), 1 + draw(3) as usize);
        cluster.mode = RebalanceMode::Always;
        for _ in 0..=draw(3) {
            cluster.join(zones[draw(zones.len() as u64) as usize], 50 << draw(4));
        }
        let count = cluster.state.members.len() as u64;
        for _ in 0..80 {
            let length = MIB << draw(7);
            let holders = [1 + draw(2), 1 + draw(count), 1 + draw(count)];
            cluster.store(1, length, &holders[..=draw(3) as usize]);
        }
        for _ in 0..12 {
            let node = 1 + draw(count);
            match draw(4) {
                0 | 1 => cluster.lose(node),
                2 if node > 2 => cluster.set_zone(node, zones[draw(zones.len() as u64) as usize]),
                _ => cluster.start(node),
            }
            for _ in 0..draw(6) {
                cluster.round();
            }
        }
        (1..=count).for_each(|node| cluster.start(node));
        cluster.join(zones[0], 100);
        cluster.settle();
        let state = &cluster.state;
        assert!(state.contents.values().all(|row| row.holders.len() == contents::lasting_replicas(state)));
        assert_eq!((state.contents_short_of_zones(), state.members.filling_members().count()), (0, 0));
        // A restart forgets all progress, and must not begin the moves again.
        (1..=count + 1).for_each(|node| cluster.start(node));
        assert!((0..10).all(|_| !cluster.round()), "{:?}", cluster.held_mib());
    }
}

//! Lanes share the workers by weight; within a lane urgent events go first.

use std::collections::BTreeMap;

use crate::common::*;
use flotilla_model::queue;
use flotilla_model::*;
use proptest::prelude::*;

fn lane(text: &str) -> LaneName {
    LaneName::parse(text).unwrap()
}

fn set_lane(text: &str, weight: Option<u32>, is_paused: Option<bool>) -> Command {
    SetLane { lane: lane(text), weight, is_paused, now_ms: CREATED_MS }.into()
}

/// Accounts `a` and `b`, both with a route for all kinds.
fn two_lanes() -> State {
    let mut state = three_nodes();
    state.apply(&kind_route("b", "*", None)).unwrap();
    state
}

fn flood(state: &mut State, account: &str, node: u64, count: usize) -> Vec<EventId> {
    published(state, account, node, vec![new_event("order.a"); count])
}

#[test]
fn a_flood_from_one_account_does_not_delay_other_accounts() {
    let mut state = two_lanes();
    flood(&mut state, "a", 1, 1000);
    // The other event arrives while the flood is being processed.
    claimed(&mut state, 1, 500);
    let one = flood(&mut state, "b", 1, 1)[0];
    assert!(claimed(&mut state, 1, 2).contains(&one));
}

#[test]
fn an_idle_lane_accumulates_no_credit() {
    let mut state = two_lanes();
    flood(&mut state, "a", 1, 1000);
    claimed(&mut state, 1, 500);
    flood(&mut state, "b", 1, 200);
    let next = claimed(&mut state, 1, 100);
    let of_a = next.iter().filter(|id| id.0 <= 1000).count();
    assert!((49..=51).contains(&of_a), "{of_a} of 100");
}

#[test]
fn events_are_claimed_by_priority_and_then_in_arrival_order() {
    let mut state = two_lanes();
    let with = |priority| NewEvent { priority: Priority::new(priority), ..new_event("order.a") };
    let ids = published(&mut state, "a", 1, vec![with(0), with(4), with(9), with(4), with(9)]);
    let order: Vec<_> = [2, 4, 1, 3, 0].into_iter().map(|at| ids[at]).collect();
    assert_eq!(claimed(&mut state, 1, 8), order);
}

#[test]
fn a_paused_lane_hands_out_nothing_until_it_is_resumed() {
    let mut state = two_lanes();
    let ids = flood(&mut state, "a", 1, 3);
    assert_eq!(claimed(&mut state, 1, 1), [ids[0]]);
    state.apply(&set_lane("a", None, Some(true))).unwrap();
    let other = flood(&mut state, "b", 1, 1);
    assert_eq!(claimed(&mut state, 1, 8), other);
    flood(&mut state, "a", 2, 1);
    passes(&mut state, 1_000);
    assert_eq!(claimed(&mut state, 3, 8), [], "nor to others");
    assert_eq!((state.queue.ready_count(), state.queue_statistics().ready), (0, 3));
    ended(&mut state, ids[0], WorkEnd::Done);
    state.apply(&set_lane("a", None, Some(false))).unwrap();
    assert_eq!(claimed(&mut state, 1, 8).len(), 3);
    state.check_invariants().unwrap();
}

#[test]
fn lanes_also_take_turns_when_events_are_stolen() {
    let mut state = two_lanes();
    flood(&mut state, "a", 1, 100);
    let one = flood(&mut state, "b", 1, 1)[0];
    assert!(!queue::may_steal(&state, NodeId(2), 100, state.clock_ms()));
    assert!(queue::may_steal(&state, NodeId(2), 100, state.clock_ms() + 100));
    passes(&mut state, 100);
    assert!(claimed(&mut state, 2, 2).contains(&one));
}

/// Counts the events served per lane when two nodes take turns claiming one event each. Each lane's events arrive through one node.
fn served_in_turns(state: &mut State, lanes: &[(&str, u64)], rounds: u32) -> Vec<u32> {
    let mut lane_of = BTreeMap::new();
    for (at, (text, node)) in lanes.iter().enumerate() {
        state.apply(&kind_route("a", text, Some(text))).unwrap();
        for id in published(state, "a", *node, vec![new_event(text); 1000]) {
            lane_of.insert(id, at);
        }
    }
    let mut served = vec![0; lanes.len()];
    for _ in 0..rounds {
        for id in [claimed(state, 1, 1), claimed(state, 2, 1)].concat() {
            served[lane_of[&id]] += 1;
        }
    }
    served
}

#[test]
fn work_on_one_node_does_not_delay_a_lane_on_another() {
    let served = served_in_turns(&mut three_nodes(), &[("p", 1), ("q", 1), ("r", 1), ("s", 2)], 300);
    assert!(served[..3].iter().all(|served| served.abs_diff(100) <= 1) && served[3] == 300, "{served:?}");
}

#[test]
fn weights_apply_on_each_node() {
    let mut state = three_nodes();
    state.apply(&set_lane("q", Some(4), None)).unwrap();
    let served = served_in_turns(&mut state, &[("p", 1), ("q", 1), ("s", 2)], 300);
    assert!(served[0].abs_diff(60) <= 1 && served[1].abs_diff(240) <= 1 && served[2] == 300, "{served:?}");
}

#[test]
fn a_lane_that_leaves_and_rejoins_gets_no_more_than_its_share() {
    let mut state = two_lanes();
    state.apply(&set_lane("a", Some(4), None)).unwrap();
    flood(&mut state, "a", 1, 1000);
    let mut of_b = 0;
    let mut waiting = flood(&mut state, "b", 1, 1)[0];
    for _ in 0..500 {
        if claimed(&mut state, 1, 1) == [waiting] {
            of_b += 1;
            waiting = flood(&mut state, "b", 1, 1)[0];
        }
    }
    assert!((95..=105).contains(&of_b), "{of_b} of 500");
}

#[test]
fn a_flood_does_not_starve_events_from_a_non_claiming_node() {
    for away in [
        Command::Members(NodeLost {
            node: NodeId(2),
            session: SessionId(2),
            reason: "gone".to_owned(),
            now_ms: CREATED_MS,
        }),
        Command::Members(SetTransactionManager { node: Some(NodeId(2)), is_stopped: true, now_ms: CREATED_MS }),
    ] {
        let mut state = two_lanes();
        flood(&mut state, "a", 1, 1000);
        let one = flood(&mut state, "b", 2, 1)[0];
        assert!(!claimed(&mut state, 1, 10).contains(&one), "its own node is there for it");
        state.apply(&away).unwrap();
        assert_eq!((queue::ready_for(&state, NodeId(1)), queue::ready_for(&state, NodeId(3))), (991, 1));
        assert!(claimed(&mut state, 1, 10).contains(&one), "{away:?}");
        state.check_invariants().unwrap();
    }
}

#[test]
fn a_flood_does_not_starve_events_from_a_witness() {
    let mut state = two_lanes();
    let token = Sha256([4; 32]);
    let created_by = "ada".to_owned();
    let expires_ms = CREATED_MS + 60_000;
    state
        .apply(&Command::Members(CreateJoinToken {
            secret_hash: token,
            expires_ms,
            created_by,
            now_ms: CREATED_MS,
            host: None,
        }))
        .unwrap();
    let mut witness = admit(4, Some(token));
    if let Command::Members(AdmitMember(AdmitMember { role, .. })) = &mut witness {
        *role = MemberRole::Witness;
    }
    state.apply(&witness).unwrap();
    state.apply(&started(4, 4)).unwrap();
    flood(&mut state, "a", 1, 1000);
    let one = flood(&mut state, "b", 4, 1)[0];
    assert!(claimed(&mut state, 1, 10).contains(&one));
}

#[test]
fn the_primary_of_a_passive_cluster_may_claim_everything_immediately() {
    let mut state = two_lanes();
    flood(&mut state, "a", 1, 10);
    flood(&mut state, "b", 2, 10);
    assert_eq!(queue::ready_for(&state, NodeId(1)), 10);
    let passive = Command::set_parameter(
        ParameterChange {
            name: "Cluster.mode".to_owned(),
            node: None,
            value: Some("passive".to_owned()),
            expected_version: None,
        },
        "test".to_owned(),
        CREATED_MS,
    );
    state.apply(&passive).unwrap();
    assert_eq!((queue::ready_for(&state, NodeId(1)), claimed(&mut state, 1, 20).len()), (20, 20));
}

#[test]
fn new_urgent_events_do_not_prevent_old_events_from_being_stolen() {
    let mut state = two_lanes();
    let with = |priority| vec![NewEvent { priority: Priority::new(priority), ..new_event("order.a") }];
    let old = published(&mut state, "a", 1, with(4))[0];
    passes(&mut state, 100);
    published(&mut state, "a", 1, with(9));
    assert!(queue::may_steal(&state, NodeId(2), 100, state.clock_ms()));
    assert_eq!(claimed(&mut state, 2, 8), [old]);
}

#[test]
fn out_of_range_weights_are_rejected() {
    let mut state = two_lanes();
    for weight in [0, 1001] {
        assert_eq!(state.apply(&set_lane("a", Some(weight), None)), Err(LaneWeight { limit: 1000 }.into()));
    }
}

#[test]
fn counts_and_ages_are_reported_per_lane() {
    let mut state = two_lanes();
    flood(&mut state, "a", 1, 3);
    passes(&mut state, 500);
    flood(&mut state, "a", 2, 1);
    let id = state.queue.lane(&lane("a")).unwrap().0;
    claimed(&mut state, 1, 1);
    let counts = state.queue.lane_counts(id);
    assert_eq!((counts.ready, counts.leased, counts.all()), (3, 1, 4));
    assert_eq!((queue::lane_oldest_ready_age_ms(&state, id), queue::oldest_ready_age_ms(&state)), (500, 500));
    assert_eq!(
        (state.queue.ready_at(NodeId(1)), state.queue.ready_at(NodeId(2)), state.queue.ready_count()),
        (2, 1, 3)
    );
    assert_eq!(state.queue.lane(&lane("a")).unwrap().1.totals.published, 4);
}

#[test]
fn an_empty_lane_is_removed_with_its_account() {
    let mut state = two_lanes();
    flood(&mut state, "b", 1, 1);
    state.apply(&RemoveAccount { name: name("b") }.into()).unwrap();
    assert!(state.queue.lane(&lane("b")).is_some());
    let id = claimed(&mut state, 1, 1)[0];
    ended(&mut state, id, WorkEnd::Done);
    state.apply(&account("b")).unwrap();
    state.apply(&RemoveAccount { name: name("b") }.into()).unwrap();
    assert!(state.queue.lane(&lane("b")).is_none());
    state.check_invariants().unwrap();
}

proptest! {
    /// While all lanes have work, each gets its share to within one event per lane, regardless of the claim sizes.
    #[test]
    fn lane_shares_are_proportional_to_their_weights(
        weights in prop::collection::vec(1u32..20, 2..5),
        claims in prop::collection::vec(1u32..40, 1..30),
    ) {
        let mut state = three_nodes();
        let mut lane_of = BTreeMap::new();
        for (index, weight) in weights.iter().enumerate() {
            let text = format!("lane{index}");
            state.apply(&kind_route("a", &format!("kind{index}"), Some(&text))).unwrap();
            state.apply(&set_lane(&text, Some(*weight), None)).unwrap();
            for id in published(&mut state, "a", 1, vec![new_event(&format!("kind{index}")); 1200]) {
                lane_of.insert(id, index);
            }
        }
        let mut served = vec![0u32; weights.len()];
        let mut total = 0;
        for count in claims {
            for id in claimed(&mut state, 1, count) {
                served[lane_of[&id]] += 1;
                total += 1;
            }
        }
        let sum: u32 = weights.iter().sum();
        for (weight, served) in weights.iter().zip(&served) {
            let share = f64::from(total) * f64::from(*weight) / f64::from(sum);
            let lanes = weights.len() as f64;
            prop_assert!((f64::from(*served) - share).abs() <= lanes, "{served} instead of {share}: {weights:?}");
        }
    }
}

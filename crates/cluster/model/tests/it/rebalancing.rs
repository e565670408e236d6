//! Which drops of copies the log accepts, and which members have to take a share of the contents.

use flotilla_model::*;

use crate::automation::apply;
use crate::common::*;
use crate::copies::{cluster, goes, join, leaves};
use crate::folders::begin;
use crate::zones::set_zone;

const BLOB: BlobId = BlobId(1);

fn drop_copy(state: &State, node: u64, verified: &[u64]) -> Command {
    let session = |node: NodeId| state.members.get(&node).unwrap().session.unwrap();
    let verified = verified.iter().map(|node| (NodeId(*node), session(NodeId(*node)))).collect();
    DropReplica { blob: BLOB, node: NodeId(node), verified }.into()
}

pub(crate) fn samples() -> Vec<Command> {
    let verified = vec![(NodeId(2), SessionId(7))];
    vec![
        Command::Contents(DropReplica { blob: BLOB, node: NodeId(1), verified }),
        Command::Members(MemberFilled { node: NodeId(4) }),
    ]
}

/// Five members and one blob. Each letter of `zones` is a member's zone; a hyphen is none.
fn scene(zones: &str, replicas: u64, holders: &[u64]) -> State {
    let mut state = cluster(5, replicas, &[holders]);
    apply(&mut state, [begin()]);
    for (zone, node) in zones.chars().zip(1..).filter(|(zone, _)| *zone != '-') {
        apply(&mut state, [set_zone(node, &zone.to_string())]);
    }
    state
}

fn outcome(state: &mut State, command: &Command) -> &'static str {
    let before = state.digest();
    let outcome = state.apply(command);
    state.check_invariants().unwrap();
    assert_eq!(outcome.is_err(), state.digest() == before, "{command:?}");
    match outcome {
        Ok(_) => "dropped",
        Err(Rejection::Contents(TooFewReplicas { .. })) => "copies",
        Err(Rejection::Contents(TooFewZones { .. })) => "zones",
        Err(Rejection::ConditionFailed) => "no holder",
        Err(other) => panic!("{other}"),
    }
}

#[test]
fn a_drop_must_leave_enough_verified_copies_in_enough_zones() {
    for (zones, replicas, holders, node, verified, expected) in [
        ("-----", 2, &[1, 2, 3][..], 1, &[2, 3][..], "dropped"),
        ("-----", 1, &[1, 2], 1, &[2], "dropped"),
        ("-----", 3, &[1, 2, 3], 1, &[2, 3], "copies"),
        ("-----", 2, &[1, 2, 3], 1, &[2], "copies"),
        ("-----", 2, &[1, 2, 3], 1, &[2, 2], "copies"),
        ("-----", 2, &[1, 2, 3], 1, &[1, 2], "copies"),
        ("-----", 2, &[1, 2], 1, &[2, 3], "copies"),
        ("-----", 2, &[2, 3], 1, &[2, 3], "no holder"),
        ("aabbb", 2, &[1, 2, 3], 1, &[2, 3], "dropped"),
        ("aabbb", 2, &[1, 2, 3], 3, &[1, 2], "zones"),
        ("aabbb", 2, &[3, 4, 5], 3, &[4, 5], "zones"),
        ("aabbb", 2, &[1, 2, 3, 4], 3, &[1, 2], "zones"),
        ("aabbb", 1, &[1, 3], 1, &[3], "copies"),
        ("aabb-", 2, &[1, 3, 5], 3, &[1, 5], "zones"),
        ("aabb-", 2, &[1, 2, 5], 2, &[1, 5], "dropped"),
    ] {
        let mut state = scene(zones, replicas, holders);
        let command = drop_copy(&state, node, verified);
        assert_eq!(outcome(&mut state, &command), expected, "{zones} {holders:?} {command:?}");
        let is_listed = state.contents.get(&BLOB).unwrap().holders.contains(&NodeId(node));
        assert_eq!(is_listed, matches!(expected, "copies" | "zones"));
    }
}

#[test]
fn a_drop_is_refused_if_a_remaining_copy_was_overtaken() {
    let races: [fn(&mut State); 6] = [
        |state| {
            let other = drop_copy(state, 2, &[1, 3]);
            state.apply(&other).unwrap();
        },
        |state| apply(state, [Command::Contents(ReplicaLost { blob: BLOB, node: NodeId(2) })]),
        |state| goes(state, 2),
        |state| apply(state, [started(2, 99)]),
        |state| leaves(state, 2),
        |state| apply(state, [set("Files.replicas", 3)]),
    ];
    for (number, race) in races.into_iter().enumerate() {
        let mut state = scene("aabbb", 2, &[1, 2, 3]);
        let command = drop_copy(&state, 1, &[2, 3]);
        race(&mut state);
        assert_eq!(outcome(&mut state, &command), "copies", "race {number}");
    }
    let mut state = scene("aabbb", 2, &[1, 2, 3]);
    let command = drop_copy(&state, 1, &[2, 3]);
    apply(&mut state, [set_zone(2, "b")]);
    assert_eq!(outcome(&mut state, &command), "zones");
}

#[test]
fn members_that_are_down_do_not_lower_the_copies_that_a_drop_leaves() {
    let mut state = scene("-----", 3, &[1, 2, 3]);
    join(&mut state, 6, MemberRole::Witness);
    let command = drop_copy(&state, 1, &[2, 3]);
    for node in [1, 4, 5] {
        goes(&mut state, node);
    }
    assert_eq!((state.needed_replicas(), outcome(&mut state, &command)), (2, "copies"));
}

#[test]
fn a_full_member_that_joins_stored_contents_is_filling_until_it_reports() {
    let filling = |state: &State| state.members.filling_members().map(|node| node.0).collect::<Vec<_>>();
    let mut empty = three_nodes();
    apply(&mut empty, [begin()]);
    join(&mut empty, 4, MemberRole::Full);
    let mut upgrading = cluster(3, 2, &[&[1, 2]]);
    join(&mut upgrading, 4, MemberRole::Full);
    assert!(filling(&empty).is_empty() && filling(&upgrading).is_empty());

    let mut state = scene("-----", 2, &[1, 2]);
    for (node, role) in [(6, MemberRole::Witness), (7, MemberRole::Full), (8, MemberRole::Full)] {
        join(&mut state, node, role);
    }
    assert_eq!(filling(&crate::limits::reloaded(&state)), [7, 8]);
    let remove = Command::Members(RemoveMember { node: NodeId(8), now_ms: CREATED_MS });
    apply(&mut state, [Command::Members(MemberFilled { node: NodeId(7) }), remove]);
    assert!(filling(&state).is_empty());
}

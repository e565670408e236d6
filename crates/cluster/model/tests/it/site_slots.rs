//! The division of a site's connection limit among the nodes.

use flotilla_model::*;

use crate::automation::{apply, cluster, service};
use crate::common::{CREATED_MS, name, started};

fn request(state: &State, node: u64, number: u64, [limit, kept, wanted]: [u32; 3]) -> Command {
    let version = state.integrations.get(&name("site")).map_or(0, |row| row.version);
    let session = state.members.get(&NodeId(node)).unwrap().session.unwrap();
    let request = SlotRequest { node: NodeId(node), session, number, limit, kept, wanted };
    RequestSiteSlots { name: name("site"), version, request }.into()
}

fn with_site() -> State {
    let mut state = cluster(vec![Step::CHECKSUM]);
    apply(&mut state, [service("site")]);
    state
}

fn held(state: &State) -> [u32; 3] {
    let shares = state.integrations.site_slots().get(&name("site")).map_or(&[][..], |row| &row.shares);
    [1, 2, 3].map(|node| shares.iter().filter(|share| share.node == NodeId(node)).map(|share| share.held).sum())
}

/// Each case is a node, its limit, kept and wanted slots, and the slots that each node then holds.
fn check(state: &mut State, cases: &[(u64, [u32; 3], [u32; 3])]) {
    for (number, (node, numbers, expected)) in (1..).zip(cases) {
        let command = request(state, *node, number, *numbers);
        apply(state, [command]);
        assert_eq!(held(state), *expected, "request {number}");
    }
}

pub(crate) fn samples() -> [Command; 1] {
    let request = SlotRequest { node: NodeId(2), session: SessionId(3), number: 9, limit: 4, kept: 1, wanted: 2 };
    [Command::Integrations(RequestSiteSlots { name: name("site"), version: 7, request })]
}

pub(crate) fn fill(state: &mut State) {
    let node = state.members.values().find(|member| member.is_up()).unwrap().id.0;
    let command = request(state, node, 1, [2, 0, 3]);
    apply(state, [command]);
}

#[test]
fn a_single_slot_goes_to_each_waiting_node_in_turn() {
    let mut state = with_site();
    let cases = [
        (1, [1, 0, 1], [1, 0, 0]),
        (3, [1, 0, 1], [1, 0, 0]),
        (2, [1, 0, 1], [1, 0, 0]),
        // A repeated request keeps its place.
        (3, [1, 0, 1], [1, 0, 0]),
        (1, [1, 0, 1], [0, 0, 1]),
        (3, [1, 0, 1], [0, 1, 0]),
        (2, [1, 0, 0], [1, 0, 0]),
        (3, [1, 0, 0], [1, 0, 0]),
        (1, [1, 0, 0], [0, 0, 0]),
    ];
    check(&mut state, &cases);
    assert!(state.integrations.site_slots().is_empty());
}

#[test]
fn free_slots_go_to_the_node_with_the_fewest_and_a_lower_limit_takes_none_away() {
    let cases = [
        (1, [4, 0, 9], [4, 0, 0]),
        (2, [4, 0, 4], [4, 0, 0]),
        (3, [4, 0, 1], [4, 0, 0]),
        (1, [4, 1, 9], [1, 2, 1]),
        // A node cannot keep more than it holds.
        (3, [2, 4, 4], [1, 2, 1]),
        (2, [2, 0, 2], [1, 0, 1]),
        (1, [2, 0, 2], [0, 1, 1]),
    ];
    check(&mut with_site(), &cases);
}

#[test]
fn delayed_requests_return_no_slot_and_set_no_limit() {
    let mut state = with_site();
    let late = request(&state, 1, 1, [1, 0, 0]);
    let old_limit = request(&state, 2, 1, [5, 0, 5]);
    apply(&mut state, [service("site")]);
    let newer = request(&state, 1, 2, [1, 0, 1]);
    apply(&mut state, [newer, late, old_limit]);
    assert_eq!(held(&state), [1, 0, 0]);
}

#[test]
fn slots_end_with_their_process_and_with_their_site() {
    let mut state = with_site();
    check(&mut state, &[(1, [1, 0, 1], [1, 0, 0]), (2, [1, 0, 1], [1, 0, 0]), (3, [1, 0, 1], [1, 0, 0])]);
    let of_old_process = request(&state, 1, 9, [1, 1, 1]);
    apply(&mut state, [started(1, 77)]);
    assert_eq!(held(&state), [0, 1, 0]);
    assert_eq!(state.apply(&of_old_process), Err(StaleSession { node: NodeId(1) }.into()));
    let session = state.members.get(&NodeId(2)).unwrap().session.unwrap();
    apply(
        &mut state,
        [Command::Members(NodeLost { node: NodeId(2), session, reason: String::new(), now_ms: CREATED_MS })],
    );
    assert_eq!(held(&state), [0, 0, 1]);
    apply(&mut state, [Command::Integrations(RemoveIntegration { name: name("site"), expected_version: None })]);
    assert!(state.integrations.site_slots().is_empty());
}

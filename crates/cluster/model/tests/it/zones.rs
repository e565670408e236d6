//! The zones of members, and when the zone rules apply.

use crate::automation::apply;
use crate::common::*;
use crate::folders::begin;
use flotilla_model::*;

pub(crate) fn zone(text: &str) -> ZoneName {
    ZoneName::parse(text).unwrap()
}

/// An empty name removes the zone.
pub(crate) fn set_zone(node: u64, name: &str) -> Command {
    Command::Members(SetMemberZone {
        node: NodeId(node),
        zone: (!name.is_empty()).then(|| zone(name)),
        now_ms: CREATED_MS,
    })
}

fn admit_in_zone(number: u64, token: Option<Sha256>, name: &str) -> Command {
    let Command::Members(AdmitMember(member)) = admit(number, token) else { unreachable!() };
    Command::Members(AdmitMember(AdmitMember { zone: Some(zone(name)), ..member }))
}

pub(crate) fn samples() -> Vec<Command> {
    vec![set_zone(1, "east"), admit_in_zone(1, None, "east")]
}

/// Gives two members a zone, for the sample of a snapshot.
pub(crate) fn fill(state: &mut State) {
    apply(state, [set_zone(1, "east"), set_zone(2, "west")]);
}

fn in_zones(names: [&str; 3]) -> State {
    let mut state = three_nodes();
    apply(&mut state, [begin(), set_zone(1, names[0]), set_zone(2, names[1]), set_zone(3, names[2])]);
    state.check_invariants().unwrap();
    state
}

#[test]
fn zone_names_are_lower_case_letters_digits_and_inner_hyphens() {
    for text in ["a", "1", "eu-central-1a", &"z".repeat(32)] {
        assert_eq!(zone(text).as_str(), text);
    }
    for text in ["", "DC1", "-a", "a-", "a b", "a.b", "a_b", "zürich", "a\n", &"z".repeat(33)] {
        assert_eq!(ZoneName::parse(text), Err(ZoneNameError), "{text:?}");
        assert!(postcard::from_bytes::<ZoneName>(&postcard::to_vec(text).unwrap()).is_err(), "{text:?}");
    }
}

#[test]
fn the_zone_rules_need_two_zones_and_a_zone_for_every_full_member() {
    let cases = [
        (["", "", ""], 0, false),
        (["a", "a", "a"], 1, false),
        (["a", "b", ""], 2, false),
        (["", "a", "b"], 2, false),
        (["a", "b", "a"], 2, true),
        (["a", "b", "c"], 3, true),
    ];
    for (names, count, spans) in cases {
        let state = in_zones(names);
        assert_eq!((state.members.data_zones().len(), state.members.spans_zones()), (count, spans), "{names:?}");
    }
}

#[test]
fn a_leaving_member_does_not_count_and_its_zone_is_removed_with_it() {
    let leave = || Command::Members(SetMemberLeaving { node: NodeId(3), is_leaving: true, now_ms: CREATED_MS });
    for (names, spans) in [(["a", "b", ""], true), (["a", "a", "b"], false)] {
        let mut state = in_zones(names);
        apply(&mut state, [leave()]);
        assert_eq!(state.members.spans_zones(), spans, "{names:?}");
        apply(&mut state, [Command::Members(RemoveMember { node: NodeId(3), now_ms: CREATED_MS })]);
        assert_eq!(state.members.values().filter(|row| row.zone.is_some()).count(), 2);
        assert_eq!(state.apply(&set_zone(3, "a")), Err(NoSuchMember { node: NodeId(3) }.into()));
    }
}

#[test]
fn a_member_gets_its_zone_with_its_admission() {
    let mut state = in_zones(["a", "a", "b"]);
    let token = Sha256([77; 32]);
    let expires_ms = CREATED_MS + 60_000;
    let created_by = "root".to_owned();
    apply(
        &mut state,
        [Command::Members(CreateJoinToken {
            secret_hash: token,
            expires_ms,
            created_by,
            now_ms: CREATED_MS,
            host: None,
        })],
    );
    let admitted = |again| Ok(Outcome::MemberAdmitted { node: NodeId(4), again });
    assert_eq!(state.apply(&admit_in_zone(4, Some(token), "b")), admitted(false));
    assert_eq!((state.members.zone_of(NodeId(4)), state.members.spans_zones()), (Some(&zone("b")), true));
    // A used token gives no right to change the zone.
    assert_eq!(state.apply(&admit_in_zone(4, Some(token), "c")), admitted(true));
    assert_eq!(state.members.zone_of(NodeId(4)), Some(&zone("b")));
}

#[test]
fn a_change_of_zone_is_audited_and_survives_a_snapshot() {
    let mut state = in_zones(["a", "a", "b"]);
    let digests = (state.digest(), state.settings_digest());
    apply(&mut state, [set_zone(2, "c")]);
    assert!(state.digest() != digests.0 && state.settings_digest() != digests.1);
    apply(&mut state, [attributed("password", &set_zone(2, "b"))]);
    let row = state.audit.values().next_back().unwrap();
    assert_eq!(
        (&*row.operation, row.before.as_deref(), row.after.as_deref()),
        ("member.set-zone", Some("c"), Some("b"))
    );
    assert_eq!(crate::limits::reloaded(&state).members.zone_of(NodeId(2)), Some(&zone("b")));
}

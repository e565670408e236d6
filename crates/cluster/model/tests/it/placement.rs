//! Where new contents go in a cluster that spans zones, and which holders the log accepts.

use std::collections::BTreeSet;

use flotilla_model::contents;
use flotilla_model::*;

use crate::automation::apply;
use crate::carried::small;
use crate::common::*;
use crate::copies::{goes, join, leaves};
use crate::encryption::{add_key, change};
use crate::folders::begin;
use crate::zones::set_zone;

const ONE_ZONE: Rejection = Rejection::Contents(TooFewZones { zones: 1, needed: 2 });

/// One full member for each letter, which names its zone, and a witness.
fn cluster(zones: &str) -> State {
    let mut state = three_nodes();
    let count = zones.len() as u64;
    (4..=count).for_each(|number| join(&mut state, number, MemberRole::Full));
    join(&mut state, count + 1, MemberRole::Witness);
    apply(&mut state, [begin()]);
    apply(&mut state, zones.chars().zip(1..).map(|(name, node)| set_zone(node, &name.to_string())));
    state
}

fn nodes(numbers: &[u64]) -> Vec<NodeId> {
    numbers.iter().copied().map(NodeId).collect()
}

/// Stores a file of `100 * blob` bytes.
fn store(state: &mut State, blob: u128, holders: &[u64]) -> Result<(), Rejection> {
    let Command::Files(StoreFile(StoreFile { file, .. })) = stored("b", &format!("f{blob}"), blob, 1) else {
        unreachable!()
    };
    let file = FileStored { holders: nodes(holders), length: 100 * blob as u64, ..file };
    let answer = state.apply(&Command::from(file));
    state.check_invariants().unwrap();
    answer.map(drop)
}

fn refuse() -> Command {
    let mut command = set(parameter_names::ZONE_LOSS, 0);
    if let Command::Parameters(SetParameters {
        changes: ParameterChanges::One(ParameterChange { value, .. }), ..
    }) = &mut command
    {
        *value = Some("refuse".to_owned());
    }
    command
}

fn remove(node: u64) -> Command {
    RemoveMember { node: NodeId(node), now_ms: CREATED_MS }.into()
}

#[test]
fn one_zone_is_enough_only_after_all_nodes_of_the_other_are_lost() {
    let mut state = cluster("aabb");
    assert_eq!(store(&mut state, 1, &[1, 2]), Err(ONE_ZONE));
    assert_eq!(store(&mut state, 1, &[1, 3]), Ok(()));
    goes(&mut state, 3);
    assert_eq!(store(&mut state, 2, &[1, 2]), Err(ONE_ZONE));
    goes(&mut state, 4);
    assert_eq!(store(&mut state, 2, &[1]), Err(TooFewReplicas { copies: 1, needed: 2 }.into()));
    assert_eq!(store(&mut state, 2, &[1, 2]), Ok(()));
    apply(&mut state, [started(4, 9)]);
    assert_eq!(store(&mut state, 3, &[1, 2]), Err(ONE_ZONE));
}

#[test]
fn refuse_requires_two_zones_while_one_is_lost() {
    let mut state = cluster("aabb");
    apply(&mut state, [refuse()]);
    goes(&mut state, 3);
    goes(&mut state, 4);
    assert_eq!(store(&mut state, 1, &[1, 2]), Err(ONE_ZONE));
    assert!(ONE_ZONE.is_temporary());
    assert_eq!(store(&mut state, 1, &[1, 3]), Ok(()), "the copy was synced before the zone was lost");
}

#[test]
fn refuse_requires_two_zones_for_the_original_of_a_copy() {
    let mut state = cluster("aabb");
    store(&mut state, 1, &[1, 3]).unwrap();
    goes(&mut state, 3);
    goes(&mut state, 4);
    store(&mut state, 2, &[1, 2]).unwrap();
    let lacking =
        |state: &State| ["f1", "f2"].map(|path| contents::lacks_copies(state, state.entry(&name("b"), path).unwrap()));
    assert_eq!(lacking(&state), [false, false]);
    apply(&mut state, [refuse()]);
    assert_eq!(lacking(&state), [false, true]);
}

#[test]
fn with_three_zones_the_loss_of_one_relaxes_nothing() {
    let mut state = cluster("aabc");
    goes(&mut state, 3);
    assert_eq!(store(&mut state, 1, &[1, 2]), Err(ONE_ZONE));
}

#[test]
fn a_member_without_a_zone_switches_the_rule_off() {
    let mut state = cluster("aabb");
    apply(&mut state, [refuse(), set_zone(4, "")]);
    assert_eq!(store(&mut state, 1, &[1, 2]), Ok(()));
    assert_eq!((contents::needed_zones(&state), state.contents_short_of_zones()), (0, 0));
}

#[test]
fn zones_raise_a_single_copy_to_two() {
    let mut state = cluster("aabb");
    apply(&mut state, [set("Files.replicas", 1)]);
    assert_eq!((state.needed_replicas(), store(&mut state, 1, &[1])), (2, Err(ONE_ZONE)));
    goes(&mut state, 3);
    goes(&mut state, 4);
    assert_eq!((state.needed_replicas(), store(&mut state, 1, &[1])), (1, Ok(())));
}

#[test]
fn parts_of_uploads_need_two_zones() {
    let mut state = cluster("aabb");
    let account = name::<AccountName>("b");
    let id = UploadId(1);
    let expires_ms = CREATED_MS + 60_000;
    let now_ms = CREATED_MS;
    let path = path("whole");
    let condition = PutCondition::Any;
    let open =
        OpenUpload { account: account.clone(), id, path, length: 10, sha256: None, condition, expires_ms, now_ms };
    apply(&mut state, [Command::Uploads(OpenUpload(open))]);
    for (holders, expected) in [([1, 2], Err(ONE_ZONE)), ([2, 4], Ok(()))] {
        let account = account.clone();
        let blob = BlobId(7);
        let sha256 = Sha256([7; 32]);
        let holders = nodes(&holders);
        let part = AppendToUpload { account, id, offset: 0, blob, length: 5, sha256, holders, expires_ms, now_ms };
        assert_eq!(state.apply(&Command::Uploads(AppendToUpload(part))).map(drop), expected);
    }
}

#[test]
fn a_conversion_never_takes_a_zone_away() {
    let mut state = cluster("aabb");
    store(&mut state, 1, &[1, 3]).unwrap();
    apply(&mut state, [add_key(1)]);
    goes(&mut state, 3);
    goes(&mut state, 4);
    store(&mut state, 2, &[1, 2]).unwrap();
    let ciphertext = Ciphertext { key: 1, length: 300, hash: Sha256([0xcc; 32]).into() };
    let moved = |from| Conversion { from: BlobId(from), to: BlobId(from + 10), ciphertext, holders: nodes(&[1, 2]) };
    apply(&mut state, [change(EncryptionChange::Convert(vec![moved(1), moved(2)]))]);
    assert_eq!([1, 2].map(|blob| state.contents.blob_of(BlobId(blob))), [BlobId(1), BlobId(12)]);
}

#[test]
fn contents_are_carried_with_zones_only_if_no_two_members_share_one() {
    for (zones, expected) in
        [("abc", true), ("abcd", true), ("aab", false), ("aabb", false), ("abcc", false), ("aaa", true)]
    {
        let mut state = three_nodes();
        (4..=zones.len() as u64).for_each(|number| join(&mut state, number, MemberRole::Full));
        apply(&mut state, [begin(), set("Files.replicas", 2)]);
        apply(&mut state, zones.chars().zip(1..).map(|(name, node)| set_zone(node, &name.to_string())));
        assert_eq!(contents::may_carry_contents(&state), expected, "{zones}");
    }
    assert!(!contents::may_carry_contents(&cluster("abc")), "with a witness");
}

#[test]
fn carried_contents_stay_in_the_state_until_two_zones_have_written_them() {
    let mut state = cluster("aabb");
    let written = |node| Command::Contents(ContentsWritten { node: NodeId(node), contents: vec![BlobId(1)] });
    assert_eq!(state.apply(&small("x", 1, b"abc", &[1, 2])), Err(ONE_ZONE));
    apply(&mut state, [small("x", 1, b"abc", &[1, 3]), written(1), written(2)]);
    assert!(state.contents.carried().contains(&BlobId(1)) && !contents::is_written_enough(&state, BlobId(1)));
    apply(&mut state, [written(4)]);
    assert!(state.contents.carried().is_empty());
    assert_eq!(state.contents.get(&BlobId(1)).unwrap().holders, nodes(&[1, 2, 4]));
}

#[test]
fn each_candidate_is_in_a_zone_with_the_fewest_copies() {
    for (zones, expected) in [("aabb", "bab"), ("aaab", "baa"), ("abbb", "bbb"), ("aabbc", "bcab"), ("aaabbb", "babab")]
    {
        let state = cluster(zones);
        let candidates = state.copy_candidates(NodeId(1), BlobId(0));
        let found: String = candidates.iter().map(|node| state.members.zone_of(*node).unwrap().as_str()).collect();
        assert_eq!(found, expected, "{zones}");
    }
}

#[test]
fn copies_are_spread_across_the_candidates() {
    let first = |state: &State| -> Vec<NodeId> {
        let all: BTreeSet<_> = (0..12).map(|blob| state.copy_candidates(NodeId(1), BlobId(blob))[0]).collect();
        all.into_iter().collect()
    };
    assert_eq!(first(&three_nodes()), nodes(&[2, 3]));
    assert_eq!(first(&cluster("aabbc")), nodes(&[3, 4, 5]));
    assert!(State::default().copy_candidates(NodeId(1), BlobId(1)).is_empty());
}

#[test]
fn the_planned_copies_are_accepted_whichever_nodes_run_or_leave() {
    for zones in ["aab", "aabb", "aaab", "aabbc"] {
        let count = zones.len() as u64;
        let all_running = cluster(zones);
        for (down, replicas, leaving) in (0..1u64 << count).flat_map(|down| {
            (1..=4).flat_map(move |replicas| (0..=count).map(move |leaving| (down, replicas, leaving)))
        }) {
            let mut state = all_running.clone();
            state.apply(&set("Files.replicas", replicas)).unwrap();
            if leaving > 0 {
                leaves(&mut state, leaving);
            }
            let is_down = |node: &u64| (down >> (node - 1)) & 1 == 1;
            (1..=count).filter(is_down).for_each(|node| goes(&mut state, node));
            for node in (1..=count).filter(|node| !is_down(node)).map(NodeId) {
                let mut holders = [vec![node], state.copy_candidates(node, BlobId(down.into()))].concat();
                let wanted = state.needed_replicas() + usize::from(!state.members.keeps_contents(node));
                if holders.len() >= wanted {
                    holders.truncate(wanted);
                    assert_eq!(state.check_copies(&holders), Ok(()), "{zones} {down:b} {replicas} {leaving}");
                }
            }
        }
    }
}

#[test]
fn a_reader_asks_running_holders_of_its_own_zone_first() {
    let mut state = cluster("aabbb");
    goes(&mut state, 3);
    let mut holders = nodes(&[1, 3, 4]);
    contents::sort_for_reading(&state, NodeId(5), &mut holders);
    assert_eq!(holders, nodes(&[4, 1, 3]));
}

#[test]
fn contents_and_bytes_are_counted_by_zone() {
    let mut state = cluster("aabb");
    store(&mut state, 1, &[1, 3]).unwrap();
    store(&mut state, 2, &[1, 4]).unwrap();
    assert_eq!(state.contents_short_of_zones(), 0);
    goes(&mut state, 3);
    assert_eq!(state.contents_short_of_zones(), 1, "node 4 can replace the copy");
    goes(&mut state, 4);
    store(&mut state, 4, &[1, 2]).unwrap();
    assert_eq!(state.contents_short_of_zones(), 1, "two copies return with their zone");
    assert_eq!([1, 2, 3].map(|node| state.contents.bytes_held_by(NodeId(node))), [700, 400, 100]);
    apply(
        &mut state,
        [started(3, 8), started(4, 9), Command::Contents(ReplicaAdded { blob: BlobId(4), node: NodeId(3) })],
    );
    assert_eq!((state.contents_short_of_zones(), state.contents.bytes_held_by(NodeId(3))), (0, 500));
}

#[test]
fn a_running_member_stays_until_its_zone_has_another_copy() {
    let mut state = cluster("aabb");
    store(&mut state, 1, &[1, 2, 3]).unwrap();
    assert_eq!(state.apply(&remove(3)), Err(OnlyHolderInZone { node: NodeId(3), contents: 1 }.into()));
    assert_eq!(contents::check_zones_without(&state, NodeId(2)), Ok(()), "node 1 has a copy in the same zone");
    leaves(&mut state, 3);
    assert_eq!((state.contents_short_of_copies(), state.contents_in_need_of(NodeId(3))), (0, 1));
    assert_eq!(store(&mut state, 2, &[1, 2, 3]), Err(ONE_ZONE), "a leaving member does not count for its zone");
    apply(&mut state, [Command::Contents(ReplicaAdded { blob: BlobId(1), node: NodeId(4) })]);
    assert_eq!(state.contents_in_need_of(NodeId(3)), 0);
    apply(&mut state, [remove(3)]);
}

#[test]
fn a_lost_member_and_the_last_member_of_the_second_zone_can_be_removed() {
    let mut state = cluster("aabb");
    store(&mut state, 1, &[1, 3]).unwrap();
    store(&mut state, 2, &[1, 4]).unwrap();
    goes(&mut state, 3);
    apply(&mut state, [remove(3), remove(4)]);
}

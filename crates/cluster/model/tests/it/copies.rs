//! Which blobs have too few copies, and which depend on a member that is about to be removed.

use flotilla_model::*;
use flotilla_model::{contents, queue};

use crate::common::*;

/// A cluster of `members` running members, with blobs 1, 2, … on the given holders.
pub(crate) fn cluster(members: u64, replicas: u64, holders: &[&[u64]]) -> State {
    let mut state = three_nodes();
    for number in 4..=members {
        join(&mut state, number, MemberRole::Full);
    }
    state.apply(&set("Files.replicas", 1)).unwrap();
    for (holders, number) in holders.iter().zip(1..) {
        state.apply(&stored("b", &format!("f{number}"), number, holders[0])).unwrap();
        let blob = BlobId(number);
        let all = 1..=members;
        for node in all.map(NodeId) {
            let command = match holders.contains(&node.0) {
                true => Command::Contents(ReplicaAdded { blob, node }),
                false => Command::Contents(ReplicaLost { blob, node }),
            };
            state.apply(&command).unwrap();
        }
        assert_eq!(state.contents.get(&blob).unwrap().holders, holders.iter().copied().map(NodeId).collect::<Vec<_>>());
    }
    state.apply(&set("Files.replicas", replicas)).unwrap();
    state
}

pub(crate) fn join(state: &mut State, number: u64, role: MemberRole) {
    let secret_hash = Sha256([number as u8; 32]);
    let created_by = "admin".to_owned();
    let expires_ms = CREATED_MS + 60_000;
    state
        .apply(&CreateJoinToken { secret_hash, expires_ms, created_by, now_ms: CREATED_MS, host: None }.into())
        .unwrap();
    let Command::Members(AdmitMember(AdmitMember {
        name,
        mesh_address,
        admin_url,
        transfer_url,
        authority,
        now_ms,
        ..
    })) = admit(number, None)
    else {
        unreachable!()
    };
    let token = Some(secret_hash);
    let admit = Command::Members(AdmitMember(AdmitMember {
        token,
        name,
        role,
        mesh_address,
        admin_url,
        transfer_url,
        authority,
        zone: None,
        now_ms,
    }));
    state.apply(&admit).unwrap();
    state.apply(&started(number, number)).unwrap();
}

fn fills(state: &mut State, node: u64, is_full: bool) {
    let fault = is_full.then(|| "its disk is full".to_owned());
    let command = contents::record_store_fault(state, NodeId(node), fault.clone(), CREATED_MS).unwrap();
    state.apply(&command).unwrap();
    state.check_invariants().unwrap();
    assert_eq!(contents::record_store_fault(state, NodeId(node), fault, CREATED_MS), None);
}

pub(crate) fn goes(state: &mut State, node: u64) {
    let session = SessionId(node);
    let node = NodeId(node);
    let reason = "test".to_owned();
    state.apply(&NodeLost { node, session, reason, now_ms: CREATED_MS }.into()).unwrap();
}

pub(crate) fn leaves(state: &mut State, node: u64) {
    state.apply(&SetMemberLeaving { node: NodeId(node), is_leaving: true, now_ms: CREATED_MS }.into()).unwrap();
}

/// Counts the blobs with too few copies, and those that depend on the leaving member.
fn counts(state: &State, leaving: u64) -> (u64, u64) {
    state.check_invariants().unwrap();
    (state.contents_short_of_copies(), state.contents_in_need_of(NodeId(leaving)))
}

#[test]
fn a_leaving_member_is_needed_until_its_files_are_copied_elsewhere() {
    let mut state = cluster(4, 2, &[&[1, 4], &[1, 2], &[3, 4], &[2]]);
    assert_eq!(state.contents_short_of_copies(), 1, "one copy is missing already");
    leaves(&mut state, 4);
    assert_eq!(counts(&state, 4), (3, 3), "its own copies do not count any more");
    assert_eq!(state.contents_only_on(NodeId(4)), 0, "though there is another one of each");
    for (blob, node) in [(1, 2), (3, 1), (4, 3)] {
        state.apply(&ReplicaAdded { blob: BlobId(blob), node: NodeId(node) }.into()).unwrap();
    }
    assert_eq!(counts(&state, 4), (0, 0));
    state.apply(&RemoveMember { node: NodeId(4), now_ms: CREATED_MS }.into()).unwrap();
    assert_eq!(state.contents_short_of_copies(), 0);
}

#[test]
fn the_required_copies_are_capped_at_the_number_of_nodes() {
    let mut state = cluster(3, 3, &[&[1, 2, 3], &[2, 3]]);
    assert_eq!(state.contents_short_of_copies(), 1);
    leaves(&mut state, 3);
    assert_eq!(counts(&state, 3), (1, 1), "two are left");
    state.apply(&ReplicaAdded { blob: BlobId(2), node: NodeId(1) }.into()).unwrap();
    assert_eq!(counts(&state, 3), (0, 0));
}

#[test]
fn a_witness_does_not_count_as_a_holder() {
    let mut state = cluster(3, 3, &[&[1, 2, 3]]);
    join(&mut state, 4, MemberRole::Witness);
    leaves(&mut state, 3);
    assert_eq!(counts(&state, 3), (0, 0));
    goes(&mut state, 2);
    assert_eq!(counts(&state, 3), (0, 0), "one full node of two is to do, too");
}

#[test]
fn a_copy_on_a_stopped_node_is_not_relied_on() {
    let mut state = cluster(4, 2, &[&[3, 4], &[1, 2]]);
    goes(&mut state, 3);
    assert_eq!(state.contents_short_of_copies(), 1);
    leaves(&mut state, 4);
    assert_eq!(counts(&state, 4), (1, 1));
    state.apply(&ReplicaAdded { blob: BlobId(1), node: NodeId(1) }.into()).unwrap();
    assert_eq!(counts(&state, 4), (1, 1), "one of the copies that are left is on node 3");
    state.apply(&ReplicaAdded { blob: BlobId(1), node: NodeId(2) }.into()).unwrap();
    assert_eq!(counts(&state, 4), (0, 0));
}

#[test]
fn a_leaving_node_is_still_needed_while_another_node_is_down() {
    let mut state = cluster(4, 3, &[&[1, 2, 4], &[1, 2, 3]]);
    goes(&mut state, 3);
    leaves(&mut state, 4);
    // No node could make another copy now. Without node 4, the first blob would have only two.
    assert_eq!(counts(&state, 4), (0, 1));
    state.apply(&started(3, 9)).unwrap();
    assert_eq!(counts(&state, 4), (1, 1));
    state.apply(&ReplicaAdded { blob: BlobId(1), node: NodeId(3) }.into()).unwrap();
    assert_eq!(counts(&state, 4), (0, 0));
}

#[test]
fn contents_lost_with_another_node_do_not_block_a_removal() {
    let mut state = cluster(4, 2, &[&[3], &[4]]);
    goes(&mut state, 3);
    leaves(&mut state, 4);
    assert_eq!(counts(&state, 4), (2, 1), "the first is lost, the second can be copied");
}

#[test]
fn parts_of_unfinished_uploads_also_need_copies() {
    let mut state = cluster(4, 2, &[]);
    let account = name::<AccountName>("b");
    let id = UploadId(1);
    let open = Command::Uploads(OpenUpload(OpenUpload {
        account: account.clone(),
        id,
        path: path("whole"),
        length: 10,
        sha256: None,
        condition: PutCondition::Any,
        expires_ms: CREATED_MS + 60_000,
        now_ms: CREATED_MS,
    }));
    let append = Command::Uploads(AppendToUpload(AppendToUpload {
        account,
        id,
        offset: 0,
        blob: BlobId(7),
        length: 5,
        sha256: Sha256([7; 32]),
        holders: vec![NodeId(1), NodeId(4)],
        expires_ms: CREATED_MS + 60_000,
        now_ms: CREATED_MS,
    }));
    state.apply(&open).unwrap();
    state.apply(&append).unwrap();
    leaves(&mut state, 4);
    assert_eq!(counts(&state, 4), (1, 1));
}

#[test]
fn each_exception_to_the_number_of_copies_is_named() {
    let mut state = cluster(3, 3, &[]);
    goes(&mut state, 3);
    fills(&mut state, 2, true);
    assert_eq!((state.needed_replicas(), state.replica_shortfall()), (3, None));
    join(&mut state, 4, MemberRole::Witness);
    let with_witness = "uploads are acknowledged with 1 copy although Files.replicas is 3, because the cluster has a witness, \
                        and only 1 of its 3 full nodes can store files";
    assert_eq!(state.replica_shortfall().unwrap(), with_witness);

    let mut state = cluster(3, 3, &[]);
    leaves(&mut state, 3);
    let too_few = "uploads are acknowledged with 2 copies although Files.replicas is 3, because the cluster has only 2 full nodes";
    assert_eq!(state.replica_shortfall().unwrap(), too_few);
}

#[test]
fn a_file_and_its_folder_lack_copies_until_the_repair_has_made_them() {
    let mut state = cluster(3, 1, &[]);
    state.apply(&stored("b", "in/f", 1, 1)).unwrap();
    state.apply(&stored("b", "out/f", 2, 1)).unwrap();
    let lacking = |state: &State| {
        ["in", "in/f", "out"].map(|path| contents::lacks_copies(state, state.entry(&name("b"), path).unwrap()))
    };
    assert_eq!(lacking(&state), [false; 3]);
    state.apply(&set("Files.replicas", 3)).unwrap();
    assert_eq!(lacking(&state), [true; 3]);
    for node in (1..=3).map(NodeId) {
        state.apply(&ReplicaAdded { blob: BlobId(1), node }.into()).unwrap();
    }
    assert_eq!(lacking(&state), [false, false, true]);
}

#[test]
fn a_full_node_comes_last_for_copies_and_for_the_primary_role_unless_all_are_full() {
    let mut state = cluster(3, 2, &[]);
    let orders = |state: &State| {
        let numbers = |nodes: Vec<NodeId>| nodes.iter().map(|node| node.0).collect::<Vec<_>>();
        (numbers(state.copy_candidates(NodeId(3), BlobId(0))), numbers(state.promotion_order()))
    };
    fills(&mut state, 1, true);
    assert_eq!(orders(&state), (vec![2, 1], vec![2, 3, 1]));
    fills(&mut state, 2, true);
    fills(&mut state, 3, true);
    assert_eq!(orders(&state), (vec![1, 2], vec![1, 2, 3]));
    fills(&mut state, 2, false);
    assert_eq!(orders(&state), (vec![2, 1], vec![2, 1, 3]));
}

#[test]
fn a_full_node_gets_events_only_while_no_other_node_can_work() {
    let mut state = cluster(3, 2, &[]);
    fills(&mut state, 1, true);
    let events = published(&mut state, "a", 1, vec![new_event("order.new"), new_event("order.new")]);
    published(&mut state, "a", 3, vec![new_event("order.new")]);
    assert_eq!(claimed(&mut state, 2, 1), events[..1], "without the delay for the events of other nodes");
    passes(&mut state, 1_000);
    assert_eq!((queue::ready_for(&state, NodeId(1)), queue::may_steal(&state, NodeId(1), 0, u64::MAX)), (0, false));
    assert_eq!(claimed(&mut state, 1, 9), []);
    fills(&mut state, 2, true);
    fills(&mut state, 3, true);
    assert_eq!(claimed(&mut state, 1, 9).len(), 2);
}

#[test]
fn a_lost_disk_leaves_sole_holders_until_the_repair() {
    assert!(cluster(3, 1, &[&[1]]).sole_holders().is_empty(), "one copy is intended");
    let mut state = cluster(3, 2, &[&[1, 3], &[1, 2]]);
    goes(&mut state, 3);
    assert!(state.sole_holders().is_empty(), "the node may return with its disk");
    state.apply(&RemoveMember { node: NodeId(3), now_ms: CREATED_MS }.into()).unwrap();
    assert_eq!(state.sole_holders(), [NodeId(1)]);
    state.apply(&ReplicaAdded { blob: BlobId(1), node: NodeId(2) }.into()).unwrap();
    assert!(state.sole_holders().is_empty());
}

/// Leaves a blob with an unreadable last copy.
pub(crate) fn fill(state: &mut State) {
    let held =
        state.contents.iter().filter(|(blob, row)| !row.holders.is_empty() && !state.contents.carried().contains(blob));
    let (blob, holders) =
        held.map(|(blob, row)| (*blob, row.holders.to_vec())).min_by_key(|(_, nodes)| nodes.len()).unwrap();
    for node in holders {
        state.apply(&ReplicaLost { blob, node }.into()).unwrap();
    }
}

#[test]
fn an_unreadable_last_copy_is_unavailable_and_no_source_of_a_repair() {
    let blob = BlobId(1);
    let node = NodeId(1);
    let mut state = cluster(3, 2, &[&[1]]);
    for (release, is_marked) in [(Release::PREVIOUS, false), (Release::newest(), true)] {
        state.apply(&state.use_formats(release, "ada", CREATED_MS)).unwrap();
        state.apply(&ReplicaLost { blob, node }.into()).unwrap();
        assert_eq!(contents::is_available(&state, blob), !is_marked);
        assert_eq!(state.sole_holders().is_empty(), is_marked);
    }
    assert!(!contents::is_available(&crate::limits::reloaded(&state), blob));
    state.apply(&ReplicaAdded { blob, node }.into()).unwrap();
    assert!(contents::is_available(&state, blob));
}

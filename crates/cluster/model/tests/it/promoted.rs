//! Promoting the state of a reserve node to a new main site.

use std::collections::BTreeSet;

use crate::common::*;
use crate::restored::{at_work, home};
use flotilla_model::*;
use flotilla_model::{recovery, transfers};

pub(crate) const RESERVE: NodeId = NodeId(4);

pub(crate) fn with_reserve(mut state: State) -> State {
    state.apply(&state.use_formats(Release::newest(), "", CREATED_MS)).unwrap();
    let secret_hash = Sha256([4; 32]);
    let expires_ms = CREATED_MS + 60_000;
    let token = Command::Members(CreateJoinToken {
        secret_hash,
        expires_ms,
        created_by: "admin".to_owned(),
        now_ms: CREATED_MS,
        host: None,
    });
    let Command::Members(AdmitMember(member)) = admit(4, Some(secret_hash)) else { panic!("another command") };
    for command in
        [token, Command::Members(AdmitMember(AdmitMember { role: MemberRole::Reserve, ..member })), started(4, 4)]
    {
        state.apply(&command).unwrap();
    }
    state
}

pub(crate) fn site(state: &State, is_forced: bool, absent: &[u128]) -> NewMainSite {
    let former_cluster = format!("{:032x}", state.cluster().id);
    let promotion = Promotion {
        former_cluster: former_cluster.clone(),
        cluster: format!("{:032x}", state.cluster().id + 10),
        node: RESERVE,
        mesh_address: "node4:44431".to_owned(),
        is_forced,
        left_ms: state.clock_ms(),
        promoted_ms: state.clock_ms() + 1,
        last_transfer: state.last_transfer(),
        missing_since_ms: None,
        last_index: None,
    };
    let old_node = |member: &Member| OldNode {
        former_cluster: former_cluster.clone(),
        node: member.id,
        name: member.name.clone(),
        mesh_address: member.mesh_address.clone(),
        receipt_hashes: Vec::new(),
    };
    NewMainSite {
        waivers: recovery::Waivers::default(),
        notice: PromotionNotice {
            promotion,
            sealed: vec!["sealed".to_owned()],
            inquiry_hashes: vec!["hash".to_owned()],
        },
        old_nodes: state.members.values().filter(|member| member.id != RESERVE).map(old_node).collect(),
        absent: absent.iter().copied().map(BlobId).collect::<BTreeSet<_>>(),
        operator: "root".to_owned(),
        summary: "nothing lost".to_owned(),
    }
}

fn promoted(former: &State, is_forced: bool, absent: &[u128]) -> State {
    let mut state = former.clone();
    state.promote(&site(former, is_forced, absent)).unwrap();
    state.check_invariants().unwrap();
    state
}

fn holders(state: &State, blob: u128) -> Vec<NodeId> {
    state.contents.get(&BlobId(blob)).unwrap().holders.clone()
}

#[test]
fn the_reserve_becomes_the_only_member_and_keeps_its_id_and_the_issuers_of_its_certificates() {
    let mut former = with_reserve(at_work());
    let certificates = vec![certificate("shared", "ca1", CREATED_MS + 86_400_000)];
    let report =
        Command::Trust(ReportCertificates { node: RESERVE, session: SessionId(4), certificates, now_ms: CREATED_MS });
    former.apply(&report).unwrap();
    let state = promoted(&former, false, &[]);
    assert_eq!(
        (state.servers(), state.cluster().id, recovery::is_only_successor_since(&state, 0)),
        (&[RESERVE][..], 17, true)
    );
    assert!(state.members.values().all(|member| member.is_full() && !member.is_up()));
    assert_eq!(state.trust.authorities().iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>(), ["ca1", "ca4"]);
    assert_eq!(state.files.iter().collect::<Vec<_>>(), former.files.iter().collect::<Vec<_>>());
    assert!(state.contents.iter().all(|(_, row)| row.holders == [RESERVE]));
    assert_eq!(state.audit.last().unwrap().1.operation, "reserve.promote");
}

#[test]
fn only_a_forced_promotion_doubts_pending_steps_and_leaves_a_gap_in_the_reports() {
    let former = with_reserve(at_work());
    for is_forced in [false, true] {
        let state = promoted(&former, is_forced, &[]);
        let begun = state.queue.events().values().next().unwrap();
        let pending = state.queue.events().last().unwrap();
        assert_eq!(state_name(&state, begun.id), "outcome-unknown");
        assert_eq!(recovery::waits_after_restore(&state, pending, 2), is_forced);
        assert_eq!(transfers::restore_gaps_ms(&state).len(), usize::from(is_forced));
        assert_eq!(recovery::former_cluster_of(&state, pending.id).map(|cluster| cluster.id), Some(7));
        assert!(recovery::reason_for_holding(&state, pending.id).contains("old site"));
    }
}

#[test]
fn files_without_contents_stay_listed_and_have_no_holder() {
    let state = promoted(&with_reserve(at_work()), true, &[2]);
    assert_eq!((holders(&state, 1), holders(&state, 2)), (vec![RESERVE], vec![]));
    assert_eq!(state.file(&name("a"), &path("y")).map(|file| file.length), Some(12));
}

#[test]
fn objects_keep_the_folder_of_the_cluster_that_wrote_them() {
    let change = |state: &mut State, blob, change| {
        state.apply(&ChangeObject { blob: BlobId(blob), change, now_ms: CREATED_MS }.into()).unwrap();
    };
    let mut former = with_reserve(at_work());
    let integration = Integration { kind: "site".to_owned(), ..Integration::default() };
    let put = Command::Integrations(PutIntegration {
        name: name("site"),
        integration,
        expected_version: None,
        now_ms: CREATED_MS,
    });
    former.apply(&put).unwrap();
    change(&mut former, 1, ObjectChange::Copied { site: name("site") });
    change(&mut former, 1, ObjectChange::Evicted { version: "1".to_owned() });
    let mut forced = promoted(&former, true, &[]);
    assert_eq!(holders(&forced, 1), [RESERVE], "the object has to be verified again");
    assert_eq!(recovery::objects_shared_until_ms(&forced), Some(former.clock_ms()));
    forced.apply(&recovery::end_of_notices(&forced, |_| true, "test", CREATED_MS).unwrap()).unwrap();
    assert_eq!(recovery::objects_shared_until_ms(&forced), None);
    let mut state = promoted(&former, false, &[]);
    assert_eq!((holders(&state, 1), recovery::objects_shared_until_ms(&state)), (vec![], None));
    change(&mut state, 2, ObjectChange::Copied { site: name("site") });
    let state = promoted(&state, false, &[]);
    let folders =
        [1, 2, 3].map(|blob| u128::from_str_radix(&recovery::cluster_of_object(&state, BlobId(blob)), 16).unwrap());
    assert_eq!(folders, [7, 17, 27]);
}

#[test]
fn notices_end_one_by_one_and_a_restored_copy_sends_none() {
    let mut state = promoted(&with_reserve(at_work()), true, &[]);
    let mut copy = state.clone();
    copy.settle(&home(false)).unwrap();
    assert!(recovery::old_nodes(&copy).is_empty() && !recovery::is_only_successor_since(&copy, 0));
    let end_of =
        |state: &State, node| recovery::end_of_notices(state, |old| old.node == NodeId(node), "test", CREATED_MS);
    let first = end_of(&state, 1).unwrap();
    let outdated = end_of(&state, 2).unwrap();
    state.apply(&first).unwrap();
    assert!(state.apply(&outdated).is_err() && end_of(&state, 1).is_none());
    assert_eq!(recovery::old_nodes(&state).iter().map(|old| old.node).collect::<Vec<_>>(), [NodeId(2), NodeId(3)]);
    state.apply(&recovery::end_of_notices(&state, |_| true, "test", CREATED_MS).unwrap()).unwrap();
    assert!(recovery::old_nodes(&state).is_empty());
}

#[test]
fn four_eyes_do_not_hold_a_promotion_and_still_apply_afterwards() {
    let mut former = with_reserve(at_work());
    crate::approvals::fill(&mut former);
    for is_forced in [false, true] {
        let state = promoted(&former, is_forced, &[]);
        assert!(state.audit.last().unwrap().1.operation.starts_with("reserve.promote"));
        assert_eq!(state.approvals.policy(), former.approvals.policy());
    }
}

#[test]
fn the_stored_lists_keep_their_form() {
    const PROMOTIONS: &str = r#"[{"promotion":{"former_cluster":"0a","cluster":"0b","node":4,"mesh_address":"n4:1","is_forced":true,"left_ms":5,"promoted_ms":6,"last_transfer":7,"missing_since_ms":3},"sealed":["copy"],"inquiry_hashes":["hash"]}]"#;
    const OLD_NODES: &str =
        r#"[{"former_cluster":"0a","node":1,"name":"n1","mesh_address":"n1:1","receipt_hashes":["hash"]}]"#;
    let mut state = three_nodes();
    for (name, text) in [(parameter_names::PROMOTIONS, PROMOTIONS), (parameter_names::OLD_NODES, OLD_NODES)] {
        let name = name.to_owned();
        let value = Some(text.to_owned());
        let changed_by = "test".to_owned();
        let set = Command::set_parameter(
            ParameterChange { name, node: None, value, expected_version: None },
            changed_by,
            CREATED_MS,
        );
        state.apply(&set).unwrap();
    }
    assert_eq!(serde_json::to_string(&recovery::promotion_notices(&state)).unwrap(), PROMOTIONS);
    assert_eq!(serde_json::to_string(&recovery::old_nodes(&state)).unwrap(), OLD_NODES);
}

#[test]
fn an_announcement_is_stored_once_and_outlives_a_further_recovery() {
    const STORED: &str = r#"[{"sealed":["c0"],"addresses":["n2:1"],"until_ms":9000000000000}]"#;
    let stored: Vec<recovery::Announcement> = serde_json::from_str(STORED).unwrap();
    let mut state = with_reserve(at_work());
    state.apply(&recovery::start_of_announcement(&state, &stored[0], CREATED_MS).unwrap()).unwrap();
    assert_eq!(state.parameters.effective(parameter_names::ANNOUNCEMENTS, None).unwrap().value, STORED);
    assert_eq!(recovery::start_of_announcement(&state, &stored[0], CREATED_MS), None);
    assert_eq!(recovery::announcements(&promoted(&state, true, &[]), CREATED_MS), stored);
    assert_eq!(recovery::announcements(&state, stored[0].until_ms), []);

    state.apply(&recovery::end_of_announcements(&state, "ada", CREATED_MS).unwrap()).unwrap();
    assert_eq!(recovery::announcements(&state, CREATED_MS), []);
}

#[test]
fn withdrawn_waivers_leave_the_holds_of_a_promotion_without_them() {
    let former = with_reserve(at_work());
    let expected = promoted(&former, true, &[]);
    let mut waived = site(&former, true, &[]);
    waived.waivers.runs_pending_steps = true;
    let mut state = former.clone();
    state.promote(&waived).unwrap();
    assert!(recovery::runs_pending_steps(&state));

    for _ in 0..2 {
        recovery::withdraw_waivers(&mut state).unwrap();
        state.check_invariants().unwrap();
        assert_eq!(recovery::latest_report(&state), recovery::latest_report(&expected));
        for note in [parameter_names::FORMER_CLUSTERS, parameter_names::LOST_PERIOD, parameter_names::GUARDS_DOUBT] {
            let value = |state: &State| state.parameters.effective(note, None).unwrap().value.clone();
            assert_eq!(value(&state), value(&expected));
        }
    }
}

#[test]
fn withdrawn_waivers_take_back_the_chosen_gap_of_the_counters() {
    let mut state = with_reserve(at_work());
    let account = state.partners.accounts().values().next().unwrap().name.clone();
    recovery::choose_counter_gap(&mut state, Some(0));
    recovery::skip_counter(&mut state, &account, "PAY{counter:4}", 1);
    let mut waived = site(&state, true, &[]);
    waived.waivers.runs_pending_steps = true;
    state.promote(&waived).unwrap();

    recovery::withdraw_waivers(&mut state).unwrap();
    assert!(recovery::estimated_counters(&state).contains(&(&account, "PAY{counter:4}", 1002)));
}

//! Restoring the state from a backup into a new cluster.

use crate::common::*;
use flotilla_model::recovery;
use flotilla_model::*;

const WEBHOOK: u32 = 2;

pub(crate) fn home(runs_pending_steps: bool) -> NewHome {
    NewHome {
        cluster_id: 8,
        name: "new".to_owned(),
        mesh_address: "new:44431".to_owned(),
        admin_url: "https://new:8444".to_owned(),
        transfer_url: "https://new:8443".to_owned(),
        authority: authority("new ca"),
        way: recovery::Way::Restore,
        waivers: recovery::Waivers { runs_pending_steps, trusts_guards: false },
        is_stopped: false,
        now_ms: CREATED_MS + 86_400_000,
    }
}

/// Each term stands for a later start from copied disks.
pub(crate) fn from_copies(term: u64) -> Command {
    let counters = vec![recovery::SkippedCounter { account: name("a"), pattern: "{counter}".to_owned(), last: 70 }];
    let lineage = 100 + u128::from(term);
    ContinueFromCopies { term, node: NodeId(1), lineage, counters, now_ms: CREATED_MS + term }.into()
}

/// Three events: one in its webhook step, one in an earlier step, and one ready.
pub(crate) fn at_work() -> State {
    let mut state = three_nodes();
    for (file, contents) in [("x", 1), ("y", 2), ("z", 3)] {
        state.apply(&stored("a", file, contents, 1)).unwrap();
    }
    let claimed = claimed(&mut state, 1, 2);
    let event = claimed[0];
    let node = NodeId(1);
    let session = SessionId(1);
    let begun = Command::Queue(BeginStep { event, attempt: 1, node, session, step: WEBHOOK, now_ms: CREATED_MS });
    state.apply(&begun).unwrap();
    state
}

#[test]
fn a_restored_state_has_one_new_member_and_keeps_all_user_data() {
    let mut former = at_work();
    former.apply(&former.use_formats(Release::PREVIOUS, "ada", CREATED_MS)).unwrap();
    let mut state = former.clone();
    let node = state.settle(&home(false)).unwrap();
    state.check_invariants().unwrap();
    assert_eq!((node, state.servers(), state.cluster().id), (NodeId(4), &[NodeId(4)][..], 8));
    assert_eq!(
        state.trust.authorities().iter().map(|(fingerprint, _)| fingerprint.as_str()).collect::<Vec<_>>(),
        ["new ca"]
    );
    assert!(state.contents.iter().all(|(_, row)| row.holders == [node]));
    assert_eq!(state.files.iter().collect::<Vec<_>>(), former.files.iter().collect::<Vec<_>>());
    assert_eq!(state.partners.accounts().digest(), former.partners.accounts().digest());
    let noted = state.audit.last().unwrap().1;
    assert_eq!((noted.operation.as_str(), noted.at_ms), ("cluster.restore", home(false).now_ms));
    // The restored state survives a snapshot round trip like any other.
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    assert_eq!(State::decode_snapshot(&mut bytes.as_slice()).unwrap().digest(), state.digest());
}

#[test]
fn ids_that_the_original_cluster_may_have_assigned_are_not_reused() {
    let mut state = at_work();
    let former = state.queue.events().last().unwrap().id;
    state.settle(&home(false)).unwrap();
    state.apply(&started(4, 9)).unwrap();
    let Ok(Outcome::FileStored { transfer, event: Some(event), .. }) = state.apply(&stored("a", "new", 9, 4)) else {
        panic!("it is not taken")
    };
    assert_eq!((transfer, event), (TransferId(10_864_000_001), EventId(10_864_000_001)));
    assert_eq!(recovery::former_cluster_of(&state, former).map(|cluster| cluster.id), Some(7));
    assert_eq!(recovery::former_cluster_of(&state, event), None);
    // After a second restore, each event still maps to the cluster that published it.
    state.settle(&NewHome { cluster_id: 9, ..home(true) }).unwrap();
    let clusters =
        [former, event, EventId(u64::MAX)].map(|id| recovery::former_cluster_of(&state, id).map(|cluster| cluster.id));
    assert_eq!(clusters, [Some(7), Some(8), None]);
}

#[test]
fn steps_that_may_have_run_since_the_backup_are_identified() {
    let mut state = at_work();
    let events: Vec<EventId> = state.queue.events().values().map(|event| event.id).collect();
    let mut free = state.clone();
    state.settle(&home(false)).unwrap();
    free.settle(&home(true)).unwrap();
    assert_eq!(
        events.iter().map(|id| state_name(&state, *id)).collect::<Vec<_>>(),
        ["outcome-unknown", "ready", "ready"]
    );
    let is_doubtful =
        |state: &State, id| recovery::waits_after_restore(state, state.queue.events().get(&id).unwrap(), WEBHOOK);
    assert!(is_doubtful(&state, events[2]) && !is_doubtful(&free, events[2]));
    // The worker reports the unknown outcome, and an operator decides.
    state.apply(&started(4, 4)).unwrap();
    passes(&mut state, 1_000);
    let claimed = claimed(&mut state, 4, 1)[0];
    let row = state.queue.events().get(&claimed).unwrap();
    let report = StepReport {
        step: WEBHOOK,
        kind: "webhook".to_owned(),
        attempt: row.attempt,
        node: NodeId(4),
        worker: WorkerId(1),
        started_ms: state.clock_ms(),
        duration_us: 0,
        result: StepResult::Failed { message: "it may have happened".to_owned() },
    };
    let end = WorkEnd::OutcomeUnknown { step: WEBHOOK, reason: "it may have happened".to_owned() };
    let result = WorkResult { event: claimed, attempt: row.attempt, worker: WorkerId(1), steps: vec![report], end };
    let now_ms = state.clock_ms();
    let complete = Command::Queue(Complete { node: NodeId(4), session: SessionId(4), results: vec![result], now_ms });
    state.apply(&complete).unwrap();
    assert!(!is_doubtful(&state, claimed));
}

#[test]
fn a_step_awaiting_a_retry_is_listed_immediately_and_only_once() {
    let mut state = at_work();
    let [begun, waiting] = [0, 1].map(|index| state.queue.events().values().nth(index).unwrap().id);
    let succeeded = StepReport {
        step: WEBHOOK - 1,
        kind: "publish".to_owned(),
        attempt: 1,
        node: NodeId(1),
        worker: WorkerId(1),
        started_ms: CREATED_MS,
        duration_us: 0,
        result: StepResult::Succeeded { detail: String::new() },
    };
    let end = WorkEnd::Failed { reason: "the receiver is down".to_owned(), retryable: true };
    let results = vec![WorkResult { event: waiting, attempt: 1, worker: WorkerId(1), steps: vec![succeeded], end }];
    state.apply(&Complete { node: NodeId(1), session: SessionId(1), results, now_ms: CREATED_MS }.into()).unwrap();
    assert_eq!(state_name(&state, waiting), "waiting");
    let mut free = state.clone();
    free.settle(&home(true)).unwrap();
    assert_eq!(state_name(&free, waiting), "ready");
    state.settle(&home(false)).unwrap();
    state.check_invariants().unwrap();
    for event in [begun, waiting] {
        assert_eq!(state_name(&state, event), "outcome-unknown");
        assert!(!recovery::waits_after_restore(&state, state.queue.events().get(&event).unwrap(), WEBHOOK));
    }
}

#[test]
fn a_restore_finishes_the_upgrade_if_it_could_repeat_a_delivery() {
    for (mut state, keeps_route, is_waived, finishes) in [
        (three_nodes(), true, false, true),
        (at_work(), false, false, true),
        (three_nodes(), false, false, false),
        (at_work(), true, true, false),
    ] {
        state.apply(&state.use_formats(Release::PREVIOUS, "ada", CREATED_MS)).unwrap();
        if !keeps_route {
            state.apply(&Command::put_file_route(name("a"), vec![Step::CHECKSUM])).unwrap();
        }
        state.settle(&home(is_waived)).unwrap();
        assert_eq!(state.formats().has(Feature::SafeRecovery), finishes);
    }
}

#[test]
fn a_stopped_copy_admits_no_node_of_an_earlier_release() {
    let mut state = at_work();
    state.apply(&state.use_formats(Release::PREVIOUS, "ada", CREATED_MS)).unwrap();
    state.settle(&NewHome { is_stopped: true, ..home(false) }).unwrap();
    assert_eq!(state.oldest_release(), Release::newest());
    assert_eq!(recovery::latest_report(&state).unwrap().consequences[0].subject, "rollback");
}

#[test]
fn a_copy_of_a_copy_knows_the_first_original_until_its_isolation_ends() {
    const GOLDEN: &str = r#"{"cluster_id":"0000000000000000000000000000002a","members":[[1,"n42:1"],[2,"n43:1"]]}"#;
    let mut state = State::default();
    let create = CreateCluster { id: 1, name: "x".to_owned(), parameters: Vec::new(), now_ms: CREATED_MS };
    state.apply(&Command::Members(create)).unwrap();
    for (cluster_id, is_stopped) in [(42, false), (43, true), (44, true)] {
        let mesh_address = format!("n{cluster_id}:1");
        let mut home = NewHome { cluster_id, is_stopped, mesh_address, ..home(false) };
        home.authority.fingerprint = format!("{cluster_id:064x}");
        state.settle(&home).unwrap();
    }
    assert_eq!(state.parameters.effective("Cluster.originalMembers", None).unwrap().value, GOLDEN);
    assert_eq!(recovery::original_members(&state).members.len(), 3);

    state.apply(&recovery::end_of_isolation(&state, "ada", state.clock_ms()).unwrap()).unwrap();
    assert_eq!(recovery::original_members(&state).members, [(NodeId(3), "n44:1".to_owned())]);
}

#[test]
fn a_stopped_copy_stays_isolated_until_a_command_or_another_restore() {
    let mut state = at_work();
    assert_eq!((recovery::check_contact(&state), recovery::end_of_isolation(&state, "ada", 1)), (Ok(()), None));
    state.settle(&NewHome { is_stopped: true, ..home(false) }).unwrap();
    assert_eq!(
        (recovery::check_contact(&state), recovery::isolated_since_ms(&state)),
        (Err(Isolated), Some(home(false).now_ms))
    );
    let mut again = state.clone();
    again.settle(&NewHome { cluster_id: 9, ..home(false) }).unwrap();
    assert!(!again.is_isolated());
    state.apply(&recovery::end_of_isolation(&state, "ada", state.clock_ms()).unwrap()).unwrap();
    assert!(!state.is_isolated());
    let points: Vec<_> =
        recovery::restore_points(&again).iter().map(|point| (point.cluster, point.last_transfer.0)).collect();
    assert_eq!(points, [(7, 3), (8, 10_864_000_000)]);
}

#[test]
fn a_second_restore_of_one_backup_begins_with_later_ids() {
    let [first, second] = [0, 60_000].map(|later_ms| {
        let mut state = at_work();
        state.settle(&NewHome { now_ms: home(false).now_ms + later_ms, ..home(false) }).unwrap();
        state.last_transfer().0
    });
    assert_eq!(second - first, 600_000);
}

#[test]
fn copied_disks_keep_the_cluster_and_change_its_lineage_once_for_each_term() {
    let mut state = crate::automation::cluster(Vec::new());
    crate::automation::apply(&mut state, [from_copies(5)]);
    assert_eq!((state.cluster().id, state.servers().len()), (7, 3));
    assert_eq!((recovery::lineage(&state), recovery::copies_term(&state)), (105, 5));
    assert_eq!(state.runs.counters().get(&(name("a"), "{counter}".to_owned())), Some(&70));

    crate::automation::apply(&mut state, [from_copies(5), from_copies(4)]);
    assert_eq!(recovery::restore_points(&state).len(), 1);

    state.settle(&home(false)).unwrap();
    assert_eq!((recovery::lineage(&state), recovery::copies_term(&state)), (8, 0));
}

#[test]
fn an_unnoticed_rollback_is_dated_by_the_last_shared_record() {
    let mut state = three_nodes();
    assert_eq!(recovery::last_shared_ms(&state, &State::default()), state.cluster().created_ms);
    passes(&mut state, 100);
    state.apply(&stored("a", "shared", 1, 1)).unwrap();
    let shared_ms = state.transfers.get(&TransferId(1)).unwrap().stored_ms;
    passes(&mut state, 100);
    let mut lost = state.clone();
    lost.apply(&stored("a", "late", 2, 1)).unwrap();
    state.apply(&stored("a", "meanwhile", 3, 1)).unwrap();
    assert_eq!(recovery::last_shared_ms(&state, &lost), shared_ms);

    state.apply(&recovery::note_rollback(&state, shared_ms, "test")).unwrap();
    assert!(recovery::is_postponed(&state));
    let mut restored = state.clone();
    restored.settle(&home(false)).unwrap();
    state.apply(&from_copies(1000)).unwrap();
    for recovered in [state, restored] {
        let report = recovery::latest_report(&recovered).unwrap();
        assert!(report.has_harm() && !recovery::is_postponed(&recovered));
        assert_eq!([report.left_ms, recovery::lost_periods(&recovered)[0].0], [shared_ms; 2]);
    }
}

#[test]
fn a_postponed_recovery_dates_its_lost_period_from_the_copies() {
    let copy = three_nodes();
    let mut ahead = copy.clone();
    ahead.apply(&stored("a", "late", 1, 1)).unwrap();
    let mut state = copy.clone();
    for term in [1, 2] {
        for command in recovery::postpone(&state, term, "test") {
            state.apply(&command).unwrap();
        }
        state.apply(&Command::Tick { now_ms: state.clock_ms() + 100 }).unwrap();
    }
    state.apply(&stored("a", "meanwhile", 2, 1)).unwrap();
    let follower = state.clone();

    state.apply(&from_copies(1000)).unwrap();
    assert_eq!(recovery::latest_report(&state).unwrap().left_ms, copy.clock_ms());
    assert_eq!(recovery::copied_ms(&state), state.clock_ms());
    for (own, is_past) in [(&ahead, true), (&copy, false), (&follower, false)] {
        assert_eq!(recovery::is_past_postponed_copies(own, &state), is_past);
    }
}

pub(crate) fn set_counter(next: u64, allows_replacing: bool) -> Command {
    let pattern = "{counter}".to_owned();
    SetCounter(recovery::CounterCorrection { account: name("a"), pattern, next, allows_replacing }).into()
}

#[test]
fn a_restored_node_awaits_the_certificate_of_the_company() {
    fn import(state: &mut State, node: NodeId) {
        let session = state.members.get(&node).unwrap().session.unwrap();
        let certificates = vec![certificate("2026", "company", u64::MAX)];
        state.apply(&ReportCertificates { node, session, certificates, now_ms: state.clock_ms() }.into()).unwrap();
    }

    let mut state = three_nodes();
    state.apply(&state.use_formats(Release::newest(), "ada", state.clock_ms())).unwrap();
    state.apply(&Command::Trust(TrustAuthority { authority: authority("company") })).unwrap();
    state.apply(&set("Cluster.Crypto.Alias", 2026)).unwrap();
    let mut internal = state.clone();
    let mut node = internal.settle(&home(false)).unwrap();
    assert!(!trust::awaits_company_certificate(&internal, node));

    import(&mut state, NodeId(1));
    for cluster_id in [8, 9] {
        node = state.settle(&NewHome { cluster_id, ..home(false) }).unwrap();
        assert!(trust::awaits_company_certificate(&state, node));
        assert!(recovery::latest_report(&state).unwrap().consequences.iter().any(|one| one.subject == "certificates"));
    }
    state.apply(&started(node.0, 9)).unwrap();
    import(&mut state, node);
    assert!(!trust::awaits_company_certificate(&state, node));
    assert!(state.parameters.effective(parameter_names::AWAITED_CERTIFICATE, None).is_none());
}

#[test]
fn setting_a_held_counter_ends_the_wait_of_steps_but_not_of_retries() {
    let waiting = WorkEnd::Waiting { reason: "number".to_owned(), delay_ms: 60_000 };
    let postponed = WorkEnd::Postponed { reason: "busy".to_owned(), delay_ms: 60_000 };
    for (end, expected) in [(waiting, "ready"), (postponed, "waiting")] {
        let mut state = three_nodes();
        state.apply(&state.use_formats(Release::newest(), "ada", state.clock_ms())).unwrap();
        let name = "Delivery.whenInDoubt".to_owned();
        let ask = ParameterChange { name, node: None, value: Some("ask".to_owned()), expected_version: None };
        for command in
            [Command::set_parameter(ask, "ada".to_owned(), CREATED_MS), from_copies(1), stored("a", "x", 1, 1)]
        {
            state.apply(&command).unwrap();
        }
        let event = claimed(&mut state, 1, 1)[0];
        ended(&mut state, event, end);

        state.apply(&set_counter(100, false)).unwrap();
        assert_eq!(state_name(&state, event), expected);
    }
}

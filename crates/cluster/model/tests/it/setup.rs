//! Bulk parameter changes, CAs, revocations, the cluster secret, stopped Transaction Managers and leaving members.

use crate::common::*;
use flotilla_model::members;
use flotilla_model::*;

fn change(name: &str, value: Option<&str>, expected_version: Option<u64>) -> ParameterChange {
    ParameterChange { name: name.to_owned(), node: None, value: value.map(str::to_owned), expected_version }
}

fn set_all(changes: Vec<ParameterChange>) -> Command {
    Command::Parameters(SetParameters {
        changes: ParameterChanges::Import(changes),
        changed_by: "ada".to_owned(),
        now_ms: CREATED_MS,
    })
}

fn report(node: u64, certificates: Vec<CertificateRecord>) -> Command {
    let session = SessionId(node);
    let node = NodeId(node);
    ReportCertificates { node, session, certificates, now_ms: CREATED_MS }.into()
}

#[test]
fn bulk_parameter_changes_are_atomic() {
    let mut state = three_nodes();
    state.apply(&set_all(vec![change("a", Some("1"), None), change("b", Some("2"), None)])).unwrap();
    let version = state.parameters.effective("a", None).unwrap().version;
    let before = state.digest();
    let one_is_late = set_all(vec![change("b", Some("3"), None), change("a", Some("2"), Some(version + 1))]);
    assert!(matches!(state.apply(&one_is_late), Err(Rejection::VersionConflict { .. })));
    let one_is_unknown = set_all(vec![change("b", Some("3"), None), change("c", None, None)]);
    assert!(matches!(state.apply(&one_is_unknown), Err(Rejection::Parameters(NoSuchParameter { .. }))));
    assert_eq!(state.digest(), before);
    state.apply(&set_all(vec![change("a", None, Some(version)), change("b", Some("3"), None)])).unwrap();
    assert!(state.parameters.effective("a", None).is_none());
    let history: Vec<_> =
        state.parameters.history().values().map(|row| (row.name.as_str(), row.value.as_deref())).collect();
    assert_eq!(history, [("a", Some("1")), ("b", Some("2")), ("a", None), ("b", Some("3"))]);
}

#[test]
fn a_ca_is_removed_when_nothing_needs_it() {
    let mut state = three_nodes();
    let remove = |force| Command::Trust(DistrustAuthority { fingerprint: "ca2".to_owned(), force });
    for force in [false, true] {
        let refused = state.apply(&remove(force));
        assert!(matches!(refused, Err(Rejection::Trust(AuthorityOfMember { node: NodeId(2), .. }))), "{refused:?}");
    }
    state
        .apply(&Command::Trust(ReplaceAuthority { node: NodeId(2), authority: authority("new"), now_ms: CREATED_MS }))
        .unwrap();
    assert_eq!(state.members.get(&NodeId(2)).unwrap().authority, "new");
    state.apply(&report(2, vec![certificate("mesh", "ca2", CREATED_MS + 1)])).unwrap();
    let refused = state.apply(&remove(false));
    assert!(matches!(refused, Err(Rejection::Trust(AuthorityInUse { node: NodeId(2), .. }))), "{refused:?}");
    state.apply(&report(2, vec![certificate("mesh", "ca2", CREATED_MS)])).unwrap();
    state.apply(&remove(false)).unwrap();
    assert!(matches!(state.apply(&remove(false)), Err(Rejection::Trust(NoSuchAuthority { .. }))));
    state.check_invariants().unwrap();
}

#[test]
fn a_certificate_report_replaces_the_previous_one_and_has_a_size_limit() {
    let mut state = three_nodes();
    state.apply(&report(1, vec![certificate("x", "ca1", 1), certificate("y", "ca1", 1)])).unwrap();
    state.apply(&report(2, vec![certificate("x", "ca2", 1)])).unwrap();
    state.apply(&report(1, vec![certificate("y", "ca1", 2)])).unwrap();
    let kept: Vec<_> = state.trust.certificates().iter().map(|((node, alias), _)| (node.0, alias.as_str())).collect();
    assert_eq!(kept, [(1, "y"), (2, "x")]);
    let mut long = certificate("z", "ca1", 1);
    long.chain_pem = "x".repeat(40_000);
    for many in [vec![certificate("x", "ca1", 1); 65], vec![long]] {
        assert!(matches!(state.apply(&report(1, many)), Err(Rejection::Trust(TooManyCertificates { .. }))));
    }
    let old = Command::Trust(ReportCertificates {
        node: NodeId(1),
        session: SessionId(9),
        certificates: vec![],
        now_ms: CREATED_MS,
    });
    assert!(matches!(state.apply(&old), Err(Rejection::Members(StaleSession { .. }))));
}

#[test]
fn a_revocation_is_kept_until_its_certificate_expires() {
    let mut state = three_nodes();
    let revoke = |serial: &str, not_after_ms| {
        Command::Trust(RevokeCertificate {
            serial: serial.to_owned(),
            subject: "CN=node".to_owned(),
            reason: "stolen".to_owned(),
            not_after_ms,
            now_ms: CREATED_MS,
        })
    };
    const DAY_MS: u64 = 86_400_000;
    state.apply(&revoke("a", CREATED_MS + 1_000)).unwrap();
    state.apply(&revoke("b", CREATED_MS + 5 * DAY_MS)).unwrap();
    assert!(matches!(state.apply(&revoke("a", 0)), Err(Rejection::Trust(AlreadyRevoked { .. }))));
    passes(&mut state, 2 * DAY_MS);
    assert_eq!(state.trust.revocations().iter().map(|(serial, _)| serial.as_str()).collect::<Vec<_>>(), ["b"]);
}

#[test]
fn the_old_secret_is_retired_when_every_member_has_the_new_one() {
    let mut state = three_nodes();
    let rotate = |fingerprint: &str| {
        Command::Trust(RotateSecret {
            fingerprint: fingerprint.to_owned(),
            previous: "old".to_owned(),
            sealed: Sealed(vec![7]),
            now_ms: CREATED_MS,
        })
    };
    let finish = |force| Command::Trust(FinishRotation { fingerprint: "new".to_owned(), force, now_ms: CREATED_MS });
    let adopted = |node| Command::Trust(SecretAdopted { node: NodeId(node), fingerprint: "new".to_owned() });
    assert!(matches!(state.apply(&finish(true)), Err(Rejection::Trust(NoRotation { .. }))));
    state.apply(&rotate("new")).unwrap();
    assert!(matches!(state.apply(&rotate("other")), Err(Rejection::Trust(RotationUnderWay { .. }))));
    for node in [3, 1, 3] {
        state.apply(&adopted(node)).unwrap();
    }
    assert_eq!(state.apply(&finish(false)), Err(SecretNotAdopted { node: NodeId(2) }.into()));
    let mut forced = state.clone();
    forced.apply(&finish(true)).unwrap();
    state.apply(&adopted(2)).unwrap();
    state.apply(&finish(false)).unwrap();
    let row = state.trust.secret_rotations().get(&"new".to_owned()).unwrap();
    assert_eq!((row.adopted.as_slice(), row.sealed.0.len()), (&[NodeId(1), NodeId(2), NodeId(3)][..], 0));
    assert!(matches!(state.apply(&finish(false)), Err(Rejection::Trust(NoRotation { .. }))));
    state.apply(&rotate("third")).unwrap();
    state.check_invariants().unwrap();
}

#[test]
fn a_stopped_transaction_manager_gets_no_work() {
    let mut state = three_nodes();
    state.apply(&stored("a", "x", 1, 1)).unwrap();
    let set_tm = |node: Option<u64>, is_stopped| {
        Command::Members(SetTransactionManager { node: node.map(NodeId), is_stopped, now_ms: CREATED_MS })
    };
    state.apply(&set_tm(Some(1), true)).unwrap();
    assert_eq!(claimed(&mut state, 1, 5), []);
    state.apply(&set_tm(None, true)).unwrap();
    assert_eq!([1, 2, 3].map(|node| state.members.is_tm_stopped(NodeId(node))), [true; 3]);
    state.apply(&set_tm(None, false)).unwrap();
    assert_eq!(claimed(&mut state, 1, 5), [EventId(1)]);
    assert!(matches!(state.apply(&set_tm(Some(9), true)), Err(Rejection::Members(NoSuchMember { .. }))));
}

#[test]
fn a_member_can_only_be_removed_if_a_majority_stays_up() {
    let mut state = three_nodes();
    let remove = |node| Command::Members(RemoveMember { node: NodeId(node), now_ms: CREATED_MS });
    let lost = |node| {
        Command::Members(NodeLost {
            node: NodeId(node),
            session: SessionId(node),
            reason: "test".to_owned(),
            now_ms: CREATED_MS,
        })
    };
    state.apply(&lost(3)).unwrap();
    let refused = state.apply(&remove(2));
    assert_eq!(refused, Err(WouldLoseQuorum { node: NodeId(2), up: 1, members: 2 }.into()));
    state.apply(&report(2, vec![certificate("mesh", "ca2", CREATED_MS)])).unwrap();
    state
        .apply(&Command::Members(SetTransactionManager { node: Some(NodeId(2)), is_stopped: true, now_ms: CREATED_MS }))
        .unwrap();
    state.apply(&remove(3)).unwrap();
    state.apply(&remove(2)).unwrap();
    assert_eq!(state.apply(&remove(1)), Err(LastMember.into()));
    assert!(state.trust.certificates().is_empty() && state.members.values().all(|row| row.stopped_tm.is_none()));
    state.check_invariants().unwrap();
}

#[test]
fn a_cluster_in_disabled_mode_is_limited_to_one_node() {
    let mut state = three_nodes();
    let disable = set_all(vec![change("Cluster.mode", Some("disabled"), None)]);
    assert_eq!(state.apply(&disable), Err(NotAlone { members: 3 }.into()));
    let lost = |node| {
        Command::Members(NodeLost {
            node: NodeId(node),
            session: SessionId(node),
            reason: "test".to_owned(),
            now_ms: CREATED_MS,
        })
    };
    for node in [2, 3] {
        let mut own = change("Gateway.maxUploads", Some("7"), None);
        own.node = Some(NodeId(node));
        state.apply(&set_all(vec![own])).unwrap();
        state.apply(&lost(node)).unwrap();
        state.apply(&RemoveMember { node: NodeId(node), now_ms: CREATED_MS }.into()).unwrap();
    }
    assert_eq!(members::former_members(&state).collect::<Vec<_>>(), [NodeId(2), NodeId(3)]);
    state.check_invariants().unwrap();
    state.apply(&disable).unwrap();
    let token = Sha256([9; 32]);
    state
        .apply(&Command::Members(CreateJoinToken {
            secret_hash: token,
            expires_ms: CREATED_MS + 60_000,
            created_by: "test".to_owned(),
            now_ms: CREATED_MS,
            host: None,
        }))
        .unwrap();
    assert_eq!(state.apply(&admit(4, Some(token))), Err(ClusterDisabled.into()));
    state.apply(&set_all(vec![change("Cluster.mode", Some("active"), None)])).unwrap();
    assert_eq!(state.apply(&admit(4, Some(token))), Ok(Outcome::MemberAdmitted { node: NodeId(4), again: false }));
}

#[test]
fn files_are_copied_to_other_nodes_before_a_member_leaves() {
    let mut state = three_nodes();
    let leave =
        |node, is_leaving| Command::Members(SetMemberLeaving { node: NodeId(node), is_leaving, now_ms: CREATED_MS });
    state.apply(&set("Files.replicas", 1)).unwrap();
    state.apply(&stored("a", "x", 1, 1)).unwrap();
    state.apply(&ReplicaLost { blob: BlobId(1), node: NodeId(2) }.into()).unwrap();
    state.apply(&leave(1, true)).unwrap();
    assert_eq!(state.contents_only_on(NodeId(1)), 1);
    assert_eq!(claimed(&mut state, 1, 5), [], "it gets no new work");

    // A new file's copy on the leaving node does not count, but one on a remaining node does.
    let Command::Files(StoreFile(StoreFile {
        file: FileStored { account, path, sha256, protocol, remote, condition, .. },
        ..
    })) = stored("a", "y", 2, 1)
    else {
        unreachable!()
    };
    let new = |holders: &[u64]| {
        Command::from(FileStored {
            account: account.clone(),
            path: path.clone(),
            blob: BlobId(2),
            length: 1,
            sha256,
            holders: holders.iter().copied().map(NodeId).collect(),
            node: NodeId(1),
            protocol,
            remote: remote.clone(),
            condition,
            started_ms: CREATED_MS,
            now_ms: CREATED_MS,
        })
    };
    assert_eq!(state.apply(&new(&[1])), Err(TooFewReplicas { copies: 0, needed: 1 }.into()));
    state.apply(&new(&[1, 2])).unwrap();

    // The other members cannot all leave as well, because no node would remain to hold the files.
    state.apply(&leave(2, true)).unwrap();
    assert_eq!(state.apply(&leave(3, true)), Err(LastMember.into()));
    assert_eq!(state.contents_only_on(NodeId(1)), 2, "who leaves too is no one to rely on");
    state.apply(&leave(2, false)).unwrap();
    let remove = Command::Members(RemoveMember { node: NodeId(1), now_ms: CREATED_MS });
    assert_eq!(state.apply(&remove), Err(OnlyHolder { node: NodeId(1), contents: 1 }.into()));
    state.apply(&ReplicaAdded { blob: BlobId(1), node: NodeId(3) }.into()).unwrap();
    assert_eq!(state.contents_only_on(NodeId(1)), 0);
    state.apply(&remove).unwrap();
    assert!(state.members.values().all(|row| row.leaving.is_none()));
    assert!(matches!(state.apply(&leave(9, true)), Err(Rejection::Members(NoSuchMember { .. }))));
    state.check_invariants().unwrap();
}

#[test]
fn a_copy_on_a_node_that_is_down_does_not_count() {
    let mut state = three_nodes();
    state.apply(&stored("a", "x", 1, 2)).unwrap();
    assert_eq!(state.contents_only_on(NodeId(3)), 0);
    let lost = Command::Members(NodeLost {
        node: NodeId(2),
        session: SessionId(2),
        reason: "test".to_owned(),
        now_ms: CREATED_MS,
    });
    state.apply(&lost).unwrap();
    assert_eq!(state.contents_only_on(NodeId(3)), 1);
    state.apply(&ReplicaAdded { blob: BlobId(1), node: NodeId(1) }.into()).unwrap();
    assert_eq!(state.contents_only_on(NodeId(3)), 0);
}

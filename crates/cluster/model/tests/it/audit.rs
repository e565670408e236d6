//! The audit log: what users did, with the values before and after.

use crate::common::*;
use crate::folders::begin;
use flotilla_model::*;

fn last(state: &State) -> &AuditRecord {
    state.audit.last().unwrap().1
}

#[test]
fn a_change_and_its_audit_row_are_recorded_together() {
    let mut state = three_nodes();
    state.apply(&attributed("password", &set("EventQueue.maxRetryCount", 2))).unwrap();
    state.apply(&attributed("password", &set("EventQueue.maxRetryCount", 7))).unwrap();
    let row = last(&state);
    assert_eq!((row.operation.as_str(), row.subject.as_str()), ("parameter.set", "EventQueue.maxRetryCount"));
    assert_eq!((row.before.as_deref(), row.after.as_deref()), (Some("2"), Some("7")));
    assert_eq!((row.origin.who.as_str(), row.origin.remote.as_str()), ("ada", "192.0.2.7"));
    assert_eq!(row.id, AuditId(2));
}

#[test]
fn a_rejected_command_leaves_no_row() {
    let mut state = three_nodes();
    let before = state.digest();
    let unknown = Command::Members(RemoveMember { node: NodeId(9), now_ms: CREATED_MS });
    assert_eq!(state.apply(&attributed("password", &unknown)), Err(NoSuchMember { node: NodeId(9) }.into()));
    assert_eq!(state.digest(), before);
}

#[test]
fn the_row_lists_exactly_the_events_that_were_changed() {
    let mut state = three_nodes();
    published(&mut state, "a", 1, vec![new_event("order.a"); 100]);
    let discard = |events: Vec<u64>| {
        let events = events.into_iter().map(EventId).collect();
        attributed(
            "password",
            &Command::Queue(ChangeEvents { events, action: EventAction::Cancel, now_ms: CREATED_MS }),
        )
    };
    state.apply(&discard((1..=90).chain([95]).collect())).unwrap();
    assert_eq!(last(&state).subject, "91 events: 1-90, 95");
    state.apply(&discard(vec![7, u64::MAX])).unwrap();
    assert_eq!(last(&state).subject, "91 events: 1-90, 95", "they were gone already");
}

#[test]
fn secrets_are_not_recorded() {
    let mut state = three_nodes();
    state.apply(&attributed("password", &account("c"))).unwrap();
    let administrator = Command::Administrators(PutAdministrator {
        handles_files: None,
        name: name("ada"),
        password: Some(Password::Hash("$argon2id$".to_owned())),
        role: Some(AdministratorRole::Operator),
        accounts: None,
        groups: Vec::new(),
        must_change_password: false,
        now_ms: CREATED_MS,
    });
    state.apply(&attributed("password", &administrator)).unwrap();
    assert_eq!(last(&state).operation, "administrator.put");
    for row in state.audit.values() {
        assert!(!format!("{row:?}").contains("argon2"), "{row:?}");
    }
}

#[test]
fn only_user_commands_are_audited_and_they_cannot_be_nested() {
    let mut state = three_nodes();
    for command in [Command::Tick { now_ms: CREATED_MS }, attributed("password", &account("c"))] {
        assert_eq!(state.apply(&attributed("password", &command)), Err(Rejection::NestedCommand));
    }
    let operation = Command::Audit(RecordOperation {
        operation: "certificate.import".to_owned(),
        subject: "mesh".to_owned(),
        before: None,
        after: Some("node 2".to_owned()),
    });
    assert_eq!(state.apply(&operation), Err(Rejection::NestedCommand), "alone it would forge the log");
    state.apply(&attributed("password", &operation)).unwrap();
    assert_eq!(last(&state).after.as_deref(), Some("node 2"));
}

#[test]
fn the_oldest_rows_are_removed_first() {
    let mut state = three_nodes();
    state.apply(&set("Audit.maxRecords", 3)).unwrap();
    for value in 0..5 {
        state.apply(&attributed("password", &set("EventQueue.maxRetryCount", value))).unwrap();
    }
    assert_eq!(state.audit.iter().map(|(id, _)| id.0).collect::<Vec<_>>(), [3, 4, 5]);
    state.apply(&set("Audit.maxRecords", 0)).unwrap();
    state.apply(&attributed("password", &account("c"))).unwrap();
    assert_eq!(state.audit.iter().map(|(id, _)| id.0).collect::<Vec<_>>(), [6], "numbers go on");

    state.apply(&set("Audit.maxRecords", 10_000)).unwrap();
    for value in 0..2500 {
        state.apply(&attributed("password", &set("EventQueue.maxRetryCount", value))).unwrap();
    }
    let left = [1, 2, 3].map(|value| {
        state.apply(&attributed("password", &set("Audit.maxRecords", value))).unwrap();
        state.audit.len()
    });
    assert_eq!(left, [1502, 503, 3], "a lowered bound does not hold up the cluster");
}

#[test]
fn a_change_can_be_conditional_on_a_version() {
    let mut state = three_nodes();
    state.apply(&administrator("ada", AdministratorRole::Administrator)).unwrap();
    state.apply(&administrator("bob", AdministratorRole::Administrator)).unwrap();
    let version = |state: &State| state.administrators.get(&name("bob")).map_or(0, |row| row.version);
    let removal = |expected_version| {
        let row = VersionedRow::Administrator(name("bob"));
        let command = EncodedCommand::new(&RemoveAdministrator { name: name("bob") }.into());
        Command::IfVersion { row, expected_version, command }
    };
    let actual = version(&state);
    let before = state.digest();
    for expected in [0, actual + 1] {
        let refused = Err(Rejection::VersionConflict { expected, actual });
        assert_eq!(state.apply(&attributed("password", &removal(expected))), refused);
    }
    // `IfVersion` is valid neither on its own nor nested in itself.
    let nested = Command::IfVersion {
        row: VersionedRow::Account(name("nobody")),
        expected_version: 0,
        command: EncodedCommand::new(&removal(actual)),
    };
    for command in [removal(actual), attributed("password", &nested)] {
        assert_eq!(state.apply(&command), Err(Rejection::NestedCommand));
    }
    assert_eq!(state.digest(), before);
    state.apply(&attributed("password", &removal(actual))).unwrap();
    assert_eq!((version(&state), last(&state).operation.as_str()), (0, "administrator.remove"));
}

#[test]
fn a_request_with_an_idempotency_key_is_applied_once() {
    let mut state = three_nodes();
    let once = |key: u8, request: u8, name: &str| {
        attributed(
            "password",
            &Command::Once {
                key: Sha256([key; 32]),
                request: Sha256([request; 32]),
                answer: Sealed(vec![request]),
                command: EncodedCommand::new(&account(name)),
            },
        )
    };
    state.apply(&once(1, 1, "c")).unwrap();
    state.check_invariants().unwrap();
    let before = state.digest();
    assert_eq!(state.apply(&once(1, 1, "c")), Err(RequestRepeated.into()));
    assert_eq!(state.apply(&once(1, 2, "d")), Err(RequestKeyReused.into()));
    assert_eq!(state.digest(), before);
    assert_eq!(state.administrators.requests().get(&Sha256([1; 32])).unwrap().answer, Sealed(vec![1]));
    // A rejected request is not remembered.
    let missing = EncodedCommand::new(&RemoveAccount { name: name("nobody") }.into());
    let key = Sha256([3; 32]);
    let request = Sha256([3; 32]);
    let answer = Sealed(Vec::new());
    assert!(state.apply(&attributed("password", &Command::Once { key, request, answer, command: missing })).is_err());
    assert_eq!(state.administrators.requests().len(), 1);

    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    assert_eq!(State::decode_snapshot(&mut bytes.as_slice()).unwrap().digest(), state.digest());
    // The request is forgotten after a day, and the number of requests is limited.
    state.apply(&Command::Tick { now_ms: CREATED_MS + 86_400_000 }).unwrap();
    assert_eq!(state.administrators.requests().len(), 0);
    for number in 0..1100_u32 {
        let mut key = Sha256([9; 32]);
        key.0[..4].copy_from_slice(&number.to_be_bytes());
        let command = EncodedCommand::new(&account("c"));
        let once = Command::Once { key, request: key, answer: Sealed(Vec::new()), command };
        state.apply(&attributed("password", &once)).unwrap();
    }
    assert_eq!(state.administrators.requests().len(), 1000);
    state.check_invariants().unwrap();
}

#[test]
fn changes_to_lanes_and_the_promotion_order_require_the_current_version() {
    let mut state = three_nodes();
    published(&mut state, "a", 1, vec![new_event("order.a")]);
    let lane = LaneName::of(&name("a"));
    let set = Command::Queue(SetLane { lane: lane.clone(), weight: Some(7), is_paused: None, now_ms: CREATED_MS });
    let moved = Command::Members(MoveMember { node: NodeId(3), position: 0 });
    let seen = [state.queue.lane(&lane).unwrap().1.version(), state.servers_version()];
    for (row, expected_version, change) in
        [(VersionedRow::Lane(lane), seen[0], set), (VersionedRow::Servers, seen[1], moved)]
    {
        let command = Command::IfVersion { row, expected_version, command: EncodedCommand::new(&change) };
        state.apply(&attributed("password", &command)).unwrap();
        let again = state.apply(&attributed("password", &command));
        assert!(
            matches!(again, Err(Rejection::VersionConflict { expected, .. }) if expected == expected_version),
            "{again:?}"
        );
    }
    state.check_invariants().unwrap();
}

pub(crate) fn by(who: &str, command: &Command) -> Command {
    let origin = Origin { who: who.to_owned(), remote: "192.0.2.9".to_owned() };
    Command::Attributed {
        origin,
        credential: "password".to_owned(),
        command: EncodedCommand::new(command),
        now_ms: CREATED_MS,
    }
}

pub(crate) fn with_limits(rows_max: u64) -> State {
    let mut state = three_nodes();
    state.apply(&begin()).unwrap();
    state.apply(&set("Audit.maxRecords", rows_max)).unwrap();
    state
}

pub(crate) fn write_rows(state: &mut State, who: &str, count: usize) {
    for _ in 0..count {
        state.apply(&by(who, &account("a"))).unwrap();
    }
}

fn rows_by(state: &State, who: &str) -> usize {
    state.audit.values().filter(|row| row.origin.who == who).count()
}

pub(crate) fn verified<'a>(mut rows: impl Iterator<Item = &'a AuditRecord>) -> Result<ChainCheck, ChainError> {
    let mut check = ChainCheck::default();
    rows.try_for_each(|row| check.follow(row))?;
    check.finish().map(|()| check)
}

pub(crate) fn reloaded(state: &State) -> State {
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    State::decode_snapshot(&mut bytes.as_slice()).unwrap()
}

#[test]
fn partners_and_failed_logins_never_displace_administrator_rows() {
    let mut state = with_limits(100);
    state.apply(&administrator("ada", AdministratorRole::Administrator)).unwrap();
    for who in ["partner a", "directory corp", "sign-on corp"] {
        write_rows(&mut state, "ada", 2);
        write_rows(&mut state, who, 300);
        assert!(rows_by(&state, who) >= 45, "the newest rows of {who} stay");
    }
    for _ in 0..300 {
        let failed = vec![FailedLogins { name: name("ada"), count: 10, remote: "192.0.2.9".to_owned() }];
        state.apply(&RecordFailedLogins { failed, now_ms: CREATED_MS }.into()).unwrap();
        state.apply(&UnlockAdministrator { name: name("ada") }.into()).unwrap();
        assert!(state.audit.len() <= 100);
    }
    assert_eq!((rows_by(&state, "ada"), last(&state).operation.as_str()), (6, "administrator.lock"));
    let check = verified(state.audit.values()).unwrap();
    assert_eq!(check.rows() + check.removed_rows(), last(&state).id.0);
}

#[test]
fn tampering_is_detected_in_a_log_with_gaps() {
    let mut state = with_limits(100);
    for partners_rows in [1, 0, 200, 3, 200, 1, 2] {
        write_rows(&mut state, "ada", 1);
        write_rows(&mut state, "partner a", partners_rows);
    }
    let rows: Vec<AuditRecord> = state.audit.values().cloned().collect();
    assert!(verified(rows.iter()).unwrap().removed_rows() > 300);
    for first in 1..rows.len() - 1 {
        for end in first + 1..rows.len().min(first + 30) {
            assert!(verified(rows[..first].iter().chain(&rows[end..])).is_err(), "without {:?}", &rows[first..end]);
        }
        let mut altered = rows.clone();
        altered[first].origin.remote.push('1');
        assert!(verified(altered.iter()).is_err(), "{:?}", rows[first]);
    }
}

#[test]
fn the_log_stays_bounded_and_verifiable_across_upgrades_and_snapshots() {
    for (limit, seed) in [(1, 1_u64), (4, 2), (20, 3), (20, 4), (150, 5)] {
        let mut state = three_nodes();
        state.apply(&set("Audit.maxRecords", limit)).unwrap();
        write_rows(&mut state, "ada", 2);
        write_rows(&mut state, "partner a", 120);
        assert_eq!(state.audit.len() as u64, limit.min(122), "the former release's rule holds until the upgrade ends");
        state.apply(&begin()).unwrap();
        let mut drawn = seed;
        let mut written = rows_by(&state, "ada");
        for _ in 0..80 {
            drawn = drawn.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            let counts = [(drawn >> 62) as usize, [0, 1, 2, 40][(drawn >> 60) as usize % 4]];
            let mut copy = reloaded(&state);
            for state in [&mut state, &mut copy] {
                write_rows(state, "ada", counts[0]);
                write_rows(state, "partner a", counts[1]);
            }
            written += counts[0];
            assert_eq!(state.digest(), copy.digest());
            assert_eq!(rows_by(&state, "ada"), written.min(limit as usize));
            assert!(state.audit.len() as u64 <= 3 * limit + 3, "{} of {limit}", state.audit.len());
            verified(state.audit.values()).unwrap();
        }
    }
}

#[test]
fn adding_an_unchanged_key_writes_no_audit_row() {
    let mut state = with_limits(100);
    for (label, added_ms, rows) in [("one", 1, 1), ("one", 2, 1), ("two", 3, 2)] {
        let key = SshKey {
            fingerprint: "SHA256:a".to_owned(),
            public: "ssh-ed25519 a".to_owned(),
            label: label.to_owned(),
            expires_ms: None,
            networks: Vec::new(),
            added_by: "ada".to_owned(),
            added_ms,
            used_ms: None,
        };
        let put = Command::Partners(ChangeSshAccess {
            account: name("a"),
            change: SshAccessChange::PutKey(key),
            now_ms: CREATED_MS,
        });
        state.apply(&by("ada", &put)).unwrap();
        assert_eq!(state.audit.len(), rows);
    }
}

//! Snapshots of older versions stay readable.

use std::cell::Cell;
use std::path::PathBuf;
use std::sync::Arc;

use crate::common::*;
use crate::folders::{begin, sent};
use crate::people_of_accounts::{add_certificate, delegate};
use flotilla_model::runs;
use flotilla_model::*;

pub(crate) fn encoded(state: &State) -> Vec<u8> {
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();
    bytes
}

/// The state in a golden snapshot. If that is missing, `UPDATE_GOLDEN=1` writes `current` to it.
pub(crate) fn golden_state(file: &str, current: &State) -> State {
    let file = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(file);
    if std::env::var_os("UPDATE_GOLDEN").is_some() && !file.exists() {
        std::fs::write(&file, encoded(current)).unwrap();
    }
    let bytes = std::fs::read(file).unwrap();
    let sample = State::decode_snapshot(&mut bytes.as_slice()).unwrap();
    assert_eq!(State::check_snapshot(&mut bytes.as_slice()).unwrap(), sample.digest());
    sample
}

pub(crate) fn version_of(snapshot: &[u8]) -> u32 {
    u32::from_le_bytes(snapshot[8..12].try_into().unwrap())
}

/// The sample for a version, written by the first program that used that version.
fn sample_file(version: u32) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("tests/golden/snapshot-v{version}.bin"))
}

/// A state with rows in every table, and events in several states.
fn filled() -> State {
    use AdministratorRole::Administrator;
    let mut state = three_nodes();
    let event = |idempotency: &str, data: &[u8]| NewEvent {
        data: Payload::new(data),
        ordering_key: key("k"),
        idempotency_key: key(idempotency),
        ..new_event("order.paid")
    };
    let apply = |state: &mut State, commands: &[Command]| {
        for command in commands {
            state.apply(command).unwrap_or_else(|rejection| panic!("{command:?}: {rejection}"));
        }
    };
    apply(&mut state, &["x", "y", "z"].map(|file| stored("a", file, u128::from(file.as_bytes()[0]), 1)));
    let claimed = claimed(&mut state, 1, 2);
    ended(&mut state, claimed[0], WorkEnd::Failed { reason: "no".to_owned(), retryable: false });
    published(&mut state, "a", 2, vec![event("i", b"7"), event("j", b"8")]);
    apply(&mut state, &[administrator("root", Administrator), administrator("ada", Administrator)]);
    let commands = further_rows(&state);
    apply(&mut state, &commands);
    state.check_invariants().unwrap();
    state
}

/// Commands that fill the remaining tables.
fn further_rows(state: &State) -> Vec<Command> {
    use AdministratorRole::Administrator;
    let ada = state.administrators.get(&name("ada")).unwrap().version;
    let account_b = state.partners.accounts().get(&name("b")).unwrap().version;
    let once = Command::Once {
        key: Sha256([1; 32]),
        request: Sha256([2; 32]),
        answer: Sealed(vec![3]),
        command: EncodedCommand::new(&account("c")),
    };
    vec![
        attributed("password", &set("EventQueue.maxRetryCount", 2)),
        attributed("password", &once),
        Command::Trust(ReportCertificates {
            node: NodeId(1),
            session: SessionId(1),
            certificates: vec![certificate("mesh", "ca1", CREATED_MS + 1)],
            now_ms: CREATED_MS,
        }),
        Command::Trust(RevokeCertificate {
            serial: "1b".to_owned(),
            subject: "CN=node".to_owned(),
            reason: "stolen".to_owned(),
            not_after_ms: CREATED_MS + 1000,
            now_ms: CREATED_MS,
        }),
        Command::Members(SetTransactionManager { node: Some(NodeId(2)), is_stopped: true, now_ms: CREATED_MS }),
        Command::Trust(RotateSecret {
            fingerprint: "new".to_owned(),
            previous: "old".to_owned(),
            sealed: Sealed(vec![7]),
            now_ms: CREATED_MS,
        }),
        Command::Members(SetMemberLeaving { node: NodeId(3), is_leaving: true, now_ms: CREATED_MS }),
        api_token(1, "root", Administrator, None),
        open_session(1, "ada", ada, None),
        failed_logins("ada", 1),
        enrol("root"),
        add_certificate(1, "root"),
        delegate("dora", &["a"]),
        open_upload("b", 1, "large", 10),
        append("b", 1, 0, 50, 5, 1),
        partner_session("b", 1, account_b),
        Command::Trust(ChangeAcmeCertificate {
            alias: "site".to_owned(),
            change: AcmeChange::Configure(crate::acme::settings(true)),
            now_ms: CREATED_MS,
        }),
        Command::Members(CreateJoinToken {
            secret_hash: Sha256([9; 32]),
            expires_ms: CREATED_MS + 60_000,
            created_by: "root".to_owned(),
            now_ms: CREATED_MS,
            host: None,
        }),
    ]
}

/// Like `filled`, after upgrading to the newest formats and adding the rows that they introduce.
fn filled_with_folders() -> State {
    let mut state = filled();
    let path = "d".to_owned();
    let owner = "<me/>".to_owned();
    let lock = Lock { path, is_deep: true, is_shared: false, owner, expires_ms: CREATED_MS + 500_000 };
    let from = crate::common::path("d");
    let to = crate::common::path("e");
    let copy = |to| {
        Command::Files(CopyEntry(CopyEntry {
            account: name("b"),
            from: from.clone(),
            to,
            replaces: Replaces::Nothing,
            is_shallow: false,
            now_ms: CREATED_MS,
            source_sha256: None,
        }))
    };
    let mut commands =
        vec![begin(), Command::Files(MakeFolder { account: name("b"), path: from.clone(), now_ms: CREATED_MS })];
    commands.extend((1000..1300).map(|blob| sent("b", &format!("d/{blob}"), blob, 10)));
    commands.push(copy(to));
    commands.push(copy(crate::common::path("f")));
    commands.push(Command::Files(LockEntry { account: name("b"), token: LockToken(7), lock, now_ms: CREATED_MS }));
    commands.push(Command::Files(ChangeProperties(ChangeProperties {
        account: name("b"),
        path: "d".to_owned(),
        client_modified_ms: Some(9),
        properties: vec![("{urn:x}colour".to_owned(), Some("red".to_owned()))],
        now_ms: CREATED_MS,
    })));
    let rows = vec![crate::activity::downloaded("b", "d/1000", 1000, CREATED_MS)];
    commands.push(Command::Tracking(RecordActivity { rows, now_ms: CREATED_MS }));
    commands.push(crate::ssh::put_key("b", "SHA256:x", "laptop"));
    commands.push(crate::ssh::change("b", SshAccessChange::EnrolFactor { secret: Sealed(vec![8]) }));
    let change = SshHostKeyChange::Begin(vec![crate::ssh::host_key("ssh-ed25519", 9)]);
    commands.push(Command::Trust(ChangeSshHostKeys { change, now_ms: CREATED_MS }));
    commands.push(crate::carried::small("small", 2000, b"abc", &[1, 2]));
    commands.push(Command::Contents(ContentsWritten { node: NodeId(1), contents: vec![BlobId(2000)] }));
    commands.push(crate::integrations::put("corp"));
    commands.push(crate::integrations::refused("ann"));
    commands.push(crate::account_settings::group("banks", vec![StoredSetting::ExpiresMs(Some(9))]));
    let of_all = vec![
        StoredSetting::SharedFolders(vec![crate::shared_folders::shared("ours", "b", "d")]),
        StoredSetting::SessionsMax(Some(4)),
        StoredSetting::BytesPerSecond(Some(5)),
        StoredSetting::CodeProtocols(vec![Protocol::Https]),
    ];
    commands.push(crate::account_settings::group("all", of_all));
    let groups = StoredSetting::Groups(vec![name("banks"), name("all")]);
    let settings = vec![crate::account_settings::contact("Bob"), groups];
    commands.push(crate::account_settings::with("b", settings));
    for command in &commands {
        state.apply(command).unwrap_or_else(|rejection| panic!("{command:?}: {rejection}"));
    }
    state.check_invariants().unwrap();
    state
}

fn members_with(state: &State, has: fn(&Member) -> bool) -> usize {
    state.members.values().filter(|row| has(row)).count()
}

/// How many rows each table of version 9 has.
fn rows(state: &State) -> [(&'static str, usize); 31] {
    [
        ("members", state.members.len()),
        ("authorities", state.trust.authorities().len()),
        ("join tokens", state.members.join_tokens().len()),
        ("parameters", state.parameters.len()),
        ("accounts", state.partners.accounts().len()),
        ("administrators", state.administrators.len()),
        ("routes", state.routes.file_routes().len()),
        ("files", state.files.len()),
        ("blobs", state.contents.len()),
        ("events", state.queue.events().len()),
        ("transfers", state.transfers.len()),
        ("lanes", state.queue.lanes().len()),
        ("routes of kinds", state.routes.kind_routes().len()),
        ("idempotency keys", state.queue.idempotency_keys().len()),
        ("journal", state.queue.journal().len()),
        ("audit", state.audit.len()),
        ("parameter history", state.parameters.history().len()),
        ("certificates", state.trust.certificates().len()),
        ("revocations", state.trust.revocations().len()),
        ("stopped Transaction Managers", members_with(state, |row| row.stopped_tm.is_some())),
        ("secret rotations", state.trust.secret_rotations().len()),
        ("leaving members", members_with(state, |row| row.leaving.is_some())),
        ("API tokens", state.administrators.api_tokens().len()),
        ("login sessions", state.administrators.login_sessions().len()),
        ("login failures", state.administrators.login_failures().len()),
        ("second factors", state.administrators.second_factors().len()),
        ("requests", state.administrators.requests().len()),
        ("administrators' certificates", state.administrators.certificates().len()),
        ("delegations", state.administrators.delegations().len()),
        ("uploads", state.uploads.len()),
        ("partner sessions", state.partners.sessions().len()),
    ]
}

fn has_rows_of_version_20(state: &State) -> [bool; 6] {
    [
        state.transfers.monthly_figures(&name("b"), Month::containing(CREATED_MS)).received.files > 0,
        runs::pending_expiries(state) == 1,
        state.expectations.len() == 1,
        state.expectations.watches().len() == 1,
        state.routes.shared_routes().len() == 1,
        state.routes.versions().len() == 1,
    ]
}

fn has_rows_of_version_21(state: &State) -> [bool; 7] {
    [
        state.encryption.data_keys().len() == 2,
        state.contents.blob_of(BlobId(1001)) == BlobId(4001),
        state.encryption.erasure().number == 1,
        state.approvals.waiting() == 1,
        state.audit.key().is_some(),
        state.audit.signature().is_some(),
        state.key_usage(Some(2)).events == 1,
    ]
}

fn has_rows_of_version_22(state: &State) -> [bool; 4] {
    [
        members_with(state, |row| row.zone.is_some()) == 2,
        members_with(state, |row| row.reserve_report.is_some()) == 1,
        state.members.is_handed_over(),
        state.members.filling_members().count() == 1,
    ]
}

fn filled_completely() -> State {
    let mut state = filled_with_folders();
    crate::automation::fill(&mut state);
    crate::sites::fill(&mut state);
    crate::site_outages::fill(&mut state);
    crate::site_slots::fill(&mut state);
    crate::shared_routes::fill(&mut state);
    crate::work_areas::fill(&mut state);
    crate::deliveries::fill(&mut state);
    crate::as2_outbox::fill(&mut state);
    crate::expectations::fill(&mut state);
    crate::encryption::fill(&mut state);
    crate::event_encryption::fill(&mut state);
    crate::receivers::fill(&mut state);
    crate::partner_logins::fill(&mut state);
    crate::approvals::fill(&mut state);
    crate::audit_evidence::fill(&mut state);
    crate::as2_inbox::fill(&mut state);
    crate::guards::fill(&mut state);
    crate::gate::fill(&mut state);
    crate::file_archive::fill(&mut state);
    crate::grants::fill(&mut state);
    crate::reviews::fill(&mut state);
    crate::history::fill(&mut state);
    crate::migration::fill(&mut state);
    crate::outcomes::fill(&mut state);
    crate::sign_on::fill(&mut state);
    crate::backlog::fill(&mut state);
    crate::zones::fill(&mut state);
    crate::copies::fill(&mut state);
    crate::failovers::fill(&mut state);
    // The hand-over comes last, because it closes the site.
    crate::reserve::fill(&mut state);
    state
}

/// In the formats of release 0.9 or 0.10, a node writes the bytes that those releases write. No other old version is written.
fn check_rewriting(state: &State, sample: &[u8]) {
    let version = version_of(sample);
    let written = encoded(state);
    assert_eq!(
        version_of(&written),
        match version {
            ..=24 => 24,
            25..=32 => 32,
            _ => 43,
        }
    );
    assert!(version != version_of(&written) || written == sample, "version {version} is written in another form");
    assert_eq!(State::check_snapshot(&mut written.as_slice()).ok(), Some(state.digest()), "version {version}");
    let read = State::decode_snapshot(&mut written.as_slice()).unwrap();
    assert!(read.members.iter().eq(state.members.iter()), "version {version}");
    assert_eq!(read.members.failovers().count(), usize::from(version >= 40), "version {version}");
    assert_eq!(crate::sign_on::is_filled(&read), version >= 32, "version {version}");
}

/// Each new version needs its own sample; `UPDATE_GOLDEN=1` writes the missing one. Existing samples must never change.
#[test]
fn snapshots_since_version_9_load_into_a_complete_working_state() {
    let newest = encoded(&filled_completely());
    let current = version_of(&newest);
    if std::env::var_os("UPDATE_GOLDEN").is_some() && !sample_file(current).exists() {
        std::fs::write(sample_file(current), newest).unwrap();
    }
    for version in 9..=current {
        let sample = std::fs::read(sample_file(version))
            .unwrap_or_else(|error| panic!("no sample of version {version} ({error}): run with UPDATE_GOLDEN=1"));
        assert_eq!(version_of(&sample), version);
        let mut state = State::decode_snapshot(&mut sample.as_slice()).unwrap();
        state.check_invariants().unwrap();
        for (table, count) in rows(&state) {
            assert!(count > 0, "version {version}: no {table}");
        }
        assert_eq!(state.trust.acme_certificates().len(), usize::from(version >= 10), "version {version}");
        assert_eq!(state.files.locks().len(), usize::from(version >= 11), "version {version}");
        let of_ssh =
            [state.partners.ssh_keys().len(), state.partners.second_factors().len(), state.trust.ssh_host_keys().len()];
        let since_12 = usize::from(version >= 12);
        assert_eq!(of_ssh, [since_12, since_12 + usize::from(version >= 29), since_12], "version {version}");
        let carried: Vec<_> = state.contents.carried().values().map(|content| content.bytes.read().unwrap()).collect();
        assert_eq!(carried.concat(), if version >= 13 { &b"abc"[..] } else { b"" }, "version {version}");
        assert_eq!(state.integrations.contains(&name("corp")), version >= 14, "version {version}");
        let since_16 = [
            state.runs.files().len(),
            state.runs.counters().len(),
            state.routes.schedules().len(),
            state.files.quarantine().len(),
            state.tracking.feed_readers().len(),
            state.contents.objects().len(),
        ];
        assert_eq!(since_16, [usize::from(version >= 16); 6], "version {version}");
        assert_eq!(has_rows_of_version_20(&state), [version >= 20; 6], "version {version}");
        assert_eq!(has_rows_of_version_21(&state), [version >= 21; 7], "version {version}");
        assert_eq!(has_rows_of_version_22(&state), [version >= 22; 4], "version {version}");
        let deliveries = || state.queue.events().values().map(|event| state.runs.deliveries(event.id, event.next_step));
        let awaits_operator = deliveries().any(|one| one.state_of(0) == DeliveryState::AwaitsOperator);
        assert_eq!(
            [!state.integrations.site_slots().is_empty(), awaits_operator],
            [version >= 23; 2],
            "version {version}"
        );
        let of_as2 = [crate::as2_inbox::is_filled, crate::as2_outbox::is_filled].map(|is_filled| is_filled(&state));
        assert_eq!(of_as2, [version >= 24; 2], "version {version}");
        assert_eq!(crate::migration::is_filled(&state), [version >= 31; 5], "version {version}");
        let since_18 = [state.integrations.site_states().len(), state.runs.downloads().len()];
        assert_eq!(since_18, [usize::from(version >= 18); 2], "version {version}");
        assert_eq!(State::check_snapshot(&mut sample.as_slice()).ok(), Some(state.digest()), "version {version}");
        assert!(!state.was_read_with_repairs() && (state.has_backlog() || version < 17));
        let settings = state.settings_of(&name("b"));
        let said = (version >= 14).then_some(("Bob", 9));
        assert_eq!(settings.contact().zip(settings.expires_ms()), said, "version {version}");
        let since_15 = if version >= 15 { (Some(4), Some(5), &[Protocol::Https][..]) } else { (None, None, &[][..]) };
        assert_eq!((settings.sessions_max(), settings.bytes_per_second(), settings.code_protocols()), since_15);
        assert_eq!(state.entry(&name("b"), "ours").is_some(), version >= 15, "version {version}");
        check_rewriting(&state, &sample);
        let states: Vec<_> = state.queue.events().values().map(|event| event.state.name()).collect();
        assert_eq!(states[..5], ["dead", "leased", "ready", "ready", "blocked"], "version {version}");
        let added = [21, 29, 29, 34, 39].iter().filter(|since| version >= **since).count();
        assert_eq!(states.len(), 5 + added, "{version}");
        assert_eq!(&*state.queue.events().get(&EventId(4)).unwrap().data().unwrap().read().unwrap(), b"7");
        crate::reserve::reopen(&mut state);
        ended(&mut state, EventId(2), WorkEnd::Done);
        state.apply(&stored("b", "new", 60, 1)).unwrap();
        state.check_invariants().unwrap();
        assert_eq!(State::decode_snapshot(&mut encoded(&state).as_slice()).unwrap().digest(), state.digest());
    }
}

#[test]
fn rarely_written_rows_have_named_fields_and_reject_unknown_ones() {
    let sample = std::fs::read(sample_file(27)).unwrap();
    for field in ["zone", "stopped_tm", "reserve_report", "used_by", "recovery_codes", "rejected_logins", "runs_total"]
    {
        let key = format!("\"{field}\":");
        let at = sample.windows(key.len()).position(|bytes| bytes == key.as_bytes()).expect(field);
        let mut bytes = sample.clone();
        bytes[at + 1] = b'X';
        let Err(SnapshotError::Named(error)) = State::decode_snapshot(&mut bytes.as_slice()) else { panic!("{field}") };
        assert!(error.to_string().contains("unknown field `X"), "{field}: {error}");
    }
}

#[test]
fn an_unsupported_version_is_named_in_the_error() {
    for version in [0, 8, 99] {
        let mut bytes = encoded(&three_nodes());
        bytes[8] = version;
        let error = State::decode_snapshot(&mut bytes.as_slice()).err().unwrap();
        assert!(matches!(error, SnapshotError::Version(found) if found == u32::from(version)), "{error}");
    }
}

/// A snapshot that serves event data.
struct Written(Vec<u8>);

impl PayloadFile for Written {
    fn read(&self, offset: u64, buffer: &mut [u8]) -> std::io::Result<()> {
        buffer.copy_from_slice(&self.0[offset as usize..][..buffer.len()]);
        Ok(())
    }

    fn hold(&self, _: u32) {}

    fn release(&self, _: u32) {}
}

/// A reader that tracks how far it has been read.
struct Counted<'a>(&'a [u8], &'a Cell<usize>);

impl std::io::Read for Counted<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        let count = self.0.read(buffer)?;
        self.1.update(|before| before + count);
        Ok(count)
    }
}

#[test]
fn event_data_can_stay_in_the_snapshot() {
    let mut state = three_nodes();
    let event = |number| NewEvent { data: Payload::new(&[number; 50]), ..new_event("order.a") };
    let ids = published(&mut state, "a", 1, (0..9).map(event).collect());
    // This event has no route: only the journal holds it.
    state.apply(&publish("a", 1, vec![NewEvent { kind: KindName::parse("other").unwrap(), ..event(9) }])).unwrap();
    let mut bytes = Vec::new();
    state.encode_snapshot(&mut bytes).unwrap();

    let file: Arc<dyn PayloadFile> = Arc::new(Written(bytes.clone()));
    let position = Cell::new(0);
    let mut place = |data: &Payload, behind| data.move_to(&file, (position.get() - behind) as u64);
    let read = State::decode_snapshot_placing(&mut Counted(&bytes, &position), &mut place).unwrap();
    read.check_invariants().unwrap();
    assert_eq!(read.digest(), state.digest());
    assert_eq!((read.queue.events().len(), read.queue.journal().len()), (9, 10));
    for (number, entry) in read.queue.journal().iter().enumerate() {
        let event = ids.get(number).map(|id| read.queue.events().get(id).unwrap().data().unwrap());
        for data in event.into_iter().chain([&entry.data]) {
            assert!(!data.is_in_memory());
            assert_eq!(*data.read().unwrap(), [number as u8; 50]);
        }
    }
    let mut again = Vec::new();
    read.encode_snapshot(&mut again).unwrap();
    assert_eq!(again, bytes);
}

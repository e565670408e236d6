//! Commands in an older version's log must stay readable, so a sample of each is kept as bytes.
//!
//! A new variant adds a line (`UPDATE_GOLDEN=1` writes the missing ones). Existing lines must never change. If a command is
//! now read into other fields, `commands-v1-converted.txt` has the result.

use std::collections::BTreeMap;
use std::path::PathBuf;

use flotilla_model::*;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;

use crate::common::{CREATED_MS, account, admit, key, kind_route, name, new_event};
use crate::drawn::any_command;
use crate::people_of_accounts::{add_certificate, delegate};

/// No release has proposed these.
const WITHDRAWN: [&str; 4] = ["Audited", "DiscardEvent", "ResolveEvent", "RetryEvent"];
/// This one is read as a `PutKindRoute`, and written as such.
const ONLY_READ: &str = "PutRoute";

fn variant(command: &Command) -> String {
    command.name().to_owned()
}

/// The command's name and fields, formatted identically whether the fields are inline or in a struct of the same name.
fn text_of(command: &Command) -> String {
    // The samples are older than these fields.
    let added = [
        ", login: None",
        ", handles_files: None",
        ", client: None, file: None",
        ", passes_on: false",
        ", lists: {}",
        ", source_sha256: None",
        ", scim_holders: None",
        ", metadata_signers: None",
        ", host: None",
        ", confirmed_role: None, was_deactivated: false",
    ];
    let text = added.iter().fold(format!("{command:?}"), |text, field| text.replace(field, ""));
    let text = if command.name() == "MoveEntry" { text.replace(", expected: None", "") } else { text };
    let subject = text.split_once('(').filter(|_| !text.starts_with(command.name()));
    let text = subject.and_then(|(_, rest)| rest.strip_suffix(')')).unwrap_or(&text);
    let within = text.strip_prefix(&format!("{}(", variant(command))).and_then(|rest| rest.strip_suffix(')'));
    within.unwrap_or(text).to_owned()
}

fn samples_of_administration() -> Vec<Command> {
    vec![
        RemoveLogin { account: name("a"), name: name("erp@a") }.into(),
        admit(1, None),
        account("a"),
        Command::Members(CreateCluster {
            id: 7,
            name: "test".to_owned(),
            parameters: vec![("a".to_owned(), "1".to_owned())],
            now_ms: CREATED_MS,
        }),
        Command::Members(CreateJoinToken {
            secret_hash: Sha256([1; 32]),
            expires_ms: CREATED_MS,
            created_by: "admin".to_owned(),
            now_ms: CREATED_MS,
            host: None,
        }),
        Command::Administrators(PutAdministrator {
            handles_files: None,
            name: name("admin"),
            password: Some(Password::Hash("$argon2id$".to_owned())),
            role: Some(AdministratorRole::Administrator),
            accounts: None,
            groups: Vec::new(),
            must_change_password: true,
            now_ms: CREATED_MS,
        }),
        Command::Administrators(RemoveAdministrator { name: name("admin") }),
        Command::Once {
            key: Sha256([1; 32]),
            request: Sha256([2; 32]),
            answer: Sealed(vec![3, 4]),
            command: EncodedCommand::new(&account("a")),
        },
        Command::IfVersion {
            row: VersionedRow::Administrator(name("admin")),
            expected_version: 300,
            command: EncodedCommand::new(&RemoveAdministrator { name: name("admin") }.into()),
        },
        add_certificate(1, "admin"),
        Command::erase(CREATED_MS),
        Command::Administrators(RemoveAdministratorCertificate {
            administrator: name("admin"),
            fingerprint: Sha256([1; 32]),
        }),
        delegate("dora", &["a", "b"]),
    ]
}

pub(crate) fn samples() -> BTreeMap<String, Command> {
    let mut samples = samples_of_administration();
    samples.extend([
        Command::Queue(PublishEvents {
            account: name("a"),
            node: NodeId(2),
            events: vec![
                new_event("order.created"),
                NewEvent {
                    data: Payload::new(br#"{"order":7}"#),
                    ordering_key: key("k"),
                    idempotency_key: key("i"),
                    priority: Priority::new(9),
                    not_before_ms: Some(CREATED_MS),
                    expires_ms: Some(CREATED_MS + 1),
                    trace_id: Some(3),
                    ..new_event("order.paid")
                },
            ],
            now_ms: CREATED_MS,
        }),
        Command::Queue(ChangeEvents {
            events: vec![EventId(1), EventId(300)],
            action: EventAction::Retry { steps: Some(vec![Step::CHECKSUM]) },
            now_ms: CREATED_MS,
        }),
        kind_route("a", "order.*", Some("bulk")),
        Command::Trust(TrustAuthority {
            authority: Authority {
                fingerprint: "ca".to_owned(),
                certificate_pem: "PEM".to_owned(),
                node: Some(NodeId(1)),
                added_ms: CREATED_MS,
            },
        }),
    ]);
    samples.extend(crate::automation::samples());
    samples.extend(crate::account_import::samples());
    samples.extend(crate::batches::samples());
    samples.extend(crate::audit_evidence::samples());
    samples.extend(crate::approvals::samples());
    samples.extend(crate::as2_inbox::samples());
    samples.extend(crate::as2_outbox::samples());
    samples.extend(crate::rebalancing::samples());
    samples.extend(crate::failovers::samples());
    samples.push(Command::Members(RenameMember { node: NodeId(2), name: "x".to_owned() }));
    samples.extend(crate::sites::samples());
    samples.extend(crate::site_outages::samples());
    samples.extend(crate::site_slots::samples());
    samples.extend(crate::clock_correction::samples());
    samples.extend(crate::zones::samples());
    samples.extend(crate::reserve::samples().into_iter().chain(crate::late_files::samples()));
    samples.extend([crate::restored::from_copies(5), crate::restored::set_counter(7, true)]);
    samples.extend(crate::expectations::samples());
    samples.extend(crate::file_archive::samples());
    samples.extend(crate::guards::samples());
    samples.extend(crate::history::samples());
    samples.extend(crate::reviews::samples());
    samples.extend(crate::grants::samples());
    samples.extend(crate::links::samples());
    samples.extend(crate::migration::samples());
    samples.extend(crate::sign_on::samples());
    samples.extend(crate::shared_routes::samples());
    let mut runner = TestRunner::deterministic();
    samples.extend((0..2000).map(|_| any_command().new_tree(&mut runner).unwrap().current()));
    samples.into_iter().rev().map(|command| (variant(&command), command)).collect()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn unhex(text: &str) -> Vec<u8> {
    (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap()).collect()
}

fn keeps_command(command: &Command, bytes: &str) {
    assert_eq!(hex(&command.encode(Vec::new()).unwrap()), bytes, "{command:?} is written differently");
    assert_eq!(Command::decode(&unhex(bytes)).unwrap(), (command.clone(), &[][..]));
}

pub(crate) fn command_step(idempotent: bool, returns_files: bool) -> Step {
    Step::Command { program: "p".to_owned(), arguments: Vec::new(), timeout_ms: 5, idempotent, returns_files }
}

fn golden_file(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name)
}

fn keeps<T: serde::Serialize + serde::de::DeserializeOwned + PartialEq + std::fmt::Debug>(value: T, bytes: &str) {
    assert_eq!(hex(&postcard::to_vec(&value).unwrap()), bytes, "{value:?} is written otherwise");
    assert_eq!(postcard::from_bytes::<T>(&unhex(bytes)).unwrap(), value);
}

/// A step is encoded only as part of a command.
fn keeps_step(step: Step, bytes: &str) {
    let command = Command::put_file_route(name("a"), vec![step]);
    keeps_command(&command, &format!("1f01610d{}01{bytes}000000", hex(b"file.received")));
}

/// Covers the variants of nested values that the command samples do not contain.
#[test]
fn steps_and_work_ends_keep_their_encoding() {
    let url = "https://x/".to_owned();
    let key = Some(Sealed(vec![1, 2]));
    let plain = Webhook { url, key, timeout_ms: 9, idempotent: true, authorities_pem: None };
    keeps_step(Step::Webhook(plain.clone()), "020a68747470733a2f2f782f010201020901");
    let with_authorities = Webhook { authorities_pem: Some("PEM".to_owned()), ..plain };
    keeps_step(Step::Webhook(with_authorities), "050a68747470733a2f2f782f01020102090101000350454d");
    keeps_step(Step::Checksum { reads_file: true }, "07");
    keeps_step(Step::Publish { account: name("b"), folder: String::new(), replaces: true }, "0601620001");
    keeps_step(command_step(true, false), "030170000501");
    keeps_step(command_step(true, true), "0c01700005");
    keeps(StoredSetting::KeysOnly(true), "0c01");
    keeps(StoredSetting::RequiresKeyAndPassword(true), "1b01");
    keeps(StoredSetting::DisplayName("A".to_owned()), "1c0141");
    keeps(StoredSetting::ArchiveDays(Some(90)), "11015a");
    let folder = crate::declared_folders::declared("in", FolderDirection::Collect, &["*"]);
    keeps(StoredSetting::Folders(vec![folder]), "120102696e0102494e01012a");
    keeps(WorkEnd::Failed { reason: "no".to_owned(), retryable: true }, "01026e6f01");
    keeps(WorkEnd::Postponed { reason: "no".to_owned(), delay_ms: 300 }, "05026e6fac02");
    keeps(WorkEnd::Waiting { reason: "no".to_owned(), delay_ms: 300 }, "06026e6fac02");
    let action = EventAction::RetryWithCurrentRoute;
    keeps_command(&Command::Queue(ChangeEvents { events: Vec::new(), action, now_ms: 0 }), "1d000400");
    let paths = vec![FilePath::parse("p").unwrap()];
    keeps(RunChange::NameAtSite { site: "s".to_owned(), first: 2, paths }, "0c017302010170");
    let site = crate::common::name("s");
    let change = flotilla_model::SiteChange::GiveUp { outage: 2 };
    keeps(RunChange::AtSite { site, change }, "1301730102");
    keeps(flotilla_model::SiteNews::Outage(flotilla_model::OutageNews::Closed { number: 3 }), "050403");
    let originals = OriginalFate::Moved(vec![FilePath::parse("p").unwrap()]);
    let results = Some(Vec::new());
    keeps(RunChange::Conclude(Conclusion { originals, results, keep_ms: Some(300) }), "0d02010170010001ac02");
    let states = [DeliveryState::NotDelivered, DeliveryState::InDoubt, DeliveryState::AwaitsOperator];
    let files = (5..).zip(states).chain([(8, DeliveryState::Delivered)]).collect();
    keeps(RunChange::Deliveries { files }, "0f040500060107020803");
    let change = Box::new(As2Change::Awaiting(As2Wait { until_ms: 300, reason: "no".to_owned() }));
    keeps(RunChange::As2 { id: As2DispatchId(7), change }, "100702ac02026e6f");
    keeps(RunChange::Progress { done: 2, is_in_doubt: true }, "050201");
    keeps(RunChange::Legacy(LegacyRunChange::NotDelivered), "06");
    keeps(RunChange::BeginUploads { generation: 300 }, "11ac02");
    keeps(RunChange::NoteUpload { position: 2, generation: 3, is_begun: true }, "1f020301");
    keeps_step(Step::Action { kind: ActionKind::Answer, settings: "{}".to_owned() }, "081b027b7d");
    let person =
        flotilla_model::outcomes::NotifiedPerson { server: "a".to_owned(), address: "b".to_owned(), is_partner: true };
    keeps(RunChange::NoteMail { about: EventId(2), person }, "1e020161016201");
    keeps(RunChange::NoteSideFiles { site: "a".to_owned(), files: Vec::new() }, "20016100");
    keeps(RunChange::NoteSources { results: vec![(BlobId(2), 3)] }, "21010203");
    keeps(RunChange::StartDeliveries, "18");
    keeps(RunChange::ResumeFetch { left_out: Vec::new() }, "1c00");
    let zero = Sha256([0; 32]);
    keeps(RunChange::MarkAtSite { source: zero, name: zero, value: zero }, &format!("1d{}", "00".repeat(96)));
    keeps(RunChange::NoteFault { fault: flotilla_model::FileFault::NotOpenPgp }, "1200");
    keeps(RunChange::NoteFault { fault: flotilla_model::FileFault::IncompleteSet }, "1210");
    keeps([OriginalFate::Kept, OriginalFate::Deleted], "0001");
    keeps_step(Step::Action { kind: ActionKind::Afterwards, settings: "{}".to_owned() }, "0811027b7d");
    keeps_step(Step::Action { kind: ActionKind::As2Receipt, settings: "{}".to_owned() }, "0812027b7d");
    keeps(UnroutedFiles::ALL.map(|fate| StoredSetting::UnroutedFiles(Some(fate))), "100100100101100102");
    keeps(Protocol::As2, "06");
    keeps(Protocol::Publish, "07");
    keeps((Protocol::Link, PutCondition::Requested(flotilla_model::GrantId(7))), "080a07");
    keeps_step(Step::Action { kind: ActionKind::Publish, settings: "{}".to_owned() }, "0816027b7d");
    let path = FilePath::parse("p").unwrap();
    let files =
        vec![flotilla_model::PublishedFile { position: 2, account: name("b"), incarnation: 300, path, replaces: true }];
    keeps(RunChange::Publish { files, starts_route: true }, "1701020162ac0201700101");
    keeps(RunChange::Legacy(LegacyRunChange::DownloadingOne { path: Some("p".to_owned()) }), "0b010170");
    keeps(RunChange::Downloading { files: vec![("p".to_owned(), Some(BlobId(2)))] }, "0e0101700102");
    keeps_step(Step::Scan { scanner: name("a") }, "0a0161");
    keeps_step(Step::Action { kind: ActionKind::Notify, settings: "{}".to_owned() }, "080f027b7d");
    keeps_step(Step::Action { kind: ActionKind::Convert, settings: "{}".to_owned() }, "0810027b7d");
    keeps(
        RunChange::SeenAtSite { source: Sha256([0; 32]), files: Vec::new(), fate: RemoteFate::Deleted },
        &format!("0a{}02", "00".repeat(33)),
    );
}

#[test]
fn values_guards_and_holds_keep_their_encoding() {
    let values = flotilla_model::NamedValues::from([("a".to_owned(), "b".to_owned())]);
    let values = flotilla_model::RunValues::new(values.clone(), vec![(flotilla_model::BlobId(7), values)]);
    keeps([RunChange::SetValues(values), RunChange::SkipSteps], "1401016101620107010161016215");
    keeps([flotilla_model::FileFault::UnexpectedName, flotilla_model::FileFault::UnexpectedContents], "1112");
    keeps_step(Step::Action { kind: ActionKind::Read, settings: "{}".to_owned() }, "0813027b7d");
    keeps(RunChange::Guard(Box::new(crate::guards::numbered(7))), "190080b8992900000000000000010001000107");
    keeps(RunChange::AskGate { now_ms: 300 }, "1aac02");
    keeps_step(Step::Action { kind: ActionKind::Guard, settings: "{}".to_owned() }, "0817027b7d");
    keeps(
        RunChange::Hold(HoldRequest { reason: "no".to_owned(), earlier: Some(TransferId(7)), repeats_step: false }),
        "16026e6f010700",
    );
    keeps_step(Step::Action { kind: ActionKind::Reconcile, settings: "{}".to_owned() }, "081a027b7d");
    keeps_step(Step::Action { kind: ActionKind::Hold, settings: "{}".to_owned() }, "0814027b7d");
    keeps_step(Step::Action { kind: ActionKind::Fail, settings: "{}".to_owned() }, "0815027b7d");
    keeps(
        (EventState::Held { since_ms: 300 }, TransferState::Held, TransferChange::Held, FileFault::Refused),
        "06ac02050c13",
    );
}

#[test]
fn removals_erasures_and_refusals_of_links_keep_their_encoding() {
    let files = ArchiveSelection::WithDeliveries { account: name("a"), site: Some("s".to_owned()), before_ms: 300 };
    keeps(files, "020161010173ac02");
    let stages = [ErasureStage::JudgedNames(1), ErasureStage::ImportedNames(2)];
    keeps(stages, "05010602");
    assert_eq!(serde_json::to_string(&stages).unwrap(), r#"[{"judged_names":1},{"imported_names":2}]"#);
    let path = FilePath::parse("p").unwrap();
    keeps([links::LinkRefusal::NotAllowedByOwner { path }, links::LinkRefusal::AwaitsCheck], "13017014");
}

#[test]
fn the_values_of_a_migration_keep_their_encoding() {
    keeps((Protocol::Admin, Protocol::PassOn, PutCondition::Imported), "090a0b");
    let answers = [
        migration::OldServerAnswer::Refused,
        migration::OldServerAnswer::Unclear,
        migration::OldServerAnswer::NotAsked,
    ];
    keeps(answers.map(|answer| answer(String::new())), "010002000300");
    keeps(Flow::ALL, "0001");
    let offers: Vec<_> = SshAlgorithm::ALL.iter().map(|one| one.name).collect();
    assert_eq!(
        [offers[0], offers[8], offers[15], offers[27]],
        ["mlkem768x25519-sha256", "ssh-ed25519", "aes128-gcm@openssh.com", "hmac-sha1"]
    );
}

#[test]
fn version_1_commands_stay_readable() {
    let file = golden_file("commands-v1.txt");
    let converted = std::fs::read_to_string(golden_file("commands-v1-converted.txt")).unwrap();
    let converted: BTreeMap<&str, &str> = converted.lines().map(|line| line.split_once(' ').unwrap()).collect();
    let text = std::fs::read_to_string(&file).unwrap_or_default();
    let mut kept: BTreeMap<String, (String, String)> = text
        .lines()
        .map(|line| {
            let mut parts = line.splitn(3, ' ');
            let mut next = || parts.next().unwrap().to_owned();
            (next(), (next(), next()))
        })
        .collect();
    for (variant, (bytes, shown)) in &kept {
        let decoded = Command::decode(&unhex(bytes)).map(|(command, _)| command);
        if WITHDRAWN.contains(&variant.as_str()) {
            assert!(decoded.is_err(), "{variant} is withdrawn");
            continue;
        }
        let command = decoded.unwrap_or_else(|e| panic!("{variant}: {e}"));
        let shown = converted.get(variant.as_str()).copied().unwrap_or(shown);
        assert_eq!(text_of(&command), shown, "{variant} is read as something else");
        if variant != ONLY_READ {
            assert_eq!(&hex(&command.encode(Vec::new()).unwrap()), bytes, "{variant} is written otherwise");
        }
    }
    let missing: Vec<_> = samples().into_iter().filter(|(variant, _)| !kept.contains_key(variant)).collect();
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        for (variant, command) in &missing {
            kept.insert(variant.clone(), (hex(&command.encode(Vec::new()).unwrap()), text_of(command)));
        }
        let lines: Vec<_> =
            kept.iter().map(|(variant, (bytes, shown))| format!("{variant} {bytes} {shown}\n")).collect();
        std::fs::write(&file, lines.concat()).unwrap();
    } else {
        assert!(missing.is_empty(), "no golden sample of {missing:?}: run the test with UPDATE_GOLDEN=1");
    }
    assert!(kept.len() >= 90, "{} samples are fewer than there are commands", kept.len());
}

#[test]
fn decisions_about_failures_keep_their_encoding() {
    keeps(EventAction::RetryFailure { attempt: 2 }, "0802");
    keeps(EventAction::DiscardFailure { attempt: 2 }, "0902");
}

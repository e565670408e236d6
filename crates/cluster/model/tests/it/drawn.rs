//! Random commands that use only a few members, names and ids, so that they interact.

use flotilla_model::*;
use proptest::prelude::*;

use crate::activity::downloaded;
use crate::common::*;
use crate::folders;
use crate::people_of_accounts::{add_certificate, delegate};

fn any_account() -> impl Strategy<Value = &'static str> {
    prop::sample::select(vec!["a", "b", "c"])
}

fn any_path() -> impl Strategy<Value = &'static str> {
    prop::sample::select(vec!["x", "x/y", "x/z", "y", "in/x", "in/y", "in", "s", "s/y"])
}

fn any_end() -> impl Strategy<Value = WorkEnd> {
    prop_oneof![
        3 => Just(WorkEnd::Done),
        2 => any::<bool>().prop_map(|retryable| WorkEnd::Failed { reason: "no".to_owned(), retryable }),
        1 => (0u32..3).prop_map(|step| WorkEnd::OutcomeUnknown { step, reason: "cut".to_owned() }),
        1 => Just(WorkEnd::Returned),
        1 => Just(WorkEnd::FailedInternally { reason: "disk".to_owned() }),
        1 => (0u64..100_000).prop_map(|delay_ms| WorkEnd::Postponed { reason: "later".to_owned(), delay_ms }),
    ]
}

fn any_result(now_ms: u64) -> impl Strategy<Value = WorkResult> {
    (1u64..12, 1u32..6, any_end(), 0u32..3).prop_map(move |(event, attempt, end, steps)| WorkResult {
        event: EventId(event),
        attempt,
        worker: WorkerId(1),
        steps: (0..steps)
            .map(|step| StepReport {
                step,
                kind: "checksum".to_owned(),
                attempt,
                node: NodeId(1),
                worker: WorkerId(1),
                started_ms: now_ms,
                duration_us: 5,
                result: if step == 2 {
                    StepResult::Failed { message: "no".to_owned() }
                } else {
                    StepResult::Succeeded { detail: String::new() }
                },
            })
            .collect(),
        end,
    })
}

fn any_new_event() -> impl Strategy<Value = NewEvent> {
    let key = || prop::option::weighted(0.4, prop::sample::select(vec!["k", "l"]));
    let time = || prop::option::weighted(0.2, CREATED_MS..CREATED_MS + 1_000_000);
    let kind = prop::sample::select(vec!["order.a", "order.b", "x"]);
    (kind, key(), key(), prop::option::of(0u8..10), time(), time(), 0usize..3).prop_map(
        |(kind, ordering, idempotency, priority, not_before_ms, expires_ms, length)| NewEvent {
            data: Payload::new(&b"{ }"[..length]),
            ordering_key: ordering.map(|text| EventKey::parse(text).unwrap()),
            idempotency_key: idempotency.map(|text| EventKey::parse(text).unwrap()),
            priority: priority.and_then(Priority::new),
            not_before_ms,
            expires_ms,
            ..new_event(kind)
        },
    )
}

fn any_action() -> impl Strategy<Value = EventAction> {
    prop::sample::select(vec![
        EventAction::Retry { steps: None },
        EventAction::Retry { steps: Some(vec![Step::CHECKSUM]) },
        EventAction::Discard,
        EventAction::Cancel,
        EventAction::Resolve(ResolveAnswer::Happened),
        EventAction::Resolve(ResolveAnswer::DoItAgain),
    ])
}

/// Access control commands.
fn any_command_of_access() -> impl Strategy<Value = Command> {
    use AdministratorRole::{Administrator, Auditor, Operator};
    let role = || prop::sample::select(vec![Administrator, Operator, Auditor]);
    let who = || prop::sample::select(vec!["ada", "bob"]);
    prop_oneof![
        3 => (who(), role()).prop_map(|(who, role)| administrator(who, role)),
        1 => (who(), any_account()).prop_map(|(who, account)| delegate(who, &[account])),
        1 => (0u8..3, who()).prop_map(|(number, who)| add_certificate(number, who)),
        1 => (0u8..3, who()).prop_map(|(number, who)| Command::Administrators(RemoveAdministratorCertificate {
            administrator: name(who),
            fingerprint: Sha256([number; 32]),
        })),
        1 => who().prop_map(|who| Command::Administrators(RemoveAdministrator { name: name(who) })),
        1 => (who(), any::<bool>()).prop_map(|(who, is_enabled)| Command::Administrators(SetAdministratorEnabled {
            name: name(who), is_enabled, now_ms: CREATED_MS,
        })),
        1 => (0u8..4, 0u8..2, who(), role()).prop_map(|(key, request, who, role)| Command::Once {
            key: Sha256([key; 32]),
            request: Sha256([request; 32]),
            answer: Sealed(vec![request]),
            command: EncodedCommand::new(&administrator(who, role)),
        }),
        1 => (who(), 0u64..9).prop_map(|(who, expected_version)| Command::IfVersion {
            row: VersionedRow::Administrator(name(who)),
            expected_version,
            command: EncodedCommand::new(&RemoveAdministrator { name: name(who) }.into()),
        }),
        3 => (1u8..5, who(), role(), prop::option::of(CREATED_MS..CREATED_MS + 1_000_000))
            .prop_map(|(number, who, role, end)| api_token(number, who, role, end)),
        3 => (1u8..9, who(), 0u64..4).prop_map(|(number, who, step)| open_session(number, who, u64::from(number), Some(step))),
        1 => (1u8..9).prop_map(|number| Command::Administrators(EndLoginSession { id: LoginSessionId(number.into()) })),
        2 => (who(), 1u32..6).prop_map(|(who, count)| failed_logins(who, count)),
        1 => who().prop_map(|who| Command::Administrators(UnlockAdministrator { name: name(who) })),
        1 => who().prop_map(enrol),
        1 => (who(), 0u64..4).prop_map(|(who, step)| confirm(who, step)),
        1 => who().prop_map(|who| Command::Administrators(RemoveSecondFactor { name: name(who) })),
        1 => who().prop_map(|who| Command::Administrators(SealSecondFactor {
            name: name(who), former: Sealed(vec![1]), secret: Sealed(vec![1]),
        })),
        1 => (1u8..5).prop_map(|number| Command::Administrators(RevokeApiToken { name: name(&format!("token{number}")) })),
    ]
}

fn any_change_of_acme() -> impl Strategy<Value = AcmeChange> {
    let version = || 0u64..6;
    prop_oneof![
        3 => any::<bool>().prop_map(|is_bound| AcmeChange::Configure(crate::acme::settings(is_bound))),
        1 => Just(AcmeChange::Renew),
        1 => Just(AcmeChange::Forget),
        1 => version().prop_map(|version| AcmeChange::Account { version, account: Sealed(vec![2]) }),
        1 => version().prop_map(|version| AcmeChange::Answers { version, answers: vec![crate::acme::answer()] }),
        1 => version().prop_map(|version| AcmeChange::Issued { version, issue: Box::new(crate::acme::issue()) }),
        1 => version().prop_map(|version| AcmeChange::Failed { version, reason: "no".to_owned(), next_ms: 9 }),
        1 => Just(AcmeChange::Seal { former: Sealed(vec![2]), secret: Sealed(vec![3]) }),
    ]
}

/// Commands for trust, secrets and the Transaction Manager, and records of operations on a single node.
fn any_command_of_the_set_up() -> impl Strategy<Value = Command> {
    let node = || (1u64..5).prop_map(NodeId);
    let ca = || prop::sample::select(vec!["ca1", "ca2", "ca9"]);
    let time = || CREATED_MS..CREATED_MS + 1_000_000;
    let secret = || prop::sample::select(vec!["s1", "s2"]);
    prop_oneof![
        (node(), 1u64..5, ca(), 0usize..3, time()).prop_map(|(node, session, ca, count, now_ms)| {
            let certificates = ["x", "y"].iter().take(count).map(|alias| certificate(alias, ca, now_ms)).collect();
            Command::Trust(ReportCertificates { node, session: SessionId(session), certificates, now_ms })
        }),
        (0u8..3, time()).prop_map(|(serial, now_ms)| Command::Trust(RevokeCertificate {
            serial: serial.to_string(),
            subject: "CN=node".to_owned(),
            reason: "lost".to_owned(),
            not_after_ms: now_ms,
            now_ms,
        })),
        (node(), ca()).prop_map(|(node, ca)| Command::Trust(ReplaceAuthority {
            node,
            authority: authority(ca),
            now_ms: CREATED_MS
        })),
        (ca(), any::<bool>())
            .prop_map(|(ca, force)| Command::Trust(DistrustAuthority { fingerprint: ca.to_owned(), force })),
        ca().prop_map(|ca| Command::Trust(TrustAuthority { authority: authority(ca) })),
        (prop::option::of(node()), any::<bool>()).prop_map(|(node, is_stopped)| {
            Command::Members(SetTransactionManager { node, is_stopped, now_ms: CREATED_MS })
        }),
        (node(), any::<bool>()).prop_map(|(node, is_leaving)| {
            Command::Members(SetMemberLeaving { node, is_leaving, now_ms: CREATED_MS })
        }),
        secret().prop_map(|secret| Command::Trust(RotateSecret {
            fingerprint: secret.to_owned(),
            previous: "s0".to_owned(),
            sealed: Sealed(vec![1]),
            now_ms: CREATED_MS,
        })),
        (node(), secret())
            .prop_map(|(node, secret)| Command::Trust(SecretAdopted { node, fingerprint: secret.to_owned() })),
        (secret(), any::<bool>()).prop_map(|(secret, force)| {
            Command::Trust(FinishRotation { fingerprint: secret.to_owned(), force, now_ms: CREATED_MS })
        }),
        (prop::option::of(node()), 0u64..3).prop_map(|(node, value)| Command::Parameters(SetParameters {
            changes: ParameterChanges::Import(
                ["Audit.maxRecords", "b"]
                    .map(|name| ParameterChange {
                        name: name.to_owned(),
                        node,
                        value: (value > 0).then(|| value.to_string()),
                        expected_version: None,
                    })
                    .into()
            ),
            changed_by: "ada".to_owned(),
            now_ms: CREATED_MS
        })),
        (any_change_of_acme(), time()).prop_map(|(change, now_ms)| Command::Trust(ChangeAcmeCertificate {
            alias: "site".to_owned(),
            change,
            now_ms,
        })),
        Just(Command::Audit(RecordOperation {
            operation: "certificate.import".to_owned(),
            subject: "x".to_owned(),
            before: None,
            after: Some("y".to_owned()),
        })),
    ]
}

/// Folder commands, and the command that finishes the upgrade that enables them.
fn any_command_of_folders() -> impl Strategy<Value = Command> {
    let time = || CREATED_MS..CREATED_MS + 1_000_000;
    let replaces = || prop::sample::select(vec![Replaces::Nothing, Replaces::File, Replaces::FileOrFolder]);
    let token = || (1u128..4).prop_map(LockToken);
    prop_oneof![
        2 => Just(folders::begin()),
        3 => (any_account(), any_path(), time()).prop_map(|(a, p, now_ms)| Command::Files(MakeFolder { account: name(a), path: path(p), now_ms })),
        2 => (any_account(), any_path(), any::<bool>(), time()).prop_map(|(a, p, with_contents, now_ms)| {
            Command::Files(RemoveFolder { account: name(a), path: path(p), with_contents, now_ms })
        }),
        4 => (any_account(), any_path(), any_path(), replaces(), time()).prop_map(|(a, from, to, replaces, now_ms)| {
            Command::Files(MoveEntry(MoveEntry { account: name(a), from: path(from), to: path(to), replaces, now_ms, expected: None, source_sha256: None }))
        }),
        4 => (any_account(), any_path(), any_path(), replaces(), any::<bool>(), time()).prop_map(
            |(a, from, to, replaces, is_shallow, now_ms)| Command::Files(CopyEntry(CopyEntry {
                account: name(a), from: path(from), to: path(to), replaces, is_shallow, now_ms,
                source_sha256: None,
            }))
        ),
        3 => (any_account(), prop::sample::select(vec!["x", "x.tmp", "in/x.part"]), 60u128..90).prop_map(|(a, p, blob)| {
            folders::sent(a, p, blob, blob as u64 % 2 * 10)
        }),
        3 => (any_path(), 90u128..110, 0usize..4, 1u64..4).prop_map(|(p, blob, length, node)| {
            crate::carried::small(p, blob, &b"abc"[..length], &[node, node % 3 + 1])
        }),
        1 => any_account().prop_map(crate::integrations::put),
        1 => any_account().prop_map(|of| Command::Integrations(RemoveIntegration { name: name(of), expected_version: None })),
        1 => any_account().prop_map(|of| Command::Integrations(SealIntegration {
            name: name(of), former: Sealed(vec![1]), secret: Sealed(vec![2]),
        })),
        1 => (any_account(), any::<bool>(), time()).prop_map(|(of, was_right, now_ms)| Command::Partners(DirectoryAnswered {
            name: name(of), was_right, now_ms,
        })),
        7 => any_command_of_groups(),
        8 => crate::encryption::any_command_of_encryption(),
        3 => (1u64..5, 90u128..110).prop_map(|(node, first)| Command::Contents(ContentsWritten {
            node: NodeId(node), contents: (first..first + 5).map(BlobId).collect(),
        })),
        1 => (any_account(), any_path(), prop::option::of(Just("1".to_owned())), time()).prop_map(|(a, p, value, now_ms)| {
            let properties = vec![("{x}y".to_owned(), value)];
            Command::Files(ChangeProperties(ChangeProperties { account: name(a), path: p.to_owned(), client_modified_ms: Some(5), properties, now_ms }))
        }),
        2 => (any_account(), any_path(), token(), any::<bool>(), time()).prop_map(|(a, p, token, is_deep, now_ms)| {
            let path = p.to_owned();
            let owner = "me".to_owned();
            let lock = Lock { path, is_deep, is_shared: false, owner, expires_ms: now_ms + 1000 };
            Command::Files(LockEntry { account: name(a), token, lock, now_ms })
        }),
        1 => (any_account(), token(), time()).prop_map(|(a, token, now_ms)| Command::Files(Unlock { account: name(a), token, now_ms })),
    ]
}

/// Commands for account and group settings.
fn any_command_of_groups() -> impl Strategy<Value = Command> {
    prop_oneof![
        1 => (any_account(), any_account(), any::<bool>()).prop_map(|(a, group, is_in)| {
            let groups = is_in.then(|| name(group)).into_iter().collect();
            crate::account_settings::with(a, vec![StoredSetting::Groups(groups)])
        }),
        1 => any_account().prop_map(|group| crate::account_settings::group(group, vec![StoredSetting::ExpiresMs(Some(9))])),
        2 => (any_account(), any_account(), any_path(), any_path()).prop_map(|(group, owner, folder, other)| {
            let shared = |called, folder| crate::shared_folders::shared(called, owner, folder);
            let folders = vec![shared("x", folder), shared("s", other)];
            crate::account_settings::group(group, vec![StoredSetting::SharedFolders(folders)])
        }),
        1 => any_account().prop_map(|group| Command::Partners(RemovePartnerGroup { name: name(group), expected_version: None })),
        2 => (any_account(), any_path(), 0usize..9).prop_map(|(a, p, kinds)| {
            let rights = vec![FolderRights { folder: p.to_owned(), rights: vec![Right::Read] }];
            let settings = [
                StoredSetting::Contact("Ann".to_owned()),
                StoredSetting::Notes(String::new()),
                StoredSetting::ExpiresMs(Some(5)),
                StoredSetting::Networks(vec!["10.0.0.0/8".to_owned()]),
                StoredSetting::Protocols(vec![Protocol::Sftp]),
                StoredSetting::Rights(rights),
                StoredSetting::SessionsMax(Some(3)),
                StoredSetting::BytesPerSecond(Some(9)),
                StoredSetting::CodeProtocols(vec![Protocol::Https]),
            ];
            crate::account_settings::with(a, settings[kinds..].to_vec())
        }),
    ]
}

/// Commands for multipart uploads and partner logins.
fn any_command_of_partners() -> impl Strategy<Value = Command> {
    let id = || 1u8..4;
    prop_oneof![
        4 => (any_account(), id(), any_path(), 0u64..4).prop_map(|(a, id, p, length)| open_upload(a, id, p, length * 10)),
        8 => (any_account(), id(), 0u64..4, 40u128..60, 1u64..4).prop_map(|(a, id, offset, blob, node)| {
            append(a, id, offset * 10, blob, 10, node)
        }),
        6 => (any_account(), id(), any_path(), 0u64..4, 40u128..60).prop_map(|(a, id, p, length, blob)| {
            finish_upload(a, id, p, length * 10, blob)
        }),
        2 => (any_account(), id()).prop_map(|(a, id)| {
            let mut open = open_upload(a, id, "piece", 10);
            if let Command::Uploads(OpenUpload(OpenUpload { condition, .. })) = &mut open {
                *condition = PutCondition::Never;
            }
            open
        }),
        2 => (any_account(), id(), id(), id(), any_path()).prop_map(|(a, whole, first, second, p)| Command::Uploads(JoinUploads(JoinUploads {
            account: name(a), id: UploadId(whole.into()), path: path(p),
            pieces: vec![UploadId(first.into()), UploadId(second.into())], sha256: None, condition: PutCondition::Any,
            expires_ms: CREATED_MS + 500_000, now_ms: CREATED_MS,
        }))),
        1 => (any_account(), id(), any_path()).prop_map(|(a, id, p)| open_upload(a, id, p, LENGTH_UNKNOWN)),
        1 => (any_account(), id(), 0u64..4).prop_map(|(a, id, length)| Command::Uploads(SetUploadLength {
            account: name(a), id: UploadId(id.into()), length: length * 10,
        })),
        3 => (any_account(), any_path(), 1u128..40, 0u64..1_000_000).prop_map(|(a, p, blob, after_ms)| {
            let at_ms = CREATED_MS + after_ms;
            Command::Tracking(RecordActivity { rows: vec![downloaded(a, p, blob, at_ms)], now_ms: at_ms })
        }),
        1 => (any_account(), id()).prop_map(|(a, id)| Command::Uploads(CancelUpload { account: name(a), id: UploadId(id.into()) })),
        2 => (any_account(), any_ssh_access()).prop_map(|(a, change)| crate::ssh::change(a, change)),
        1 => any_host_keys().prop_map(|change| Command::Trust(ChangeSshHostKeys { change, now_ms: CREATED_MS })),
        3 => (any_account(), 1u8..9, 1u64..6).prop_map(|(a, number, version)| partner_session(a, number, version)),
        1 => (1u8..9).prop_map(|number| Command::Partners(EndPartnerSession { id: LoginSessionId(number.into()) })),
        1 => (any_account(), any::<bool>()).prop_map(|(a, enabled)| Command::Partners(PutAccount(PutAccount {password: Some(Password::Hash("$argon2id$new".to_owned())), enabled: Some(enabled), ..PutAccount::new(name(a), CREATED_MS)}))),
    ]
}

fn any_ssh_access() -> impl Strategy<Value = SshAccessChange> {
    let fingerprint = || prop::sample::select(vec!["one", "two"]);
    let secret = || (1u8..3).prop_map(|secret| Sealed(vec![secret]));
    prop_oneof![
        2 => fingerprint().prop_map(|fingerprint| SshAccessChange::PutKey(crate::ssh::key(fingerprint, "x"))),
        1 => fingerprint().prop_map(|fingerprint| SshAccessChange::RemoveKey { fingerprint: fingerprint.to_owned() }),
        1 => secret().prop_map(|secret| SshAccessChange::EnrolFactor { secret }),
        1 => (secret(), 1u64..9).prop_map(|(secret, step)| SshAccessChange::SpendCode { secret, step }),
        1 => (secret(), secret()).prop_map(|(former, secret)| SshAccessChange::SealFactor { former, secret }),
        1 => Just(SshAccessChange::RemoveFactor),
    ]
}

fn any_host_keys() -> impl Strategy<Value = SshHostKeyChange> {
    let key = || (prop::sample::select(vec!["ssh-ed25519", "ssh-rsa"]), 1u8..3);
    prop_oneof![
        key().prop_map(|(algorithm, private)| SshHostKeyChange::Begin(vec![crate::ssh::host_key(algorithm, private)])),
        key().prop_map(|(algorithm, private)| SshHostKeyChange::Put(crate::ssh::host_key(algorithm, private))),
        key().prop_map(|(algorithm, _)| SshHostKeyChange::Remove { algorithm: algorithm.to_owned() }),
        (1u8..3, 1u8..3).prop_map(|(former, secret)| SshHostKeyChange::Seal {
            former: Sealed(vec![former]),
            secret: Sealed(vec![secret]),
        }),
    ]
}

/// Any command, using only a few members, names and ids.
pub(crate) fn any_command() -> impl Strategy<Value = Command> {
    prop_oneof![
        8 => any_command_of_work(),
        2 => any_command_of_the_set_up(),
        2 => any_command_of_access(),
        4 => any_command_of_partners(),
        5 => any_command_of_folders(),
        2 => prop_oneof![any_command_of_work(), any_command_of_the_set_up(), any_command_of_access()]
            .prop_map(|command| attributed("password", &command)),
    ]
}

/// Commands in the formats of the first release, the commands that raise them, and any further commands.
pub(crate) fn any_history() -> impl Strategy<Value = Vec<Command>> {
    let old = prop_oneof![4 => any_command_of_work(), 1 => any_command_of_the_set_up(), 1 => any_command_of_access()];
    (prop::collection::vec(old, 0..40), prop::collection::vec(any_command(), 1..100)).prop_map(|(old, new)| {
        let mut state = three_nodes();
        old.iter().for_each(|command| drop(state.apply(command)));
        [old, state.raising_commands(state.clock_ms()), new].concat()
    })
}

const QUEUE_LIMITS: [&str; 8] = [
    "EventQueue.maxEvents",
    "EventQueue.maxBytes",
    "EventQueue.maxHistory",
    "EventQueue.maxDeduplicationKeys",
    "EventQueue.deduplicationWindow",
    "EventQueue.poisonLimit",
    "TransferLog.maxRecords",
    "EventQueue.maxRetryCount",
];

fn any_command_of_work() -> impl Strategy<Value = Command> {
    let node = || (1u64..5).prop_map(NodeId);
    let session = || (1u64..5).prop_map(SessionId);
    let time = || CREATED_MS..CREATED_MS + 1_000_000;
    let event = || (1u64..12).prop_map(EventId);
    prop_oneof![
            2 => time().prop_map(|now_ms| Command::Tick { now_ms }),
            12 => (any_account(), any_path(), 1u128..40, 1u64..4).prop_map(|(a, p, blob, node)| stored(a, p, blob, node)),
            2 => (any_account(), any_path(), 1u128..40, 0u64..2).prop_map(|(a, p, blob, after_ms)| {
                stored_for(a, p, blob, CREATED_MS + after_ms)
            }),
            2 => (any_account(), any_path()).prop_map(|(a, p)| Command::Files(RemoveFile { account: name(a), path: path(p), expected: None })),
            2 => (any_account(), any_path(), any_path(), any::<bool>(), time()).prop_map(|(a, from, to, overwrite, now_ms)| {
                Command::Files(MoveFile { account: name(a), from: path(from), to: path(to), overwrite, now_ms })
            }),
            8 => (node(), session(), 0u32..4, time()).prop_map(|(node, session, count, now_ms)| {
                Command::Queue(Claim { node, session, count, steal_after_ms: 50, now_ms })
            }),
            8 => (node(), session(), prop::collection::vec(any_result(CREATED_MS), 0..3), time()).prop_map(
                |(node, session, results, now_ms)| Command::Queue(Complete { node, session, results, now_ms })
            ),
            3 => (event(), 1u32..4, node(), session(), 0u32..3, time()).prop_map(|(event, attempt, node, session, step, now_ms)| {
                Command::Queue(BeginStep { event, attempt, node, session, step, now_ms })
            }),
            3 => (event(), 1u32..4, node(), session(), any_path(), time()).prop_map(
                |(event, attempt, node, session, target, now_ms)| Command::Runs(PublishFile(PublishFile {
                    event, attempt, node, session, target_account: name("b"), target_path: path(target), now_ms,
                }))
            ),
            1 => (node(), session(), event(), 1u32..4, time()).prop_map(|(node, session, event, attempt, now_ms)| {
                Command::Queue(RenewLeases { node, session, leases: vec![(event, attempt)], now_ms })
            }),
            2 => (node(), session(), time()).prop_map(|(node, session, now_ms)| {
                Command::Members(NodeLost { node, session, reason: "test".to_owned(), now_ms })
            }),
            2 => (1u64..5, 1u64..5).prop_map(|(node, session)| started(node, session)),
            1 => (node(), time()).prop_map(|(node, now_ms)| Command::Members(RemoveMember { node, now_ms })),
            1 => (node(), 0u32..4).prop_map(|(node, position)| Command::Members(MoveMember { node, position })),
            2 => (1u64..8, node(), time()).prop_map(|(transfer, node, now_ms)| {
                Command::Queue(ResubmitTransfer { transfer: TransferId(transfer), archived: Vec::new(), recorded: None, node, now_ms })
            }),
            8 => (any_account(), prop::collection::vec(any_new_event(), 0..4), 1u64..4, time()).prop_map(
                |(a, events, node, now_ms)| Command::Queue(PublishEvents { account: name(a), node: NodeId(node), events, now_ms })
            ),
            8 => (prop::collection::vec(event(), 0..3), any_action(), time()).prop_map(|(events, action, now_ms)| {
                Command::Queue(ChangeEvents { events, action, now_ms })
            }),
            2 => (any_account(), prop::option::of(0u32..4), prop::option::of(any::<bool>())).prop_map(
                |(lane, weight, is_paused)| Command::Queue(SetLane {
                    lane: LaneName::parse(lane).unwrap(), weight, is_paused, now_ms: CREATED_MS,
                })
            ),
            2 => (any_account(), prop::sample::select(vec!["*", "order.*", "order.a", "file.received"]), 0u32..3).prop_map(
                |(a, kind, steps)| Command::Routes(PutKindRoute {
                    account: name(a), kind: KindPattern::parse(kind).unwrap(), steps: vec![Step::CHECKSUM; steps as usize],
                    lane: (steps == 2).then(|| LaneName::parse("bulk").unwrap()), priority: Priority::new(7), expected_version: None,
                })
            ),
            1 => any_account().prop_map(account),
            1 => any_account().prop_map(|a| Command::Partners(RemoveAccount { name: name(a) })),
            1 => (1u128..40, node()).prop_map(|(blob, node)| Command::Contents(ReplicaAdded { blob: BlobId(blob), node })),
            1 => (1u128..40, node()).prop_map(|(blob, node)| Command::Contents(ReplicaLost { blob: BlobId(blob), node })),
            1 => (prop::sample::select(QUEUE_LIMITS.to_vec()), 0u64..5).prop_map(
                |(parameter, value)| Command::set_parameter(ParameterChange { name: parameter.to_owned(),
    node: None,
    value: Some(value.to_string()),
    expected_version: None }, "test".to_owned(), CREATED_MS)
            ),
        ]
}

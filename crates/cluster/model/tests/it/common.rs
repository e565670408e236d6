//! A small cluster's state, and commands that change it.

use flotilla_model::*;

pub(crate) const CREATED_MS: u64 = 1_000_000;

pub(crate) fn name<N: std::str::FromStr<Err = NameError>>(text: &str) -> N {
    text.parse().unwrap()
}

pub(crate) fn path(text: &str) -> FilePath {
    FilePath::parse(text).unwrap()
}

pub(crate) fn set_when_in_doubt(state: &mut State, value: &str) {
    let name = parameter_names::WHEN_IN_DOUBT.to_owned();
    let change = ParameterChange { name, node: None, value: Some(value.to_owned()), expected_version: None };
    state.apply(&Command::set_parameter(change, String::new(), CREATED_MS)).unwrap();
}

pub(crate) fn admit(number: u64, token: Option<Sha256>) -> Command {
    Command::Members(AdmitMember(AdmitMember {
        token,
        name: format!("node{number}"),
        role: MemberRole::Full,
        mesh_address: format!("node{number}:44431"),
        admin_url: format!("https://node{number}:8444"),
        transfer_url: format!("https://node{number}:8443"),
        authority: Authority {
            fingerprint: format!("ca{number}"),
            certificate_pem: "PEM".to_owned(),
            node: None,
            added_ms: CREATED_MS,
        },
        zone: None,
        now_ms: CREATED_MS,
    }))
}

pub(crate) fn started(node: u64, session: u64) -> Command {
    Command::Members(NodeStarted(NodeStarted {
        node: NodeId(node),
        session: SessionId(session),
        version: "1.2.3".to_owned(),
        mesh_address: format!("node{node}:44431"),
        admin_url: format!("https://node{node}:8444"),
        transfer_url: format!("https://node{node}:8443"),
        now_ms: CREATED_MS,
    }))
}

pub(crate) fn account(text: &str) -> Command {
    Command::Partners(PutAccount(PutAccount {
        password: Some(Password::Hash("$argon2id$".to_owned())),
        ..PutAccount::new(name(text), CREATED_MS)
    }))
}

pub(crate) fn stored(account: &str, file: &str, blob: u128, node: u64) -> Command {
    Command::from(FileStored {
        account: name(account),
        path: path(file),
        blob: BlobId(blob),
        length: 10 + blob as u64 % 7,
        sha256: Sha256([blob as u8; 32]),
        holders: vec![NodeId(node), NodeId(node % 3 + 1)],
        node: NodeId(node),
        protocol: Protocol::Https,
        remote: "127.0.0.1".to_owned(),
        condition: PutCondition::Any,
        started_ms: CREATED_MS,
        now_ms: CREATED_MS,
    })
}

/// Like `stored`, for an account created at the given time.
pub(crate) fn stored_for(account: &str, file: &str, blob: u128, account_created_ms: u64) -> Command {
    store_file(Some(account_created_ms), None, stored(account, file, blob, 1))
}

/// Adds the account's incarnation and the client's time to a command from `stored`.
pub(crate) fn store_file(account_created_ms: Option<u64>, client_modified_ms: Option<u64>, file: Command) -> Command {
    let Command::Files(StoreFile(StoreFile { file, .. })) = file else { panic!("{file:?}") };
    Command::Files(StoreFile(StoreFile { account_created_ms, client_modified_ms, file, login: None }))
}

/// Three running members (session = node id), accounts `a` and `b`, and a route for `a`.
pub(crate) fn three_nodes() -> State {
    let mut state = State::default();
    let token = |number: u64| Sha256([number as u8; 32]);
    let mut commands = vec![
        Command::Members(CreateCluster {
            id: 7,
            name: "test".to_owned(),
            parameters: vec![("EventQueue.retryDelayInterval".to_owned(), "1".to_owned())],
            now_ms: CREATED_MS,
        }),
        admit(1, None),
    ];
    for number in 2..=3 {
        commands.push(Command::Members(CreateJoinToken {
            secret_hash: token(number),
            expires_ms: CREATED_MS + 60_000,
            created_by: "admin".to_owned(),
            now_ms: CREATED_MS,
            host: None,
        }));
        commands.push(admit(number, Some(token(number))));
    }
    commands.extend((1..=3).map(|node| started(node, node)));
    commands.extend([account("a"), account("b")]);
    let steps = vec![
        Step::CHECKSUM,
        Step::Publish { account: name("b"), folder: "in".to_owned(), replaces: false },
        Step::Webhook(Webhook {
            url: "http://127.0.0.1/".to_owned(),
            key: None,
            timeout_ms: 1000,
            idempotent: false,
            authorities_pem: None,
        }),
    ];
    commands.push(Command::put_file_route(name("a"), steps));
    commands.push(kind_route("a", "order.*", None));
    for command in &commands {
        state.apply(command).unwrap();
    }
    state.check_invariants().unwrap();
    state
}

pub(crate) fn new_event(kind: &str) -> NewEvent {
    NewEvent::new(KindName::parse(kind).unwrap(), Payload::new(b"{}"))
}

pub(crate) fn key(text: &str) -> Option<EventKey> {
    Some(EventKey::parse(text).unwrap())
}

pub(crate) fn publish(account: &str, node: u64, events: Vec<NewEvent>) -> Command {
    Command::Queue(PublishEvents { account: name(account), node: NodeId(node), events, now_ms: CREATED_MS })
}

/// A route for a kind, with one cheap step.
pub(crate) fn kind_route(account: &str, kind: &str, lane: Option<&str>) -> Command {
    Command::Routes(PutKindRoute {
        account: name(account),
        kind: KindPattern::parse(kind).unwrap(),
        steps: vec![Step::CHECKSUM],
        lane: lane.map(|lane| LaneName::parse(lane).unwrap()),
        priority: None,
        expected_version: None,
    })
}

pub(crate) fn set(parameter: &str, value: u64) -> Command {
    Command::set_parameter(
        ParameterChange {
            name: parameter.to_owned(),
            node: None,
            value: Some(value.to_string()),
            expected_version: None,
        },
        "test".to_owned(),
        CREATED_MS,
    )
}

/// Publishes events and returns their ids. Every event must be accepted.
pub(crate) fn published(state: &mut State, account: &str, node: u64, events: Vec<NewEvent>) -> Vec<EventId> {
    match state.apply(&publish(account, node, events)).unwrap() {
        Outcome::Published(publications) => publications
            .into_iter()
            .map(|publication| match publication {
                Publication::New(id) => id,
                other => panic!("{other:?}"),
            })
            .collect(),
        other => panic!("{other:?}"),
    }
}

/// Claims up to `count` events and returns their ids.
pub(crate) fn claimed(state: &mut State, node: u64, count: u32) -> Vec<EventId> {
    let session = SessionId(node);
    let node = NodeId(node);
    let claim = Command::Queue(Claim { node, session, count, steal_after_ms: 100, now_ms: state.clock_ms() });
    match state.apply(&claim).unwrap() {
        Outcome::Claimed { leases, .. } => leases.into_iter().map(|(event, _)| event).collect(),
        other => panic!("{other:?}"),
    }
}

/// Ends the current lease of an event.
pub(crate) fn ended(state: &mut State, event: EventId, end: WorkEnd) {
    let row = state.queue.events().get(&event).unwrap();
    let EventState::Leased(lease) = row.state else { panic!("{event} is {}", row.state.name()) };
    let result = WorkResult { event, attempt: row.attempt, worker: WorkerId(1), steps: vec![], end };
    let complete = Command::Queue(Complete {
        node: lease.node,
        session: lease.session,
        results: vec![result],
        now_ms: state.clock_ms(),
    });
    assert_eq!(state.apply(&complete), Ok(Outcome::Completed { stale: vec![] }));
}

/// Advances the log's time by `after_ms`.
pub(crate) fn passes(state: &mut State, after_ms: u64) {
    let now_ms = state.clock_ms() + after_ms;
    state.apply(&Command::Tick { now_ms }).unwrap();
}

pub(crate) fn state_name(state: &State, event: EventId) -> &'static str {
    state.queue.events().get(&event).map_or("ended", |event| event.state.name())
}

/// How an event ended, according to the journal.
pub(crate) fn end_of(state: &State, event: EventId) -> Option<EventEnd> {
    state.queue.journal().get(event).unwrap().ended.map(|(end, _)| end)
}

pub(crate) fn authority(name: &str) -> Authority {
    Authority { fingerprint: name.to_owned(), certificate_pem: "PEM".to_owned(), node: None, added_ms: CREATED_MS }
}

pub(crate) fn certificate(alias: &str, ca: &str, not_after_ms: u64) -> CertificateRecord {
    CertificateRecord {
        alias: alias.to_owned(),
        chain_pem: "PEM".to_owned(),
        fingerprint: format!("of {alias}"),
        serial: "1a".to_owned(),
        subject: "CN=node".to_owned(),
        issuer: "CN=ca".to_owned(),
        authority: Some(ca.to_owned()),
        not_before_ms: CREATED_MS,
        not_after_ms,
    }
}

pub(crate) fn attributed(credential: &str, command: &Command) -> Command {
    let origin = Origin { who: "ada".to_owned(), remote: "192.0.2.7".to_owned() };
    let credential = credential.to_owned();
    let command = EncodedCommand::new(command);
    Command::Attributed { origin, credential, command, now_ms: CREATED_MS }
}

pub(crate) fn administrator(text: &str, role: AdministratorRole) -> Command {
    Command::Administrators(PutAdministrator {
        handles_files: None,
        name: name(text),
        password: Some(Password::Hash("$argon2id$".to_owned())),
        role: Some(role),
        accounts: None,
        groups: Vec::new(),
        must_change_password: false,
        now_ms: CREATED_MS,
    })
}

/// An API token whose secret has the hash `[number; 32]`.
pub(crate) fn api_token(number: u8, owner: &str, role: AdministratorRole, expires_ms: Option<u64>) -> Command {
    Command::Administrators(CreateApiToken(CreateApiToken {
        secret_hash: Sha256([number; 32]),
        name: name(&format!("token{number}")),
        owner: name(owner),
        role,
        description: "a test's".to_owned(),
        created_by: owner.to_owned(),
        expires_ms,
        now_ms: CREATED_MS,
    }))
}

pub(crate) fn open_session(number: u8, who: &str, version: u64, step: Option<u64>) -> Command {
    Command::Administrators(OpenLoginSession(OpenLoginSession {
        id: LoginSessionId(number.into()),
        administrator: name(who),
        administrator_version: version,
        expires_ms: CREATED_MS + 500_000,
        remote: "192.0.2.7".to_owned(),
        user_agent: "a browser".to_owned(),
        proof: step.map(|step| FactorProof::Code { step }),
        now_ms: CREATED_MS,
    }))
}

pub(crate) fn failed_logins(who: &str, count: u32) -> Command {
    let failed = FailedLogins { name: name(who), count, remote: "192.0.2.9".to_owned() };
    RecordFailedLogins { failed: vec![failed], now_ms: CREATED_MS }.into()
}

pub(crate) fn enrol(who: &str) -> Command {
    let recovery_codes = vec![Sha256([1; 32]), Sha256([2; 32])];
    Command::Administrators(EnrolSecondFactor {
        name: name(who),
        secret: Sealed(vec![1]),
        recovery_codes,
        now_ms: CREATED_MS,
    })
}

pub(crate) fn confirm(who: &str, step: u64) -> Command {
    Command::Administrators(ConfirmSecondFactor { name: name(who), secret: Sealed(vec![1]), step, now_ms: CREATED_MS })
}

pub(crate) fn open_upload(account: &str, id: u8, file: &str, length: u64) -> Command {
    Command::Uploads(OpenUpload(OpenUpload {
        account: name(account),
        id: UploadId(id.into()),
        path: path(file),
        length,
        sha256: None,
        condition: PutCondition::Any,
        expires_ms: CREATED_MS + 500_000,
        now_ms: CREATED_MS,
    }))
}

pub(crate) fn append(account: &str, id: u8, offset: u64, blob: u128, length: u64, node: u64) -> Command {
    Command::Uploads(AppendToUpload(AppendToUpload {
        account: name(account),
        id: UploadId(id.into()),
        offset,
        blob: BlobId(blob),
        length,
        sha256: Sha256([blob as u8; 32]),
        holders: vec![NodeId(node), NodeId(node % 3 + 1)],
        expires_ms: CREATED_MS + 600_000,
        now_ms: CREATED_MS,
    }))
}

pub(crate) fn finish_upload(account: &str, id: u8, file: &str, whole: u64, contents: u128) -> Command {
    let mut inner = stored(account, file, contents, 1);
    if let Command::Files(StoreFile(StoreFile { file: FileStored { length, .. }, .. })) = &mut inner {
        *length = whole;
    }
    Command::Uploads(FinishUpload {
        account: name(account),
        id: UploadId(id.into()),
        file: EncodedCommand::new(&inner),
    })
}

pub(crate) fn partner_session(account: &str, number: u8, version: u64) -> Command {
    Command::Partners(OpenPartnerSession(OpenPartnerSession {
        id: LoginSessionId(number.into()),
        account: name(account),
        account_version: version,
        expires_ms: CREATED_MS + 500_000,
        remote: "192.0.2.7".to_owned(),
        user_agent: "a browser".to_owned(),
        now_ms: CREATED_MS,
    }))
}

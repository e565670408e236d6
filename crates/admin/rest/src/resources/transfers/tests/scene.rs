//! A state in which `ann` sends files, and the commands that bring them in.

use flotilla_model::*;

pub(super) const NOW_MS: u64 = 1_800_000_000_000;
pub(super) const HOUR_MS: u64 = 3_600_000;
/// The address of `ann`'s client.
pub(super) const REMOTE: &str = "192.0.2.77";

pub(super) fn name<N: std::str::FromStr<Err = NameError>>(text: &str) -> N {
    text.parse().unwrap()
}

pub(super) fn path(text: &str) -> FilePath {
    FilePath::parse(text).unwrap()
}

pub(super) fn action(kind: ActionKind, settings: &str) -> Step {
    Step::Action { kind, settings: settings.to_owned() }
}

pub(super) fn publish() -> Step {
    Step::Publish { account: name("bob"), folder: "out".to_owned(), replaces: false }
}

/// `ann` has a route for `pay.csv`, and sees the folder `out` of the mailbox `bob` as `shared`. Both expect files named `pay.csv`.
#[derive(Clone)]
pub(super) struct Scene {
    pub(super) state: State,
    node: NodeId,
    last_blob: u8,
}

impl Scene {
    /// The route has these steps after its `when`.
    pub(super) fn new(steps: Vec<Step>) -> Self {
        let mut scene = Self { state: State::default(), node: NodeId(1), last_blob: 0 };
        scene.apply(Command::Members(CreateCluster {
            id: 7,
            name: "test".to_owned(),
            parameters: Vec::new(),
            now_ms: NOW_MS,
        }));
        scene.admit(1, MemberRole::Full, None);
        scene.apply(scene.state.use_formats(Release::newest(), "test", NOW_MS));
        scene.set("bob", Vec::new());
        let folder =
            SharedFolder { name: path("shared"), owner: name("bob"), folder: path("out"), rights: Right::ALL.into() };
        scene.apply(Command::Partners(PutPartnerGroup(PutPartnerGroup {
            name: name("partners"),
            settings: vec![StoredSetting::SharedFolders(vec![folder])],
            quota_bytes: None,
            quota_files: None,
            expected_version: None,
            now_ms: NOW_MS,
        })));
        scene.set("ann", vec![StoredSetting::Groups(vec![name("partners")])]);
        let selector = Box::new(Selector { names: vec!["pay.csv".to_owned()], ..Selector::default() });
        scene.put_route("file.received", [vec![Step::When { selector, settings: "{}".to_owned() }], steps].concat());
        for account in ["ann", "bob"] {
            let files = ExpectedFiles { names: vec!["pay.csv".to_owned()], count: 9, ..ExpectedFiles::default() };
            let expectation = Box::new(Expectation { files, ..Expectation::default() });
            let key = key(account);
            let expected_version = None;
            scene.apply(Command::Expectations(PutExpectation { key, expectation, expected_version, now_ms: NOW_MS }));
        }
        scene
    }

    fn admit(&mut self, number: u64, role: MemberRole, token: Option<Sha256>) {
        let name = format!("node{number}");
        let now_ms = self.now_ms().max(NOW_MS);
        let authority =
            Authority { fingerprint: name.clone(), certificate_pem: "PEM".to_owned(), node: None, added_ms: now_ms };
        let mesh_address = format!("{name}:1");
        let admin_url = String::new();
        let transfer_url = String::new();
        let member =
            AdmitMember { token, name, role, mesh_address, admin_url, transfer_url, authority, zone: None, now_ms };
        self.apply(Command::Members(AdmitMember(member)));
        self.start(NodeId(number));
    }

    fn start(&mut self, node: NodeId) {
        self.apply(Command::Members(NodeStarted(NodeStarted {
            node,
            session: SessionId(node.0),
            version: "1.2.3".to_owned(),
            mesh_address: format!("node{node}:1"),
            admin_url: String::new(),
            transfer_url: String::new(),
            now_ms: self.now_ms(),
        })));
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.state.clock_ms()
    }

    pub(super) fn apply(&mut self, command: Command) -> Outcome {
        let outcome = self.state.apply(&command).unwrap_or_else(|rejection| panic!("{command:?}: {rejection}"));
        self.state.check_invariants().unwrap();
        outcome
    }

    pub(super) fn pass(&mut self, ms: u64) {
        self.apply(Command::Tick { now_ms: self.now_ms() + ms });
    }

    pub(super) fn set(&mut self, account: &str, settings: Vec<StoredSetting>) {
        let password = Some(Password::Hash("$argon2id$".to_owned()));
        self.apply(Command::Partners(PutAccount(PutAccount {
            password,
            settings,
            ..PutAccount::new(name(account), self.now_ms())
        })));
    }

    pub(super) fn put_route(&mut self, kind: &str, steps: Vec<Step>) {
        let account = name("ann");
        let kind = KindPattern::parse(kind).unwrap();
        self.apply(Command::Routes(PutKindRoute {
            account,
            kind,
            steps,
            lane: None,
            priority: None,
            expected_version: None,
        }));
    }

    pub(super) fn limit_log(&mut self, rows: u64) {
        self.apply(Command::set_parameter(
            ParameterChange {
                name: parameter_names::MAX_TRANSFERS.to_owned(),
                node: None,
                value: Some(rows.to_string()),
                expected_version: None,
            },
            "test".to_owned(),
            self.now_ms(),
        ));
    }

    /// An upload of 10 new bytes by `ann`.
    pub(super) fn file(&mut self, text: &str) -> FileStored {
        self.last_blob += 1;
        FileStored {
            account: name("ann"),
            path: path(text),
            blob: BlobId(self.last_blob.into()),
            length: 10,
            sha256: Sha256([self.last_blob; 32]),
            holders: vec![self.node],
            node: self.node,
            protocol: Protocol::Sftp,
            remote: REMOTE.to_owned(),
            condition: PutCondition::Any,
            started_ms: self.now_ms(),
            now_ms: self.now_ms(),
        }
    }

    pub(super) fn store(&mut self, file: FileStored) -> TransferId {
        self.apply(Command::from(file));
        self.state.last_transfer()
    }

    pub(super) fn upload(&mut self, text: &str) -> TransferId {
        let file = self.file(text);
        self.store(file)
    }

    pub(super) fn renaming(&self, from: &str, to: &str) -> Command {
        let from = path(from);
        let to = path(to);
        let now_ms = self.now_ms();
        Command::Files(MoveEntry(MoveEntry {
            account: name("ann"),
            from,
            to,
            replaces: Replaces::File,
            now_ms,
            expected: None,
            source_sha256: None,
        }))
    }

    pub(super) fn rename(&mut self, from: &str, to: &str) {
        self.apply(self.renaming(from, to));
    }

    pub(super) fn copy(&mut self, from: &str, to: &str) {
        let from = path(from);
        let to = path(to);
        let replaces = Replaces::File;
        let now_ms = self.now_ms();
        self.apply(Command::Files(CopyEntry(CopyEntry {
            account: name("ann"),
            from,
            to,
            replaces,
            is_shallow: false,
            now_ms,
            source_sha256: None,
        })));
    }

    /// Opens an upload in parts, and sends its only part.
    pub(super) fn send_part(&mut self, file: &FileStored, length: u64, condition: PutCondition) -> UploadId {
        let account = file.account.clone();
        let id = UploadId(file.blob.0);
        let now_ms = self.now_ms();
        let path = file.path.clone();
        let expires_ms = now_ms + HOUR_MS;
        let open =
            OpenUpload { account: account.clone(), id, path, length, sha256: None, condition, expires_ms, now_ms };
        self.apply(Command::Uploads(OpenUpload(open)));
        let FileStored { blob, length, sha256, holders, .. } = file.clone();
        let part = AppendToUpload { account, id, offset: 0, blob, length, sha256, holders, expires_ms, now_ms };
        self.apply(Command::Uploads(AppendToUpload(part)));
        id
    }

    pub(super) fn receive_as2(&mut self, text: &str) -> TransferId {
        let file = FileStored { protocol: Protocol::As2, condition: PutCondition::MustNotExist, ..self.file(text) };
        let message_id = format!("{}@shop", self.last_blob);
        let arrival = As2Arrival { partner: name("shop"), message_id, protection: String::new(), receipt: None };
        let file = StoreFile { account_created_ms: None, client_modified_ms: None, file, login: None };
        self.apply(Command::As2(As2Command::StoreAs2Message(Box::new(StoreAs2Message {
            file,
            arrival,
            receipt_url: None,
        }))));
        self.state.last_transfer()
    }

    /// Starts a run of a schedule with these steps.
    pub(super) fn fire(&mut self, steps: Vec<Step>) -> EventId {
        self.fire_with("{}", steps)
    }

    fn fire_with(&mut self, schedule: &str, steps: Vec<Step>) -> EventId {
        self.put_route("file.scheduled.s", [vec![action(ActionKind::Schedule, schedule)], steps].concat());
        let kind = KindPattern::parse("file.scheduled.s").unwrap();
        let now_ms = self.now_ms();
        self.apply(Command::Routes(FireSchedule {
            account: name("ann"),
            kind,
            firing: Firing::Now,
            node: self.node,
            now_ms,
        }));
        self.claim().unwrap()
    }

    pub(super) fn fetch(&mut self, text: &str) -> TransferId {
        self.fetch_by(text, "{}")
    }

    /// Fetches the file by a schedule with these settings.
    pub(super) fn fetch_by(&mut self, text: &str, schedule: &str) -> TransferId {
        let event = self.fire_with(schedule, vec![action(ActionKind::Fetch, "{}")]);
        let file = FileStored { protocol: Protocol::Fetch, ..self.file(text) };
        let source = Sha256([0; 32]);
        let version = file.sha256;
        let file = EncodedCommand::new(&Command::from(file));
        self.change(event, 1, RunChange::Fetched { source, name: source, version, modified_ms: None, file });
        self.end(event, WorkEnd::Done);
        self.state.last_transfer()
    }

    pub(super) fn claim(&mut self) -> Option<EventId> {
        let node = self.node;
        let session = SessionId(self.node.0);
        let now_ms = self.now_ms();
        let outcome = self.apply(Command::Queue(Claim { node, session, count: 1, steal_after_ms: 0, now_ms }));
        let Outcome::Claimed { leases, .. } = outcome else { panic!("{outcome:?}") };
        leases.first().map(|(event, _)| *event)
    }

    fn lease(&self, event: EventId) -> (u32, NodeId, SessionId) {
        (self.state.queue.events().get(&event).unwrap().attempt, self.node, SessionId(self.node.0))
    }

    pub(super) fn change(&mut self, event: EventId, step: u32, change: RunChange) {
        let (attempt, node, session) = self.lease(event);
        let now_ms = self.now_ms();
        self.apply(Command::Runs(ChangeRun(ChangeRun { event, attempt, node, session, step, change, now_ms })));
    }

    /// Runs the route's `publish` step on the next file.
    pub(super) fn publish_next(&mut self) {
        let event = self.claim().unwrap();
        let (attempt, node, session) = self.lease(event);
        let now_ms = self.now_ms();
        let target_account = name("bob");
        let target_path = path("out/pay.csv");
        self.apply(Command::Runs(PublishFile(PublishFile {
            event,
            attempt,
            node,
            session,
            target_account,
            target_path,
            now_ms,
        })));
        self.end(event, WorkEnd::Done);
    }

    /// Ends the attempt. If it is done, it reports each step.
    pub(super) fn end(&mut self, event: EventId, end: WorkEnd) {
        let (attempt, node, session) = self.lease(event);
        let now_ms = self.now_ms();
        let worker = WorkerId(1);
        let report = |(step, done): (u32, &Step)| {
            let kind = done.kind().to_owned();
            let result = StepResult::Succeeded { detail: String::new() };
            StepReport { step, kind, attempt, node, worker, started_ms: now_ms, duration_us: 1, result }
        };
        let done = self.state.queue.events().get(&event).unwrap().route.steps.iter().filter(|_| end == WorkEnd::Done);
        let steps = (0..).zip(done).map(report).collect();
        let results = vec![WorkResult { event, attempt, worker, steps, end }];
        self.apply(Command::Queue(Complete { node, session, results, now_ms }));
    }

    /// Lets every ready event succeed.
    pub(super) fn settle(&mut self) {
        while let Some(event) = self.claim() {
            self.end(event, WorkEnd::Done);
        }
    }

    pub(super) fn hold_for_scanner(&mut self) {
        let integration = Integration { kind: "scanner".to_owned(), ..Integration::default() };
        let expected_version = None;
        let now_ms = self.now_ms();
        self.apply(Command::Integrations(PutIntegration {
            name: name("scanner"),
            integration,
            expected_version,
            now_ms,
        }));
        self.set("ann", vec![StoredSetting::HoldUntilScanned(Some(name("scanner")))]);
    }

    /// Promotes a reserve by force, lets `late` happen at the old site only, and restores its changes here.
    pub(super) fn restore_after<R>(&mut self, late: impl FnOnce(&mut Self) -> R) -> R {
        let secret_hash = Sha256([2; 32]);
        let now_ms = self.now_ms();
        let reserve = NodeId(2);
        let expires_ms = now_ms + HOUR_MS;
        let created_by = "test".to_owned();
        self.apply(Command::Members(CreateJoinToken { secret_hash, expires_ms, created_by, now_ms, host: None }));
        self.admit(2, MemberRole::Reserve, Some(secret_hash));
        let base = self.state.clone();
        let mut old = self.clone();
        let promotion = Promotion {
            former_cluster: format!("{:032x}", 7),
            cluster: format!("{:032x}", 8),
            node: reserve,
            mesh_address: "node2:1".to_owned(),
            is_forced: true,
            left_ms: now_ms,
            promoted_ms: now_ms + 60_000,
            last_transfer: base.last_transfer(),
            missing_since_ms: None,
            last_index: None,
        };
        let sealed = vec!["sealed".to_owned()];
        let inquiry_hashes = vec!["hash".to_owned()];
        let notice = PromotionNotice { promotion: promotion.clone(), sealed, inquiry_hashes };
        let operator = "test".to_owned();
        let summary = String::new();
        let site = NewMainSite {
            notice,
            old_nodes: Vec::new(),
            absent: Default::default(),
            waivers: Default::default(),
            operator,
            summary,
        };
        self.state.promote(&site).unwrap();
        self.node = reserve;
        self.start(reserve);
        old.pass(2000);
        let answer = late(&mut old);
        let plan =
            LatePlan::of(&OldSiteState::new(old.state, Some(base), promotion, true), &self.state, false).unwrap();
        for item in plan.items {
            let LateVerdict::Pending(change) = item.verdict else { continue };
            let now_ms = self.now_ms();
            for (contents, length, sha256) in change.contents() {
                let staged =
                    StageLateContents { contents, length, sha256, encrypted: None, holders: vec![reserve], now_ms };
                self.apply(Command::Recovery(RecoveryCommand::StageLateContents(staged)));
            }
            let restore = Command::Recovery(RestoreLateFiles {
                cluster: 7,
                node: reserve,
                changes: LateChanges(vec![change]),
                now_ms,
            });
            assert_eq!(self.apply(restore), Outcome::LateFilesRestored { refused: Vec::new() });
        }
        answer
    }

    /// The transfers that count for the account's next deadline.
    pub(super) fn expected(&mut self, account: &str) -> Vec<TransferId> {
        let key = key(account);
        let now_ms = self.now_ms();
        let times = Some(DeadlineTimes {
            opens_ms: 0,
            at_risk_ms: None,
            due_ms: now_ms + HOUR_MS,
            closes_ms: now_ms + HOUR_MS,
        });
        let plan = Some(DeadlinePlan {
            versions: (self.state.expectations.get(&key).unwrap().version, 0),
            after_ms: 0,
            times,
        });
        self.apply(Command::Expectations(AdvanceDeadlines {
            account: name(account),
            key: key.clone(),
            plan,
            node: self.node,
            now_ms,
        }));
        let next = self.state.expectations.watches().get(&(name(account), key)).unwrap().next.as_ref().unwrap();
        next.files.iter().filter_map(|file| file.transfer).collect()
    }
}

fn key(account: &str) -> ExpectationKey {
    ExpectationKey { owner: ExpectationOwner::Account(name(account)), name: name("daily") }
}

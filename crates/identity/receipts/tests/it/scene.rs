//! A cluster of one node, with the accounts `ann` and `bob`.

use std::sync::LazyLock;

use flotilla_model::*;
use flotilla_receipts::{Reader, Record, Records, Statement};
use serde_json::Value;

pub(crate) const NOW_MS: u64 = 1_800_000_000_000;
pub(crate) const DAY_MS: u64 = 86_400_000;
pub(crate) const FIRST: Record = Record::Transfer(1);
const NODE: NodeId = NodeId(1);
const SESSION: SessionId = SessionId(1);

pub(crate) fn name(text: &str) -> AccountName {
    AccountName::parse(text).unwrap()
}

pub(crate) fn partner(account: &str) -> Reader {
    Reader::Partner(name(account))
}

/// The state, without segments.
pub(crate) fn records(state: &State) -> Records<'_> {
    static NONE: LazyLock<flotilla_history::History> = LazyLock::new(Default::default);
    Records { state, history: &NONE }
}

/// The codes of a statement's gaps.
pub(crate) fn gaps(statement: &Value) -> Vec<&str> {
    statement["gaps"].as_array().unwrap().iter().map(|gap| gap["code"].as_str().unwrap()).collect()
}

/// An upload of 10 bytes by `ann`. Each byte of its hash is the number of its blob.
pub(crate) fn upload(path: &str, blob: u8) -> FileStored {
    FileStored {
        account: name("ann"),
        path: FilePath::parse(path).unwrap(),
        blob: BlobId(blob.into()),
        length: 10,
        sha256: Sha256([blob; 32]),
        holders: vec![NODE],
        node: NODE,
        protocol: Protocol::Https,
        remote: "192.0.2.1".to_owned(),
        condition: PutCondition::Any,
        started_ms: NOW_MS,
        now_ms: NOW_MS,
    }
}

/// A complete download of a file that a step has made from transfer 1.
pub(crate) fn download(account: &str) -> Activity {
    let file = DownloadedFile { transfer: TransferId(1), length: 5, sha256: Sha256([9; 32]) };
    Activity {
        account: name(account),
        kind: ActivityKind::Download,
        protocol: Protocol::Sftp,
        remote: "198.51.100.2".to_owned(),
        path: "out/converted.txt".to_owned(),
        target: None,
        bytes: 5,
        fetched: Some(BlobId(9)),
        failure: None,
        at_ms: NOW_MS,
        login: None,
        client: None,
        file: Some(Box::new(file.recorded())),
    }
}

pub(crate) fn report(result: StepResult) -> StepReport {
    let kind = "send".to_owned();
    let worker = WorkerId(1);
    StepReport { step: 0, kind, attempt: 1, node: NODE, worker, started_ms: NOW_MS, duration_us: 7, result }
}

pub(crate) struct Scene {
    pub(crate) state: State,
}

impl Scene {
    pub(crate) fn new() -> Self {
        let mut scene = Self { state: State::default() };
        let mesh_address = "node1:1".to_owned();
        let admin_url = String::new();
        let transfer_url = String::new();
        let authority =
            Authority { fingerprint: "ca".to_owned(), certificate_pem: "PEM".to_owned(), node: None, added_ms: NOW_MS };
        scene.apply(Command::Members(CreateCluster {
            id: 7,
            name: "test".to_owned(),
            parameters: Vec::new(),
            now_ms: NOW_MS,
        }));
        scene.apply(Command::Members(AdmitMember(AdmitMember {
            token: None,
            name: "node1".to_owned(),
            role: MemberRole::Full,
            mesh_address: mesh_address.clone(),
            admin_url: admin_url.clone(),
            transfer_url: transfer_url.clone(),
            authority,
            zone: None,
            now_ms: NOW_MS,
        })));
        scene.apply(Command::Members(NodeStarted(NodeStarted {
            node: NODE,
            session: SESSION,
            version: "1.2.3".to_owned(),
            mesh_address,
            admin_url,
            transfer_url,
            now_ms: NOW_MS,
        })));
        let upgrade = scene.state.use_formats(Release::newest(), "test", NOW_MS);
        scene.apply(upgrade);
        scene.put_account("ann", Vec::new());
        scene.put_account("bob", Vec::new());
        scene
    }

    /// `ann` has uploaded a file, and event 1 is about to send it to the site `bank`.
    pub(crate) fn sending() -> Self {
        let mut scene = Self::running(vec![Step::Action { kind: ActionKind::Send, settings: "{}".to_owned() }]);
        let paths = vec![FilePath::parse("inbox/A1").unwrap()];
        scene.change(RunChange::NameAtSite { site: "bank".to_owned(), first: 0, paths });
        scene
    }

    /// `ann` has uploaded a file, and a worker has claimed event 1 with these steps.
    pub(crate) fn running(steps: Vec<Step>) -> Self {
        let mut scene = Self::new();
        let account = name("ann");
        let kind = KindPattern::parse("file.received").unwrap();
        scene.apply(Command::Routes(PutKindRoute {
            account,
            kind,
            steps,
            lane: None,
            priority: None,
            expected_version: None,
        }));
        scene.store(upload("in/order.csv", 1));
        scene.apply(Command::Queue(Claim {
            node: NODE,
            session: SESSION,
            count: 1,
            steal_after_ms: 0,
            now_ms: NOW_MS,
        }));
        scene
    }

    pub(crate) fn apply(&mut self, command: Command) {
        self.state.apply(&command).unwrap_or_else(|rejection| panic!("{command:?}: {rejection}"));
    }

    pub(crate) fn put_account(&mut self, account: &str, settings: Vec<StoredSetting>) {
        let password = Some(Password::Hash("$argon2id$".to_owned()));
        let now_ms = self.state.clock_ms();
        self.apply(Command::Partners(PutAccount(PutAccount {
            password,
            settings,
            ..PutAccount::new(name(account), now_ms)
        })));
    }

    pub(crate) fn store(&mut self, file: FileStored) {
        self.apply(Command::from(file));
    }

    pub(crate) fn record(&mut self, row: Activity) -> Record {
        self.apply(Command::Tracking(RecordActivity { rows: vec![row], now_ms: NOW_MS }));
        Record::Activity(*self.state.tracking.activity().last().unwrap().0)
    }

    fn attempt(&self) -> u32 {
        self.state.queue.events().get(&EventId(1)).unwrap().attempt
    }

    pub(crate) fn change(&mut self, change: RunChange) {
        let event = EventId(1);
        let attempt = self.attempt();
        let node = NODE;
        let session = SESSION;
        self.apply(Command::Runs(ChangeRun(ChangeRun {
            event,
            attempt,
            node,
            session,
            step: 0,
            change,
            now_ms: NOW_MS,
        })));
    }

    pub(crate) fn deliver(&mut self) {
        self.change(RunChange::Deliveries { files: vec![(0, DeliveryState::Delivered)] });
    }

    pub(crate) fn end(&mut self, steps: Vec<StepReport>, end: WorkEnd) {
        let results = vec![WorkResult { event: EventId(1), attempt: self.attempt(), worker: WorkerId(1), steps, end }];
        self.apply(Command::Queue(Complete { node: NODE, session: SESSION, results, now_ms: NOW_MS }));
    }

    pub(crate) fn statement(&self, record: Record, reader: &Reader) -> Option<Statement> {
        Statement::of(records(&self.state), record, reader, NOW_MS).ok()
    }

    /// The statement as JSON; null if there is none.
    pub(crate) fn read(&self, record: Record, reader: &Reader) -> Value {
        serde_json::to_value(self.statement(record, reader)).unwrap()
    }
}

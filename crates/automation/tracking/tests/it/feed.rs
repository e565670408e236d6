//! A test feed backed by a real state.

use std::sync::Arc;

use flotilla_history::segment::{MemoryStore, SegmentStore};
use flotilla_model::{
    AccountName, Activity, ActivityKind, AdmitMember, Authority, BlobId, Command, CreateCluster, EncodedCommand,
    FeedEntry, FeedFact, FilePath, FileStored, MemberRole, NodeId, NodeStarted, Origin, Password, Protocol, PutAccount,
    PutCondition, RecordActivity, Release, SessionId, Sha256, State, StepReport, StepResult, Transfer, TransferChange,
    TransferState, WorkerId,
};
use flotilla_tracking::{Feed, FeedBatch, GapReason, NextBatch};

const NOW_MS: u64 = 1_800_000_000_000;

#[derive(Clone, Default)]
pub(crate) struct TestFeed {
    pub(crate) state: State,
    pub(crate) entries: Vec<Arc<FeedEntry>>,
    /// The last position that has left the feed.
    pub(crate) dropped: u64,
    pub(crate) store: Arc<MemoryStore>,
}

impl Feed for TestFeed {
    fn last_position(&self) -> u64 {
        self.entries.len() as u64
    }

    fn after(&self, position: u64, limit: usize) -> NextBatch<'_> {
        let mut batch = FeedBatch::after(position);
        batch.skip_to(self.dropped, GapReason::Expired);
        self.entries.iter().skip(batch.end() as usize).take(limit).for_each(|entry| batch.push(Arc::clone(entry)));
        Box::pin(std::future::ready(Ok(batch)))
    }

    fn state(&self) -> &State {
        &self.state
    }

    fn segments(&self) -> Option<Arc<dyn SegmentStore>> {
        Some(self.store.clone())
    }
}

fn account() -> AccountName {
    AccountName::parse("acme").unwrap()
}

impl TestFeed {
    /// Creates a feed with one audit record and the entries for `files` files.
    pub(crate) fn with_files(files: usize) -> Self {
        let mut feed = Self::default();
        let now_ms = NOW_MS;
        let authority =
            Authority { fingerprint: "ca".into(), certificate_pem: "PEM".into(), node: None, added_ms: now_ms };
        let account = Command::Partners(PutAccount(PutAccount {
            password: Some(Password::Hash("$argon2id$".into())),
            ..PutAccount::new(account(), now_ms)
        }));
        let origin = Origin { who: "admin".into(), remote: "192.0.2.1".into() };
        for command in [
            Command::Members(CreateCluster { id: 7, name: "test".into(), parameters: vec![], now_ms }),
            Command::Members(AdmitMember(AdmitMember {
                token: None,
                name: "node1".into(),
                role: MemberRole::Full,
                mesh_address: "node1:44431".into(),
                admin_url: "https://node1:8444".into(),
                transfer_url: "https://node1:8443".into(),
                authority,
                zone: None,
                now_ms,
            })),
            Command::Members(NodeStarted(NodeStarted {
                node: NodeId(1),
                session: SessionId(1),
                version: format!("{}.0", Release::newest()),
                mesh_address: "node1:44431".into(),
                admin_url: "https://node1:8444".into(),
                transfer_url: "https://node1:8443".into(),
                now_ms,
            })),
            feed.state.use_formats(Release::newest(), "test", now_ms),
            Command::Attributed {
                origin,
                credential: "password".into(),
                command: EncodedCommand::new(&account),
                now_ms,
            },
        ] {
            feed.state.apply(&command).unwrap();
        }
        feed.push(FeedFact::Audit(feed.state.audit.last().unwrap().1.clone().into()));
        feed.add_files(files);
        feed
    }

    /// Adds four entries for each file: received, step ended, processed, downloaded.
    pub(crate) fn add_files(&mut self, files: usize) {
        for _ in 0..files {
            let number = self.state.transfers.len() + 1;
            let node = NodeId(1);
            let protocol = Protocol::Sftp;
            let path = format!("{number}.csv");
            let blob = BlobId(number as u128);
            let stored = Command::from(FileStored {
                account: account(),
                path: FilePath::parse(&path).unwrap(),
                blob,
                length: 10,
                sha256: Sha256([1; 32]),
                holders: vec![node],
                node,
                protocol,
                remote: "192.0.2.7".into(),
                condition: PutCondition::Any,
                started_ms: NOW_MS,
                now_ms: NOW_MS,
            });
            self.state.apply(&stored).unwrap();
            let ended = self.state.transfers.last().unwrap().1.clone();
            let open = Arc::new(Transfer { state: TransferState::InProgress, ended_ms: None, ..ended.clone() });
            let result = StepResult::Succeeded { detail: "it's\0\n😀".into() };
            let step = StepReport {
                step: 0,
                kind: "scan".into(),
                attempt: 1,
                node,
                worker: WorkerId(1),
                started_ms: NOW_MS,
                duration_us: 5,
                result,
            };
            self.push(FeedFact::Transfer { change: TransferChange::Received, row: open.clone() });
            self.push(FeedFact::Transfer { change: TransferChange::StepEnded(step.clone().into()), row: open });
            self.push(FeedFact::Transfer {
                change: TransferChange::Processed,
                row: Transfer { steps: vec![step], ..ended }.into(),
            });
            let row = Activity {
                account: account(),
                kind: ActivityKind::Download,
                protocol,
                remote: "192.0.2.8".into(),
                path,
                target: None,
                bytes: 10,
                fetched: Some(blob),
                failure: None,
                at_ms: NOW_MS,
                login: None,
                client: None,
                file: None,
            };
            self.state.apply(&Command::Tracking(RecordActivity { rows: vec![row.clone()], now_ms: NOW_MS })).unwrap();
            self.push(FeedFact::Activity {
                number: *self.state.tracking.activity().last().unwrap().0,
                row: row.into(),
            });
        }
    }

    /// Adds a row for `attempts` refused logins of the partner `acme`, or of the name `other`.
    pub(crate) fn add_refusal(&mut self, other: Option<&str>, attempts: u64, key: Option<&str>) {
        let row = Activity {
            account: account(),
            kind: other.map_or(ActivityKind::Login, |_| ActivityKind::OtherLogin),
            protocol: Protocol::Https,
            remote: "192.0.2.8".into(),
            path: other.unwrap_or_default().into(),
            target: key.map(Into::into),
            bytes: 0,
            fetched: None,
            failure: Some(Activity::failure_of(attempts, "wrong")),
            at_ms: NOW_MS,
            login: None,
            client: None,
            file: None,
        };
        self.state.apply(&Command::Tracking(RecordActivity { rows: vec![row.clone()], now_ms: NOW_MS })).unwrap();
        self.push(FeedFact::Activity { number: *self.state.tracking.activity().last().unwrap().0, row: row.into() });
    }

    fn push(&mut self, fact: FeedFact) {
        self.entries.push(FeedEntry { at_ms: NOW_MS, fact }.into());
    }
}

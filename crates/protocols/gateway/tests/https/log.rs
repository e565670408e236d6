//! An in-memory log, with the helpers that these tests need.

use std::ops::Deref;
use std::sync::Arc;

use flotilla_model::*;
use flotilla_replicated_log::MemoryLog;
use parking_lot::Mutex;

#[derive(Default)]
pub(crate) struct TestLog {
    pub(crate) log: Arc<MemoryLog>,
    /// The address that serves partners while this node is on standby.
    pub(crate) standby: Arc<Mutex<Option<String>>>,
}

impl Deref for TestLog {
    type Target = MemoryLog;

    fn deref(&self) -> &MemoryLog {
        &self.log
    }
}

impl TestLog {
    /// The number of events in each proposal so far, whether answered or not.
    pub(crate) fn published(&self) -> Vec<usize> {
        let events = |command: &Command| match command {
            Command::Queue(PublishEvents { events, .. }) => Some(events.len()),
            _ => None,
        };
        self.proposed().iter().flatten().filter_map(events).collect()
    }

    pub(crate) fn file(&self, path: &str) -> Option<FileRecord> {
        self.state().file(&name("ann"), &FilePath::parse(path).unwrap()).cloned()
    }

    /// Creates empty files for `ann` that have no blob on disk.
    pub(crate) fn put_files(&self, paths: impl Iterator<Item = String>) {
        for path in paths {
            self.apply(Command::from(FileStored {
                account: name("ann"),
                path: FilePath::parse(&path).unwrap(),
                blob: BlobId(self.state().files.usage(&name("ann")).files.into()),
                length: 0,
                sha256: Sha256([1; 32]),
                holders: vec![NodeId(1), NodeId(2)],
                node: NodeId(1),
                protocol: Protocol::Https,
                remote: String::new(),
                condition: PutCondition::Any,
                started_ms: 1,
                now_ms: 1,
            }));
        }
    }

    pub(crate) fn set(&self, parameter: &str, value: &str) {
        self.apply(Command::set_parameter(
            ParameterChange {
                name: parameter.to_owned(),
                node: None,
                value: Some(value.to_owned()),
                expected_version: None,
            },
            "test".to_owned(),
            1,
        ));
    }

    pub(crate) fn put_account(
        &self,
        account: &str,
        hash: Option<&str>,
        enabled: bool,
        quota: (Option<u64>, Option<u64>),
    ) {
        self.apply(Command::Partners(PutAccount(PutAccount {
            password: hash.map(str::to_owned).map(Password::Hash),
            enabled: Some(enabled),
            quota_bytes: Some(quota.0),
            quota_files: Some(quota.1),
            ..PutAccount::new(name(account), 1)
        })));
    }
}

impl TestLog {
    /// Adds a route for an account's events of one kind.
    pub(crate) fn route(&self, account: &str, kind: &str) {
        self.apply(Command::Routes(PutKindRoute {
            account: name(account),
            kind: KindPattern::parse(kind).unwrap(),
            steps: vec![Step::CHECKSUM],
            lane: None,
            priority: None,
            expected_version: None,
        }));
    }

    /// Publishes events for an account, bypassing the gateway. Returns the last id.
    pub(crate) fn publish(&self, account: &str, kind: &str, count: usize) -> u64 {
        let event = NewEvent::new(KindName::parse(kind).unwrap(), Payload::new(b"{\"by\":\"test\"}"));
        let events = vec![event; count];
        let outcome =
            self.apply(Command::Queue(PublishEvents { account: name(account), node: NodeId(2), events, now_ms: 1 }));
        match outcome {
            Outcome::Published(publications) => match publications.last() {
                Some(Publication::New(id)) => id.0,
                other => panic!("{other:?}"),
            },
            other => panic!("{other:?}"),
        }
    }

    /// Claims and completes an event, as a worker does.
    pub(crate) fn work_off(&self) -> EventId {
        let node = NodeId(1);
        let session = SessionId(1);
        let claim = Command::Queue(Claim { node, session, count: 1, steal_after_ms: 0, now_ms: 2 });
        let Outcome::Claimed { leases, .. } = self.apply(&claim) else { panic!("not claimed") };
        let (event, attempt) = leases[0];
        let results = vec![WorkResult { event, attempt, worker: WorkerId(1), end: WorkEnd::Done, steps: vec![] }];
        self.apply(Command::Queue(Complete { node, session, results, now_ms: 3 }));
        event
    }
}

pub(crate) fn name(text: &str) -> AccountName {
    AccountName::parse(text).unwrap()
}

/// A cluster with three running members.
pub(crate) fn three_nodes() -> TestLog {
    let log = TestLog::default();
    log.apply(Command::Members(CreateCluster { id: 7, name: "test".to_owned(), parameters: vec![], now_ms: 1 }));
    for number in 1..=3_u8 {
        let token = (number > 1).then_some(Sha256([number; 32]));
        if let Some(secret_hash) = token {
            let created_by = "admin".to_owned();
            log.apply(Command::Members(CreateJoinToken {
                secret_hash,
                expires_ms: 1000,
                created_by,
                now_ms: 1,
                host: None,
            }));
        }
        let mesh_address = format!("node{number}:1");
        let admin_url = String::new();
        let transfer_url = String::new();
        let authority = Authority {
            fingerprint: format!("ca{number}"),
            certificate_pem: "PEM".to_owned(),
            node: None,
            added_ms: 1,
        };
        log.apply(Command::Members(AdmitMember(AdmitMember {
            token,
            name: format!("node{number}"),
            role: MemberRole::Full,
            mesh_address: mesh_address.clone(),
            admin_url: admin_url.clone(),
            transfer_url: transfer_url.clone(),
            authority,
            zone: None,
            now_ms: 1,
        })));
        log.apply(Command::Members(NodeStarted(NodeStarted {
            node: NodeId(number.into()),
            session: SessionId(number.into()),
            version: "1".to_owned(),
            mesh_address,
            admin_url,
            transfer_url,
            now_ms: 1,
        })));
    }
    log.set("Cluster.formats", &Release::newest().to_string());
    // The gateway's times are compared with the log's time, which follows the primary's ticks.
    log.apply(Command::Tick { now_ms: flotilla_clock::now_ms() });
    log
}

pub(crate) fn lost(node: u64) -> Command {
    Command::Members(NodeLost { node: NodeId(node), session: SessionId(node), reason: "test".to_owned(), now_ms: 1 })
}

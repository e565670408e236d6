//! A state built by commands: members, an account with a route, uploads.

use flotilla_model::{
    AccountName, AdmitMember, Authority, BlobId, Command, CreateCluster, CreateJoinToken, EventId, FilePath,
    FileStored, MemberRole, NodeId, NodeLost, NodeStarted, Outcome, ParameterChange, Password, Protocol, PutAccount,
    PutCondition, Rejection, Release, SessionId, SetMemberZone, Sha256, State, Step, ZoneName, parameter_names,
};

use flotilla_replicated_log::MemoryLog;

use crate::ports::{Clock, SystemClock, View};

#[derive(Clone, Default)]
pub(crate) struct Cluster {
    pub(crate) view: View,
}

/// Changes a log as if other nodes had proposed the changes.
pub(crate) trait ChangeCluster {
    fn change_cluster<R>(&self, change: impl FnOnce(&mut Cluster) -> R) -> R;
}

impl ChangeCluster for MemoryLog {
    fn change_cluster<R>(&self, change: impl FnOnce(&mut Cluster) -> R) -> R {
        self.change(|view| {
            let mut cluster = Cluster { view: std::mem::take(view) };
            let answer = change(&mut cluster);
            *view = cluster.view;
            answer
        })
    }
}

pub(crate) fn session(node: u64) -> SessionId {
    SessionId(node * 1000)
}

impl Cluster {
    /// Creates `members` running full members, ordered by id, and an account `acme` with one step.
    pub(crate) fn new(members: u64) -> Self {
        let mut cluster = Self::default();
        let create =
            Command::Members(CreateCluster { id: 7, name: "test".to_owned(), parameters: Vec::new(), now_ms: 1 });
        cluster.apply(create).unwrap();
        for node in 1..=members {
            cluster.admit(node);
            cluster.start(node, session(node));
        }
        cluster.set("Files.replicas", Some("1"));
        cluster.route(vec![Step::CHECKSUM]);
        cluster
    }

    pub(crate) fn state(&self) -> &State {
        &self.view.state
    }

    pub(crate) fn apply(&mut self, command: Command) -> Result<Outcome, Rejection> {
        flotilla_replicated_log::apply(&mut self.view, &command)
    }

    /// Sets the log's time to this machine's, for pools with a real clock. Otherwise the log's time would not advance.
    pub(crate) fn set_clock(&mut self) {
        self.apply(Command::Tick { now_ms: SystemClock::default().unix_ms() }).unwrap();
    }

    /// Creates running members, one for each letter: a full member in the zone of that name, or a witness for `w`.
    pub(crate) fn in_zones(places: &str) -> Self {
        let mut cluster = Self::default();
        let parameters = vec![(parameter_names::FORMATS.to_owned(), Release::newest().to_string())];
        cluster
            .apply(Command::Members(CreateCluster { id: 7, name: "test".to_owned(), parameters, now_ms: 1 }))
            .unwrap();
        for (node, place) in (1..).zip(places.chars()) {
            cluster.admit_as(node, if place == 'w' { MemberRole::Witness } else { MemberRole::Full });
            cluster.start(node, session(node));
            if place != 'w' {
                cluster.set_zone(node, Some(&place.to_string()));
            }
        }
        cluster
    }

    pub(crate) fn set_zone(&mut self, node: u64, zone: Option<&str>) {
        let zone = zone.map(|zone| ZoneName::parse(zone).unwrap());
        let now_ms = self.view.state.clock_ms();
        self.apply(Command::Members(SetMemberZone { node: NodeId(node), zone, now_ms })).unwrap();
    }

    pub(crate) fn admit(&mut self, node: u64) {
        self.admit_as(node, MemberRole::Full);
    }

    pub(crate) fn admit_as(&mut self, node: u64, role: MemberRole) {
        let token = Sha256([node as u8; 32]);
        let now_ms = self.view.state.clock_ms();
        let create_token = Command::Members(CreateJoinToken {
            secret_hash: token,
            expires_ms: now_ms + 1000,
            created_by: "test".to_owned(),
            now_ms,
            host: None,
        });
        self.apply(create_token).unwrap();
        let authority = Authority {
            fingerprint: format!("ca-{node}"),
            certificate_pem: format!("pem-{node}"),
            node: None,
            added_ms: now_ms,
        };
        let admit = Command::Members(AdmitMember(AdmitMember {
            token: (node > 1).then_some(token),
            name: format!("n{node}"),
            role,
            mesh_address: format!("n{node}:44431"),
            admin_url: format!("https://n{node}:8444"),
            transfer_url: format!("https://n{node}:8443"),
            authority,
            zone: None,
            now_ms,
        }));
        assert_eq!(self.apply(admit), Ok(Outcome::MemberAdmitted { node: NodeId(node), again: false }));
    }

    pub(crate) fn start(&mut self, node: u64, session: SessionId) {
        let start = Command::Members(NodeStarted(NodeStarted {
            node: NodeId(node),
            session,
            version: "1".to_owned(),
            mesh_address: format!("n{node}:44431"),
            admin_url: format!("https://n{node}:8444"),
            transfer_url: format!("https://n{node}:8443"),
            now_ms: self.view.state.clock_ms(),
        }));
        self.apply(start).unwrap();
    }

    pub(crate) fn lose(&mut self, node: u64) {
        let now_ms = self.view.state.clock_ms();
        let reason = "test".to_owned();
        self.apply(Command::Members(NodeLost { node: NodeId(node), session: session(node), reason, now_ms })).unwrap();
    }

    pub(crate) fn set(&mut self, name: &str, value: Option<&str>) {
        self.set_on(None, name, value);
    }

    pub(crate) fn set_on(&mut self, node: Option<u64>, name: &str, value: Option<&str>) {
        let set = Command::set_parameter(
            ParameterChange {
                name: name.to_owned(),
                node: node.map(NodeId),
                value: value.map(str::to_owned),
                expected_version: None,
            },
            "test".to_owned(),
            self.view.state.clock_ms(),
        );
        self.apply(set).unwrap();
    }

    pub(crate) fn route(&mut self, steps: Vec<Step>) {
        let account = AccountName::parse("acme").unwrap();
        if !self.view.state.partners.accounts().contains(&account) {
            let put = Command::Partners(PutAccount(PutAccount {
                password: Some(Password::Hash("hash".to_owned())),
                enabled: Some(true),
                ..PutAccount::new(account.clone(), 1)
            }));
            self.apply(put).unwrap();
        }
        self.apply(Command::put_file_route(account, steps)).unwrap();
    }

    /// Uploads a file through `node`, which makes its event ready.
    pub(crate) fn upload(&mut self, node: u64, now_ms: u64) -> EventId {
        match self.apply(upload_command(u128::from(self.view.index), node, now_ms)) {
            Ok(Outcome::FileStored { event: Some(event), .. }) => event,
            other => panic!("not stored: {other:?}"),
        }
    }
}

/// The command that stores a file of the routed account through `node`.
pub(crate) fn upload_command(number: u128, node: u64, now_ms: u64) -> Command {
    Command::from(FileStored {
        account: AccountName::parse("acme").unwrap(),
        path: FilePath::parse(&format!("in/{number}")).unwrap(),
        blob: BlobId(number),
        length: 10,
        sha256: Sha256([1; 32]),
        holders: vec![NodeId(node)],
        node: NodeId(node),
        protocol: Protocol::Https,
        remote: "127.0.0.1".to_owned(),
        condition: PutCondition::Any,
        started_ms: now_ms,
        now_ms,
    })
}

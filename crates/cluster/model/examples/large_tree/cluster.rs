//! The state of a three-member cluster, with timing of its commands.

use std::time::{Duration, Instant};

use flotilla_model::{
    AccountName, AdmitMember, Authority, BlobId, Command, CreateCluster, CreateJoinToken, FilePath, FileStored,
    MemberRole, NodeId, NodeStarted, Outcome, Password, Protocol, PutAccount, PutCondition, Release, SessionId, Sha256,
    State, StoreFile,
};

pub(crate) type Failure = Box<dyn std::error::Error>;

pub(crate) const NOW_MS: u64 = 1;
pub(crate) const HOLDERS: [NodeId; 2] = [NodeId(1), NodeId(2)];

pub(crate) struct Cluster {
    pub(crate) state: State,
    pub(crate) last_blob: u128,
    longest: Duration,
}

pub(crate) fn name(text: &str) -> Result<AccountName, Failure> {
    Ok(AccountName::parse(text)?)
}

pub(crate) fn path(text: &str) -> Result<FilePath, Failure> {
    Ok(FilePath::parse(text)?)
}

impl Cluster {
    pub(crate) fn new(transfers: String) -> Result<Self, Failure> {
        let mut cluster = Self { state: State::default(), last_blob: 0, longest: Duration::ZERO };
        let parameters = [("TransferLog.maxRecords", transfers), ("Files.maxPerAccount", "3000000".to_owned())];
        let parameters = parameters.map(|(name, value)| (name.to_owned(), value)).into();
        cluster.apply(&Command::Members(CreateCluster {
            id: 1,
            name: "large".to_owned(),
            parameters,
            now_ms: NOW_MS,
        }))?;
        (1..=3).try_for_each(|node| cluster.add_member(node))?;
        cluster.apply(&cluster.state.use_formats(Release::newest(), "example", NOW_MS))?;
        Ok(cluster)
    }

    fn add_member(&mut self, node: u8) -> Result<(), Failure> {
        let name = format!("n{node}");
        let now_ms = NOW_MS;
        let secret_hash = Sha256([node; 32]);
        self.apply(&Command::Members(CreateJoinToken {
            secret_hash,
            expires_ms: 9,
            created_by: name.clone(),
            now_ms,
            host: None,
        }))?;
        let [mesh_address, admin_url, transfer_url] = [44431, 8444, 8443].map(|port| format!("{name}:{port}"));
        self.apply(&Command::Members(AdmitMember(AdmitMember {
            token: Some(secret_hash),
            role: MemberRole::Full,
            mesh_address: mesh_address.clone(),
            admin_url: admin_url.clone(),
            transfer_url: transfer_url.clone(),
            authority: Authority { fingerprint: name.clone(), certificate_pem: String::new(), node: None, added_ms: 1 },
            name,
            zone: None,
            now_ms,
        })))?;
        let node = NodeId(node.into());
        let session = SessionId(1);
        let version = env!("CARGO_PKG_VERSION").to_owned();
        let started = NodeStarted { node, session, version, mesh_address, admin_url, transfer_url, now_ms };
        self.apply(&Command::Members(NodeStarted(started))).map(drop)
    }

    pub(crate) fn add_account(&mut self, account: &str) -> Result<AccountName, Failure> {
        self.apply(&Command::Partners(PutAccount(PutAccount {
            password: Some(Password::Hash("$argon2id$".to_owned())),
            ..PutAccount::new(name(account)?, NOW_MS)
        })))?;
        name(account)
    }

    /// Adds a file without timing it.
    pub(crate) fn store(&mut self, account: &AccountName, file: &str) -> Result<(FilePath, BlobId), Failure> {
        self.last_blob += 1;
        let mut sha256 = [0; 32];
        sha256[..16].copy_from_slice(&self.last_blob.to_le_bytes());
        let path = path(file)?;
        let blob = BlobId(self.last_blob);
        let file = FileStored {
            account: account.clone(),
            path: path.clone(),
            blob,
            length: 1000,
            sha256: Sha256(sha256),
            holders: HOLDERS.into(),
            node: NodeId(1),
            protocol: Protocol::Https,
            remote: "192.0.2.7:5000".to_owned(),
            condition: PutCondition::Any,
            started_ms: NOW_MS,
            now_ms: NOW_MS,
        };
        self.state.apply(&Command::Files(StoreFile(StoreFile {
            account_created_ms: None,
            client_modified_ms: None,
            file,
            login: None,
        })))?;
        Ok((path, blob))
    }

    /// Applies a command as a node does: readers hold the previous state in the meantime, and it is freed afterwards.
    pub(crate) fn apply(&mut self, command: &Command) -> Result<Outcome, Failure> {
        let begin = Instant::now();
        let view = self.state.clone();
        let outcome = self.state.apply(command);
        drop(view);
        self.longest = self.longest.max(begin.elapsed());
        Ok(outcome?)
    }

    /// Prints how long the command, or the slowest of the ticks that finish its work, blocks all other commands.
    pub(crate) fn measure(&mut self, operation: &str, command: &Command) -> Result<(), Failure> {
        self.longest = Duration::ZERO;
        self.apply(command)?;
        let own_ms = std::mem::take(&mut self.longest).as_secs_f64() * 1e3;
        let mut ticks = 0;
        while self.state.has_backlog() {
            self.apply(&Command::Tick { now_ms: NOW_MS })?;
            ticks += 1;
        }
        println!("{operation:<62} {own_ms:>8.1} {ticks:>6} {:>8.1}", self.longest.as_secs_f64() * 1e3);
        Ok(())
    }
}

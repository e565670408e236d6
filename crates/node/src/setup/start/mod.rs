//! Gives an empty folder its node: asks the peers until it can join their cluster or may create it. The reasons are in
//! `docs/design/forming-a-cluster.md`.

mod discovery;
#[cfg(test)]
mod simulation;

use std::fs::File;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use flotilla_api::join_token::{PeerState, Peers};
use flotilla_client::{Client, Endpoints, Login};
use flotilla_config::HostPort;
use flotilla_model::MemberRole;
use flotilla_pki::{TrustStore, discovery_client_config};
use futures::future::join_all;
use tokio::sync::watch;

use self::discovery::{Discovery, NextStep, Reply};
use super::preflight::{Obstacles, same_ports};
use super::restore::check_finished;
use super::trust::temporary_credentials;
use super::{InitError, InitOptions, InitReport, JoinOptions, JoinReport, Permission, init, join, random_number};
use crate::assembly::administration::{WaitingServer, WaitingStatus};
use crate::data_dir::{DataDir, DataDirError};

const ASK_EVERY: Duration = Duration::from_millis(500);
/// The pause after a failed attempt doubles up to this. An attempt that waits for an approval adds an entry to the log.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(8);
const ANSWER_DEADLINE: Duration = Duration::from_secs(5);
const LISTEN_QUEUE: i32 = 128;

/// The settings with which an empty folder gets its node.
pub struct StartOptions {
    /// The node's place, and the settings of the cluster if this node creates it.
    pub init: InitOptions,
    pub role: MemberRole,
    pub peers: Peers,
}

/// The way in which the folder got its node.
pub enum CreatedNode {
    First(InitReport),
    Joined(JoinReport),
}

/// A problem that waiting does not solve.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Options(#[from] InitError),
    #[error(transparent)]
    Obstacles(#[from] Obstacles),
    #[error("--peers does not contain this node, {0}: list its --name, and no port other than its --admin-port")]
    NotListed(HostPort),
    #[error("the first of --peers creates the cluster, so it cannot be a witness or a reserve: list a full node first")]
    FirstIsNotFull,
    #[error(
        "{0:?} contains data of a node, but no flotilla.toml: put that file back, or move the data away to join as a new node"
    )]
    NotEmpty(PathBuf),
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error("--admin-port: cannot listen on {address}: {source}")]
    Listen { address: SocketAddr, source: std::io::Error },
    #[error("TLS cannot be set up: {0}")]
    Tls(#[from] rustls::Error),
    #[error("the system's random number generator failed")]
    Random,
    #[error(transparent)]
    Other(#[from] anyhow::Error),
}

impl StartOptions {
    /// Checks the options against each other. They are checked at every start, so that a mistake shows before a disk is lost.
    pub fn check(&self) -> Result<(), StartError> {
        self.init.check()?;
        let Peers { own, addresses, .. } = &self.peers;
        let same = same_ports(&self.init.place);
        if !same.is_empty() {
            return Err(Obstacles(same).into());
        }
        match addresses.iter().position(|peer| peer == own) {
            None => Err(StartError::NotListed(own.clone())),
            Some(0) if self.role != MemberRole::Full => Err(StartError::FirstIsNotFull),
            Some(_) => Ok(()),
        }
    }
}

/// A process whose folder has no node. It holds the folder's lock, and answers on the admin port.
pub struct EmptyNode<'a> {
    options: &'a StartOptions,
    discovery: Discovery,
    tls: rustls::ClientConfig,
    status: watch::Sender<WaitingStatus>,
    server: WaitingServer,
    _lock: File,
}

impl<'a> EmptyNode<'a> {
    /// Refuses a folder with remains of a node, because the peers would take its answer as proof that no cluster exists.
    pub fn open(options: &'a StartOptions) -> Result<Self, StartError> {
        let place = &options.init.place;
        let peers = &options.peers;
        let dir = DataDir::open_or_create(&place.dir)?;
        let lock = dir.lock()?;
        check_finished(&dir)?;
        if [dir.config_file(), dir.raft(), dir.diverged_raft(), dir.blobs()].iter().any(|path| path.exists()) {
            return Err(StartError::NotEmpty(place.dir.clone()));
        }
        let discovery = Discovery::new(peers.own.clone(), peers.addresses.clone());
        let reasons = vec!["the node is asking its peers".to_owned()];
        let status = watch::Sender::new(WaitingStatus { state: discovery.empty(new_epoch()?), reasons });
        let address = place.listen(place.admin_port);
        let listener = flotilla_tcp::listen(address, LISTEN_QUEUE);
        let listener = listener.map_err(|source| StartError::Listen { address, source })?;
        let credentials = temporary_credentials(place, TrustStore::new())?;
        let server = WaitingServer::start(listener, &credentials, peers.clone(), status.subscribe());
        let server = server.map_err(anyhow::Error::from)?;
        Ok(Self { options, discovery, tls: discovery_client_config()?, status, server, _lock: lock })
    }

    /// Waits until the folder has a node. `tell` gets each new reason for waiting. If this is cancelled, the next start continues it.
    pub async fn create(&mut self, tell: impl Fn(&str)) -> Result<CreatedNode, StartError> {
        let mut retry_pause = ASK_EVERY;
        loop {
            let replies = join_all(self.discovery.others().map(|peer| self.ask(peer))).await;
            let step = match self.discovery.decide(&replies) {
                step @ (NextStep::Join(_) | NextStep::Create) => {
                    self.name_problem().await.map_or(step, |reason| NextStep::Wait(vec![reason]))
                }
                step => step,
            };
            let (reasons, pause) = match step {
                NextStep::Confirm => continue,
                NextStep::Wait(reasons) => (reasons, ASK_EVERY),
                step => {
                    self.status.send_modify(|status| status.state = PeerState::Joining);
                    let mut reasons = Vec::new();
                    if let Some(created) = self.attempt(step, &mut reasons).await {
                        return Ok(created);
                    }
                    reasons.extend(replies.into_iter().filter_map(Reply::into_reason));
                    let empty = self.discovery.empty(new_epoch()?);
                    self.status.send_modify(|status| status.state = empty);
                    retry_pause = (retry_pause * 2).min(RETRY_PAUSE_MAX);
                    (reasons, retry_pause)
                }
            };
            self.status.send_modify(|status| {
                reasons.iter().filter(|reason| !status.reasons.contains(reason)).for_each(|reason| tell(reason));
                status.reasons = reasons;
            });
            tokio::time::sleep(pause).await;
        }
    }

    /// Frees the admin port and the folder.
    pub async fn close(self) {
        self.server.stop().await;
    }

    async fn ask(&self, peer: &HostPort) -> Reply {
        let peers = &self.options.peers;
        let asked = async {
            let endpoints = Endpoints::new([format!("https://{peer}")]).with_patience(ANSWER_DEADLINE);
            let question = peers.question(peer)?;
            let answer = Client::through(&endpoints, self.tls.clone(), Login::None)?.discover(&question).await?;
            peers.open_answer(&question, &answer).map_err(|error| anyhow::anyhow!("https://{peer}: {error}"))
        };
        asked.await.map_or_else(|error| Reply::Unknown(error.to_string()), Reply::State)
    }

    /// A second process under a member's name would replace that member as soon as it pauses. So the name has to lead to this process.
    async fn name_problem(&self) -> Option<String> {
        let own = &self.options.peers.own;
        let cause = match self.ask(own).await {
            Reply::State(state) if state == self.status.borrow().state => return None,
            Reply::State(_) => "another node answers there".to_owned(),
            Reply::Unknown(cause) => cause,
        };
        Some(format!("the name {own} does not lead to this process: {cause}"))
    }

    /// Joins or creates, and adds the cause of each failure to `reasons`.
    async fn attempt(&self, step: NextStep, reasons: &mut Vec<String>) -> Option<CreatedNode> {
        let NextStep::Join(members) = step else {
            let created = init(&self.options.init).await;
            return created.map(CreatedNode::First).map_err(|error| reasons.push(error.to_string())).ok();
        };
        for (member, authority) in members {
            match self.join_through(&member, &authority).await {
                Ok(report) => return Some(CreatedNode::Joined(report)),
                Err(error) => reasons.push(format!("cannot join yet: {error}")),
            }
        }
        None
    }

    async fn join_through(&self, member: &HostPort, authority: &str) -> anyhow::Result<JoinReport> {
        let StartOptions { init, role, peers } = self.options;
        let permission = Permission::Peer { peers: peers.clone(), authority: authority.parse()? };
        let primary = format!("https://{member}");
        Ok(join(&JoinOptions { place: init.place.clone(), primary, permission, role: *role }).await?)
    }
}

fn new_epoch() -> Result<u64, StartError> {
    random_number().map(|number| number as u64).ok_or(StartError::Random)
}

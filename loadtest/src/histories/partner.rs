//! An account with its connections, and a record of when the cluster had faults.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use flotilla_api::AccountChange;
use parking_lot::Mutex;

use super::clients::{AccessPath, Client, ClientResult, Failure};
use super::generator::Choice;
use crate::driver::Target;

/// A healthy cluster responds within this time, even on a busy machine.
const HEALTHY_PATIENCE: Duration = Duration::from_secs(60);
/// How long to avoid a node that did not respond.
const AVOIDED_FOR: Duration = Duration::from_secs(1);

/// A temporary condition: a fault, or a tight quota.
#[derive(Default)]
pub(crate) struct Period {
    /// Whether the condition is active, and when it last ended.
    state: Mutex<(bool, Option<Instant>)>,
}

impl Period {
    pub(crate) fn endless() -> Self {
        Self { state: Mutex::new((true, None)) }
    }

    pub(super) fn begin(&self) {
        self.state.lock().0 = true;
    }

    pub(super) fn end(&self, at: Instant) {
        *self.state.lock() = (false, Some(at));
    }

    /// Whether the condition was active at any time after `since`.
    pub(super) fn touches(&self, since: Instant) -> bool {
        let (holds, ended) = *self.state.lock();
        holds || ended.is_some_and(|ended| ended >= since)
    }
}

pub(super) struct Connection {
    pub(super) client: Client,
    pub(super) way: AccessPath,
    /// When the connection was last known to work. A later fault may have closed it.
    pub(super) since: Instant,
    /// Names whose size this connection has queried. The server treats its next append to one of them as a resume.
    pub(super) asked: BTreeSet<String>,
}

pub(crate) struct FilePartner {
    pub(super) target: Arc<Target>,
    account: String,
    pub(super) faults: Arc<Period>,
    pub(super) tight_quota: Period,
    /// For each protocol and node, the pool holds at most as many connections as were ever in use at the same time.
    idle: Mutex<Vec<Connection>>,
    silent_nodes: Mutex<BTreeMap<u16, Instant>>,
}

impl FilePartner {
    pub(crate) fn new(target: Arc<Target>, account: String, faults: Arc<Period>) -> Self {
        let idle = Mutex::default();
        let silent_nodes = Mutex::default();
        Self { target, account, faults, tight_quota: Period::default(), idle, silent_nodes }
    }

    pub(super) fn nodes(&self) -> Vec<u16> {
        self.target.entrances().iter().map(|entrance| entrance.number).collect()
    }

    /// The chosen node, or the next one if it recently failed to respond.
    pub(super) fn way(&self, choice: Choice) -> AccessPath {
        let nodes = self.nodes();
        let silent = self.silent_nodes.lock();
        let in_turn = || nodes.iter().copied().cycle().skip(choice.node).take(nodes.len());
        let answers = |node: &u16| silent.get(node).is_none_or(|at| at.elapsed() > AVOIDED_FOR);
        AccessPath { protocol: choice.protocol, node: in_turn().find(answers).or(in_turn().next()).unwrap_or(1) }
    }

    /// Waits for a response. During a fault, the client gives up after `patience`.
    pub(super) async fn ask<T>(
        &self,
        way: AccessPath,
        patience: Duration,
        request: impl Future<Output = ClientResult<T>>,
    ) -> ClientResult<T> {
        let begun = Instant::now();
        let mut request = std::pin::pin!(request);
        let answer = loop {
            match tokio::time::timeout(patience, &mut request).await {
                Ok(answer) => break answer,
                Err(_) if !self.faults.touches(begun) && begun.elapsed() < HEALTHY_PATIENCE => {}
                Err(_) => break Err(Failure::NoAnswer(format!("waited {:.1?}", begun.elapsed()))),
            }
        };
        if let Err(Failure::NoAnswer(_)) = answer {
            self.silent_nodes.lock().insert(way.node, Instant::now());
        }
        answer
    }

    /// Returns an idle or new connection that has never queried the size of `unasked`.
    pub(super) async fn connect(
        &self,
        way: AccessPath,
        unasked: Option<&str>,
        patience: Duration,
    ) -> ClientResult<Connection> {
        let fits = |idle: &Connection| idle.way == way && unasked.is_none_or(|name| !idle.asked.contains(name));
        let found = {
            let mut idle = self.idle.lock();
            idle.iter().position(fits).map(|index| idle.remove(index))
        };
        if let Some(connection) = found {
            return Ok(connection);
        }
        let since = Instant::now();
        let client = self.ask(way, patience, Client::log_in(&self.target, way, &self.account)).await?;
        Ok(Connection { client, way, since, asked: BTreeSet::new() })
    }

    /// Keeps a connection for the next operation, unless its last request has left it in an unknown state.
    pub(super) fn release<T>(&self, mut connection: Connection, last: &ClientResult<T>) {
        if let Err(Failure::NoAnswer(_)) = last {
            return;
        }
        if last.is_ok() {
            connection.since = Instant::now();
        }
        self.idle.lock().push(connection);
    }

    /// Closes the idle connections.
    pub(crate) fn hang_up(&self) {
        self.idle.lock().clear();
    }

    pub(super) async fn create_account(&self) -> Result<()> {
        self.change(AccountChange { password: Some(self.target.password.clone()), ..AccountChange::default() }).await
    }

    /// Sets the quota to the current usage plus `spare_bytes`, and returns it.
    pub(super) async fn limit_quota(&self, spare_bytes: u64) -> Result<u64> {
        self.tight_quota.begin();
        let quota = self.target.ask(|client| client.account(&self.account)).await?.used_bytes + spare_bytes;
        self.change(AccountChange { quota_bytes: Some(Some(quota)), ..AccountChange::default() }).await?;
        Ok(quota)
    }

    pub(super) async fn lift_quota(&self) -> Result<()> {
        self.change(AccountChange { quota_bytes: Some(None), ..AccountChange::default() }).await?;
        self.tight_quota.end(Instant::now());
        Ok(())
    }

    async fn change(&self, change: AccountChange) -> Result<()> {
        let begun = Instant::now();
        loop {
            match self.target.ask(|client| client.put_account(&self.account, &change, None)).await {
                Err(_) if begun.elapsed() < HEALTHY_PATIENCE => tokio::time::sleep(super::RETRY_PAUSE).await,
                changed => return changed.map(drop).with_context(|| format!("cannot change {}", self.account)),
            }
        }
    }
}

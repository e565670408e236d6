//! The cluster under load, as its clients and its administrators see it.

use std::collections::BTreeSet;
use std::future::Future;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use flotilla_api::NodeId;
use flotilla_client::{Client, ClientError};
use flotilla_local_cluster::{https_client, tls_client_config};
use futures::future::join_all;
use parking_lot::RwLock;

use crate::scenario::EntryNodes;

/// Timeout for requests to a node; a frozen node never answers.
const ASK_TIMEOUT: Duration = Duration::from_secs(5);
/// A load balancer would not wait longer than this.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(2);
/// The limit on node joins and certificate renewals in one run. The run fails beyond it.
const ENTRANCES_MAX: usize = 1024;

/// Where a node serves SFTP and FTPS.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FilePorts {
    pub(crate) sftp: SocketAddr,
    pub(crate) ftps: SocketAddr,
}

/// The addresses and clients for reaching one node.
pub(crate) struct NodeEndpoint {
    /// Numbered from 1, in the order in which the nodes joined.
    pub(crate) number: u16,
    pub(crate) gateway: String,
    /// Known only for nodes that the harness has started.
    pub(crate) file_ports: Option<FilePorts>,
    pub(crate) administrator: Client,
    /// True until the node leaves or a newer `NodeEndpoint` replaces this one.
    is_open: AtomicBool,
    /// The result of the load balancer's health check.
    is_ready: AtomicBool,
    /// Whether an operator has taken the node out of the load balancer.
    is_taken_out: AtomicBool,
}

impl NodeEndpoint {
    async fn check_health(&self) {
        let answer = tokio::time::timeout(HEALTH_TIMEOUT, self.administrator.ready()).await;
        self.is_ready.store(matches!(answer, Ok(Ok(ready)) if ready.is_ready), Ordering::Relaxed);
    }
}

pub(crate) struct Target {
    /// Append-only, so that requests in flight keep their entrance when nodes join and leave.
    entrances: Box<[OnceLock<NodeEndpoint>]>,
    count: AtomicUsize,
    /// The client for partner requests. All loads share it, so that they all trust the cluster's current CAs.
    http: RwLock<reqwest::Client>,
    /// A TLS configuration with the same CAs, for FTPS.
    tls: RwLock<Arc<rustls::ClientConfig>>,
    /// Password of the accounts that the harness creates. It must not be publicly known, because the cluster may be a real one.
    pub(crate) password: String,
    /// The address at which the nodes reach programs on this machine.
    pub(crate) outside: IpAddr,
    /// Members that were killed for good.
    pub(crate) lost: RwLock<Vec<NodeId>>,
    /// The primary's node number at the last lookup.
    primary: AtomicU16,
}

impl Target {
    /// `authorities` are files with the CAs to trust.
    pub(crate) fn new(authorities: &BTreeSet<PathBuf>) -> Result<Self> {
        Ok(Self {
            entrances: (0..ENTRANCES_MAX).map(|_| OnceLock::new()).collect(),
            count: AtomicUsize::new(0),
            http: RwLock::new(client(authorities)?),
            tls: RwLock::new(tls(authorities)?),
            password: format!("{:032x}", rand::random::<u128>()),
            outside: Ipv4Addr::LOCALHOST.into(),
            lost: RwLock::default(),
            primary: AtomicU16::new(1),
        })
    }

    pub(crate) fn http(&self) -> reqwest::Client {
        self.http.read().clone()
    }

    pub(crate) fn tls(&self) -> Arc<rustls::ClientConfig> {
        self.tls.read().clone()
    }

    pub(crate) fn trust(&self, authorities: &BTreeSet<PathBuf>) -> Result<()> {
        *self.http.write() = client(authorities)?;
        *self.tls.write() = tls(authorities)?;
        Ok(())
    }

    /// Registers how to reach a node from now on.
    pub(crate) fn open(
        &self,
        number: u16,
        gateway: String,
        file_ports: Option<FilePorts>,
        administrator: Client,
    ) -> Result<()> {
        let [is_open, is_ready, is_taken_out] = [true, true, false].map(AtomicBool::new);
        let entrance = NodeEndpoint { number, gateway, file_ports, administrator, is_open, is_ready, is_taken_out };
        let place = self.entrances.get(self.count.fetch_add(1, Ordering::Relaxed));
        let place = place.context("too many node joins or certificate changes in one run")?;
        let former = self.entrances().into_iter().find(|entrance| entrance.number == number);
        // No other caller can have claimed this slot.
        let _ = place.set(entrance);
        if let Some(former) = former {
            former.is_open.store(false, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Marks a node as no longer a member.
    pub(crate) fn close(&self, number: u16) {
        for entrance in self.entrances().into_iter().filter(|entrance| entrance.number == number) {
            entrance.is_open.store(false, Ordering::Relaxed);
        }
    }

    /// The nodes, in the order in which they joined.
    pub(crate) fn entrances(&self) -> Vec<&NodeEndpoint> {
        let places = &self.entrances[..self.count.load(Ordering::Relaxed).min(ENTRANCES_MAX)];
        let open = places.iter().filter_map(OnceLock::get).filter(|entrance| entrance.is_open.load(Ordering::Relaxed));
        let mut open: Vec<_> = open.collect();
        open.sort_by_key(|entrance| entrance.number);
        open
    }

    pub(crate) fn entrance(&self, number: u16) -> Result<&NodeEndpoint> {
        let found = self.entrances().into_iter().find(|entrance| entrance.number == number);
        found.with_context(|| format!("node {number} is not a member"))
    }

    /// Tries the nodes in turn until one responds.
    pub(crate) async fn ask<'a, T, F>(&'a self, question: impl Fn(&'a Client) -> F) -> Result<T>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        let mut last = None;
        for client in self.entrances().into_iter().map(|entrance| &entrance.administrator) {
            match tokio::time::timeout(ASK_TIMEOUT, question(client)).await {
                Ok(Ok(answer)) => return Ok(answer),
                Ok(Err(error @ ClientError::Refused { .. })) if !error.is_retryable() => return Err(error.into()),
                Ok(Err(error)) => last = Some(anyhow::Error::from(error)),
                Err(_) => last = Some(anyhow::anyhow!("{} did not respond within {ASK_TIMEOUT:?}", client.url())),
            }
        }
        match last {
            Some(error) => Err(error.context("no node is responding")),
            None => bail!("there is no node to ask"),
        }
    }

    /// The primary's node number, according to the most recent information from any node.
    pub(crate) async fn find_primary(&self) -> Result<u16> {
        let status = self.ask(Client::cluster).await?;
        let leads = status.primary.context("there is no primary at the moment")?;
        let node = status.nodes.iter().find(|node| node.node == leads).context("the primary is not a member")?;
        let entrances = self.entrances();
        let primary = entrances.iter().find(|entrance| entrance.administrator.url() == node.admin_url);
        let primary =
            primary.with_context(|| format!("the primary, {}, is not one of the nodes under load", node.name))?;
        self.primary.store(primary.number, Ordering::Relaxed);
        Ok(primary.number)
    }

    /// Takes a node out of the load balancer, or puts it back.
    pub(crate) fn take_out(&self, number: u16, is_taken_out: bool) {
        for entrance in self.entrances().into_iter().filter(|entrance| entrance.number == number) {
            entrance.is_taken_out.store(is_taken_out, Ordering::Relaxed);
        }
    }

    /// Asks each node whether it should get traffic.
    pub(crate) async fn check_health(&self) {
        join_all(self.entrances().into_iter().map(NodeEndpoint::check_health)).await;
    }

    /// The gateway for attempt `attempt` of operation `number`.
    pub(crate) fn gateway(&self, through: EntryNodes, number: u64, attempt: u64) -> &str {
        let mut entrances = self.entrances();
        let gets_traffic = |entrance: &&NodeEndpoint| {
            entrance.is_ready.load(Ordering::Relaxed) && !entrance.is_taken_out.load(Ordering::Relaxed)
        };
        if through == EntryNodes::Balanced && entrances.iter().any(gets_traffic) {
            entrances.retain(gets_traffic);
        }
        let nodes = entrances.len();
        let primary = self.primary.load(Ordering::Relaxed);
        let primary = entrances.iter().position(|entrance| entrance.number == primary).unwrap_or(0);
        let first = match through {
            EntryNodes::All | EntryNodes::Balanced => number as usize,
            EntryNodes::Primary => primary,
            EntryNodes::Secondaries if nodes == 1 => 0,
            EntryNodes::Secondaries => primary + 1 + number as usize % (nodes - 1),
        };
        &entrances[(first + attempt as usize) % nodes].gateway
    }
}

fn client(authorities: &BTreeSet<PathBuf>) -> Result<reqwest::Client> {
    https_client(&authorities.iter().collect::<Vec<_>>())
}

fn tls(authorities: &BTreeSet<PathBuf>) -> Result<Arc<rustls::ClientConfig>> {
    tls_client_config(&authorities.iter().collect::<Vec<_>>()).map(Arc::new)
}

#[cfg(test)]
mod tests {
    use flotilla_client::Login;

    use super::*;

    fn target(gateways: &[&str]) -> Target {
        let target = Target::new(&BTreeSet::new()).unwrap();
        for (number, gateway) in (1..).zip(gateways) {
            let tls = tls_client_config(&[] as &[PathBuf]).unwrap();
            let administrator = Client::new("https://a", tls, Login::None).unwrap();
            target.open(number, (*gateway).to_owned(), None, administrator).unwrap();
        }
        target
    }

    #[test]
    fn a_retry_goes_to_another_node() {
        let target = target(&["a", "b", "c"]);
        target.primary.store(2, Ordering::Relaxed);
        let tries = |through, number| [0, 1, 2].map(|attempt| target.gateway(through, number, attempt));
        assert_eq!(tries(EntryNodes::All, 5), ["c", "a", "b"]);
        assert_eq!(tries(EntryNodes::Primary, 5), ["b", "c", "a"]);
        assert_eq!([0, 1, 2].map(|number| target.gateway(EntryNodes::Secondaries, number, 0)), ["c", "a", "c"]);
    }

    #[test]
    fn the_load_balancer_skips_unready_and_drained_nodes() {
        let target = target(&["a", "b", "c"]);
        let chosen = || [0, 1, 2].map(|number| target.gateway(EntryNodes::Balanced, number, 0));
        assert_eq!(chosen(), ["a", "b", "c"]);
        target.take_out(1, true);
        assert_eq!(chosen(), ["b", "c", "b"]);
        target.entrance(3).unwrap().is_ready.store(false, Ordering::Relaxed);
        assert_eq!(chosen(), ["b"; 3]);
        target.take_out(2, true);
        assert_eq!(chosen(), ["a", "b", "c"], "it sends them somewhere");
    }

    #[test]
    fn a_node_that_has_left_gets_no_more_requests() {
        let target = target(&["a", "b", "c"]);
        target.close(2);
        assert_eq!([0, 1, 2].map(|number| target.gateway(EntryNodes::All, number, 0)), ["a", "c", "a"]);
        assert!(target.entrance(2).is_err());
        let again = target.entrance(3).unwrap().administrator.clone();
        target.open(3, "d".to_owned(), None, again).unwrap();
        assert_eq!([0, 1].map(|number| target.gateway(EntryNodes::All, number, 0)), ["a", "d"]);
    }
}

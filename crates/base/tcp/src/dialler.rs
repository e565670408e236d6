//! Connects to a host using both its resolved and its remembered addresses.

use std::collections::BTreeMap;
use std::fmt;
use std::future::ready;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures::FutureExt;
use futures::future::Either;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::name_cache::{Lookup, LookupError, NameCache};
use crate::race::{Candidates, race};

/// Connects to hosts and remembers the working address of each. Clones share these addresses.
#[derive(Clone, Default)]
pub struct Dialler {
    names: NameCache,
}

impl Dialler {
    /// Connects to a host, given as a name or an address. `limit` is the timeout per address; the lookup has its own timeout.
    ///
    /// `ConnectionRefused` means that the host is up but nothing is listening.
    pub async fn dial(&self, host: &str, port: u16, limit: Duration) -> io::Result<TcpStream> {
        if let Ok(address) = host.parse() {
            return connect_to(address, port, limit).await;
        }
        let (candidates, lookup) = self.names.candidates(host).await?;
        self.reach(host, candidates, lookup, port, limit).await.map(|(_, stream)| stream)
    }

    /// Resolves a host name for a caller that opens its own connection. The address that responds on this port comes first.
    pub async fn locate(&self, host: &str, port: u16, limit: Duration) -> io::Result<Vec<IpAddr>> {
        let (candidates, lookup) = self.names.candidates(host).await?;
        if let ([only], None) = (&candidates.addresses[..], &lookup) {
            return Ok(vec![*only]);
        }
        let mut addresses = candidates.addresses.clone();
        let (first, _) = self.reach(host, candidates, lookup, port, limit).await?;
        addresses.retain(|address| *address != first);
        addresses.insert(0, first);
        Ok(addresses)
    }

    async fn reach(
        &self,
        host: &str,
        candidates: Candidates,
        lookup: Option<Lookup>,
        port: u16,
        limit: Duration,
    ) -> io::Result<(IpAddr, TcpStream)> {
        let more = match lookup {
            Some(lookup) => Either::Left(lookup.map(Result::unwrap_or_default)),
            None => Either::Right(ready(Vec::new())),
        };
        let (address, stream) = race(candidates, more.fuse(), |address| connect_to(address, port, limit)).await?;
        self.names.prove(host, address);
        Ok((address, stream))
    }

    /// Records an address to use while DNS is unavailable.
    pub fn remember(&self, host: &str, address: IpAddr) {
        self.names.prove(host, address);
    }

    /// The last working address of each host.
    pub fn remembered(&self) -> BTreeMap<String, IpAddr> {
        self.names.proven().into_iter().collect()
    }

    /// Returns a receiver that is notified of every future change to [`Dialler::remembered`].
    pub fn changes(&self) -> watch::Receiver<()> {
        self.names.changes()
    }
}

impl fmt::Debug for Dialler {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Dialler").field("remembered", &self.remembered()).finish()
    }
}

/// Resolves a host with the system's resolver.
pub async fn look_up(host: &str) -> Result<Vec<IpAddr>, LookupError> {
    match host.parse() {
        Ok(address) => Ok(vec![address]),
        Err(_) => NameCache::default().find(host).await,
    }
}

/// Connects to whichever of a host's addresses answers first. `limit` is the timeout per address.
pub async fn connect(addresses: &[IpAddr], port: u16, limit: Duration) -> io::Result<TcpStream> {
    let candidates = Candidates { addresses: addresses.to_vec(), proven: None };
    let connected = race(candidates, ready(Vec::new()).fuse(), |address| connect_to(address, port, limit)).await;
    connected.map(|(_, stream)| stream)
}

async fn connect_to(address: IpAddr, port: u16, limit: Duration) -> io::Result<TcpStream> {
    match timeout(limit, TcpStream::connect(SocketAddr::new(address, port))).await {
        Ok(connected) => connected,
        Err(_) => Err(io::Error::new(ErrorKind::TimedOut, format!("no response within {limit:?}"))),
    }
}

//! An in-memory network for the mesh. Addresses are names in a table. A connection is a pair of bounded buffers with a carrier between them
//! that can delay data, hold it back (partition) or drop it (crash). It uses only tokio's clock and its own seeded generator, so it is
//! deterministic under a paused clock.

mod connection;
mod injector;
mod listener;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::io::DuplexStream;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::network::{BoxedStream, Listener, Network};
use injector::FaultInjector;
use listener::MemoryListener;

pub use injector::MemoryFaults;

/// The limit on connections that are not yet accepted. Further ones are refused, as with a full listen queue.
const LISTEN_QUEUE_LENGTH: usize = 1024;

/// An in-memory network, as seen by one node; see [`MemoryNetwork::node`].
#[derive(Clone)]
pub struct MemoryNetwork {
    name: String,
    shared: Arc<Shared>,
}

struct Shared {
    table: Mutex<Table>,
    injector: FaultInjector,
}

#[derive(Default)]
struct Table {
    /// The host of each address, whether or not anything listens there.
    hosts: BTreeMap<String, String>,
    listeners: BTreeMap<String, Entry>,
    connections: Vec<Connection>,
    binds: u64,
}

struct Entry {
    /// Distinguishes this listener from an earlier one at the same address.
    number: u64,
    connections: mpsc::Sender<(DuplexStream, String)>,
}

/// A connection between two nodes. Its token is cancelled when it ends.
struct Connection {
    ends: [String; 2],
    over: CancellationToken,
}

impl MemoryNetwork {
    /// A network that delays each piece of data by `delay` in each direction.
    pub fn new(delay: Duration) -> Self {
        let network = Self::seeded(0);
        network.set_faults(MemoryFaults { delay_min: delay, delay_max: delay, stalls_per_mille: 0 });
        network
    }

    /// A network without delays, whose faults are drawn from a generator with this seed.
    pub fn seeded(seed: u64) -> Self {
        let shared = Shared { table: Mutex::default(), injector: FaultInjector::new(seed) };
        Self { name: String::new(), shared: Arc::new(shared) }
    }

    /// Returns the same network as seen by the named node.
    pub fn node(&self, name: &str) -> Self {
        Self { name: name.to_owned(), shared: self.shared.clone() }
    }

    /// Sets the delays and stalls of all connections, including existing ones.
    pub fn set_faults(&self, faults: MemoryFaults) {
        self.shared.injector.set_faults(faults);
    }

    /// Holds back all data and new connections between two nodes until [`MemoryNetwork::heal`].
    pub fn partition(&self, first: &str, second: &str) {
        self.cut(first, second);
        self.cut(second, first);
    }

    /// Holds back all data from one node to another, until [`MemoryNetwork::heal`].
    pub fn cut(&self, from: &str, to: &str) {
        self.shared.injector.cut(from, to);
    }

    /// For tests: ends one [`MemoryNetwork::cut`], and delivers the delayed data.
    pub fn end_cut(&self, from: &str, to: &str) {
        self.shared.injector.end_cut(from, to);
    }

    /// Ends all partitions.
    pub fn heal(&self) {
        self.shared.injector.heal();
    }

    /// Breaks all connections between two nodes, like a firewall that has lost its connection state.
    pub fn reset(&self, first: &str, second: &str) {
        self.end_connections(|ends| ends.iter().any(|end| end == first) && ends.iter().any(|end| end == second));
    }

    /// Drops all listeners and connections of a node, as if its process had exited.
    pub fn crash(&self, name: &str) {
        let mut table = self.shared.table.lock();
        let Table { hosts, listeners, .. } = &mut *table;
        listeners.retain(|address, _| hosts.get(address).is_none_or(|host| host != name));
        drop(table);
        self.end_connections(|ends| ends.iter().any(|end| end == name));
    }

    fn end_connections(&self, concerns: impl Fn(&[String; 2]) -> bool) {
        let table = self.shared.table.lock();
        table.connections.iter().filter(|one| concerns(&one.ends)).for_each(|one| one.over.cancel());
    }
}

impl Network for MemoryNetwork {
    fn dial<'a>(&'a self, address: &'a str, limit: Duration) -> BoxFuture<'a, io::Result<BoxedStream>> {
        Box::pin(async move {
            let connected = tokio::time::timeout(limit, self.connect(address)).await;
            connected.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
        })
    }

    fn bind<'a>(&'a self, address: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let (connections, incoming) = mpsc::channel(LISTEN_QUEUE_LENGTH);
            let mut table = self.shared.table.lock();
            table.binds += 1;
            let number = table.binds;
            let address = match address.strip_suffix(":0") {
                Some(host) => format!("{host}:{number}"),
                None => address.to_owned(),
            };
            if table.listeners.contains_key(&address) {
                return Err(io::ErrorKind::AddrInUse.into());
            }
            table.hosts.insert(address.clone(), self.name.clone());
            table.listeners.insert(address.clone(), Entry { number, connections });
            Ok(Box::new(MemoryListener::new(address, number, incoming, self.shared.clone())) as Box<dyn Listener>)
        })
    }
}

impl MemoryNetwork {
    /// Waits for as long as the host is cut off.
    async fn connect(&self, address: &str) -> io::Result<BoxedStream> {
        let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
        let host = self.shared.table.lock().hosts.get(address).cloned().ok_or_else(refused)?;
        // A host that is cut off cannot refuse a connection, because the refusal would not arrive either.
        self.shared.injector.joined(&self.name, &host).await;
        self.shared.injector.joined(&host, &self.name).await;
        tokio::time::sleep(self.shared.injector.delay()).await;
        let mut table = self.shared.table.lock();
        let entry = table.listeners.get(address).ok_or_else(refused)?;
        let over = CancellationToken::new();
        let (near, far) = connection::connect(&self.shared, [&self.name, &host], over.clone());
        entry.connections.try_send((far, self.name.clone())).map_err(|_| refused())?;
        table.connections.retain(|connection| !connection.over.is_cancelled());
        table.connections.push(Connection { ends: [self.name.clone(), host], over });
        Ok(Box::new(near))
    }
}

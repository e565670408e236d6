//! A TCP relay that counts the connections to a server. It can drop their traffic as a firewall does, and change the server as a load
//! balancer does.

use std::io;
use std::sync::Arc;

use anyhow::Result;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};

#[derive(Clone, Copy, Debug, Default)]
pub struct ConnectionCounts {
    pub total: usize,
    /// Connections on which the server has sent something, and that the client has not closed.
    pub open: usize,
    pub open_max: usize,
    /// Connections that were closed immediately. They do not count in `total`.
    pub refused: usize,
    target: u16,
    admits_only_one: bool,
    /// The traffic of the first connections, up to this number, is dropped.
    silenced: usize,
}

pub struct CountingRelay {
    pub port: u16,
    counts: Arc<Mutex<ConnectionCounts>>,
    /// Owns the connections. The task ends when the relay is dropped.
    listener: JoinHandle<()>,
}

impl Drop for CountingRelay {
    fn drop(&mut self) {
        self.listener.abort();
    }
}

impl CountingRelay {
    pub async fn start(target: u16) -> Result<Self> {
        let counts = Arc::new(Mutex::new(ConnectionCounts { target, ..ConnectionCounts::default() }));
        let socket = TcpListener::bind("127.0.0.1:0").await?;
        let port = socket.local_addr()?.port();
        let shared = Arc::clone(&counts);
        let listener = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = socket.accept().await {
                connections.spawn(relay(client, Arc::clone(&shared)));
                while connections.try_join_next().is_some() {}
            }
        });
        Ok(Self { port, counts, listener })
    }

    pub fn counts(&self) -> ConnectionCounts {
        *self.counts.lock()
    }

    /// Sends new connections to another port. The existing ones stay.
    pub fn redirect(&self, target: u16) {
        self.counts.lock().target = target;
    }

    /// From now on, refuses new connections while another one is open.
    pub fn admit_only_one(&self) {
        self.counts.lock().admits_only_one = true;
    }

    /// Drops all further traffic of the existing connections, without closing them.
    pub fn silence_connections(&self) {
        let mut counts = self.counts.lock();
        counts.silenced = counts.total;
    }
}

async fn relay(mut client: TcpStream, counts: Arc<Mutex<ConnectionCounts>>) -> io::Result<()> {
    let ConnectionCounts { total: number, open, target, admits_only_one, .. } = *counts.lock();
    if admits_only_one && open > 0 {
        counts.lock().refused += 1;
        return Ok(());
    }
    counts.lock().total += 1;
    let mut server = TcpStream::connect(("127.0.0.1", target)).await?;
    client.set_nodelay(true).and(server.set_nodelay(true))?;
    let mut up = vec![0; 65536];
    let mut down = vec![0; 65536];
    let mut is_counted = false;
    loop {
        let (read, is_down) = tokio::select! {
            read = client.read(&mut up) => (read, false),
            read = server.read(&mut down) => (read, true),
        };
        let Ok(length @ 1..) = read else { break };
        if is_down && !is_counted {
            is_counted = true;
            let mut counts = counts.lock();
            counts.open += 1;
            counts.open_max = counts.open_max.max(counts.open);
        }
        let (to, bytes) = if is_down { (&mut client, &down) } else { (&mut server, &up) };
        let is_silenced = number < counts.lock().silenced;
        if !is_silenced && to.write_all(&bytes[..length]).await.is_err() {
            break;
        }
    }
    counts.lock().open -= usize::from(is_counted);
    Ok(())
}

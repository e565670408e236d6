//! A TCP relay that delays the bytes of both directions and counts connections. Unlike a delay of packets, it needs no root, and it does not
//! delay TCP's own handshake or limit its window.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Result;
use tokio::io::{self, AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

/// Large reads keep the work for each byte small, also in a development build.
const READ_BYTES: usize = 256 << 10;
/// The reads that can be on their way in one direction. If there are more, the sender waits. SSH's windows allow far fewer.
const READS_MAX: usize = 4096;

/// The relay and its connections end when this value is dropped.
pub(super) struct Relay {
    pub(super) port: u16,
    connections: Arc<AtomicU64>,
    _listening: JoinSet<()>,
}

impl Relay {
    /// Forwards to `target_port`. Both ports are on the loopback interface.
    pub(super) async fn start(target_port: u16, round_trip: Duration) -> Result<Self> {
        Self::start_at((Ipv4Addr::LOCALHOST, 0).into(), target_port, round_trip).await
    }

    /// Like [`Self::start`], but listens on the given address.
    pub(super) async fn start_at(address: SocketAddr, target_port: u16, round_trip: Duration) -> Result<Self> {
        let listener = TcpListener::bind(address).await?;
        let port = listener.local_addr()?.port();
        let connections = Arc::new(AtomicU64::new(0));
        let counted = Arc::clone(&connections);
        let mut listening = JoinSet::new();
        listening.spawn(async move {
            let mut open = JoinSet::new();
            while let Ok((near, _)) = listener.accept().await {
                counted.fetch_add(1, Ordering::Relaxed);
                // A broken connection is closed, and its client reports that.
                open.spawn(forward(near, target_port, round_trip / 2));
                while open.try_join_next().is_some() {}
            }
        });
        Ok(Self { port, connections, _listening: listening })
    }

    pub(super) fn connections(&self) -> u64 {
        self.connections.load(Ordering::Relaxed)
    }
}

async fn forward(near: TcpStream, target_port: u16, delay: Duration) -> io::Result<()> {
    let far = TcpStream::connect((Ipv4Addr::LOCALHOST, target_port)).await?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    let (from_near, to_near) = near.into_split();
    let (from_far, to_far) = far.into_split();
    tokio::try_join!(copy_later(from_near, to_far, delay), copy_later(from_far, to_near, delay)).map(|_| ())
}

async fn copy_later(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, delay: Duration) -> io::Result<()> {
    let (sender, mut receiver) = mpsc::channel::<(Instant, Vec<u8>)>(READS_MAX);
    let read = async move {
        let mut buffer = vec![0; READ_BYTES];
        while let Ok(length @ 1..) = from.read(&mut buffer).await {
            if sender.send((Instant::now() + delay, buffer[..length].to_vec())).await.is_err() {
                break;
            }
        }
        io::Result::Ok(())
    };
    let write = async move {
        while let Some((due, bytes)) = receiver.recv().await {
            if due > Instant::now() {
                sleep_until(due).await;
            }
            to.write_all(&bytes).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(read, write).map(|_| ())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn bytes_return_unchanged_after_the_round_trip() {
        let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let round_trip = Duration::from_millis(80);
        let relay = Relay::start(server.local_addr().unwrap().port(), round_trip).await.unwrap();
        let sent: Vec<u8> = (0..3 * READ_BYTES).map(|index| (index % 251) as u8).collect();
        let echo = async {
            let (mut from, mut to) = server.accept().await.unwrap().0.into_split();
            io::copy(&mut from, &mut to).await.unwrap();
        };
        let ask = async {
            let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, relay.port)).await.unwrap();
            stream.write_all(&sent).await.unwrap();
            stream.shutdown().await.unwrap();
            let mut received = Vec::new();
            stream.read_to_end(&mut received).await.unwrap();
            received
        };
        let begun = Instant::now();
        let ((), received) = tokio::join!(echo, ask);
        assert!(received == sent && begun.elapsed() >= round_trip);
        assert_eq!(relay.connections(), 1);
    }
}

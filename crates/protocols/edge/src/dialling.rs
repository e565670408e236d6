//! The node side of outgoing connections: reaches a server through the first Edge that works. Nothing here dials a server directly.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use flotilla_config::EdgeDestination;
use flotilla_tcp::{EdgeDialler, EdgePath};
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};

use crate::destinations::ListVersion;
use crate::detours::ServerPort;
use crate::tunnels::{Edges, Tunnel};
use crate::wire::{DialAnswer, DialRequest, Intent, JOINED, TAKEN, expect_byte, receive, send, send_byte};

/// A frozen Edge accepts connections and then stays silent, so the next Edge is greeted after this time.
const STAGGER: Duration = Duration::from_millis(500);
/// The longest name that DNS allows.
const HOST_BYTES_MAX: usize = 254;
/// This many destinations with the longest names fit in one document.
const DESTINATIONS_PER_DOCUMENT: usize = 128;
const SILENT: &str = "the Edge did not respond in time";

/// The server that a node wants to reach.
#[derive(Clone, Copy)]
struct DialTarget<'a> {
    host: &'a str,
    port: u16,
    control_address: Option<IpAddr>,
}

impl EdgeDialler for Edges {
    fn dial<'a>(
        &'a self,
        edges: &'a [String],
        host: &'a str,
        port: u16,
        limit: Duration,
    ) -> BoxFuture<'a, io::Result<(TcpStream, EdgePath)>> {
        Box::pin(async move {
            self.reach(self.ordered(edges, host, port), DialTarget { host, port, control_address: None }, limit).await
        })
    }

    fn dial_data<'a>(&'a self, path: &'a EdgePath, port: u16, limit: Duration) -> BoxFuture<'a, io::Result<TcpStream>> {
        Box::pin(async move {
            let target = DialTarget { host: &path.host, port, control_address: Some(path.address) };
            let reached = self.reach(vec![path.edge.as_str()], target, limit).await;
            if let Err(error) = &reached {
                let reason = error.to_string();
                self.detours.lock().note_failure(&path.edge, &path.host, ServerPort::Passive, &reason, Instant::now());
            }
            Ok(reached?.0)
        })
    }
}

impl Edges {
    /// Edges that have stopped reporting to this node come last, after those that have failed to reach the server. All are still tried.
    fn ordered<'a>(&self, edges: &'a [String], host: &str, port: u16) -> Vec<&'a str> {
        let mut ordered = edges.iter().map(String::as_str).collect::<Vec<_>>();
        let now = Instant::now();
        let reports = self.reports.lock();
        let detours = self.detours.lock();
        ordered.sort_by_key(|edge| {
            (!reports.keys().any(|name| name.as_str() == *edge), detours.last_failure(edge, host, port, now))
        });
        ordered
    }

    /// Also tries the next Edge if an Edge responds but cannot reach the server, since its own uplink may have failed.
    async fn reach(
        &self,
        mut left: Vec<&str>,
        target: DialTarget<'_>,
        limit: Duration,
    ) -> io::Result<(TcpStream, EdgePath)> {
        let deadline = Instant::now() + limit;
        let mut failures = Vec::new();
        let mut bypassed = Vec::new();
        while let Some((edge, tunnel)) = self.greet(&mut left, &mut failures, deadline).await {
            let share = deadline.saturating_duration_since(Instant::now()) / (left.len() as u32 + 1);
            // The Edge gives up earlier than the node, so that its reason arrives.
            let reason = match timeout(share, self.request(edge, tunnel, target, share * 4 / 5)).await {
                Ok(Ok((socket, address))) => {
                    self.note_path(edge, &bypassed, target);
                    return Ok((socket, EdgePath { edge: edge.to_owned(), host: target.host.to_owned(), address }));
                }
                Ok(Err(error)) => error.to_string(),
                Err(_) => SILENT.to_owned(),
            };
            failures.push(format!("{edge}: {reason}"));
            bypassed.push((edge, reason));
        }
        let DialTarget { host, port, .. } = target;
        Err(io::Error::other(format!("no Edge can connect to {host} port {port} ({})", failures.join("; "))))
    }

    /// Failures count against an Edge only if another one has reached the server. Otherwise the server itself may be down.
    fn note_path(&self, edge: &str, bypassed: &[(&str, String)], target: DialTarget<'_>) {
        let DialTarget { host, port, control_address } = target;
        let server_port = if control_address.is_some() { ServerPort::Passive } else { ServerPort::Listed(port) };
        let mut detours = self.detours.lock();
        detours.note_success(edge, host, server_port);
        for (failed, reason) in bypassed {
            tracing::warn!(edge = %failed, host, port, %reason, next = edge, "an Edge could not connect to a server");
            detours.note_failure(failed, host, server_port, reason, Instant::now());
        }
    }

    /// Returns the first Edge that welcomes this node. That Edge, and each one that has failed, is removed from `left`.
    async fn greet<'a>(
        &self,
        left: &mut Vec<&'a str>,
        failures: &mut Vec<String>,
        deadline: Instant,
    ) -> Option<(&'a str, Tunnel)> {
        let mut greetings = FuturesUnordered::new();
        let mut waiting = left.clone().into_iter();
        loop {
            // Each failure, and each pause without an answer, adds the next Edge.
            if let Some(edge) = waiting.next() {
                greetings
                    .push(async move { (edge, timeout_at(deadline, self.connect_by_name(edge, Intent::Dial)).await) });
            }
            let Ok(finished) = timeout(STAGGER, greetings.next()).await else { continue };
            let (edge, greeted) = finished?;
            left.retain(|other| *other != edge);
            match greeted {
                Ok(Ok(tunnel)) => return Some((edge, tunnel)),
                Ok(Err(error)) => failures.push(format!("{edge}: {error}")),
                Err(_) => failures.push(format!("{edge}: {SILENT}")),
            }
        }
    }

    /// Returns the socket that carries the server's bytes, and the server's address.
    async fn request(
        &self,
        edge: &str,
        mut tunnel: Tunnel,
        target: DialTarget<'_>,
        limit: Duration,
    ) -> io::Result<(TcpStream, IpAddr)> {
        let view = self.log.view();
        let DialTarget { host, port, control_address } = target;
        let list = ListVersion { index: view.index, digest: view.state.integrations.digest() };
        let timeout_ms = u32::try_from(limit.as_millis()).unwrap_or(u32::MAX);
        send(&mut tunnel, &DialRequest { host: host.to_owned(), port, control_address, timeout_ms, list }).await?;
        let mut answer: DialAnswer = receive(&mut tunnel).await?;
        if matches!(answer, DialAnswer::NeedsList) {
            send_list(&mut tunnel, (self.destinations)(&view.state, edge)).await?;
            answer = receive(&mut tunnel).await?;
        }
        let address = match answer {
            DialAnswer::Connected { address } => address,
            DialAnswer::Failed { reason } => return Err(io::Error::other(reason.replace(char::is_control, " "))),
            DialAnswer::NeedsList => return Err(io::ErrorKind::InvalidData.into()),
        };
        send_byte(&mut tunnel, TAKEN).await?;
        let (mut socket, _) = tunnel.into_inner();
        expect_byte(&mut socket, JOINED).await?;
        Ok((socket, address))
    }
}

async fn send_list(tunnel: &mut Tunnel, mut list: Vec<EdgeDestination>) -> io::Result<()> {
    // A longer name cannot be resolved, and must not make the list unreadable for other sites.
    list.retain(|destination| destination.host.len() <= HOST_BYTES_MAX);
    for part in list.chunks(DESTINATIONS_PER_DOCUMENT) {
        send(tunnel, &part).await?;
    }
    send(tunnel, &Vec::<EdgeDestination>::new()).await
}

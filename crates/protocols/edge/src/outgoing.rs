//! The relay's connections to partners' servers. A node asks for one, and then talks TLS or SSH with the server itself.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use flotilla_config::EdgeDestination;
use flotilla_tcp::Dialler;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use crate::destinations::Destinations;
use crate::idle_connections::{NodeStream, SILENCE};
use crate::relay::Shared;
use crate::wire::{DialAnswer, DialRequest, JOINED, TAKEN, expect_byte, receive, send, send_byte};

/// Ten times the number of partners for which a cluster is tested.
const DESTINATIONS_MAX: usize = 100_000;

/// Counts of an Edge's connections to partners' servers since it started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct OutgoingCounts {
    /// Includes connections that are being dialled.
    pub open: u32,
    pub connected: u64,
    /// The name did not resolve, or the server did not accept the connection.
    pub failed: u64,
    /// The cluster does not list the server.
    pub forbidden: u64,
    pub over_limit: u64,
}

#[derive(Default)]
struct OutgoingState {
    destinations: Destinations,
    counts: OutgoingCounts,
    /// The number of open connections to each host and address, without data connections.
    servers: HashMap<(String, IpAddr), u32>,
}

/// Why the Edge has not connected to a server.
#[derive(Debug, thiserror::Error)]
enum OutgoingError {
    #[error("the cluster does not list this server for the Edge")]
    Unlisted,
    #[error("the port is not among the site's `passive_ports`")]
    NoPassivePort,
    #[error("the control connection is closed")]
    ControlClosed,
    #[error("it has reached its limit of {0} outgoing connections")]
    Limit(u32),
    #[error(transparent)]
    Dial(#[from] io::Error),
}

#[derive(Default)]
pub(crate) struct Outgoing {
    state: Mutex<OutgoingState>,
    dialler: Dialler,
}

/// An outgoing connection, counted until this value is dropped.
struct OutgoingGuard<'a> {
    state: &'a Mutex<OutgoingState>,
    /// The connection's key in `servers`.
    server: Option<(String, IpAddr)>,
}

impl OutgoingGuard<'_> {
    fn note_connected(&mut self, request: &DialRequest, address: IpAddr) {
        let mut state = self.state.lock();
        state.counts.connected += 1;
        if request.control_address.is_none() {
            let server = (request.host.clone(), address);
            *state.servers.entry(server.clone()).or_default() += 1;
            self.server = Some(server);
        }
    }
}

impl Drop for OutgoingGuard<'_> {
    fn drop(&mut self) {
        let mut state = self.state.lock();
        state.counts.open -= 1;
        let Some(server) = self.server.take() else { return };
        let open = state.servers.remove(&server).unwrap_or_default();
        if open > 1 {
            state.servers.insert(server, open - 1);
        }
    }
}

impl Outgoing {
    pub(crate) fn counts(&self) -> OutgoingCounts {
        self.state.lock().counts
    }

    pub(crate) fn forget_destinations(&self) {
        self.state.lock().destinations = Destinations::default();
    }

    /// A data connection may go only to an address at which the relay itself has reached the host.
    fn admit(&self, request: &DialRequest, connections_max: u32) -> Result<OutgoingGuard<'_>, OutgoingError> {
        let mut state = self.state.lock();
        let host = request.host.as_str();
        let port = request.port;
        let refusal = match request.control_address {
            None if !state.destinations.allows(host, port) => Some(OutgoingError::Unlisted),
            Some(_) if !state.destinations.allows_data(host, port) => Some(OutgoingError::NoPassivePort),
            Some(address) if !state.servers.contains_key(&(host.to_owned(), address)) => {
                Some(OutgoingError::ControlClosed)
            }
            _ => None,
        };
        if let Some(refusal) = refusal {
            state.counts.forbidden += 1;
            return Err(refusal);
        }
        if state.counts.open >= connections_max {
            state.counts.over_limit += 1;
            return Err(OutgoingError::Limit(connections_max));
        }
        state.counts.open += 1;
        Ok(OutgoingGuard { state: &self.state, server: None })
    }

    /// Returns the connection and the server's address.
    async fn dial(&self, request: &DialRequest) -> io::Result<(TcpStream, IpAddr)> {
        let limit = Duration::from_millis(request.timeout_ms.into());
        let host = request.control_address.map_or_else(|| request.host.clone(), |address| address.to_string());
        let late = |_| io::Error::new(io::ErrorKind::TimedOut, format!("no response within {limit:?}"));
        let server = timeout(limit, self.dialler.dial(&host, request.port, limit)).await.map_err(late)??;
        flotilla_tcp::prepare(&server)?;
        let address = server.peer_addr()?.ip();
        Ok((server, address))
    }

    async fn connect(
        &self,
        request: &DialRequest,
        connections_max: u32,
    ) -> Result<(TcpStream, IpAddr, OutgoingGuard<'_>), OutgoingError> {
        let mut guard = self.admit(request, connections_max)?;
        match self.dial(request).await {
            Ok((server, address)) => {
                guard.note_connected(request, address);
                Ok((server, address, guard))
            }
            Err(error) => {
                self.state.lock().counts.failed += 1;
                Err(error.into())
            }
        }
    }

    /// Receives a request and, if the node's list of destinations is newer, that list.
    async fn receive_request(&self, stream: &mut NodeStream) -> io::Result<DialRequest> {
        let request: DialRequest = timeout(SILENCE, receive(stream)).await??;
        if !self.state.lock().destinations.wants(request.list, Instant::now()) {
            return Ok(request);
        }
        send(stream, &DialAnswer::NeedsList).await?;
        let mut list = Vec::new();
        while list.len() <= DESTINATIONS_MAX {
            let part: Vec<EdgeDestination> = timeout(SILENCE, receive(stream)).await??;
            if part.is_empty() {
                self.state.lock().destinations.replace(request.list, list, Instant::now());
                return Ok(request);
            }
            list.extend(part);
        }
        tracing::warn!(limit = DESTINATIONS_MAX, "the cluster lists too many servers for this Edge");
        Err(io::ErrorKind::InvalidData.into())
    }
}

/// Serves one request of a node, until the connection ends or the node's cluster has lost the Edge.
pub(crate) async fn serve(shared: &Shared, mut stream: NodeStream) -> io::Result<()> {
    let mut taken_over = shared.taken_over.subscribe();
    let request = shared.outgoing.receive_request(&mut stream).await?;
    let connections_max = shared.settings.borrow().connections_max;
    let (server, address, _guard) = match shared.outgoing.connect(&request, connections_max).await {
        Ok(connected) => connected,
        Err(error) => {
            let reason = error.to_string();
            tracing::info!(host = request.host, port = request.port, reason, "did not connect to a server");
            return send(&mut stream, &DialAnswer::Failed { reason }).await;
        }
    };
    send(&mut stream, &DialAnswer::Connected { address }).await?;
    timeout(SILENCE, expect_byte(&mut stream, TAKEN)).await??;
    let (mut node, _) = stream.into_inner();
    send_byte(&mut node, JOINED).await?;
    tokio::select! {
        () = shared.pipes.join(&server, &node) => {}
        _ = taken_over.changed() => tracing::info!(%address, "closed a connection because another cluster has taken over"),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::destinations::ListVersion;

    #[test]
    fn a_data_connection_needs_an_open_control_connection_to_the_same_address() {
        let outgoing = Outgoing::default();
        let list = ListVersion { index: 1, digest: 1 };
        let host = "bank.example".to_owned();
        let data_ports = Some((50_000..=50_100).into());
        let listed = vec![EdgeDestination { host: host.clone(), port: 21, data_ports }];
        outgoing.state.lock().destinations.replace(list, listed, Instant::now());
        let request =
            |port, control_address| DialRequest { host: host.clone(), port, control_address, timeout_ms: 1, list };
        let admits = |port, control_address, limit| outgoing.admit(&request(port, control_address), limit).is_ok();
        let [own, other] = [1_u8, 2].map(|last| IpAddr::from([192, 0, 2, last]));

        assert!(!admits(50_000, Some(own), 9) && !admits(50_000, None, 9));
        let mut control = outgoing.admit(&request(21, None), 9).unwrap();
        control.note_connected(&request(21, None), own);
        assert!(admits(50_000, Some(own), 9));
        assert!(!admits(50_000, Some(other), 9) && !admits(22, Some(own), 9) && !admits(50_000, Some(own), 1));
        drop(control);
        assert!(!admits(50_000, Some(own), 9));
        assert_eq!(outgoing.counts(), OutgoingCounts { open: 0, connected: 1, failed: 0, forbidden: 5, over_limit: 1 });
    }
}

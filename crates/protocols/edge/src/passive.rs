//! Ports for the data connections of partners' FTPS sessions. The node that serves the session asks for each port over a new connection,
//! which then carries the data. Control and data connection therefore always meet on the same node.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use flotilla_config::EdgePortRange;
use flotilla_model::IntegrationName;
use flotilla_tcp::{EdgeDataPort, EdgeDataPorts};
use futures::future::BoxFuture;
use ring::rand::{SecureRandom, SystemRandom};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::idle_connections::{NodeStream, SILENCE};
use crate::ports;
use crate::relay::Shared;
use crate::tunnels::Edges;
use crate::wire::{Intent, JOINED, PassiveAnswer, TAKEN, expect_byte, receive, receive_byte, send, send_byte};

/// Each port expects one connection.
const BACKLOG: i32 = 16;

/// The node's side: the way to the Edge that relays one session.
pub(crate) struct SessionPorts {
    pub(crate) edges: Arc<Edges>,
    /// The Edge's keys may be renewed during the session, so they are looked up for each port.
    pub(crate) edge: IntegrationName,
    pub(crate) client: IpAddr,
    pub(crate) local: IpAddr,
}

impl EdgeDataPorts for SessionPorts {
    fn open(&self) -> BoxFuture<'_, io::Result<EdgeDataPort>> {
        Box::pin(async move {
            let intent = Intent::Passive { client: self.client, local: self.local };
            // The partner reads the returned error, which must not reveal inside addresses.
            let mut tunnel = self.edges.connect_by_name(self.edge.as_str(), intent).await.map_err(|error| {
                tracing::warn!(edge = %self.edge, %error, "cannot ask an Edge for a data port");
                io::Error::other("the relay does not respond")
            })?;
            let answer: PassiveAnswer = timeout(SILENCE, receive(&mut tunnel)).await??;
            match answer {
                PassiveAnswer::Opened { address, port } => {
                    send_byte(&mut tunnel, TAKEN).await?;
                    Ok(EdgeDataPort { address, port, socket: tunnel.into_inner().0 })
                }
                PassiveAnswer::Failed { reason } => Err(io::Error::other(reason.replace(char::is_control, " "))),
            }
        })
    }
}

/// The relay's side: keeps a port open until the client connects or the node closes its connection, and relays the data.
pub(crate) async fn serve(shared: &Shared, mut stream: NodeStream, client: IpAddr, local: IpAddr) -> io::Result<()> {
    let (range, public_address) = {
        let settings = shared.settings.borrow();
        (settings.passive_ports, settings.public_address)
    };
    let listener = match open(local, range) {
        Ok(listener) => listener,
        Err(error) => {
            tracing::warn!(%error, "cannot open a port for a data connection");
            return send(&mut stream, &PassiveAnswer::Failed { reason: error.to_string() }).await;
        }
    };
    let address = public_address.map_or(local, IpAddr::V4);
    let port = listener.local_addr()?.port();
    send(&mut stream, &PassiveAnswer::Opened { address, port }).await?;
    timeout(SILENCE, expect_byte(&mut stream, TAKEN)).await??;
    let (mut node, _) = stream.into_inner();
    let (partner, peer) = tokio::select! {
        accepted = accept_from(listener, client) => accepted?,
        _ = receive_byte(&mut node) => return Ok(()),
    };
    let counted = shared.admissions.enter(&shared.settings.borrow(), client);
    let Some(_counted) = counted else { return Ok(()) };
    let _ = flotilla_tcp::prepare(&partner);
    send_byte(&mut node, JOINED).await?;
    ports::forward(shared, &partner, &node, peer).await;
    Ok(())
}

/// Starts the search at a random port, so that the next port cannot be guessed.
fn open(address: IpAddr, range: Option<EdgePortRange>) -> io::Result<TcpListener> {
    let ports = range.ok_or_else(|| io::Error::other("no ports for transfers are set"))?.ports();
    let mut random = [0; 2];
    SystemRandom::new().fill(&mut random).map_err(|_| io::Error::other("the random number generator failed"))?;
    let count = ports.len().max(1);
    for port in ports.cycle().skip(usize::from(u16::from_le_bytes(random)) % count).take(count) {
        match flotilla_tcp::listen(SocketAddr::new(address, port), BACKLOG) {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
            opened => return TcpListener::from_std(opened?),
        }
    }
    Err(io::Error::new(io::ErrorKind::AddrInUse, "all ports for transfers are in use"))
}

async fn accept_from(listener: TcpListener, client: IpAddr) -> io::Result<(TcpStream, SocketAddr)> {
    loop {
        let (stream, peer) = listener.accept().await?;
        let peer = flotilla_tcp::canonical(peer);
        if peer.ip() == client {
            return Ok((stream, peer));
        }
        tracing::info!(%peer, %client, "refused a data connection from an address other than the client's");
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use tokio::net::TcpSocket;

    use super::*;

    #[tokio::test]
    async fn a_port_accepts_only_the_client_and_is_not_given_out_twice() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let error = open(address.ip(), Some((address.port()..=address.port()).into())).unwrap_err();
        assert_eq!(error.to_string(), "all ports for transfers are in use");

        let _stranger = TcpStream::connect(address).await.unwrap();
        let socket = TcpSocket::new_v4().unwrap();
        let client = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 9));
        socket.bind(SocketAddr::new(client, 0)).unwrap();
        let own = socket.connect(address).await.unwrap();
        assert_eq!(accept_from(listener, client).await.unwrap().1, own.local_addr().unwrap());
    }
}

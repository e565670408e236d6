//! A TCP relay in front of each node's cluster port. The relays hold back bytes by connection and direction, and never change or drop any.

use std::fs;
use std::io;
use std::sync::Arc;

use anyhow::{Context, Result};
use flotilla_local_cluster::{LocalCluster, free_port};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// The bytes that are held back. Nodes are named by their index.
pub(super) enum Stall {
    /// The responses on the connections that this node has opened.
    Responses { to: usize },
    /// Everything to and from this node.
    All { of: usize, except_responses_from: Vec<usize> },
}

/// One direction of a connection.
#[derive(Clone, Copy)]
struct Flow {
    client: usize,
    server: usize,
    is_response: bool,
}

impl Stall {
    fn holds(&self, Flow { client, server, is_response }: Flow) -> bool {
        match self {
            Self::Responses { to } => client == *to && is_response,
            Self::All { of, except_responses_from } => {
                server == *of || (client == *of && !(is_response && except_responses_from.contains(&server)))
            }
        }
    }
}

type StallWatch = watch::Receiver<Option<Stall>>;

pub(super) struct Relays {
    stall: watch::Sender<Option<Stall>>,
    /// The tasks end when this is dropped.
    _listeners: JoinSet<()>,
}

impl Relays {
    /// Restarts the nodes on other ports, and takes over the ports that they advertise.
    pub(super) async fn insert(cluster: &mut LocalCluster) -> Result<Self> {
        cluster.stop().await?;
        let mut ports = Vec::new();
        let mut process_ids = Vec::new();
        for index in 0..cluster.nodes.len() {
            let advertised = cluster.nodes[index].ports.cluster;
            let inner = free_port()?;
            let address = |name: &str, port| (format!("FLOTILLA_CLUSTER__{name}"), format!("127.0.0.1:{port}"));
            cluster.start_node_with(index, &[address("LISTEN", inner), address("ADVERTISE", advertised)])?;
            ports.push((TcpListener::bind(("127.0.0.1", advertised)).await?, inner));
            process_ids.push(cluster.nodes[index].process_id().context("the node has not started")?);
        }
        let stall = watch::Sender::new(None);
        let mut listeners = JoinSet::new();
        let process_ids = Arc::from(process_ids);
        for (server, (listener, inner)) in ports.into_iter().enumerate() {
            let process_ids = Arc::clone(&process_ids);
            let stall = stall.subscribe();
            listeners.spawn(async move {
                let mut connections = JoinSet::new();
                while let Ok((near, _)) = listener.accept().await {
                    connections.spawn(relay(near, server, inner, Arc::clone(&process_ids), stall.clone()));
                }
            });
        }
        for index in 0..cluster.nodes.len() {
            cluster.wait_ready(index).await?;
        }
        Ok(Self { stall, _listeners: listeners })
    }

    pub(super) fn set(&self, stall: Option<Stall>) {
        self.stall.send_replace(stall);
    }
}

async fn relay(near: TcpStream, server: usize, port: u16, process_ids: Arc<[u32]>, stall: StallWatch) -> Result<()> {
    let peer_port = near.peer_addr()?.port();
    let local_port = near.local_addr()?.port();
    let client = tokio::task::spawn_blocking(move || owner(peer_port, local_port, &process_ids))
        .await?
        .context("no node has connected")?;
    let far = TcpStream::connect(("127.0.0.1", port)).await?;
    near.set_nodelay(true).and(far.set_nodelay(true))?;
    let (from_client, to_client) = near.into_split();
    let (from_server, to_server) = far.into_split();
    let flow = |is_response| Flow { client, server, is_response };
    tokio::try_join!(
        copy(from_client, to_server, flow(false), stall.clone()),
        copy(from_server, to_client, flow(true), stall),
    )?;
    Ok(())
}

async fn copy(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, flow: Flow, mut stall: StallWatch) -> io::Result<()> {
    let mut buffer = vec![0; 65536];
    loop {
        let length = from.read(&mut buffer).await.unwrap_or(0);
        stall
            .wait_for(|stall| !stall.as_ref().is_some_and(|stall| stall.holds(flow)))
            .await
            .map_err(io::Error::other)?;
        if length == 0 {
            return Ok(());
        }
        to.write_all(&buffer[..length]).await?;
    }
}

/// The index of the process that has connected from one port to the other. All nodes have the same address.
fn owner(from: u16, to: u16, process_ids: &[u32]) -> Option<usize> {
    let sockets = fs::read_to_string("/proc/net/tcp").ok()?;
    let from = format!(":{from:04X}");
    let to = format!(":{to:04X}");
    let mut rows = sockets.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let socket = format!("socket:[{}]", rows.find(|row| row[1].ends_with(&from) && row[2].ends_with(&to))?[9]);
    process_ids.iter().position(|id| {
        let mut files = fs::read_dir(format!("/proc/{id}/fd")).into_iter().flatten().flatten();
        files.any(|file| fs::read_link(file.path()).is_ok_and(|target| target.as_os_str() == socket.as_str()))
    })
}

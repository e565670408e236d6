//! The ports for partners. They are open only while a node can accept partners, so that load balancers notice an outage.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use flotilla_config::{EdgePort, EdgeSettings};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::relay::Shared;
use crate::wire::Assignment;

const BACKLOG: i32 = 1024;
/// Enough time for a node to open its next connection, even if partners have just taken all its ready connections.
const GRACE: Duration = Duration::from_secs(2);
/// Binding is retried, because another program may release the port.
const RETRY_PAUSE: Duration = Duration::from_secs(10);
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Opens and closes the ports. Never returns.
pub(crate) async fn keep(shared: Arc<Shared>) {
    let mut served = shared.ready.is_served.subscribe();
    let mut settings = shared.settings.subscribe();
    // Each port closes when its entry is dropped.
    let mut open: BTreeMap<(IpAddr, EdgePort), JoinSet<()>> = BTreeMap::new();
    loop {
        let mut is_served = *served.borrow_and_update();
        if !is_served && !open.is_empty() {
            is_served = timeout(GRACE, served.wait_for(|is_served| *is_served)).await.is_ok();
        }
        let wanted = if is_served { places(&settings.borrow_and_update()) } else { Vec::new() };
        for (place, accepting) in &mut open {
            if !wanted.contains(place) {
                // Wait until the port is free, since another service may bind it next.
                accepting.shutdown().await;
                tracing::info!(port = %place.1, "closed a port");
            }
        }
        open.retain(|place, _| wanted.contains(place));
        let mut problems = Vec::new();
        for (address, port) in wanted {
            if open.contains_key(&(address, port)) {
                continue;
            }
            match flotilla_tcp::listen(SocketAddr::new(address, port.port), BACKLOG).and_then(TcpListener::from_std) {
                Ok(listener) => {
                    open.entry((address, port)).or_default().spawn(accept(Arc::clone(&shared), listener, port));
                    tracing::info!(%port, "opened a port");
                }
                Err(error) => {
                    tracing::warn!(%port, %error, "cannot open a port");
                    let on = if address.is_unspecified() { String::new() } else { format!(" on {address}") };
                    problems.push(format!("port {} cannot be opened{on}: {error}", port.port));
                }
            }
        }
        let must_try_again = !problems.is_empty();
        *shared.problems.lock() = problems;
        tokio::select! {
            _ = served.changed() => {}
            _ = settings.changed() => {}
            () = sleep(RETRY_PAUSE), if must_try_again => {}
        }
    }
}

/// Each port with the address on which it is opened.
fn places(settings: &EdgeSettings) -> Vec<(IpAddr, EdgePort)> {
    let address = settings.listen_address.unwrap_or(IpAddr::V6(Ipv6Addr::UNSPECIFIED));
    settings.ports.iter().map(|port| (address, *port)).collect()
}

async fn accept(shared: Arc<Shared>, listener: TcpListener, port: EdgePort) {
    loop {
        match listener.accept().await {
            Ok((stream, peer)) => {
                let client = flotilla_tcp::canonical(peer);
                let Some(counted) = shared.admissions.enter(&shared.settings.borrow(), client.ip()) else { continue };
                let _ = flotilla_tcp::prepare(&stream);
                let local = stream.local_addr().ok().map(|local| local.ip().to_canonical());
                let shared = Arc::clone(&shared);
                // The task ends with the connection.
                tokio::spawn(async move {
                    serve(&shared, &stream, Assignment { service: port.service, client, local }).await;
                    drop(counted);
                });
            }
            Err(error) => {
                tracing::warn!(%error, "a connection could not be accepted");
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

async fn serve(shared: &Shared, partner: &TcpStream, assignment: Assignment) {
    let client = assignment.client;
    // Boxed, so that the TLS state does not add to the size of every idle connection.
    let Some(node) = Box::pin(shared.ready.assign(&assignment)).await else {
        return tracing::info!(%client, "no node accepted a partner");
    };
    forward(shared, partner, &node, client).await;
}

/// Relays a partner's connection until it ends, its address is no longer allowed, or its cluster has lost the Edge.
pub(crate) async fn forward(shared: &Shared, partner: &TcpStream, node: &TcpStream, client: SocketAddr) {
    let mut settings = shared.settings.subscribe();
    let mut taken_over = shared.taken_over.subscribe();
    tokio::select! {
        () = shared.pipes.join(partner, node) => {}
        _ = taken_over.changed() => tracing::info!(%client, "closed a connection because another cluster has taken over"),
        _ = settings.wait_for(|settings| !settings.allows(client.ip())) => {
            tracing::info!(%client, "closed a connection because its address is no longer allowed");
        }
    }
}

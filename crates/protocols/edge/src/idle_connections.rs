//! The nodes' idle connections to the relay, and their assignment to partners.

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use flotilla_config::EdgeService;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::{Notify, oneshot, watch};
use tokio::time::{Instant, interval, timeout};
use tokio_rustls::server::TlsStream;

use crate::wire::{Assignment, JOINED, PARTNER, PING, TAKEN, receive_byte, send, send_byte};

const PING_EVERY: Duration = Duration::from_secs(2);
/// A node that sends nothing for this long is considered gone.
pub(crate) const SILENCE: Duration = Duration::from_secs(6);
/// A live node accepts a partner within one round trip. After this time the partner goes to another node.
const TAKING: Duration = Duration::from_secs(2);
/// A partner waits this long for a node.
const WAITING: Duration = Duration::from_secs(10);

pub(crate) type NodeStream = TlsStream<TcpStream>;

/// A connection that waits for a partner.
struct Offer {
    node: String,
    services: Vec<EdgeService>,
    /// Asks the connection's task for its stream.
    claim: oneshot::Sender<oneshot::Sender<NodeStream>>,
}

#[derive(Default)]
pub(crate) struct ReadyConnections {
    /// Oldest first. Each node keeps a fixed number here.
    offers: Mutex<VecDeque<Offer>>,
    /// Wakes partners that are waiting for an offer. There is one `Notify` for each service.
    https: Notify,
    sftp: Notify,
    ftps: Notify,
    ftps_implicit: Notify,
    /// Whether any node can accept partners.
    pub(crate) is_served: watch::Sender<bool>,
}

impl ReadyConnections {
    /// Holds a node's connection until it is assigned to a partner, the node stops responding, or its key is replaced.
    pub(crate) async fn keep(
        &self,
        mut stream: NodeStream,
        node: String,
        services: Vec<EdgeService>,
        is_owner: impl Fn() -> bool,
    ) {
        let (claim, mut claimed) = oneshot::channel();
        self.join(Offer { node, services: services.clone(), claim });
        for service in services {
            self.waiting(service).notify_one();
        }
        let mut pings = interval(PING_EVERY);
        let mut heard = Instant::now();
        let partner = loop {
            tokio::select! {
                partner = &mut claimed => break partner.ok(),
                _ = pings.tick() => {
                    if heard.elapsed() > SILENCE || !is_owner() || send_byte(&mut stream, PING).await.is_err() {
                        break None;
                    }
                }
                byte = receive_byte(&mut stream) => match byte {
                    Ok(PING) => heard = Instant::now(),
                    _ => break None,
                },
            }
        };
        drop(claimed);
        self.forget_gone();
        if let Some(partner) = partner {
            let _ = partner.send(stream);
        }
    }

    fn waiting(&self, service: EdgeService) -> &Notify {
        match service {
            EdgeService::Https => &self.https,
            EdgeService::Sftp => &self.sftp,
            EdgeService::Ftps => &self.ftps,
            EdgeService::FtpsImplicit => &self.ftps_implicit,
        }
    }

    /// `is_served` changes only while `offers` is locked. Otherwise an older value could overwrite a newer one, and the ports would stay
    /// closed.
    fn join(&self, offer: Offer) {
        let mut offers = self.offers.lock();
        offers.push_back(offer);
        self.is_served.send_if_modified(|served| !std::mem::replace(served, true));
    }

    fn forget_gone(&self) {
        let mut offers = self.offers.lock();
        offers.retain(|offer| !offer.claim.is_closed());
        let is_served = !offers.is_empty();
        self.is_served.send_if_modified(|served| std::mem::replace(served, is_served) != is_served);
    }

    /// Closes all waiting connections. Their tasks then update `is_served`.
    pub(crate) fn drop_all(&self) {
        self.offers.lock().clear();
    }

    fn take(&self, service: EdgeService) -> Option<Offer> {
        let mut offers = self.offers.lock();
        let at = offers.iter().position(|offer| offer.services.contains(&service))?;
        offers.remove(at)
    }

    async fn next(&self, service: EdgeService) -> Offer {
        loop {
            let mut came = std::pin::pin!(self.waiting(service).notified());
            came.as_mut().enable();
            if let Some(offer) = self.take(service) {
                return offer;
            }
            came.await;
        }
    }

    /// Returns the bare socket of a node that has accepted the partner.
    pub(crate) async fn assign(&self, assignment: &Assignment) -> Option<TcpStream> {
        let trying = async {
            loop {
                let offer = self.next(assignment.service).await;
                let node = offer.node.clone();
                match timeout(TAKING, hand_over(offer, assignment)).await {
                    Ok(Ok(socket)) => return socket,
                    Ok(Err(error)) => tracing::debug!(node, %error, "a node did not accept a partner"),
                    // Drop all offers from an unresponsive node, since each would delay a partner just as long.
                    Err(_) => self.offers.lock().retain(|offer| offer.node != node),
                }
            }
        };
        timeout(WAITING, trying).await.ok()
    }
}

/// Sends the assignment inside TLS, then drops TLS, because the partner's bytes are already encrypted.
async fn hand_over(offer: Offer, assignment: &Assignment) -> io::Result<TcpStream> {
    let (partner, coming) = oneshot::channel();
    let _ = offer.claim.send(partner);
    let mut stream = coming.await.map_err(|_| io::ErrorKind::ConnectionAborted)?;
    send_byte(&mut stream, PARTNER).await?;
    send(&mut stream, assignment).await?;
    loop {
        match receive_byte(&mut stream).await? {
            // A reply to the last ping.
            PING => {}
            TAKEN => break,
            _ => return Err(io::ErrorKind::InvalidData.into()),
        }
    }
    let (mut socket, _) = stream.into_inner();
    send_byte(&mut socket, JOINED).await?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    /// Repeatedly ends one connection while another arrives.
    #[test]
    fn a_ready_connection_is_never_overlooked() {
        let shared = ReadyConnections::default();
        let begin = Barrier::new(2);
        let end = Barrier::new(2);
        let rounds = 0..50_000;
        let overlooked = std::thread::scope(|scope| {
            scope.spawn(|| {
                for _ in rounds.clone() {
                    begin.wait();
                    shared.forget_gone();
                    end.wait();
                }
            });
            let mut overlooked = 0;
            for _ in rounds.clone() {
                begin.wait();
                let (claim, coming) = oneshot::channel();
                shared.join(Offer { node: String::new(), services: Vec::new(), claim });
                end.wait();
                overlooked += usize::from(!*shared.is_served.borrow());
                drop(coming);
            }
            overlooked
        });
        assert_eq!(overlooked, 0);
    }
}

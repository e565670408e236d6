//! The accepting side: accepts connections, admits them, and serves them by traffic class.
//!
//! There are three limits. Handshakes beyond the limit wait in the listen queue. Admitted connections beyond the limit are refused as busy.
//! Each peer has one connection per request class: a newer connection replaces the older, which may finish its running requests.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use flotilla_model::NodeId;
use flotilla_pki::PeerCertificateError;
use parking_lot::Mutex;
use rustls::CertificateError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;

use crate::bulk;
use crate::handler::Handler;
use crate::handshake::{Admission, Admitted, HandshakeError};
use crate::identity::PeerIdentity;
use crate::network::{BoxedStream, Listener};
use crate::plain::serve_if_plain;
use crate::refusals::Refusals;
use crate::rpc::{ServeContext, serve};
use crate::tasks::Tasks;
use crate::traffic_class::TrafficClass;

/// The pause when file descriptors or memory run out. It gives other tasks time to release some.
const ACCEPT_ERROR_PAUSE: Duration = Duration::from_millis(50);

/// A dialler may consider a connection admitted before its last handshake message has arrived here. At shutdown, that message has this long
/// to arrive, so that the dialler also receives a goodbye.
const STOP_GRACE: Duration = Duration::from_millis(200);

const UNKNOWN_CA: &str = "a peer's CA is not known yet, as just after a join; a warning follows if that lasts";

pub(crate) struct Acceptor {
    admission: Arc<Admission>,
    handler: Arc<dyn Handler>,
    handshakes: Arc<Semaphore>,
    connections: Arc<Semaphore>,
    /// The current connection of each peer and request class, which a newer one replaces.
    newest: Mutex<HashMap<(NodeId, TrafficClass), ConnectionSlot>>,
    refusals: Refusals,
    /// The tasks of all connections. The mesh waits for them at shutdown.
    tasks: Tasks,
    signals: ShutdownSignals,
}

/// The current connection and its predecessor, which may still be finishing requests.
struct ConnectionSlot {
    superseded: CancellationToken,
    expired: CancellationToken,
    former_expired: Option<CancellationToken>,
}

/// The signals that end a mesh.
#[derive(Clone, Default)]
pub(crate) struct ShutdownSignals {
    /// A graceful stop: accept nothing new, finish running requests, and send a goodbye.
    pub(crate) stop: CancellationToken,
    /// An immediate stop.
    pub(crate) cut: CancellationToken,
}

impl Acceptor {
    pub(crate) fn new(
        admission: Arc<Admission>,
        handler: Arc<dyn Handler>,
        tasks: Tasks,
        signals: ShutdownSignals,
    ) -> Self {
        let handshakes = Arc::new(Semaphore::new(admission.limits.handshakes_max));
        let connections = Arc::new(Semaphore::new(admission.limits.connections_max));
        Self {
            admission,
            handler,
            handshakes,
            connections,
            newest: Mutex::default(),
            refusals: Refusals::default(),
            tasks,
            signals,
        }
    }

    /// Accepts until the mesh stops; dropping the listener then closes the port.
    pub(crate) async fn run(self: Arc<Self>, listener: Arc<dyn Listener>) {
        loop {
            let Ok(permit) = self.handshakes.clone().acquire_owned().await else { return };
            let accepted = tokio::select! {
                // A stopping mesh accepts nothing new, however many connections are waiting.
                biased;
                () = self.signals.stop.cancelled() => return,
                accepted = listener.accept() => accepted,
            };
            match accepted {
                Ok((stream, address)) => {
                    let acceptor = self.clone();
                    // The task ends with its connection, or when the mesh stops.
                    self.tasks.spawn(async move {
                        tokio::select! {
                            biased;
                            () = acceptor.signals.cut.cancelled() => {}
                            () = acceptor.connection(stream, address, permit) => {}
                        }
                    });
                }
                Err(error) => {
                    tracing::warn!(%error, "the cluster listener cannot accept a connection");
                    tokio::time::sleep(ACCEPT_ERROR_PAUSE).await;
                }
            }
        }
    }

    async fn connection(&self, stream: BoxedStream, address: String, handshake: OwnedSemaphorePermit) {
        let mut room = None;
        let admit = |peer: &PeerIdentity| {
            let permit = self.connections.clone().try_acquire_owned();
            room = Some(permit.map_err(|_| HandshakeError::Busy { claimed: peer.node_id })?);
            Ok(())
        };
        let admitting = async {
            match serve_if_plain(stream, self.handler.as_ref(), self.admission.limits.handshake_step_timeout).await {
                Ok(stream) => Some(self.admission.accept(stream?, admit).await),
                Err(error) => {
                    tracing::debug!(%address, %error, "connection refused");
                    None
                }
            }
        };
        let admitted = tokio::select! {
            // Prefer a completed handshake: an admitted peer receives a goodbye, but a dropped one does not.
            biased;
            admitted = admitting => admitted,
            () = self.stopped_for(STOP_GRACE) => return,
        };
        drop(handshake);
        let Some(admitted) = admitted else { return };
        match admitted {
            Ok(admitted) => self.serve(admitted).await,
            // Port scans and lost connections are routine, but a peer that got as far as a hello is worth logging.
            Err(error) if error.refusal().is_none() => tracing::debug!(%address, %error, "connection refused"),
            Err(HandshakeError::Certificate(PeerCertificateError::Refused(rustls::Error::InvalidCertificate(
                CertificateError::UnknownIssuer,
            )))) if !self.refusals.outlasts_join(&address, UNKNOWN_CA) => {
                if self.refusals.tell(&address, UNKNOWN_CA).is_some() {
                    tracing::info!(%address, "{UNKNOWN_CA}");
                }
            }
            Err(error) => match self.refusals.tell(&address, &error.to_string()) {
                Some(left_out) => tracing::warn!(%address, %error, left_out, "connection refused"),
                None => tracing::debug!(%address, %error, "connection refused"),
            },
        }
    }

    async fn stopped_for(&self, grace: Duration) {
        self.signals.stop.cancelled().await;
        tokio::time::sleep(grace).await;
    }

    async fn serve(&self, admitted: Admitted) {
        let PeerIdentity { node_id, class, .. } = admitted.peer;
        if let Some(reason) = admitted.previous_cut {
            tracing::warn!(peer = node_id.0, lane = ?class, %reason, "the peer had disconnected this node");
        }
        if class == TrafficClass::Bulk {
            return bulk::serve(admitted, &self.admission, self.handler.clone(), &self.signals.stop).await;
        }
        let superseded = CancellationToken::new();
        let expired = CancellationToken::new();
        let slot = ConnectionSlot { superseded: superseded.clone(), expired: expired.clone(), former_expired: None };
        self.take_slot(node_id, class, slot);
        let handler = self.handler.clone();
        let serving =
            ServeContext { handler, stop: self.signals.stop.clone(), superseded: superseded.clone(), expired };
        let end = serve(admitted, &self.admission, serving).await;
        tracing::debug!(peer = node_id.0, lane = ?class, %end, "an accepted connection ended");
        if !superseded.is_cancelled() {
            self.newest.lock().remove(&(node_id, class));
        }
    }

    /// At most two connections per peer and traffic class are open: the newest and, briefly, its predecessor.
    fn take_slot(&self, node: NodeId, class: TrafficClass, mut slot: ConnectionSlot) {
        let mut newest = self.newest.lock();
        if let Some(older) = newest.remove(&(node, class)) {
            older.superseded.cancel();
            if let Some(former) = older.former_expired {
                former.cancel();
            }
            slot.former_expired = Some(older.expired);
        }
        newest.insert((node, class), slot);
    }
}

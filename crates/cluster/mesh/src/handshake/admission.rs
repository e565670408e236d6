//! The state that both sides of a handshake need: this node's identity, credentials and secrets, and the nodes to refuse.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use flotilla_model::{NodeId, Release};
use flotilla_pki::{CredentialsHandle, Fingerprint, PeerSide, SecretHandle};
use parking_lot::Mutex;
use rustls_pki_types::{CertificateDer, UnixTime};
use tokio::sync::{Semaphore, watch};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use crate::handshake::error::{HandshakeError, RefusalCode};
use crate::handshake::hello::{self, ChannelBinding, Direction, EXPORTER_LABEL, Hello};
use crate::handshake::message::Message;
use crate::handshake::validation::{Evidence, judge};
use crate::identity::{Identity, PeerIdentity};
use crate::limits::Limits;
use crate::network::BoxedStream;
use crate::stats::wall_clock_ms;
use crate::traffic_class::TrafficClass;
use crate::wire::refusal::CutReason;

/// A member that requested its own removal has this long to receive the response.
const BARRED_GRACE: Duration = Duration::from_millis(300);

pub(crate) struct Admission {
    pub(crate) identity: Identity,
    pub(crate) credentials: CredentialsHandle,
    pub(crate) secrets: SecretHandle,
    pub(crate) limits: Limits,
    pub(crate) barred: watch::Sender<HashSet<NodeId>>,
    /// Nodes that run an earlier release are refused, because they cannot read the cluster's data formats.
    pub(crate) oldest: watch::Sender<Option<Release>>,
    /// A single permit, so that this node replaces only one connection at a time.
    pub(crate) succession: Semaphore,
    /// Disconnect reasons that could not be sent over the affected connection. There is at most one for each node and traffic class.
    untold_cuts: Mutex<HashMap<(NodeId, TrafficClass), CutReason>>,
    pub(super) connector: TlsConnector,
    pub(super) acceptor: TlsAcceptor,
}

/// A connection whose peer is authenticated.
pub(crate) struct Admitted {
    pub(crate) stream: TlsStream<BoxedStream>,
    pub(crate) peer: PeerIdentity,
    pub(crate) chain: PeerChain,
    /// Why the peer cut the previous connection of this traffic class.
    pub(crate) previous_cut: Option<CutReason>,
}

/// The certificates of a connection: the peer's chain, which is verified again when the trusted CAs change, and this node's own
/// certificate.
#[derive(Clone)]
pub(crate) struct PeerChain {
    certificates: Arc<[CertificateDer<'static>]>,
    side: PeerSide,
    own: Fingerprint,
    validity_ms: (u64, u64),
}

impl PeerChain {
    /// The certificate that this node presented to the peer.
    pub(crate) fn own(&self) -> Fingerprint {
        self.own
    }

    /// How long until the peer should have a new certificate. Nodes renew between two thirds and five sixths of the lifetime. Once that
    /// window has passed, this returns half of the remaining lifetime.
    pub(crate) fn time_until_aged(&self) -> Duration {
        let (from_ms, to_ms) = self.validity_ms;
        let now_ms = wall_clock_ms();
        let aged_ms = from_ms + to_ms.saturating_sub(from_ms) / 6 * 5;
        let left_ms = if now_ms < aged_ms { aged_ms - now_ms } else { to_ms.saturating_sub(now_ms) / 2 };
        Duration::from_millis(left_ms)
    }
}

impl Admission {
    pub(crate) fn new(
        identity: Identity,
        credentials: CredentialsHandle,
        secrets: SecretHandle,
        limits: Limits,
    ) -> Result<Self, rustls::Error> {
        let connector = TlsConnector::from(Arc::new(flotilla_pki::mesh_client_config(&credentials)?));
        let acceptor = TlsAcceptor::from(Arc::new(flotilla_pki::mesh_server_config(&credentials)?));
        let barred = watch::Sender::default();
        let oldest = watch::Sender::default();
        let untold_cuts = Mutex::default();
        let succession = Semaphore::new(1);
        Ok(Self {
            identity,
            credentials,
            secrets,
            limits,
            barred,
            oldest,
            succession,
            untold_cuts,
            connector,
            acceptor,
        })
    }

    /// Records why a stuck connection was cut, so that the next hello can report it.
    pub(crate) fn remember_cut(&self, peer: NodeId, class: TrafficClass, reason: CutReason) {
        self.untold_cuts.lock().insert((peer, class), reason);
    }

    pub(crate) fn take_untold_cut(&self, peer: NodeId, class: TrafficClass) -> Option<CutReason> {
        self.untold_cuts.lock().remove(&(peer, class))
    }

    /// Builds this node's hello, with proofs bound to this channel.
    pub(super) fn hello(
        &self,
        peer: NodeId,
        class: TrafficClass,
        binding: &ChannelBinding,
        direction: Direction,
    ) -> Hello {
        let mut hello = Hello {
            node_id: self.identity.node_id,
            role: self.identity.role,
            class,
            cluster_id: self.identity.cluster_id.clone(),
            software_version: self.identity.software_version.clone(),
            meant_for: peer,
            previous_cut: self.take_untold_cut(peer, class),
            proofs: Vec::new(),
            secret_fingerprint: String::new(),
        };
        let secrets = self.secrets.current();
        hello.proofs = hello::make(&secrets, binding, direction, &hello);
        hello.secret_fingerprint = secrets.current().fingerprint();
        hello
    }

    /// The refusal message for a rejected peer, if one can still be sent.
    pub(super) fn refusal(&self, error: &HandshakeError) -> Option<Message> {
        let code = error.refusal()?;
        let is_proof = code == RefusalCode::Proof;
        let fingerprint = if is_proof { self.secrets.current().current().fingerprint() } else { String::new() };
        Some(Message::Refusal(code, fingerprint))
    }

    /// Verifies the peer's hello and returns the peer's identity.
    pub(super) fn judge(
        &self,
        hello: Hello,
        channel: &Channel,
        direction: Direction,
        dialled: Option<(NodeId, TrafficClass)>,
    ) -> Result<(PeerIdentity, Option<CutReason>), HandshakeError> {
        let evidence = Evidence {
            hello: &hello,
            direction,
            binding: &channel.binding,
            certificate_node: channel.certificate_node,
            dialled,
        };
        judge(&evidence, &self.identity, &self.secrets.current(), &self.barred.borrow())?;
        let oldest = *self.oldest.borrow();
        if let Some(oldest) = oldest
            && is_before(&hello.software_version, oldest)
        {
            let claimed = hello.node_id;
            let version = hello.software_version;
            return Err(HandshakeError::OldRelease { claimed, version, oldest });
        }
        let Hello { node_id, role, class, software_version, previous_cut, .. } = hello;
        Ok((PeerIdentity { node_id, role, class, software_version }, previous_cut))
    }

    /// Extracts the channel binding and the peer's certificates from a completed TLS handshake.
    ///
    /// `own` is the certificate that was active before the handshake started. If it has changed since, the connection may be replaced
    /// unnecessarily, but a needed replacement is never missed.
    pub(super) fn examine(
        &self,
        stream: &TlsStream<BoxedStream>,
        side: PeerSide,
        own: Fingerprint,
    ) -> Result<Channel, HandshakeError> {
        let (_, connection) = stream.get_ref();
        let certificates = connection.peer_certificates().unwrap_or_default();
        let certificates: Arc<[CertificateDer<'static>]> =
            certificates.iter().map(|certificate| certificate.clone().into_owned()).collect();
        let info = self.credentials.current().examine_peer(&certificates, side, UnixTime::now())?;
        let exported = match stream {
            TlsStream::Client(stream) => stream.get_ref().1.export_keying_material([0; 32], EXPORTER_LABEL, None),
            TlsStream::Server(stream) => stream.get_ref().1.export_keying_material([0; 32], EXPORTER_LABEL, None),
        };
        Ok(Channel {
            binding: ChannelBinding(exported.map_err(HandshakeError::Tls)?),
            certificate_node: info.node_id.map(NodeId),
            chain: PeerChain { certificates, side, own, validity_ms: (info.not_before_ms, info.not_after_ms) },
        })
    }
}

/// Tests and tools may send a version that is not a release.
fn is_before(version: &str, oldest: Release) -> bool {
    Release::parse(version).is_some_and(|release| release < oldest)
}

/// The channel binding and the peer's certificates, as established by TLS.
pub(super) struct Channel {
    pub(super) binding: ChannelBinding,
    pub(super) certificate_node: Option<NodeId>,
    pub(super) chain: PeerChain,
}

impl Admission {
    /// The certificate that this node currently presents.
    pub(super) fn shown(&self) -> Fingerprint {
        self.credentials.current().info().fingerprint
    }

    /// Waits until this node starts presenting a different certificate.
    pub(crate) async fn shows_another(&self, certificate: Fingerprint) {
        let mut published = self.credentials.subscribe();
        while self.shown() == certificate {
            if published.changed().await.is_err() {
                return std::future::pending().await;
            }
        }
    }

    /// Waits until an admitted peer would be refused: its certificate is no longer trusted, it is no longer a member, or its release has
    /// become too old. The future is dropped with the connection that it guards.
    pub(crate) async fn unwelcome(&self, peer: &PeerIdentity, chain: &PeerChain) {
        tokio::select! {
            biased;
            () = self.distrusted(chain) => {}
            () = self.barred(peer.node_id) => {}
            () = self.outdated(peer) => {}
        }
    }

    /// Waits until the cluster needs a later release than the peer runs.
    pub(crate) async fn outdated(&self, peer: &PeerIdentity) {
        let is_too_old =
            |oldest: &Option<Release>| oldest.is_some_and(|oldest| is_before(&peer.software_version, oldest));
        // `self` owns the sender, so this never fails.
        let _ = self.oldest.subscribe().wait_for(is_too_old).await;
    }

    async fn barred(&self, peer: NodeId) {
        // `self` owns the sender, so this never fails.
        let _ = self.barred.subscribe().wait_for(|barred| barred.contains(&peer)).await;
        tokio::time::sleep(BARRED_GRACE).await;
    }

    /// Waits until the peer's certificate is no longer trusted. The future is dropped with the connection that it guards.
    pub(crate) async fn distrusted(&self, chain: &PeerChain) {
        let mut published = self.credentials.subscribe();
        loop {
            // Verify before waiting, so that a publication between the handshake and this subscription is not missed.
            let credentials = self.credentials.current();
            if credentials.examine_peer(&chain.certificates, chain.side, UnixTime::now()).is_err() {
                return;
            }
            if published.changed().await.is_err() {
                // No publisher is left, so nothing will change.
                return std::future::pending().await;
            }
        }
    }
}

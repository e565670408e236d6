//! The published credentials, and the rustls hooks that read them at each handshake. Only one component publishes new credentials.

use std::sync::Arc;

use arc_swap::ArcSwap;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, verify_server_name};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{DistinguishedName, Error, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use tokio::sync::watch;

use crate::credentials::Credentials;
use crate::handshake::handshake_signatures;
use crate::peer::{PeerCertificateError, PeerSide};

/// A cheap handle to the active credentials. Notifications are level-triggered: after one, read [`CredentialsHandle::current`] again.
#[derive(Clone, Debug)]
pub struct CredentialsHandle {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    current: ArcSwap<Credentials>,
    generation: watch::Sender<u64>,
}

impl CredentialsHandle {
    /// Publishes the first credentials, as generation 1.
    pub fn new(credentials: impl Into<Arc<Credentials>>) -> Self {
        let (generation, _) = watch::channel(1);
        Self { shared: Arc::new(Shared { current: ArcSwap::new(credentials.into()), generation }) }
    }

    /// Replaces the credentials for all later handshakes. They are valid by construction.
    pub fn publish(&self, credentials: impl Into<Arc<Credentials>>) {
        let credentials = credentials.into();
        tracing::info!(alias = %credentials.alias(), fingerprint = %credentials.info().fingerprint, "credentials published");
        self.shared.current.store(credentials);
        self.shared.generation.send_modify(|generation| *generation += 1);
    }

    /// The active credentials.
    pub fn current(&self) -> Arc<Credentials> {
        self.shared.current.load_full()
    }

    /// Returns a receiver that is notified of new credentials. Its value counts how often credentials were published.
    pub fn subscribe(&self) -> watch::Receiver<u64> {
        self.shared.generation.subscribe()
    }
}

/// Presents the current local certificate, as either client or server.
#[derive(Debug)]
pub(crate) struct LiveCertificate(pub(crate) CredentialsHandle);

impl ResolvesServerCert for LiveCertificate {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.0.current().certified().clone())
    }
}

impl ResolvesClientCert for LiveCertificate {
    fn resolve(&self, _hints: &[&[u8]], _schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.0.current().certified().clone())
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// The name in a server's certificate that must match the dialled peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NameCheck {
    /// HTTPS: the host name must be in the certificate.
    HostName,
    /// Mesh: the peer is identified by its node id, which the mesh checks after the handshake.
    NodeId,
}

/// Verifies peers against the current trust and revocations.
#[derive(Debug)]
pub(crate) struct LiveVerifier {
    pub(crate) handle: CredentialsHandle,
    pub(crate) names: NameCheck,
}

impl ClientCertVerifier for LiveVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        // Hints only help clients that have several certificates. Our clients have only one, and the trusted CAs change at run time.
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let chain = join_chain(end_entity, intermediates);
        self.handle.current().examine_peer(&chain, PeerSide::Client, now).map_err(PeerCertificateError::into_tls)?;
        Ok(ClientCertVerified::assertion())
    }

    handshake_signatures!();
}

impl ServerCertVerifier for LiveVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let chain = join_chain(end_entity, intermediates);
        self.handle.current().examine_peer(&chain, PeerSide::Server, now).map_err(PeerCertificateError::into_tls)?;
        if self.names == NameCheck::HostName {
            verify_server_name(&ParsedCertificate::try_from(end_entity)?, server_name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    handshake_signatures!();
}

pub(crate) fn join_chain<'a>(
    end_entity: &CertificateDer<'a>,
    intermediates: &[CertificateDer<'a>],
) -> Vec<CertificateDer<'a>> {
    std::iter::once(end_entity).chain(intermediates).cloned().collect()
}

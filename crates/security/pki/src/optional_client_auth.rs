//! Optional client certificates, for the admin port.
//!
//! TLS only proves that the client has the key of the certificate that it presents. The certificate's owner and permissions are looked up
//! by fingerprint for each request. Any certificate is therefore accepted here, including a self-signed one.

use std::fmt;
use std::sync::Arc;

use rustls::server::NoServerSessionStorage;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DistinguishedName, Error, ServerConfig};
use rustls_pki_types::{CertificateDer, UnixTime};

use crate::handle::{CredentialsHandle, LiveCertificate};
use crate::handshake::handshake_signatures;
use crate::tls::{HTTPS_VERSIONS, crypto_provider};

/// Returns whether client certificates should currently be requested.
type IsAsked = Box<dyn Fn() -> bool + Send + Sync>;

struct AnyCertificate(IsAsked);

impl fmt::Debug for AnyCertificate {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("AnyCertificate")
    }
}

impl ClientCertVerifier for AnyCertificate {
    /// A certificate request makes a browser prompt its user, so send the request only when a certificate can be used.
    fn offer_client_auth(&self) -> bool {
        (self.0)()
    }

    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    handshake_signatures!();
}

/// An HTTPS server configuration that requests an optional client certificate while `is_asked` returns true. Session resumption is
/// disabled, because a client that resumes an earlier session would never be asked for a certificate.
pub fn asking_https_server_config(
    handle: &CredentialsHandle,
    is_asked: impl Fn() -> bool + Send + Sync + 'static,
) -> Result<ServerConfig, Error> {
    let mut config = ServerConfig::builder_with_provider(crypto_provider())
        .with_protocol_versions(HTTPS_VERSIONS)?
        .with_client_cert_verifier(Arc::new(AnyCertificate(Box::new(is_asked))))
        .with_cert_resolver(Arc::new(LiveCertificate(handle.clone())));
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(config)
}

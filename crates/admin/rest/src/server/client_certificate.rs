//! The client certificate of a connection, if one was presented.

use actix_web::dev::Extensions;
use flotilla_model::Sha256;
use flotilla_pki::Fingerprint;
use rustls::ServerConnection;

/// The certificate's fingerprint. The handshake has proved that the client holds the key; the owner is looked up for each request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ShownCertificate(pub(crate) Sha256);

/// Stores the certificate for the connection's requests.
pub(super) fn note(session: &ServerConnection, extensions: &mut Extensions) {
    if let Some(certificate) = session.peer_certificates().and_then(<[_]>::first) {
        extensions.insert(ShownCertificate(Sha256(*Fingerprint::of(certificate).as_bytes())));
    }
}

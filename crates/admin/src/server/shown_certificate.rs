//! The client certificate of a connection, if one was shown.

use actix_web::dev::Extensions;
use flotilla_model::Sha256;
use flotilla_pki::Fingerprint;
use rustls::ServerConnection;

/// By its fingerprint. The handshake has proved that the client has its key; whose it is, is looked up for each request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ShownCertificate(pub(crate) Sha256);

/// Keeps it for the requests of the connection.
pub(super) fn note(session: &ServerConnection, extensions: &mut Extensions) {
    if let Some(certificate) = session.peer_certificates().and_then(<[_]>::first) {
        extensions.insert(ShownCertificate(Sha256(*Fingerprint::of(certificate).as_bytes())));
    }
}

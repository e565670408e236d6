//! Decides when to replace a working connection with a new one to the same peer.
//!
//! A renewed or newly selected certificate is only presented on new connections. This node detects changes to its own certificate and is
//! notified of changes to the peer's. The peer's certificate may also expire or be revoked. In each case a new connection is opened
//! alongside the old one, new calls move over, and the old connection finishes its pending calls, so callers are not affected. A node
//! replaces one connection at a time.

use std::time::Duration;

use flotilla_pki::Fingerprint;

use crate::handshake::{Admission, PeerChain};

/// The first pause after a failed attempt. It doubles up to [`PAUSE_MAX`]. The old connection keeps working in the meantime.
pub(super) const PAUSE_MIN: Duration = Duration::from_millis(500);
pub(super) const PAUSE_MAX: Duration = Duration::from_secs(30);
/// The minimum time between replacements, however soon the peer's certificate expires.
const AGE_PAUSE_MIN: Duration = Duration::from_millis(500);

/// The certificates that a connection was established with.
pub(super) struct ConnectionCertificates {
    /// The fingerprint of the certificate that this node presented.
    own: Fingerprint,
    /// The certificates that the peer presented.
    chain: PeerChain,
    /// When the peer should have renewed its certificate.
    aged: tokio::time::Instant,
}

impl ConnectionCertificates {
    pub(super) fn of(chain: &PeerChain) -> Self {
        let pause = chain.time_until_aged().max(AGE_PAUSE_MIN);
        Self { own: chain.own(), chain: chain.clone(), aged: tokio::time::Instant::now() + pause }
    }

    /// Waits until the connection is due for replacement.
    pub(super) async fn over(&self, admission: &Admission) {
        tokio::select! {
            biased;
            () = admission.shows_another(self.own) => {}
            () = admission.distrusted(&self.chain) => {}
            () = tokio::time::sleep_until(self.aged) => {}
        }
    }
}

//! `admin-port.pem` holds the certificate that the admin port presents. The command line on the node's host reads it to trust the node.
//!
//! The certificate in force need not be in `local/`: one that was replaced there by an unusable one stays in force.

use rustls_pki_types::CertificateDer;

use super::{Store, StoreError};
use crate::certificate::to_pem;

const FILE: &str = "admin-port.pem";

impl Store {
    /// Writes the certificate that the port is about to show, and the one that it shows until then: a handshake may still be under way.
    pub fn save_shown<'a>(
        &self,
        certificates: impl IntoIterator<Item = &'a CertificateDer<'static>>,
    ) -> Result<(), StoreError> {
        let _turn = self.turn();
        let text: String = certificates.into_iter().map(|certificate| to_pem(certificate)).collect();
        if self.read_text(FILE).is_ok_and(|written| written.is_some_and(|written| *written == text)) {
            return Ok(());
        }
        self.write_public(FILE, &text)
    }

    /// The certificates that the port shows, or has shown a moment ago; none if the node has not told.
    pub fn load_shown(&self) -> Result<Vec<CertificateDer<'static>>, StoreError> {
        Ok(self.read_chain(FILE)?.unwrap_or_default())
    }
}

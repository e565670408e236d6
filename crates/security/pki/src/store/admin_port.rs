//! `admin-port.pem` holds the certificate that the admin port presents. The command line on the node's host reads this file to recognise
//! the node.
//!
//! The active certificate is not always in `local/`: if an unusable certificate replaces it there, it still stays active.

use rustls_pki_types::CertificateDer;

use super::{Store, StoreError};
use crate::certificate::to_pem;

const FILE: &str = "admin-port.pem";

impl Store {
    /// Writes the certificate that the port is about to present, and the current one, which a handshake in progress may still use.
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

    /// The port's current and previous certificates; empty if the node has not written them.
    pub fn load_shown(&self) -> Result<Vec<CertificateDer<'static>>, StoreError> {
        Ok(self.read_chain(FILE)?.unwrap_or_default())
    }
}

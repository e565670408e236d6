//! Signs a node's short statements with its internal CA.
//!
//! Certificates begin with a DER tag and statements begin with a fixed text, so a signature on one cannot pass as a signature on the other.

use rcgen::SigningKey;
use rustls_pki_types::CertificateDer;

use crate::authority::{Authority, AuthorityError};
use crate::tls::crypto_provider;

const HEADER: &[u8] = b"flotilla statement v1\n";

impl Authority {
    /// Signs a statement on behalf of the node that owns this CA.
    pub fn sign_statement(&self, statement: &[u8]) -> Result<Vec<u8>, AuthorityError> {
        let pair = self.key().to_rcgen().map_err(AuthorityError::Key)?;
        pair.sign(&[HEADER, statement].concat()).map_err(AuthorityError::Sign)
    }
}

/// Whether the CA with this certificate has signed the statement.
pub fn is_signed_by(authority: &CertificateDer<'_>, statement: &[u8], signature: &[u8]) -> bool {
    let Ok((_, certificate)) = x509_parser::parse_x509_certificate(authority) else { return false };
    let key = &certificate.public_key().subject_public_key.data;
    let message = [HEADER, statement].concat();
    // An algorithm rejects keys of other types, so it is safe to try them all.
    let algorithms = crypto_provider().signature_verification_algorithms.all;
    algorithms.iter().any(|algorithm| algorithm.verify_signature(key, &message, signature).is_ok())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::algorithm::KeyAlgorithm;
    use crate::authority::AuthorityParameters;

    #[test]
    fn a_signed_statement_verifies_only_against_the_signing_ca() {
        let make = |algorithm: &str| {
            let common_name = "a CA".to_owned();
            let lifetime = Duration::from_secs(60);
            let algorithm: KeyAlgorithm = algorithm.parse().unwrap();
            Authority::generate(&AuthorityParameters { common_name, lifetime, algorithm }).unwrap()
        };
        let other = make("ecdsa-p256");
        for algorithm in ["ecdsa-p256", "ecdsa-p384", "ed25519"] {
            let authority = make(algorithm);
            let signature = authority.sign_statement(b"node 1").unwrap();
            assert!(is_signed_by(authority.certificate(), b"node 1", &signature), "{algorithm}");
            assert!(!is_signed_by(authority.certificate(), b"node 2", &signature), "{algorithm}");
            assert!(!is_signed_by(other.certificate(), b"node 1", &signature), "{algorithm}");
            assert!(!is_signed_by(authority.certificate(), b"node 1", &[]), "{algorithm}");
        }
    }
}

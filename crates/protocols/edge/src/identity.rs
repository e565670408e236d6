//! Keys and certificates of both sides. Each certificate is its own CA and is identified only by its fingerprint, so nothing expires and
//! nobody else can issue one.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use flotilla_pki::{Fingerprint, crypto_provider, pinned_client_config};
use ring::rand::{SecureRandom, SystemRandom};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::verify_tls13_signature;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig, SignatureScheme};

const FINGERPRINT_BYTES: usize = 32;
const SECRET_BYTES: usize = 16;

#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error("cannot generate a key: {0}")]
    Make(#[from] rcgen::Error),
    #[error("the key cannot be used: {0}")]
    Tls(#[from] Error),
    #[error("the file does not contain a certificate and a key")]
    Pem,
    #[error("the system's random number generator failed")]
    Random,
    #[error("this is not a code printed by 'flotilla edge init'")]
    Code,
}

/// A key with its certificate.
#[derive(Debug, Clone)]
pub struct Identity(Arc<CertifiedKey>);

impl Identity {
    /// Generates a key and certificate as PEM.
    pub fn generate() -> Result<String, IdentityError> {
        let made = rcgen::generate_simple_self_signed(["flotilla-edge".to_owned()])?;
        Ok(made.cert.pem() + &made.signing_key.serialize_pem())
    }

    pub fn read(pem: &[u8]) -> Result<Self, IdentityError> {
        let certificate = CertificateDer::from_pem_slice(pem).map_err(|_| IdentityError::Pem)?;
        let key = PrivateKeyDer::from_pem_slice(pem).map_err(|_| IdentityError::Pem)?;
        let key = crypto_provider().key_provider.load_private_key(key)?;
        Ok(Self(Arc::new(CertifiedKey::new(vec![certificate], key))))
    }

    pub fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(self.0.cert.first().map(AsRef::as_ref).unwrap_or_default())
    }

    /// The relay's TLS configuration. The client presents a certificate, which the relay checks after the handshake.
    pub(crate) fn server_config(&self) -> Result<ServerConfig, Error> {
        let builder = ServerConfig::builder_with_provider(crypto_provider());
        let builder = builder.with_protocol_versions(&[&rustls::version::TLS13])?;
        let builder = builder.with_client_cert_verifier(Arc::new(AnyCertificate));
        let mut config = builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(self.0.clone())));
        // Nodes do not resume sessions.
        config.send_tls13_tickets = 0;
        Ok(config)
    }

    /// A node's TLS configuration, which trusts only the given relay.
    pub(crate) fn client_config(&self, relay: Fingerprint) -> Result<ClientConfig, Error> {
        let mut config = pinned_client_config(relay)?;
        config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(self.0.clone()));
        Ok(config)
    }
}

/// The server name that a node uses to request a certificate. A relay has several certificates during a renewal.
pub(crate) fn server_name(certificate: Fingerprint) -> String {
    format!("{:.32}.flotilla-edge", certificate.to_string())
}

/// The code printed by `flotilla edge init`. Both sides use it to authenticate each other on first contact.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct PairingCode {
    pub fingerprint: [u8; FINGERPRINT_BYTES],
    pub secret: [u8; SECRET_BYTES],
}

impl PairingCode {
    pub fn draw(fingerprint: Fingerprint) -> Result<Self, IdentityError> {
        let mut secret = [0; SECRET_BYTES];
        SystemRandom::new().fill(&mut secret).map_err(|_| IdentityError::Random)?;
        Ok(Self { fingerprint: *fingerprint.as_bytes(), secret })
    }

    pub(crate) fn secret_text(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.secret)
    }
}

impl fmt::Display for PairingCode {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&URL_SAFE_NO_PAD.encode([&self.fingerprint[..], &self.secret[..]].concat()))
    }
}

impl fmt::Debug for PairingCode {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Code(..)")
    }
}

impl FromStr for PairingCode {
    type Err = IdentityError;

    fn from_str(text: &str) -> Result<Self, IdentityError> {
        let bytes = URL_SAFE_NO_PAD.decode(text.trim()).map_err(|_| IdentityError::Code)?;
        if bytes.len() != FINGERPRINT_BYTES + SECRET_BYTES {
            return Err(IdentityError::Code);
        }
        let mut code = Self { fingerprint: [0; FINGERPRINT_BYTES], secret: [0; SECRET_BYTES] };
        let (fingerprint, secret) = bytes.split_at(FINGERPRINT_BYTES);
        code.fingerprint.copy_from_slice(fingerprint);
        code.secret.copy_from_slice(secret);
        Ok(code)
    }
}

/// Verifies only that the client holds the key of the certificate it presents.
#[derive(Debug)]
struct AnyCertificate;

impl ClientCertVerifier for AnyCertificate {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(Error::General("only TLS 1.3 is supported".to_owned()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &crypto_provider().signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        crypto_provider().signature_verification_algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pairing_code_round_trips_and_is_hidden_in_debug_output() {
        let identity = Identity::read(Identity::generate().unwrap().as_bytes()).unwrap();
        let code = PairingCode::draw(identity.fingerprint()).unwrap();
        assert_eq!(format!(" {code}\n").parse::<PairingCode>().unwrap(), code);
        assert!(!format!("{code:?}").contains(&code.secret_text()));
        for wrong in ["", "abc", &code.to_string()[1..]] {
            assert!(wrong.parse::<PairingCode>().is_err(), "{wrong}");
        }
    }
}

//! The CAs that a node trusts: its own and the ones exchanged with the other nodes.

use std::sync::Arc;
use std::time::Duration;

use rustls::RootCertStore;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::server::ParsedCertificate;
use rustls_pki_types::{CertificateDer, UnixTime};

use crate::certificate::{CertificateError, CertificateInfo, parse_chain_pem, to_pem};
use crate::fingerprint::Fingerprint;
use crate::forms::read_certificates;
use crate::tls::crypto_provider;

/// A set of CA certificates, ordered by fingerprint.
#[derive(Clone, Debug, Default)]
pub struct TrustStore {
    authorities: Vec<(CertificateInfo, CertificateDer<'static>)>,
}

impl TrustStore {
    /// An empty store, which trusts no CA.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a CA certificate in DER. Adding one twice changes nothing.
    pub fn add(&mut self, certificate: CertificateDer<'static>) -> Result<Fingerprint, CertificateError> {
        let info = CertificateInfo::read(&certificate)?;
        if !info.is_authority {
            return Err(CertificateError::NotAuthority { subject: info.subject });
        }
        // webpki is stricter than the parser above, and a certificate that it rejects must not be stored.
        RootCertStore::empty().add(certificate.clone()).map_err(|_| CertificateError::Unreadable)?;
        let fingerprint = info.fingerprint;
        if let Err(position) = self.authorities.binary_search_by_key(&fingerprint, |(known, _)| known.fingerprint) {
            self.authorities.insert(position, (info, certificate));
        }
        Ok(fingerprint)
    }

    /// Adds all CA certificates in a PEM text, or none if any is rejected.
    pub fn add_pem(&mut self, text: &[u8]) -> Result<Vec<Fingerprint>, CertificateError> {
        self.add_all(parse_chain_pem(text)?)
    }

    /// Adds all CA certificates in a file of any supported format ([`read_certificates`]), or none if any is rejected.
    pub fn add_file(&mut self, file: &[u8]) -> Result<Vec<Fingerprint>, CertificateError> {
        self.add_all(read_certificates(file)?)
    }

    fn add_all(&mut self, certificates: Vec<CertificateDer<'static>>) -> Result<Vec<Fingerprint>, CertificateError> {
        let mut next = self.clone();
        let added = certificates.into_iter().map(|certificate| next.add(certificate)).collect::<Result<_, _>>()?;
        *self = next;
        Ok(added)
    }

    /// Removes a CA, and returns whether it was present.
    pub fn remove(&mut self, fingerprint: Fingerprint) -> bool {
        let before = self.authorities.len();
        self.authorities.retain(|(info, _)| info.fingerprint != fingerprint);
        self.authorities.len() != before
    }

    /// The parsed fields of each CA.
    pub fn list(&self) -> impl Iterator<Item = &CertificateInfo> {
        self.authorities.iter().map(|(info, _)| info)
    }

    pub fn certificates(&self) -> impl Iterator<Item = &CertificateDer<'static>> {
        self.authorities.iter().map(|(_, certificate)| certificate)
    }

    /// Whether a CA is trusted.
    pub fn contains(&self, fingerprint: Fingerprint) -> bool {
        self.list().any(|info| info.fingerprint == fingerprint)
    }

    /// The CA that issued the leaf of a chain, checked at `now_ms` (milliseconds since the Unix epoch). It is identified by the signature,
    /// because a renewed CA keeps its name.
    pub fn issuer_of(&self, chain: &[CertificateDer<'_>], now_ms: u64) -> Option<&CertificateInfo> {
        self.find_issuer(chain, now_ms).map(|(info, _)| info)
    }

    /// Appends the CA to a chain that lacks it, as chains from external CAs often do.
    pub(crate) fn complete(&self, chain: &mut Vec<CertificateDer<'static>>, now_ms: u64) {
        let issuer = self.find_issuer(chain, now_ms).map(|(_, certificate)| certificate);
        chain.extend(issuer.filter(|issuer| !chain.contains(issuer)).cloned());
    }

    fn find_issuer(
        &self,
        chain: &[CertificateDer<'_>],
        now_ms: u64,
    ) -> Option<&(CertificateInfo, CertificateDer<'static>)> {
        let (own, intermediates) = chain.split_first()?;
        let own = ParsedCertificate::try_from(own).ok()?;
        let now = UnixTime::since_unix_epoch(Duration::from_millis(now_ms));
        self.authorities.iter().find(|(_, authority)| {
            let mut roots = RootCertStore::empty();
            let algorithms = crypto_provider().signature_verification_algorithms.all;
            roots.add(authority.clone()).is_ok()
                && verify_server_cert_signed_by_trust_anchor(&own, &roots, intermediates, now, algorithms).is_ok()
        })
    }

    /// How many CAs are trusted.
    pub fn len(&self) -> usize {
        self.authorities.len()
    }

    /// Whether no CA is trusted.
    pub fn is_empty(&self) -> bool {
        self.authorities.is_empty()
    }

    /// All CA certificates as one PEM text.
    pub fn to_pem(&self) -> String {
        self.certificates().map(|certificate| to_pem(certificate)).collect()
    }

    pub(crate) fn roots(&self) -> Arc<RootCertStore> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(self.certificates().cloned());
        Arc::new(roots)
    }
}

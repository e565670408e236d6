//! TLS credentials as one value: certificate, key, trust and revocations. They are validated on construction, so published credentials are
//! always usable, and a bad renewal causes an error instead of an outage.

use std::fmt;
use std::sync::Arc;

use rustls::RootCertStore;
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::sign::CertifiedKey;
use rustls_pki_types::{CertificateDer, UnixTime};

use crate::alias::Alias;
use crate::certificate::{CertificateError, CertificateInfo};
use crate::key_file::PrivateKey;
use crate::local::LocalCertificate;
use crate::peer::{PeerCertificateError, PeerSide};
use crate::revocation::RevokedSerials;
use crate::suitability::{HttpsChain, UnusableCertificate};
use crate::tls::crypto_provider;
use crate::trust::TrustStore;

/// The parts from which credentials are built.
#[derive(Clone, Debug)]
pub struct CredentialsParts {
    /// The certificate and key that this node presents.
    pub local: LocalCertificate,
    /// The trusted CAs.
    pub trust: TrustStore,
    /// The serial numbers of certificates that are refused even if a trusted CA issued them.
    pub revoked: RevokedSerials,
}

/// Validated credentials; immutable.
pub struct Credentials {
    parts: CredentialsParts,
    info: CertificateInfo,
    certified: Arc<CertifiedKey>,
    roots: Arc<RootCertStore>,
    client_verifier: Arc<dyn ClientCertVerifier>,
}

/// Why the parts do not form valid credentials.
#[derive(Debug, thiserror::Error)]
pub enum CredentialsError {
    /// The certificate cannot be read.
    #[error("certificate {alias}: {source}")]
    Certificate { alias: Alias, source: CertificateError },
    /// The key is unusable or belongs to another certificate.
    #[error("certificate {alias}: the private key does not belong to it; import both again")]
    KeyMismatch { alias: Alias },
    /// No CA is trusted.
    #[error("certificate {alias}: no CA is trusted; import the CA certificates of the nodes")]
    NoTrust { alias: Alias },
    /// The certificate is expired, revoked, issued by an untrusted CA, or not valid for both clients and servers.
    #[error("certificate {alias} would be refused by this node's own trust settings: {source}")]
    Untrusted {
        alias: Alias,
        /// The error with which peers would refuse the certificate.
        source: PeerCertificateError,
    },
    /// HTTPS clients cannot use the certificate.
    #[error("certificate {alias}: {source}")]
    Unusable { alias: Alias, source: UnusableCertificate },
    /// HTTPS clients could not build a path from the certificate to a CA.
    #[error(
        "certificate {alias}: the accompanying CA certificates did not issue it, or have expired; import it with its chain"
    )]
    Chain { alias: Alias },
}

impl Credentials {
    /// Validates the parts at the current time.
    pub fn new(parts: CredentialsParts) -> Result<Self, CredentialsError> {
        Self::new_at(parts, UnixTime::now())
    }

    /// Validates the parts at the given time.
    pub fn new_at(parts: CredentialsParts, now: UnixTime) -> Result<Self, CredentialsError> {
        let credentials = Self::new_unproven(parts)?;
        for side in [PeerSide::Client, PeerSide::Server] {
            credentials
                .examine_peer(&credentials.parts.local.chain, side, now)
                .map_err(|source| CredentialsError::Untrusted { alias: credentials.alias().clone(), source })?;
        }
        Ok(credentials)
    }

    /// Creates credentials for an HTTPS port. Its clients choose which CAs they trust, so the certificate may come from any CA and may be
    /// valid for servers only.
    pub fn for_https(parts: CredentialsParts) -> Result<Self, CredentialsError> {
        let credentials = Self::new_unproven(parts)?;
        let local = &credentials.parts.local;
        let alias = || credentials.alias().clone();
        let now_ms = UnixTime::now().as_secs() * 1000;
        local.check(now_ms).map_err(|source| CredentialsError::Unusable { alias: alias(), source })?;
        let revoked = credentials.refuse_revoked(&local.chain);
        revoked.map_err(|source| CredentialsError::Untrusted { alias: alias(), source })?;
        if HttpsChain(&local.chain).is_sound(now_ms) {
            Ok(credentials)
        } else {
            Err(CredentialsError::Chain { alias: alias() })
        }
    }

    /// Creates credentials without checking that peers would accept the certificate. A node whose certificate is revoked or expired must
    /// still update its trusted CAs and revocations.
    pub fn new_unproven(mut parts: CredentialsParts) -> Result<Self, CredentialsError> {
        let alias = parts.local.alias.clone();
        let info =
            parts.local.info().map_err(|source| CredentialsError::Certificate { alias: alias.clone(), source })?;
        // Add the CA to the chain, because a joining node trusts no CA yet and recognises the cluster by the CA in the chain.
        let within_life_ms = (UnixTime::now().as_secs() * 1000).clamp(info.not_before_ms, info.not_after_ms);
        parts.trust.complete(&mut parts.local.chain, within_life_ms);
        let mismatch = || CredentialsError::KeyMismatch { alias: alias.clone() };
        let certified = certify(parts.local.chain.clone(), &parts.local.key).ok_or_else(mismatch)?;
        let roots = parts.trust.roots();
        let client_verifier = WebPkiClientVerifier::builder_with_provider(roots.clone(), crypto_provider())
            .build()
            .map_err(|_| CredentialsError::NoTrust { alias: alias.clone() })?;
        Ok(Self { parts, info, certified: Arc::new(certified), roots, client_verifier })
    }

    /// The parts, from which the next credentials can be built.
    pub fn parts(&self) -> &CredentialsParts {
        &self.parts
    }

    /// The alias of the local certificate.
    pub fn alias(&self) -> &Alias {
        &self.parts.local.alias
    }

    /// The parsed fields of the local certificate.
    pub fn info(&self) -> &CertificateInfo {
        &self.info
    }

    pub fn trust(&self) -> &TrustStore {
        &self.parts.trust
    }

    pub fn revoked(&self) -> &RevokedSerials {
        &self.parts.revoked
    }

    pub(crate) fn certified(&self) -> &Arc<CertifiedKey> {
        &self.certified
    }

    pub(crate) fn roots(&self) -> &Arc<RootCertStore> {
        &self.roots
    }

    pub(crate) fn client_verifier(&self) -> &Arc<dyn ClientCertVerifier> {
        &self.client_verifier
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Credentials")
            .field("alias", self.alias())
            .field("info", &self.info)
            .finish_non_exhaustive()
    }
}

pub(crate) fn certify(chain: Vec<CertificateDer<'static>>, key: &PrivateKey) -> Option<CertifiedKey> {
    let key = crypto_provider().key_provider.load_private_key(key.to_rustls()).ok()?;
    let certified = CertifiedKey::new(chain, key);
    certified.keys_match().ok().map(|()| certified)
}

pub(crate) fn key_matches(chain: Vec<CertificateDer<'static>>, key: &PrivateKey) -> bool {
    certify(chain, key).is_some()
}

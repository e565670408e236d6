//! A certificate with its chain and key in an exchange format: PKCS#12 or PEM.
//!
//! A file may list its certificates in any order, and may contain more than the chain needs. The key identifies the leaf certificate, and
//! the chain is built from there, issuer by issuer.

use rustls_pki_types::CertificateDer;
use zeroize::Zeroizing;

use crate::alias::Alias;
use crate::certificate::{CHAIN_LENGTH_MAX, CertificateError, to_pem};
use crate::credentials::key_matches;
use crate::forms::content::Content;
use crate::forms::{ForeignForm, in_binary, in_block, old_keys};
use crate::key_file::{ENCRYPTED_LABEL, EncryptedKeyError, KeyFileError, PrivateKey};
use crate::local::LocalCertificate;
use crate::pkcs12::{self, Pkcs12Error, Pkcs12Profile};
use crate::suitability::UnusableCertificate;

/// An upper bound on the size of a file with one key and its chain.
pub const BUNDLE_MAX_BYTES: usize = pkcs12::FILE_MAX_BYTES;

/// The keys and certificates read from a file, before they are assembled into a chain.
pub(crate) struct BundleItems {
    pub(crate) keys: Vec<(Option<String>, PrivateKey)>,
    pub(crate) certificates: Vec<CertificateDer<'static>>,
}

/// One key and its chain, starting with the leaf certificate.
#[derive(Clone, Debug)]
pub struct Bundle {
    /// The certificate's alias in the file.
    pub name: Option<String>,
    /// The chain; never empty.
    pub chain: Vec<CertificateDer<'static>>,
    /// The key of the first certificate.
    pub key: PrivateKey,
}

/// Why a certificate and its key could not be read from a file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BundleError {
    /// The file exceeds the size limit.
    #[error(
        "the file has {length_bytes} bytes, more than {BUNDLE_MAX_BYTES}; export only one certificate with its key and chain"
    )]
    TooLarge { length_bytes: usize },
    /// Neither PEM nor PKCS#12.
    #[error("the file is neither PKCS#12 (.p12, .pfx) nor PEM")]
    Unrecognised,
    /// The format is recognised but not supported.
    #[error(transparent)]
    Foreign(#[from] ForeignForm),
    /// The PKCS#12 file is unreadable.
    #[error(transparent)]
    Pkcs12(#[from] Pkcs12Error),
    /// A PEM key is unreadable.
    #[error(transparent)]
    Key(#[from] KeyFileError),
    /// An encrypted PEM key is unreadable.
    #[error(transparent)]
    EncryptedKey(#[from] EncryptedKeyError),
    /// A certificate is unreadable.
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    /// The file contains only certificates.
    #[error(
        "the file holds no private key; export the certificate with its key (a CA is imported with `flotilla ca import`)"
    )]
    MissingKey,
    /// The file contains several keys, so the choice is ambiguous.
    #[error("the file holds {count} private keys{names}; export only the one that you need")]
    SeveralKeys {
        count: usize,
        /// The keys' names, formatted for the error message.
        names: String,
    },
    /// The file contains only a key.
    #[error("the file holds a private key and no certificate; export both")]
    MissingCertificate,
    /// The certificate is not usable as a local certificate.
    #[error(transparent)]
    Unusable(#[from] UnusableCertificate),
}

impl Bundle {
    /// Reads a file in either format, which is detected from its contents.
    pub fn read(file: &[u8], password: Option<&str>) -> Result<Self, BundleError> {
        if file.len() > BUNDLE_MAX_BYTES {
            return Err(BundleError::TooLarge { length_bytes: file.len() });
        }
        match Content::of(file)? {
            Content::Pem(blocks) => read_pem(blocks, password)?.into_bundle(),
            // The file contains only certificates, like a typical reply from a CA.
            Content::Binary(bytes) if in_binary(&bytes).is_ok() => Err(BundleError::MissingKey),
            Content::Binary(bytes) => pkcs12::read(&bytes, password.ok_or(Pkcs12Error::PasswordNeeded)?)?.into_bundle(),
            Content::Unknown => Err(ForeignForm::of_binary(file).map_or(BundleError::Unrecognised, Into::into)),
        }
    }

    /// Converts the bundle to a local certificate with this alias, if it is usable at `now_ms` (milliseconds since the Unix epoch).
    pub fn into_local(self, alias: Alias, now_ms: u64) -> Result<LocalCertificate, BundleError> {
        let local = LocalCertificate { alias, chain: self.chain, key: self.key };
        local.check(now_ms)?;
        Ok(local)
    }
}

impl LocalCertificate {
    /// Exports the certificate as password-protected PKCS#12. `keytool` lists it under its alias.
    pub fn to_pkcs12(&self, password: &str, profile: Pkcs12Profile) -> Result<Zeroizing<Vec<u8>>, Pkcs12Error> {
        pkcs12::write(self.alias.as_str(), &self.chain, &self.key, password, profile)
    }

    /// Exports the key and chain as PEM. The key is encrypted if a password is given.
    pub fn to_pem(&self, password: Option<&str>) -> Result<Zeroizing<String>, EncryptedKeyError> {
        let key = match password {
            Some(password) => self.key.to_encrypted_pem(password)?,
            None => self.key.to_pem(),
        };
        let chain: String = self.chain.iter().map(|certificate| to_pem(certificate)).collect();
        Ok(Zeroizing::new([key.as_str(), &chain].concat()))
    }
}

/// Reads all keys and certificates from a PEM text. Text between the blocks, which OpenSSL writes, is ignored.
fn read_pem(blocks: Vec<pem::Pem>, password: Option<&str>) -> Result<BundleItems, BundleError> {
    let mut found = BundleItems { keys: Vec::new(), certificates: Vec::new() };
    for block in blocks {
        if let Some(certificates) = in_block(&block)? {
            found.certificates.extend(certificates);
            continue;
        }
        if !block.tag().ends_with("PRIVATE KEY") {
            continue;
        }
        found.keys.push((None, read_key(block, password)?));
        // Stop early: decrypting each key takes time, and a file with more than one key is rejected anyway.
        if found.keys.len() > 1 {
            break;
        }
    }
    Ok(found)
}

fn read_key(block: pem::Pem, password: Option<&str>) -> Result<PrivateKey, BundleError> {
    if let Some(form) = ForeignForm::of_key(&block) {
        return Err(form.into());
    }
    let label = block.tag().to_owned();
    let der = Zeroizing::new(block.into_contents());
    match label.as_str() {
        "PRIVATE KEY" => Ok(PrivateKey::from_pkcs8(der.to_vec())),
        ENCRYPTED_LABEL => {
            Ok(PrivateKey::from_encrypted_der(&der, password.ok_or(EncryptedKeyError::PasswordNeeded)?)?)
        }
        "RSA PRIVATE KEY" => old_keys::from_pkcs1(&der).ok_or_else(|| KeyFileError::Format.into()),
        "EC PRIVATE KEY" => old_keys::from_sec1(&der).ok_or_else(|| KeyFileError::Format.into()),
        _ => Err(KeyFileError::Format.into()),
    }
}

impl BundleItems {
    fn into_bundle(mut self) -> Result<Bundle, BundleError> {
        if self.certificates.len() > CHAIN_LENGTH_MAX {
            return Err(CertificateError::TooMany.into());
        }
        if self.keys.len() > 1 {
            return Err(BundleError::SeveralKeys { count: self.keys.len(), names: self.names() });
        }
        let (name, key) = self.keys.pop().ok_or(BundleError::MissingKey)?;
        let Some(first) = self.certificates.first() else { return Err(BundleError::MissingCertificate) };
        let own = self.certificates.iter().find_map(|certificate| {
            let completed = key.completed_from(certificate);
            key_matches(vec![certificate.clone()], &completed).then(|| (certificate.clone(), completed))
        });
        // If no certificate matches the key, use the first certificate. `check` then reports the mismatch.
        let (own, key) = own.unwrap_or_else(|| (first.clone(), key.completed_from(first)));
        Ok(Bundle { name, chain: chain_of(own, &self.certificates)?, key })
    }

    fn names(&self) -> String {
        let names: Vec<String> = self.keys.iter().filter_map(|(name, _)| name.clone()).take(8).collect();
        if names.is_empty() { String::new() } else { format!(" ({})", names.join(", ")) }
    }
}

/// Builds the chain by following the issuers from the leaf certificate until no further issuer is found.
pub(crate) fn chain_of(
    own: CertificateDer<'static>,
    all: &[CertificateDer<'static>],
) -> Result<Vec<CertificateDer<'static>>, CertificateError> {
    let names = |der: &CertificateDer<'_>| {
        let (_, certificate) = x509_parser::parse_x509_certificate(der).map_err(|_| CertificateError::Unreadable)?;
        Ok::<_, CertificateError>((certificate.subject().as_raw().to_vec(), certificate.issuer().as_raw().to_vec()))
    };
    let mut named = Vec::new();
    for certificate in all {
        named.push((names(certificate)?.0, certificate));
    }
    let mut chain = vec![own];
    while let Some(last) = chain.last() {
        let (subject, issuer) = names(last)?;
        if subject == issuer {
            break;
        }
        let next = named.iter().find(|(subject, certificate)| *subject == issuer && !chain.contains(certificate));
        let Some((_, next)) = next else { break };
        chain.push((*next).clone());
    }
    Ok(chain)
}

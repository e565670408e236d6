//! A provider's description of itself, which is the only source of keys.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quick_xml::escape::escape;
use ring::digest::{SHA256, digest};
use x509_parser::parse_x509_certificate;

use crate::documents::POST;
use crate::response::in_ms;
use crate::signature::verified;
use crate::xml::{Element, METADATA, PROTOCOL, SIGNATURE, attribute, children, from_base64, parse, text};
use crate::{SamlError, require};

const REDIRECT: &str = "urn:oasis:names:tc:SAML:2.0:bindings:HTTP-Redirect";
/// Each is tried on a signature.
const KEYS_MAX: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdentityProvider {
    pub entity_id: String,
    pub login_url: String,
    /// The login page accepts a request only as a posted form.
    pub needs_post: bool,
    /// The end of the certificate that lasts longest, or of the document if that comes first.
    pub certified_until_ms: u64,
    /// The earliest `validUntil` that covers the provider.
    valid_until_ms: Option<u64>,
    pub(crate) keys: Vec<Vec<u8>>,
    certificates: Vec<ProviderCertificate>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct ProviderCertificate {
    der: Vec<u8>,
    key: Vec<u8>,
    valid_ms: RangeInclusive<u64>,
}

/// The SHA-256 hashes of the keys that may sign the next document from an address. Empty until a document was signed.
#[derive(Clone, Default)]
pub struct MetadataSigners(pub BTreeSet<[u8; 32]>);

impl MetadataSigners {
    /// Reads the next document. Its successor must have the same signer, or be signed with a key that this one lists.
    pub fn accept(&mut self, metadata: &str) -> Result<IdentityProvider, SamlError> {
        let provider = IdentityProvider::parse(metadata)?;
        let mut signers = provider
            .signers(metadata)
            .map_err(|error| SamlError::new(format!("the signature of the metadata is not valid: {error}")))?;
        if !self.0.is_empty() {
            signers.retain(|signer| self.0.contains(&key_hash(signer)));
            require(
                !signers.is_empty(),
                "the metadata is no longer signed with a known key: if the provider confirms that, store it as a file",
            )?;
        }
        if !signers.is_empty() {
            self.0 = signers.iter().chain(&provider.keys).map(|key| key_hash(key)).collect();
        }
        Ok(provider)
    }
}

impl IdentityProvider {
    /// Reads a document that is about to be stored. Each signature that covers the provider must be valid.
    pub fn parse_verified(metadata: &str) -> Result<Self, SamlError> {
        MetadataSigners::default().accept(metadata)
    }

    /// Metadata with only the parts that are used.
    pub fn short_metadata(&self) -> String {
        let descriptor = |certificate: &ProviderCertificate| {
            format!(
                "<KeyDescriptor use=\"signing\"><KeyInfo xmlns=\"{SIGNATURE}\"><X509Data>\
                 <X509Certificate>{}</X509Certificate></X509Data></KeyInfo></KeyDescriptor>",
                STANDARD.encode(&certificate.der)
            )
        };
        let validity =
            self.valid_until_ms.map(|end_ms| format!(" validUntil=\"{}\"", time_of(end_ms))).unwrap_or_default();
        format!(
            "<EntityDescriptor xmlns=\"{METADATA}\" entityID=\"{}\"{validity}>\n\
             <IDPSSODescriptor protocolSupportEnumeration=\"{PROTOCOL}\">\n{}\n\
             <SingleSignOnService Binding=\"{}\" Location=\"{}\"/>\n</IDPSSODescriptor>\n</EntityDescriptor>",
            escape(&self.entity_id),
            self.certificates.iter().map(descriptor).collect::<Vec<_>>().join("\n"),
            if self.needs_post { POST } else { REDIRECT },
            escape(&self.login_url)
        )
    }

    /// Drops the keys whose certificates are outside their dates. Fails if none remains, or if the document has expired.
    pub fn keep_current_keys(&mut self, now_ms: u64) -> Result<(), SamlError> {
        require(
            self.valid_until_ms.is_none_or(|end_ms| now_ms <= end_ms),
            "the metadata is past its validUntil (Access.requireSamlDates): store a current file, or give its address",
        )?;
        let current = self.certificates.iter().filter(|one| one.valid_ms.contains(&now_ms));
        self.keys = current.map(|one| one.key.clone()).collect();
        require(
            !self.keys.is_empty(),
            "no signing certificate is within its dates (Access.requireSamlDates): renew it, and replace any stored metadata",
        )
    }

    /// Describes the document or the first signing certificate that is outside its dates.
    pub fn date_warning(&self, now_ms: u64) -> Option<String> {
        if let Some(end_ms) = self.valid_until_ms.filter(|end_ms| *end_ms < now_ms) {
            let fault = if end_ms == 0 {
                "has an unreadable validUntil".to_owned()
            } else {
                format!("expired at {}", time_of(end_ms))
            };
            return Some(format!("the metadata {fault}, so it works only while Access.requireSamlDates is false"));
        }
        let valid_ms =
            self.certificates.iter().map(|one| &one.valid_ms).find(|valid_ms| !valid_ms.contains(&now_ms))?;
        let (fault, at_ms) = if now_ms < *valid_ms.start() {
            ("is valid only from", valid_ms.start())
        } else {
            ("expired at", valid_ms.end())
        };
        let time = time_of(*at_ms);
        Some(format!(
            "a signing certificate {fault} {time}, so its key works only while Access.requireSamlDates is false"
        ))
    }

    /// The keys whose signatures cover the provider.
    fn signers(&self, metadata: &str) -> Result<Vec<Vec<u8>>, SamlError> {
        let document = parse(metadata.trim_start_matches('\u{feff}').trim())?;
        let roles = document.descendants().filter(|node| node.has_tag_name((METADATA, "IDPSSODescriptor")));
        let mut signers = Vec::new();
        for element in roles.flat_map(|role| role.ancestors()).filter(Element::is_element) {
            // A signature does not cover its own element.
            require(!element.has_tag_name((SIGNATURE, "Signature")), "the provider is inside the signature")?;
            signers.extend(self.signer_of(element)?);
        }
        Ok(signers)
    }

    /// A federation signs with a key of its own, whose certificate is in the signature.
    fn signer_of(&self, element: Element<'_>) -> Result<Option<Vec<u8>>, SamlError> {
        let parts = children(element, SIGNATURE, "Signature").flat_map(|signature| signature.descendants());
        let mut keys = self.keys.clone();
        for certificate in parts.filter(|node| node.has_tag_name((SIGNATURE, "X509Certificate"))).take(KEYS_MAX) {
            keys.push(read_certificate(certificate)?.key);
        }
        let signed = verified(element, &keys)?;
        Ok(signed.and_then(|_| keys.into_iter().find(|key| verified(element, std::slice::from_ref(key)).is_ok())))
    }

    /// Reads a stored document. Earlier versions also stored documents that were reformatted after signing.
    pub fn parse(metadata: &str) -> Result<Self, SamlError> {
        let document = parse(metadata.trim_start_matches('\u{feff}').trim())?;
        let roles: Vec<_> =
            document.descendants().filter(|node| node.has_tag_name((METADATA, "IDPSSODescriptor"))).collect();
        let [role] = roles[..] else {
            return Err(SamlError::new(format!(
                "the metadata must describe one identity provider, not {}",
                roles.len()
            )));
        };
        let entity_id = attribute(role.parent_element().unwrap_or(role), "entityID")?.to_owned();
        let with = |binding: &str| {
            children(role, METADATA, "SingleSignOnService")
                .find(|service| service.attribute("Binding") == Some(binding))
        };
        let needs_post = with(REDIRECT).is_none();
        let service = with(if needs_post { POST } else { REDIRECT }).ok_or_else(|| {
            SamlError::new("the metadata has no SingleSignOnService with the binding HTTP-Redirect or HTTP-POST")
        })?;
        let login_url = attribute(service, "Location")?.to_owned();
        let is_url = login_url.starts_with("https://") && login_url.bytes().all(|byte| byte.is_ascii_graphic());
        require(is_url, format_args!("the provider's login page is no https:// address: {login_url}"))?;
        let signing = children(role, METADATA, "KeyDescriptor")
            .filter(|key| key.attribute("use").is_none_or(|purpose| purpose == "signing"));
        // Further certificates in one descriptor are those of CAs.
        let certificates = signing
            .filter_map(|key| key.descendants().find(|node| node.has_tag_name((SIGNATURE, "X509Certificate"))))
            .map(read_certificate)
            .collect::<Result<Vec<_>, _>>()?;
        let keys: Vec<_> = certificates.iter().map(|one| one.key.clone()).collect();
        let ends = role.ancestors().filter_map(|element| element.attribute("validUntil"));
        // Earlier versions stored documents without reading this attribute, so a faulty one only counts as expired.
        let end_ms =
            |end: &str| ["", "Z", "T00:00:00Z"].iter().find_map(|rest| in_ms(&format!("{}{rest}", end.trim())).ok());
        let valid_until_ms = ends.map(|end| end_ms(&end.replace("T24:00:00", "T23:59:59")).unwrap_or(0)).min();
        let last_ms = certificates.iter().map(|one| *one.valid_ms.end()).max().unwrap_or(0);
        let certified_until_ms = last_ms.min(valid_until_ms.unwrap_or(u64::MAX));
        require(
            (1..=KEYS_MAX).contains(&keys.len()),
            format_args!("the metadata must have 1 to {KEYS_MAX} signing certificates"),
        )?;
        Ok(Self { entity_id, login_url, needs_post, certified_until_ms, valid_until_ms, keys, certificates })
    }
}

fn time_of(at_ms: u64) -> jiff::Timestamp {
    jiff::Timestamp::from_millisecond(at_ms.cast_signed()).unwrap_or(jiff::Timestamp::MAX)
}

fn key_hash(key: &[u8]) -> [u8; 32] {
    let mut hash = [0; 32];
    hash.copy_from_slice(digest(&SHA256, key).as_ref());
    hash
}

fn read_certificate(element: Element<'_>) -> Result<ProviderCertificate, SamlError> {
    let der = from_base64(&text(element), "a certificate")?;
    let (_, certificate) = parse_x509_certificate(&der).map_err(|_| SamlError::new("a certificate cannot be read"))?;
    let to_ms = |seconds: i64| u64::try_from(seconds).unwrap_or(0) * 1000;
    let validity = certificate.validity();
    Ok(ProviderCertificate {
        der: der.clone(),
        key: certificate.public_key().subject_public_key.data.to_vec(),
        valid_ms: to_ms(validity.not_before.timestamp())..=to_ms(validity.not_after.timestamp()),
    })
}

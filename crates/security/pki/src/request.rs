//! Parameters for issuing a certificate with the node's own CA, and signing requests for another CA.

use std::net::IpAddr;
use std::time::Duration;

use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, KeyUsagePurpose, SanType};
use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::prelude::FromDer;

use crate::algorithm::KeyAlgorithm;
use crate::authority::{AuthorityError, asked_lifetime};
use crate::certificate::{CertificateError, CertificateInfo, NODE_URI_PREFIX, common_name, ip_address};
use crate::key_file::PrivateKey;
use crate::local::LocalCertificate;

/// The fields that the issuer writes into a certificate. The names come from here, never from the requester.
#[derive(Clone, Debug)]
pub struct IssueParameters {
    /// Common name of the subject.
    pub common_name: String,
    /// DNS names and IP addresses.
    pub names: Vec<String>,
    /// The node that the certificate names; `None` for a certificate that nodes share.
    pub node_id: Option<u64>,
    /// The validity period, starting now.
    pub lifetime: Duration,
    /// The key type, if the issuer generates the key.
    pub algorithm: KeyAlgorithm,
}

impl IssueParameters {
    /// The parameters for renewing a certificate: the same names, node, lifetime and key type.
    pub fn renewing(local: &LocalCertificate) -> Result<Self, CertificateError> {
        let leaf = local.chain.first().ok_or(CertificateError::NoCertificate)?;
        let info = CertificateInfo::read(leaf)?;
        Ok(Self {
            common_name: common_name(leaf)?,
            lifetime: asked_lifetime(&info),
            algorithm: KeyAlgorithm::of_certificate(leaf)?.unwrap_or_default(),
            names: info.names,
            node_id: info.node_id,
        })
    }

    pub(crate) fn to_rcgen(&self) -> Result<CertificateParams, AuthorityError> {
        let mut parameters = CertificateParams::default();
        parameters.distinguished_name = rcgen::DistinguishedName::new();
        parameters.distinguished_name.push(DnType::CommonName, self.common_name.as_str());
        parameters.subject_alt_names = alternative_names(&self.names)?;
        if let Some(node_id) = self.node_id {
            let uri = format!("{NODE_URI_PREFIX}{node_id}");
            let uri = uri.as_str().try_into().map_err(|_| AuthorityError::Name { name: uri.clone() })?;
            parameters.subject_alt_names.push(SanType::URI(uri));
        }
        parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        parameters.is_ca = rcgen::IsCa::ExplicitNoCa;
        Ok(parameters)
    }
}

pub(crate) fn alternative_names(names: &[String]) -> Result<Vec<SanType>, AuthorityError> {
    let entry = |name: &String| match name.parse::<IpAddr>() {
        Ok(address) => Ok(SanType::IpAddress(address)),
        Err(_) => {
            let name = name.as_str().try_into().map_err(|_| AuthorityError::Name { name: name.clone() })?;
            Ok(SanType::DnsName(name))
        }
    };
    names.iter().map(entry).collect()
}

/// A key generated on the requesting node, and the PKCS#10 request with its public half. The private key never leaves the node.
#[derive(Clone, Debug)]
pub struct CertificateRequest {
    /// The private key, which stays on this node.
    pub key: PrivateKey,
    /// The request to send to a CA.
    pub request_pem: String,
}

impl CertificateRequest {
    /// The requested DNS names and addresses; empty if the request cannot be parsed.
    pub fn names(&self) -> Vec<String> {
        let Ok(block) = pem::parse(&self.request_pem) else { return Vec::new() };
        let Ok((_, request)) = X509CertificationRequest::from_der(block.contents()) else { return Vec::new() };
        let mut names = Vec::new();
        for extension in request.requested_extensions().into_iter().flatten() {
            let ParsedExtension::SubjectAlternativeName(extension) = extension else { continue };
            for name in &extension.general_names {
                match name {
                    GeneralName::DNSName(name) => names.push((*name).to_owned()),
                    GeneralName::IPAddress(bytes) => names.extend(ip_address(bytes)),
                    _ => {}
                }
            }
        }
        names
    }

    /// Generates a key and a request for it. The CA decides whether to grant the requested names.
    pub fn generate(common_name: &str, names: &[String], algorithm: KeyAlgorithm) -> Result<Self, AuthorityError> {
        let key = algorithm.generate()?;
        let mut parameters = CertificateParams::default();
        parameters.distinguished_name = rcgen::DistinguishedName::new();
        parameters.distinguished_name.push(DnType::CommonName, common_name);
        parameters.subject_alt_names = alternative_names(names)?;
        parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        let pair = key.to_rcgen().map_err(AuthorityError::Key)?;
        let request = parameters.serialize_request(&pair).map_err(AuthorityError::Sign)?;
        Ok(Self { key, request_pem: request.pem().map_err(AuthorityError::Sign)? })
    }
}

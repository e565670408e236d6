//! Requests to a node's own store of keys and certificates.

use crate::{
    ExportCertificate, ExportedCertificate, GenerateAuthority, GenerateCertificate, Hidden, ImportCertificate,
    ImportReply, RenewAuthority, RequestCertificate, RequestView,
};
use flotilla_pki::Fingerprint;
use serde::{Deserialize, Serialize};

/// The target node is specified separately.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PkiRequest {
    GenerateAuthority(GenerateAuthority),
    RenewAuthority(RenewAuthority),
    Generate(GenerateCertificate),
    Import(ImportCertificate),
    Export {
        alias: String,
        export: ExportCertificate,
    },
    /// Reissues the certificate.
    Renew {
        alias: String,
    },
    Delete {
        alias: String,
    },
    Request(RequestCertificate),
    Requests,
    ImportReply(ImportReply),
    DeleteRequest {
        alias: String,
    },
    /// Runs the inner request only if the certificate under this alias still has the given fingerprint.
    IfFingerprint {
        alias: String,
        fingerprint: Fingerprint,
        request: Box<PkiRequest>,
    },
}

impl PkiRequest {
    /// Stores a key and its chain (PEM) under an alias, replacing any existing entry. Ports that use the alias present the certificate on
    /// all new connections. A certificate that would lock out a node or a client is refused.
    ///
    /// Sending this request to each node in turn renews a shared certificate. The cluster also uses it to install certificates that it has
    /// ordered itself.
    pub fn put(alias: &str, pem: Hidden) -> Self {
        let alias = Some(alias.to_owned());
        Self::Import(ImportCertificate { alias, node: None, file: pem, password: None, replace: true })
    }

    /// The underlying request, without its fingerprint condition.
    pub fn operation(&self) -> &Self {
        match self {
            Self::IfFingerprint { request, .. } => request.operation(),
            request => request,
        }
    }
}

/// The store's response to a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PkiAnswer {
    /// The current CA certificate, in PEM.
    Authority {
        fingerprint: String,
        certificate_pem: String,
    },
    /// The current certificate.
    Certificate {
        alias: String,
        fingerprint: String,
        chain_pem: String,
    },
    Exported(ExportedCertificate),
    Requests(Vec<RequestView>),
    Done,
}

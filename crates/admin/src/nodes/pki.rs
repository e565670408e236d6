//! Requests to a node's own store of keys and certificates.

use flotilla_client::api::{
    ExportCertificate, ExportedCertificate, GenerateAuthority, GenerateCertificate, Hidden, ImportCertificate,
    ImportReply, RenewAuthority, RequestCertificate, RequestView,
};
use flotilla_pki::Fingerprint;
use serde::{Deserialize, Serialize};

/// The node that is asked is named outside of it.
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
    /// Issues it anew.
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
    /// Another one, if the certificate of this alias is still that of the fingerprint.
    IfFingerprint {
        alias: String,
        fingerprint: Fingerprint,
        request: Box<PkiRequest>,
    },
}

impl PkiRequest {
    /// Puts a key and its chain (PEM) under an alias, in place of what the node has there. The ports that use the alias show it from the
    /// next connection on; one that would cut somebody off is refused. Asked of each node in turn, it renews a certificate that they
    /// share, and it is how a certificate gets in that the cluster has obtained by itself.
    pub fn put(alias: &str, pem: Hidden) -> Self {
        let alias = Some(alias.to_owned());
        Self::Import(ImportCertificate { alias, node: None, file: pem, password: None, replace: true })
    }

    /// The underlying request, without its fingerprint condition.
    pub fn deed(&self) -> &Self {
        match self {
            Self::IfFingerprint { request, .. } => request.deed(),
            request => request,
        }
    }
}

/// The store's response to a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PkiAnswer {
    /// The CA that there is now, in PEM.
    Authority {
        fingerprint: String,
        certificate_pem: String,
    },
    /// The certificate that there is now.
    Certificate {
        alias: String,
        fingerprint: String,
        chain_pem: String,
    },
    Exported(ExportedCertificate),
    Requests(Vec<RequestView>),
    Done,
}

//! The certificates and keys of the cluster itself.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `rejection` | the commands, and why they are rejected |
//! | `certificates` | CAs, node certificates and revocations |
//! | `company` | new and restored nodes that lack the certificate of a company's CA |
//! | `acme` | certificates from ACME CAs |
//! | `secret` | rotation of the cluster secret |
//! | `host_keys` | SSH host keys |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod acme;
mod certificates;
mod command;
mod company;
mod host_keys;
mod rejection;
mod secret;
pub(crate) mod snapshot;

use crate::correction::Correction;
use crate::ids::NodeId;
use crate::indexed_table::IndexedTable;
use crate::table::Table;

pub use acme::{
    AcmeAnswer, AcmeCertificate, AcmeChallenge, AcmeChange, AcmeExternalAccount, AcmeFailure, AcmeIssue, AcmeSettings,
};
pub(crate) use certificates::forget_member;
pub use certificates::{Authority, CertificateRecord, Revocation, SecretRotation, authorities_gone_with};
pub use command::TrustCommand;
pub(crate) use company::{await_certificate, company_alias};
pub use company::{awaits_company_certificate, lacks_company_certificate};
pub use host_keys::{SshHostKey, SshHostKeyChange};
pub use rejection::TrustRejection;

/// The CAs, certificates and keys by which nodes and clients recognise the cluster.
#[derive(Clone, Default)]
pub struct Trust {
    authorities: Table<String, Authority>,
    certificates: Table<(NodeId, String), CertificateRecord>,
    revocations: IndexedTable<String, Revocation>,
    secret_rotations: Table<String, SecretRotation>,
    acme_certificates: Table<String, AcmeCertificate>,
    ssh_host_keys: Table<String, SshHostKey>,
}

impl Trust {
    pub fn authorities(&self) -> &Table<String, Authority> {
        &self.authorities
    }

    /// Local certificates of the nodes, by node and alias.
    pub fn certificates(&self) -> &Table<(NodeId, String), CertificateRecord> {
        &self.certificates
    }

    /// By serial number.
    pub fn revocations(&self) -> &Table<String, Revocation> {
        &self.revocations
    }

    /// The last rotation of the cluster secret, keyed by the new secret's fingerprint. At most one row.
    pub fn secret_rotations(&self) -> &Table<String, SecretRotation> {
        &self.secret_rotations
    }

    /// Certificates from ACME CAs, by alias.
    pub fn acme_certificates(&self) -> &Table<String, AcmeCertificate> {
        &self.acme_certificates
    }

    /// By algorithm.
    pub fn ssh_host_keys(&self) -> &Table<String, SshHostKey> {
        &self.ssh_host_keys
    }

    pub(crate) fn redate(&mut self, by: Correction) {
        self.acme_certificates.change_all(|row| {
            if let Some(failure) = &mut row.failure {
                by.redate_with(&mut failure.failed_ms, Some(&mut failure.next_ms));
            }
        });
    }
}

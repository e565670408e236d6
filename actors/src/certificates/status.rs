//! The published status of a node's credentials.

use serde::Serialize;

use super::expiry::Warning;
use crate::ports::CredentialReport;

/// The status of the certificates actor. Totals cover the current incarnation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct CertificatesStatus {
    /// The configured alias; `None` until the view is current.
    pub wanted_alias: Option<String>,
    /// The number of CAs that the log lists as trusted.
    pub wanted_authorities: usize,
    /// The active certificate, if this actor has published one.
    pub certificate: Option<CredentialReport>,
    /// The number of CAs that are currently trusted.
    pub authorities: usize,
    /// The number of revoked serial numbers.
    pub revoked: usize,
    /// Whether the active credentials match those that the log requires.
    pub is_current: bool,
    /// The number of certificates in the store, including those that came from the log.
    pub stored: usize,
    /// Whether the log reflects the contents of the store.
    pub is_reported: bool,
    /// Expiry warnings for the certificates and this node's CA.
    pub warnings: Vec<Warning>,
    /// When the active certificate is due for renewal, if this node can renew it.
    pub renewal_due_ms: Option<u64>,
    /// When this node's CA is due for renewal.
    pub authority_renewal_due_ms: Option<u64>,
    /// Publications that took effect.
    pub published: u64,
    /// Rejected publications. The previous credentials remained active.
    pub publish_failures: u64,
    /// The last publication error. Cleared on success.
    pub last_failure: Option<String>,
    /// Certificate renewals.
    pub renewed: u64,
    /// CA renewals.
    pub authorities_renewed: u64,
    pub renewal_failures: u64,
    /// The last renewal error. Cleared on success.
    pub last_renewal_failure: Option<String>,
    /// The last error from reading the store. Cleared on success.
    pub last_store_failure: Option<String>,
    /// The last error from reporting the store's contents to the log. Cleared on success.
    pub last_report_failure: Option<String>,
}

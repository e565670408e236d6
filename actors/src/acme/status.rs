//! The published status of this node's ACME orders and installations.

use std::collections::BTreeMap;

use serde::Serialize;

/// The status of the actor. Totals are of the running incarnation. How each order stands is in the replicated state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct AcmeStatus {
    /// The alias whose certificate this node is ordering now.
    pub ordering: Option<String>,
    /// Orders that brought a certificate.
    pub ordered: u64,
    /// Orders that came to nothing.
    pub order_failures: u64,
    /// Certificates that were put into this node's store.
    pub installed: u64,
    /// Why a certificate is not in this node's store, by alias, until it is.
    pub install_failures: BTreeMap<String, String>,
}

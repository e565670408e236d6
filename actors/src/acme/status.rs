//! The published status of this node's ACME orders and installations.

use std::collections::BTreeMap;

use serde::Serialize;

/// The status of the ACME actor. Totals cover the current incarnation. The status of each order is in the replicated state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct AcmeStatus {
    /// The alias whose certificate this node is ordering now.
    pub ordering: Option<String>,
    /// Successful orders.
    pub ordered: u64,
    /// Failed orders.
    pub order_failures: u64,
    /// Certificates installed in this node's store.
    pub installed: u64,
    /// The last installation error, by alias. Cleared when the installation succeeds.
    pub install_failures: BTreeMap<String, String>,
}

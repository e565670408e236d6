//! The ports that present a certificate, and the parameter that selects the certificate for each.

use super::keys::{ADMIN_CRYPTO_ALIAS, CLUSTER_CRYPTO_ALIAS, GATEWAY_CRYPTO_ALIAS};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TlsPort {
    /// Traffic between nodes. Each node is both client and server here, so all nodes must trust its certificate.
    Cluster,
    Administration,
    Partners,
}

impl TlsPort {
    pub const ALL: [Self; 3] = [Self::Cluster, Self::Administration, Self::Partners];

    /// The parameter that holds the alias.
    pub fn parameter(self) -> &'static str {
        match self {
            Self::Cluster => CLUSTER_CRYPTO_ALIAS,
            Self::Administration => ADMIN_CRYPTO_ALIAS,
            Self::Partners => GATEWAY_CRYPTO_ALIAS,
        }
    }

    /// The name used in the REST API and in events.
    pub fn name(self) -> &'static str {
        match self {
            Self::Cluster => "cluster",
            Self::Administration => "administration",
            Self::Partners => "partners",
        }
    }
}

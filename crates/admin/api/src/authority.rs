//! CAs: `certificateAuthorities`.

use flotilla_model::NodeId;
use flotilla_pki::KeyAlgorithm;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::certificate::Hidden;

/// A CA that the cluster trusts for traffic between its nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuthorityView {
    /// `ca`, `ca-old-<serial>` for a node's previous CA, or `imported`.
    pub name: String,
    /// The node that the CA belongs or belonged to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub node: Option<NodeId>,
    pub subject: String,
    pub serial: String,
    /// SHA-256, hexadecimal.
    pub fingerprint: String,
    pub not_before: Timestamp,
    pub not_after: Timestamp,
    pub key: String,
    /// Whether its node currently issues certificates with this CA.
    pub is_current: bool,
    /// The number of unexpired certificates that this CA has issued to cluster members.
    pub live_certificates: u64,
    pub certificate_pem: String,
}

/// Body of `POST certificateAuthorities`: a node's internal CA.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct GenerateAuthority {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub node: Option<NodeId>,
    /// Default: derived from the node's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub common_name: Option<String>,
    #[serde(default)]
    #[schema(value_type = super::schemas::KeyAlgorithm)]
    pub algorithm: KeyAlgorithm,
    /// Default: ten years.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lifetime_s: Option<u64>,
}

/// Body of `POST certificateAuthorities/renew`. Omitted fields keep their previous values.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RenewAuthority {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u64>)]
    pub node: Option<NodeId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<super::schemas::KeyAlgorithm>)]
    pub algorithm: Option<KeyAlgorithm>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lifetime_s: Option<u64>,
}

/// Body of `POST certificateAuthorities/import`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ImportAuthorities {
    /// One or more CA certificates in PEM.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub certificates_pem: String,
    /// A CA certificate file as supplied by the CA (PEM, DER or PKCS#7 `.p7b`), encoded in base64.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file: Option<Hidden>,
}

/// Query of `DELETE certificateAuthorities/{name}`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct RemoveAuthorityQuery {
    /// Remove the CA even if it has issued certificates that have not expired.
    #[serde(default)]
    pub force: bool,
}

//! Certificates that the cluster orders from public CAs: `acmeCertificates`.

use flotilla_model::NodeId;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::certificate::Password;

/// How the CA is shown that the names are the cluster's.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub enum AcmeChallengeName {
    /// On the partners' port, which the CA reaches as port 443.
    #[default]
    #[serde(rename = "tls-alpn-01")]
    TlsAlpn01,
    /// On `gateway.acme_listen` of the nodes, which the CA reaches as port 80.
    #[serde(rename = "http-01")]
    Http01,
}

/// An account with the CA's operator, for CAs that ask for one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AcmeExternalAccountRequest {
    pub key_id: String,
    /// The HMAC key, in base64url as CAs give it. It is kept sealed, and never shown.
    pub key: Password,
}

/// Body of `PUT acmeCertificates/{alias}`. Whoever orders agrees to the CA's terms of service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AcmeCertificateRequest {
    /// The CA's directory, such as `https://acme-v02.api.letsencrypt.org/directory`.
    pub directory_url: String,
    /// DNS names and addresses that partners call.
    pub names: Vec<String>,
    /// Addresses of mail that the CA may write to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub contacts: Vec<String>,
    #[serde(default)]
    pub challenge: AcmeChallengeName,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external_account: Option<AcmeExternalAccountRequest>,
    /// A profile of the CA, such as `shortlived`. Default: the CA's own; with an IP address, `shortlived` if the CA has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<String>,
}

/// A certificate that the cluster orders and renews.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AcmeCertificateView {
    pub alias: String,
    pub directory_url: String,
    pub names: Vec<String>,
    pub contacts: Vec<String>,
    pub challenge: AcmeChallengeName,
    /// The profile of the CA, if one was asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub profile: Option<String>,
    /// Key id of the external account, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external_account_key_id: Option<String>,
    /// SHA-256 of the certificate, hexadecimal; absent until the CA has issued one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fingerprint: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_after: Option<Timestamp>,
    /// When the next one is ordered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub renewal_at: Option<Timestamp>,
    /// Nodes that have it in their stores.
    #[schema(value_type = Vec<u64>)]
    pub nodes: Vec<NodeId>,
    /// Present while the CA refuses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<AcmeFailureView>,
}

/// Orders that came to nothing since the last one that did not.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AcmeFailureView {
    pub count: u64,
    /// Why the last one, in the CA's words.
    pub reason: String,
    pub failed_at: Timestamp,
    pub next_try_at: Timestamp,
}

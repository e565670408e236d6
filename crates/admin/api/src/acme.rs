//! Certificates that the cluster orders from public CAs: `acmeCertificates`.

use flotilla_model::NodeId;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Password;

/// The method by which the cluster proves to the CA that it controls the domain names.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub enum AcmeChallengeName {
    /// Uses the partner port, which the CA must reach as port 443.
    #[default]
    #[serde(rename = "tls-alpn-01")]
    TlsAlpn01,
    /// Uses the nodes' `gateway.acme_listen`, which the CA must reach as port 80.
    #[serde(rename = "http-01")]
    Http01,
}

/// An account with the CA's operator, for CAs that require one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AcmeExternalAccountRequest {
    pub key_id: String,
    /// The HMAC key in base64url, as CAs provide it. It is stored encrypted and never shown.
    pub key: Password,
}

/// Body of `PUT acmeCertificates/{alias}`. By ordering, you agree to the CA's terms of service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AcmeCertificateRequest {
    /// The CA's directory, such as `https://acme-v02.api.letsencrypt.org/directory`.
    pub directory_url: String,
    /// The DNS names and IP addresses that partners connect to.
    pub names: Vec<String>,
    /// Email addresses at which the CA may contact you.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub contacts: Vec<String>,
    #[serde(default)]
    pub challenge: AcmeChallengeName,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external_account: Option<AcmeExternalAccountRequest>,
    /// A certificate profile offered by the CA, such as `shortlived`. Default: the CA's default, or `shortlived` for an IP address if the
    /// CA offers it.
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
    /// The CA's profile, if one was requested.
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
    /// The time at which the next certificate will be ordered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub renewal_at: Option<Timestamp>,
    /// The nodes that have the certificate in their stores.
    #[schema(value_type = Vec<u64>)]
    pub nodes: Vec<NodeId>,
    /// Present while orders are failing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<AcmeFailureView>,
}

/// The orders that have failed since the last successful one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AcmeFailureView {
    pub count: u64,
    /// The CA's reason for the last failure.
    pub reason: String,
    pub failed_at: Timestamp,
    pub next_try_at: Timestamp,
}

/// The profile is stored as the fragment of the directory URL. This keeps the row's format unchanged, and a new profile starts a new order.
pub const ACME_PROFILE_MARK: &str = "#profile=";

/// Splits the stored URL into the CA's directory URL and the profile.
pub fn acme_directory_and_profile(settings: &flotilla_model::AcmeSettings) -> (&str, Option<&str>) {
    let stored = settings.directory_url.as_str();
    stored.split_once(ACME_PROFILE_MARK).map_or((stored, None), |(url, profile)| (url, Some(profile)))
}

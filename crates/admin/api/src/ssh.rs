//! SSH: partners' keys and second factors, and the cluster's host keys.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Password;

/// A public key that a partner logs in with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SshKeyView {
    /// Identifies the key in paths: the fingerprint in a URL-safe form.
    pub id: String,
    /// The fingerprint as OpenSSH shows it: `SHA256:…`.
    pub fingerprint: String,
    pub label: String,
    /// Algorithm and Base64, as in `authorized_keys`.
    pub public_key: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Timestamp>,
    /// Addresses and networks from which the key is accepted. Empty allows all.
    pub networks: Vec<String>,
    pub added_by: String,
    pub added_at: Timestamp,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used_at: Option<Timestamp>,
}

/// Body of `POST accounts/NAME/ssh-keys`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SshKeysRequest {
    /// One key, or all lines of an `authorized_keys` file. Either all keys are added or none.
    pub public_keys: String,
    /// Overrides the comment that follows the key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub networks: Vec<String>,
}

/// A partner's new second factor. All of these values are shown only once.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PartnerFactorEnrolment {
    /// The `otpauth://totp/…` URI that authenticators scan as a QR code.
    pub uri: String,
    /// The same secret in base32, for manual entry.
    pub secret: String,
}

impl std::fmt::Debug for PartnerFactorEnrolment {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("PartnerFactorEnrolment(..)")
    }
}

/// A host key that identifies the cluster to SSH clients.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SshHostKeyView {
    /// Such as `ssh-ed25519`.
    pub algorithm: String,
    pub fingerprint: String,
    /// The part of a `known_hosts` line that follows the address.
    pub public_key: String,
    pub added_by: String,
    pub added_at: Timestamp,
}

/// Body of `POST sshHostKeys`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SshHostKeyRequest {
    /// The private key of another server, such as `/etc/ssh/ssh_host_rsa_key`, without a passphrase.
    pub private_key: Password,
}

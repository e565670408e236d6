//! The cluster secret: `cluster/secret`. Only `export` reveals the secret itself.

use flotilla_model::NodeId;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The status of the cluster secret, as seen by the responding node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SecretView {
    /// Fingerprint of the current secret, as 16 hexadecimal digits. All new data is protected with this secret.
    pub fingerprint: String,
    /// Fingerprint of the previous secret, while it is still accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous: Option<String>,
    /// The rotation in progress, or the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rotation: Option<RotationView>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RotationView {
    /// Fingerprint of the new secret.
    pub fingerprint: String,
    /// Fingerprint of the secret that is being replaced.
    pub previous: String,
    pub started_at: Timestamp,
    /// The time at which the previous secret stopped being accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Timestamp>,
    /// The members that have the new secret.
    #[schema(value_type = Vec<u64>)]
    pub adopted: Vec<NodeId>,
    /// The members that do not have the new secret yet.
    #[schema(value_type = Vec<u64>)]
    pub missing: Vec<NodeId>,
}

/// Body of `POST cluster/secret/rotation`.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RotationRequest {
    /// The text of a secret file. If absent, a random secret is generated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
}

impl std::fmt::Debug for RotationRequest {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("RotationRequest").field("is_given", &self.secret.is_some()).finish()
    }
}

/// Body of `POST cluster/secret/rotation/finish`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RotationFinish {
    /// Finish even if some members do not have the new secret. They are cut off until it is imported on them manually.
    #[serde(default)]
    pub force: bool,
}

/// Response of `POST cluster/secret/export`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SecretExport {
    pub fingerprint: String,
    /// The text of a secret file.
    pub secret: String,
}

impl std::fmt::Debug for SecretExport {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("SecretExport").field("fingerprint", &self.fingerprint).finish_non_exhaustive()
    }
}

//! The published status of a node's cluster secret.

use serde::Serialize;

/// The status of the rotation on this node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RotationStatus {
    /// Fingerprint of the current secret.
    pub fingerprint: String,
    /// Fingerprint of the other accepted secret, if any.
    pub previous: Option<String>,
    /// Secrets adopted since the process started.
    pub adopted: u64,
    /// Why the last step failed.
    pub last_failure: Option<String>,
}

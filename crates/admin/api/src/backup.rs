//! Access to the data that a backup needs: `cluster/backup`.

use flotilla_model::NodeId;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Response of `POST cluster/backup`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupPermission {
    /// Allows the bearer to read the state and all contents through any node.
    pub permission: String,
    pub expires_at: Timestamp,
    pub cluster_id: String,
    pub cluster_name: String,
    /// Software version of the responding node.
    pub version: String,
    /// The contents of the secret files, starting with the current one. They are needed to decrypt the sealed values in the state.
    pub secrets: Vec<String>,
    /// The cluster encrypts what it stores. The secrets open its data keys.
    #[serde(default)]
    pub is_encryption_on: bool,
    /// The responding node keeps its root key outside its data folder, so no copy of that folder reveals the secrets.
    #[serde(default)]
    pub has_outside_root_key: bool,
    /// The state may name encrypted contents by their BLAKE3, which needs version 2 of the archive.
    #[serde(default)]
    pub has_blake3: bool,
    /// The clusters whose work this one continues after a recovery. An isolated copy continues none. Absent before release 0.11.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub continued_clusters: Option<Vec<String>>,
}

impl std::fmt::Debug for BackupPermission {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("BackupPermission").field("cluster_id", &self.cluster_id).finish_non_exhaustive()
    }
}

/// Body of `POST cluster/backup/state`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BackupStateRequest {
    pub permission: String,
}

/// Body of `POST cluster/backup/contents`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BackupContentsRequest {
    pub permission: String,
    /// At most 1000 entries.
    pub contents: Vec<BackupContent>,
}

/// File contents that the state refers to. Nodes keep deleted contents for ten minutes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BackupContent {
    pub id: String,
    /// The hash that the state records for the stored bytes. It is a BLAKE3 if it begins with twelve times `b3`.
    pub sha256: String,
    pub size_bytes: u64,
    /// The number of bytes that the client already has.
    #[serde(default)]
    pub from: u64,
    /// The nodes that hold the content.
    #[schema(value_type = Vec<u64>)]
    pub nodes: Vec<NodeId>,
    /// The client verifies the hash. After a wrong one, it raises this number to get the next copy.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub skipped_copies: u32,
}

fn is_zero(number: &u32) -> bool {
    *number == 0
}

/// Body of `POST cluster/backup/verified`: a complete archive that was read back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct VerifiedBackup {
    pub cluster_id: String,
    /// The cluster's time in the archive's state.
    pub taken_at: Timestamp,
}

/// Body of `POST cluster/backup/damaged`: an archive that has failed its verification.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DamagedBackup {
    /// Absent if the damage hides it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,
    /// When the archive was finished, or a later time.
    pub written_at: Timestamp,
}

/// The newest backup of this cluster that is complete and was verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupStatus {
    /// Null if there is none.
    pub taken_at: Option<Timestamp>,
    /// The age of the backup. Without one, the time since the cluster was created, restored or upgraded.
    pub age_s: u64,
}

impl BackupStatus {
    /// One nightly backup may fail. The rule in `alerts.yml` uses the same number.
    const AGE_MAX_S: u64 = 50 * 3600;

    pub fn is_overdue(&self) -> bool {
        self.age_s > Self::AGE_MAX_S
    }

    /// Such as `last verified backup: 3 h old`.
    pub fn summary(&self) -> String {
        format!("last verified backup: {}", self.age())
    }

    /// Such as `3 h old`, or `never`.
    pub fn age(&self) -> String {
        match self.taken_at.map(|_| self.age_s) {
            None => "never".to_owned(),
            Some(seconds @ 0..7_200) => format!("{} min old", seconds / 60),
            Some(seconds @ 7_200..172_800) => format!("{} h old", seconds / 3_600),
            Some(seconds) => format!("{} days old", seconds / 86_400),
        }
    }
}

//! The predicted effect of losing a zone now: `cluster/zones`.

use flotilla_model::NodeId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::FindingLevel;

/// The answer to a question about the loss of a zone. The order is from worst to best, so the minimum combines several answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Prediction {
    No,
    /// The responding node lacks a fact that the answer depends on.
    Unknown,
    Yes,
}

impl Prediction {
    pub fn of(is_true: bool) -> Self {
        if is_true { Self::Yes } else { Self::No }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::No => "no",
            Self::Unknown => "unknown",
            Self::Yes => "yes",
        }
    }
}

/// The treatment of a new upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum UploadOutlook {
    /// Accepted, with copies in two zones.
    TwoZones,
    /// Accepted, but all copies may be in one zone.
    OneZone,
    Refused,
    Unknown,
}

impl UploadOutlook {
    pub fn in_words(self) -> &'static str {
        match self {
            Self::TwoZones => "accepted in two zones",
            Self::OneZone => "accepted in one zone",
            Self::Refused => "refused",
            Self::Unknown => "unknown",
        }
    }
}

/// Response of `GET cluster/zones`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ZonesView {
    #[schema(value_type = u64)]
    pub answered_by: NodeId,
    /// Whether the responding node is in contact with a majority. If not, its facts may be outdated.
    pub is_current: bool,
    /// Whether the zone rules apply: every full node has a zone, and there are at least two.
    pub spans_zones: bool,
    /// The treatment of an upload now.
    pub uploads: UploadOutlook,
    /// Contents that have no copy in a second zone.
    pub contents_short_of_zones: u64,
    /// The number of votes that make a majority.
    pub majority_votes: u64,
    /// The zones by name, and then each witness that has no zone. Empty if no member has a zone.
    pub zones: Vec<ZoneView>,
    /// The most severe first.
    pub problems: Vec<ZoneProblem>,
}

/// A zone, or the place of a witness that has no zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ZoneView {
    /// For the place of a witness without a zone: `witness` and the node's id, such as `witness 5`.
    pub name: String,
    /// Whether the zone has a full node that is not leaving.
    pub stores_files: bool,
    #[schema(value_type = Vec<u64>)]
    pub nodes: Vec<NodeId>,
    #[schema(value_type = Vec<u64>)]
    pub running_nodes: Vec<NodeId>,
    /// The votes of the zone's nodes, running or not.
    pub votes: u64,
    pub if_lost: LossOutlook,
}

impl ZoneView {
    /// The place as a sentence names it: `zone east`, or `witness 5`.
    pub fn in_words(&self) -> String {
        // The name of a zone cannot contain a space.
        if self.name.contains(' ') { self.name.clone() } else { format!("zone {}", self.name) }
    }
}

/// The cluster without one zone, and without the nodes that are down now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LossOutlook {
    /// Whether a majority remains, all contents stay available, and the repair has room. Uploads must continue too, unless
    /// `Files.zoneLoss` is what refuses them.
    pub survives: Prediction,
    pub has_majority: Prediction,
    /// The running voters outside the zone.
    pub votes_left: u64,
    /// The contents of files, upload parts and events that no running node outside the zone holds.
    pub unavailable_contents: u64,
    pub unavailable_bytes: u64,
    pub uploads: UploadOutlook,
    /// Whether the disks of the remaining nodes can take the copies that the repair would make.
    pub has_room: Prediction,
    /// The size of those copies.
    pub repair_bytes: u64,
    /// The free space of the remaining nodes, less `Files.diskHeadroom` if copies must span zones. Absent if one of them does not report its disk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub free_bytes: Option<u64>,
    /// Why `survives` is not `yes`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reasons: Vec<String>,
}

/// A weakness of the layout, or of the cluster's present state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ZoneProblem {
    pub kind: ZoneProblemKind,
    pub level: FindingLevel,
    pub detail: String,
    pub remedy: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ZoneProblemKind {
    /// The responding node has no contact with a majority.
    NotCurrent,
    NodesWithoutZone,
    NoThirdPlace,
    WitnessInDataZone,
    ZoneDown,
    UploadsRefused,
    UploadsInOneZone,
    LossNotSurvived,
    LossUnknown,
    ShortOfZones,
    /// `Files.zoneLoss` is `refuse`, but all full nodes are in one zone.
    OnlyOneZone,
    /// No node of a zone has room for a large upload.
    LowOnRoom,
}

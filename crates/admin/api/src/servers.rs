//! The `servers` list.

use flotilla_model::NodeId;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::Done;

/// One entry of the `servers` list. The list starts with the preferred primary and continues in promotion order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ServerView {
    pub position: u64,
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub host: String,
    pub admin_url: String,
    /// Absent if the member has no zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Present if the member is about to be removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leaving: Option<LeavingView>,
}

/// The contents and events that still depend on a member that is about to be removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LeavingView {
    pub since: Timestamp,
    /// The number of file contents that would have too few copies without the member.
    pub contents: u64,
    /// The number of events that the member is processing.
    pub events: u64,
}

/// Body of `POST servers`, which invites a server to join manually.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ServerInvitation {
    /// The server's name, as it will be passed to `join --name`.
    pub host: String,
    /// The time within which the server must join.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lifetime_s: Option<u64>,
}

/// An invitation for a server to join manually.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ServerInvited {
    pub host: String,
    pub expires_at: Timestamp,
    /// The URL that the joining server must pass as `--primary`.
    pub url: String,
}

/// Query of `DELETE servers/NODE`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ServerRemoval {
    /// Confirms that the reserve of a cancelled hand-over has never worked as a promoted node. Its removal opens this cluster.
    #[serde(default)]
    pub never_promoted: bool,
}

/// Body of `PATCH servers/NODE`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ServerMove {
    /// The new position. The server at position 0 is promoted first.
    pub position: u32,
}

/// Body of `PUT servers/NODE/zone`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ZoneChange {
    /// 1 to 32 lower-case letters, digits or `-`, with no `-` at either end. `null` removes the zone.
    // The field is required, so that an empty body cannot remove a zone.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schema(required = true, pattern = "^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$")]
    pub zone: Option<String>,
    /// Only report what the change would do.
    #[serde(default)]
    pub dry_run: bool,
}

/// The effect of a change to a member's zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ZoneChanged {
    #[schema(value_type = u64)]
    pub node: NodeId,
    pub zone: Option<String>,
    pub previous_zone: Option<String>,
    /// Whether the zone rules apply after the change: every full member has a zone, and there are at least two zones.
    pub spans_zones: bool,
    /// The consequences that an administrator should check, as sentences.
    pub warnings: Vec<String>,
}

/// The response when a member is removed, begins to leave, or stays.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ServerChanged {
    #[serde(flatten)]
    pub done: Done,
    /// Present if the change has switched the zone rules off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// Body of `PUT servers`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ServersImport {
    /// The text of a `servers` file.
    pub text: String,
    /// Remove the members that the file omits. Otherwise such a file is refused.
    #[serde(default)]
    pub remove_missing: bool,
    /// Only report what would be done.
    #[serde(default)]
    pub dry_run: bool,
}

/// The changes that an import makes to the servers list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ServersPlan {
    /// The order after the import.
    #[schema(value_type = Vec<u64>)]
    pub order: Vec<NodeId>,
    /// The members whose position changes.
    #[schema(value_type = Vec<u64>)]
    pub moved: Vec<NodeId>,
    #[schema(value_type = Vec<u64>)]
    pub removed: Vec<NodeId>,
    /// Present if the removals switch the zone rules off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

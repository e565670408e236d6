//! The fields of the larger membership commands.

use serde::{Deserialize, Serialize};

use crate::ids::{NodeId, SessionId, Sha256};
use crate::members::{Authority, MemberRole, ZoneName};

/// Admits a member and trusts its CA. `token` is the hash of the token's secret; the first member needs none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdmitMember {
    pub token: Option<Sha256>,
    pub name: String,
    pub role: MemberRole,
    pub mesh_address: String,
    pub admin_url: String,
    pub transfer_url: String,
    pub authority: Authority,
    /// A repeated join keeps the member's zone, because a used token gives no right to change it.
    pub zone: Option<ZoneName>,
    pub now_ms: u64,
}

/// Records that a node's process has started, and releases the work of its earlier processes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStarted {
    pub node: NodeId,
    pub session: SessionId,
    pub version: String,
    pub mesh_address: String,
    pub admin_url: String,
    pub transfer_url: String,
    pub now_ms: u64,
}

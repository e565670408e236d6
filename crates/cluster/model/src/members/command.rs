//! The commands that concern the cluster and its members. `apply` dispatches them.

use serde::{Deserialize, Serialize};

use super::failovers::FailoverRecord;
use crate::{Authority, MemberRole, NodeId, ReserveChange, SessionId, Sha256, ZoneName};

/// A command that concerns the cluster and its members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum MemberCommand {
    /// The first command of a cluster.
    CreateCluster {
        id: u128,
        name: String,
        parameters: Vec<(String, String)>,
        now_ms: u64,
    },
    /// Stores the hash of a join token's secret.
    CreateJoinToken {
        secret_hash: Sha256,
        expires_ms: u64,
        created_by: String,
        now_ms: u64,
        /// The host that may join by hand. It only describes the change, and so binds an approval.
        #[serde(default, skip_serializing_if = "crate::named::is_default", with = "crate::named::only")]
        host: Option<String>,
    },
    AdmitMember(AdmitMember),
    /// Removes a member permanently.
    RemoveMember {
        node: NodeId,
        now_ms: u64,
    },
    /// Moves a member to a position in the `servers` list (0 is first).
    MoveMember {
        node: NodeId,
        position: u32,
    },
    NodeStarted(NodeStarted),
    /// Records that a node's process is gone. Only the process identified by `session` is affected.
    NodeLost {
        node: NodeId,
        session: SessionId,
        reason: String,
        now_ms: u64,
    },
    /// Stops or starts the Transaction Manager on one node, or on all nodes (`None`).
    SetTransactionManager {
        node: Option<NodeId>,
        is_stopped: bool,
        now_ms: u64,
    },
    /// Marks a member as leaving: it gets no new work or contents, and contents that only it holds are copied. `false` cancels this.
    SetMemberLeaving {
        node: NodeId,
        is_leaving: bool,
        now_ms: u64,
    },
    /// Sets or removes a member's zone.
    SetMemberZone {
        node: NodeId,
        zone: Option<ZoneName>,
        now_ms: u64,
    },
    /// Begins or cancels a hand-over to a reserve, or records a reserve's report.
    ChangeReserve {
        change: ReserveChange,
        now_ms: u64,
    },
    /// A new member has taken its share of the stored contents.
    MemberFilled {
        node: NodeId,
    },
    /// A new primary reports how it took over.
    RecordFailover {
        failover: FailoverRecord,
    },
    /// A node reports that its node file has another name.
    RenameMember {
        node: NodeId,
        name: String,
    },
}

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

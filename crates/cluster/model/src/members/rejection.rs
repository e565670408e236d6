//! The rejections that concern the cluster and its members.

use serde::{Deserialize, Serialize};

use crate::NodeId;

/// A rejection that concerns the cluster and its members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum MemberRejection {
    #[error("the cluster has already been created")]
    ClusterExists,
    #[error("the join token is not known: create a new one with 'flotilla join-token add'")]
    TokenUnknown,
    #[error("the join token has expired: create a new one with 'flotilla join-token add'")]
    TokenExpired,
    #[error("the join token has already been used: create a new one with 'flotilla join-token add'")]
    TokenUsed,
    #[error("a node named {name:?} already exists: give the new node another name, or remove the old one first")]
    MemberNameTaken { name: String },
    #[error("the cluster has reached its limit of {limit} nodes")]
    TooManyMembers { limit: u64 },
    #[error("there is no node {node}")]
    NoSuchMember { node: NodeId },
    #[error("the last node that holds files cannot be removed")]
    LastMember,
    #[error("the session of node {node} has ended: the node was declared lost, or has restarted")]
    StaleSession { node: NodeId },
    #[error(
        "the only copies of {contents} files are on node {node}: use 'flotilla node remove --wait' to wait for more copies"
    )]
    OnlyHolder { node: NodeId, contents: u64 },
    #[error(
        "without node {node} only {up} of {members} nodes would be up, leaving no majority: bring another node back first"
    )]
    WouldLoseQuorum { node: NodeId, up: u64, members: u64 },
    #[error("Cluster.mode is disabled, which allows only one node: set it to active first")]
    ClusterDisabled,
    #[error("this cluster is closed, because it is being handed over to the reserve, node {reserve}")]
    HandedOver { reserve: NodeId },
    #[error("node {node} is not a reserve: 'flotilla reserve status' lists the reserves")]
    NotReserve { node: NodeId },
    #[error("no hand-over is in progress")]
    NoHandOver,
    #[error(
        "{contents} files would be left in one zone without node {node}: hand them over with 'flotilla node remove {node} --wait'"
    )]
    OnlyHolderInZone { node: NodeId, contents: u64 },
}

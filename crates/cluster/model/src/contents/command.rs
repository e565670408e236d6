//! The commands that concern contents and their copies, and the rule that applies each.

use serde::{Deserialize, Serialize};

use super::carried::contents_written;
use super::copies::{replica_added, replica_lost};
use super::object_store::change_object;
use super::rebalancing::drop_replica;
use crate::{BlobId, NodeId, ObjectChange, Outcome, Rejection, SessionId, State};

/// A command that concerns contents and their copies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum ContentCommand {
    /// A node has made a verified copy.
    ReplicaAdded {
        blob: BlobId,
        node: NodeId,
    },
    /// A node's copy is damaged or gone.
    ReplicaLost {
        blob: BlobId,
        node: NodeId,
    },
    /// Records that a node has synced carried contents to its disk.
    ContentsWritten {
        node: NodeId,
        contents: Vec<BlobId>,
    },
    ChangeObject {
        blob: BlobId,
        change: ObjectChange,
        now_ms: u64,
    },
    /// A node gives up a surplus copy. Only the holders in `verified`, whose copies were just read and found intact, count as remaining.
    DropReplica {
        blob: BlobId,
        node: NodeId,
        verified: Vec<(NodeId, SessionId)>,
    },
    /// Gives up a reference outside the folders. The command is refused if the contents are available.
    RemoveUnavailable {
        reference: super::ReferenceId,
    },
}

impl ContentCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::RemoveUnavailable { reference } => super::lost::remove_unavailable(state, *reference),
            Self::ReplicaAdded { blob, node } => replica_added(state, *blob, *node),
            Self::ReplicaLost { blob, node } => replica_lost(state, *blob, *node),
            Self::DropReplica { blob, node, verified } => drop_replica(state, *blob, *node, verified),
            Self::ContentsWritten { node, contents } => contents_written(state, *node, contents),
            Self::ChangeObject { blob, change, now_ms } => change_object(state, *blob, change, *now_ms),
        }
    }
}

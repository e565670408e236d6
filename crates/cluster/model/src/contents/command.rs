//! The commands that concern contents and their copies. `apply` dispatches them.

use serde::{Deserialize, Serialize};

use crate::{BlobId, NodeId, ObjectChange, SessionId};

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

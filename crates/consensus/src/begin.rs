//! The directory of a node whose cluster begins with a state instead of an empty one: that of a backup.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use flotilla_model::{NodeId, State};

use crate::disk::Disk;
use crate::payloads::PayloadStore;
use crate::restored;
use crate::snapshot::{SnapshotError, SnapshotStore};
use crate::types::{PeerAddress, RaftMembership, SnapshotMeta, StoredMembership, log_id};

/// That of the entry with which any cluster begins. The first primary has the next one.
const TERM: u64 = 0;

/// Why the directory could not be filled.
#[derive(Debug, thiserror::Error)]
pub enum BeginError {
    /// The directory already holds a node's state.
    #[error("the directory of the log is not empty")]
    NotEmpty,
    /// The state could not be written.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// The directory cannot be used.
    #[error("the directory of the log cannot be used: {0}")]
    Io(#[from] io::Error),
}

/// Fills an empty directory so that `node` starts from it as the one voter of its cluster, with `state` as its state at `index`. Blocks.
pub fn begin_with_state(
    disk: &Arc<dyn Disk>,
    node: NodeId,
    address: PeerAddress,
    index: u64,
    state: &State,
) -> Result<(), BeginError> {
    if !disk.list()?.is_empty() {
        return Err(BeginError::NotEmpty);
    }
    let last = Some(log_id(TERM, index));
    let membership = RaftMembership::new(vec![BTreeSet::from([node.0])], BTreeMap::from([(node.0, address)]));
    let membership = membership.map_err(io::Error::other)?;
    let meta = SnapshotMeta { last_log_id: last, last_membership: StoredMembership::new(last, membership) };
    let (snapshots, _) = SnapshotStore::open(Arc::clone(disk), &PayloadStore::new(Arc::clone(disk)))?;
    snapshots.build(&meta, state)?;
    // Without it the node would take the directory for a copy.
    Ok(restored::record(disk.as_ref())?)
}

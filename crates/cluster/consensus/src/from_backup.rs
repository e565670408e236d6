//! Initializes the directory of a node whose cluster starts from the state in a backup instead of an empty state.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use flotilla_model::{NodeId, State};

use crate::disk::Disk;
use crate::log::ProgressMark;
use crate::payloads::PayloadStore;
use crate::restored;
use crate::snapshot::{SnapshotError, SnapshotStore};
use crate::types::{PeerAddress, RaftMembership, SnapshotMeta, StoredMembership, log_id};

/// The term of every cluster's first entry. The first primary gets the next term.
const TERM: u64 = 0;

/// Why the directory could not be initialized.
#[derive(Debug, thiserror::Error)]
pub enum BeginError {
    /// The directory already holds a node's state.
    #[error("the log directory is not empty")]
    NotEmpty,
    /// The state could not be written.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// The directory cannot be used.
    #[error("the log directory cannot be used: {0}")]
    Io(#[from] io::Error),
}

/// Initializes an empty directory so that `node` starts as the only voter of its cluster, with `state` as its state at `index`. This call
/// blocks.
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
    // Without this record, the node would mistake the directory for a copy.
    Ok(restored::record(disk.as_ref(), &ProgressMark::default())?)
}

/// Changes the state from [`begin_with_state`] in one step. Does nothing once the node has run, because other nodes may then have that
/// state. This call blocks.
pub fn amend_first_state(disk: &Arc<dyn Disk>, change: impl FnOnce(&mut State)) -> Result<(), BeginError> {
    if disk.list()?.iter().any(|name| ProgressMark::frames_in(name).is_some_and(|frames| frames > 0)) {
        return Ok(());
    }
    let (snapshots, found) = SnapshotStore::open(Arc::clone(disk), &PayloadStore::new(Arc::clone(disk)))?;
    if let Some((meta, mut state)) = found {
        change(&mut state);
        snapshots.build(&meta, &state)?;
    }
    Ok(())
}

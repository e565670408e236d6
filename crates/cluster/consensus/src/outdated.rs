//! Data whose formats are older than those of the previous release. A node finds it before it starts Raft, and proposes nothing until
//! the primary has raised the formats.

use std::collections::BTreeSet;
use std::path::Path;

use flotilla_model::{NodeId, State};

use crate::consensus::Consensus;
use crate::disk::{Disk, ReadOnlyDisk};
use crate::propose::ProposeError;
use crate::replay::replay_until;
use crate::snapshot::{SNAPSHOT_PREFIX, SnapshotFile};

/// The cluster as a stopped node has stored it.
#[derive(Default)]
pub struct StoredCluster {
    pub state: State,
    /// While the voters change, there are two sets, and each needs a majority.
    pub voter_sets: Vec<BTreeSet<NodeId>>,
}

/// Returns the cluster in `directory` if its formats are outdated, or an empty one if the node has no data yet. Returns `None` for damaged
/// data too, because [`Consensus::start`] reports that. The directory is not modified. This call blocks.
pub fn find_outdated(directory: &Path) -> Option<StoredCluster> {
    if !directory.exists() {
        return Some(StoredCluster::default());
    }
    // An ordinary start must not read the state twice, so the version of the snapshot or the first entries decide.
    let disk = ReadOnlyDisk(directory.to_owned());
    let is_current = |name: String| {
        let head = disk.open(&name).ok().and_then(|file| SnapshotFile { name, file }.state_head());
        head.is_some_and(|head| !State::is_outdated_snapshot(head))
    };
    if disk.list().ok()?.into_iter().filter(|name| name.starts_with(SNAPSHOT_PREFIX)).any(is_current) {
        return None;
    }
    let is_raised = |state: &State| state.cluster().id != 0 && !state.is_outdated();
    let replayed = replay_until(directory, None, &mut |_| (), is_raised).ok()?;
    (!is_raised(&replayed.state)).then_some(StoredCluster { state: replayed.state, voter_sets: replayed.voter_sets })
}

impl Consensus {
    /// Proposes the commands that raise outdated formats, if there are any.
    pub async fn raise_formats(&self, now_ms: u64) -> Result<(), ProposeError> {
        // The commands depend on the last entries of the earlier release, which a new primary may not have applied yet.
        let view = self.linearizable_view().await.map_err(|_| ProposeError::NoPrimary)?;
        let commands = view.state.raising_commands(now_ms);
        if !commands.is_empty() {
            self.inner.proposer.propose(&commands).await?;
        }
        Ok(())
    }

    /// Holds a proposal back while the formats are outdated. To the proposer, such a cluster is one without a primary.
    pub(crate) async fn until_raised(&self) -> Result<(), ProposeError> {
        let mut views = self.watch();
        let raised = async { views.wait_for(|view| !view.state.is_outdated()).await.is_ok() };
        match tokio::time::timeout(self.inner.config.propose_timeout(), raised).await {
            Ok(true) => Ok(()),
            Ok(false) => Err(ProposeError::Shutdown),
            Err(_) => Err(ProposeError::NoPrimary),
        }
    }
}

//! The initial commands of a new cluster. `init` saves them, and the first node commits them as one entry when it starts.

use anyhow::{Context, Result, bail};
use flotilla_consensus::{Consensus, PeerAddress};
use flotilla_model::Command;

use crate::data_dir::DataDir;

/// Creates the cluster if `init` has prepared one. If this is interrupted at any point, the next start resumes it.
pub(crate) async fn make_cluster(dir: &DataDir, consensus: &Consensus, address: PeerAddress) -> Result<()> {
    let Some(commands) = dir.read_json::<Vec<Command>>(&dir.bootstrap_file())? else { return Ok(()) };
    if !consensus.is_initialized().await? {
        consensus.initialize(address).await.context("the cluster cannot be created")?;
    }
    let view = consensus.linearizable_view().await.context("the new cluster has no primary")?;
    if view.state.cluster().id == 0 {
        let applied = consensus.propose_many(&commands).await.context("the cluster cannot be created")?;
        if let Some(rejection) = applied.into_iter().find_map(|one| one.outcome.err()) {
            bail!("the cluster cannot be created: {rejection}");
        }
    }
    // The commands are committed, so the file, which contains the hash of the initial password, is no longer needed.
    Ok(dir.remove(&dir.bootstrap_file())?)
}

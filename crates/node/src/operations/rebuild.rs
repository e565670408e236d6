//! Repairs a diverged state by rebuilding it from another node's state.

use std::io::BufReader;
use std::sync::Arc;
use std::time::Duration;

use flotilla_api::nodes::{NodeAnswer, NodeProblem};
use flotilla_consensus::{Consensus, ReplaceError, Role};
use flotilla_mesh::Mesh;
use flotilla_model::{NodeId, State};
use futures::stream;
use tokio::runtime::Handle;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::io::{StreamReader, SyncIoBridge};

use super::Operations;
use crate::wiring::{StateHeader, state_request};

/// A repair answers after this time even if its snapshot is not finished, because the asking node does not wait much longer.
const PATIENCE: Duration = Duration::from_secs(15);
/// A repair that has not replaced the state after this time continues without its caller. Ten million files take minutes.
const FETCH_PATIENCE: Duration = Duration::from_secs(22);

impl Operations {
    pub(super) async fn rebuild(&self, from: NodeId) -> Result<NodeAnswer, NodeProblem> {
        if self.consensus.status().role == Role::Primary {
            return Err(NodeProblem::wrong_state(format!("node {} is the primary", self.node))
                .remedy("make another node primary first: flotilla primary hand-over"));
        }
        let until = Instant::now() + PATIENCE;
        let running = || format!("the repair continues: node {} is still rebuilding its state", self.node);
        let remedy = "wait for the result in its server log, and check it with: flotilla sync verify";
        let Ok(turn) = Arc::clone(&self.rebuilding).try_lock_owned() else {
            return Err(NodeProblem::wrong_state(running()).remedy(remedy));
        };
        let mesh = self.mesh.clone();
        let consensus = self.consensus.clone();
        // The task ends with its download, or with the consensus.
        let replacing = tokio::spawn(async move {
            let result = replace(&mesh, &consensus, from).await;
            match &result {
                Ok(index) => tracing::warn!(%from, index, "rebuilt this node's state from another node"),
                Err(problem) => tracing::error!(%from, problem.detail, "this node's state was not rebuilt"),
            }
            drop(turn);
            result
        });
        let ended =
            timeout(FETCH_PATIENCE, replacing).await.map_err(|_| NodeProblem::unknown(running()).remedy(remedy))?;
        let at = ended.map_err(|error| NodeProblem::internal(error.to_string()))??;
        let digest = self.consensus.view().digest;
        let warning = match timeout_at(until, self.consensus.replacement_saved()).await {
            Ok(Ok(())) => None,
            Ok(Err(reason)) => Some(format!("a restart would undo the repair, because its snapshot failed: {reason}")),
            Err(_) => {
                Some("the repaired state is still being written to disk; a restart now would undo the repair".into())
            }
        };
        Ok(NodeAnswer::Rebuilt { from, index: at, digest: format!("{digest:016x}"), warning })
    }
}

/// Returns the index of the new state.
async fn replace(mesh: &Mesh, consensus: &Consensus, from: NodeId) -> Result<u64, NodeProblem> {
    let (index, state) = fetch(mesh, consensus.clone(), from).await?;
    consensus.replace_state(index, state).await.map_err(|error| match error {
        ReplaceError::Purged(_) | ReplaceError::Behind { .. } | ReplaceError::Shutdown => {
            NodeProblem::unavailable(error.to_string()).remedy("try again")
        }
        ReplaceError::Log(_) => NodeProblem::internal(error.to_string()),
    })
}

async fn fetch(mesh: &Mesh, consensus: Consensus, from: NodeId) -> Result<(u64, State), NodeProblem> {
    let failed =
        |error: String| NodeProblem::unavailable(format!("the state of node {from} cannot be fetched: {error}"));
    let download = mesh.download(from, state_request()).await;
    let (header, chunks) = download.map_err(|error| failed(error.to_string()))?;
    let header = StateHeader::read(&header).map_err(|refusal| failed(refusal.text))?;
    let pieces = stream::unfold(Some(chunks), |chunks| async move {
        let mut chunks = chunks?;
        match chunks.next().await {
            Ok(Some(piece)) => Some((Ok(piece), Some(chunks))),
            Ok(None) => None,
            Err(error) => Some((Err(std::io::Error::other(error.to_string())), None)),
        }
    });
    let reader = StreamReader::new(Box::pin(pieces));
    let runtime = Handle::current();
    // Decoding uses blocking reads, so keep it off the runtime's threads.
    let decoding = tokio::task::spawn_blocking(move || {
        consensus.read_state(&mut BufReader::new(SyncIoBridge::new_with_handle(reader, runtime)))
    });
    let state = decoding.await.map_err(|error| failed(error.to_string()))?;
    Ok((header.index, state.map_err(|error| failed(error.to_string()))?))
}

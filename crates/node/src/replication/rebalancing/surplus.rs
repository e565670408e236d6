//! Removes this node's surplus copies: the other holders read theirs, the log accepts the drop, and only then is the copy deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use flotilla_files::BlobDigest;
use flotilla_model::{BlobId, Command, DropReplica, NodeId, SessionId, State};
use futures::future::join_all;

use super::shares::{Shares, running_keepers};
use crate::replication::{BatchResult, Replication, parameters};

/// Other nodes apply a drop a little later than this one, and may ask for the copy until then.
const READER_GRACE: Duration = Duration::from_millis(500);
/// A holder verifies at `Files.repairRate`, which it shares with other work and other nodes.
const VERIFY_DEADLINE: Duration = Duration::from_secs(60);
const VERIFY_SLOWDOWN_MAX: u64 = 16;

/// For each blob, the holders that have found their copy intact.
type VerifiedCopies = BTreeMap<BlobId, Vec<(NodeId, SessionId)>>;

impl Replication {
    pub(in crate::replication) async fn drop_surplus(&self, blobs: &[BlobId]) -> BatchResult {
        let busy = self.counters.busy.claim_all(blobs);
        let state = Arc::clone(&self.consensus.view().state);
        let (verified, mut obstacle) = self.verify_others(&state, &busy.blobs).await;
        let blobs: Vec<BlobId> = verified.keys().copied().collect();
        let command = |blob: BlobId| {
            let verified = verified.get(&blob).cloned().unwrap_or_default();
            Command::Contents(DropReplica { blob, node: self.node, verified })
        };
        let (dropped, failure) = self.record(&blobs, command).await;
        if let Some(error) = failure {
            obstacle = Some(format!("the removal of surplus copies cannot be recorded: {error}"));
        }
        if !dropped.is_empty() {
            tokio::time::sleep(READER_GRACE).await;
        }
        self.delete_all(&dropped).await;
        BatchResult { has_advanced: !dropped.is_empty(), obstacle }
    }

    /// Deletes copies that the state does not list on this node, such as those that a crash left between a drop and its deletion. Like
    /// any other copy, they go only if the listed ones are enough and intact.
    pub(in crate::replication) async fn delete_strays(&self, blobs: &[BlobId], disk_sizes: &BTreeMap<NodeId, u64>) {
        let busy = self.counters.busy.claim_all(blobs);
        let Ok(view) = self.consensus.linearizable_view().await else { return };
        let strays = busy.blobs.iter().copied().filter(|blob| is_stray(&view.state, self.node, *blob)).collect();
        let (verified, _) = self.verify_others(&view.state, &strays).await;
        // Reading can take minutes, so the decision needs a new view.
        let Ok(view) = self.consensus.linearizable_view().await else { return };
        let state: &State = &view.state;
        let Ok(shares) = Shares::of(state, disk_sizes) else { return };
        let mut spare = Vec::new();
        for (blob, holders) in verified.into_iter().filter(|(blob, _)| is_stray(state, self.node, *blob)) {
            let still_holds = |(node, session): &(NodeId, SessionId)| {
                state.members.get(node).is_some_and(|member| member.session == Some(*session))
                    && state.contents.get(&blob).is_some_and(|row| row.holders.contains(node))
            };
            let holders = holders.into_iter().filter(still_holds).map(|(node, _)| node);
            let holders: Vec<NodeId> = holders.chain([self.node]).collect();
            spare.extend(shares.suffice_without(self.node, &holders).then_some(blob));
        }
        self.delete_all(&spare).await;
    }

    async fn delete_all(&self, blobs: &[BlobId]) {
        for blob in blobs {
            match self.files.store().delete(*blob).await {
                Ok(was_here) => {
                    self.counters.dropped.fetch_add(u64::from(was_here), Ordering::Relaxed);
                }
                Err(error) => tracing::warn!(%blob, %error, "a surplus copy cannot be deleted"),
            }
        }
    }

    /// Asks the other running holders to read their copies. Also returns a reason for which some copies are not known to be intact.
    async fn verify_others(&self, state: &State, blobs: &BTreeSet<BlobId>) -> (VerifiedCopies, Option<String>) {
        let rate = parameters(state).files_repair_rate().max(1);
        let mut requests = Vec::new();
        for member in running_keepers(state).filter(|member| member.id != self.node) {
            let rows = blobs.iter().filter_map(|blob| Some((*blob, state.contents.get(blob)?)));
            let copies: Vec<(BlobId, BlobDigest)> = rows
                .filter(|(_, row)| row.holders.contains(&member.id))
                .map(|(blob, row)| (blob, BlobDigest::of(row)))
                .collect();
            let bytes: u64 = copies.iter().map(|(_, digest)| digest.length).sum();
            let deadline = VERIFY_DEADLINE + Duration::from_secs(bytes.saturating_mul(VERIFY_SLOWDOWN_MAX) / rate);
            if let Some(session) = member.session.filter(|_| !copies.is_empty()) {
                let node = member.id;
                requests.push(async move {
                    (node, session, copies.len(), self.peers.verify(node, &copies, deadline).await)
                });
            }
        }
        let mut verified = VerifiedCopies::new();
        let mut obstacle = None;
        for (node, session, asked, answer) in join_all(requests).await {
            match answer {
                Ok(intact) => {
                    // Contents that were deleted in the meantime are missing too, but then no surplus remains to be reported.
                    if intact.len() < asked {
                        obstacle = Some(format!("surplus copies are kept, because node {node} lacks an intact copy"));
                    }
                    intact.into_iter().for_each(|blob| verified.entry(blob).or_default().push((node, session)));
                }
                Err(error) => obstacle = Some(format!("node {node} cannot verify its copies: {error}")),
            }
        }
        (verified, obstacle)
    }
}

/// Whether other nodes hold a blob, but the state does not list this one. Carried contents are listed only after they are written.
pub(in crate::replication) fn is_stray(state: &State, node: NodeId, blob: BlobId) -> bool {
    let is_elsewhere =
        state.contents.get(&blob).is_some_and(|row| !row.holders.is_empty() && !row.holders.contains(&node));
    is_elsewhere && !state.contents.carried().contains(&blob)
}

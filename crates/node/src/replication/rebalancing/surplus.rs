//! Removes this node's surplus copies: the other holders read theirs, the log accepts the drop, and only then is the copy deleted.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use flotilla_files::BlobDigest;
use flotilla_model::{BlobId, Command, DropReplica, NodeId, SessionId, State};
use futures::future::join_all;

use super::BatchResult;
use super::shares::{Shares, running_keepers};
use crate::replication::copying::BusyBlob;
use crate::replication::{Replication, parameters};

/// Other nodes apply a drop a little later than this one, and may ask for the copy until then.
const READER_GRACE: Duration = Duration::from_millis(500);
/// A holder verifies at `Files.repairRate`, which it shares with other work and other nodes.
const VERIFY_DEADLINE: Duration = Duration::from_secs(60);
const VERIFY_SLOWDOWN_MAX: u64 = 16;
const DROPS_AT_ONCE: usize = 512;

/// For each blob, the holders that have found their copy intact.
type VerifiedCopies = BTreeMap<BlobId, Vec<(NodeId, SessionId)>>;

impl Replication {
    pub(in crate::replication) async fn drop_surplus(&self, blobs: &[BlobId]) -> BatchResult {
        let busy = self.claim_all(blobs);
        let state = Arc::clone(&self.consensus.view().state);
        let (verified, mut obstacle) = self.verify_others(&state, &busy).await;
        let (mut dropped, drops) = (Vec::new(), Vec::from_iter(verified));
        for group in drops.chunks(DROPS_AT_ONCE) {
            let commands: Vec<Command> = group
                .iter()
                .map(|(blob, verified)| {
                    Command::Contents(DropReplica { blob: *blob, node: self.node, verified: verified.clone() })
                })
                .collect();
            match self.consensus.propose_many(&commands).await {
                // The log rejects a drop that another change has overtaken. That copy stays.
                Ok(applied) => dropped.extend(
                    group.iter().zip(&applied).filter(|(_, one)| one.outcome.is_ok()).map(|((blob, _), _)| *blob),
                ),
                Err(error) => obstacle = Some(format!("the removal of surplus copies cannot be recorded: {error}")),
            }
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
        let mut busy = self.claim_all(blobs);
        let Ok(view) = self.consensus.linearizable_view().await else { return };
        busy.retain(|one| is_stray(&view.state, self.node, one.blob));
        let (verified, _) = self.verify_others(&view.state, &busy).await;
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

    fn claim_all(&self, blobs: &[BlobId]) -> Vec<BusyBlob<'_>> {
        blobs.iter().filter_map(|blob| self.counters.busy.claim(*blob)).collect()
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
    async fn verify_others(&self, state: &State, blobs: &[BusyBlob<'_>]) -> (VerifiedCopies, Option<String>) {
        let rate = parameters(state).files_repair_rate().max(1);
        let mut requests = Vec::new();
        for member in running_keepers(state).filter(|member| member.id != self.node) {
            let rows = blobs.iter().filter_map(|one| Some((one.blob, state.contents.get(&one.blob)?)));
            let copies: Vec<(BlobId, BlobDigest)> = rows
                .filter(|(_, row)| row.holders.contains(&member.id))
                .map(|(blob, row)| (blob, BlobDigest { sha256: row.sha256, length: row.length }))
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
        let (mut verified, mut obstacle) = (VerifiedCopies::new(), None);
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

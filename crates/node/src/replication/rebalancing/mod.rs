//! Brings copies into two zones, rebuilds a lost zone, removes surplus copies, and moves copies from fuller to emptier nodes.
//!
//! A move has two independent steps: the emptier node makes a copy, and the fullest holder then finds its own copy surplus. So no node
//! coordinates the others, and a crash at any point leaves at most one copy too many.
//!
//! | file | subject |
//! |---|---|
//! | `planner` | the pure core: this node's next batch |
//! | `shares` | how full the nodes are; which holder gives up a copy |
//! | `surplus` | the verification and removal of surplus copies |
//! | `simulation`, `tests` | a simulated cluster, and the tests of the core |

mod planner;
mod shares;
#[cfg(test)]
mod simulation;
mod surplus;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use flotilla_api::RebalancingStatus;
use flotilla_clock::now_ms;
use flotilla_config::parameters::RebalanceMode;
use flotilla_files::BlobDigest;
use flotilla_model::{BlobId, Command, MemberFilled, NodeId, SessionId, State};
use futures::future::BoxFuture;
use tokio::time::{Instant, sleep};

use self::planner::{BatchKind, PlanInputs, Planned, Planner, is_called_for};
use self::shares::running_keepers;
pub(super) use self::surplus::is_stray;
use super::copying::CopyPurpose;
use super::{BATCH_S, BatchResult, ROUND_INTERVAL, Replication, layout_of, parameters};

/// The unlisted copies that are verified and deleted in one round.
const STRAYS_AT_ONCE: usize = 1024;
/// A disk can be enlarged while its node runs.
const DISK_SIZE_LIFETIME: Duration = Duration::from_secs(60);

/// The requests to other nodes that rebalancing needs.
pub(crate) trait CopyHolders: Send + Sync + 'static {
    fn disk_size_bytes(&self, node: NodeId) -> BoxFuture<'_, Result<u64>>;

    /// Asks a node to read its copies in full, and returns those that have the given digest.
    fn verify<'a>(
        &'a self,
        node: NodeId,
        copies: &'a [(BlobId, BlobDigest)],
        deadline: Duration,
    ) -> BoxFuture<'a, Result<Vec<BlobId>>>;
}

/// The sizes of the running nodes' disks, and when and in which session each was reported.
#[derive(Default)]
struct DiskSizes {
    bytes: BTreeMap<NodeId, u64>,
    reported: BTreeMap<NodeId, (Option<SessionId>, Instant)>,
}

/// Whether this node may delete copies that are no longer needed. A reserve keeps copies that the state does not list.
pub(super) fn removes_surplus(state: &State, node: NodeId) -> bool {
    let mode = parameters(state).files_rebalance();
    mode != RebalanceMode::Off && is_called_for(state, mode) && running_keepers(state).any(|member| member.id == node)
}

impl Replication {
    /// Runs until the node aborts it.
    pub(crate) async fn keep_balancing(&self) {
        let mut planner = Planner::new(self.node, &self.passes);
        let mut disks = DiskSizes::default();
        let started = Instant::now();
        let mut is_current = false;
        loop {
            // A view from before this node's start or its last batch would repeat work that is done.
            is_current = is_current || self.consensus.linearizable_view().await.is_ok();
            // A closed site would reject the drop that ends each move.
            if !is_current || self.consensus.view().state.members.is_handed_over() {
                sleep(ROUND_INTERVAL).await;
                continue;
            }
            self.ask_disk_sizes(&mut disks).await;
            planner.publish(&self.passes, &self.consensus.view().state, &self.counters.rebalancing());
            match self.plan(&mut planner, &disks, started.elapsed()) {
                Planned::Batch(_, blobs) if blobs.is_empty() => {
                    tokio::task::yield_now().await;
                    continue;
                }
                Planned::Batch(kind, blobs) => {
                    let BatchResult { has_advanced, obstacle } = self.carry_out(kind, &blobs).await;
                    planner.note(kind, has_advanced, obstacle);
                    if has_advanced {
                        is_current = false;
                        continue;
                    }
                }
                Planned::ReportFilled => {
                    if self.consensus.propose(Command::Members(MemberFilled { node: self.node })).await.is_ok() {
                        tracing::info!("this node has taken its share of the stored contents");
                    }
                }
                Planned::Nothing => {
                    let strays = self.take_strays();
                    if !strays.is_empty() && removes_surplus(&self.consensus.view().state, self.node) {
                        self.delete_strays(&strays, &disks.bytes).await;
                    }
                }
            }
            sleep(ROUND_INTERVAL).await;
        }
    }

    fn take_strays(&self) -> Vec<BlobId> {
        let mut strays = self.counters.strays.lock();
        let kept = strays.len().saturating_sub(STRAYS_AT_ONCE);
        strays.split_off(kept)
    }

    /// Also publishes the status.
    fn plan(&self, planner: &mut Planner, disks: &DiskSizes, now: Duration) -> Planned {
        let state = Arc::clone(&self.consensus.view().state);
        let store = self.files.store();
        let parameters = parameters(&state);
        let headroom_bytes = store.disk_size_bytes().unwrap_or(0) / 100 * parameters.files_disk_headroom_percent();
        let (planned, status) = planner.plan(&PlanInputs {
            state: &state,
            layout: &layout_of(&state),
            mode: parameters.files_rebalance(),
            disk_sizes: &disks.bytes,
            room_bytes: store.free_bytes().unwrap_or(0).saturating_sub(headroom_bytes),
            batch_bytes: parameters.files_rebalance_rate().saturating_mul(BATCH_S),
            now,
            now_ms: now_ms().max(state.clock_ms()),
        });
        self.publish(status);
        planned
    }

    fn publish(&self, status: RebalancingStatus) {
        let mut published = self.counters.rebalancing.lock();
        if let Some(reason) = status.obstacle.as_deref().filter(|_| published.obstacle.is_none()) {
            tracing::warn!(reason, "rebalancing has stalled and will be retried");
        }
        *published = status;
    }

    async fn ask_disk_sizes(&self, disks: &mut DiskSizes) {
        let state = Arc::clone(&self.consensus.view().state);
        if !is_called_for(&state, parameters(&state).files_rebalance()) {
            return;
        }
        let nodes: Vec<_> = running_keepers(&state).map(|member| (member.id, member.session)).collect();
        for (node, session) in nodes {
            let reported = disks.reported.get(&node).copied();
            if reported.is_some_and(|(of, at)| of == session && at.elapsed() < DISK_SIZE_LIFETIME) {
                continue;
            }
            let size = if node == self.node {
                self.files.store().disk_size_bytes().map_err(anyhow::Error::from)
            } else {
                self.peers.disk_size_bytes(node).await
            };
            match size {
                Ok(bytes) => {
                    disks.bytes.insert(node, bytes);
                    disks.reported.insert(node, (session, Instant::now()));
                }
                Err(reason) => {
                    tracing::debug!(%node, reason = reason.to_string(), "the size of a disk is not known yet")
                }
            }
        }
    }

    async fn carry_out(&self, kind: BatchKind, blobs: &[BlobId]) -> BatchResult {
        let purpose = match kind {
            BatchKind::Drop => return self.drop_surplus(blobs).await,
            BatchKind::Copy => CopyPurpose::Repair,
            BatchKind::Move => CopyPurpose::Move,
        };
        let result = self.copy_all(blobs, purpose).await;
        BatchResult { obstacle: result.obstacle.map(|reason| format!("a copy cannot be made: {reason}")), ..result }
    }
}

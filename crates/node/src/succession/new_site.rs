//! The primary of a promoted cluster sends its notice to each old node until the node has confirmed it, or an operator ends the notices.

use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_clock::now_ms;
use flotilla_consensus::Role;
use flotilla_mesh::{PlainAnswer, PlainRequest};
use flotilla_model::{OldNode, State, recovery};
use futures::future::join_all;
use tokio::time::sleep;

use super::{Succession, ask, proofs};

/// An old cluster that can be reached again keeps working until the next notice, so the pause is short.
const SEND_EVERY: Duration = Duration::from_secs(1);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// A confirmation is rejected if another one was recorded at the same time.
const RECORDING_ATTEMPTS: usize = 5;

/// Whether a member of this cluster runs at the old node's address. The old node cannot listen there too.
fn is_reused(state: &State, old: &OldNode) -> bool {
    state.members.values().any(|member| member.has_run() && member.mesh_address == old.mesh_address)
}

impl Succession {
    /// Never returns.
    pub(crate) async fn send_notices(self: Arc<Self>) {
        loop {
            let state = self.consensus.view().state.clone();
            let is_in_charge = self.consensus.status().role == Role::Primary && !state.is_isolated();
            let old_nodes = if is_in_charge { recovery::old_nodes(&state) } else { Vec::new() };
            let sending: Vec<_> = old_nodes.iter().map(|old| self.notify(&state, old)).collect();
            for (old, has_refused) in old_nodes.iter().zip(join_all(sending).await) {
                if has_refused && self.rivals.note(&old.mesh_address, Instant::now()) {
                    let address = &old.mesh_address;
                    tracing::error!(
                        address,
                        "an old node refuses the notice, because it was promoted too, or its cluster has changed the secret or removed the reserve: stop it by hand"
                    );
                }
            }
            drop(state);
            sleep(SEND_EVERY).await;
        }
    }

    /// Returns whether the old node has refused the notice.
    async fn notify(&self, state: &State, old: &OldNode) -> bool {
        if is_reused(state, old) {
            self.end_notices(old).await;
            return false;
        }
        let mut notices = recovery::promotion_notices(state).into_iter();
        let Some(notice) = notices.find(|one| one.promotion.former_cluster == old.former_cluster) else { return false };
        let request = PlainRequest::Notice { sealed: notice.sealed };
        match ask(&self.dialler, &old.mesh_address, &request, ANSWER_TIMEOUT).await {
            Ok(PlainAnswer::Stopping { receipts }) => {
                self.record_receipts(&receipts).await;
                false
            }
            // A new member at the old address refuses too, until it has announced its start.
            Ok(PlainAnswer::Refused) => state.members.values().all(|member| member.mesh_address != old.mesh_address),
            _ => false,
        }
    }

    /// Returns whether the receipts are those of an old node that had not confirmed.
    pub(super) async fn record_receipts(&self, receipts: &[String]) -> bool {
        // Check this node's own view first, so that a stranger's request costs the primary nothing.
        let mut old_nodes = recovery::old_nodes(&self.consensus.view().state).into_iter();
        let Some(old) = old_nodes.find(|old| proofs::is_among(&old.receipt_hashes, receipts)) else { return false };
        self.end_notices(&old).await;
        true
    }

    async fn end_notices(&self, old: &OldNode) {
        for _ in 0..RECORDING_ATTEMPTS {
            let Ok(view) = self.consensus.linearizable_view().await else { continue };
            let Some(command) = recovery::end_of_notices(&view.state, |other| other == old, "system", now_ms()) else {
                return;
            };
            if self.consensus.propose(command).await.is_ok_and(|applied| applied.outcome.is_ok()) {
                return tracing::info!(node = %old.node, address = old.mesh_address, "a node of the old cluster has stopped");
            }
        }
        tracing::warn!(node = %old.node, address = old.mesh_address, "cannot record that a node of the old cluster has stopped");
    }
}

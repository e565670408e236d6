//! The primary of a promoted cluster sends its notice to each old node until the node has confirmed it, or an operator ends the notices.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_consensus::Role;
use flotilla_model::{OldNode, State};
use futures::future::join_all;
use tokio::time::sleep;

use super::{Answer, Request, Succession, ask, proofs};

/// An old site that can be reached again keeps working until the next notice, so the pause is short.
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
        let mut unproven = BTreeSet::new();
        loop {
            let state = self.consensus.view().state.clone();
            let is_in_charge = self.consensus.status().role == Role::Primary && !state.is_isolated();
            let old_nodes = if is_in_charge { state.old_nodes() } else { Vec::new() };
            let sending: Vec<_> = old_nodes.iter().map(|old| self.notify(&state, old)).collect();
            for (old, is_unproven) in old_nodes.iter().zip(join_all(sending).await) {
                if is_unproven && unproven.insert(old.mesh_address.clone()) {
                    let address = &old.mesh_address;
                    tracing::error!(address, "an old node is running with another cluster secret: stop it by hand");
                }
            }
            drop(state);
            sleep(SEND_EVERY).await;
        }
    }

    /// Returns whether the node has rejected the proof.
    async fn notify(&self, state: &State, old: &OldNode) -> bool {
        if is_reused(state, old) {
            self.end_notices(|other| other == old).await;
            return false;
        }
        let mut notices = state.promotion_notices().into_iter();
        let found = notices.find(|notice| notice.promotion().is_some_and(|one| one.former_cluster == old.former_cluster));
        let Some(notice) = found else { return false };
        let answer = ask(&self.dialler, &old.mesh_address, &Request::Notice { notice }, ANSWER_TIMEOUT).await;
        if let Ok(Answer::Stopping { receipts }) = &answer {
            self.record_receipts(receipts).await;
        }
        matches!(answer, Ok(Answer::Unproven))
    }

    pub(super) async fn record_receipts(&self, receipts: &[String]) {
        self.end_notices(|old| proofs::is_confirmed(old, receipts)).await;
    }

    async fn end_notices(&self, is_meant: impl Fn(&OldNode) -> bool) {
        // Check this node's own view first, so that a stranger's request costs the primary nothing.
        let Some(old) = self.consensus.view().state.old_nodes().into_iter().find(&is_meant) else { return };
        for _ in 0..RECORDING_ATTEMPTS {
            let Ok(view) = self.consensus.linearizable_view().await else { continue };
            let Some(command) = view.state.end_of_notices(&is_meant, "system", now_ms()) else { return };
            if self.consensus.propose(command).await.is_ok_and(|applied| applied.outcome.is_ok()) {
                return tracing::info!(node = %old.node, address = old.mesh_address, "a node of the old site has stopped");
            }
        }
        tracing::warn!(node = %old.node, address = old.mesh_address, "cannot record that a node of the old site has stopped");
    }
}

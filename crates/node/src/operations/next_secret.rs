//! Receives and hands out the new secret of a rotation. These requests exist only on the mesh.

use flotilla_api::Hidden;
use flotilla_api::nodes::{NodeAnswer, NodeProblem};
use flotilla_pki::ClusterSecret;

use super::Operations;
use crate::wiring::{in_store, secret_of};

fn internal(error: anyhow::Error) -> NodeProblem {
    NodeProblem::internal(error.to_string())
}

impl Operations {
    pub(super) async fn keep_next_secret(&self, text: &Hidden) -> Result<NodeAnswer, NodeProblem> {
        let next = secret_of(text).map_err(internal)?;
        let kept = in_store(&self.keys.store, move |store| store.keep_next_secret(&next)).await;
        kept.map(|()| NodeAnswer::Done).map_err(internal)
    }

    /// Refuses once the rotation has ended, so that a connection made with the old secret cannot be used to get the new one later.
    pub(super) async fn next_secret(&self, fingerprint: String) -> Result<NodeAnswer, NodeProblem> {
        let view = self.consensus.view();
        if view.state.trust.secret_rotations().get(&fingerprint).is_none_or(|row| row.finished_ms.is_some()) {
            return Err(NodeProblem::wrong_state("no rotation to this secret is in progress"));
        }
        let wanted = fingerprint.clone();
        let kept = in_store(&self.keys.store, move |store| store.next_secret(&wanted)).await;
        let adopted = || Some(self.secrets.current().current().clone());
        let secret: Option<ClusterSecret> = kept.map_err(internal)?.or_else(adopted);
        match secret.filter(|secret| secret.fingerprint() == fingerprint) {
            Some(secret) => Ok(NodeAnswer::NextSecret(Hidden::new(secret.to_text().as_bytes()))),
            None => Err(NodeProblem::wrong_state(format!("node {} does not have the new secret", self.node))),
        }
    }
}

//! A node that was taken out of the cluster: it ends, and does not come back by itself.
//!
//! It learns of its removal from the log, if that still reaches it. It may not: the others let it in no longer from the
//! moment on at which they know. So it is told before, and what the others' refusals mean is clear then.

use std::time::{Duration, Instant};

use flotilla_consensus::Consensus;
use flotilla_mesh::{Mesh, PeerReachability, Reachability};
use flotilla_model::NodeId;
use parking_lot::Mutex;

/// For so long refusals are taken for the removal that was told of.
const EXPECTED_FOR: Duration = Duration::from_secs(60);
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Refused by all for so long, a node that was told of no removal says what may have happened.
const WARN_AFTER: Duration = Duration::from_secs(10);

/// Watches for the removal of this node.
pub(crate) struct Removal {
    pub(crate) node: NodeId,
    pub(crate) consensus: Consensus,
    pub(crate) mesh: Mesh,
    expected_until: Mutex<Option<Instant>>,
}

impl Removal {
    pub(crate) fn new(node: NodeId, consensus: Consensus, mesh: Mesh) -> Self {
        Self { node, consensus, mesh, expected_until: Mutex::default() }
    }

    /// The node is about to be removed, or is not after all.
    pub(crate) fn expect(&self, is_expected: bool) {
        *self.expected_until.lock() = is_expected.then(|| Instant::now() + EXPECTED_FOR);
    }

    fn is_former_member(&self) -> bool {
        self.consensus.view().state.former_members().any(|node| node == self.node)
    }

    /// Waits until the node is a member no more.
    pub(crate) async fn happened(&self) {
        let mut looked = tokio::time::interval(LOOK_EVERY);
        let mut levels = self.mesh.watch_links();
        let mut refused_rounds = 0_u32;
        loop {
            let is_round = tokio::select! {
                _ = looked.tick() => true,
                // A node that is refused dials again and again: it ends as soon as it can know why.
                Ok(()) = levels.changed() => false,
            };
            let links = levels.borrow_and_update().clone();
            let is_expected = self.expected_until.lock().is_some_and(|until| Instant::now() < until);
            if self.is_former_member() || (is_expected && confirm_removal(&links)) {
                return;
            }
            if !is_round {
                continue;
            }
            refused_rounds = if is_refused_by_all(&links) { refused_rounds + 1 } else { 0 };
            if LOOK_EVERY * refused_rounds == WARN_AFTER {
                tracing::error!(
                    "every other node refuses this one: if it was removed from the cluster, it has to join again with an \
                     empty folder; else compare secret and CAs ('flotilla doctor')"
                );
            }
        }
    }
}

fn is_refusal(level: &PeerReachability) -> bool {
    matches!(level, PeerReachability::Rejected { .. } | PeerReachability::Barred { .. })
}

/// Nobody lets this node in.
fn is_refused_by_all(links: &Reachability) -> bool {
    !links.is_empty() && links.values().all(is_refusal)
}

/// Whether the removal that this node was told of has happened, by what the others say. Some may be down and say nothing. One that knows this node
/// as a former member has that from the log. With a CA of its own the node does not get so far as to be told; as other things can be
/// wrong with a certificate, too, most have to refuse it. While one lets it in, that one may know nothing yet, or there is nothing to know.
fn confirm_removal(links: &Reachability) -> bool {
    let is_barred = links.values().any(|level| matches!(level, PeerReachability::Barred { .. }));
    let refusals = links.values().filter(|level| is_refusal(level)).count();
    !links.values().any(|level| level.is_connected()) && (is_barred || refusals * 2 > links.len())
}

#[cfg(test)]
mod tests {
    use flotilla_model::NodeId;

    use super::*;

    const CONNECTED: PeerReachability = PeerReachability::Connected { since_ms: 1 };
    const SILENT: PeerReachability = PeerReachability::Silent { since_ms: 1 };
    const REJECTED: PeerReachability = PeerReachability::Rejected { since_ms: 1 };
    const BARRED: PeerReachability = PeerReachability::Barred { since_ms: 1 };

    #[test]
    fn a_removal_is_confirmed_by_those_who_can_know() {
        for (levels, is_confirmed, is_refused) in [
            (&[][..], false, false),
            (&[CONNECTED, CONNECTED], false, false),
            (&[SILENT, SILENT], false, false),
            (&[REJECTED], true, true),
            (&[REJECTED, BARRED], true, true),
            (&[BARRED, SILENT, SILENT], true, false),
            (&[REJECTED, REJECTED, SILENT], true, false),
            // One of several may have a trust of its own.
            (&[REJECTED, SILENT], false, false),
            (&[REJECTED, REJECTED, CONNECTED], false, false),
            (&[BARRED, CONNECTED], false, false),
        ] {
            let links: Reachability = (2..).map(NodeId).zip(levels.iter().copied()).collect();
            assert_eq!((confirm_removal(&links), is_refused_by_all(&links)), (is_confirmed, is_refused), "{levels:?}");
        }
    }
}

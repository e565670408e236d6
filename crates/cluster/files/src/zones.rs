//! Transfers follow the latest state while they run, because a zone can be lost, or return, in the middle of an upload or a download.
//!
//! Nothing here has an effect in a cluster that does not span zones.

use std::{future::pending, sync::Arc, time::Duration};

use flotilla_model::{Member, NodeId, State, contents};
use tokio::time::sleep;

use crate::Files;

/// How often a transfer that waits for another node reads the state again. Transfers that take less time never do.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl Files {
    /// The node's latest state, if the cluster spans zones.
    pub(crate) fn state_with_zones(&self) -> Option<Arc<State>> {
        (self.config.state)().filter(|state| state.members.spans_zones())
    }

    /// Sorts holders for a read: reachable ones first, and among them those in this node's zone.
    pub(crate) fn prefer_near(&self, holders: &mut [NodeId]) {
        if let Some(state) = self.state_with_zones() {
            contents::sort_for_reading(&state, self.node, holders);
            holders.sort_by_cached_key(|node| !self.reaches(*node));
        }
    }

    /// Whether the log has declared the node lost.
    pub(crate) fn is_lost(&self, node: NodeId) -> bool {
        (self.config.state)().is_some_and(|state| !state.members.get(&node).is_some_and(Member::is_up))
    }

    /// Ends when a transfer should stop waiting for a node. A cut link drops packets, so the transfer itself would only notice a stall.
    pub(crate) async fn until_given_up(&self, is_given_up: impl Fn() -> bool) {
        sleep(CHECK_INTERVAL).await;
        if self.state_with_zones().is_none() {
            return pending().await;
        }
        while !is_given_up() {
            sleep(CHECK_INTERVAL).await;
        }
    }
}

//! Background work that acts on other systems. Like a step, it stops when the node's fence closes, so a node that wakes from a freeze
//! sends and deletes nothing.

use std::sync::Arc;
use std::time::Duration;

use flotilla_actors::ports::{Clock, Fence, SystemClock, WorkPermit, closes_after_ms, fence_open_ms};
use flotilla_config::parameters::Parameters;

use super::Automation;

const CONFIRM_EVERY: Duration = Duration::from_millis(250);

impl Automation {
    /// Runs `work` for as long as a majority confirms this node as the primary. Returns `None` if the work was stopped, or never started.
    pub(super) async fn as_primary<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        self.fenced(Some(self.consensus.status().term), work).await
    }

    /// Like [`Self::as_primary`], for as long as this node is in contact with a majority.
    pub(super) async fn as_member<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        self.fenced(None, work).await
    }

    async fn fenced<T>(&self, term: Option<u64>, work: impl Future<Output = T>) -> Option<T> {
        let clock = SystemClock::default();
        let fence = Fence::new(Arc::new(clock));
        fence.close_at(self.confirmed_until_ms(term, &clock).await?);
        let shared = fence.clone();
        let permit = WorkPermit::new(move || !shared.is_closed());
        let confirming = async {
            loop {
                tokio::time::sleep(CONFIRM_EVERY).await;
                let Some(until_ms) = self.confirmed_until_ms(term, &clock).await else { break };
                fence.close_at(until_ms);
            }
        };
        let outcome = tokio::select! {
            biased;
            outcome = permit.run(work) => outcome,
            () = confirming => None,
        };
        fence.close_at(0);
        outcome
    }

    /// Asks a majority, and returns the new closing time of the fence. With a `term`, this node must still be its primary.
    async fn confirmed_until_ms(&self, term: Option<u64>, clock: &SystemClock) -> Option<u64> {
        let open_ms = {
            let state = self.log.view().state;
            let parameters =
                Parameters(|name: &str| state.parameters.effective(name, Some(self.node)).map(|row| row.value.clone()));
            fence_open_ms(&state, closes_after_ms(parameters.cluster_connection_timeout().as_millis() as u64))
        };
        let asked_ms = clock.monotonic_ms();
        tokio::time::timeout(Duration::from_millis(open_ms), self.log.probe_majority()).await.ok()?.ok()?;
        let is_in_charge = match term {
            Some(term) => self.is_primary() && self.consensus.status().term == term,
            None => !self.log.view().state.members.is_handed_over(),
        };
        is_in_charge.then_some(asked_ms + open_ms)
    }
}

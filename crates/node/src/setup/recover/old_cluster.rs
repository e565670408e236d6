//! Refuses a recovery beside a cluster that still works.

use flotilla_model::State;

use super::{RecoverError, Recovery};
use crate::setup::restore::OriginalCluster;

impl Recovery {
    /// The survivor is asked too, because its folder may be a copy.
    pub(super) async fn check_old_cluster(&self, state: &State) -> Result<(), RecoverError> {
        if self.options.new_node.is_stopped {
            return Ok(());
        }
        let working = OriginalCluster::of(state).working_address(&self.survivor.dir, &self.secrets).await;
        working.map_or(Ok(()), |address| Err(RecoverError::StillWorking { address }))
    }
}

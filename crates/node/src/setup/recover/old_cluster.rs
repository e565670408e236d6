//! Refuses a recovery beside a cluster that still works.

use flotilla_model::State;

use super::{RecoverError, Recovery};
use crate::setup::restore::{OriginalCluster, WorkingOriginal};

impl Recovery {
    /// The survivor is asked too, because its folder may be a copy.
    pub(super) async fn check_old_cluster(&self, state: &State) -> Result<(), RecoverError> {
        if self.options.new_node.is_stopped {
            return Ok(());
        }
        let dir = &self.survivor.dir;
        // The survivor may itself be the result of a recovery, and not have started yet.
        if let Some(earlier) = OriginalCluster::unasked_in(dir)?
            && let Some(WorkingOriginal::Recognised { address }) = earlier.find_working(dir, &self.secrets, &[]).await
        {
            return Err(RecoverError::StillWorking { address });
        }
        match OriginalCluster::of(state).find_working(dir, &self.secrets, &[]).await {
            None => Ok(()),
            Some(WorkingOriginal::Recognised { address }) => Err(RecoverError::StillWorking { address }),
            Some(WorkingOriginal::Unrecognised { address }) => Err(RecoverError::UnknownNode { address }),
        }
    }
}

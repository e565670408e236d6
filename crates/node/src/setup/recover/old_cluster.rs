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
        match OriginalCluster::of(state).find_working(&self.survivor.dir, &self.secrets, &[]).await {
            None => Ok(()),
            Some(WorkingOriginal::Recognised { address }) => Err(RecoverError::StillWorking { address }),
            Some(WorkingOriginal::Unrecognised { address }) => Err(RecoverError::UnknownNode { address }),
        }
    }
}

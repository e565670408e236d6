//! Refuses a recovery beside a cluster that still works.

use flotilla_mesh::PlainRequest;
use flotilla_model::State;

use super::{RecoverError, Recovery};
use crate::addresses;
use crate::setup::restore::{ANSWER_TIMEOUT, OriginalCluster, RestoreError, WorkingOriginal};
use crate::succession::{Continuation, ask};

impl Recovery {
    /// The survivor is asked too, because its folder may be a copy.
    pub(super) async fn check_old_cluster(&self, state: &State) -> Result<(), RecoverError> {
        if self.options.new_node.is_stopped {
            return Ok(());
        }
        let dir = &self.survivor.dir;
        if let Some(Continuation { address, .. }) = Continuation::read(dir)? {
            if self.options.new_node.safeguards.waivers.runs_pending_steps {
                return Err(RestoreError::RestoredBefore { note: dir.continued_file() }.into());
            }
            let inquiry = PlainRequest::Inquiry { proofs: Vec::new() };
            if ask(&addresses::dialler(dir), &address, &inquiry, ANSWER_TIMEOUT).await.is_ok() {
                return Err(RecoverError::RecoveredBefore { address });
            }
        }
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

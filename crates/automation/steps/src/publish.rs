//! The `publish` step: makes the file appear in another account, with one command and without copying any bytes.

use flotilla_clock::now_ms;
use flotilla_model::{AccountName, Command, Outcome, PublishFile, WorkItem};

use super::{StepFailure, Steps};

impl Steps {
    pub(super) async fn publish(
        &self,
        work: &WorkItem,
        account: &AccountName,
        folder: &str,
    ) -> Result<String, StepFailure> {
        let target_path = self.need_file(&work.event)?.path.inside(folder).map_err(StepFailure::permanent)?;
        let command = Command::Runs(PublishFile(PublishFile {
            event: work.event.id,
            attempt: work.lease.attempt,
            node: work.lease.node,
            session: work.lease.session,
            target_account: account.clone(),
            target_path: target_path.clone(),
            now_ms: now_ms(),
        }));
        let path = match self.propose(work, command).await? {
            Outcome::PublishedAs { path } => path,
            _ => target_path,
        };
        Ok(format!("published as {path} of {account}"))
    }
}

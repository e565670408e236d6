//! The `share` step. One command makes all links and ends the step, so a repetition mails no second link.

use flotilla_clock::now_ms;
use flotilla_model::RunChange;
use flotilla_model::links::LinkTerms;
use flotilla_routes::{Placeholders, ShareStep};

use super::{Report, StepFailure, StepRun, listed};

/// A contact may be written as `Ann Lee <ann@example.org>`.
fn bare_address(text: &str) -> &str {
    text.trim().strip_suffix('>').and_then(|rest| rest.rsplit_once('<')).map_or(text.trim(), |(_, address)| address)
}

impl StepRun<'_> {
    /// Fails if the cluster would refuse the links.
    pub(super) fn check_share(&self, step: &ShareStep) -> Result<(), StepFailure> {
        let obstacle = step.obstacle(&self.state(), &self.work.event.account, now_ms());
        obstacle.map_or(Ok(()), |reason| Err(StepFailure::permanent(reason)))
    }

    pub(super) async fn share(&self, step: &ShareStep) -> Report {
        if self.files.is_empty() {
            return Ok("no files".to_owned());
        }
        let state = self.state();
        let values = Placeholders { is_joint: true, ..self.values() };
        let note = step.note.as_deref().unwrap_or_default().replace("\\n", "\n");
        let terms = LinkTerms {
            lifetime_ms: step.lifetime_ms(&state),
            uses_max: step.uses.unwrap_or(LinkTerms::USUAL_USES),
            language: step.language.clone().unwrap_or_default(),
            note: values.fill(&note, 0).map_err(StepFailure::permanent)?,
        };
        let mut recipients: Vec<_> = step.to.iter().map(|to| bare_address(to).to_owned()).collect();
        recipients.sort();
        recipients.dedup();
        let names = listed(self.files.iter().map(|one| &one.file.path));
        let to = recipients.join(", ");
        self.change(RunChange::Share { recipients, terms: Box::new(terms) }).await?;
        Ok(format!("made a link to {names} for {to}"))
    }
}

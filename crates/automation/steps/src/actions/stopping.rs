//! The steps `hold` and `fail`, and the subject of the mail about a hold.

use std::sync::Arc;

use flotilla_model::{EventState, FileFault, Hold, HoldRequest, RunChange, WorkItem, holds};
use flotilla_routes::{FailStep, HoldStep, MailOccasion, NotifyStep};

use super::{Report, StepFailure, StepRun};

/// The held run that a mail is about.
pub(super) struct AnnouncedRun {
    pub(super) work: WorkItem,
    /// The reason of the hold, with its earlier file.
    pub(super) reason: String,
}

impl StepRun<'_> {
    pub(super) async fn hold(&self, step: &HoldStep) -> Report {
        self.hold_for(self.filled_reason(&step.reason)).await
    }

    /// Holds the run. A release continues with the next step.
    pub(super) async fn hold_for(&self, reason: String) -> Report {
        let request = HoldRequest { reason, earlier: None, repeats_step: false };
        self.change(RunChange::Hold(request)).await?;
        // Without a hold, the run belongs to another attempt by now, and the next step must not start.
        self.state()
            .runs
            .hold(self.work.event.id)
            .map(|hold| format!("held: {}", hold.reason))
            .ok_or(StepFailure::LeaseLost)
    }

    pub(super) async fn fail(&self, step: &FailStep) -> Report {
        Err(self.failure_of_file(Some(FileFault::Refused), self.filled_reason(&step.reason)).await)
    }

    /// The step stops the run even if its reason cannot be expanded.
    fn filled_reason(&self, template: &str) -> String {
        let text = match self.values().fill(template, 0) {
            Ok(text) if text.trim().is_empty() => template.to_owned(),
            Ok(text) => text,
            Err(error) => format!("{template} (not expanded: {error})"),
        };
        let end = (0..=Hold::REASON_BYTES_MAX.min(text.len())).rfind(|at| text.is_char_boundary(*at)).unwrap_or(0);
        text[..end].replace(char::is_control, " ") + if end < text.len() { "…" } else { "" }
    }

    /// The run whose hold or unknown outcome this event announces, unless a person has already decided.
    pub(super) fn announced_run(&self) -> Option<AnnouncedRun> {
        let (id, attempt) = holds::announced_hold(&self.work.event)?;
        let state = self.state();
        let work = WorkItem { event: Arc::new(state.queue.events().get(&id)?.clone()), lease: self.work.lease };
        if let EventState::OutcomeUnknown { reason, .. } = &work.event.state {
            let reason = format!("the outcome is unknown: {reason}");
            return (work.event.attempt == attempt).then_some(AnnouncedRun { work, reason });
        }
        let hold = state.runs.hold(id).filter(|hold| hold.attempt == attempt)?;
        let earlier =
            hold.earlier_transfer().map(|transfer| format!(" (earlier file: transfer {transfer})")).unwrap_or_default();
        Some(AnnouncedRun { work, reason: format!("{}{earlier}", hold.reason) })
    }

    /// The report of a `notify` step that has nothing to send. `held` is the result of [`Self::announced_run`].
    pub(super) fn skipped_mail(&self, step: &NotifyStep, held: Option<&AnnouncedRun>) -> Option<String> {
        let why = match held {
            Some(_) => return None,
            None if holds::announced_hold(&self.work.event).is_some() => "the file is no longer held",
            None if step.on == Some(MailOccasion::Hold) => "this mail is only about held files",
            None => return None,
        };
        Some(format!("skipped: {why}"))
    }
}

/// Drops the note that [`StepRun::announced_run`] appends if the reason already names that file, which may also be a later upload.
pub(super) fn with_related_file_once(reason: &str) -> String {
    let parts = reason.strip_suffix(')').and_then(|text| text.rsplit_once(" (earlier file: "));
    let Some((text, file)) = parts else { return reason.to_owned() };
    let is_named = text.split(file).skip(1).any(|rest| !rest.starts_with(|next: char| next.is_ascii_digit()));
    if is_named { text.to_owned() } else { format!("{text} (see {file})") }
}

#[cfg(test)]
mod tests {
    use super::with_related_file_once;

    #[test]
    fn a_mail_names_the_related_file_once() {
        for (reason, shown) in [
            ("repeats transfer 4 (earlier file: transfer 4)", "repeats transfer 4"),
            ("repeats transfer 41 (earlier file: transfer 4)", "repeats transfer 41 (see transfer 4)"),
            ("too large (9 MB)", "too large (9 MB)"),
        ] {
            assert_eq!(with_related_file_once(reason), shown);
        }
    }
}

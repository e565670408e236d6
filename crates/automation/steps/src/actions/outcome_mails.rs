//! The numbers and links in mails about files, and the mail that ends a notice of a hold or a failure.

use std::collections::BTreeSet;

use flotilla_config::parameters::Parameters;
use flotilla_languages::Language;
use flotilla_model::outcomes::{self, AnswerEnd, AnswerFacts, ClosingMail, FileOutcome, NotifiedPerson};
use flotilla_model::{DeliveryStatus, EventState, Feature, RunChange, TransferId, deliveries_of, grants};

use super::{Report, StepFailure, StepRun};

/// The number of transfers that a mail names, which is also that of the names in `{files}`.
const NAMED_TRANSFERS_MAX: usize = 100;

/// The end of the subject, and the first paragraph.
fn closing_words(mail: &ClosingMail, language: Language) -> [String; 2] {
    let (key, for_staff) = match (mail.answer_end, mail.outcome) {
        (Some(AnswerEnd::Completed), _) => {
            ("answer-completed", "The answer to this file has now been processed. The file has its own outcome.")
        }
        (Some(AnswerEnd::GivenUp), _) => {
            ("answer-given-up", "The answer to this file was given up. Tell the sender the outcome in another way.")
        }
        (Some(AnswerEnd::Corrected), _) => (
            "stopped",
            "This file was answered as accepted, but a late AS2 receipt has refused it, or its link has ended unused. A route sends a correction. Ask the receiver whether it has the file.",
        ),
        (Some(AnswerEnd::Disproved), _) => (
            "stopped",
            "This file was answered as accepted, but a late AS2 receipt has refused it, or its link has ended unused. No route sends a correction: tell the sender.",
        ),
        (None, _) if mail.are_stranded => (
            "stopped",
            "A schedule was to deliver this file, but can no longer find it. See its page, and put it back or tell the sender.",
        ),
        (None, FileOutcome::Accepted) => ("accepted", "The file has now been processed. Nothing is left to do."),
        (None, FileOutcome::Rejected) => {
            ("rejected", "The file was rejected, withdrawn or discarded before any delivery.")
        }
        (None, FileOutcome::Duplicate) => {
            ("duplicate", "This copy was not delivered. The other upload has its own outcome.")
        }
        (None, FileOutcome::Held | FileOutcome::Failed) => {
            ("stopped", "The work was ended, but a destination may have the file. Check that before it is sent again.")
        }
    };
    let text = |ending: &str| language.text(&format!("closing-mail.{key}{ending}")).to_string();
    [text("-title"), if mail.to.is_partner { text("") } else { for_staff.to_owned() }]
}

/// An imported file has no number under which anybody could find it.
fn with_transfers(files: impl IntoIterator<Item = TransferId>) -> Vec<TransferId> {
    files.into_iter().filter(|file| file.recorded() == *file).collect()
}

/// Several files may have one path, so each line then begins with its number.
fn file_lines(files: &[(TransferId, String)]) -> String {
    let mut lines = Vec::new();
    for (file, path) in files {
        let needs_number = files.len() > 1 && file.recorded() == *file;
        lines.push(if needs_number { format!("{file}: {path}") } else { path.clone() });
    }
    lines.join("\n")
}

impl StepRun<'_> {
    pub(super) fn console_link(&self, path: &str) -> String {
        grants::console_link(&self.state(), self.steps.node, path).unwrap_or_default()
    }

    fn link_to_run(&self) -> String {
        self.console_link(&format!("/console/queue/events/{}", self.work.event.id))
    }

    fn references(&self, files: &[TransferId], is_partner: bool, language: Language) -> String {
        let numbers: Vec<_> = files.iter().take(NAMED_TRANSFERS_MAX).map(ToString::to_string).collect();
        let more = if files.len() > numbers.len() { " and more" } else { "" };
        let numbers = numbers.join(", ") + more;
        match files.first() {
            // A partner could quote an event's number, under which staff would find another file.
            None if is_partner => String::new(),
            None => format!("Details: {}\n", self.link_to_run()),
            Some(_) if is_partner => format!("{}\n", language.text("closing-mail.reference").with("numbers", numbers)),
            Some(first) => {
                let link = self.console_link(&format!("/console/files/{first}"));
                format!("Transfer: {numbers}\nDetails: {link}\n")
            }
        }
    }

    pub(super) fn has_unknown_outcome(&self) -> bool {
        matches!(self.work.event.state, EventState::OutcomeUnknown { .. })
    }

    /// Ends a mail about this run with the numbers of its files.
    pub(super) fn with_references(&self, body: &str, is_partner: bool) -> String {
        let state = self.state();
        let event = &self.work.event;
        let files = with_transfers(outcomes::reported_transfers(&state, event));
        let mut text = format!("{}\n\n{}", body.trim_end(), self.references(&files, is_partner, Language::english()));
        if let Some(facts) = AnswerFacts::of(event) {
            text += &format!("This mail is about the answer to file {}, not the file itself.\n", facts.file.transfer);
        }
        let failure = state.runs.run_failure(event.id).filter(|_| !is_partner && !files.is_empty());
        if failure.is_some_and(|one| flotilla_model::runs::fails_after_delivery(&state, event, one.progress.step)) {
            text += "A delivery came before this failure. Ask its receiver before anybody sends the file again.\n";
        }
        let request = match state.runs.hold(event.id) {
            _ if is_partner => return text,
            _ if self.has_unknown_outcome() => "Ask the receiver whether it has the file. Then give the answer",
            Some(_) => "Nothing more happens until you release or reject the file",
            None => return text,
        };
        let own_file =
            files.first().filter(|file| state.transfer(**file).is_some_and(|row| row.event == Some(event.run_id())));
        let link =
            own_file.map_or_else(|| self.link_to_run(), |file| self.console_link(&format!("/console/files/{file}")));
        if text.ends_with(&format!("Details: {link}\n")) {
            return format!("{text}\n{request} at the link above.\n");
        }
        format!("{text}\n{request} here:\n{link}\n")
    }

    /// Call this before the mail leaves, so that no crash can leave its recipient without the outcome.
    pub(super) async fn promise_outcome(&self, person: NotifiedPerson) -> Result<(), StepFailure> {
        if !self.state().formats().has(Feature::BalancedDays) {
            return Ok(());
        }
        let about = self.announced_run().map_or(self.work.event.id, |run| run.work.event.id);
        self.change(RunChange::NoteMail { about, person }).await
    }

    /// A file counts as processed once its `main` site has it. `None` if all other destinations have it too.
    fn words_on_other_destinations(&self, mail: &ClosingMail) -> Option<String> {
        let state = self.state();
        let mut lacking = BTreeSet::new();
        for (file, _) in &mail.files {
            let Some(row) = state.transfer(*file) else {
                lacking.insert("each destination".to_owned());
                continue;
            };
            let (delivered, others): (Vec<_>, Vec<_>) =
                deliveries_of(&state, row).into_iter().partition(|one| one.status == DeliveryStatus::Delivered);
            let others =
                others.into_iter().filter(|one| delivered.iter().all(|other| other.destination != one.destination));
            lacking.extend(others.map(|one| one.destination.to_string()));
        }
        let names = Vec::from_iter(lacking).join(", ");
        (!names.is_empty())
            .then(|| format!("The file has been processed. For the result at {names}, see its page: this mail confirms no delivery there."))
    }

    pub(super) async fn send_closing_mail(&self, mail: &ClosingMail) -> Report {
        let account = &self.work.event.account;
        let parameters =
            Parameters(|name: &str| self.state().parameters.effective(name, None).map(|row| row.value.clone()));
        let of_partners = Language::find(&parameters.partner_language());
        let language = of_partners.filter(|_| mail.to.is_partner).unwrap_or_else(Language::english);
        let [title, mut text] = closing_words(mail, language);
        if mail.outcome == FileOutcome::Accepted
            && mail.answer_end.is_none()
            && !mail.are_stranded
            && !mail.to.is_partner
        {
            text = self.words_on_other_destinations(mail).unwrap_or(text);
        }
        let partner = self.state().partner_name(account.as_str());
        let subject = if mail.to.is_partner {
            language.text("closing-mail.subject").with("account", &partner).with("title", title).to_string()
        } else {
            format!("Flotilla: files of {partner}: {title}")
        };
        let numbers = with_transfers(mail.files.iter().map(|(file, _)| *file));
        let references = self.references(&numbers, mail.to.is_partner, language);
        let owner = language.text("closing-mail.account").with("account", account);
        let body = format!("{text}\n\n{}\n\n{owner}\n{references}", file_lines(&mail.files));

        let id = format!("{}-end", self.steps.idempotency_key(&self.work.event, self.index));
        let mailer = self.steps.services.mailer(&mail.to.server).map_err(StepFailure::permanent)?;
        match mailer.send(&mail.to.address, &subject, &body, &id).await {
            Ok(()) => Ok(format!("sent a mail to {}", mail.to.address)),
            Err(error) if error.is_retryable() => Err(StepFailure::retryable(error)),
            Err(error) => Err(StepFailure::permanent(error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partner_reads_each_end_in_its_language() {
        let to = NotifiedPerson { server: String::new(), address: String::new(), is_partner: true };
        for answer_end in [None, Some(AnswerEnd::Completed), Some(AnswerEnd::GivenUp)] {
            for outcome in FileOutcome::ALL {
                let mail = ClosingMail { to: to.clone(), outcome, files: Vec::new(), answer_end, are_stranded: false };
                let english = closing_words(&mail, Language::english());
                let german = closing_words(&mail, Language::find("de").unwrap());
                assert!(english[0] != german[0] && english[1] != german[1], "{german:?}");
            }
        }
    }

    #[test]
    fn each_of_several_files_has_its_number() {
        let files = [3, 14].map(|number| (TransferId(number), "pay.xml".to_owned()));
        assert_eq!(file_lines(&files), "3: pay.xml\n14: pay.xml");
        assert_eq!(file_lines(&files[..1]), "pay.xml");
    }
}

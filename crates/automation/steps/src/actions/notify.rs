//! The `notify` step. A repeated mail has the same `Message-ID`, so mail programs show it once.
//!
//! Each recipient gets a mail of its own. After a failure, a partner's mail has the names under which the files arrived, and a fixed
//! sentence in place of the reason, whatever text the step has. After a success, it names the results only if the partner has got them.

use std::collections::BTreeMap;

use flotilla_model::outcomes::{ClosingMail, NotifiedPerson};
use flotilla_model::{
    Expectation, FileFault, FileSubject, Original, RunChange, RunFailure, State, Step, WorkFile, runs,
};
use flotilla_routes::{
    NotifyStep, Placeholders, StepChange, checked_for_partner, is_partner_address, original_file, reason_for_mail,
};

use super::outage_mails::{OutageNotice, postscript, sites_in_words};
use super::report_mail::ReportMail;
use super::stopping::{AnnouncedRun, with_related_file_once};
use super::{Report, StepFailure, StepRun};

/// Subject and body.
const USUAL: [&str; 2] = ["Flotilla: files of {account}", "Account: {account}\n\n{files}\n"];
const OF_FAILURE: [&str; 2] =
    ["Flotilla: a route of {account} has failed", "Account: {account}\nReason: {reason}\n\n{files}\n"];
const OF_FAILURE_FOR_PARTNER: [&str; 2] =
    ["Files of {account} could not be processed", "{reason}\n\n{files}\n\nAccount: {account}\n"];
/// A destination may already have the file, so the subject must not call it unprocessed.
const OF_OUR_FAILURE_FOR_PARTNER: [&str; 2] =
    ["Files of {account}: processing has stopped on our side", OF_FAILURE_FOR_PARTNER[1]];
const OF_HOLD: [&str; 2] = ["Flotilla: a file of {account} is held", OF_FAILURE[1]];
const OF_UNKNOWN_OUTCOME: [&str; 2] = ["Flotilla: a step of {account} has an unknown outcome", OF_FAILURE[1]];
const OF_HOLD_FOR_PARTNER: [&str; 2] = ["Files of {account} are being reviewed", OF_FAILURE_FOR_PARTNER[1]];

/// The mail for one recipient.
struct Mail {
    server: String,
    to: String,
    subject: String,
    body: String,
    is_for_partner: bool,
}

impl Mail {
    fn recipient(&self) -> NotifiedPerson {
        NotifiedPerson { server: self.server.clone(), address: self.to.clone(), is_partner: self.is_for_partner }
    }
}

impl StepRun<'_> {
    /// `step` still has its placeholders for the partner's values, so that a missing contact keeps no mail from an operator.
    pub(super) async fn notify(&self, step: &NotifyStep) -> Report {
        if let Some(mail) = ClosingMail::of(&self.work.event) {
            return self.send_closing_mail(&mail).await;
        }
        let held = self.announced_run();
        if let Some(report) = self.skipped_mail(step, held.as_ref()) {
            return Ok(report);
        }
        let failure = self.state().runs.run_failure(self.work.event.id).cloned();
        // A run that fails again after a retry gets a new message id.
        let id = format!(
            "{}-{}",
            self.steps.idempotency_key(&self.work.event, self.index),
            failure.as_ref().map_or(0, |failure| failure.attempt)
        );
        let notice = self.outage_notice().await?;
        let outages = self.outages_of_failure();
        let reconciliation = Box::pin(self.report_mail()).await?;
        let attachment = reconciliation.as_ref().and_then(|report| report.attachment.as_ref());
        let first = self.noted().done as usize;
        let mut refusal = None;
        let mut left_out = Vec::new();
        let mut sent: Vec<_> = step.to.iter().take(first).cloned().collect();
        for (done, to) in (1..).zip(&step.to).skip(first) {
            let mail = self.mail_about(step, to, failure.as_ref(), held.as_ref(), notice.as_ref());
            let mut mail = match mail.and_then(|mail| self.with_report(mail, step, to, reconciliation.as_ref())) {
                Ok(mail) => mail,
                Err(failure) => {
                    refusal = Some(failure);
                    continue;
                }
            };
            if let Some(event) = self.claim_mail(&outages, &mail.to).await? {
                let sites = sites_in_words(&outages);
                left_out
                    .push(format!("no mail to {}: the mail of event {event} covers this outage of {sites}", mail.to));
                continue;
            }
            if !outages.is_empty() {
                mail.body += &postscript(&outages, mail.is_for_partner, &self.console_link("/console/attention"));
            }
            let mailer = self.steps.services.mailer(&mail.server).map_err(StepFailure::permanent)?;
            if held.is_some() || failure.is_some() {
                self.promise_outcome(mail.recipient()).await?;
                // A person may have decided in the meantime.
                if let Some(report) = self.skipped_mail(step, self.announced_run().as_ref()) {
                    return Ok(report);
                }
            }
            match mailer.send_with(&mail.to, &mail.subject, &mail.body, &id, attachment).await {
                Ok(()) if !outages.is_empty() => self.note_mail(&outages, &mail.to).await?,
                Ok(()) if refusal.is_none() => self.change(RunChange::Progress { done, is_in_doubt: false }).await?,
                Ok(()) => {}
                Err(error) if error.is_retryable() => return Err(StepFailure::retryable(error)),
                // The other recipients still get their mail.
                Err(error) => refusal = Some(StepFailure::permanent(error)),
            }
            sent.push(mail.to);
        }
        let sent = (!sent.is_empty()).then(|| format!("sent a mail to {}", sent.join(", ")));
        refusal.map_or_else(|| Ok(sent.into_iter().chain(left_out).collect::<Vec<_>>().join("; ")), Err)
    }

    /// Adds the verdict and the counts of a reconciliation, also to the step's own texts.
    fn with_report(
        &self,
        mut mail: Mail,
        step: &NotifyStep,
        to: &str,
        report: Option<&ReportMail>,
    ) -> Result<Mail, StepFailure> {
        let Some(ReportMail { verdict, title, summary, is_for_operators, .. }) = report else { return Ok(mail) };
        if *is_for_operators && is_partner_address(&self.state(), &self.work.event.account, step, to) {
            return Err(StepFailure::permanent(format!(
                "the report is for operators, and {} may be a partner: remove the recipient, or name the address and set \
                 audience=operators in notify",
                mail.to
            )));
        }
        let has_subject = step.subject.is_some() || (mail.is_for_partner && step.partner_subject.is_some());
        let has_body = step.body.is_some() || (mail.is_for_partner && step.partner_body.is_some());
        mail.subject = if has_subject {
            format!("{}: {verdict}", mail.subject)
        } else {
            format!("Reconciliation, {verdict}: {title}")
        };
        mail.body = if has_body { format!("{}\n\n{summary}", mail.body.trim_end()) } else { summary.clone() };
        Ok(mail)
    }

    /// A mail about a hold takes its placeholders from the held run.
    fn mail_about(
        &self,
        step: &NotifyStep,
        to: &str,
        failure: Option<&RunFailure>,
        held: Option<&AnnouncedRun>,
        notice: Option<&OutageNotice>,
    ) -> Result<Mail, StepFailure> {
        let Some(AnnouncedRun { work, reason }) = held else { return self.mail_for(step, to, failure, None, notice) };
        StepRun::new(self.steps, work, self.index, self.progress).mail_for(step, to, None, Some(reason.as_str()), None)
    }

    fn mail_for(
        &self,
        step: &NotifyStep,
        to: &str,
        failure: Option<&RunFailure>,
        hold: Option<&str>,
        notice: Option<&OutageNotice>,
    ) -> Result<Mail, StepFailure> {
        let state = self.state();
        let event = &self.work.event;
        let hides_results = failure.is_some() || hold.is_some() || !self.has_handed_over_results(&state, to);
        let may_differ =
            hides_results || notice.is_some() || step.partner_subject.is_some() || step.partner_body.is_some();
        let is_outsider = is_partner_address(&state, &event.account, step, to);
        let is_partner = may_differ && is_outsider;
        let chosen =
            |own: &Option<String>, usual: &Option<String>| own.clone().filter(|_| is_partner).or_else(|| usual.clone());
        let written = StepChange::Notify(NotifyStep {
            mail: step.mail.clone(),
            to: vec![to.to_owned()],
            subject: chosen(&step.partner_subject, &step.subject),
            body: chosen(&step.partner_body, &step.body),
            ..NotifyStep::default()
        });
        let own = checked_for_partner(&state, &event.account, &written)
            .map_err(|error| StepFailure::permanent(error.message))?;
        let StepChange::Notify(NotifyStep { mail, mut to, subject, body, .. }) = own else {
            unreachable!("the partner's values do not change the kind of a step")
        };
        let of_outage = notice.map(|notice| notice.texts(is_partner));
        let ([usual_subject, usual_body], reason) = match failure {
            None if hold.is_some() && is_partner => (OF_HOLD_FOR_PARTNER, flotilla_model::Hold::FOR_PARTNER),
            None if self.has_unknown_outcome() => (OF_UNKNOWN_OUTCOME, hold.unwrap_or_default()),
            None if hold.is_some() => (OF_HOLD, hold.unwrap_or_default()),
            None => of_outage.as_ref().map_or((USUAL, ""), |(subject, body, text)| ([subject.as_str(), *body], *text)),
            Some(failure) if !is_partner => (OF_FAILURE, failure.reason.as_str()),
            Some(_) => match runs::file_fault(&state, event.id) {
                Some(fault) => (OF_FAILURE_FOR_PARTNER, fault.sentence()),
                None => (OF_OUR_FAILURE_FOR_PARTNER, FileFault::OURS),
            },
        };
        let originals = (is_partner && hides_results).then(|| self.files_as_they_arrived(&state));
        // A program may read a body that the route has written, so that keeps the stored reason.
        let reason = if body.is_none() {
            reason_for_mail(&with_related_file_once(reason), &self.console_link(""))
        } else {
            reason.to_owned()
        };
        let values = Placeholders {
            reason: &reason,
            is_joint: true,
            files: originals.as_deref().unwrap_or(&self.files),
            ..self.values()
        };
        let partner = state.partner_name(event.account.as_str());
        let usual_subject = usual_subject.replace("{account}", &partner.replace('{', "{{"));
        let has_references = failure.is_some() || hold.is_some() || (body.is_none() && notice.is_none());
        let template = body.as_deref().unwrap_or(usual_body).replace("\\n", "\n");
        let mut text = values.fill(&template, 0).map_err(StepFailure::permanent)?;
        if body.is_none() && !is_outsider && notice.is_none() && partner != event.account.as_str() {
            text = text.replacen(&format!("Account: {}", event.account), &format!("Partner: {partner}"), 1);
        }
        let link = self.link_for_staff(step, notice).filter(|_| !is_outsider).unwrap_or_default();
        Ok(Mail {
            server: mail,
            is_for_partner: is_partner,
            to: to.pop().unwrap_or_default(),
            subject: values.fill(subject.as_deref().unwrap_or(&usual_subject), 0).map_err(StepFailure::permanent)?,
            body: if has_references { self.with_references(&text, is_outsider) } else { text + &link },
        })
    }

    /// The last line of a mail about a deadline or an outage. A body that a route has written stays as it is.
    fn link_for_staff(&self, step: &NotifyStep, notice: Option<&OutageNotice>) -> Option<String> {
        let page = match notice {
            // This page lists both sites and AS2 partners.
            Some(_) if step.body.is_none() => "/console/integrations",
            None if self.work.event.kind.name() == Expectation::MAIL_KIND => "/console/expected-files",
            _ => return None,
        };
        Some(format!("\nDetails: {}\n", self.console_link(page)))
    }

    /// Whether the recipient can know the run's files by their present names: they lie in the account's folders, were sent to its site, or
    /// were given to an account whose address the step names.
    fn has_handed_over_results(&self, state: &State, to: &str) -> bool {
        let event = &self.work.event;
        let settings = state.settings_of(&event.account);
        let is_own_contact =
            to.starts_with("{partner.") || settings.contact().is_some_and(|contact| contact.contains(to));
        let is_own_site =
            |site: &str| site.starts_with("{partner.") || settings.site().is_some_and(|own| own.as_str() == site);
        let hands_over = |step: &Step| match StepChange::of(step) {
            Some(StepChange::Send(send)) => is_own_site(&send.site) || send.sites.iter().any(|site| is_own_site(site)),
            _ => !is_own_contact && step.target_account().is_some(),
        };
        self.files.iter().all(|one| {
            one.account == event.account && runs::is_in_folder(state, &one.account, &one.file.path, one.file.blob)
        }) || event.route.steps[..self.index as usize].iter().any(hands_over)
    }

    fn files_as_they_arrived(&self, state: &State) -> Vec<WorkFile> {
        let event = state.run_of_originals(&self.work.event);
        let lengths: BTreeMap<_, _> = self.files.iter().map(|one| (one.file.blob, one.file.length)).collect();
        let as_it_arrived = |original: Original| {
            // A step may have moved the file, and the run then still knows its size.
            let length = lengths.get(&original.blob).copied();
            let own = event.file().filter(|file| file.path == original.path).cloned();
            let WorkFile { account, file } = original_file(state, &event.account, original);
            WorkFile { account, file: own.unwrap_or(FileSubject { length: length.unwrap_or(file.length), ..file }) }
        };
        state.runs.originals(event).into_iter().map(as_it_arrived).collect()
    }
}

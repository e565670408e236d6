//! Mails about outages: the text for `site.down` and `site.up`, and one mail for all runs that fail in the same outage.

use flotilla_integrations::{SITE_DOWN, SITE_UP};
use flotilla_model::{EventId, EventRecord, IntegrationName, RunChange, SiteChange};
use ring::digest::{SHA256, digest};
use serde_json::Value;

use super::{StepFailure, StepRun};

/// A site, and the number of its outage.
pub(super) type OutageKey = (IntegrationName, u64);

/// The title and the text in the data of `site.down` or `site.up`.
pub(super) struct OutageNotice {
    title: String,
    text: String,
    is_end: bool,
}

impl OutageNotice {
    /// The templates for the subject and the body, and the value of `{reason}`. A partner learns no cause.
    pub(super) fn texts(&self, is_partner: bool) -> (String, &'static str, &str) {
        let (title, text) = match (is_partner, self.is_end) {
            (false, _) => (self.title.as_str(), self.text.as_str()),
            (true, false) => ("transfers are delayed", "Some transfers are delayed."),
            (true, true) => ("transfers continue", "The delayed transfers continue."),
        };
        (format!("Flotilla: {}", title.replace('{', "{{")), "{reason}\n", text)
    }
}

fn recipient_of(address: &str) -> u64 {
    let hash = digest(&SHA256, address.to_lowercase().as_bytes());
    hash.as_ref().iter().take(8).fold(0, |number, byte| (number << 8) | u64::from(*byte))
}

/// The end of the one mail about these outages.
pub(super) fn postscript(outages: &[OutageKey], is_partner: bool, to_do_link: &str) -> String {
    if is_partner {
        return "\nOther files may fail for the same cause. No further mail is sent about them.\n".to_owned();
    }
    format!(
        "\nThis is the only mail about this outage of {}. Other files that fail because of it cause no further mail.\n\
         See them and send them again here: {to_do_link}\n",
        sites_in_words(outages)
    )
}

pub(super) fn sites_in_words(outages: &[OutageKey]) -> String {
    outages.iter().map(|(site, _)| site.as_str()).collect::<Vec<_>>().join(" and ")
}

impl StepRun<'_> {
    pub(super) async fn outage_notice(&self) -> Result<Option<OutageNotice>, StepFailure> {
        let event = &self.work.event;
        let kind = event.kind.name();
        let Some(data) = event.data().filter(|_| kind == SITE_DOWN || kind == SITE_UP) else { return Ok(None) };
        let data: Value = serde_json::from_slice(&self.steps.data(data).await?).unwrap_or_default();
        let field = |name: &str| data[name].as_str().map(|text| text.replace(char::is_control, " "));
        Ok(field("title").zip(field("text")).map(|(title, text)| OutageNotice { title, text, is_end: kind == SITE_UP }))
    }

    /// The outages because of which the run has failed. Empty if it has not failed, or if there is also another cause.
    pub(super) fn outages_of_failure(&self) -> Vec<OutageKey> {
        let state = self.state();
        let event = &self.work.event;
        let Some(failure) = state.runs.run_failure(event.id) else { return Vec::new() };
        let outage_of = |event: &EventRecord, attempt: u32| {
            let wait = event.site_wait().filter(|wait| wait.attempt == attempt)?;
            Some((wait.site.clone(), wait.gave_up_in?))
        };
        if let Some(own) = outage_of(event, failure.attempt) {
            return vec![own];
        }
        let of_delivery = |id: EventId| state.queue.events().get(&id).and_then(|one| outage_of(one, one.attempt));
        state.runs.awaited_deliveries(event).into_iter().map(of_delivery).collect::<Option<_>>().unwrap_or_default()
    }

    /// Returns the event that reports the outages to this address, unless this attempt has to send the mail.
    pub(super) async fn claim_mail(&self, outages: &[OutageKey], to: &str) -> Result<Option<EventId>, StepFailure> {
        let recipient = recipient_of(to);
        let mail_of = |(site, number): &OutageKey| {
            let state = self.state();
            let outage = state.integrations.site_states().get(site)?.outage.as_ref();
            outage.filter(|outage| outage.number == *number)?.mail_to(recipient).copied()
        };
        for key @ (site, outage) in outages {
            if !mail_of(key).is_some_and(|mail| mail.is_sent) {
                let change = SiteChange::ClaimMail { outage: *outage, recipient };
                self.change(RunChange::AtSite { site: site.clone(), change }).await?;
            }
        }
        let reporter = |key: &OutageKey| {
            mail_of(key).filter(|mail| mail.is_sent || mail.event != self.work.event.id).map(|mail| mail.event)
        };
        Ok(outages.iter().map(reporter).collect::<Option<Vec<_>>>().and_then(|events| events.first().copied()))
    }

    pub(super) async fn note_mail(&self, outages: &[OutageKey], to: &str) -> Result<(), StepFailure> {
        for (site, outage) in outages {
            let change = SiteChange::MailSent { outage: *outage, recipient: recipient_of(to) };
            self.change(RunChange::AtSite { site: site.clone(), change }).await?;
        }
        Ok(())
    }
}

//! The reports of steps about sites that they cannot use.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::ids::EventId;
use crate::integrations::{OutageMail, SiteOutage};
use crate::names::IntegrationName;
use crate::queue::{EventRecord, SiteWait};
use crate::state::State;
use crate::{ActionKind, Step};

/// A step's report about a site that it cannot use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteChange {
    /// The attempt is about to end with a wait, and joins the site's line.
    Wait,
    /// The attempt is about to fail, because this outage has lasted too long.
    GiveUp {
        outage: u64,
    },
    /// Asks to send the outage's mail to a recipient. Ignored if another run has sent it, or is still trying to.
    ClaimMail {
        outage: u64,
        recipient: u64,
    },
    MailSent {
        outage: u64,
        recipient: u64,
    },
}

impl State {
    /// The events outside the lines that are being retried at a `send` step, by the name of its site.
    pub fn retried_sends(&self) -> BTreeMap<String, Vec<EventId>> {
        let mut parsed = BTreeMap::new();
        let mut by_site: BTreeMap<String, Vec<EventId>> = BTreeMap::new();
        for event in self.queue.retried_events().filter(|event| event.awaited_site().is_none()) {
            let Some(step) = event.route.steps.get(event.next_step as usize) else { continue };
            let Step::Action { kind: ActionKind::Send, settings } = step else { continue };
            // Each of several destinations has an event of its own.
            let only = || step.destinations().pop().filter(|_| !step.has_several_destinations());
            if let Some((site, _)) = parsed.entry(settings).or_insert_with(only).as_ref() {
                by_site.entry(site.clone().for_partner(self, &event.account).name).or_default().push(event.id);
            }
        }
        by_site
    }
}

pub(crate) fn change_at_site(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    site: &IntegrationName,
    change: &SiteChange,
) {
    match *change {
        SiteChange::Wait => mark(state, event, step, site, None),
        SiteChange::GiveUp { outage } => mark(state, event, step, site, Some(outage)),
        SiteChange::ClaimMail { outage, recipient } => {
            let known =
                state.integrations.site_states().get(site).and_then(|row| row.outage.as_ref()?.mail_to(recipient));
            if !known.is_some_and(|mail| mail.is_sent || state.runs.run_failure(mail.event).is_some()) {
                note_mail(state, site, outage, OutageMail { recipient, event: event.id, is_sent: false });
            }
        }
        SiteChange::MailSent { outage, recipient } => {
            note_mail(state, site, outage, OutageMail { recipient, event: event.id, is_sent: true });
        }
    }
}

fn mark(state: &mut State, event: &EventRecord, step: u32, site: &IntegrationName, gave_up_in: Option<u64>) {
    let former = event.site_wait().filter(|wait| wait.site == *site && wait.step == step);
    let since_ms = former.map_or(state.header.clock_ms, |wait| wait.since_ms);
    let wait = SiteWait { site: site.clone(), step, since_ms, attempt: event.attempt, gave_up_in };
    state.queue.set_event_state(event.id, |event| event.change_site_wait(|mark| *mark = Some(wait)));
}

fn note_mail(state: &mut State, site: &IntegrationName, number: u64, mail: OutageMail) {
    state.integrations.change_outage(site, number, |outage| {
        outage.mails.retain(|known| known.recipient != mail.recipient);
        if outage.mails.len() < SiteOutage::MAILS_MAX {
            outage.mails.push(mail);
        }
    });
}

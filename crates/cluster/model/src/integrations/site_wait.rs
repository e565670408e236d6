//! Events that wait for a site. Each carries a mark, from which the queue derives the site's line.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::outages::{OutageMail, SiteOutage};
use crate::ids::EventId;
use crate::names::IntegrationName;
use crate::ordered_map::OrderedSet;
use crate::queue::{EventOptions, EventRecord, EventState, Queue};
use crate::state::State;
use crate::{ActionKind, Step};

/// The mark of an event that has had to wait for a site. Only an operator's retry removes it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SiteWait {
    pub site: IntegrationName,
    pub step: u32,
    /// When the step first had to wait.
    pub since_ms: u64,
    /// The attempt that has set the mark. The event is in the site's line until the next attempt ends.
    pub attempt: u32,
    /// The number of the outage because of which that attempt has failed.
    pub gave_up_in: Option<u64>,
}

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

/// The line of each site, in the order of the events' numbers.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct SiteLines {
    waiting: OrderedSet<(IntegrationName, EventId)>,
    released: OrderedSet<(IntegrationName, EventId)>,
}

impl SiteLines {
    /// A claim changes an event without updating this index, so a ready event and its next lease must be in the same set.
    fn place_of(
        &mut self,
        event: &EventRecord,
    ) -> Option<(&mut OrderedSet<(IntegrationName, EventId)>, IntegrationName)> {
        let wait = event.site_wait()?;
        let set = match (&event.state, event.attempt.checked_sub(wait.attempt)?) {
            (EventState::Waiting { .. }, 0) => &mut self.waiting,
            (EventState::Ready { .. }, 0) | (EventState::Leased(_), 0 | 1) => &mut self.released,
            _ => return None,
        };
        Some((set, wait.site.clone()))
    }

    pub(crate) fn add(&mut self, event: &EventRecord) {
        if let Some((set, site)) = self.place_of(event) {
            set.insert((site, event.id));
        }
    }

    pub(crate) fn remove(&mut self, event: &EventRecord) {
        if let Some((set, site)) = self.place_of(event) {
            set.remove(&(site, event.id));
        }
    }
}

impl EventRecord {
    pub fn site_wait(&self) -> Option<&SiteWait> {
        self.options.as_ref()?.site_wait.as_deref()
    }

    /// The event's mark, if the event is waiting in a site's line.
    pub fn awaited_site(&self) -> Option<&SiteWait> {
        self.site_wait().filter(|wait| wait.attempt == self.attempt && matches!(self.state, EventState::Waiting { .. }))
    }

    pub(crate) fn change_site_wait(&mut self, change: impl FnOnce(&mut Option<SiteWait>)) {
        let options = self.options.get_or_insert_default();
        let mut wait = options.site_wait.take().map(|wait| *wait);
        change(&mut wait);
        options.site_wait = wait.map(Box::new);
        self.options.take_if(|options| **options == EventOptions::default());
    }

    pub(crate) fn forget_site_wait(&mut self) {
        if self.site_wait().is_some() {
            self.change_site_wait(|wait| *wait = None);
        }
    }
}

impl Queue {
    /// The events that wait for a site, oldest first.
    pub fn waiting_for<'a>(&'a self, site: &IntegrationName) -> impl Iterator<Item = &'a EventRecord> + use<'a> {
        self.events_in(&self.index().site_lines.waiting, site)
    }

    /// The events of a site's line that are ready or running.
    pub fn released_for<'a>(&'a self, site: &IntegrationName) -> impl Iterator<Item = &'a EventRecord> + use<'a> {
        self.events_in(&self.index().site_lines.released, site)
    }

    pub fn has_line(&self, site: &IntegrationName) -> bool {
        self.waiting_for(site).chain(self.released_for(site)).next().is_some()
    }

    /// The sites for which events wait. A site may have been removed since.
    pub fn awaited_sites(&self) -> impl Iterator<Item = &IntegrationName> {
        let waiting = &self.index().site_lines.waiting;
        std::iter::successors(waiting.first().map(|(site, _)| site), move |site| {
            waiting.range((IntegrationName::clone(site), EventId(u64::MAX))..).next().map(|(next, _)| next)
        })
    }

    fn events_in<'a>(
        &'a self,
        set: &'a OrderedSet<(IntegrationName, EventId)>,
        site: &IntegrationName,
    ) -> impl Iterator<Item = &'a EventRecord> + use<'a> {
        let line = set.range((site.clone(), EventId(0))..=(site.clone(), EventId(u64::MAX)));
        line.filter_map(move |(_, id)| self.events().get(id))
    }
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
    (event, step): (&EventRecord, u32),
    site: &IntegrationName,
    change: &SiteChange,
) {
    match *change {
        SiteChange::Wait => mark(state, (event, step), site, None),
        SiteChange::GiveUp { outage } => mark(state, (event, step), site, Some(outage)),
        SiteChange::ClaimMail { outage, recipient } => {
            let known =
                state.integrations.site_states.get(site).and_then(|row| row.outage.as_ref()?.mail_to(recipient));
            if !known.is_some_and(|mail| mail.is_sent || state.runs.run_failure(mail.event).is_some()) {
                note_mail(state, site, outage, OutageMail { recipient, event: event.id, is_sent: false });
            }
        }
        SiteChange::MailSent { outage, recipient } => {
            note_mail(state, site, outage, OutageMail { recipient, event: event.id, is_sent: true });
        }
    }
}

fn mark(state: &mut State, (event, step): (&EventRecord, u32), site: &IntegrationName, gave_up_in: Option<u64>) {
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

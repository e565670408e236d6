//! Pauses and outages of sites and AS2 partners.
//!
//! `apply` records only facts. The nodes read a site's settings and decide who waits, so time zones stay outside the state.

use serde::{Deserialize, Serialize};

use super::site_state::SiteState;
use super::{Integration, Integrations};
use crate::NoSuchIntegration;
use crate::correction::Correction;
use crate::ids::EventId;
use crate::named::is_default;
use crate::names::IntegrationName;
use crate::outcome::{Outcome, Rejection};
use crate::queue::EventState;
use crate::state::State;
use crate::text::shortened_to;

const REASON_BYTES_MAX: usize = 1024;

/// An operator's order not to contact a site.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SitePause {
    pub by: String,
    pub reason: String,
    pub since_ms: u64,
}

/// A period in which the nodes could not connect or log in to a site.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SiteOutage {
    /// Tells the outages of a site apart.
    pub number: u64,
    pub since_ms: u64,
    /// The time and the cause of the latest failure.
    pub failed_ms: u64,
    pub reason: String,
    pub failures: u64,
    /// The time of the latest failure or probe; 0 if the next probe is due immediately.
    pub probed_ms: u64,
    /// The only event that may contact the site.
    #[serde(skip_serializing_if = "is_default")]
    pub probe: Option<EventId>,
    /// The site has answered again. Until the outage is closed, a further failure continues it.
    #[serde(skip_serializing_if = "is_default")]
    pub ended_ms: Option<u64>,
    #[serde(skip_serializing_if = "is_default")]
    pub is_reported: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub is_closed: bool,
    /// The first cause that will not pass without an operator, such as another host key.
    #[serde(skip_serializing_if = "is_default")]
    pub refusal: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub is_refusal_reported: bool,
    /// The mails about runs that have failed because of the outage.
    #[serde(skip_serializing_if = "is_default")]
    pub mails: Vec<OutageMail>,
}

/// The one mail that a recipient gets about the runs that fail in an outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OutageMail {
    /// A hash of the address.
    pub recipient: u64,
    pub event: EventId,
    pub is_sent: bool,
}

/// A report about a site's outage, or about its line of waiting events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OutageNews {
    /// A connection or a login has failed. Begins an outage, or continues it.
    Down { reason: String },
    /// Makes up to [`SiteOutage::RELEASED_MAX`] events of the line ready.
    Release { events: Vec<EventId> },
    /// Makes an event of the line ready, and allows it to contact the site.
    Probe { event: EventId },
    /// The beginning of the outage has been published.
    Reported { number: u64 },
    /// The end of the outage is final. Ignored if the site has failed again.
    Closed { number: u64 },
    /// Like `Down`, for a cause that will not pass without an operator.
    Refused { reason: String },
    /// Like `Reported`, for that cause.
    RefusalReported { number: u64 },
    /// The login that was just reported as rejected may have been a broken connection.
    LoginUnanswered,
}

impl SiteOutage {
    /// The most events that one command releases.
    pub const RELEASED_MAX: usize = 256;
    /// The most recipients that an outage remembers. Further recipients get a mail for each run.
    pub const MAILS_MAX: usize = 1000;

    pub fn mail_to(&self, recipient: u64) -> Option<&OutageMail> {
        self.mails.iter().find(|mail| mail.recipient == recipient)
    }

    pub(super) fn redate(&mut self, by: Correction) {
        let times = [&mut self.since_ms, &mut self.failed_ms, &mut self.probed_ms];
        times.into_iter().chain(&mut self.ended_ms).for_each(|at_ms| by.redate(at_ms));
    }
}

impl SiteState {
    /// The outage, unless the site has answered since.
    pub fn open_outage(&self) -> Option<&SiteOutage> {
        self.outage.as_ref().filter(|outage| outage.ended_ms.is_none())
    }

    /// The row without what is known about logins.
    pub(super) fn without_logins(self) -> Self {
        Self { pause: self.pause, resumed_ms: self.resumed_ms, outage: self.outage, ..Self::default() }
    }

    pub(super) fn end_outage(&mut self, at_ms: u64) {
        if let Some(outage) = &mut self.outage {
            outage.ended_ms.get_or_insert(at_ms);
            outage.probe = None;
        }
    }

    fn probe_immediately(&mut self) {
        if let Some(outage) = &mut self.outage {
            outage.probed_ms = 0;
        }
    }

    fn note_down(&mut self, reason: &str, at_ms: u64) {
        let number = self.outage.as_ref().map_or(0, |outage| outage.number) + 1;
        let continued = self.outage.take().filter(|outage| !outage.is_closed);
        let outage = continued.unwrap_or_else(|| SiteOutage { number, since_ms: at_ms, ..SiteOutage::default() });
        self.outage = Some(SiteOutage {
            failed_ms: at_ms,
            probed_ms: at_ms,
            reason: shortened_to(reason.to_owned(), REASON_BYTES_MAX),
            failures: outage.failures + 1,
            ended_ms: None,
            ..outage
        });
    }
}

impl Integration {
    /// Whether `send` can name the integration.
    pub fn is_site_or_as2_partner(&self) -> bool {
        self.kind == Self::SITE || self.kind == Self::AS2_PARTNER
    }
}

impl Integrations {
    /// Stores no row that has only default values.
    pub(super) fn change_site(&mut self, name: &IntegrationName, change: impl FnOnce(&mut SiteState)) {
        let mut row = self.site_states.get(name).cloned().unwrap_or_default();
        change(&mut row);
        if row == SiteState::default() {
            self.site_states.remove(name);
        } else {
            self.site_states.insert(name.clone(), row);
        }
    }

    pub(crate) fn change_outage(&mut self, name: &IntegrationName, number: u64, change: impl FnOnce(&mut SiteOutage)) {
        self.site_states.update(name, |row| row.outage.as_mut().filter(|outage| outage.number == number).map(change));
    }
}

/// New settings keep the pause, and an outage that events wait for or whose end is still to be published.
pub(super) fn restart_site(state: &mut State, name: &IntegrationName) {
    let has_line = state.queue.has_line(name);
    state.integrations.change_site(name, |row| {
        *row = std::mem::take(row).without_logins();
        row.outage.take_if(|outage| !has_line && (outage.is_closed || !outage.is_reported));
        row.probe_immediately();
    });
}

/// `reason` is `None` to resume the site. Pausing a paused site replaces the reason, and keeps the time.
pub(super) fn pause_site(
    state: &mut State,
    name: &IntegrationName,
    reason: Option<&str>,
    by: &str,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if !state.integrations.get(name).is_some_and(Integration::is_site_or_as2_partner) {
        return Err(NoSuchIntegration { name: name.clone() }.into());
    }
    state.advance_clock(now_ms);
    let at_ms = state.header.clock_ms;
    state.integrations.change_site(name, |row| match (row.pause.take(), reason) {
        (former, Some(reason)) => {
            let (by, reason) = (by.to_owned(), shortened_to(reason.to_owned(), REASON_BYTES_MAX));
            row.pause = Some(SitePause { by, reason, since_ms: former.map_or(at_ms, |pause| pause.since_ms) });
        }
        (Some(_), None) => {
            row.resumed_ms = at_ms;
            row.probe_immediately();
        }
        (None, None) => {}
    });
    Ok(Outcome::Done)
}

pub(super) fn note_outage(state: &mut State, name: &IntegrationName, news: &OutageNews, now_ms: u64) {
    state.advance_clock(now_ms);
    let at_ms = state.header.clock_ms;
    match news {
        OutageNews::Down { reason } => state.integrations.change_site(name, |row| row.note_down(reason, at_ms)),
        OutageNews::Refused { reason } => state.integrations.change_site(name, |row| {
            row.note_down(reason, at_ms);
            if let Some(outage) = row.outage.as_mut().filter(|outage| outage.refusal.is_none()) {
                outage.refusal = Some(outage.reason.clone());
            }
        }),
        OutageNews::RefusalReported { number } => state.integrations.change_outage(name, *number, |outage| {
            (outage.is_reported, outage.is_refusal_reported) = (true, true);
        }),
        OutageNews::LoginUnanswered => state.integrations.change_site(name, |row| {
            row.unanswered_logins = row.rejected_logins.min(row.unanswered_logins + 1);
        }),
        OutageNews::Release { events } => release(state, name, events),
        OutageNews::Probe { event } => {
            release(state, name, &[*event]);
            state.integrations.change_site(name, |row| {
                if let Some(outage) = row.outage.as_mut().filter(|outage| outage.ended_ms.is_none()) {
                    (outage.probe, outage.probed_ms) = (Some(*event), at_ms);
                }
            });
        }
        OutageNews::Reported { number } => {
            state.integrations.change_outage(name, *number, |outage| outage.is_reported = true);
        }
        OutageNews::Closed { number } => {
            state.integrations.change_outage(name, *number, |outage| outage.is_closed = outage.ended_ms.is_some());
        }
    }
}

fn release(state: &mut State, name: &IntegrationName, events: &[EventId]) {
    let since_ms = state.header.clock_ms;
    for id in events.iter().take(SiteOutage::RELEASED_MAX) {
        let wait = state.queue.events().get(id).and_then(|event| event.awaited_site());
        if wait.is_some_and(|wait| wait.site == *name) {
            state.queue.set_event_state(*id, |event| event.state = EventState::Ready { since_ms });
        }
    }
}

//! Events that wait for a site. Each carries a mark, from which the queue derives the site's line.

use serde::{Deserialize, Serialize};

use super::{EventOptions, EventRecord, EventState, Queue};
use crate::ids::EventId;
use crate::names::IntegrationName;
use crate::ordered_map::OrderedSet;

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

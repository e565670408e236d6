//! Decides which events leave the lines of sites. The decision depends only on the state and the time, so a new primary continues it.

use flotilla_model::{
    Command, EventId, EventRecord, EventState, IntegrationName, NodeId, NoteSite, OutageNews, SiteNews, SiteOutage,
    State,
};

use crate::SiteAvailability;
use crate::site_targets::Targets;

/// The events of one line that run at the same time, unless the site has more connections. More would only occupy workers.
const RUNNING_MAX: usize = 16;
/// An event of the line that is due within this time waits for a free connection, and continues by itself.
const DUE_SOON_MS: u64 = 60_000;
/// Probes follow each other after a tenth of the outage's length, within these bounds.
const PROBE_PAUSE_MS_MIN: u64 = 2000;
const PROBE_PAUSE_MS_MAX: u64 = 60_000;

/// The result of one look at all lines.
#[derive(Debug, Default)]
pub struct LinePlan {
    pub commands: Vec<Command>,
    /// A line is advancing, so the next look should follow soon.
    pub is_moving: bool,
}

pub(crate) fn outage_command(
    state: &State,
    name: &IntegrationName,
    node: NodeId,
    news: OutageNews,
    now_ms: u64,
) -> Command {
    let version = state.integrations.get(name).map_or(0, |row| row.version);
    Command::Integrations(NoteSite { name: name.clone(), version, node, news: SiteNews::Outage(news), now_ms })
}

pub fn plan_lines(state: &State, node: NodeId, now_ms: u64) -> LinePlan {
    let mut plan = LinePlan::default();
    for name in state.queue.awaited_sites() {
        let site = SiteAvailability::of(state, name, now_ms);
        if site.is_closed() {
            continue;
        }
        let line = Line { state, site: &site };
        let outage = site.awaited_outage();
        let mut leaving = line.leaving(outage).peekable();
        let news = if leaving.peek().is_some() {
            plan.is_moving = true;
            Some(line.next_of(leaving, now_ms))
                .filter(|events| !events.is_empty())
                .map(|events| OutageNews::Release { events })
        } else {
            outage.and_then(|outage| line.probe(outage, now_ms)).map(|event| OutageNews::Probe { event })
        };
        plan.commands.extend(news.map(|news| outage_command(state, name, node, news, now_ms)));
    }
    plan
}

struct Line<'a> {
    state: &'a State,
    site: &'a SiteAvailability<'a>,
}

impl<'a> Line<'a> {
    fn is_in_paused_lane(&self, event: &EventRecord) -> bool {
        self.state.queue.lanes().get(&event.lane).is_some_and(|lane| lane.is_paused)
    }

    /// The released events that are at the site, or on their way to it.
    fn running(&self) -> impl Iterator<Item = &'a EventRecord> {
        let is_at_step = |event: &EventRecord| event.site_wait().is_some_and(|wait| event.next_step <= wait.step);
        self.state
            .queue
            .released_for(self.site.name)
            .filter(move |event| is_at_step(event) && !self.is_in_paused_lane(event))
    }

    /// All waiting events, or during an outage those whose time is up.
    fn leaving(&self, outage: Option<&SiteOutage>) -> impl Iterator<Item = &'a EventRecord> {
        let (site, is_down) = (self.site, outage.is_some());
        let examined = if is_down && !site.is_time_up(0) { 0 } else { usize::MAX };
        let is_up = move |event: &EventRecord| event.site_wait().is_some_and(|wait| site.is_time_up(wait.since_ms));
        self.state.queue.waiting_for(site.name).take(examined).filter(move |event| !is_down || is_up(event))
    }

    /// An event stays behind each earlier one that may write the same file.
    fn next_of(&self, leaving: impl Iterator<Item = &'a EventRecord>, now_ms: u64) -> Vec<EventId> {
        let settings = &self.site.settings;
        let mut ahead: Vec<_> = self.running().map(|event| Targets::in_line(self.state, event)).collect();
        let mut room = RUNNING_MAX.max(settings.max_connections.unwrap_or(0) as usize).saturating_sub(ahead.len());
        let mut events = Vec::new();
        for event in leaving.take(SiteOutage::RELEASED_MAX) {
            // No worker claims such an event, so it must not keep the others waiting.
            if self.is_in_paused_lane(event) {
                events.push(event.id);
            } else if room > 0 {
                let targets = Targets::in_line(self.state, event);
                if matches!(event.state, EventState::Waiting { not_before_ms } if not_before_ms <= now_ms + DUE_SOON_MS)
                {
                    room -= 1;
                } else if !ahead.iter().any(|other| other.overlap(&targets, settings.in_order)) {
                    events.push(event.id);
                    room -= 1;
                }
                ahead.push(targets);
            }
        }
        events
    }

    fn probe(&self, outage: &SiteOutage, now_ms: u64) -> Option<EventId> {
        let pause_ms =
            (outage.failed_ms.saturating_sub(outage.since_ms) / 10).clamp(PROBE_PAUSE_MS_MIN, PROBE_PAUSE_MS_MAX);
        if now_ms < outage.probed_ms + pause_ms || self.running().any(|event| outage.probe == Some(event.id)) {
            return None;
        }
        self.state.queue.waiting_for(self.site.name).find(|event| !self.is_in_paused_lane(event)).map(|event| event.id)
    }
}

#[cfg(test)]
mod tests;

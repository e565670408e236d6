//! Whether steps may use a site or an AS2 partner: its pause, its maintenance windows, and its outage.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use flotilla_clock::from_ms;
use flotilla_config::TimeSpan;
use flotilla_model::{
    EventId, EventRecord, Integration, IntegrationName, SiteOutage, SitePause, SiteState, SiteWait, State,
};
use flotilla_settings::{Service, SettingError};
use flotilla_timetable::{Windows, Zone};

use crate::site_targets::Targets;

/// The settings that sites and AS2 partners share.
#[derive(Default)]
pub(crate) struct OutageSettings {
    pub retry_for: Option<TimeSpan>,
    maintenance: Vec<String>,
    time_zone: Option<String>,
    pub in_order: bool,
    pub max_connections: Option<u32>,
}

impl OutageSettings {
    fn of_service(service: Service) -> Self {
        match service {
            Service::Site(site) => Self {
                retry_for: site.retry_for,
                maintenance: site.maintenance,
                time_zone: site.time_zone,
                in_order: site.in_order,
                max_connections: site.max_connections,
            },
            Service::As2Partner(partner) => Self {
                retry_for: partner.retry_for,
                maintenance: partner.maintenance,
                time_zone: partner.time_zone,
                ..Self::default()
            },
            _ => Self::default(),
        }
    }

    pub(crate) fn of(row: &Integration) -> Self {
        Service::of(row).map(Self::of_service).unwrap_or_default()
    }

    fn windows(&self) -> Result<Windows, SettingError> {
        let zone = Zone::parse(self.time_zone.as_deref().unwrap_or("UTC"));
        let zone = zone.map_err(|error| SettingError::new("time_zone", error))?;
        Windows::parse(&self.maintenance, &zone).map_err(|error| SettingError::new("maintenance", error))
    }
}

pub(crate) fn check_outage_settings(service: &Service) -> Result<(), SettingError> {
    let settings = OutageSettings::of_service(service.clone());
    if settings.retry_for.as_ref().is_some_and(|time| time.milliseconds() < 1000) {
        return Err(SettingError::new("retry_for", "the minimum is 1s; without the setting, files do not wait"));
    }
    settings.windows().map(drop)
}

pub(crate) fn time_in_words(time_ms: u64) -> String {
    from_ms(time_ms).strftime("%Y-%m-%d %H:%M UTC").to_string()
}

/// The decision about a step that is about to use a site.
#[derive(Debug, PartialEq, Eq)]
pub enum SiteAccess {
    Open,
    /// The site is down, and this event finds out for all others whether it answers again.
    Probe,
    Wait {
        reason: String,
    },
    /// The event has waited for as long as `retry_for` allows.
    GiveUp {
        outage: u64,
        reason: String,
    },
}

/// The events in a site's line, and their files. A `fetch` has no files yet.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LineLength {
    pub events: u64,
    pub files: u64,
}

impl LineLength {
    /// `None` for an empty line.
    pub fn in_words(self) -> Option<String> {
        match (self.files, self.events) {
            (0, 0) => None,
            (0, 1) => Some("1 run waits".to_owned()),
            (0, events) => Some(format!("{events} runs wait")),
            (1, _) => Some("1 file waits".to_owned()),
            (files, _) => Some(format!("{files} files wait")),
        }
    }
}

/// A site or an AS2 partner at one moment. One that does not exist is open.
pub struct SiteAvailability<'a> {
    state: &'a State,
    pub name: &'a IntegrationName,
    /// The sites of one list share this search of the queue.
    retried: Arc<OnceLock<BTreeMap<String, Vec<EventId>>>>,
    pub(crate) row: Option<&'a SiteState>,
    pub(crate) settings: OutageSettings,
    pub maintenance_until_ms: Option<u64>,
    /// The site has maintenance windows, and the time is too uncertain to tell whether one has begun.
    awaits_clock: bool,
}

impl<'a> SiteAvailability<'a> {
    pub fn of(state: &'a State, name: &'a IntegrationName, now_ms: u64) -> Self {
        let integration = state.integrations.get(name).filter(|row| row.is_site_or_as2_partner());
        let settings = integration.map(OutageSettings::of).unwrap_or_default();
        let awaits_clock =
            !settings.maintenance.is_empty() && (state.clock_doubt().is_some() || flotilla_clock::is_in_doubt());
        let maintenance_until_ms = if settings.maintenance.is_empty() || awaits_clock {
            None
        } else {
            settings.windows().ok().and_then(|windows| windows.end_of_current(now_ms))
        };
        let row = integration.and_then(|_| state.integrations.site_states().get(name));
        Self { state, name, retried: Arc::default(), row, settings, maintenance_until_ms, awaits_clock }
    }

    /// The sites and AS2 partners that are paused, in maintenance or down, or that events wait for.
    pub fn all_notable(state: &'a State, now_ms: u64) -> impl Iterator<Item = Self> {
        let awaited: BTreeSet<IntegrationName> = state.queue.awaited_sites().cloned().collect();
        // Parsing the settings of thousands of sites would slow down every status.
        let may_be_notable = move |(name, row): &(&IntegrationName, &Integration)| {
            let known = state.integrations.site_states().get(name);
            row.is_site_or_as2_partner()
                && (known.is_some_and(|known| known.pause.is_some() || known.open_outage().is_some())
                    || row.settings.contains("\"maintenance\"")
                    || awaited.contains(*name))
        };
        let sites = state.integrations.iter().filter(may_be_notable);
        let retried = Arc::new(OnceLock::new());
        sites
            .map(move |(name, _)| Self { retried: Arc::clone(&retried), ..Self::of(state, name, now_ms) })
            .filter(Self::is_notable)
    }

    pub fn is_notable(&self) -> bool {
        self.is_closed() || self.outage().is_some() || self.state.queue.waiting_for(self.name).next().is_some()
    }

    pub fn pause(&self) -> Option<&'a SitePause> {
        self.row?.pause.as_ref()
    }

    pub fn outage(&self) -> Option<&'a SiteOutage> {
        self.row?.open_outage()
    }

    /// Whether the site is paused or in maintenance, so that nothing contacts it.
    pub fn is_closed(&self) -> bool {
        self.pause().is_some() || self.maintenance_until_ms.is_some() || self.awaits_clock
    }

    /// Whether events wait for the end of an outage, instead of using their retries.
    pub fn has_retry_time(&self) -> bool {
        self.settings.retry_for.is_some()
    }

    /// The outage, if events wait for its end.
    pub(crate) fn awaited_outage(&self) -> Option<&'a SiteOutage> {
        self.outage().filter(|_| self.has_retry_time())
    }

    /// The events that spend an outage on their retries, because the site has no `retry_for`.
    fn retried_events(&self) -> &[EventId] {
        if self.outage().is_none() || self.has_retry_time() {
            return &[];
        }
        let by_site = self.retried.get_or_init(|| self.state.retried_sends());
        by_site.get(self.name.as_str()).map(Vec::as_slice).unwrap_or_default()
    }

    pub fn line_length(&self) -> LineLength {
        let files_of = |event: &EventRecord| {
            self.state.runs.files().get(&event.id).map_or(usize::from(event.file().is_some()), Vec::len) as u64
        };
        let queue = &self.state.queue;
        // The probe counts, so that the number does not flicker.
        let probe = self.outage().and_then(|outage| outage.probe);
        let line =
            queue.waiting_for(self.name).chain(queue.released_for(self.name).filter(|one| Some(one.id) == probe));
        let retried = self.retried_events().iter().filter_map(|id| queue.events().get(id));
        line.chain(retried).fold(LineLength::default(), |sum, event| LineLength {
            events: sum.events + 1,
            files: sum.files + files_of(event),
        })
    }

    /// Completes "the site is …"; `None` if the site is neither closed nor down.
    pub fn condition(&self) -> Option<String> {
        match (self.pause(), self.maintenance_until_ms, self.outage()) {
            (Some(SitePause { by, reason, since_ms }), ..) => {
                Some(format!("paused by {by} since {}: {reason}", time_in_words(*since_ms)))
            }
            _ if self.awaits_clock => {
                Some(format!("possibly in maintenance, because {}", flotilla_model::ClockDoubt::CAUSE))
            }
            (_, Some(until_ms), _) => Some(format!("in maintenance until {}", time_in_words(until_ms))),
            (.., Some(outage)) => Some(format!("down since {}: {}", time_in_words(outage.since_ms), outage.reason)),
            _ => None,
        }
    }

    /// The condition and the length of the line.
    pub fn summary(&self) -> String {
        let line = self.line_length().in_words();
        let Some(outage) = self.outage().filter(|_| !self.is_closed()) else {
            return self.condition().into_iter().chain(line).collect::<Vec<_>>().join("; ");
        };
        // The record of logins also tells whether the site is held back. The cause comes last, because tables cut long texts.
        let trouble = self.row.and_then(|row| crate::site_logins::trouble(self.name, row));
        let since = time_in_words(outage.since_ms);
        let line = line.map(|line| format!(", {line}")).unwrap_or_default();
        format!("down since {since}{line}: {}", trouble.as_deref().unwrap_or(&outage.reason))
    }

    /// Why an event that has waited since this time still waits.
    pub fn wait_in_words(&self, since_ms: u64) -> String {
        let since = time_in_words(since_ms);
        match self.condition().filter(|_| self.is_closed() || self.has_retry_time()) {
            Some(condition) => format!("waiting since {since} for {}, {condition}", self.name),
            None => format!("waiting since {since} for its turn at {}, behind earlier files", self.name),
        }
    }

    /// The time is up only when the site has failed after its end, so no event fails because of an old observation.
    pub(crate) fn is_time_up(&self, since_ms: u64) -> bool {
        let (Some(row), Some(outage), Some(time)) = (self.row, self.outage(), &self.settings.retry_for) else {
            return false;
        };
        since_ms.max(outage.since_ms).max(row.resumed_ms).saturating_add(time.milliseconds()) <= outage.failed_ms
    }

    /// The event's mark, if this step of it has waited for the site before.
    fn wait_of<'e>(&self, event: &'e EventRecord, step: u32) -> Option<&'e SiteWait> {
        event.site_wait().filter(|wait| wait.site == *self.name && wait.step == step)
    }

    /// Why this step of the event has to wait now.
    pub fn reason_to_wait(&self, event: &EventRecord, step: u32, now_ms: u64) -> String {
        self.wait_in_words(self.wait_of(event, step).map_or(now_ms, |wait| wait.since_ms))
    }

    /// Whether this attempt of the event has come from the site's line.
    pub fn has_released(&self, event: &EventRecord, step: u32) -> bool {
        self.wait_of(event, step).is_some_and(|wait| wait.attempt + 1 == event.attempt)
    }

    /// Whether an earlier event still waits, or is on its way to write the same file.
    fn is_behind(&self, event: &EventRecord, step: u32) -> bool {
        let queue = &self.state.queue;
        let mut earlier = queue.released_for(self.name).take_while(|other| other.id < event.id);
        let overlaps = |other: &EventRecord| {
            Targets::in_line(self.state, other).overlap(&Targets::of(self.state, event, step), false)
        };
        let is_at_step = |other: &EventRecord| other.site_wait().is_some_and(|wait| other.next_step <= wait.step);
        queue.waiting_for(self.name).next().is_some_and(|first| first.id < event.id)
            || earlier.any(|other| other.account == event.account && is_at_step(other) && overlaps(other))
    }

    /// `event` is leased, and about to run this step.
    pub fn access_of(&self, event: &EventRecord, step: u32, now_ms: u64) -> SiteAccess {
        let wait = self.wait_of(event, step);
        let is_released = self.has_released(event, step);
        let waits = || SiteAccess::Wait { reason: self.reason_to_wait(event, step, now_ms) };
        match (self.awaited_outage(), &self.settings.retry_for) {
            _ if self.is_closed() => waits(),
            (Some(outage), Some(time)) if wait.is_some_and(|wait| self.is_time_up(wait.since_ms)) => {
                let name = self.name;
                let since = time_in_words(outage.since_ms);
                let reason =
                    format!("{name} has been down since {since}, and `retry_for={time}` is over: {}", outage.reason);
                SiteAccess::GiveUp { outage: outage.number, reason }
            }
            (Some(outage), _) if is_released && outage.probe == Some(event.id) => SiteAccess::Probe,
            (Some(_), _) => waits(),
            _ if !is_released && self.is_behind(event, step) => waits(),
            _ => SiteAccess::Open,
        }
    }
}

/// Why an event waits in a site's line now. Its stored reason is from the time at which it joined the line.
pub fn current_wait(state: &State, event: &EventRecord, now_ms: u64) -> Option<String> {
    let wait = event.awaited_site()?;
    let kind = event.route.steps.get(wait.step as usize)?.kind();
    Some(format!("{kind}: {}", SiteAvailability::of(state, &wait.site, now_ms).wait_in_words(wait.since_ms)))
}

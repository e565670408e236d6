//! Lets `send` and `fetch` wait for a site that is paused, in maintenance or down. `docs/design/outages.md` gives the reasons.

use flotilla_clock::now_ms;
use flotilla_integrations::{SiteAccess, SiteAvailability};
use flotilla_model::{EventRecord, IntegrationName, RunChange, SiteChange, State};
use flotilla_routes::{TestedStepOutcome, is_as2_partner};

use super::{Report, StepFailure, StepRun, Tested};

/// The primary releases an event from the site's line long before this delay ends.
const WAIT_MS: u64 = 24 * 3_600_000;
/// The delay of an event that keeps its place in the line while it waits for a free connection.
const BUSY_MS: u64 = 1000;

/// The number of the site's outage and of its failures, which changes whenever a node finds the site down.
fn failures_of(state: &State, site: &IntegrationName) -> Option<(u64, u64)> {
    let outage = state.integrations.site_states().get(site)?.open_outage()?;
    Some((outage.number, outage.failures))
}

impl StepRun<'_> {
    /// Ends the attempt unless the step may use the site now.
    pub(super) async fn wait_for_site(&self, site: &str) -> Result<(), StepFailure> {
        let Ok(site) = IntegrationName::parse(site) else { return Ok(()) };
        let access = {
            let state = self.state();
            SiteAvailability::of(&state, &site, now_ms()).access_of(self.event_in(&state), self.index, now_ms())
        };
        match access {
            SiteAccess::Open => Ok(()),
            SiteAccess::Probe => {
                let before = failures_of(&self.state(), &site);
                if is_as2_partner(&self.state(), site.as_str()) {
                    Box::pin(self.steps.services.check_as2_partner(site.as_str())).await;
                } else {
                    Box::pin(self.steps.services.check_site(site.as_str())).await;
                }
                if self.has_failed_since(&site, before) { Err(self.wait_for_outage(site).await) } else { Ok(()) }
            }
            SiteAccess::Wait { reason } => Err(self.join_line(site, reason).await),
            SiteAccess::GiveUp { outage, reason } => {
                self.change(RunChange::AtSite { site, change: SiteChange::GiveUp { outage } }).await?;
                Err(StepFailure::permanent(reason))
            }
        }
    }

    /// Ends the attempt if the site has been paused, or a window has begun. Steps call this between their files.
    pub(super) async fn stop_if_closed(&self, site: &str) -> Result<(), StepFailure> {
        let Ok(site) = IntegrationName::parse(site) else { return Ok(()) };
        let is_closed = SiteAvailability::of(&self.state(), &site, now_ms()).is_closed();
        if is_closed { Err(self.wait_for_outage(site).await) } else { Ok(()) }
    }

    /// Runs the work of a step. If it fails because a site with `retry_for` is down, the step waits instead.
    pub(super) async fn at_site(&self, site: &str, work: impl Future<Output = Report>) -> Report {
        let Ok(site) = IntegrationName::parse(site) else { return work.await };
        let before = failures_of(&self.state(), &site);
        let report = match self.steps.services.blocking_pause(site.as_str()) {
            Some(pause) => Err(StepFailure::Waiting {
                message: format!("{site} has asked for a pause (Retry-After)"),
                delay_ms: (pause.as_millis() as u64).max(BUSY_MS),
            }),
            None => work.await,
        };
        let is_as2 = is_as2_partner(&self.state(), site.as_str());
        let may_pass = match &report {
            Err(StepFailure::Failed { retryable, .. }) => *retryable,
            Err(StepFailure::Waiting { .. }) if !is_as2 => false,
            _ => return report,
        };
        let (has_retry_time, is_from_line) = {
            let state = self.state();
            let availability = SiteAvailability::of(&state, &site, now_ms());
            (availability.has_retry_time(), availability.has_released(self.event_in(&state), self.index))
        };
        let is_held_back = self.steps.services.is_held_back(&site);
        // A broken transfer does not tell whether the file or the site is the cause. A new login does.
        if has_retry_time && !is_as2 && !self.has_failed_since(&site, before) && (may_pass || is_held_back) {
            Box::pin(self.steps.services.check_site(site.as_str())).await;
        }
        match report {
            _ if has_retry_time && self.has_failed_since(&site, before) => Err(self.wait_for_outage(site).await),
            // Later events must not overtake one that only lacks a connection.
            Err(StepFailure::Waiting { message, .. }) if is_from_line && !is_held_back => {
                self.change(RunChange::AtSite { site, change: SiteChange::Wait }).await?;
                Err(StepFailure::Waiting { message, delay_ms: BUSY_MS })
            }
            Err(StepFailure::Failed { message, retryable: true }) => {
                Err(match self.steps.services.asked_pause(site.as_str()) {
                    Some(delay) => StepFailure::Postponed { message, delay },
                    None => StepFailure::retryable(message),
                })
            }
            report => report,
        }
    }

    /// A test on a copy does not contact a site that is paused or in maintenance.
    pub(super) fn test_of_closed_site(&self, site: &str) -> Option<Tested> {
        let state = self.state();
        let name = IntegrationName::parse(site).ok()?;
        let availability = SiteAvailability::of(&state, &name, now_ms());
        let condition = availability.condition().filter(|_| availability.is_closed())?;
        let remark = format!("The site {site} is {condition}. A real run would wait.");
        Some(Tested {
            remark: Some(remark),
            ..Tested::new(TestedStepOutcome::NotRun, format!("{site} was not contacted"))
        })
    }

    fn event_in<'s>(&'s self, state: &'s State) -> &'s EventRecord {
        state.queue.events().get(&self.work.event.id).unwrap_or(&*self.work.event)
    }

    fn has_failed_since(&self, site: &IntegrationName, before: Option<(u64, u64)>) -> bool {
        failures_of(&self.state(), site).is_some_and(|now| Some(now) != before)
    }

    async fn wait_for_outage(&self, site: IntegrationName) -> StepFailure {
        let reason = {
            let state = self.state();
            SiteAvailability::of(&state, &site, now_ms()).reason_to_wait(self.event_in(&state), self.index, now_ms())
        };
        self.join_line(site, reason).await
    }

    async fn join_line(&self, site: IntegrationName, message: String) -> StepFailure {
        let joined = self.change(RunChange::AtSite { site, change: SiteChange::Wait }).await;
        joined.err().unwrap_or(StepFailure::Waiting { message, delay_ms: WAIT_MS })
    }
}

//! The failed work at each site. A site can accept every login and refuse every file, so its connections alone do not give its state.
//!
//! The source is the queue, as for *Needs attention* and a file's destinations, so a failure ends in all three places together.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_model::{
    Destination, EventId, EventRecord, State, StepResult, Transfer, TransferId, TransferState, holds, transfers,
};
use flotilla_routes::StepChange;

use super::steps;

/// The maximum number of events examined, as for the causes.
const EVENTS_MAX: usize = 100_000;

/// The events at each site and AS2 partner that have failed, have an unknown outcome, or wait for a retry.
pub(super) struct SiteFailures<'a> {
    state: &'a State,
    events: BTreeMap<String, Vec<&'a EventRecord>>,
}

impl<'a> SiteFailures<'a> {
    /// Reads many events, so call it on a blocking thread.
    pub(super) fn of(state: &'a State) -> Self {
        let queue = &state.queue;
        let stopped = queue.dead_events(EventId(0)).chain(queue.events_with_unknown_outcome(EventId(0)));
        let running = queue.leased_events().chain(queue.waiting_events()).take(EVENTS_MAX);
        let retried = running.filter_map(|id| queue.events().get(&id)).filter(|event| has_failed_at_step(state, event));
        let mut events = BTreeMap::<_, Vec<_>>::new();
        for event in stopped.chain(retried).take(EVENTS_MAX) {
            if let Some(site) = site_of(state, event) {
                events.entry(site).or_default().push(event);
            }
        }
        Self { state, events }
    }

    pub(super) fn contains(&self, site: &str) -> bool {
        self.events.contains_key(site)
    }

    /// The number of files, and the reason of the newest event.
    pub(super) fn in_words(&self, site: &str) -> Option<String> {
        let events = self.events.get(site)?;
        let subject = match (affected_files(self.state, events), events.len()) {
            (0, 1) => "1 run has".to_owned(),
            (0, runs) => format!("{runs} runs have"),
            (1, _) => "1 file has".to_owned(),
            (files, _) => format!("{files} files have"),
        };
        let newest = events.iter().max_by_key(|event| event.id)?;
        let reason = transfers::reason_of(self.state, newest);
        // The other events may have other reasons.
        let lead = if events.len() > 1 { "; the latest" } else { "" };
        let reason = reason.map(|text| format!("{lead}: {}", flotilla_routes::plain_reason(&text))).unwrap_or_default();
        Some(format!("{subject} a problem{reason}"))
    }
}

/// The site's availability already counts the events in its line, so they are left out.
fn has_failed_at_step(state: &State, event: &EventRecord) -> bool {
    if state.runs.run_failure(event.id).is_some() {
        return true;
    }
    if event.failures == 0 || event.awaited_site().is_some() {
        return false;
    }
    let row = event.file().and_then(|file| state.transfer(file.transfer));
    let reports = row.map_or(event.steps(), |row| row.steps.as_slice());
    let latest = reports.iter().rfind(|report| matches!(report.result, StepResult::Failed { .. }));
    latest.is_none_or(|report| report.step == event.next_step)
}

/// A step with several destinations has none of its own, because each delivery is a separate event.
fn site_of(state: &State, event: &EventRecord) -> Option<String> {
    let destination = if let Some(origin) = event.delivery() {
        origin.destination.clone()
    } else {
        let index = state.runs.run_failure(event.id).map_or(event.next_step, |failure| failure.progress.step);
        let step = event.route.steps.get(index as usize).filter(|step| !step.has_several_destinations())?;
        let step = steps::describe(step);
        match step.as_change() {
            StepChange::Send(send) => Destination::site(&send.site),
            StepChange::Fetch(fetch) => Destination::site(&fetch.site),
            _ => return None,
        }
    };
    if destination.is_account { None } else { Some(destination.for_partner(state, &event.account).name) }
}

/// The number of files that the problems of these events concern. A run can have many files, and a file many deliveries.
pub(super) fn affected_files(state: &State, events: &[&EventRecord]) -> u64 {
    let mut files = BTreeSet::<TransferId>::new();
    for event in events {
        // A file is processed even if its delivery to a side destination has failed.
        let is_affected = |row: &Transfer| {
            !row.is_run() && (event.delivery().is_some() || row.standing().state != TransferState::Processed)
        };
        let all = holds::transfers_held_by(state, event).into_iter();
        files.extend(all.filter(|id| state.transfer(*id).is_none_or(is_affected)));
    }
    files.len() as u64
}

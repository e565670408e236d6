//! The files at a site that a former cluster may have fetched too.
//!
//! A file's time tells. Without a usable time, each file is in doubt until its schedule has completed a run since the recovery.

use std::collections::BTreeSet;

use super::lost_period::{LostPeriod, lost_period};
use super::notes::{read_note, write_note};
use crate::formats::Feature;
use crate::parameter_names::RESUMED_FETCHES;
use crate::routes::{ActionKind, Step};
use crate::state::State;
use crate::{EventKind, EventRecord};

/// A time further in the future shows that the site's clock or time zone is wrong.
const CLOCK_TOLERANCE_MS: u64 = 60_000;

pub(crate) fn may_fetch_again(state: &State, event: &EventRecord, modified_ms: Option<u64>) -> bool {
    let Some(period) = period_for(state, event) else { return false };
    let now_ms = state.clock_ms();
    match modified_ms.filter(|at_ms| *at_ms <= now_ms.saturating_add(CLOCK_TOLERANCE_MS)) {
        Some(modified_ms) => period.may_have_fetched(modified_ms, now_ms),
        None => period.is_recent(now_ms) && !resumed_fetches(state).contains(&schedule_of(event)),
    }
}

/// A run from before the recovery does not count, because its listing may be old.
pub(crate) fn note_completed_fetch(state: &mut State, event: &EventRecord) {
    if period_for(state, event).is_some_and(|period| period.is_recent(state.clock_ms()) && !period.had_event(event.id))
    {
        let mut resumed = resumed_fetches(state);
        if resumed.insert(schedule_of(event)) {
            write_note(state, RESUMED_FETCHES, &resumed);
        }
    }
}

/// A step that removes its files would not find one again.
fn period_for(state: &State, event: &EventRecord) -> Option<LostPeriod> {
    let may_repeat = event.route.steps.iter().any(leaves_fetched_files) && state.formats().has(Feature::SafeRecovery);
    if may_repeat { lost_period(state) } else { None }
}

fn leaves_fetched_files(step: &Step) -> bool {
    let Step::Action { kind: ActionKind::Fetch, settings } = step else { return false };
    let settings: serde_json::Value = serde_json::from_str(settings).unwrap_or_default();
    settings["deletes"] != true && settings["move_to"].is_null()
}

fn resumed_fetches(state: &State) -> BTreeSet<String> {
    read_note(state, RESUMED_FETCHES).unwrap_or_default()
}

fn schedule_of(event: &EventRecord) -> String {
    match &event.kind {
        EventKind::Scheduled { kind, .. } => format!("{}/{kind}", event.account),
        _ => event.account.to_string(),
    }
}

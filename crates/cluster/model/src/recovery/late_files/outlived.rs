//! Late files that come back after their guard's period. The new site may have delivered a twin, and forgotten it.

use std::collections::BTreeSet;

use jiff::Span;
use jiff::civil::date;

use super::new_site::first_own_transfer;
use super::old_site::OldSiteState;
use crate::ids::TransferId;
use crate::queue::EventRecord;
use crate::recovery::lost_period::USUAL_MEMORY_MS;
use crate::routes::{ActionKind, Step};
use crate::state::State;

/// The period of a guard that looks for duplicates. An unreadable one counts as over.
fn period_ms(step: &Step) -> Option<u64> {
    let Step::Action { kind: ActionKind::Guard, settings } = step else { return None };
    let settings: serde_json::Value = serde_json::from_str(settings).unwrap_or_default();
    if settings["same"].is_null() && settings["id"].is_null() {
        return None;
    }
    if settings["within"].is_null() {
        return Some(USUAL_MEMORY_MS);
    }
    let span = settings["within"].as_str().and_then(|text| text.parse::<Span>().ok());
    // February makes a month as short as it can be.
    let duration = span.and_then(|span| span.to_duration(date(2001, 2, 1)).ok());
    Some(duration.and_then(|duration| duration.as_millis().try_into().ok()).unwrap_or(0))
}

/// The undelivered late files, whether or not they have reached their guard.
pub(super) fn outlived_files(old: &OldSiteState, new: &State) -> BTreeSet<TransferId> {
    if new.header.last_transfer < first_own_transfer(old).0 {
        return BTreeSet::new();
    }
    let is_open = |file: &TransferId| old.state.is_owed(*file) || !old.runs.get(*file).is_empty();
    let judged = old.state.guards.outlived_by(old.promotion.left_ms, new.clock_ms()).filter(is_open);

    let passed_ms = new.clock_ms().saturating_sub(old.promotion.promoted_ms);
    let awaits_outlived_guard = |run: &&EventRecord| {
        run.route.steps.iter().skip(run.next_step as usize).filter_map(period_ms).any(|period| period <= passed_ms)
    };
    let runs = old.state.queue.events().values().filter(awaits_outlived_guard);
    let unjudged = runs.filter_map(|run| Some(run.file()?.transfer)).filter(|file| old.is_late(*file));
    judged.chain(unjudged).collect()
}

//! `flotilla queue retry`, `cancel`, `discard`, `resolve`, `release` and `reject`, for events selected by id or by filter.
//!
//! Only the events that were counted and confirmed are changed: the ids are collected first, so an event that matches later is left alone.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use flotilla_api::{CHANGED_EVENTS_MAX, EventView, EventsChanged, RefusedEvent, Resolution, StepChange};
use flotilla_client::{Client, ClientError};
use indicatif::{ProgressBar, ProgressStyle};
use serde::Serialize;

use super::{call, reasons, select};
use crate::commands::queue::arguments::{HoldArguments, SelectionArguments};
use crate::exit::{CHECK_FAILED, coded, in_full};
use crate::output::{Format, answer, remark};
use crate::standard_input::confirm;

/// The number of refusals shown as text; `--json` prints all of them.
const REFUSED_SHOWN: usize = 20;
/// Up to this many events are read individually to check whether a warning is needed.
const EXAMINED_MAX: usize = 100;

pub(super) enum Operation {
    Retry { steps: Option<Vec<StepChange>> },
    RetryWithCurrentRoute,
    Cancel,
    Discard,
    Resolve(Resolution),
    Decide { is_release: bool, comment: String },
}

/// The combined outcome for all selected events.
#[derive(Debug, Default, Serialize)]
struct Changes {
    /// The number of selected events.
    selected: u64,
    changed: u64,
    refused: Vec<RefusedEvent>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    quarantined: Vec<flotilla_api::QuarantineView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    log_index: Option<u64>,
    is_dry_run: bool,
}

impl Operation {
    async fn request(&self, client: &Client, ids: &[u64]) -> Result<EventsChanged, ClientError> {
        match self {
            Self::Retry { steps } => client.retry_events(ids, steps.clone()).await,
            Self::RetryWithCurrentRoute => client.retry_with_current_route(ids).await,
            Self::Cancel => client.cancel_events(ids).await,
            Self::Discard => client.discard_events(ids).await,
            Self::Resolve(answer) => client.resolve_events(ids, *answer).await,
            Self::Decide { is_release, comment } => client.decide_events(ids, *is_release, comment).await,
        }
    }

    /// The default state filter: retry and discard apply to failed events unless a state is given.
    fn usual_state(&self) -> Option<String> {
        match self {
            Self::Retry { .. } | Self::RetryWithCurrentRoute | Self::Discard => Some("dead".to_owned()),
            Self::Resolve(_) => Some("outcome-unknown".to_owned()),
            Self::Decide { .. } => Some("held".to_owned()),
            Self::Cancel => None,
        }
    }

    fn in_words(&self) -> &'static str {
        match self {
            Self::Retry { .. } => "retried",
            Self::Decide { is_release: true, .. } => "released",
            Self::Decide { is_release: false, .. } => "rejected",
            Self::Cancel => "cancelled",
            Self::Discard => "discarded",
            Self::RetryWithCurrentRoute => "retried with the current route",
            Self::Resolve(Resolution::Happened) => "confirmed as arrived",
            Self::Resolve(Resolution::DoItAgain) => "sent again",
        }
    }
}

pub(super) async fn decide(arguments: HoldArguments, is_release: bool, format: Format) -> Result<()> {
    let operation = Operation::Decide { is_release, comment: arguments.comment.unwrap_or_default() };
    run(&crate::connection::connect(&arguments.connection)?, operation, &arguments.selection, format).await
}

pub(super) async fn run(
    client: &Client,
    operation: Operation,
    selection: &SelectionArguments,
    format: Format,
) -> Result<()> {
    if !selection.all {
        warn_of_sent_files(client, &operation, &selection.ids).await;
        return change(client, &operation, &selection.ids, format).await;
    }
    let mut query = select::query(&selection.filter);
    query.state = query.state.or_else(|| operation.usual_state());
    let progress = spinner();
    let say = |count| progress.set_message(format!("{count} events found"));
    let found = select::ids(client, query, selection.limit.unwrap_or(usize::MAX), say).await;
    progress.finish_and_clear();
    let mut ids = found?;
    if matches!(operation, Operation::Decide { is_release: true, .. }) {
        ids = reasons::review(client, ids, selection.filter.reason.as_deref()).await?;
    }
    warn_of_sent_files(client, &operation, &ids).await;
    if selection.dry_run {
        let changes = Changes { selected: ids.len() as u64, is_dry_run: true, ..Changes::default() };
        let text = |_: &Changes| format!("{} events would be {}", ids.len(), operation.in_words());
        return answer(format, &changes, text);
    }
    if !ids.is_empty() && !selection.yes {
        confirm(&format!("{} events would be {}. Continue?", ids.len(), operation.in_words()))?;
    }
    change(client, &operation, &ids, format).await
}

/// A schedule selects its files again in each run, including those that a discarded run has sent but not moved away.
async fn warn_of_sent_files(client: &Client, operation: &Operation, ids: &[u64]) {
    const ADVICE: &str = "move the sent files out of the schedule's folder, or its next run sends them again";
    if !matches!(operation, Operation::Discard | Operation::Cancel) {
        return;
    }
    if ids.len() > EXAMINED_MAX {
        return remark(&format!("warning: if any of these events is a run of a schedule that sends files, {ADVICE}"));
    }
    for id in ids {
        // If an event cannot be read, the change request reports that.
        match client.event(*id).await.ok().filter(may_have_sent).map(|event| event.started_by) {
            Some(Some(run)) => remark(&format!(
                "warning: event {id} is one destination of the scheduled run {run}, which ends without its later steps. The other \
                 destinations may have the files: {ADVICE}"
            )),
            Some(None) => remark(&format!("warning: event {id} may have sent files: {ADVICE}")),
            None => {}
        }
    }
}

fn may_have_sent(event: &EventView) -> bool {
    let is_send = |step| serde_json::to_value(step).is_ok_and(|step| step["type"] == "send");
    let is_scheduled = event.kind.starts_with("file.scheduled.")
        || (event.destination.is_some()
            && event.steps.first().is_some_and(|step| step.as_change().kind() == "schedule"));
    is_scheduled && event.steps.iter().take(event.next_step as usize + 1).any(is_send)
}

/// Changes events in as many requests as needed and prints the results. Fails if any event was refused or the command stopped early.
async fn change(client: &Client, operation: &Operation, ids: &[u64], format: Format) -> Result<()> {
    let mut changes = Changes { selected: ids.len() as u64, ..Changes::default() };
    let progress = bar(ids.len());
    let done = in_parts(client, operation, ids, &mut changes, &progress).await;
    progress.finish_and_clear();
    let done = match changes.log_index {
        None => Ok(done.context("no change was confirmed")?),
        Some(_) => done,
    };
    answer(format, &changes, |changes| text(changes, operation))?;
    ended(&changes, done)
}

async fn in_parts(
    client: &Client,
    operation: &Operation,
    ids: &[u64],
    changes: &mut Changes,
    progress: &ProgressBar,
) -> Result<()> {
    for part in ids.chunks(CHANGED_EVENTS_MAX) {
        let changed = call(operation.request(client, part).await)?;
        changes.changed += changed.changed;
        changes.refused.extend(changed.refused);
        changes.quarantined.extend(changed.quarantined);
        changes.log_index = Some(changed.log_index);
        progress.inc(part.len() as u64);
    }
    Ok(())
}

/// Once anything has changed, the exit code must not suggest that nothing changed.
fn ended(changes: &Changes, done: Result<()>) -> Result<()> {
    let Changes { selected, changed, refused, .. } = changes;
    if let Err(error) = done {
        return Err(coded(CHECK_FAILED, format!("stopped after {changed} of {selected} events: {}", in_full(&error))));
    }
    ensure!(refused.is_empty(), "{} of {selected} were refused", refused.len());
    Ok(())
}

fn text(changes: &Changes, operation: &Operation) -> String {
    let mut lines = Vec::new();
    match changes.changed {
        0 if !changes.refused.is_empty() => {}
        1 => lines.push(format!("1 event {}", operation.in_words())),
        count => lines.push(format!("{count} events {}", operation.in_words())),
    }
    lines.extend(changes.quarantined.iter().map(|file| {
        let flotilla_api::QuarantineView { account, path, id, .. } = file;
        format!("{account}/{path} was not scanned and is now in the quarantine: 'flotilla quarantine release {id}' returns it")
    }));
    lines.extend(changes.refused.iter().take(REFUSED_SHOWN).map(|one| format!("refused: {}", one.detail)));
    let more = changes.refused.len().saturating_sub(REFUSED_SHOWN);
    if more > 0 {
        lines.push(format!("and {more} more"));
    }
    lines.join("\n")
}

/// Visible only on a terminal; `indicatif` draws nothing elsewhere.
fn spinner() -> ProgressBar {
    let bar = ProgressBar::new_spinner();
    bar.enable_steady_tick(Duration::from_millis(100));
    bar
}

fn bar(count: usize) -> ProgressBar {
    // A single request needs no progress bar.
    if count <= CHANGED_EVENTS_MAX {
        return ProgressBar::hidden();
    }
    let bar = ProgressBar::new(count as u64);
    if let Ok(style) = ProgressStyle::with_template("{wide_bar} {pos} of {len} events ({eta} left)") {
        bar.set_style(style);
    }
    bar
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exit::{UNAVAILABLE, code_of};

    #[test]
    fn a_scheduled_run_that_reached_a_send_step_may_have_sent_files() {
        let event = |kind: &str, next_step: u32| {
            let steps = serde_json::json!([{"type": "schedule", "every": "1m"}, {"type": "send", "site": "bank"}, {"type": "delete"}]);
            let event = serde_json::json!({
                "id": 6, "kind": kind, "account": "bob", "lane": "bob", "priority": 4, "origin": 1, "size_bytes": 0,
                "attempt": 1, "failures": 1, "lost_leases": 0, "state": "dead", "next_step": next_step, "steps": steps,
                "created_at": "2026-01-01T00:00:00Z", "state_at": "2026-01-01T00:00:00Z",
            });
            serde_json::from_value::<EventView>(event).unwrap()
        };
        assert!(may_have_sent(&event("file.scheduled.pay", 1)) && may_have_sent(&event("file.scheduled.pay", 2)));
        assert!(!may_have_sent(&event("file.scheduled.pay", 0)) && !may_have_sent(&event("file.received", 2)));
    }

    #[test]
    fn a_partial_bulk_change_does_not_report_that_nothing_changed() {
        let changes = Changes { selected: 3000, changed: 2048, ..Changes::default() };
        assert!(ended(&changes, Ok(())).is_ok());
        let error = ended(&changes, Err(coded(UNAVAILABLE, "no majority"))).unwrap_err();
        assert_eq!(code_of(&error), CHECK_FAILED);
        assert_eq!(error.to_string(), "stopped after 2048 of 3000 events: no majority");
    }
}

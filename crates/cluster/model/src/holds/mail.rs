//! The mail about a new hold. The route's own `notify` steps send it, in an event of their own, because the held run stands still.

use serde::{Deserialize, Serialize};

use crate::failure_text::FailureText;
use crate::ids::EventId;
use crate::queue::{self, EventKind, EventRecord, MailKind};
use crate::routes::{ActionKind, Route, Step};
use crate::state::State;

const MAIL: MailKind = MailKind { kind: "file.held", lane: "held-files", is_alarm: true };

/// The data of the mail's event.
#[derive(Serialize, Deserialize)]
struct AnnouncedHold {
    event: EventId,
    attempt: u32,
}

fn is_mail_about_holds(step: &Step) -> bool {
    let Step::Action { kind: ActionKind::Notify, settings } = step else { return false };
    let settings: serde_json::Value = serde_json::from_str(settings).unwrap_or_default();
    matches!(settings["on"].as_str(), Some("hold" | "both"))
}

/// Queues the mail, if the event's route asks for one, or if a hold at the step `held_at` keeps back the mail about a failure.
pub(crate) fn queue_hold_mail(state: &mut State, event: &EventRecord, held_at: u32) -> Result<(), FailureText> {
    // The event for one of several destinations has no failure steps of its own.
    let run = state.queue.events().get(&event.run_id()).unwrap_or(event);
    let has_failed = state.runs.run_failure(event.id).is_some() && crate::legacy::has_gate(state);
    let is_due = |(index, step): &(u32, &Step)| {
        is_mail_about_holds(step) || (has_failed && *index > held_at && step.kind() == "notify")
    };
    let steps: Vec<Step> = (0..).zip(&run.route.steps).filter(is_due).map(|(_, step)| step.clone()).collect();
    if steps.is_empty() {
        return Ok(());
    }
    let data = AnnouncedHold { event: event.id, attempt: event.attempt };
    let data = serde_json::to_string(&data).map_err(FailureText::of)?;
    let (route, now_ms) = (Route { steps, ..Route::default() }, state.header.clock_ms);
    queue::queue_mail(state, MAIL, &event.account, now_ms, data, route, event.origin).map(drop)
}

/// The event and the attempt of the hold that this event sends mail about. `None` for any other event.
pub fn announced_hold(mail: &EventRecord) -> Option<(EventId, u32)> {
    if !matches!(&mail.kind, EventKind::Scheduled { kind, .. } if kind.as_str() == MAIL.kind) {
        return None;
    }
    let AnnouncedHold { event, attempt } = serde_json::from_slice(&mail.data()?.read().ok()?).ok()?;
    Some((event, attempt))
}

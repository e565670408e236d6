//! Releases or rejects a held run, and records the decision in the transfers of its files.

use serde::{Deserialize, Serialize};

use super::hold::{Hold, HoldDecision};
use super::holding::one_line;
use crate::audit::{Author, SYSTEM};
use crate::ids::EventId;
use crate::outcome::Rejection;
use crate::queue::{self, EventEnd, EventRecord, EventState};
use crate::runs::FileFault;
use crate::state::State;
use crate::{WrongEventState, approvals, expectations, transfers};

/// A person's decision about the events of one command.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DecisionRequest {
    /// For each event, in the same order, the [attempt](Hold::attempt) of the hold that the person has seen. A decision that arrives
    /// late therefore cannot answer a later hold of the same run.
    pub attempts: Vec<u32>,
    pub comment: String,
}

impl DecisionRequest {
    /// Whether the decision would change at least one of its events now.
    pub(crate) fn answers_any(&self, state: &State, events: &[EventId]) -> bool {
        let is_held = |id: &EventId| {
            state.queue.events().get(id).is_some_and(|event| matches!(event.state, EventState::Held { .. }))
        };
        let answers = |(id, attempt): (&EventId, &u32)| {
            is_held(id) && state.runs.hold(*id).is_some_and(|hold| hold.attempt == *attempt)
        };
        events.iter().zip(&self.attempts).any(answers)
    }
}

/// Decides about the event at `position` in its command. A rejected run ends without its failure steps: they would leave a failed event,
/// which an operator could retry alone.
pub(crate) fn decide(
    state: &mut State,
    event: &EventRecord,
    (request, position): (&DecisionRequest, usize),
    is_release: bool,
    by: Option<Author<'_>>,
) -> Result<(), Rejection> {
    let refusal = |state: &str| Rejection::from(WrongEventState { event: event.id, state: state.to_owned() });
    let (EventState::Held { .. }, Some(hold)) = (&event.state, state.runs.hold(event.id)) else {
        return Err(refusal(event.state.name()));
    };
    if request.attempts.get(position) != Some(&hold.attempt) {
        return Err(refusal(EventState::HELD_AGAIN));
    }
    let decision = HoldDecision {
        is_release,
        by: by.map_or(SYSTEM.0, |(origin, _)| origin.who.as_str()).to_owned(),
        approved_by: by.and_then(|(_, credential)| approvals::approvers_in(credential)).map(str::to_owned),
        comment: one_line(&request.comment, Hold::COMMENT_BYTES_MAX),
        at_ms: state.header.clock_ms,
    };
    let failure = match decision.comment.as_str() {
        "" => format!("rejected by {}; it was held because: {}", decision.by, hold.reason),
        comment => format!("rejected by {} ({comment}); it was held because: {}", decision.by, hold.reason),
    };
    let decided = Hold { decision: Some(decision), ..hold.clone() };
    state.runs.set_hold(event.id, None);
    transfers::spread_decision(state, event, &decided);
    if is_release {
        queue::revive_event(state, event, decided.continues_at, None);
        return Ok(());
    }
    // Reporting a delivered payment as failed would make its sender pay again.
    let added = state.runs.run_notes(event.id).and_then(|notes| notes.additions.get());
    if added.is_some_and(|added| added.repeats_processed) {
        queue::finish_event(state, event.id, EventEnd::Cancelled, None);
        return Ok(());
    }
    queue::finish_event(state, event.id, EventEnd::Discarded, Some(&failure));
    if let Some(file) = event.file() {
        transfers::keep_fault(state, file.transfer, Some(FileFault::Refused));
        // The sender still owes a good file.
        expectations::withdraw_arrival(state, file.transfer);
    }
    Ok(())
}

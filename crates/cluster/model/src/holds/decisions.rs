//! Releases or rejects a held run, and records the decision in the transfers of its files.

use super::hold::{Hold, HoldDecision};
use super::holding::one_line;
use crate::audit::SYSTEM;
use crate::author::{Author, approvers_in};
use crate::gate::{self, Bar};
use crate::ids::{EventId, TransferId};
use crate::outcome::Rejection;
use crate::queue::{DecisionRequest, EventEnd, EventRecord, EventState};
use crate::routes::{Step, passing_steps};
use crate::runs::FileFault;
use crate::state::State;
use crate::{WrongEventState, approvals, expectations, transfers};

const DOUBT: &str = "; it may already have been delivered without a record";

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

    /// Whether a release would be refused, because it does not name the deliveries that it would repeat.
    pub(crate) fn lacks_consent(&self, state: &State, event: &EventRecord) -> bool {
        let count = gate::earlier_copies(state, event).count;
        count > 0 && (self.attempts.len() > 1 || self.copies != count)
    }
}

fn refusal(event: &EventRecord, state: &str) -> Rejection {
    WrongEventState { event: event.id, state: state.to_owned() }.into()
}

/// Checks that the request answers the present hold of the event at `position` in its command. Returns the decision as a rejection.
fn decision_about(
    state: &State,
    event: &EventRecord,
    request: &DecisionRequest,
    position: usize,
    by: Option<Author<'_>>,
) -> Result<HoldDecision, Rejection> {
    let (EventState::Held { .. }, Some(hold)) = (&event.state, state.runs.hold(event.id)) else {
        return Err(refusal(event, event.state.name()));
    };
    if request.attempts.get(position) != Some(&hold.attempt) {
        return Err(refusal(event, EventState::HELD_AGAIN));
    }
    Ok(HoldDecision {
        is_release: false,
        by: by.map_or(SYSTEM.0, |(origin, _)| origin.who.as_str()).to_owned(),
        approved_by: by.and_then(|(_, credential)| approvers_in(credential)).map(str::to_owned),
        comment: one_line(&request.comment, Hold::COMMENT_BYTES_MAX),
        at_ms: state.header.clock_ms,
    })
}

/// The unfinished deliveries of a run. Before the gate, each had a decision of its own.
fn deliveries_of_run(state: &State, run: EventId) -> Vec<EventRecord> {
    let run = state.queue.events().get(&run).filter(|_| crate::legacy::has_gate(state));
    let ids = run.map(|run| state.runs.awaited_deliveries(run)).unwrap_or_default();
    ids.iter().filter_map(|id| state.queue.events().get(id)).cloned().collect()
}

/// Ends the event's hold, and returns it.
fn record(state: &mut State, event: &EventRecord, decision: &HoldDecision) -> Option<Hold> {
    let decided = Hold { decision: Some(decision.clone()), ..state.runs.hold(event.id)?.clone() };
    if !decision.is_release {
        crate::links::cancel_unchecked(state, event);
    }
    state.runs.set_hold(event.id, None);
    transfers::spread_decision(state, event, &decided);
    Some(decided)
}

/// Ends a hold whose step will not run. Unlike a person's release, this overrules no objection.
pub(crate) fn lift(state: &mut State, event: &EventRecord, comment: &str) {
    let decision = HoldDecision {
        is_release: true,
        by: SYSTEM.0.to_owned(),
        approved_by: None,
        comment: comment.to_owned(),
        at_ms: state.header.clock_ms,
    };
    record(state, event, &decision);
    gate::note_lifted_hold(state, event);
}

/// Releases the event, and the other held deliveries of its run that the decision covers.
pub(crate) fn release(
    state: &mut State,
    event: &EventRecord,
    request: &DecisionRequest,
    position: usize,
    by: Option<Author<'_>>,
) -> Result<(), Rejection> {
    let rejection = decision_about(state, event, request, position, by)?;
    if request.lacks_consent(state, event) {
        let words = if request.copies == 0 {
            "held, and its release would repeat or replace a delivery: read its hold, and release it alone"
        } else {
            "held, and the deliveries of its earlier file have changed since you read its hold: read it again"
        };
        return Err(refusal(event, words));
    }
    // An approval covers only the holds that its requester could see.
    let requested_ms = by.and_then(|(_, credential)| approvals::requested_ms_of(state, credential));
    let seen_ms = requested_ms.filter(|_| state.formats().has(crate::Feature::SafeRecovery)).unwrap_or(u64::MAX);
    if gate::is_release_outdated(state, event, seen_ms) {
        return Err(refusal(
            event,
            "held, and since this release was requested, its cut-off has passed or a twin was shared: decide again",
        ));
    }
    if request.withdraws_earlier {
        let twins = gate::earlier_copies(state, event).withdrawable;
        if twins.is_empty() {
            return Err(refusal(event, "held, but has no earlier file that could be withdrawn"));
        }
        twins.into_iter().for_each(|earlier| withdraw(state, earlier, event, &rejection));
    }
    let mut events = deliveries_of_run(state, event.run_id());
    events.retain(|other| {
        let is_held =
            other.id != event.id && matches!(other.state, EventState::Held { since_ms } if since_ms <= seen_ms);
        is_held
            && gate::has_no_further_objection(state, other, event)
            && !gate::is_later_repetition(state, other, event.id)
    });
    let decision = HoldDecision { is_release: true, ..rejection };
    for event in [event].into_iter().chain(&events) {
        if let Some(hold) = record(state, event, &decision) {
            gate::note_release(state, event, &hold);
            crate::runs::revive_event(state, event, hold.continues_at, None);
            gate::note_readable_upload(state, event);
        }
    }
    Ok(())
}

/// Ends the work on an earlier twin of the event's file.
fn withdraw(state: &mut State, earlier: TransferId, event: &EventRecord, decision: &HoldDecision) {
    let Some(by) = super::transfers_held_by(state, event).first().copied() else { return };
    let is_doubted = gate::is_only_doubted(state, earlier);
    let doubt = if is_doubted { DOUBT } else { "" };
    let failure = format!("withdrawn by {} in favour of transfer {by}{doubt}", decision.by);
    let runs = gate::replace_file(state, earlier, by);
    if state.gate.is_unsent(earlier) || (runs.is_empty() && is_doubted) {
        let mark = if is_doubted { transfers::Undelivered::ReplacedInDoubt } else { transfers::Undelivered::Replaced };
        transfers::change_mark(state, earlier, transfers::MarkChange::Set(mark));
    }
    let mut all_runs = runs.clone();
    all_runs.extend(state.transfer(earlier).into_iter().flat_map(|row| row.open_runs()));
    let last_run = runs.iter().max().or(all_runs.last()).and_then(|run| state.queue.events().get(run));
    let last_run = last_run.map(|run| (run.id, run.next_step));
    end_runs(state, &runs, Some(decision), &failure);

    // A file that was not held has no record of the decision. Its failure, now or when its run ends, would invite a resend.
    let open: Vec<_> = all_runs.iter().filter_map(|run| state.queue.events().get(run)).collect();
    let may_fail_later = open.iter().any(|run| !gate::has_delivered_all(state, run));
    let reads_failed = open.is_empty()
        && state.transfer(earlier).is_some_and(|row| row.standing().state.is_failure() && !row.is_rejected());
    if let Some((run, step)) = last_run
        && (reads_failed || may_fail_later)
        && state.formats().has(crate::Feature::SafeRecovery)
    {
        let hold = Hold {
            event: run,
            attempt: Hold::WITHDRAWAL_ATTEMPT,
            step,
            continues_at: step,
            reason: if may_fail_later {
                format!("{failure}; a delivery that had begun is not recalled")
            } else {
                failure
            },
            earlier: None,
            since_ms: decision.at_ms,
            decision: Some(decision.clone()),
        };
        state.transfers.change(earlier, |row| row.note_hold(&hold));
    }
}

/// Ends the runs of an incomplete file, because the transfer `next` has brought more of it.
pub(crate) fn end_continued_runs(state: &mut State, runs: &[EventId], next: TransferId) {
    end_runs(state, runs, None, &format!("an upload has continued as transfer {next}"));
}

fn end_runs(state: &mut State, runs: &[EventId], decision: Option<&HoldDecision>, failure: &str) {
    for &run in runs {
        let mut events = deliveries_of_run(state, run);
        if events.is_empty() {
            events.extend(state.queue.events().get(&run).cloned());
        }
        end_idle(state, &events, decision, failure);
    }
}

/// The gate ends the events that a worker has. Those that may have delivered stay until that is known.
fn end_idle(state: &mut State, events: &[EventRecord], decision: Option<&HoldDecision>, failure: &str) {
    for event in events {
        let is_idle = match event.state {
            EventState::Held { .. } => true,
            EventState::Ready { .. } | EventState::Waiting { .. } | EventState::Dead { .. } => {
                // A paid file must not read as withdrawn.
                let is_paid = decision.is_some() && gate::has_delivered_all(state, event);
                !is_paid && !state.runs.is_delivery_in_doubt(event)
            }
            EventState::Leased(_) | EventState::Blocked { .. } | EventState::OutcomeUnknown { .. } => false,
        };
        if is_idle {
            // Another delivery of a schedule may be held for files about which nobody has decided.
            let is_meant = super::transfers_held_by(state, event).iter().all(|file| state.gate.is_refused(*file));
            if let Some(decision) =
                decision.filter(|_| is_meant || transfers::transfers_of_run(state, event).len() == 1)
            {
                record(state, event, decision);
            }
            gate::note_rejection(state, event, None);
            gate::end_barred_run(state, event, failure);
        }
    }
}

/// Whether a rejection would only cancel a resend, or the second run of a processed file.
fn is_only_repetition(state: &State, event: &EventRecord) -> bool {
    event.is_resend() || (repeats_delivered_file(state, event) && !has_shared_before_check(state, event))
}

fn repeats_delivered_file(state: &State, event: &EventRecord) -> bool {
    let repeats_processed = state.runs.run_notes(event.id).is_some_and(|notes| notes.repeats_processed);
    // A processed file whose route only checks it may still wait for its schedule.
    repeats_processed && (passing_steps(&event.route.steps).next().is_some() || gate::is_finally_shared(state, event))
}

/// Whether the held run has put a further copy into a shared folder, which only a bar can keep unreadable.
fn has_shared_before_check(state: &State, event: &EventRecord) -> bool {
    let Some((file, hold)) = event.file().zip(state.runs.hold(event.id)) else { return false };
    gate::has_entered_share_in(state, file.transfer, event.id)
        && event.route.steps.iter().skip(hold.step as usize).any(Step::is_check)
}

/// The files that no run may deliver once the held event is rejected.
pub(crate) fn barred_by_rejection(state: &State, event: &EventRecord) -> Vec<TransferId> {
    let mut files = super::transfers_held_by(state, event);
    files.retain(|file| !is_only_repetition(state, event) && !gate::is_spared_by_rejection(state, event, *file));
    files
}

/// Rejects the event's files, and ends the other deliveries of its run. No failure steps run: they would leave a failed event, which an
/// operator could retry alone.
pub(crate) fn reject(
    state: &mut State,
    event: &EventRecord,
    request: &DecisionRequest,
    position: usize,
    by: Option<Author<'_>>,
) -> Result<(), Rejection> {
    let decision = decision_about(state, event, request, position, by)?;
    let repeats_processed = state.runs.run_notes(event.id).is_some_and(|notes| notes.repeats_processed);
    let is_repetition = is_only_repetition(state, event);
    let was_delivered = repeats_delivered_file(state, event)
        && (gate::is_last_run(state, event) || gate::is_finally_shared(state, event));
    let reason = record(state, event, &decision).map(|hold| hold.reason).unwrap_or_default();
    let failure = match decision.comment.as_str() {
        "" => format!("rejected by {}; it was held because: {reason}", decision.by),
        comment => format!("rejected by {} ({comment}); it was held because: {reason}", decision.by),
    };
    let is_partial = super::transfers_held_by(state, event).len() < transfers::transfers_of_run(state, event).len();
    let failure = if is_partial { format!("the run has ended, because a part of it was {failure}") } else { failure };
    gate::note_rejection(state, event, (!is_repetition).then_some(Bar::Rejected));
    let mut others = deliveries_of_run(state, event.run_id());
    others.retain(|other| other.id != event.id);
    end_idle(state, &others, Some(&decision), &failure);
    // Reporting a delivered payment as failed would make its sender pay again.
    let is_unsent = event.file().is_some_and(|file| !is_repetition && state.gate.is_unsent(file.transfer));
    // No schedule takes the file any more, so a mere doubt must not leave it processed.
    let is_doubted = repeats_processed
        && !is_repetition
        && event.file().is_some_and(|file| gate::is_only_doubted(state, file.transfer));
    let failure = if is_doubted { format!("{failure}{DOUBT}") } else { failure };
    let hides_shared_copy =
        !is_repetition && event.file().is_some_and(|file| gate::was_readable_in_share(state, file.transfer));
    if repeats_processed && !is_unsent && !is_doubted && !hides_shared_copy {
        crate::runs::finish_event(state, event.id, EventEnd::Cancelled, None);
        return Ok(());
    }
    crate::runs::finish_event(state, event.id, EventEnd::Discarded, Some(&failure));
    if let Some(file) = event.file().filter(|_| !(was_delivered && hides_shared_copy)) {
        transfers::keep_fault(state, file.transfer, Some(FileFault::Refused));
        // The sender still owes a good file.
        expectations::withdraw_arrival(state, file.transfer);
    }
    Ok(())
}

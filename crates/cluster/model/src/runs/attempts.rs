//! A worker's attempt at a run: the start of a step, and the result.

use super::setbacks::{fail_event, let_event_wait, report_outcome_unknown, return_event};
use super::{await_failed_deliveries, bury_event, drop_results, end_failure_branch, finish_event};
use crate::backlog::Job;
use crate::ids::{EventId, NodeId, SessionId, WorkerId};
use crate::outcome::{Outcome, Rejection};
use crate::queue::{
    Cause, EventEnd, EventRecord, EventState, MAX_REPORTS, Run, WorkEnd, WorkResult, finish_plain_events, keep_reports,
};
use crate::routes::Step;
use crate::state::State;
use crate::step_report::{StepReport, StepResult};
use crate::{backlog, gate, legacy, transfers};

/// The same limit for an event without a transfer, whose row stays in memory while the event waits.
const MAX_OWN_REPORTS: usize = 8;

pub(crate) fn begin_step(
    state: &mut State,
    event: EventId,
    attempt: u32,
    node: NodeId,
    session: SessionId,
    step: u32,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let run = state.queue.check_lease(event, attempt, node, session)?.0.clone();
    state.advance_clock(now_ms);
    crate::reconciliation::note_calls(state, &run, step);
    match gate::admit_call(state, &run, step, now_ms) {
        Ok(permit) => permit.begin(state, &run),
        Err(stopped) => return Ok(stopped),
    }
    // The mark of an earlier step that must not be repeated has to stay.
    if run.route.steps.get(step as usize).is_some_and(Step::is_idempotent) && legacy::has_gate(state) {
        return Ok(Outcome::Done);
    }
    state.queue.set_event_state(event, |row| {
        if let EventState::Leased(lease) = &mut row.state {
            lease.begun_step = Some(step);
        }
    });
    Ok(Outcome::Done)
}

pub(crate) fn complete(
    state: &mut State,
    node: NodeId,
    session: SessionId,
    results: &[WorkResult],
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    state.advance_clock(now_ms);
    let mut stale = Vec::new();
    // Most events only have rows to remove, and finish in id order. Collect them in a run until a result breaks the sequence.
    let mut done: Option<Run> = None;
    for result in results {
        let run = done.take_if(|run| run.end() != result.event);
        finish_plain_events(state, run, node);
        match state.queue.check_lease(result.event, result.attempt, node, session) {
            Ok((event, _))
                if result.end == WorkEnd::Done && event.is_plain() && !state.runs.rows().contains(&event.id) =>
            {
                match &mut done {
                    Some(run) => run.count += 1,
                    None => done = Some(Run::one(result.event)),
                }
            }
            Ok(_) => take_result(state, node, result),
            Err(_) => {
                state.header.totals.results_stale += 1;
                stale.push(result.event);
            }
        }
    }
    finish_plain_events(state, done, node);
    Ok(Outcome::Completed { stale })
}

/// Adds the reports to the transfers of all files that the steps have worked on.
pub(crate) fn record_reports(
    state: &mut State,
    event: &EventRecord,
    worker: (NodeId, WorkerId),
    reports: &[StepReport],
) {
    let own = event.file().map(|file| file.transfer);
    let transfers = transfers::other_transfers(state, event);
    let is_large = (transfers.len() + usize::from(own.is_some())) * (1 + reports.len()) > state.limits.counted_at_once;
    let mut groups = transfers::reports_by_transfers(state, event, transfers, reports);
    if !groups.is_empty() && (is_large || transfers::has_waiting_notes(state)) && legacy::has_limits(state) {
        for (transfers, reports) in groups.drain(..) {
            backlog::queue_job(
                state,
                Job::Report { transfers: transfers.into_iter().rev().collect(), worker, reports },
            );
        }
    }
    let others = groups.iter().flat_map(|(transfers, reports)| transfers.iter().map(move |id| (*id, &reports[..])));
    let mut now: Vec<_> = others.chain(own.map(|id| (id, reports))).collect();
    now.sort_unstable_by_key(|(id, _)| *id);
    now.into_iter().for_each(|(transfer, reports)| transfers::report_to_transfer(state, transfer, worker, reports));
    state.routes.note_scheduled_run(event, |run| keep_reports(&mut run.steps, reports, MAX_REPORTS));
}

pub(crate) fn take_result(state: &mut State, node: NodeId, result: &WorkResult) {
    let Some(event) = state.queue.events().get(&result.event).cloned() else { return };
    let reports = state.runs.with_spare_reports(result.event, &result.steps);
    record_reports(state, &event, (node, result.worker), &reports);
    crate::reconciliation::note_hold_mail(state, &event, &reports);
    drop_results(state, result.event);
    let is_held = state.runs.hold(event.id).is_some();
    crate::reconciliation::note_calls(state, &event, result.reached_step(is_held));
    if result.end == WorkEnd::Done && state.runs.hold(result.event).is_none() {
        if state.runs.run_failure(event.id).is_some() {
            gate::end_calls(state, &event, u32::MAX, &result.end);
        }
        return match end_failure_branch(state, result.event, u32::MAX) {
            Some(_) if await_failed_deliveries(state, result.event) => {}
            Some(reason) => bury_event(state, result.event, &reason),
            None => finish_event(state, result.event, EventEnd::Completed, None),
        };
    }
    let succeeded = |step: &&StepReport| matches!(step.result, StepResult::Succeeded { .. });
    let reached = result.steps.iter().filter(succeeded).map(|step| step.step + 1).max();
    gate::end_calls(state, &event, event.next_step.max(reached.unwrap_or(0)), &result.end);
    state.queue.set_event_state(result.event, |row| {
        row.next_step = row.next_step.max(reached.unwrap_or(0));
        if row.data().is_some() && !reports.is_empty() {
            keep_reports(&mut row.options.get_or_insert_default().steps, &reports, MAX_OWN_REPORTS);
        }
    });
    if crate::holds::await_decision(state, result.event) {
        return;
    }
    match &result.end {
        WorkEnd::Done => {}
        WorkEnd::Failed { reason, retryable } => fail_event(state, result.event, reason, *retryable, Cause::Step),
        WorkEnd::FailedInternally { reason } => fail_event(state, result.event, reason, true, Cause::Internal),
        WorkEnd::Postponed { reason, delay_ms } => {
            fail_event(state, result.event, reason, true, Cause::Postponed { delay_ms: *delay_ms });
        }
        WorkEnd::OutcomeUnknown { step, reason } => report_outcome_unknown(state, result.event, *step, reason),
        WorkEnd::Waiting { reason, delay_ms } => let_event_wait(state, result.event, reason, *delay_ms),
        WorkEnd::Returned => return_event(state, result),
    }
}

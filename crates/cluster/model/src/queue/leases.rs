//! Grants, renews and ends leases on events. Everything is fenced by node, session and attempt.

use super::Queue;
use super::delay::Cause;
use super::ends::{bury_event, fail_event, finish_event, finish_plain_events, let_event_wait, report_outcome_unknown};
use super::event::{EventRecord, EventState, FileSubject, Lease, Run};
use super::index::choose;
use super::journal::EventEnd;
use super::work::{WorkEnd, WorkResult};
use crate::backlog::{self, Job};
use crate::files::{self, Arrival, Entry, FileRecord, NUMBERED_MAX, WayIn, free_number};
use crate::ids::{EventId, NodeId, SessionId, TransferId, WorkerId};
use crate::names::{AccountName, FilePath};
use crate::outcome::{Outcome, Rejection};
use crate::routes::{Routing, Step};
use crate::state::State;
use crate::step_report::{StepReport, StepResult};
use crate::transfers::{self, NameBound, TransferState};
use crate::{NameTaken, NoFile, PublishFile, StaleLease, gate, legacy, parameter_names, partners, runs};

/// The maximum number of leases per claim. This bounds the work of one command and the size of its result.
const MAX_CLAIM: u32 = 1024;
/// The maximum number of step reports in a transfer's row. The oldest are dropped first.
pub(crate) const MAX_REPORTS: usize = crate::Transfer::STEPS_MAX;
/// The same limit for an event without a transfer, whose row stays in memory while the event waits.
const MAX_OWN_REPORTS: usize = 8;

impl Queue {
    /// Returns the event's lease if it is still valid.
    pub(crate) fn check_lease(
        &self,
        event: EventId,
        attempt: u32,
        node: NodeId,
        session: SessionId,
    ) -> Result<(&EventRecord, Lease), Rejection> {
        let stale = Rejection::Queue(StaleLease { event });
        let row = self.events.get(&event).ok_or(stale.clone())?;
        match &row.state {
            EventState::Leased(lease) if lease.attempt == attempt && lease.node == node && lease.session == session => {
                Ok((row, *lease))
            }
            #[cfg(feature = "planted-bugs")]
            EventState::Leased(lease) if crate::PlantedBug::AcceptStaleLease.is_planted() => Ok((row, *lease)),
            _ => Err(stale),
        }
    }
}

pub(crate) fn claim(
    state: &mut State,
    node: NodeId,
    session: SessionId,
    count: u32,
    steal_after_ms: u64,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    state.members.check_session(node, session)?;
    state.advance_clock(now_ms);
    // The node's pool may still be claiming, because it sees this state change slightly later.
    if state.members.is_tm_stopped(node) || !state.members.keeps_contents(node) || state.members.is_handed_over() {
        return Ok(Outcome::Claimed { leases: Vec::new(), more: false });
    }
    let count = count.min(MAX_CLAIM).into();
    let clock_ms = state.header.clock_ms;
    let choice = choose(state, node, count, steal_after_ms);
    let timeout_ms = state.parameters.number(parameter_names::LEASE_TIMEOUT, 300).saturating_mul(1000);
    let expires_ms = clock_ms.saturating_add(timeout_ms);
    state.queue.lease_check_ms =
        if state.queue.index.leased.is_empty() { expires_ms } else { state.queue.lease_check_ms.min(expires_ms) };
    state.queue.note_turns(&choice);
    let mut leases = Vec::new();
    for (key, run) in choice.events {
        state.queue.index.lease(key, run, node);
        let queue = &mut state.queue.index;
        state.queue.events.update_run(run, |event| {
            queue.keep_from_expiring(event);
            event.attempt += 1;
            leases.push((event.id, event.attempt));
            event.state = EventState::Leased(Lease {
                node,
                session,
                attempt: event.attempt,
                granted_ms: clock_ms,
                expires_ms,
                begun_step: None,
            });
        });
    }
    state.header.totals.leases_granted += leases.len() as u64;
    Ok(Outcome::Claimed { leases, more: state.queue.ready_count() > 0 })
}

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

pub(crate) fn renew_leases(
    state: &mut State,
    node: NodeId,
    session: SessionId,
    leases: &[(EventId, u32)],
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    state.members.check_session(node, session)?;
    state.advance_clock(now_ms);
    let timeout_ms = state.parameters.number(parameter_names::LEASE_TIMEOUT, 300).saturating_mul(1000);
    let end = state.header.clock_ms.saturating_add(timeout_ms);
    // This can be earlier than the previous expiry if the lease timeout was shortened.
    state.queue.lease_check_ms = state.queue.lease_check_ms.min(end);
    let mut stale = Vec::new();
    for (event, attempt) in leases {
        if state.queue.check_lease(*event, *attempt, node, session).is_err() {
            stale.push(*event);
            continue;
        }
        state.queue.set_event_state(*event, |row| {
            if let EventState::Leased(lease) = &mut row.state {
                lease.expires_ms = end;
            }
        });
    }
    Ok(Outcome::Completed { stale })
}

pub(crate) fn publish_file(state: &mut State, command: &PublishFile) -> Result<Outcome, Rejection> {
    let PublishFile { event, attempt, node, session, target_account, target_path, now_ms } = command;
    let row = &state.queue.check_lease(*event, *attempt, *node, *session)?.0.clone();
    let file = row.file().ok_or(NoFile { event: *event })?;
    let FileSubject { blob, length, transfer, .. } = *file;
    let is_this = |step: &Step| match step {
        Step::Publish { account, folder, .. } => {
            account == target_account && file.path.inside(folder).is_ok_and(|path| path == *target_path)
        }
        _ => false,
    };
    let (first, steps) = (row.next_step, row.route.steps.iter().skip(row.next_step as usize));
    let step = (first + 1..).zip(steps).find(|(_, step)| is_this(step));
    let next_step = step.map(|(next, _)| next);
    let replaces = matches!(step, Some((_, Step::Publish { replaces: true, .. })))
        && !crate::recovery::has_estimated_number(state, row, transfer, target_path);
    let keeps_both = legacy::has_folders(state) && !replaces;
    // File events can overtake each other. If the existing file arrived later than this one, keep it.
    let mut placed = None;
    let is_to_stay = |there: &FileRecord| there.blob == blob || came_after(state, row, file, there);
    let place = if keeps_both {
        // If the event is already past this step, an earlier attempt has published the file, and the receiver may have removed it.
        step.map(|_| name_to_publish(state, target_account, target_path, transfer)).transpose()?.flatten()
    } else {
        let is_there = state.file(target_account, target_path).is_some_and(is_to_stay);
        (!is_there && !was_published_after(state, row, file, is_this)).then(|| target_path.clone())
    };
    let is_left_out = next_step.is_some_and(|next| !gate::left_out(state, row.id, next - 1).is_empty());
    if let Some(place) = place.filter(|_| !is_left_out) {
        if *target_account == row.account {
            partners::check_same_account(state, target_account, row.created_ms)?;
        }
        state.check_target(target_account, &place, length)?;
        state.advance_clock(*now_ms);
        crate::reconciliation::note_calls(state, row, next_step.unwrap_or(first));
        match next_step.map(|next| gate::admit_publication(state, row, next - 1, *now_ms)) {
            Some(Ok(permit)) => permit.deliver(state, row),
            Some(Err(stopped)) => return Ok(stopped),
            // A repeated proposal must not bring back a file that the receiver has removed.
            None if legacy::has_gate(state) => return Ok(Outcome::Done),
            None => {}
        }
        place_published(state, row, file, command, &place);
        if let Some(next) = next_step {
            let file = FileSubject { path: place.clone(), ..file.clone() };
            let copy = runs::WorkFile { account: target_account.clone(), file };
            crate::reconciliation::note_publication(state, row, next - 1, std::iter::once((0, &copy)));
        }
        placed = Some(place);
    } else {
        crate::reconciliation::note_calls(state, row, next_step.unwrap_or(first));
    }
    // Publishing implies that the earlier steps are done. Record that progress, so that if this attempt ends early, the file is not
    // published again after its receiver has removed it.
    state.queue.events.update(event, |row| {
        row.next_step = next_step.unwrap_or(first);
        if let EventState::Leased(lease) = &mut row.state {
            lease.begun_step = None;
        }
    });
    // Nodes running earlier releases only understand `Done`.
    Ok(placed.filter(|_| keeps_both).map_or(Outcome::Done, |path| Outcome::PublishedAs { path }))
}

fn place_published(state: &mut State, run: &EventRecord, file: &FileSubject, command: &PublishFile, place: &FilePath) {
    let FileSubject { blob, length, sha256, transfer, .. } = *file;
    let sent = state.file(&run.account, &file.path).filter(|sent| sent.blob == blob);
    let client_modified_ms = sent.and_then(|sent| sent.client_modified_ms);
    let arrived_ms = command.now_ms;
    let record = FileRecord {
        blob,
        length,
        sha256,
        arrived_ms,
        transfer,
        client_modified_ms,
        fetched_ms: None,
        properties: None,
    };
    let arrival = Arrival::new(WayIn::Publish, &command.target_account, place, record, arrived_ms);
    let arrival = Arrival { sender: &run.account, run: Some(run), sent_as: &command.target_path, ..arrival };
    files::arrive(state, &arrival, Routing::None);
    transfers::note_name(state, transfer, &command.target_account, place, NameBound::OF_STEPS);
}

/// Finds a name for a published file without replacing a file that the receiver has yet to fetch. Returns `None` if the file is already
/// there.
fn name_to_publish(
    state: &State,
    account: &AccountName,
    wanted: &FilePath,
    transfer: TransferId,
) -> Result<Option<FilePath>, Rejection> {
    for number in 1..=NUMBERED_MAX {
        let path = if number == 1 { wanted.clone() } else { wanted.numbered(number) };
        match crate::files::occupant(state, account, path.as_str()) {
            Some(Entry::File(there)) if there.transfer == transfer => return Ok(None),
            Some(Entry::File(there)) if !runs::is_collected(state, account, there) => {}
            Some(Entry::Folder(_)) if number > 1 => {}
            _ => return Ok(Some(path)),
        }
    }
    // The receiver has not fetched anything for a long time. Only the quota limits the number of such files.
    if !legacy::has_limits(state) {
        return Ok(Some(wanted.numbered(state.header.last_transfer)));
    }
    let number = free_number(NUMBERED_MAX, |number| {
        crate::files::occupant(state, account, wanted.numbered(number).as_str()).is_none()
    });
    number
        .map(|number| Some(wanted.numbered(number)))
        .ok_or_else(|| Rejection::Files(NameTaken { path: wanted.clone() }))
}

/// Whether `other` arrived after both this file and its event. A resubmitted file is meant to replace files that arrived in between.
pub(crate) fn came_after(state: &State, event: &EventRecord, file: &FileSubject, other: &FileRecord) -> bool {
    let is_after_event = match state.transfers.get(&other.transfer) {
        Some(later) => later.event.is_none_or(|later| later > event.run_id()),
        // The row was removed from the full transfer log, so fall back to comparing times.
        None => other.arrived_ms >= event.created_ms,
    };
    other.transfer > file.transfer && !file.transfer.is_imported() && is_after_event
}

/// Whether a later version of the file was published before this one. Its receiver may have removed it since.
fn was_published_after(
    state: &State,
    event: &EventRecord,
    file: &FileSubject,
    is_this: impl Fn(&Step) -> bool,
) -> bool {
    let newest = state.file(&event.account, &file.path).filter(|newest| came_after(state, event, file, newest));
    let Some(later) = newest.and_then(|newest| state.transfers.get(&newest.transfer)) else { return false };
    match later.event.and_then(|later| state.queue.events.get(&later)) {
        Some(later) => later.route.steps.iter().take(later.next_step as usize).any(is_this),
        None => {
            let is_publication = |step: &StepReport| step.kind == "publish";
            later.state == TransferState::Processed && later.steps.iter().any(is_publication)
        }
    }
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
    let Some(event) = state.queue.events.get(&result.event).cloned() else { return };
    let reports = state.runs.with_spare_reports(result.event, &result.steps);
    record_reports(state, &event, (node, result.worker), &reports);
    crate::reconciliation::note_hold_mail(state, &event, &reports);
    runs::drop_results(state, result.event);
    let is_held = state.runs.hold(event.id).is_some();
    crate::reconciliation::note_calls(state, &event, result.reached_step(is_held));
    if result.end == WorkEnd::Done && state.runs.hold(result.event).is_none() {
        if state.runs.run_failure(event.id).is_some() {
            gate::end_calls(state, &event, u32::MAX, &result.end);
        }
        return match runs::end_failure_branch(state, result.event) {
            Some(_) if runs::await_failed_deliveries(state, result.event) => {}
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
        WorkEnd::Returned => super::interruptions::return_event(state, result),
    }
}

/// Adds reports, keeping only the last `limit`.
pub(crate) fn keep_reports(kept: &mut Vec<StepReport>, new: &[StepReport], limit: usize) {
    kept.extend(new.iter().cloned());
    let surplus = kept.len().saturating_sub(limit);
    kept.drain(..surplus);
}

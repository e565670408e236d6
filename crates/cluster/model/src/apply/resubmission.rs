//! Runs the route of a received file again. The archive supplies the file if it is gone, and the history or the archive its transfer.

use crate::ids::{EventId, NodeId, TransferId};
use crate::names::LaneName;
use crate::outcome::{Outcome, Rejection};
use crate::queue::{EventEnd, EventKind, EventRecord, EventStart, EventState, FileSubject, announce_file};
use crate::routes::RouteInput;
use crate::runs::finish_event;
use crate::state::State;
use crate::tracking::TransferChange;
use crate::transfers::{MarkChange, Transfer, TransferNote, TransferState, Undelivered};
use crate::{
    ContentsGone, NoRoute, NoSuchMember, NoSuchTransfer, NotRouted, WrongEventState, gate, history, holds, legacy,
    partners, routes, tracking, transfers,
};

/// Creates a new event if the contents still exist, so that webhook receivers do not mistake it for a retry of the old one. An existing
/// dead letter is discarded.
pub(crate) fn resubmit_transfer(
    state: &mut State,
    id: TransferId,
    recorded: Option<&Transfer>,
    node: NodeId,
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    let archived = || state.archive.received(id)?.1.to_transfer();
    let row = state.transfer(id).or(recorded).cloned().or_else(archived).ok_or(NoSuchTransfer { transfer: id })?;
    partners::check_same_account(state, &row.account, row.stored_ms)?;
    holds::check_not_held(state, id)?;
    let properties = state.file(&row.account, &row.path).map_or(&None, |file| &file.properties);
    let arrival = RouteInput { properties, ..row.route_input() };
    let no_route = || match routes::why_unrouted(state, &row.account, &arrival) {
        Some(reason) if legacy::has_arrivals(state) => Rejection::Routes(NotRouted { path: row.path.clone(), reason }),
        _ => Rejection::Routes(NoRoute { account: row.account.clone() }),
    };
    let route = state.route_for(&row.account, &arrival, state.contents.held().get(&row.blob)).ok_or_else(no_route)?;
    crate::gate::check_repeated_sharing(state, &row, &route)?;
    crate::outcomes::check_no_stopped_copies(state, &row, &route)?;
    let former = dead_letter_of(state, &row)?;
    if !state.contents.has_contents(row.blob) {
        return Err(ContentsGone { transfer: id }.into());
    }
    if !state.members.contains(&node) {
        return Err(NoSuchMember { node }.into());
    }
    let lane = route.lane.clone().unwrap_or_else(|| LaneName::of(&row.account));
    if former.is_none() {
        state.queue.check_room(state.parameters.queue_bounds(), 0, 0)?;
    }
    state.queue.check_lane(&lane)?;

    state.advance_clock(now_ms);
    return_row(state, &row, recorded, former);
    if legacy::has_arrivals(state) {
        let owed = former
            .and_then(|former| state.queue.events().get(&former))
            .map(|former| transfers::owed_steps(state, former));
        let change = MarkChange::new_steps(state, owed.unwrap_or_default(), &route.steps);
        transfers::change_mark(state, id, change);
    }
    // A row from the archive gets its failure back only in the log.
    let has_failed = legacy::has_gate(state) && state.transfers.get(&id).is_some_and(|row| row.state.is_failure());
    // The route of a stopped link has made all of its deliveries.
    let is_delivered = matches!(row.mark(), None | Some(Undelivered::LinkSuspended | Undelivered::LinkWithdrawn));
    let has_ended_well = row.state == TransferState::Processed && !has_failed && former.is_none();
    let was_processed = is_delivered && (has_ended_well || gate::is_still_delivered(state, &row));
    let may_be_held = legacy::has_gate(state) || route.steps.iter().any(|step| matches!(step.kind(), "guard" | "hold"));
    let file = FileSubject { path: row.path, blob: row.blob, length: row.length, sha256: row.sha256, transfer: id };
    gate::note_resubmission(state, id, &route);
    let event = announce_file(state, &row.account, file, EventStart::immediate(node), route, &lane);
    if was_processed && may_be_held {
        state.runs.change_notes(event, |notes| notes.repeats_processed = true);
    }
    state.transfers.change(id, |row| {
        row.state = TransferState::InProgress;
        row.event = Some(event);
        row.ended_ms = None;
        row.worker = None;
        row.failure = None;
    });
    crate::reconciliation::note_own_plan(state, event, crate::reconciliation::Occasion::Resubmission);
    if let Some(former) = former {
        finish_event(state, former, EventEnd::Discarded, None);
    }
    state.transfers.prevent_eviction(id);
    // The new event also replaces a discarded run that was started by another file of the same set.
    let route = (row.account, EventKind::FILE_RECEIVED.to_owned());
    transfers::take_note(state, id, &TransferNote::Completed { event, route });
    state.files.hand_quarantine_to(row.blob, event);
    tracking::track(state, id, TransferChange::Resumed);
    crate::outcomes::hold_after_rejection(state, event);
    Ok(Outcome::Resubmitted { event })
}

/// Puts the transfer back into the log. `former` is its dead letter.
fn return_row(state: &mut State, row: &Transfer, recorded: Option<&Transfer>, former: Option<EventId>) {
    state.history.forget_renames(row.id);
    history::recall(state, row.id, recorded);
    if !state.transfers.contains(&row.id) {
        // The monthly figures still count the failure with which the row has left the log, until the resubmission ends it.
        let archived = state.archive.received(row.id).filter(|_| legacy::has_gate(state));
        let has_failed = archived.map_or(former.is_some(), |(_, file)| file.is_counted_as_failed());
        let counted_as = if has_failed { TransferState::FailedSubtransmission } else { row.state };
        state.transfers.add(Transfer { state: counted_as, ..row.clone() });
    }
}

/// The transfer's event, which must have failed for good if it still exists.
fn dead_letter_of(state: &State, row: &Transfer) -> Result<Option<EventId>, Rejection> {
    let mut events: Vec<_> = row.event.and_then(|event| state.queue.events().get(&event)).into_iter().collect();
    if legacy::has_gate(state) {
        // A row from the archive or the history may not name the file's latest run.
        let runs = state.queue.events_of_contents(row.blob).filter(|event| event.account == row.account);
        events.extend(runs.filter(|event| event.file().is_some_and(|file| file.transfer == row.id)));
    }
    for event in &events {
        check_replaceable(state, event)?;
    }
    Ok(events.first().map(|event| event.id))
}

fn check_replaceable(state: &State, event: &EventRecord) -> Result<(), Rejection> {
    let words = match &event.state {
        EventState::Dead { .. } => match state.runs.awaited_deliveries(event).first() {
            Some(delivery) if legacy::has_gate(state) => {
                format!(
                    "dead, but its delivery is unfinished: let event {delivery} finish, or retry or discard it first"
                )
            }
            _ => return Ok(()),
        },
        EventState::Blocked { .. } => "waiting for its deliveries (retry or discard the failed ones)".to_owned(),
        other => other.name().to_owned(),
    };
    Err(WrongEventState { event: event.id, state: words }.into())
}

//! Applies `PublishFile`, which puts the event's own file into an account.

use super::publishing::{is_newer, keeps_newer_files};
use super::{WorkFile, is_collected};
use crate::files::{Arrival, Entry, FileRecord, NUMBERED_MAX, Routing, WayIn, free_number};
use crate::ids::TransferId;
use crate::names::{AccountName, FilePath};
use crate::outcome::{Outcome, Rejection};
use crate::queue::{EventRecord, FileSubject};
use crate::routes::Step;
use crate::state::State;
use crate::step_report::StepReport;
use crate::transfers::{NameBound, TransferState};
use crate::{NameTaken, NoFile, PublishFile, files, gate, legacy, partners, transfers};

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
    let first = row.next_step;
    let steps = row.route.steps.iter().skip(row.next_step as usize);
    let step = (first + 1..).zip(steps).find(|(_, step)| is_this(step));
    let next_step = step.map(|(next, _)| next);
    let replaces = matches!(step, Some((_, Step::Publish { replaces: true, .. })))
        && !crate::recovery::has_estimated_number(state, row, transfer, target_path);
    let later = later_version(state, row, file, command, is_this).filter(|_| replaces && keeps_newer_files(state));
    // A guarded file is a payment of its own, and no version.
    let keeps_both = legacy::has_folders(state) && (!replaces || (later.is_some() && state.gate.is_guarded(transfer)));
    // File events can overtake each other. If the existing file arrived later than this one, keep it.
    let mut placed = None;
    let is_to_stay = |there: &FileRecord| there.blob == blob || came_after(state, row, file, there);
    let place = if keeps_both {
        // If the event is already past this step, an earlier attempt has published the file, and the receiver may have removed it.
        step.map(|_| name_to_publish(state, row, file, target_account, target_path)).transpose()?.flatten()
    } else {
        let is_there = state.file(target_account, target_path).is_some_and(is_to_stay);
        (!is_there && published_after(state, row, file, is_this).is_none()).then(|| target_path.clone())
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
            let copy = WorkFile { account: target_account.clone(), file };
            crate::reconciliation::note_publication(state, row, next - 1, std::iter::once((0, &copy)));
        }
        placed = Some(place);
    } else {
        crate::reconciliation::note_calls(state, row, next_step.unwrap_or(first));
        if let Some((later, next)) = later.zip(next_step).filter(|_| !keeps_both && !is_left_out) {
            gate::leave_out_for(state, row, next - 1, later);
        }
    }
    // Publishing implies that the earlier steps are done. Record that progress, so that if this attempt ends early, the file is not
    // published again after its receiver has removed it.
    state.queue.note_progress(*event, next_step.unwrap_or(first));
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
    event: &EventRecord,
    file: &FileSubject,
    account: &AccountName,
    wanted: &FilePath,
) -> Result<Option<FilePath>, Rejection> {
    for number in 1..=NUMBERED_MAX {
        let path = if number == 1 { wanted.clone() } else { wanted.numbered(number) };
        match crate::files::occupant(state, account, path.as_str()) {
            Some(Entry::File(there)) if there.transfer == file.transfer => return Ok(None),
            Some(Entry::File(there)) if !is_collected(state, account, there) => {}
            Some(Entry::File(there)) if keeps_newer_files(state) && is_newer(state, event, file, there) => {}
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

/// The later version that lies at the target, or that its receiver has removed from there.
fn later_version(
    state: &State,
    event: &EventRecord,
    file: &FileSubject,
    command: &PublishFile,
    is_this: impl Fn(&Step) -> bool,
) -> Option<TransferId> {
    match state.file(&command.target_account, &command.target_path) {
        Some(there) if there.blob == file.blob => None,
        Some(there) if came_after(state, event, file, there) => Some(there.transfer),
        _ => published_after(state, event, file, is_this),
    }
}

/// A later version of the file that was published before this one. Its receiver may have removed it since.
fn published_after(
    state: &State,
    event: &EventRecord,
    file: &FileSubject,
    is_this: impl Fn(&Step) -> bool,
) -> Option<TransferId> {
    let newest = state.file(&event.account, &file.path).filter(|newest| came_after(state, event, file, newest))?;
    let later = state.transfers.get(&newest.transfer)?;
    let is_published = match later.event.and_then(|later| state.queue.events().get(&later)) {
        Some(later) => later.route.steps.iter().take(later.next_step as usize).any(is_this),
        None => {
            let is_publication = |step: &StepReport| step.kind == "publish";
            later.state == TransferState::Processed && later.steps.iter().any(is_publication)
        }
    };
    is_published.then_some(later.id)
}

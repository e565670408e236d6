//! A member's file that a run of the shared folder's owner checks or delivers. The member's report leaves that run out, so the file stays
//! open at the mailbox until the owner has finished with it.

use super::addressee::Addressee;
use super::endings::{kind_of_abandonment, remaining_names};
use super::fact::{Affected, ClosureKind, FactKind, Handover, PartNews};
use super::ledger::FileLedger;
use super::obligation::Obligation;
use super::plans::record_in_order;
use super::recording::{is_recording, record};
use super::shares::shared_copy;
use crate::gate;
use crate::ids::TransferId;
use crate::names::{AccountName, FilePath};
use crate::queue::{EventEnd, EventRecord};
use crate::state::State;
use crate::transfers::{self, MarkChange, Transfer, Undelivered};

/// `None` for a finished file whose row has left the log.
pub(crate) fn uploader_of(state: &State, file: TransferId) -> Option<&AccountName> {
    let logged = state.transfer(file).map(|row| &row.account);
    logged.or_else(|| state.history.open_transfers().get(&file).map(|entry| &entry.account))
}

/// Whether another account's file is open until the runs of `owner` have finished with it.
pub(crate) fn is_left_to(state: &State, owner: &AccountName, file: TransferId) -> bool {
    // The sharing may have ended since the upload.
    let has_shared = |row: &Transfer| {
        row.receivers().iter().any(|receiver| receiver.account == *owner)
            && gate::awaited_sharing(state, &row.account, file, std::slice::from_ref(&row.path), None).is_none()
    };
    uploader_of(state, file).is_some_and(|uploader| uploader != owner)
        && (crate::files::shares_folder(state, owner) || state.transfer(file).is_some_and(has_shared))
        && state.transfer(file).is_none_or(|row| FileLedger::of(row.facts(), u64::MAX).awaits_mailbox())
}

/// Follows a sender's rename or copy that starts no route.
pub(crate) fn note_new_name(state: &mut State, account: &AccountName, path: &FilePath, file: TransferId) {
    let is_left = is_recording(state)
        && gate::awaits_other_owner(state, account, path, file)
        && !gate::has_entered_share(state, file)
        && state.transfer(file).is_some_and(|row| row.account == *account);
    if is_left {
        record(state, vec![(vec![file], FactKind::LeftToOwner)]);
    }
}

/// Ends the wait for the owner's run, because the owner has taken the file without one.
pub(crate) fn note_download_by_owner(state: &mut State, file: TransferId) {
    if is_recording(state) {
        record(state, vec![(vec![file], FactKind::Downloaded)]);
    }
}

/// Whether some destination counts as having got the file.
pub(crate) fn has_delivery(state: &State, file: TransferId) -> bool {
    let row = state.transfer(file);
    row.is_some_and(|row| FileLedger::of(row.facts(), u64::MAX).obligations.iter().any(Obligation::is_delivered))
}

/// Ends the waits of a file whose parts have all been taken or lost.
pub(crate) fn note_last_part(state: &mut State, file: TransferId) {
    let Some(row) = state.transfer(file).filter(|_| is_recording(state)) else { return };
    let is_collected = FileLedger::of(row.facts(), u64::MAX).awaits_mailbox();
    let rest = FactKind::ended(Affected::Waiting, ClosureKind::Void, "", Vec::new());
    let facts = is_collected.then_some(FactKind::Readable).into_iter().chain([rest]);
    record(state, facts.map(|fact| (vec![file], fact)).collect());
}

/// Call this before a lost file is marked. If its delivery to the shared folder is on record, the loss needs a delivery of its own.
pub(crate) fn note_uncollected(state: &mut State, owner: &AccountName, file: TransferId) {
    let is_closed =
        state.transfer(file).is_some_and(|row| !row.is_owed() && FileLedger::of(row.facts(), u64::MAX).is_in_mailbox());
    if is_closed && is_recording(state) {
        let awaited = vec![Addressee::Account(owner.to_string())];
        record(state, vec![(vec![file], FactKind::ended(Affected::Waiting, ClosureKind::Completed, "", awaited))]);
    }
}

/// The twin that a delivery of the file has repeated. The file itself stands for another member's twin.
fn repeated_twin(state: &State, file: TransferId) -> Option<TransferId> {
    let row = state.transfer(file)?;
    let twin = FileLedger::of(row.facts(), u64::MAX).obligations.iter().find_map(|one| one.twin)?;
    Some(if uploader_of(state, twin) == Some(&row.account) { twin } else { file })
}

/// Whether an attempt may have delivered the file, and none has done so for certain.
fn has_unknown_outcome(state: &State, file: TransferId) -> bool {
    let Some(row) = state.transfer(file) else { return gate::may_have_arrived(state, file) };
    let ledger = FileLedger::of(row.facts(), u64::MAX);
    let mut copies = ledger.copies.iter().filter(|copy| copy.handover.destination != Addressee::Mailbox).peekable();
    copies.peek().is_some() && copies.all(|copy| !copy.is_certain)
}

/// Ends the waits of the members' files among `files`, unless a later run takes them. The run's reasons are not for the members.
pub(super) fn note_collection(state: &mut State, event: &EventRecord, mut files: Vec<TransferId>, end: EventEnd) {
    files.retain(|file| is_left_to(state, &event.account, *file));
    if files.is_empty() || event.delivery().is_some() {
        return;
    }
    let mut names = remaining_names(state, event);
    let is_completed = end == EventEnd::Completed;
    let in_other_runs = gate::files_with_part_in_other_runs(state, event, &files);
    let mut facts = Vec::new();
    for file in files {
        let paths = names.remove(&file).unwrap_or_default();
        let is_barred = state.gate.has_bar(file);
        let is_awaited = paths.iter().any(|path| gate::awaits_owner(state, &event.account, path, file));
        let has_open_part = gate::has_waiting_part(state, file) || in_other_runs.contains(&file);
        if !is_barred && (is_awaited || has_open_part) {
            continue;
        }
        let is_excluded = state.has_excluded_every_delivery(event);
        let is_checked = is_completed && event.route.has_guard() && !is_barred && !is_excluded;
        let is_unsettled = state.transfer(file).is_some() && !state.gate.follows_parts(file);
        if is_checked || gate::has_gone_beyond_shares(state, file) {
            let first = shared_copy(event.id, event.route.steps.len() as u32, file, None);
            let handover = Handover { twin: repeated_twin(state, file), ..first };
            let arrival = FactKind::Arrived(Box::new(handover));
            if state.gate.is_refused(file) && state.gate.follows_parts(file) {
                let reason = "the shared folder's owner has delivered only a part of the file";
                let rest = FactKind::ended(Affected::Waiting, ClosureKind::Rejected, reason, Vec::new());
                record_in_order(state, file, vec![arrival, FactKind::Part(PartNews::Left), rest]);
            } else {
                facts.push((vec![file], arrival));
            }
        } else if is_completed && !is_excluded && paths.is_empty() && is_unsettled {
            transfers::change_mark(state, file, MarkChange::Set(Undelivered::Gone));
        } else {
            let kind = if is_completed { ClosureKind::Skipped } else { kind_of_abandonment(state, file, end) };
            let closure = if has_unknown_outcome(state, file) {
                let doubt = shared_copy(event.id, event.route.steps.len() as u32, file, None);
                record(state, vec![(vec![file], FactKind::Doubted(Box::new(doubt)))]);
                let reason = "a run of the shared folder's owner was given up";
                FactKind::ended(Affected::RunAndWaiting(event.id), kind, reason, Vec::new())
            } else {
                let reason = "a run of the shared folder's owner has ended without delivering the file";
                FactKind::ended(Affected::Waiting, kind, reason, Vec::new())
            };
            facts.push((vec![file], closure));
        }
    }
    record(state, facts);
}

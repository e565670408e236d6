//! Files that leave the reach of their schedule, while their contents remain under some other name.

use std::collections::BTreeSet;

use super::addressee::Addressee;
use super::endings::{CLEARED, DELETED, has_one_reference, known_paths, remaining_names};
use super::fact::{Affected, ClosureKind, FactKind};
use super::has_delivery;
use super::ledger::FileLedger;
use super::obligation::{Discharge, Obligation};
use super::plans::LaterRuns;
use super::recording::{is_recording, record};
use crate::files::FileRecord;
use crate::ids::{EventId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::queue::EventRecord;
use crate::routes::passing_steps;
use crate::state::State;
use crate::transfers::{self, MarkChange, Transfer, TransferState, Undelivered};
use crate::{gate, runs};

impl State {
    /// Whether a destination is still owed the file, wherever its row is.
    pub(crate) fn is_owed(&self, file: TransferId) -> bool {
        self.transfer(file).map_or_else(|| self.history.open_transfers().contains(&file), Transfer::is_owed)
    }

    /// Whether the undelivered file still lies in its account, although no run is going to take it from there any more.
    pub fn has_lost_schedule(&self, row: &Transfer) -> bool {
        if !row.awaits_first_delivery() {
            return false;
        }
        if self.gate.follows_parts(row.id) {
            return gate::have_parts_lost_schedule(self, row.id);
        }
        let account = &row.account;
        let mut found = BTreeSet::new();
        for path in known_paths(row) {
            let Some(file) = self.file(account, path).filter(|file| self.gate.is_contained_in(row.id, file)) else {
                continue;
            };
            if gate::is_awaited_at(self, account, path, row.id) || gate::awaits_other_owner(self, account, path, row.id)
            {
                return false;
            }
            found.insert(file.blob);
        }
        // A row keeps only a few names, so another form of the file may still be awaited.
        !found.is_empty()
            && self.gate.contents_of(row.id).all(|blob| found.contains(&blob) || !self.has_live_contents(blob))
    }

    /// Whether deleting this name would take an undelivered file from a later run. A download may have taken that run's place.
    pub fn awaits_delivery_at(&self, account: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
        let id = file.transfer;
        let is_collected = file.fetched_ms.is_some() && gate::has_entered_share(self, id);
        !is_collected
            && self.transfers_in(id, file.blob).into_iter().any(|one| self.is_owed(one))
            && gate::is_awaited_at(self, account, path, id)
    }
}

fn is_missed(one: &Obligation<'_>) -> bool {
    one.work.is_none() && matches!(one.end, Some((_, Discharge::Ended(ClosureKind::Deleted | ClosureKind::Skipped, _))))
}

impl Transfer {
    /// Whether the file has missed a later run, and waits for no other.
    pub(crate) fn has_missed_run(&self) -> bool {
        let obligations = FileLedger::of(self.facts(), u64::MAX).obligations;
        obligations.iter().any(is_missed) && !obligations.iter().any(Obligation::is_open)
    }
}

/// Marks a file that has missed its later run, and would otherwise read as processed. Backups and archives do not count as its delivery.
pub(crate) fn mark_if_missed(state: &mut State, file: TransferId) {
    let reads_as_processed = |row: &&Transfer| {
        let still_waits = row.awaited_run().is_some() && state.parameters.asks_when_in_doubt();
        (row.mark().is_none() || still_waits) && row.standing().state == TransferState::Processed
    };
    let Some(row) = state.transfer(file).filter(reads_as_processed) else { return };
    if !row.has_missed_run() || state.gate.follows_parts(file) {
        return;
    }

    let ledger = FileLedger::of(row.facts(), u64::MAX);
    let is_backup = |one: &Obligation<'_>| match one.destination {
        Addressee::Account(receiver) => gate::gets_copies(state, &row.account, receiver),
        _ => false,
    };
    // All that follows a clean-up only archives the file.
    let cleared_ms = ledger.obligations.iter().find_map(|one| match one.end {
        Some((at_ms, Discharge::Ended(_, CLEARED))) if is_missed(one) => Some(at_ms),
        _ => None,
    });
    let clean_ups: Vec<_> = clean_ups_of(row).collect();
    let is_archived = |one: &Obligation<'_>| {
        let is_later = cleared_ms.zip(one.opened_ms).is_some_and(|(cleared_ms, opened_ms)| opened_ms >= cleared_ms);
        let was_missed =
            ledger.obligations.iter().any(|other| is_missed(other) && other.destination == one.destination);
        (is_later && !was_missed) || one.run().is_some_and(|run| clean_ups.contains(&run))
    };
    let is_aside = |one: &Obligation<'_>| is_backup(one) || is_archived(one);
    let mut delivered = ledger.obligations.iter().filter(|one| one.is_delivered() || one.has_arrival).peekable();
    if delivered.peek().is_some() {
        // Any delivery may have been the payment, if the file has only missed its archive.
        let later = LaterRuns::of(state, &row.account);
        let has_missed_payment = state.gate.is_guarded(file)
            && !row.was_left_to_clean_up()
            && ledger.obligations.iter().any(|one| is_missed(one) && later.delivers_promptly(one.destination));
        if !has_missed_payment || !delivered.all(is_aside) {
            return;
        }
    }
    let is_in_doubt = ledger.copies.iter().any(|copy| !copy.is_certain)
        || (ledger.copies.is_empty() && gate::may_have_arrived(state, file));
    let mark = if is_in_doubt { Undelivered::GoneInDoubt } else { Undelivered::Gone };
    transfers::change_mark(state, file, MarkChange::Set(mark));
}

/// Marks the guarded files that a completed schedule has archived, although another one was going to pay them.
pub(super) fn mark_archived_payments(state: &mut State, event: &EventRecord, files: &[TransferId]) {
    if event.file().is_some() || event.delivery().is_some() {
        return;
    }
    for &file in files {
        if state.transfer(file).is_some_and(|row| clean_ups_of(row).next().is_some()) {
            mark_if_missed(state, file);
        }
    }
}

/// The completed runs that have cleaned the file up.
fn clean_ups_of(row: &Transfer) -> impl Iterator<Item = EventId> {
    row.facts().iter().filter_map(|fact| match &fact.kind {
        FactKind::Ended(end) if end.reason == CLEARED => end.affected.run(),
        _ => None,
    })
}

/// Marks the undelivered files that a completed schedule leaves where no other one finds them. `facts` are those of its end.
pub(super) fn mark_stranded_selections(state: &mut State, event: &EventRecord, facts: &[(Vec<TransferId>, FactKind)]) {
    if event.file().is_some() || passing_steps(&event.route.steps).next().is_some() {
        return;
    }
    let ends_wait = |fact: &FactKind| {
        matches!(fact, FactKind::Ended(end)
            if end.kind.is_completion() && end.awaited.is_empty() && end.affected == Affected::RunAndWaiting(event.id))
    };
    let is_undelivered = |file: &TransferId| {
        let is_unsent = match state.transfer(*file) {
            Some(row) => row.mark().is_none() && !has_delivery(state, *file) && !state.gate.has_records(*file),
            None => state.gate.is_unsent(*file),
        };
        is_unsent && state.is_owed(*file) && !state.gate.has_bar(*file) && !state.gate.follows_parts(*file)
    };
    let ended = facts.iter().filter(|(_, fact)| ends_wait(fact)).flat_map(|(files, _)| files).copied();
    let mut stranded: Vec<_> = ended.filter(is_undelivered).collect();
    // A schedule that only may share a file has decided that it stays.
    let may_share = |path: &FilePath| event.route.sharing_of(state, &event.account, path).is_some();
    if stranded.is_empty() || state.runs.originals(event).iter().any(|one| may_share(&one.path)) {
        return;
    }

    let names = remaining_names(state, event);
    let in_other_runs = gate::files_in_other_runs(state, event, &stranded);
    let is_readable = |path: &FilePath| state.share_around(&event.account, path).is_some();
    stranded.retain(|file| !names.get(file).into_iter().flatten().any(is_readable) && !in_other_runs.contains(file));
    for file in stranded {
        transfers::change_mark(state, file, MarkChange::Set(Undelivered::Gone));
    }
}

/// Whether an open file has no other name under which a later run would find it, although its contents remain.
fn is_last_place(state: &State, account: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
    let id = file.transfer;
    if has_one_reference(state, file.blob) || state.gate.follows_parts(id) {
        return false;
    }
    let Some(row) = state.transfer(id).filter(|row| row.account == *account) else { return false };
    let is_other_place = |other: &FilePath| {
        other != path
            && state.file(account, other).is_some_and(|entry| state.gate.is_contained_in(id, entry))
            && gate::is_awaited_at(state, account, other, id)
    };
    gate::is_awaited_at(state, account, path, id)
        && row.is_owed()
        && !known_paths(row).any(is_other_place)
        && state.gate.pieces_of(id).all(|blob| blob == file.blob || !state.has_live_contents(blob))
        && state.queue.events_of_contents(file.blob).all(|run| run.account != *account)
}

/// Ends the waits of the files that lose the only name under which a later run would have found them.
pub(crate) fn note_lost_places(state: &mut State, account: &AccountName, files: &[(FilePath, &FileRecord)]) {
    let mut lost = Vec::new();
    for (path, file) in files.iter().filter(|_| is_recording(state)) {
        let packed = gate::packed_records(state, file);
        let records = packed.iter().chain([*file]).filter(|one| is_last_place(state, account, path, one));
        lost.extend(records.map(|one| (one.blob, one.transfer)));
    }
    if lost.is_empty() {
        return;
    }

    let selected: BTreeSet<_> = runs::contents_selected_by_others(state, account).collect();
    let lost: Vec<_> = lost.into_iter().filter(|(blob, _)| !selected.contains(blob)).map(|(_, id)| id).collect();
    record(state, vec![(lost.clone(), FactKind::ended(Affected::Waiting, ClosureKind::Deleted, DELETED, Vec::new()))]);
    for file in lost {
        mark_if_missed(state, file);
        crate::outcomes::settle_soon(state, file);
    }
}

/// Ends the wait of a file if a restore of late files has removed the name that its schedule needs, and has left only a spare copy.
pub(crate) fn note_removed_name(state: &mut State, account: &AccountName, path: &FilePath, file: TransferId) {
    let Some(row) = state.transfer(file).filter(|row| row.account == *account && is_recording(state)) else { return };
    let is_place = |other: &FilePath| {
        state.file(account, other).is_some_and(|entry| state.gate.is_contained_in(file, entry))
            && gate::is_awaited_at(state, account, other, file)
    };
    let is_lost = gate::is_awaited_at(state, account, path, file)
        && state.gate.is_in_one_piece(file)
        && row.owing_runs().is_empty()
        && !known_paths(row).any(is_place)
        && state.queue.events_of_contents(row.blob).next().is_none();
    if is_lost && !has_delivery(state, file) {
        record(
            state,
            vec![(vec![file], FactKind::ended(Affected::Waiting, ClosureKind::Deleted, DELETED, Vec::new()))],
        );
    }
}

/// Follows a sender that moves an open payment away from its schedule, and into a shared folder.
pub(crate) fn note_diversion(state: &mut State, account: &AccountName, to: &FilePath, file: TransferId) {
    if !is_recording(state) || !state.transfer(file).is_some_and(Transfer::is_owed) {
        return;
    }
    let mailbox = FactKind::ended(Affected::Waiting, ClosureKind::Completed, "", vec![Addressee::Mailbox]);
    record(state, vec![(vec![file], mailbox)]);
    if !gate::awaits_other_owner(state, account, to, file) {
        record(state, vec![(vec![file], FactKind::Readable)]);
    }
    crate::outcomes::settle_soon(state, file);
}

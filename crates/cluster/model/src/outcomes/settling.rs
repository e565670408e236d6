//! Derives the outcome of a file from its facts. This happens after a command, because one command may end a run and start the next.

use std::collections::VecDeque;

use super::answer_notices::{note_disproved_answer, queue_answer_mails};
use super::answers::start_next_answer;
use super::corrections::{awaits_receipt, follow_refusal};
use super::facts::{has_no_prospect, is_awaited, misses_schedule};
use super::mails::{is_being_sent, queue_closing_mails};
use super::receivers::{OnwardNews, follow_receivers, stop_following};
use super::successors::{has_revocable_successor, outcome_of_successors, tell_senders};
use super::watch::{FileOutcome, OutcomeKey, OutcomeWatch, WatchTerm, watches_of};
use crate::ids::TransferId;
use crate::runs::WorkFile;
use crate::state::State;
use crate::{gate, holds, partners, routes};

/// The rows that one command examines. The others stay due.
const EXAMINED_MAX: usize = 500;
/// The pause for a row whose answer or mail could not be queued.
const RETRY_MS: u64 = 1_000;
/// A file that awaits its schedule can disappear without any run.
const OPEN_PAUSE_MS: u64 = 60_000;
/// The pause for a row that the end of an event is going to wake, or that only awaits a resubmission.
const IDLE_PAUSE_MS: u64 = 3_600_000;
/// A restore of late files brings the archive, and with it the chance of a resubmission, after the rows.
const RESTORE_MS: u64 = 86_400_000;
/// A download continues after the deletion of its file, and is recorded only when it ends.
const DOWNLOAD_MS: u64 = 86_400_000;

pub(crate) fn settle_soon(state: &mut State, file: TransferId) {
    let keys: Vec<_> = watches_of(state, file).map(OutcomeWatch::key).collect();
    for key in keys {
        state.runs.watches.update(&key, |row| row.due_ms = 0);
    }
}

/// A restore of late files leaves out the runs that the new site has ended or replaced. Their deliveries are unknown here.
fn forget_missing_runs(state: &State, row: &mut OutcomeWatch) {
    let count = row.work.runs.len();
    row.work.runs.retain(|run, _| state.queue.events().contains(run));
    if row.work.runs.len() < count {
        row.note_possible_delivery();
        row.work.places.retain(|one| is_awaited(state, one));
    }
}

/// The contents count, and not the name, because a partner may rename a waiting file.
fn can_be_selected(state: &State, one: &WorkFile) -> bool {
    let file = one.file.transfer;
    let takes = |route: &routes::Route| {
        let shares = route.has_guard() && route.sharing_of(state, &one.account, &one.file.path).is_some();
        shares || route.takes(&one.file.path)
    };
    state.has_live_contents(one.file.blob)
        && !state.gate.is_taken(file, one.file.blob)
        && (!state.gate.has_bar(file)
            || routes::all_routes_of(state, &one.account)
                .any(|route| takes(route) && !holds::is_withheld(state, file, Some(route))))
}

/// Whether the file's work has ended unfinished. The gate does not know this of a discarded file.
fn is_given_up(state: &State, file: TransferId) -> bool {
    let is_live = |row: &OutcomeWatch| {
        !row.work.runs.is_empty()
            || row.is_accepted()
            || row.work.is_superseded
            || row.work.places.iter().any(|one| can_be_selected(state, one))
    };
    watches_of(state, file).next().is_some() && !watches_of(state, file).any(is_live)
}

/// `None` while a run has the file, or is going to select it.
fn final_outcome(state: &State, row: &OutcomeWatch) -> Option<FileOutcome> {
    let file = row.file.transfer;
    if !row.work.runs.is_empty() {
        None
    } else if row.is_accepted() {
        Some(FileOutcome::Accepted)
    } else if row.work.is_delivered && row.succession.unaccepted > 0 {
        outcome_of_successors(state, row)
    } else if row.work.places.iter().any(|one| can_be_selected(state, one))
        || (gate::has_waiting_part(state, file) && !state.gate.has_bar(file))
    {
        None
    } else if gate::may_have_arrived(state, file) || (row.work.may_have_left && !state.gate.is_guarded(file)) {
        Some(FileOutcome::Failed)
    } else if row.work.is_superseded || gate::has_payable_twin(state, file, |twin| is_given_up(state, twin)) {
        Some(FileOutcome::Duplicate)
    } else {
        Some(FileOutcome::Rejected)
    }
}

/// Whether the file still exists, but has missed its run.
fn is_out_of_reach(state: &State, row: &OutcomeWatch) -> bool {
    let upload = state.transfer(row.file.transfer).filter(|upload| upload.account == row.account);
    has_no_prospect(state, row)
        && (upload.is_some_and(|upload| upload.has_missed_run())
            || row.has_handover(OnwardNews::Lost)
            || row.work.places.iter().any(|one| misses_schedule(state, one)))
}

/// Whether the owner of a shared folder may still be downloading a file that has been deleted.
fn may_be_downloading(state: &State, file: TransferId) -> bool {
    let last_ms = state.transfer(file).map(|row| row.touched_ms().max(row.last_fact_ms().unwrap_or(0)));
    gate::has_entered_share(state, file)
        && !gate::has_gone_beyond_shares(state, file)
        && last_ms.is_some_and(|at_ms| state.clock_ms() < at_ms.saturating_add(DOWNLOAD_MS))
}

/// Starts the file's next answer, and adds the rows that wait for it to `due`. Returns the outcome if a closing mail is due.
fn examine(state: &mut State, key: &OutcomeKey, due: &mut VecDeque<OutcomeKey>) -> Option<FileOutcome> {
    let mut row = state.runs.watches.get(key)?.clone();
    if !state.partners.accounts().contains(&row.account)
        || partners::check_same_account(state, &row.account, row.since_ms).is_err()
    {
        stop_following(state, &mut row);
        state.runs.watches.remove(key);
        return None;
    }
    forget_missing_runs(state, &mut row);
    let had_answered = row.answers.last_started() == Some(FileOutcome::Accepted);
    super::shared_links::follow_links(state, &mut row);
    let needs_correction = follow_refusal(state, &mut row);
    let end = final_outcome(state, &row);
    follow_receivers(state, &mut row);
    let is_stranded = end.is_none() && is_out_of_reach(state, &row);
    // The people who were told that the file is stranded also learn of a better end.
    if end.is_some_and(|end| end != FileOutcome::Failed) && !row.answers.is_closed && !had_answered {
        row.notified.append(&mut row.answers.corrections.told);
    }
    if row.is_accepted() {
        row.answers.add(FileOutcome::Accepted);
    } else if needs_correction {
        let correction = end.unwrap_or(FileOutcome::Failed);
        row.answers.add(correction);
        if had_answered {
            note_disproved_answer(state, &mut row, correction);
        }
    } else if let Some(outcome) = end.filter(|_| !row.work.is_superseded && !row.answers.is_closed) {
        row.answers.add(outcome);
    } else if is_stranded {
        row.answers.add(FileOutcome::Failed);
    }
    row.answers.is_closed = end.is_some();
    due.extend(tell_senders(state, &mut row, end));
    start_next_answer(state, &mut row);
    queue_answer_mails(state, &mut row);

    let owes_answer = row.answers.next_outcome().is_some();
    let news = end.or(is_stranded.then_some(FileOutcome::Failed));
    let owes_mail = news.is_some() && !row.notified.is_empty();
    let is_restoring = row.restored_ms.is_some_and(|at_ms| state.clock_ms() < at_ms.saturating_add(RESTORE_MS));
    let may_change = if row.is_accepted() {
        awaits_receipt(state, row.file.transfer)
    } else {
        let may_be_confirmed = row.answers.corrections.is_refused && state.as2.dispatches(key.0).next().is_some();
        may_be_confirmed
            || is_restoring
            || has_revocable_successor(state, key.0)
            || may_be_downloading(state, key.0)
            || gate::may_get_part_back(state, key.0)
            || state.contents.has_contents(row.file.blob)
    };
    let may_return = may_change
        && !(row.answers.routes.is_empty()
            && row.answers.corrections.told.is_empty()
            && row.succession.senders.is_empty()
            && !row.has_undelivered_handover())
        && !state.history.is_erased_at(&row.account, row.since_ms);
    let awaits_record = row.answers.corrections.links.ended_ms.is_some();
    let pause_ms = if owes_mail
        || awaits_record
        || row.answers.notices.owes_mail()
        || (owes_answer && row.answers.event.is_none())
    {
        RETRY_MS
    } else if (end.is_none() || row.has_handover(OnwardNews::Open)) && row.work.runs.is_empty() {
        OPEN_PAUSE_MS
    } else if end.is_none() || row.answers.event.is_some() || may_return {
        IDLE_PAUSE_MS
    } else {
        state.runs.watches.remove(key);
        return None;
    };

    let is_mailing = row.mail.is_some_and(|mail| is_being_sent(state, mail));
    row.due_ms = state.clock_ms().saturating_add(pause_ms);
    state.runs.watches.insert(key.clone(), row);
    news.filter(|_| owes_mail && !is_mailing)
}

/// Examines the rows that have changed, and in a tick also those whose pause has ended.
pub(crate) fn settle(state: &mut State, is_tick: bool) {
    if state.runs.watches.is_empty() {
        return;
    }
    let until_ms = if is_tick { state.clock_ms() } else { 0 };
    let due = state.runs.watches.by_term().take_while(|(term, _)| **term <= WatchTerm::DueMs(until_ms));
    let mut due: VecDeque<_> = due.take(EXAMINED_MAX).map(|(_, key)| key.clone()).collect();
    let mut ended: Vec<(OutcomeKey, FileOutcome)> = Vec::new();
    for _ in 0..EXAMINED_MAX {
        let Some(key) = due.pop_front() else { break };
        ended.retain(|(known, _)| *known != key);
        let end = examine(state, &key, &mut due);
        ended.extend(end.map(|end| (key, end)));
    }
    queue_closing_mails(state, &ended);
}

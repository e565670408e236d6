//! Corrects the count of uploads after their arrival: for a faulty file, for its retry, and for a new expectation.

use std::collections::BTreeSet;

use super::counting::{arrival_of, can_count, is_mailbox, receipt_of, withdraw_arrival};
use super::expectation::{Expectation, expectations_for};
use super::watch::{CountedFile, DeadlinePlan, DeadlineWatch};
use crate::files::Receiver;
use crate::formats::Feature;
use crate::ids::TransferId;
use crate::names::{AccountName, FilePath};
use crate::runs::{self, FileFault};
use crate::state::State;
use crate::tracking::{Activity, TransferChange};
use crate::transfers::{Transfer, TransferState};

/// The account's newest transfers, and its newest actions, among which a new expectation looks.
const EARLIER_UPLOADS_MAX: usize = 200;

/// Whether the sender has been told to send another file in place of this one.
fn is_faulty(state: &State, row: &Transfer) -> bool {
    let fault = row.event.and_then(|event| runs::file_fault(state, event)).or(row.last_fault());
    // The file that has waited in vain is not the missing one.
    row.state.is_failure() && fault.is_some_and(|fault| fault != FileFault::IncompleteSet)
}

/// Rejecting a further copy in a shared folder bars the delivered file too, but records no fault.
fn is_only_repetition_rejected(row: &Transfer) -> bool {
    row.state == TransferState::FailedSubtransmission
        && row.last_fault().is_none()
        && !row.has_withdrawal()
        && row.resubmitted_from(0).is_some()
        && row.holds().last().is_some_and(|hold| Some(hold.event) == row.event)
}

fn is_sound(state: &State, row: &Transfer, path: &FilePath) -> bool {
    !is_faulty(state, row) && (!row.is_rejected() || is_only_repetition_rejected(row)) && can_count(state, row, path)
}

/// The file that has come from another account with this action.
fn sound_receipt(state: &State, action: &Activity) -> Option<CountedFile> {
    let file = action.received_file()?;
    let path = FilePath::parse(&action.path).ok()?;
    let source = state.transfer(file.transfer).filter(|row| is_sound(state, row, &path))?;
    let recorded = source.receivers().iter().find(|one| one.account == action.account && one.path == path);
    let receiver = Receiver {
        account: action.account.clone(),
        sent_as: recorded.and_then(|one| one.sent_as.clone()),
        path,
        length: file.length,
        sha256: file.sha256,
        at_ms: action.at_ms,
    };
    Some(past_receipt(source, &receiver))
}

pub(super) fn past_receipt(source: &Transfer, receiver: &Receiver) -> CountedFile {
    // A partner cannot meet today's deadline by moving an old upload.
    let is_published = source.steps.iter().any(|step| step.kind == "publish");
    receipt_of(receiver, source.id, if is_published { receiver.at_ms } else { source.stored_ms })
}

/// The files that an account has got from a transfer. The row has only the first, and the recent actions have the others.
fn sound_receipts_of(state: &State, row: &Transfer, account: &AccountName) -> Vec<CountedFile> {
    let first = row.receivers().iter().find(|one| one.account == *account && is_sound(state, row, &one.path));
    let actions = state.tracking.actions_of(account, u64::MAX).take(EARLIER_UPLOADS_MAX);
    let others = actions
        .filter_map(|(_, action)| sound_receipt(state, action))
        .filter(|file| file.transfer == Some(row.id) && first.is_none_or(|one| one.path != file.path));
    first.map(|one| past_receipt(row, one)).into_iter().chain(others).collect()
}

/// The partner's own upload, with the time of its arrival.
pub(super) fn sound_upload(state: &State, row: &Transfer) -> Option<CountedFile> {
    let is_upload = row.brought_contents() && !row.is_for_partner() && !row.is_run() && row.continued_by().is_none();
    let counts = is_upload && is_sound(state, row, &row.path);
    counts.then(|| arrival_of(state, row, &row.path, row.stored_ms))
}

/// Takes back an upload in which its route has found a fault, and counts it again when an operator retries it.
pub(crate) fn follow_transfer(state: &mut State, id: TransferId, change: &TransferChange) {
    if !matches!(change, TransferChange::Failed | TransferChange::Resumed)
        || state.expectations.is_empty()
        || !state.formats().has(Feature::BalancedDays)
    {
        return;
    }
    let Some(row) = state.transfers.get(&id) else { return };
    if is_faulty(state, row) {
        return withdraw_arrival(state, id);
    }
    if *change != TransferChange::Resumed {
        return;
    }
    let accounts: BTreeSet<_> = row.receivers().iter().map(|one| &one.account).chain([&row.account]).collect();
    let mut changed = Vec::new();
    for account in accounts.into_iter().filter(|account| expectations_for(state, account).next().is_some()) {
        let upload = sound_upload(state, row).filter(|_| *account == row.account);
        let receipts = sound_receipts_of(state, row, account);
        for (key, expectation) in expectations_for(state, account) {
            let key = (account.clone(), key.clone());
            let Some(mut watch) = state.expectations.deadline_watch(&key, expectation).cloned() else { continue };
            let takes_receipts = is_mailbox(state, account) || !expectation.files.folder.is_empty();
            let files = upload.iter().chain(receipts.iter().filter(|_| takes_receipts));
            if watch.count_again(files.filter(|file| file.is_among(&expectation.files))) {
                changed.push((key, watch));
            }
        }
    }
    for (key, watch) in changed {
        state.expectations.watches.insert(key, watch);
    }
}

/// Gives a watch without a deadline the files that came for its first one before the expectation was set or resumed.
pub(super) fn count_earlier_uploads(
    state: &State,
    account: &AccountName,
    expectation: &Expectation,
    plan: &DeadlinePlan,
    watch: &mut DeadlineWatch,
) {
    let Some(times) = plan.times.filter(|_| plan.versions.0 == expectation.version) else { return };
    // A restore of late files may have let the watch begin after the expectation.
    let predates_expectation = times.opens_ms < expectation.changed_ms;
    if !state.formats().has(Feature::BalancedDays) || !predates_expectation || !watch.open_earlier(times.opens_ms) {
        return;
    }
    // An earlier account with the same name may have left transfers.
    let since_ms = times.opens_ms.max(state.partners.accounts().get(account).map_or(0, |row| row.created_ms));
    let rows = state.transfers.of_account(account, TransferId(u64::MAX)).take(EARLIER_UPLOADS_MAX);
    let files = rows.take_while(|row| row.stored_ms >= since_ms).filter_map(|row| sound_upload(state, row));
    for file in files.filter(|file| file.is_among(&expectation.files)) {
        watch.count_again([&file]);
    }
    if is_mailbox(state, account) || !expectation.files.folder.is_empty() {
        let actions = state.tracking.actions_of(account, u64::MAX).take(EARLIER_UPLOADS_MAX);
        let files: Vec<_> = actions.filter_map(|(_, action)| sound_receipt(state, action)).collect();
        for file in
            files.iter().rev().filter(|file| file.transferred_ms >= since_ms && file.is_among(&expectation.files))
        {
            watch.count(file);
        }
    }
}

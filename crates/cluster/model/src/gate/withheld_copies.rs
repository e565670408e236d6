//! Copies that enter a shared folder before their run has checked them. The gate counts them immediately to prevent repetitions, but
//! reports show them as delivered only once they are readable.

use super::copies::DeliveryKey;
use super::passage::Recipient;
use super::share_entries::repeated_file;
use super::shares::share_with_digest;
use crate::files::{FileRecord, OwnedPath, Walk};
use crate::ids::TransferId;
use crate::names::AccountName;
use crate::queue::EventRecord;
use crate::routes::{Step, passing_steps};
use crate::state::State;
use crate::transfers::{self, KnownName, MarkChange, NameScope, Transfer, Undelivered};
use crate::{Feature, reconciliation};

const SEARCHED_FILES_MAX: usize = 100_000;

/// Whether other accounts cannot read the run's file before a check from `step` on has passed it.
fn awaits_check(state: &State, event: &EventRecord, step: u32, file: TransferId) -> bool {
    let mut ahead = event.route.steps.iter().take_while(|step| **step != Step::OnFailure).skip(step as usize);
    if event.file().is_some_and(|own| own.transfer == file) {
        ahead.any(Step::is_check)
    } else {
        !state.gate.is_guarded(file) && ahead.any(|step| step.kind() == "guard")
    }
}

/// Marks the copy that `step` has just recorded, if it is not readable yet. Returns whether it has done so. `earlier` is the twin, or the
/// file itself, that the copy repeats.
pub(super) fn withhold_copy(
    state: &mut State,
    event: &EventRecord,
    step: u32,
    key: &DeliveryKey,
    earlier: Option<TransferId>,
) -> bool {
    let is_withheld = state.formats().has(Feature::BalancedDays) && awaits_check(state, event, step, key.file);
    if is_withheld {
        state.gate.deliveries.update(key, |record| {
            let is_first = record.times == 1;
            record.is_withheld |= is_first;
            record.withheld_repeats += u32::from(earlier.is_some_and(|other| other == key.file || !is_first));
        });
    }
    is_withheld
}

fn withheld_copies(state: &State, file: TransferId) -> Vec<DeliveryKey> {
    state.gate.records_of(file).filter(|(_, record)| record.has_withheld_copy()).map(|(key, _)| key.clone()).collect()
}

pub(super) fn has_withheld_copy(state: &State, file: TransferId) -> bool {
    state.gate.records_of(file).any(|(_, record)| record.has_withheld_copy())
}

/// The account whose folder the recipient is.
fn owner_of(state: &State, recipient: &Recipient) -> Option<AccountName> {
    match recipient {
        Recipient::SharedFolder(digest) => share_with_digest(state, *digest).map(|share| share.owner),
        Recipient::Account(account) => AccountName::parse(account).ok(),
        _ => None,
    }
}

/// Whether the file has entered the account's folders, but only as copies that have not been readable yet.
pub(crate) fn has_only_withheld_copies(state: &State, file: TransferId, account: &AccountName) -> bool {
    let is_there = |key: &DeliveryKey| owner_of(state, &key.recipient).as_ref() == Some(account);
    // A run without a guard has left no record of its copy.
    let is_from_earlier_run = |row: &Transfer| {
        row.receivers().iter().any(|one| one.account == *account && row.resubmitted_from(one.at_ms + 1).is_some())
    };
    has_withheld_copy(state, file) && !state.transfer(file).is_some_and(is_from_earlier_run) && {
        let mut records = state.gate.records_of(file).filter(|(key, _)| is_there(key)).peekable();
        records.peek().is_some() && records.all(|(_, record)| record.is_withheld)
    }
}

/// Takes the copies that were never readable out of the record.
fn forget_copies(state: &mut State, key: &DeliveryKey) {
    if let Some(owner) =
        owner_of(state, &key.recipient).filter(|owner| has_only_withheld_copies(state, key.file, owner))
        && state
            .gate
            .records_of(key.file)
            .filter(|(_, record)| record.is_withheld)
            .all(|(other, _)| other == key || owner_of(state, &other.recipient).as_ref() != Some(&owner))
        && !may_lie_elsewhere_in_share(state, key.file)
    {
        state.transfers.change(key.file, |row| row.remove_receiver(&owner));
    }
    if state
        .gate
        .deliveries
        .get(key)
        .is_some_and(|record| record.is_withheld || record.times <= record.withheld_repeats)
    {
        state.gate.deliveries.remove(key);
    } else {
        state.gate.deliveries.update(key, |record| record.times -= std::mem::take(&mut record.withheld_repeats));
    }
}

/// The result of looking for a copy in its shared folder.
pub(crate) enum CopySearch {
    Found {
        account: AccountName,
        path: String,
    },
    Gone,
    /// The folder has too many files.
    Unknown,
}

/// The time before which the file's copies in the shared folder were all readable. A moved file keeps its time, so only `copy` has one.
fn readable_until_ms(state: &State, event: &EventRecord, key: &DeliveryKey) -> u64 {
    let is_own_repeat = state.gate.deliveries.get(key).is_some_and(|record| {
        let is_copied = event.route.steps.get(record.step as usize).is_some_and(|step| step.kind() == "copy");
        !record.is_withheld && record.withheld_repeats == 1 && record.run == event.id && is_copied
    });
    if is_own_repeat { event.created_ms } else { 0 }
}

/// A row keeps no name from the move of a folder, so the shared folder is searched unless a known name has the copy.
fn search_copy(state: &State, key: &DeliveryKey, since_ms: u64) -> CopySearch {
    let Recipient::SharedFolder(digest) = key.recipient else { return CopySearch::Gone };
    let Some(share) = share_with_digest(state, digest) else { return CopySearch::Unknown };
    let row = state.transfer(key.file);
    let upload = row.map(|row| state.place(&row.account, row.path.as_str()));
    let is_copy = |at: &OwnedPath<'_>, entry: &FileRecord| {
        entry.arrived_ms >= since_ms
            && state.gate.is_contained_in(key.file, entry)
            && at.is_within(&share)
            && upload.as_ref() != Some(at)
    };
    for name in row.into_iter().flat_map(|row| row.names()) {
        if let NameScope::Account(account) = &name.place
            && let Some(entry) = state.file(account, &name.path)
            && is_copy(&state.place(account, name.path.as_str()), entry)
        {
            return CopySearch::Found { account: account.clone(), path: name.path.to_string() };
        }
    }

    let mut files = state.folder(&share.owner, &share.path).into_iter().flat_map(|folder| Walk::of(folder).files());
    for (rest, entry) in
        files.by_ref().take(SEARCHED_FILES_MAX).filter(|(_, one)| state.gate.is_contained_in(key.file, one))
    {
        let at = OwnedPath { owner: share.owner.clone(), path: format!("{}/{rest}", share.path).into() };
        if is_copy(&at, entry) {
            return CopySearch::Found { account: at.owner, path: at.path.trim_start_matches('/').to_owned() };
        }
    }
    if files.next().is_some() { CopySearch::Unknown } else { CopySearch::Gone }
}

/// A copy of a stopped file that a resubmission would make readable beside its new one.
pub(crate) fn stopped_copy(state: &State, file: TransferId) -> CopySearch {
    let keys = withheld_copies(state, file);
    let mut found = keys.iter().filter(|_| state.gate.has_bar(file)).map(|key| search_copy(state, key, 0));
    found.find(|one| !matches!(one, CopySearch::Gone)).unwrap_or(CopySearch::Gone)
}

pub fn was_readable_in_share(state: &State, file: TransferId) -> bool {
    let mut records = state.gate.records_of(file);
    records.any(|(key, record)| matches!(key.recipient, Recipient::SharedFolder(_)) && !record.is_withheld)
}

/// Reports the copies that the run's progress has made readable.
pub(crate) fn note_readable_copies(state: &mut State, event: &EventRecord) {
    if state.partners.groups().is_empty() || state.gate.deliveries.is_empty() {
        return;
    }
    let end = event.route.steps.len() as u32;
    let step = state.queue.events().get(&event.id).map_or(end, |run| state.runs.open_step(run));
    for file in transfers::transfers_of_run(state, event) {
        let mut copies = withheld_copies(state, file);
        if copies.is_empty() || super::is_withheld(state, file, None) || awaits_check(state, event, step, file) {
            continue;
        }
        let is_gone = |key: &mut DeliveryKey| {
            matches!(search_copy(state, key, readable_until_ms(state, event, key)), CopySearch::Gone)
        };
        for key in copies.extract_if(.., is_gone).collect::<Vec<_>>() {
            forget_copies(state, &key);
        }
        report_copies(state, event, step, file, &copies);
    }
}

/// Marks the upload of a completed run if its only delivery was a copy that left its shared folder before anybody could read it.
pub(crate) fn note_lost_copy(state: &mut State, event: &EventRecord) {
    let steps = &event.route.steps;
    if state.partners.groups().is_empty() || !event.route.has_guard() || passing_steps(steps).next().is_some() {
        return;
    }
    let Some(row) = event.file().and_then(|own| state.transfer(own.transfer)) else { return };
    let checked = &steps[..steps.iter().rposition(Step::is_check).unwrap_or(0)];
    let is_in_share = |name: &KnownName| matches!(&name.place, NameScope::Account(account) if state.share_around(account, &name.path).is_some());
    let file = row.id;
    let is_present =
        |name: &KnownName| state.file(&row.account, &name.path).is_some_and(|entry| entry.transfer == file);
    let is_lost = state.formats().has(Feature::BalancedDays)
        && checked.iter().any(|step| !step.is_check())
        && row.names().iter().any(is_in_share)
        && !row.names().iter().any(|name| is_in_share(name) && is_present(name))
        && event.account == row.account
        && row.receivers().is_empty()
        && !state.runs.run_notes(event.id).is_some_and(|notes| notes.repeats_processed)
        && !super::certainty::may_have_arrived(state, file)
        && row.mark().is_none()
        && !may_lie_elsewhere_in_share(state, file)
        && !super::shared_again::awaits_later_run(state, row);
    if is_lost {
        transfers::change_mark(state, file, MarkChange::Set(Undelivered::Gone));
        reconciliation::note_unread(state, file);
    }
}

/// Whether the sender itself has put the file into a shared folder, which leaves no record of a step.
fn may_lie_elsewhere_in_share(state: &State, file: TransferId) -> bool {
    state.gate.standings.get(&file).is_some_and(|row| !row.shared_by_sender.is_empty())
        || state.transfer(file).is_none_or(|row| state.share_around(&row.account, &row.path).is_some())
}

fn report_copies(state: &mut State, event: &EventRecord, step: u32, file: TransferId, copies: &[DeliveryKey]) {
    let mut has_first = false;
    let mut has_repeat = false;
    for key in copies {
        state.gate.deliveries.update(key, |record| {
            has_first |= record.is_withheld && record.times > record.withheld_repeats;
            has_repeat |= record.withheld_repeats > 0;
            record.is_withheld = false;
            record.withheld_repeats = 0;
        });
    }

    let twin = copies.iter().find_map(|key| repeated_file(state, event, key).filter(|other| *other != file));
    if has_first {
        reconciliation::note_shared_copy(state, event, step, file, twin);
    }
    // The parts of a twin make one repetition.
    if has_repeat && !(has_first && twin.is_some()) {
        reconciliation::note_shared_copy(state, event, step, file, twin.or(Some(file)));
    }
}

/// Call this for a resubmission that has found no [`stopped_copy`].
pub(super) fn forget_withheld_copies(state: &mut State, file: TransferId) {
    if state.gate.has_bar(file) {
        for key in withheld_copies(state, file) {
            forget_copies(state, &key);
        }
    }
}

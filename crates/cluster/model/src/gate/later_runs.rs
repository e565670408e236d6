//! Guarded files that only a later run delivers: a schedule that shares them, or a run of their shared folder's owner. Such a file
//! depends on its name until then.

use super::passage::Recipient;
use super::shares::{awaited_sharing, digest_of_share, has_entered_share};
use super::standing::is_shared;
use crate::Feature;
use crate::files::{FileRecord, WayIn};
use crate::ids::TransferId;
use crate::names::{AccountName, FilePath};
use crate::queue::{EventRecord, FileSubject};
use crate::routes::{ShareOutlook, all_routes_of, passing_steps, rests, wait_for_run};
use crate::runs;
use crate::state::State;
use crate::transfers::{self, MarkChange, Undelivered};

/// Whether a destination other than a shared folder may have the file.
pub(crate) fn has_gone_beyond_shares(state: &State, file: TransferId) -> bool {
    state.gate.records_of(file).any(|(key, _)| !matches!(key.recipient, Recipient::SharedFolder(_)))
}

/// Whether a run of the folder's owner is yet to take the file to its first guard, or to deliver the guarded file.
pub(crate) fn awaits_owner(state: &State, account: &AccountName, path: &FilePath, file: TransferId) -> bool {
    if is_shared(file)
        || !state.formats().has(Feature::BalancedDays)
        || has_gone_beyond_shares(state, file)
        || crate::parameters::temporary_names(state).contain(path.file_name())
    {
        return false;
    }
    let at = state.place(account, path.as_str());
    let Ok(path) = FilePath::parse(&at.path) else { return false };
    if state.gate.is_guarded(file) {
        return wait_for_run(state, &at.owner, &path).is_some();
    }
    let mut guarded = all_routes_of(state, &at.owner).filter(|route| route.has_guard());
    guarded.any(|route| !rests(state, &at.owner, route) && route.selects_for_guard(&path, false))
}

/// Like [`awaits_owner`], if the folder belongs to another account.
pub(crate) fn awaits_other_owner(state: &State, account: &AccountName, path: &FilePath, file: TransferId) -> bool {
    !state.partners.groups().is_empty()
        && state.owner_of(account, path.as_str()) != *account
        && awaits_owner(state, account, path, file)
}

/// Whether any later run is set up to deliver a file with this name.
pub(super) fn is_awaited_at(state: &State, account: &AccountName, path: &FilePath, file: TransferId) -> bool {
    wait_for_run(state, account, path).is_some()
        || awaited_sharing(state, account, file, std::slice::from_ref(path), None).is_some()
}

/// The names under which the account still has these contents.
pub(super) fn present_names<'a>(state: &'a State, account: &AccountName, file: &'a FileSubject) -> Vec<&'a FilePath> {
    let later = state.transfer(file.transfer).into_iter().flat_map(|row| row.names()).map(|name| &name.path);
    later.chain([&file.path]).filter(|path| runs::is_in_folder(state, account, path, file.blob)).collect()
}

/// Marks the upload of a completed run if its sender has taken it from the schedule that would have delivered or shared it.
pub(crate) fn note_stranded_upload(state: &mut State, event: &EventRecord) {
    let Some(own) = event.file() else { return };
    let account = &event.account;
    let file = own.transfer;
    let is_on_its_way =
        |path: &FilePath| state.share_around(account, path).is_some() || is_awaited_at(state, account, path, file);
    let was_for_sharing =
        || awaited_sharing(state, account, file, std::slice::from_ref(&own.path), None) == Some(ShareOutlook::Certain);
    let was_for_delivery = || {
        state.formats().has(Feature::BalancedDays)
            && wait_for_run(state, account, &own.path).is_some()
            && !event.route.steps.iter().any(|step| matches!(step.kind(), "delete" | "afterwards"))
            && state.queue.events_of_contents(own.blob).next().is_none()
    };
    let is_stranded = state.gate.is_unsent(file)
        && passing_steps(&event.route.steps).next().is_none()
        && (was_for_sharing() || was_for_delivery())
        && matches!(state.runs.work_files(event).as_slice(), [one] if one.file == *own)
        && !present_names(state, account, own).into_iter().any(is_on_its_way)
        && runs::contents_selected_by_others(state, account).all(|blob| blob != own.blob);
    if is_stranded && state.transfer(file).is_some_and(|row| row.mark().is_none()) {
        transfers::change_mark(state, file, MarkChange::Set(Undelivered::Gone));
    }
}

/// Whether [`doubles_shared_copy`] needs this name of the file.
pub(crate) fn is_payment_in_share(state: &State, account: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
    state.gate.is_guarded(file.transfer)
        && state.share_around(account, path).is_some()
        && state.formats().has(Feature::BalancedDays)
}

/// Whether a partner would bring its guarded file into a shared folder that has had it, or that a step will give a copy.
pub(super) fn doubles_shared_copy(
    state: &State,
    way: WayIn,
    account: &AccountName,
    from: &FilePath,
    to: &FilePath,
    file: &FileRecord,
) -> bool {
    let Some(share) = state.share_around(account, to) else { return false };
    let is_in_share = |path: &FilePath| state.place(account, path.as_str()).is_within(&share);
    if !state.formats().has(Feature::BalancedDays) || is_in_share(from) {
        return false;
    }
    let will_share = |run: &EventRecord| {
        let mut ahead = run.route.steps.iter().skip(state.runs.open_step(run) as usize);
        run.account == *account
            && run.route.has_guard()
            && ahead.any(|step| step.sharing_of(state, account, from).is_some())
    };
    let keeps_contents =
        || way == WayIn::Copy || runs::contents_selected_by_others(state, account).any(|blob| blob == file.blob);
    // An upload into another shared folder has a record of its own.
    let has_entered = if state.share_around(account, from).is_some() {
        let recipient = Recipient::SharedFolder(digest_of_share(&share.owner, &share.path));
        state.gate.records_of(file.transfer).any(|(key, _)| key.recipient == recipient)
    } else {
        has_entered_share(state, file.transfer)
    };
    let upload = state.transfer(file.transfer).filter(|row| row.account == *account);
    let sender = state.gate.standings.get(&file.transfer).and_then(|row| row.sender.as_ref());
    let is_sender = state.transfer(file.transfer).map(|row| &row.account).or(sender) == Some(account);
    let runs = || state.queue.events_of_contents(file.blob).filter(|run| run.account == *account);
    let is_payment = state.gate.is_guarded(file.transfer) || runs().any(|run| run.route.has_guard());
    let later_names = upload.into_iter().flat_map(|row| row.names()).map(|name| &name.path);
    let mut names =
        later_names.chain(upload.map(|row| &row.path)).chain(runs().filter_map(|run| Some(&run.file()?.path)));
    // The gate has no record of a partner's own copy or move, and a reader may have collected and deleted that file.
    let was_readable = is_sender && state.gate.has_passed_guard(file.transfer);
    let is_lost = upload.is_some_and(|row| row.mark() == Some(&Undelivered::Gone));
    let may_be_collected =
        |path: &FilePath| (was_readable && !is_lost) || runs::is_in_folder(state, account, path, file.blob);
    let has_been_there = is_payment && names.any(|path| is_in_share(path) && may_be_collected(path));
    let has_unknown_names = was_readable && state.transfer(file.transfer).is_none_or(|row| !row.has_room_for_name(to));
    (has_entered && is_sender)
        || has_been_there
        || has_unknown_names
        || state.queue.events_of_contents(file.blob).any(will_share)
        || (awaited_sharing(state, account, file.transfer, std::slice::from_ref(from), None).is_some()
            && keeps_contents())
}

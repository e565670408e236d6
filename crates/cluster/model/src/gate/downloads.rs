//! A member's checked file that the owner of a shared folder downloads and clears away, instead of leaving it to a run.

use super::verdicts::mark_if_uncollected;
use super::{awaits_owner, has_entered_share};
use crate::expectations::ResumedDownloads;
use crate::files::{FileRecord, Walk, shares_folder};
use crate::formats::Feature;
use crate::ids::TransferId;
use crate::names::{AccountName, FilePath};
use crate::queue::EventRecord;
use crate::reconciliation::{self, is_left_to, uploader_of};
use crate::runs::WorkFile;
use crate::state::State;
use crate::tracking::{Activity, ActivityKind};
use crate::transfers::{self, MarkChange, Undelivered};
use crate::{DownloadedFile, outcomes, runs};

fn sender_of(state: &State, file: TransferId) -> Option<&AccountName> {
    uploader_of(state, file).or_else(|| state.gate.standings.get(&file)?.sender.as_ref())
}

/// Whether a member's file waits for a run of its folder's owner. The member has uploaded it there, or a step has shared it.
pub(super) fn is_left_to_owner(state: &State, account: &AccountName, path: &FilePath, file: TransferId) -> bool {
    let owner = state.owner_of(account, path.as_str());
    let is_shared_by_step = || {
        has_entered_share(state, file)
            && sender_of(state, file).is_some_and(|sender| *sender != owner)
            && (awaits_owner(state, account, path, file) || outcomes::awaits_outcome(state, file))
    };
    is_left_to(state, &owner, file) || is_shared_by_step()
}

/// Whether the file is readable in the account's own folder, and still waits for a run of that account.
fn is_readable_for_owner(state: &State, account: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
    has_entered_share(state, file.transfer)
        && is_left_to_owner(state, account, path, file.transfer)
        && state.owner_of(account, path.as_str()) == *account
        && !state.gate.has_bar(file.transfer)
        && state.queue.events_of_contents(file.blob).next().is_none()
}

/// The same, if no run has selected the file.
fn is_ready_for_owner(state: &State, account: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
    is_readable_for_owner(state, account, path, file)
        && runs::contents_selected_by_others(state, account).all(|blob| blob != file.blob)
}

fn is_downloaded(state: &State, account: &AccountName, file: &FileRecord) -> bool {
    file.fetched_ms.is_some() || ResumedDownloads::of(state, account).completed_ms(file.transfer, file.sha256).is_some()
}

fn note_taken(state: &mut State, owner: &AccountName, file: TransferId) {
    reconciliation::note_download_by_owner(state, file);
    outcomes::note_download_by_owner(state, owner, file);
}

/// Call this when the file leaves the reach of all runs, for any reason. Returns whether a download has delivered it.
pub(super) fn settle_by_download(state: &mut State, account: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
    if !has_entered_share(state, file.transfer) {
        return false;
    }
    let at = state.place(account, path.as_str());
    let Ok(path) = FilePath::parse(&at.path) else { return false };
    let owner = at.owner;
    let is_taken = is_ready_for_owner(state, &owner, &path, file) && is_downloaded(state, &owner, file);
    if is_taken {
        note_taken(state, &owner, file.transfer);
    }
    is_taken
}

/// Settles the downloaded files among those that a run has selected only to delete them.
pub(crate) fn note_clean_up(state: &mut State, event: &EventRecord, files: &[WorkFile]) {
    let steps = &event.route.steps;
    let only_deletes = steps.iter().all(|step| matches!(step.kind(), "schedule" | "select" | "delete"))
        && steps.iter().any(|step| step.kind() == "delete");
    if !only_deletes || state.partners.groups().is_empty() {
        return;
    }
    for WorkFile { account, file } in files {
        let is_taken = state.file(account, &file.path).is_some_and(|stored| {
            is_readable_for_owner(state, account, &file.path, stored) && is_downloaded(state, account, stored)
        });
        if is_taken && state.gate.is_in_one_piece(file.transfer) {
            note_taken(state, account, file.transfer);
        }
    }
}

/// Follows the record of an owner's download. The owner may have claimed the file by a rename, or the file may have gone since.
pub(crate) fn follow_download(state: &mut State, download: &Activity) {
    let account = &download.account;
    if download.kind != ActivityKind::Download
        || download.is_through_staff_link()
        || state.partners.groups().is_empty()
        || !state.formats().has(Feature::BalancedDays)
        || state.owner_of(account, &download.path) != *account
    {
        return;
    }
    let Ok(path) = FilePath::parse(&download.path) else { return };
    if let Some(file) = state.file(account, &path).filter(|file| has_entered_share(state, file.transfer)).cloned()
        && !awaits_owner(state, account, &path, file.transfer)
    {
        settle_by_download(state, account, &path, &file);
    }

    let Some(DownloadedFile { transfer, sha256, .. }) = download.downloaded_file() else { return };
    let gone = Some(Undelivered::Gone);
    // The mark does not say which part of an archive has gone.
    let is_misreported = has_entered_share(state, transfer)
        && state.gate.is_in_one_piece(transfer)
        && state.transfer(transfer).is_some_and(|row| row.account != *account && row.mark() == gone.as_ref())
        && (download.fetched.is_some()
            || ResumedDownloads::of(state, account).completed_ms(transfer, sha256).is_some());
    if is_misreported {
        note_taken(state, account, transfer);
        transfers::change_mark(state, transfer, MarkChange::Replace { from: gone, to: None });
    }
}

/// Follows a partner's rename of a file, or of its folder.
pub(crate) fn note_filing(state: &mut State, account: &AccountName, from: &FilePath, to: &FilePath, file: &FileRecord) {
    if state.partners.groups().is_empty() || awaits_owner(state, account, to, file.transfer) {
        return;
    }
    // The owner, in contrast, may claim a file by a rename, and download it afterwards.
    let is_by_member = has_entered_share(state, file.transfer) && state.owner_of(account, from.as_str()) != *account;
    if !settle_by_download(state, account, from, file) && is_by_member {
        mark_if_uncollected(state, account, from, file);
    }
}

/// Whether a member only reads back its own upload, which the owner has yet to take.
pub(crate) fn is_read_back(state: &State, account: &AccountName, path: &str) -> bool {
    let is_own_upload = |path: FilePath| {
        let file = state.file(account, &path).map(|file| file.transfer);
        file.is_some_and(|file| {
            sender_of(state, file) == Some(account) && is_left_to_owner(state, account, &path, file)
        })
    };
    state.owner_of(account, path) != *account
        && state.formats().has(Feature::BalancedDays)
        && FilePath::parse(path).is_ok_and(is_own_upload)
}

/// Whether a download that is not on record yet would change the effect of removing this entry, or of renaming it `to` another path.
pub fn depends_on_download(state: &State, account: &AccountName, path: &FilePath, to: Option<&FilePath>) -> bool {
    let is_undecided = |path: &FilePath, file: &FileRecord| {
        is_ready_for_owner(state, account, path, file) && !is_downloaded(state, account, file)
    };
    let Some(entry) = state.entry(account, path.as_str()).filter(|_| shares_folder(state, account)) else {
        return false;
    };
    let mut below = entry.folder().into_iter().flat_map(|folder| Walk::of(folder).files()).take(state.limits.run_files);
    let stays = |file: &FileRecord| to.is_some_and(|to| awaits_owner(state, account, to, file.transfer));
    entry.file().is_some_and(|file| is_undecided(path, file) && !stays(file))
        || below
            .any(|(rest, file)| FilePath::parse(&format!("{path}/{rest}")).is_ok_and(|path| is_undecided(&path, file)))
}

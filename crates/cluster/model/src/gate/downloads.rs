//! A member's checked file that the owner of a shared folder downloads and clears away, instead of leaving it to a run.

use super::{awaits_owner, has_entered_share};
use crate::files::{FileRecord, Walk, shares_folder};
use crate::formats::Feature;
use crate::names::{AccountName, FilePath};
use crate::reconciliation::{self, is_left_to, uploader_of};
use crate::state::State;
use crate::{outcomes, runs};

/// Whether the file is readable in the account's own folder, and still waits for a run of that account. `path` may be a folder above it.
fn is_ready_for_owner(state: &State, account: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
    has_entered_share(state, file.transfer)
        && is_left_to(state, account, file.transfer)
        && state.owner_of(account, path.as_str()) == *account
        && !state.gate.has_bar(file.transfer)
        && state.queue.events_of_contents(file.blob).next().is_none()
        && runs::contents_selected_by_others(state, account).all(|blob| blob != file.blob)
}

pub(super) fn is_taken_by_download(state: &State, account: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
    file.fetched_ms.is_some() && is_ready_for_owner(state, account, path, file)
}

pub(super) fn note_taken(state: &mut State, owner: &AccountName, file: &FileRecord) {
    reconciliation::note_download_by_owner(state, file.transfer);
    outcomes::note_download_by_owner(state, owner, file.transfer);
}

/// Follows a partner's rename of a file, or of its folder.
pub(crate) fn note_filing(state: &mut State, account: &AccountName, from: &FilePath, to: &FilePath, file: &FileRecord) {
    if is_taken_by_download(state, account, from, file) && !awaits_owner(state, account, to, file.transfer) {
        note_taken(state, account, file);
    }
}

/// Whether a member only reads back its own upload, which the owner has yet to take.
pub(crate) fn is_read_back(state: &State, account: &AccountName, path: &str) -> bool {
    let owner = state.owner_of(account, path);
    let is_own_upload = |file: &FileRecord| {
        uploader_of(state, file.transfer) == Some(account) && is_left_to(state, &owner, file.transfer)
    };
    owner != *account
        && state.formats().has(Feature::BalancedDays)
        && FilePath::parse(path).is_ok_and(|path| state.file(account, &path).is_some_and(is_own_upload))
}

/// Whether a download that is not on record yet would change the effect of removing this entry, or of renaming it `to` another path.
pub fn depends_on_download(state: &State, account: &AccountName, path: &FilePath, to: Option<&FilePath>) -> bool {
    let is_undecided = |file: &FileRecord| file.fetched_ms.is_none() && is_ready_for_owner(state, account, path, file);
    let Some(entry) = state.entry(account, path.as_str()).filter(|_| shares_folder(state, account)) else {
        return false;
    };
    let mut below = entry.folder().into_iter().flat_map(|folder| Walk::of(folder).files()).take(state.limits.run_files);
    let stays = |file: &FileRecord| to.is_some_and(|to| awaits_owner(state, account, to, file.transfer));
    entry.file().is_some_and(|file| is_undecided(file) && !stays(file)) || below.any(|(_, file)| is_undecided(file))
}

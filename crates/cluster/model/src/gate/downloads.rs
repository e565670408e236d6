//! A member's checked file that the owner of a shared folder downloads and clears away, instead of leaving it to a run.

use super::parts::{
    PartFate, is_awaited_by_owner, is_in_run, is_taken_in_parts, note_lost_part, note_moved_part, settle_parts,
};
use super::verdicts::mark_if_uncollected;
use super::{awaits_owner, has_entered_share, has_gone_beyond_shares};
use crate::files::{FileRecord, Folder, Walk, shares_folder};
use crate::formats::Feature;
use crate::ids::{BlobId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::outcome::Rejection;
use crate::reconciliation::{is_left_to, uploader_of};
use crate::routes::wait_for_run;
use crate::state::State;
use crate::tracking::{Activity, ActivityKind};
use crate::transfers::Undelivered;
use crate::{TooManyWaitingFiles, outcomes};

/// Bounds the search for waiting files in a large folder.
const SEARCHED_FILES_MAX: usize = 100_000;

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

/// Whether the file is readable in the account's own folder, and still waits for a run of that account to select it.
fn is_ready_for_owner(state: &State, account: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
    let is_open =
        matches!(state.gate.fate_of(file.transfer, file.blob), Some(PartFate::Awaited | PartFate::Downloaded));
    has_entered_share(state, file.transfer)
        && ((is_open && sender_of(state, file.transfer) != Some(account))
            || is_left_to_owner(state, account, path, file.transfer))
        && state.owner_of(account, path.as_str()) == *account
        && !state.gate.has_bar(file.transfer)
        && state.queue.events_of_contents(file.blob).next().is_none()
        && !is_in_run(state, account, file.blob)
}

fn is_downloaded(state: &State, file: &FileRecord) -> bool {
    file.fetched_ms.is_some()
        || matches!(state.gate.fate_of(file.transfer, file.blob), Some(PartFate::Downloaded | PartFate::Taken))
        || state.gate.has_sent_all_pieces(file.transfer, file.sha256)
}

/// Call this when the file leaves the reach of all runs, for any reason. Returns whether a download has delivered it.
pub(super) fn settle_by_download(state: &mut State, account: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
    if !has_entered_share(state, file.transfer) {
        return false;
    }
    let at = state.place(account, path.as_str());
    let Ok(path) = FilePath::parse(&at.path) else { return false };
    let owner = at.owner;
    let is_taken = is_ready_for_owner(state, &owner, &path, file) && is_downloaded(state, file);
    if is_taken {
        note_taken(state, &owner, file.transfer, file.blob);
    }
    is_taken
}

fn note_taken(state: &mut State, owner: &AccountName, file: TransferId, contents: BlobId) {
    let packed: Vec<_> = state.gate.packed_in(file, contents).collect();
    for one in [file].into_iter().chain(packed) {
        settle_parts(state, owner, one, &[(contents, PartFate::Taken)]);
    }
}

/// The file and the contents that the account has now downloaded in full, if they have entered a shared folder.
fn completed_by(state: &State, download: &Activity, present: Option<&FileRecord>) -> Option<(TransferId, BlobId)> {
    let recorded = download.downloaded_file();
    let file = recorded
        .map(|one| one.transfer)
        .or_else(|| present.filter(|file| Some(file.blob) == download.fetched).map(|file| file.transfer));
    let file = file.filter(|file| has_entered_share(state, *file))?;
    if let Some(contents) = download.fetched {
        return Some((file, contents));
    }
    let sha256 = recorded.map(|one| one.sha256).filter(|sha256| state.gate.has_sent_all_pieces(file, *sha256))?;
    let stored = present.filter(|one| one.transfer == file && one.sha256 == sha256).map(|one| one.blob);
    let whole = state.transfer(file).filter(|_| state.gate.is_in_one_piece(file)).map(|row| row.blob);
    Some((file, stored.or(whole)?))
}

/// Records an owner's download. The owner may have claimed the file by a rename, or the file may have gone since.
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
    super::pieces::note_piece(state, download);
    let Ok(path) = FilePath::parse(&download.path) else { return };
    let present = state.file(account, &path).cloned();
    let Some((file, contents)) = completed_by(state, download, present.as_ref()) else { return };
    let present = present.filter(|one| one.blob == contents);
    let fate = state.gate.fate_of(file, contents);
    let is_delivered_otherwise = match fate {
        None => has_gone_beyond_shares(state, file),
        Some(PartFate::Selected) => has_gone_beyond_shares(state, file) || is_in_run(state, account, contents),
        Some(fate) => fate == PartFate::Taken,
    };
    if is_delivered_otherwise || sender_of(state, file) == Some(account) || state.gate.has_bar(file) {
        return;
    }

    let is_marked = state.transfer(file).is_some_and(|row| row.mark() == Some(&Undelivered::Gone));
    let is_gone = (fate.is_none() && is_marked) || !state.has_live_contents(contents);
    // Without a fate, the mark does not say which part of an archive has gone.
    if fate.is_none() && !state.gate.is_in_one_piece(file) {
        return;
    }
    if fate == Some(PartFate::Lost) || is_gone {
        return note_taken(state, account, file, contents);
    }
    if fate.is_some() || is_left_to_owner(state, account, &path, file) {
        state.gate.set_fates(file, &[(contents, PartFate::Downloaded)]);
    }
    if let Some(present) = present.filter(|_| !awaits_owner(state, account, &path, file)) {
        settle_by_download(state, account, &path, &present);
    }
}

/// Follows a partner's rename of a file, or of its folder.
pub(crate) fn note_filing(state: &mut State, account: &AccountName, from: &FilePath, to: &FilePath, file: &FileRecord) {
    note_moved_part(state, account, from, to, file);
    let is_awaited_part =
        || is_taken_in_parts(state, file.transfer) && is_awaited_by_owner(state, account, to, file.transfer);
    if state.partners.groups().is_empty() || awaits_owner(state, account, to, file.transfer) || is_awaited_part() {
        return;
    }
    // The owner, in contrast, may claim a file by a rename, and download it afterwards.
    let is_by_member = has_entered_share(state, file.transfer) && state.owner_of(account, from.as_str()) != *account;
    if settle_by_download(state, account, from, file) || !is_by_member {
        return;
    }
    super::packed::note_lost_archive(state, account, from, file);
    if !note_lost_part(state, account, from, file) {
        mark_if_uncollected(state, account, from, file);
    }
}

/// Refuses to move or delete a folder in which files wait for its owner, if one command cannot settle each of them.
pub(crate) fn check_large_folder(
    state: &State,
    account: &AccountName,
    path: &FilePath,
    folder: &Folder,
) -> Result<(), Rejection> {
    if state.share_around(account, path).is_none() || !state.formats().has(Feature::BalancedDays) {
        return Ok(());
    }
    let at = state.place(account, path.as_str());
    let mut files = Walk::of(folder).files().map(|(rest, file)| (format!("{}/{rest}", at.path), file));
    let has_waiting_file = files.by_ref().take(SEARCHED_FILES_MAX).any(|(path, file)| {
        has_entered_share(state, file.transfer)
            && FilePath::parse(&path).is_ok_and(|path| is_ready_for_owner(state, &at.owner, &path, file))
    });
    let is_within_reach = |(path, _): (String, _)| {
        FilePath::parse(&path).is_ok_and(|path| wait_for_run(state, &at.owner, &path).is_some())
    };
    if has_waiting_file || files.next().is_some_and(is_within_reach) {
        return Err(TooManyWaitingFiles { folder: path.clone() }.into());
    }
    Ok(())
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
        is_ready_for_owner(state, account, path, file) && !is_downloaded(state, file)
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

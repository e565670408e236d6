//! Recognises a fetched file that its account has fetched before, from whichever site or folder.

use super::digest_of;
use crate::FileStored;
use crate::ids::TransferId;
use crate::runs::{FetchedFile, RemoteFate};
use crate::state::State;

/// Remembers a file that has just been stored, and returns whether it may be a copy. Contents without an
/// [amount](FetchedFile::DOWNLOADS_WITH_AMOUNTS) are often equal, so their name and time must match too.
pub(crate) fn note_recent_fetch(
    state: &mut State,
    transfer: TransferId,
    file: &FileStored,
    modified_ms: Option<u64>,
    may_have_amount: bool,
) -> bool {
    let FileStored { account, path, blob, sha256, .. } = file;
    let incarnation = state.partners.accounts().get(account).map_or(0, crate::Account::incarnation);
    let contents = format!("{account} {incarnation} {sha256}");
    let key = match modified_ms {
        _ if may_have_amount => digest_of(&contents),
        // Protocols differ in the precision of a time, so only its seconds count.
        Some(at_ms) => digest_of(&format!("{contents} {} {}", at_ms / 1000, path.file_name())),
        None => return false,
    };
    let since_ms = state.header.clock_ms;
    let is_copy = state.runs.has_recent_fetch(key, since_ms);

    // A backup that no route takes must not make its original look like a copy.
    if state.transfer(transfer).is_some_and(|row| row.event.is_some() || row.awaits_run()) {
        let row = FetchedFile { version: key, blob: *blob, fate: RemoteFate::Deleted, since_ms, checksum: None };
        state.runs.remember_fetch(key, row);
    }
    is_copy
}

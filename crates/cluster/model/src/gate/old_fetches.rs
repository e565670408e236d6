//! The next version of a file that was left at its site may be the same file with another time. Fetches from before release 0.11 have
//! no checksum that would show it.
//! The step itself marks other downloads that may be copies, or incomplete.

use super::Gate;
use crate::ids::{BlobId, Sha256, TransferId};
use crate::state::State;
use crate::{Feature, FetchedFile, RemoteFate};

/// Whether a download with this checksum may repeat the file of a row from before the upgrade.
pub(crate) fn may_repeat_old_fetch(state: &State, row: &FetchedFile, checksum: Sha256) -> bool {
    if row.checksum.is_some() || row.fate == RemoteFate::Deleted || !state.formats().has(Feature::SafeRecovery) {
        return false;
    }
    let stored = state.contents.clear_digest(row.blob).map(|(_, sha256)| sha256);
    let earlier = stored.or_else(|| state.transfers.upload_of(row.blob).map(|upload| upload.sha256));
    earlier.is_none_or(|earlier| earlier == checksum)
}

/// Makes the gate hold the file before its first delivery.
pub(crate) fn note_old_fetch(gate: &mut Gate, file: TransferId, blob: BlobId) {
    gate.change_standing(file, |row| {
        row.may_repeat_old_fetch = true;
        row.add_contents([blob]);
    });
}

/// Like [`note_old_fetch`], for a download that the step has marked.
pub(crate) fn note_uncertain_download(gate: &mut Gate, file: TransferId, blob: BlobId) {
    gate.change_standing(file, |row| {
        row.is_uncertain_download = true;
        row.add_contents([blob]);
    });
}

//! Recognises a late upload that its partner repeats after the restore. The plan of the restore finds the earlier repetitions.
//!
//! Each restored upload stands for one released repetition, so a partner who always sends the same bytes is not held again and again.

use super::late_files::{LateChange, LateEffect, LateKey, LateRecord, LateRemark};
use crate::files::{Arrival, WayIn};
use crate::formats::Feature;
use crate::holds::Hold;
use crate::ids::{BlobId, TransferId};
use crate::names::FilePath;
use crate::parameters::ROUND_IDS;
use crate::state::State;
use crate::table::{Table, row_digest};
use crate::transfers::{Transfer, TransferState};

/// Long enough for a partner who was away, and shorter than the interval of a monthly standing order.
const REMEMBERED_MS: u64 = 21 * 86_400_000;
/// The transfers that one returning file is compared with.
const EXAMINED_MAX: usize = 10_000;

fn is_temporary(state: &State, path: &FilePath) -> bool {
    crate::parameters::temporary_names(state).contain(path.file_name())
}

fn is_current(state: &State, record: &LateRecord) -> bool {
    state.header.clock_ms < record.source.saturating_add(REMEMBERED_MS)
}

fn remember(state: &mut State, key: LateKey, successor: Option<TransferId>) {
    let remarks = successor.map(LateRemark::SentAgain).into_iter().collect();
    let record = LateRecord { source: state.header.clock_ms, placed: 0, removed: 0, remarks };
    state.recovery.late.restored.insert(key, record);
}

fn sent_again(remarks: &[LateRemark]) -> Option<TransferId> {
    remarks.iter().find_map(|one| if let LateRemark::SentAgain(id) = one { Some(*id) } else { None })
}

/// The transfer as which the partner had repeated `late` before its restore. That one is delivered in its place.
pub(crate) fn successor_of(state: &State, late: TransferId) -> Option<TransferId> {
    let keys = [Some(LateKey::Transfer(late)), state.transfer(late).and_then(|row| repeatable_key(state, row))];
    keys.iter().flatten().find_map(|key| sent_again(&state.recovery.late.restored.get(key)?.remarks))
}

/// Call this before the change's effects. `last_shared` is the newest transfer that both sites had.
pub(super) fn remember_uploads(state: &mut State, change: &LateChange, last_shared: TransferId) {
    for effect in &change.effects {
        let LateEffect::Log(transfer) = effect else { continue };
        let row = &transfer.row;
        let is_late = row.id > last_shared || state.transfer(row.id).is_some_and(|own| is_temporary(state, &own.path));
        if let Some(key) = repeatable_key(state, row).filter(|_| is_late) {
            remember(state, key, sent_again(&change.remarks));
        }
    }
}

/// Call this when unavailable contents come back. Their sender may have been asked to repeat the upload.
pub(super) fn remember_unavailable_upload(state: &mut State, contents: BlobId) {
    let row = state.transfers.by_blob().get(&contents).and_then(|id| state.transfer(*id));
    let Some((row, key)) = row.and_then(|row| Some((row, repeatable_key(state, row)?))) else { return };
    let file = row.id;
    let is_undelivered = row.state != TransferState::Processed || row.awaits_first_delivery();
    if let Some(twin) = is_undelivered.then(|| repetition_of(state, row)).flatten() {
        crate::gate::note_late_twin(&mut state.gate, file, contents, twin);
    }
    remember(state, key, None);
}

/// The later upload that has the row's account and bytes. `UNKNOWN_FILE` unless all transfers since the row's recovery could be read.
fn repetition_of(state: &State, row: &Transfer) -> Option<TransferId> {
    let last_skipped = super::last_skipped_transfer(state).max(row.id.0);
    let mut read = 0;
    for (id, other) in state.transfers.range(TransferId(row.id.0 + 1)..).take(EXAMINED_MAX) {
        if other.account == row.account && other.sha256 == row.sha256 {
            return Some(*id);
        }
        read += u64::from(id.0 > last_skipped && *id <= state.last_transfer());
    }
    let follows_two_recoveries = last_skipped / ROUND_IDS > row.id.0 / ROUND_IDS + 1;
    (follows_two_recoveries || last_skipped + read < state.last_transfer().0).then_some(Hold::UNKNOWN_FILE)
}

fn repeatable_key(state: &State, row: &Transfer) -> Option<LateKey> {
    let is_whole_upload = row.length > 0 && row.brought_contents() && !is_temporary(state, &row.path);
    (is_whole_upload && state.formats().has(Feature::SafeRecovery))
        .then(|| LateKey::Repeatable(row_digest(&row.account, &row.sha256), row.id))
}

/// Makes the gate hold an upload that has the account and the bytes of a restored one.
pub(crate) fn note_repeated_upload(state: &mut State, arrival: &Arrival<'_>) {
    use WayIn::{Append, As2, FinalName, Link, Put, Resumable, Resume, Upload};
    let is_upload = matches!(arrival.way, Upload | Resumable | Append | Resume | As2 | Link | Put | FinalName);
    let restored = &state.recovery.late.restored;
    let file = &arrival.file;
    if restored.is_empty() || !is_upload || restored.contains(&LateKey::Transfer(file.transfer)) {
        return;
    }

    let digest = row_digest(arrival.account, &file.sha256);
    let earlier = LateKey::Repeatable(digest, TransferId(0))..LateKey::Repeatable(digest, file.transfer);
    let found = restored.range(earlier).find(|(_, record)| is_current(state, record)).map(|(key, _)| *key);
    if let Some(LateKey::Repeatable(_, late)) = found {
        crate::gate::note_late_twin(&mut state.gate, file.transfer, file.blob, late);
    }
}

/// Stops expecting repetitions of `late`, because a person has accepted its bytes as a new file.
pub(crate) fn note_released_repetition(state: &mut State, file: TransferId, late: TransferId) {
    if let Some(digest) = state.transfer(file).map(|row| row_digest(&row.account, &row.sha256)) {
        state.recovery.late.restored.remove(&LateKey::Repeatable(digest, late));
    }
}

/// Expects another repetition of `late`, because the sender of a rejected file is likely to try again.
pub(crate) fn note_rejected_repetition(state: &mut State, file: TransferId, late: TransferId) {
    if let Some(digest) = state.transfer(file).map(|row| row_digest(&row.account, &row.sha256)) {
        remember(state, LateKey::Repeatable(digest, late), successor_of(state, late));
    }
}

/// Empties the record of a restore, except for the uploads that partners may still repeat.
pub(super) fn forget_restored_changes(state: &mut State) {
    let former: Table<LateKey, LateRecord> = std::mem::take(&mut state.recovery.late.restored);
    for (key, record) in former.iter() {
        if matches!(key, LateKey::Repeatable(..)) && is_current(state, record) {
            state.recovery.late.restored.insert(*key, record.clone());
        }
    }
}

//! Multipart uploads: opening, appending, joining, finishing, cancelling and expiry.

use super::Uploads;
use super::attempt::{check_marks, lapsed};
use super::upload::{FINISHED_UPLOADS_MAX, LENGTH_UNKNOWN, PartialUpload, UPLOAD_PARTS_MAX, UploadPart};
use crate::command::EncodedCommand;
use crate::contents::{self, BlobRecord};
use crate::files::{self, WayIn};
use crate::ids::UploadId;
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::parameters::Parameters;
use crate::state::State;
use crate::{
    AppendToUpload, BlobTaken, FileStored, JoinUploads, NoSuchUpload, OpenUpload, PutCondition, TooManyParts,
    TooManyUploads, UploadChecksum, UploadLength, UploadOffset, legacy, parameter_names,
};

/// The maximum number of uploads that one command expires. Any others are expired by later ticks.
const EXPIRED_MAX: usize = 256;

impl Uploads {
    /// A replacement row must have the same parts as the old one.
    pub(super) fn put(&mut self, account: &AccountName, id: UploadId, row: PartialUpload) {
        if let Some(former_ms) = self.upload(account, id).map(|former| former.expires_ms) {
            self.expiries.remove(&(former_ms, account.clone(), id));
        }
        self.expiries.insert((row.expires_ms, account.clone(), id));
        if let Some(blob) = row.replaced() {
            self.attempts_by_replaced.insert((blob, account.clone(), id));
        }
        self.rows.insert((account.clone(), id), row);
    }

    fn check_open_uploads(&self, account: &AccountName, parameters: &Parameters) -> Result<(), Rejection> {
        let (open, limit) = self.open_uploads(account, parameters);
        if open >= limit { Err(TooManyUploads { limit }.into()) } else { Ok(()) }
    }

    /// The number of an account's unfinished uploads, and its limit.
    fn open_uploads(&self, account: &AccountName, parameters: &Parameters) -> (u64, u64) {
        let open = self.of_account(account).filter(|(_, row)| row.transfer.is_none() && !row.is_mark()).count();
        (open as u64, parameters.number(parameter_names::MAX_OPEN_UPLOADS, 100))
    }
}

pub(super) fn open_upload(state: &mut State, command: &OpenUpload) -> Result<Outcome, Rejection> {
    let OpenUpload { account, id, path, length, sha256, condition, expires_ms, now_ms } = command;
    if let Some(row) = state.uploads.upload(account, *id) {
        // A long-running attempt renews its row.
        if matches!(row.condition, PutCondition::Attempt(_)) && *expires_ms > row.expires_ms {
            state.uploads.put(account, *id, PartialUpload { expires_ms: *expires_ms, ..row.clone() });
        }
        return Ok(Outcome::Done);
    }
    state.check_target(account, path, if *length == LENGTH_UNKNOWN { 0 } else { *length })?;
    if !matches!(condition, PutCondition::Attempt(Some(_))) {
        state.uploads.check_open_uploads(account, &state.parameters)?;
    } else if let Some(mark) = check_marks(state, account, path)? {
        drop_upload(state, account, mark);
    }
    state.advance_clock(*now_ms);
    let row = PartialUpload {
        path: path.clone(),
        length: *length,
        sha256: *sha256,
        condition: *condition,
        created_ms: *now_ms,
        expires_ms: *expires_ms,
        parts: Vec::new(),
        transfer: None,
    };
    state.uploads.put(account, *id, row);
    Ok(Outcome::Done)
}

/// Whether a row can be created as a precaution for an upload that may not need one. Half of the rows are reserved for uploads that do
/// need one.
pub fn has_spare_uploads(state: &State, account: &AccountName) -> bool {
    let (open, limit) = state.uploads.open_uploads(account, &state.parameters);
    open < limit / 2
}

pub(super) fn append_to_upload(state: &mut State, command: &AppendToUpload) -> Result<Outcome, Rejection> {
    let AppendToUpload { account, id, offset, blob, length, sha256, holders, expires_ms, now_ms } = command;
    let row = state.uploads.upload(account, *id).ok_or(NoSuchUpload { id: *id })?;
    let here = row.offset();
    if here != *offset || row.transfer.is_some() {
        // A repeated proposal. The client may have continued on another node in the meantime.
        if row.parts.iter().any(|part| part.blob == *blob) {
            return Ok(Outcome::Done);
        }
        // Another client has already appended this part.
        return Err(UploadOffset { offset: here }.into());
    }
    if *length == 0 || *length > row.length - here {
        return Err(UploadLength { length: row.length }.into());
    }
    if row.parts.len() >= UPLOAD_PARTS_MAX {
        return Err(TooManyParts { limit: UPLOAD_PARTS_MAX as u64 }.into());
    }
    if state.contents.has_contents(*blob) {
        return Err(BlobTaken { blob: *blob }.into());
    }
    if row.is_mark() {
        state.uploads.check_open_uploads(account, &state.parameters)?;
    }
    let path = row.path.clone();
    let copies = contents::check_holders(state, holders)?;
    state.check_target(account, &path, *length)?;
    state.advance_clock(*now_ms);
    state.contents.insert(*blob, BlobRecord::new(*length, *sha256, copies, 1));
    *state.uploads.bytes_by_account.get_or_default(account) += length;
    let part = UploadPart { blob: *blob, length: *length };
    let moved = state.uploads.rows.update(&(account.clone(), *id), |row| {
        row.parts.push(part);
        std::mem::replace(&mut row.expires_ms, *expires_ms)
    });
    if let Some(former_ms) = moved {
        state.uploads.expiries.remove(&(former_ms, account.clone(), *id));
        state.uploads.expiries.insert((*expires_ms, account.clone(), *id));
    }
    Ok(Outcome::Done)
}

/// Completes an upload: atomically records the file and removes the parts.
pub(super) fn finish_upload(
    state: &mut State,
    account: &AccountName,
    id: UploadId,
    file: &EncodedCommand,
) -> Result<Outcome, Rejection> {
    let Some((mut command, login)) = file.decode_file() else { return Err(Rejection::NestedCommand) };
    let FileStored { account: owner, path, blob, length, .. } = &command;
    let row = state.uploads.upload(account, id).ok_or(NoSuchUpload { id })?;
    if let Some(transfer) = row.transfer {
        let event = state.transfers.get(&transfer).and_then(|row| row.event);
        return Ok(Outcome::FileStored { transfer, event, replaced: false });
    }
    if owner != account || *path != row.path || *length != row.length {
        return Err(Rejection::NestedCommand);
    }
    if row.offset() < row.length {
        return Err(UploadOffset { offset: row.offset() }.into());
    }
    let (wanted, condition) = (row.sha256, row.condition);
    let (parts, freed_bytes) = (row.parts.clone(), row.parts_bytes());
    // A file uploaded in a single part reuses that part, so its bytes need not be written again.
    let is_part = matches!(parts.as_slice(), [part] if part.blob == *blob);
    let blob = *blob;
    // The values in the state override those from the proposer.
    command.condition = condition;
    if is_part && let Some((row, (_, sha256))) = state.contents.row_of(blob).zip(state.contents.clear_digest(blob)) {
        command.holders.clone_from(&row.holders);
        command.sha256 = sha256;
    }
    if wanted.is_some_and(|wanted| wanted != command.sha256) {
        return Err(UploadChecksum { actual: command.sha256 }.into());
    }
    let target = files::check_file(state, &command, WayIn::Resumable, &command.path, freed_bytes, is_part)?;
    let carried = state.contents.carried().get(&blob).cloned();
    // The command does not describe the ciphertext, so an encrypted part's row must outlive the part.
    let is_encrypted = state.contents.key_of(state.contents.blob_of(blob)).is_some();
    if is_encrypted {
        state.contents.refer_to(blob);
    }
    drop_parts(state, account, &parts);
    let outcome = files::record_file(state, &command, target.sent_by(login));
    if is_encrypted {
        contents::release_content(state, blob);
    }
    if let Some(content) = carried {
        state.contents.put_carried(blob, content);
    }
    if let Outcome::FileStored { transfer, .. } = &outcome {
        state.uploads.rows.update(&(account.clone(), id), |row| {
            row.parts.clear();
            row.transfer = Some(*transfer);
        });
    }
    forget_finished_uploads(state, account);
    Ok(outcome)
}

pub(super) fn cancel_upload(state: &mut State, account: &AccountName, id: UploadId) -> Result<Outcome, Rejection> {
    if !state.uploads.contains(&(account.clone(), id)) {
        return Err(NoSuchUpload { id }.into());
    }
    drop_upload(state, account, id);
    Ok(Outcome::Done)
}

pub(crate) fn expire_old(state: &mut State) {
    let clock_ms = state.header.clock_ms;
    let due = state.uploads.expiries.iter().take_while(|(at_ms, ..)| *at_ms <= clock_ms).take(EXPIRED_MAX);
    let due: Vec<_> = due.map(|(_, account, id)| (account.clone(), *id)).collect();
    let mut parts = 0;
    for (account, id) in due {
        if parts >= state.limits.backlog_per_tick && legacy::has_limits(state) {
            return;
        }
        parts += state.uploads.upload(&account, id).map_or(0, |row| row.parts.len());
        let lapsed = lapsed(state, &account, id);
        drop_upload(state, &account, id);
        if let Some(row) = lapsed {
            state.uploads.put(&account, id, row);
        }
    }
}

pub(crate) fn drop_all_of(state: &mut State, account: &AccountName) {
    let own: Vec<UploadId> = state.uploads.of_account(account).map(|(id, _)| id).collect();
    for id in own {
        drop_upload(state, account, id);
    }
}

fn forget_finished_uploads(state: &mut State, account: &AccountName) {
    // Sort by completion: the upload opened first may have only just finished, and its client may still ask for it.
    let mut finished: Vec<_> =
        state.uploads.of_account(account).filter_map(|(id, row)| Some((row.transfer?, id))).collect();
    finished.sort_unstable();
    for (_, oldest) in finished.iter().take(finished.len().saturating_sub(FINISHED_UPLOADS_MAX)) {
        drop_upload(state, account, *oldest);
    }
}

pub(super) fn drop_upload(state: &mut State, account: &AccountName, id: UploadId) {
    let Some(row) = state.uploads.rows.remove(&(account.clone(), id)) else { return };
    state.uploads.expiries.remove(&(row.expires_ms, account.clone(), id));
    if let Some(blob) = row.replaced() {
        state.uploads.attempts_by_replaced.remove(&(blob, account.clone(), id));
    }
    drop_parts(state, account, &row.parts);
}

fn drop_parts(state: &mut State, account: &AccountName, parts: &[UploadPart]) {
    contents::release_contents(state, parts.iter().map(|part| part.blob).collect());
    let freed_bytes: u64 = parts.iter().map(|part| part.length).sum();
    let left = state.uploads.partial_bytes(account) - freed_bytes;
    if left == 0 {
        state.uploads.bytes_by_account.remove(account);
    } else {
        state.uploads.bytes_by_account.insert(account.clone(), left);
    }
}

pub(super) fn set_upload_length(
    state: &mut State,
    account: &AccountName,
    id: UploadId,
    length: u64,
) -> Result<Outcome, Rejection> {
    let row = state.uploads.upload(account, id).ok_or(NoSuchUpload { id })?;
    if row.length == length {
        return Ok(Outcome::Done);
    }
    if row.length != LENGTH_UNKNOWN || length < row.offset() {
        return Err(UploadLength { length: row.length.min(row.offset()) }.into());
    }
    let (path, missing) = (row.path.clone(), length - row.offset());
    state.check_target(account, &path, missing)?;
    state.uploads.rows.update(&(account.clone(), id), |row| row.length = length);
    Ok(Outcome::Done)
}

/// Moves the parts to the joined upload. No bytes are copied, and the quota counts them as before.
pub(super) fn join_uploads(state: &mut State, command: &JoinUploads) -> Result<Outcome, Rejection> {
    let JoinUploads { account, id, path, pieces, sha256, condition, expires_ms, now_ms } = command;
    if state.uploads.upload(account, *id).is_some() {
        return Ok(Outcome::Done);
    }
    state.check_target(account, path, 0)?;
    let mut parts = Vec::new();
    for (place, piece) in pieces.iter().enumerate() {
        let row =
            state.uploads.upload(account, *piece).filter(|row| row.is_piece() && !pieces[..place].contains(piece));
        let row = row.ok_or(NoSuchUpload { id: *piece })?;
        if row.offset() != row.length {
            return Err(UploadOffset { offset: row.offset() }.into());
        }
        parts.extend_from_slice(&row.parts);
        if parts.len() > UPLOAD_PARTS_MAX {
            return Err(TooManyParts { limit: UPLOAD_PARTS_MAX as u64 }.into());
        }
    }
    state.advance_clock(*now_ms);
    for piece in pieces {
        if let Some(row) = state.uploads.rows.remove(&(account.clone(), *piece)) {
            state.uploads.expiries.remove(&(row.expires_ms, account.clone(), *piece));
        }
    }
    let row = PartialUpload {
        path: path.clone(),
        length: parts.iter().map(|part| part.length).sum(),
        sha256: *sha256,
        condition: *condition,
        created_ms: *now_ms,
        expires_ms: *expires_ms,
        parts,
        transfer: None,
    };
    state.uploads.put(account, *id, row);
    Ok(Outcome::Done)
}

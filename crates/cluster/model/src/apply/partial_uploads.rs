//! Multipart uploads: opening, appending, joining, finishing, cancelling and expiry.

use crate::arrival::WayIn;
use crate::command::EncodedCommand;
use crate::command::{AppendToUpload, FileStored, JoinUploads, OpenUpload, PutCondition};
use crate::file::BlobRecord;
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::parameter_names;
use crate::state::State;
use crate::upload::{FINISHED_UPLOADS_MAX, LENGTH_UNKNOWN, PartialUpload, UPLOAD_PARTS_MAX, UploadId, UploadPart};

/// The maximum number of uploads that one command expires. Any others are expired by later ticks.
const EXPIRED_MAX: usize = 256;

impl State {
    pub(super) fn open_upload(&mut self, command: &OpenUpload) -> Result<Outcome, Rejection> {
        let OpenUpload { account, id, path, length, sha256, condition, expires_ms, now_ms } = command;
        if let Some(row) = self.upload(account, *id) {
            // A long-running attempt renews its row.
            if matches!(row.condition, PutCondition::Attempt(_)) && *expires_ms > row.expires_ms {
                self.put_upload(account, *id, PartialUpload { expires_ms: *expires_ms, ..row.clone() });
            }
            return Ok(Outcome::Done);
        }
        self.check_target(account, path, if *length == LENGTH_UNKNOWN { 0 } else { *length })?;
        if !matches!(condition, PutCondition::Attempt(Some(_))) {
            self.check_open_uploads(account)?;
        } else if let Some(mark) = self.check_marks(account, path)? {
            self.drop_upload(account, mark);
        }
        self.advance_clock(*now_ms);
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
        self.put_upload(account, *id, row);
        Ok(Outcome::Done)
    }

    /// A replacement row must have the same parts as the old one.
    pub(super) fn put_upload(&mut self, account: &AccountName, id: UploadId, row: PartialUpload) {
        if let Some(former_ms) = self.upload(account, id).map(|former| former.expires_ms) {
            self.upload_expiries.remove(&(former_ms, account.clone(), id));
        }
        self.upload_expiries.insert((row.expires_ms, account.clone(), id));
        if let Some(blob) = row.replaced() {
            self.attempts_by_replaced.insert((blob, account.clone(), id));
        }
        self.uploads.insert((account.clone(), id), row);
    }

    fn check_open_uploads(&self, account: &AccountName) -> Result<(), Rejection> {
        let (open, limit) = self.open_uploads(account);
        if open >= limit { Err(Rejection::TooManyUploads { limit }) } else { Ok(()) }
    }

    /// The number of an account's unfinished uploads, and its limit.
    fn open_uploads(&self, account: &AccountName) -> (u64, u64) {
        let open = self.uploads_of(account).filter(|(_, row)| row.transfer.is_none() && !row.is_mark()).count();
        (open as u64, self.number(parameter_names::MAX_OPEN_UPLOADS, 100))
    }

    /// Whether a row can be created as a precaution for an upload that may not need one. Half of the rows are reserved for uploads that do
    /// need one.
    pub fn has_spare_uploads(&self, account: &AccountName) -> bool {
        let (open, limit) = self.open_uploads(account);
        open < limit / 2
    }

    pub(super) fn append_to_upload(&mut self, command: &AppendToUpload) -> Result<Outcome, Rejection> {
        let AppendToUpload { account, id, offset, blob, length, sha256, holders, expires_ms, now_ms } = command;
        let row = self.upload(account, *id).ok_or(Rejection::NoSuchUpload { id: *id })?;
        let here = row.offset();
        if here != *offset || row.transfer.is_some() {
            // A repeated proposal. The client may have continued on another node in the meantime.
            if row.parts.iter().any(|part| part.blob == *blob) {
                return Ok(Outcome::Done);
            }
            // Another client has already appended this part.
            return Err(Rejection::UploadOffset { offset: here });
        }
        if *length == 0 || *length > row.length - here {
            return Err(Rejection::UploadLength { length: row.length });
        }
        if row.parts.len() >= UPLOAD_PARTS_MAX {
            return Err(Rejection::TooManyParts { limit: UPLOAD_PARTS_MAX as u64 });
        }
        if self.blobs.has_contents(*blob) {
            return Err(Rejection::BlobTaken { blob: *blob });
        }
        if row.is_mark() {
            self.check_open_uploads(account)?;
        }
        let path = row.path.clone();
        let copies = self.check_holders(holders)?;
        self.check_target(account, &path, *length)?;
        self.advance_clock(*now_ms);
        self.blobs.insert(*blob, BlobRecord { length: *length, sha256: *sha256, holders: copies, references: 1 });
        *self.partial_bytes.get_or_default(account) += length;
        let part = UploadPart { blob: *blob, length: *length };
        let moved = self.uploads.update(&(account.clone(), *id), |row| {
            row.parts.push(part);
            std::mem::replace(&mut row.expires_ms, *expires_ms)
        });
        if let Some(former_ms) = moved {
            self.upload_expiries.remove(&(former_ms, account.clone(), *id));
            self.upload_expiries.insert((*expires_ms, account.clone(), *id));
        }
        Ok(Outcome::Done)
    }

    /// Completes an upload: atomically records the file and removes the parts.
    pub(super) fn finish_upload(
        &mut self,
        account: &AccountName,
        id: UploadId,
        file: &EncodedCommand,
    ) -> Result<Outcome, Rejection> {
        let Some(mut command) = file.decode_file() else { return Err(Rejection::NestedCommand) };
        let FileStored { account: owner, path, blob, length, .. } = &command;
        let row = self.upload(account, id).ok_or(Rejection::NoSuchUpload { id })?;
        if let Some(transfer) = row.transfer {
            let event = self.transfers.get(&transfer).and_then(|row| row.event);
            return Ok(Outcome::FileStored { transfer, event, replaced: false });
        }
        if owner != account || *path != row.path || *length != row.length {
            return Err(Rejection::NestedCommand);
        }
        if row.offset() < row.length {
            return Err(Rejection::UploadOffset { offset: row.offset() });
        }
        let (wanted, condition) = (row.sha256, row.condition);
        let (parts, freed_bytes) = (row.parts.clone(), row.parts_bytes());
        // A file uploaded in a single part reuses that part, so its bytes need not be written again.
        let is_part = matches!(parts.as_slice(), [part] if part.blob == *blob);
        let blob = *blob;
        // The values in the state override those from the proposer.
        command.condition = condition;
        if is_part && let Some((row, (_, sha256))) = self.blobs.row_of(blob).zip(self.blobs.clear_digest(blob)) {
            command.holders.clone_from(&row.holders);
            command.sha256 = sha256;
        }
        if wanted.is_some_and(|wanted| wanted != command.sha256) {
            return Err(Rejection::UploadChecksum { actual: command.sha256 });
        }
        let target = self.check_file(&command, (WayIn::Resumable, &command.path), freed_bytes, is_part)?;
        let carried = self.blobs.carried().get(&blob).cloned();
        // The command does not describe the ciphertext, so an encrypted part's row must outlive the part.
        let is_encrypted = self.blobs.key_of(self.blobs.blob_of(blob)).is_some();
        if is_encrypted {
            self.blobs.refer_to(blob);
        }
        self.drop_parts(account, &parts);
        let outcome = self.record_file(&command, target);
        if is_encrypted {
            self.release_content(blob);
        }
        if let Some(content) = carried {
            self.blobs.put_carried(blob, content);
        }
        if let Outcome::FileStored { transfer, .. } = &outcome {
            self.uploads.update(&(account.clone(), id), |row| {
                row.parts.clear();
                row.transfer = Some(*transfer);
            });
        }
        self.forget_finished_uploads(account);
        Ok(outcome)
    }

    pub(super) fn cancel_upload(&mut self, account: &AccountName, id: UploadId) -> Result<Outcome, Rejection> {
        if !self.uploads.contains(&(account.clone(), id)) {
            return Err(Rejection::NoSuchUpload { id });
        }
        self.drop_upload(account, id);
        Ok(Outcome::Done)
    }

    pub(super) fn expire_uploads(&mut self) {
        let clock_ms = self.header.clock_ms;
        let due = self.upload_expiries.iter().take_while(|(at_ms, ..)| *at_ms <= clock_ms).take(EXPIRED_MAX);
        let due: Vec<_> = due.map(|(_, account, id)| (account.clone(), *id)).collect();
        let mut parts = 0;
        for (account, id) in due {
            if parts >= self.limits.backlog_per_tick && self.has_limits() {
                return;
            }
            parts += self.upload(&account, id).map_or(0, |row| row.parts.len());
            let lapsed = self.lapsed(&account, id);
            self.drop_upload(&account, id);
            if let Some(row) = lapsed {
                self.put_upload(&account, id, row);
            }
        }
    }

    pub(super) fn drop_uploads_of(&mut self, account: &AccountName) {
        let own: Vec<UploadId> = self.uploads_of(account).map(|(id, _)| id).collect();
        for id in own {
            self.drop_upload(account, id);
        }
    }

    fn forget_finished_uploads(&mut self, account: &AccountName) {
        // Sort by completion: the upload opened first may have only just finished, and its client may still ask for it.
        let mut finished: Vec<_> = self.uploads_of(account).filter_map(|(id, row)| Some((row.transfer?, id))).collect();
        finished.sort_unstable();
        for (_, oldest) in finished.iter().take(finished.len().saturating_sub(FINISHED_UPLOADS_MAX)) {
            self.drop_upload(account, *oldest);
        }
    }

    pub(super) fn drop_upload(&mut self, account: &AccountName, id: UploadId) {
        let Some(row) = self.uploads.remove(&(account.clone(), id)) else { return };
        self.upload_expiries.remove(&(row.expires_ms, account.clone(), id));
        if let Some(blob) = row.replaced() {
            self.attempts_by_replaced.remove(&(blob, account.clone(), id));
        }
        self.drop_parts(account, &row.parts);
    }

    fn drop_parts(&mut self, account: &AccountName, parts: &[UploadPart]) {
        self.release_contents(parts.iter().map(|part| part.blob).collect());
        let freed_bytes: u64 = parts.iter().map(|part| part.length).sum();
        let left = self.partial_bytes(account) - freed_bytes;
        if left == 0 {
            self.partial_bytes.remove(account);
        } else {
            self.partial_bytes.insert(account.clone(), left);
        }
    }
}

impl State {
    pub(super) fn set_upload_length(
        &mut self,
        account: &AccountName,
        id: UploadId,
        length: u64,
    ) -> Result<Outcome, Rejection> {
        let row = self.upload(account, id).ok_or(Rejection::NoSuchUpload { id })?;
        if row.length == length {
            return Ok(Outcome::Done);
        }
        if row.length != LENGTH_UNKNOWN || length < row.offset() {
            return Err(Rejection::UploadLength { length: row.length.min(row.offset()) });
        }
        let (path, missing) = (row.path.clone(), length - row.offset());
        self.check_target(account, &path, missing)?;
        self.uploads.update(&(account.clone(), id), |row| row.length = length);
        Ok(Outcome::Done)
    }

    /// Moves the parts to the joined upload. No bytes are copied, and the quota counts them as before.
    pub(super) fn join_uploads(&mut self, command: &JoinUploads) -> Result<Outcome, Rejection> {
        let JoinUploads { account, id, path, pieces, sha256, condition, expires_ms, now_ms } = command;
        if self.upload(account, *id).is_some() {
            return Ok(Outcome::Done);
        }
        self.check_target(account, path, 0)?;
        let mut parts = Vec::new();
        for (place, piece) in pieces.iter().enumerate() {
            let row = self.upload(account, *piece).filter(|row| row.is_piece() && !pieces[..place].contains(piece));
            let row = row.ok_or(Rejection::NoSuchUpload { id: *piece })?;
            if row.offset() != row.length {
                return Err(Rejection::UploadOffset { offset: row.offset() });
            }
            parts.extend_from_slice(&row.parts);
            if parts.len() > UPLOAD_PARTS_MAX {
                return Err(Rejection::TooManyParts { limit: UPLOAD_PARTS_MAX as u64 });
            }
        }
        self.advance_clock(*now_ms);
        for piece in pieces {
            if let Some(row) = self.uploads.remove(&(account.clone(), *piece)) {
                self.upload_expiries.remove(&(row.expires_ms, account.clone(), *piece));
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
        self.put_upload(account, *id, row);
        Ok(Outcome::Done)
    }
}

//! Decrypts a range of an encrypted blob. A chunk is handed out only after its tag has been verified.

use std::mem;
use std::ops::Range;

use bytes::{Buf, Bytes};
use flotilla_cipher::{CHUNK_BYTES, Decryptor, HEADER_BYTES, TAG_BYTES, key_number, stored_length};
use flotilla_model::BlobId;

use super::{Keyring, context};
use crate::StreamError;

const CLEAR: u64 = CHUNK_BYTES as u64;
const SEALED: u64 = (CHUNK_BYTES + TAG_BYTES) as u64;
const HEADER: u64 = HEADER_BYTES as u64;

/// Takes the header of a blob and then its chunks, in pieces of any size.
pub(crate) struct Opener {
    keyring: Keyring,
    blob: BlobId,
    stored_length: u64,
    /// The clear bytes that have not been handed out yet.
    wanted: Range<u64>,
    decryptor: Option<Decryptor>,
    /// The start of the header or of the next chunk.
    incomplete: Vec<u8>,
}

impl Opener {
    /// `wanted` lies within the contents' clear `length`.
    pub(crate) fn new(keyring: Keyring, blob: BlobId, length: u64, wanted: Range<u64>) -> Self {
        Self { keyring, blob, stored_length: stored_length(length), wanted, decryptor: None, incomplete: Vec::new() }
    }

    /// The stored bytes to read: the header, unless it adjoins the chunks, and the chunks that contain the wanted bytes.
    pub(crate) fn stored_ranges(&self) -> (Option<Range<u64>>, Range<u64>) {
        let end = (HEADER + (self.wanted.end / CLEAR + 1) * SEALED).min(self.stored_length);
        match self.wanted.start / CLEAR {
            0 => (None, 0..end),
            first => (Some(0..HEADER), HEADER + first * SEALED..end),
        }
    }

    /// Returns the wanted bytes of the chunks that `piece` completes, which may be none.
    pub(crate) fn open(&mut self, mut piece: Bytes) -> Result<Bytes, StreamError> {
        if self.wanted.is_empty() {
            return Ok(Bytes::new());
        }
        if self.decryptor.is_none() {
            self.take_header(&mut piece)?;
        }
        let Some(decryptor) = &self.decryptor else { return Ok(Bytes::new()) };
        let mut clear = mem::take(&mut self.incomplete);
        clear.reserve_exact(piece.len());
        let first = self.wanted.start / CLEAR;
        let mut opened_bytes = 0;
        for index in first..self.wanted.end.div_ceil(CLEAR) {
            let sealed_bytes = (self.stored_length - HEADER - index * SEALED).min(SEALED) as usize;
            let missing = opened_bytes + sealed_bytes - clear.len();
            clear.extend_from_slice(&piece.split_to(missing.min(piece.len())));
            if clear.len() < opened_bytes + sealed_bytes {
                break;
            }
            let opened = decryptor.open(index, &mut clear[opened_bytes..]);
            opened_bytes += opened.map_err(|_| StreamError::Damaged { blob: self.blob })?.len();
            clear.truncate(opened_bytes);
        }
        if opened_bytes == 0 {
            self.incomplete = clear;
            return Ok(Bytes::new());
        }
        self.incomplete = clear.split_off(opened_bytes);
        let mut clear = Bytes::from(clear);
        clear.truncate((self.wanted.end - first * CLEAR).min(opened_bytes as u64) as usize);
        clear.advance((self.wanted.start - first * CLEAR) as usize);
        self.wanted.start += clear.len() as u64;
        Ok(clear)
    }

    fn take_header(&mut self, piece: &mut Bytes) -> Result<(), StreamError> {
        self.incomplete.extend_from_slice(&piece.split_to((HEADER_BYTES - self.incomplete.len()).min(piece.len())));
        if self.incomplete.len() == HEADER_BYTES {
            let header = mem::take(&mut self.incomplete);
            let damaged = StreamError::Damaged { blob: self.blob };
            let key = self.keyring.get(key_number(&header).map_err(|_| damaged.clone())?)?;
            self.decryptor = Some(Decryptor::new(&key, &context(self.blob), &header).map_err(|_| damaged)?);
        }
        Ok(())
    }
}

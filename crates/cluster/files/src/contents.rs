//! Reads contents in clear, from the blob that stores them.
//!
//! A read continues from another source if a chunk fails its check, and from the new blob if the contents are converted meanwhile.

use std::ops::Range;

use bytes::Bytes;
use flotilla_cipher::{CHUNK_BYTES, HEADER_BYTES, TAG_BYTES, key_number, stored_length};
use flotilla_model::{BlobId, Member, NodeId, Payload, State};
use futures::{StreamExt, stream};

use crate::download::{self, Checks};
use crate::encryption::{KeyError, Opener};
use crate::{
    BlobDigest, ByteRange, ChunkStream, Counters, Download, Files, PartialCopy, ReadError, ReadRequest, StoredBlob,
    StreamError,
};

/// Where contents are stored, and in which form.
#[derive(Clone, Debug)]
pub struct Location {
    contents: BlobId,
    /// The length in clear.
    length: u64,
    blob: BlobId,
    stored: BlobDigest,
    is_encrypted: bool,
    holders: Vec<NodeId>,
    /// The bytes of a small file in the log. If the file is replaced during the read, no disk may ever get them.
    carried: Option<Payload>,
}

impl Location {
    /// `None` if the state does not have these contents.
    pub fn of(state: &State, contents: BlobId) -> Option<Self> {
        let blob = state.contents.blob_of(contents);
        let row = state.contents.row_of(contents)?;
        let (length, _) = state.contents.clear_digest(contents)?;
        let mut holders = row.holders.clone();
        holders.sort_by_key(|node| !state.members.get(node).is_some_and(Member::is_up));
        let stored = BlobDigest::of(row);
        let carried = state.contents.carried().get(&blob).map(|content| content.bytes.clone());
        Some(Self {
            contents,
            length,
            blob,
            stored,
            is_encrypted: state.contents.key_of(blob).is_some(),
            holders,
            carried,
        })
    }

    /// An upload that no command references yet.
    pub fn of_upload(blob: BlobId, upload: &StoredBlob) -> Self {
        let length = upload.length;
        let holders = upload.nodes.clone();
        let is_encrypted = upload.encryption.is_some();
        Self { contents: blob, length, blob, stored: upload.stored_digest(), is_encrypted, holders, carried: None }
    }

    /// Contents that were just deleted, but that this node has not swept yet. Ciphertext is longer than its contents.
    pub(crate) fn of_deleted(files: &Files, blob: BlobId, clear: BlobDigest) -> Self {
        let is_encrypted = files.store.stat(blob).is_none_or(|stat| stat.length != clear.length);
        // The checksum of ciphertext is not needed, because the tags are verified.
        let stored =
            BlobDigest { length: if is_encrypted { stored_length(clear.length) } else { clear.length }, ..clear };
        Self { contents: blob, length: clear.length, blob, stored, is_encrypted, holders: Vec::new(), carried: None }
    }

    /// The location that the node's latest state gives, if the contents have moved to another blob.
    fn moved(&self, files: &Files) -> Option<Self> {
        let state = files.config.keyring.latest_state()?;
        (state.contents.blob_of(self.contents) != self.blob)
            .then(|| Some(Self::of(&state, self.contents)?.near_first(files)))?
    }

    /// The order is fixed for the whole read, because the sources that served damaged chunks are skipped by their position.
    fn near_first(mut self, files: &Files) -> Self {
        files.prefer_near(&mut self.holders);
        self
    }
}

/// A range that is read from one blob.
struct Pass {
    stored: ChunkStream,
    opener: Option<Opener>,
}

struct Reading {
    files: Files,
    location: Location,
    wanted: Range<u64>,
    /// The number of sources that have served a chunk with a wrong tag.
    skipped: usize,
    pass: Pass,
}

pub(crate) async fn read(files: &Files, location: Location, range: ByteRange) -> Result<Download, ReadError> {
    let location = location.moved(files).unwrap_or_else(|| location.near_first(files));
    let wanted = range.within(location.length).ok_or(ReadError::InvalidRange { length: location.length })?;
    let length = wanted.end - wanted.start;
    if length == 0 && location.is_encrypted {
        return Ok(Download { length, chunks: stream::empty().boxed() });
    }
    let pass = Pass::begin(files, &location, wanted.clone(), 0).await?;
    let reading = Reading { files: files.clone(), location, wanted, skipped: 0, pass };
    let chunks = stream::try_unfold(reading, |mut reading| async move {
        if reading.wanted.is_empty() {
            return Ok(None);
        }
        Ok(Some((reading.next().await?, reading)))
    });
    Ok(Download { length, chunks: chunks.boxed() })
}

/// Decrypts a small upload that is still in memory.
pub(crate) fn open_gathered(
    files: &Files,
    blob: BlobId,
    upload: &StoredBlob,
    stored: Bytes,
) -> Result<Bytes, StreamError> {
    if upload.encryption.is_none() {
        return Ok(stored);
    }
    Opener::new(files.config.keyring.clone(), blob, upload.length, 0..upload.length).open(stored)
}

pub(crate) async fn open_partial_copy(files: &Files, copy: PartialCopy) -> Result<(u64, ChunkStream), StreamError> {
    let blob = copy.blob;
    let copy_length = copy.length;
    let mut stored = copy.chunks();
    let first = stored.next().await.transpose()?.unwrap_or_default();
    // No row says whether the sender encrypted. Clear bytes that only look like a header fail their check, and are not rescued.
    let is_encrypted = key_number(&first).is_ok();
    let length =
        copy_length.saturating_sub(HEADER_BYTES as u64) / (CHUNK_BYTES + TAG_BYTES) as u64 * CHUNK_BYTES as u64;
    let stored = stream::iter([Ok(first)]).chain(stored);
    if !is_encrypted {
        return Ok((copy_length, stored.boxed()));
    }
    let mut opener = Opener::new(files.config.keyring.clone(), blob, length, 0..length);
    Ok((length, stored.map(move |piece| opener.open(piece?)).boxed()))
}

impl Pass {
    async fn begin(files: &Files, location: &Location, wanted: Range<u64>, skipped: usize) -> Result<Self, ReadError> {
        let Location { blob, length, stored: digest, is_encrypted, .. } = *location;
        let open = async |range, checks| {
            let request = ReadRequest { blob, digest, range: ByteRange::new(range), holders: location.holders.clone() };
            download::read(files, request, checks, location.carried.clone()).await.map(|download| download.chunks)
        };
        if !is_encrypted {
            return Ok(Self { stored: open(wanted, Checks::Here).await?, opener: None });
        }
        let opener = Opener::new(files.config.keyring.clone(), blob, length, wanted);
        let (header, chunks) = opener.stored_ranges();
        let checks = Checks::ByCaller { skipped };
        let stored = match header {
            None => open(chunks, checks).await?,
            Some(header) => {
                // Each open range takes one of an object store's few connections. Readers that held one and waited for another would deadlock.
                let header: Vec<_> = open(header, checks).await?.collect().await;
                stream::iter(header).chain(open(chunks, checks).await?).boxed()
            }
        };
        Ok(Self { stored, opener: Some(opener) })
    }

    async fn next(&mut self) -> Result<Bytes, StreamError> {
        loop {
            let ended = || StreamError::Aborted("it ended before the last byte".into());
            let piece = self.stored.next().await.ok_or_else(ended)??;
            let Some(opener) = &mut self.opener else { return Ok(piece) };
            let clear = opener.open(piece)?;
            if !clear.is_empty() {
                return Ok(clear);
            }
        }
    }
}

impl Reading {
    async fn next(&mut self) -> Result<Bytes, StreamError> {
        loop {
            let error = match self.pass.next().await {
                Ok(clear) => {
                    self.wanted.start += clear.len() as u64;
                    return Ok(clear);
                }
                Err(error) => error,
            };
            let is_changed = matches!(error, StreamError::Damaged { .. } | StreamError::Key(KeyError::Unknown(_)));
            // The bytes of a clear blob that fails its checksum have already been handed out, so that error is final.
            if is_changed && !self.location.is_encrypted {
                return Err(error);
            }
            if let Some(moved) = self.location.moved(&self.files) {
                self.location = moved;
                self.skipped = 0;
            } else if is_changed {
                Counters::add(&self.files.store.counters().corrupt_found, 1);
                tracing::error!(blob = %self.location.blob, %error, "a copy of encrypted contents fails its check; trying another");
                self.skipped += 1;
            } else {
                return Err(error);
            }
            let pass = Pass::begin(&self.files, &self.location, self.wanted.clone(), self.skipped).await;
            self.pass = pass.map_err(|_| error)?;
        }
    }
}

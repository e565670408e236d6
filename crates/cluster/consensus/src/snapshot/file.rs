//! The snapshot file: a header with metadata, the state, and a checksum over both.
//!
//! Layout, little endian: magic, version u16, metadata length u32, metadata (postcard), state, crc32 u32.

use std::cell::Cell;
use std::io::{self, Read, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use flotilla_model::{SnapshotHead, State};

use super::reader::ChecksummedReader;
use crate::disk::{DiskFile, FileIdentity};
use crate::payloads::{ByteCounter, Moves, PayloadStore};
use crate::types::SnapshotMeta;

const MAGIC: [u8; 8] = *b"FLTLSNP\0";
const VERSION: u16 = 1;
const CHECKSUM_BYTES: u64 = 4;
/// The metadata holds the membership, which is far smaller than this.
const META_BYTES_MAX: usize = 1 << 20;
const BUFFER_BYTES: usize = 1 << 20;
/// A snapshot is synced in pieces of this size. A single sync at the end would block the log's syncs on the same device until the
/// whole file was written.
const SYNC_EVERY_BYTES: u64 = 4 << 20;
/// After each synced piece, the writer pauses for this multiple of the time the piece took, to leave the disk free for the log.
const RESTS: u32 = 3;

/// Why a snapshot could not be written or read.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// An I/O operation failed.
    #[error("cannot {action} snapshot {file}")]
    Io {
        /// The operation that failed.
        action: &'static str,
        file: String,
        source: io::Error,
    },
    /// The file is damaged.
    #[error(
        "snapshot {file} is damaged: {reason}; restore the data folder from a backup, or remove it and let the node \
         join again"
    )]
    Corrupt {
        file: String,
        /// The kind of damage found.
        reason: &'static str,
    },
    /// The file has a format that this version does not support.
    #[error("snapshot {file} has format {found}; this version reads format {VERSION}: start the version that wrote it")]
    UnknownVersion {
        file: String,
        /// The file's format.
        found: u16,
    },
    /// The state in the file is unreadable.
    #[error("the state in snapshot {file} cannot be read or written")]
    State { file: String, source: flotilla_model::SnapshotError },
    /// A new snapshot does not hold the state that was written to it.
    #[error("the new snapshot cannot be read back: {reason}")]
    NotReadBack {
        /// The difference or damage found.
        reason: String,
    },
}

impl SnapshotError {
    /// Whether the file is corrupt or has an unknown version.
    pub(crate) fn is_damage(&self) -> bool {
        match self {
            Self::Io { .. } | Self::NotReadBack { .. } => false,
            Self::State { source: flotilla_model::SnapshotError::Io(source), .. } => {
                source.kind() == io::ErrorKind::UnexpectedEof
            }
            Self::Corrupt { .. } | Self::UnknownVersion { .. } | Self::State { .. } => true,
        }
    }

    /// Formats the error with all its causes, but without the advice that is meant for a node that cannot start.
    pub(crate) fn reason(&self) -> String {
        if let Self::Corrupt { reason, .. } = self {
            return (*reason).to_owned();
        }
        let causes = std::iter::successors(Some(self as &dyn std::error::Error), |error| error.source());
        causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
    }

    /// Whether the disk was full.
    pub(crate) fn is_full(&self) -> bool {
        let (Self::Io { source, .. } | Self::State { source: flotilla_model::SnapshotError::Io(source), .. }) = self
        else {
            return false;
        };
        matches!(source.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
    }
}

/// An open snapshot. It stays readable after a newer one replaces it.
#[derive(Clone)]
pub(crate) struct SnapshotFile {
    pub(crate) name: String,
    pub(crate) file: Arc<dyn DiskFile>,
}

impl std::fmt::Debug for SnapshotFile {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "SnapshotFile({})", self.name)
    }
}

impl SnapshotFile {
    /// A placeholder for when there is no snapshot.
    pub(crate) fn none() -> Self {
        Self { name: "none".to_owned(), file: Arc::new(EmptyFile) }
    }

    fn io(&self, action: &'static str) -> impl FnOnce(io::Error) -> SnapshotError {
        let file = self.name.clone();
        move |source| SnapshotError::Io { action, file, source }
    }

    fn corrupt(&self, reason: &'static str) -> SnapshotError {
        SnapshotError::Corrupt { file: self.name.clone(), reason }
    }

    /// Writes and syncs a snapshot under its current name, pausing for at most `rest` in total. Returns the offsets of the event data in
    /// the file.
    pub(super) fn write(&self, meta: &SnapshotMeta, state: &State, rest: Duration) -> Result<Moves, SnapshotError> {
        let position = Cell::new(0);
        let mut writer = ByteCounter { inner: ChecksummedWriter::new(self.file.as_ref(), rest), bytes: &position };
        let meta = postcard::to_vec(meta).map_err(io::Error::other).map_err(self.io("encode"))?;
        let mut head = MAGIC.to_vec();
        head.extend_from_slice(&VERSION.to_le_bytes());
        head.extend_from_slice(&(meta.len() as u32).to_le_bytes());
        head.extend_from_slice(&meta);
        writer.write_all(&head).map_err(self.io("write"))?;
        let mut moves = Moves::default();
        let encoded = state
            .encode_snapshot_placing(&mut writer, &mut |data, behind| moves.note(data, position.get() - behind as u64));
        encoded.map_err(|source| SnapshotError::State { file: self.name.clone(), source })?;
        writer.inner.finish().map_err(self.io("write"))?;
        self.file.sync().map_err(self.io("sync"))?;
        Ok(moves)
    }

    /// Reads and verifies the whole snapshot. Event data stays in the file and is read on demand.
    pub(crate) fn read(&self, payloads: &PayloadStore) -> Result<(SnapshotMeta, State), SnapshotError> {
        self.read_sharing(payloads, &State::default())
    }

    /// Like [`Self::read`], for a node that still has an `earlier` state. Only the files that differ from it take memory.
    pub(crate) fn read_sharing(
        &self,
        payloads: &PayloadStore,
        earlier: &State,
    ) -> Result<(SnapshotMeta, State), SnapshotError> {
        let data_file = payloads.file(&self.file).map_err(self.io("read"))?;
        let read = |earlier: &State| {
            self.read_with(|reader, head_bytes| payloads.read_state_of(&data_file, reader, head_bytes, earlier))
        };
        let (meta, state) = match read(earlier) {
            // The fault may be in the earlier state, which must not keep the node from taking a sound one.
            Err(SnapshotError::State { source: flotilla_model::SnapshotError::Digest { .. }, .. })
                if !earlier.contents.is_empty() =>
            {
                read(&State::default())?
            }
            result => result?,
        };
        if state.was_read_with_repairs() {
            tracing::warn!(
                file = self.name,
                "the digest of this snapshot from an earlier release does not match, which happens after folders deeper than 500 levels \
                 were moved; its checksum is correct, so it is used. Run 'flotilla sync verify' and make a backup"
            );
        }
        Ok((meta, state))
    }

    /// The first bytes of the state, without any verification; `None` if they cannot be read.
    pub(crate) fn state_head(&self) -> Option<SnapshotHead> {
        let mut reader = ChecksummedReader::new(self.file.as_ref(), self.file.length().ok()?);
        self.read_head(&mut reader).ok()?;
        let mut head = SnapshotHead::default();
        reader.read_exact(&mut head).ok().map(|()| head)
    }

    /// Verifies that a node starting up from this file would find `meta` and a state with this digest.
    pub(super) fn read_back(&self, meta: &SnapshotMeta, digest: u64) -> Result<(), SnapshotError> {
        let reason = match self.read_with(|reader, _| State::check_snapshot(reader)) {
            Ok((found, _)) if found != *meta => "its log position or membership differs".to_owned(),
            Ok((_, found)) if found != digest => format!("its digest is {found:016x}, the state's is {digest:016x}"),
            Ok(_) => return Ok(()),
            Err(error) => error.reason(),
        };
        Err(SnapshotError::NotReadBack { reason })
    }

    /// `read_state` also receives the offset at which the state begins.
    fn read_with<T>(
        &self,
        read_state: impl FnOnce(&mut dyn Read, u64) -> Result<T, flotilla_model::SnapshotError>,
    ) -> Result<(SnapshotMeta, T), SnapshotError> {
        let length = self.file.length().map_err(self.io("read"))?;
        let content_bytes = length.checked_sub(CHECKSUM_BYTES).ok_or_else(|| self.corrupt("too short"))?;
        let mut reader = ChecksummedReader::new(self.file.as_ref(), content_bytes);
        let (meta, head_bytes) = self.read_head(&mut reader)?;
        let state = read_state(&mut reader, head_bytes);
        let state = state.map_err(|source| SnapshotError::State { file: self.name.clone(), source });
        // Only the checksum tells a damaged state from one that a newer release has written.
        let has_io_failed = state.as_ref().is_err_and(|error| !error.is_damage());
        if !has_io_failed && !reader.finish().map_err(self.io("read"))? {
            return Err(self.corrupt("bad checksum"));
        }
        Ok((meta, state?))
    }

    /// Also returns the length of the header.
    fn read_head(&self, reader: &mut impl Read) -> Result<(SnapshotMeta, u64), SnapshotError> {
        let mut head = [0; 14];
        reader.read_exact(&mut head).map_err(|_| self.corrupt("too short"))?;
        let (magic, rest) = head.split_at(8);
        if magic != MAGIC {
            return Err(self.corrupt("not a snapshot"));
        }
        let found = u16::from_le_bytes([rest[0], rest[1]]);
        if found != VERSION {
            return Err(SnapshotError::UnknownVersion { file: self.name.clone(), found });
        }
        let meta_bytes = u32::from_le_bytes([rest[2], rest[3], rest[4], rest[5]]) as usize;
        if meta_bytes > META_BYTES_MAX {
            return Err(self.corrupt("metadata too long"));
        }
        let mut meta = vec![0; meta_bytes];
        reader.read_exact(&mut meta).map_err(|_| self.corrupt("too short"))?;
        let read = postcard::from_bytes(&meta).map_err(|_| self.corrupt("unreadable metadata"))?;
        Ok((read, (head.len() + meta.len()) as u64))
    }
}

/// Writes whole blocks: every buffer except the last is full.
struct ChecksummedWriter<'a> {
    file: &'a dyn DiskFile,
    buffer: Vec<u8>,
    /// The file offset of the buffer.
    offset: u64,
    synced: u64,
    /// When the last pause ended.
    working: Instant,
    /// The total time that the writer may still spend pausing.
    rest: Duration,
    hasher: crc32fast::Hasher,
}

impl<'a> ChecksummedWriter<'a> {
    fn new(file: &'a dyn DiskFile, rest: Duration) -> Self {
        let buffer = Vec::with_capacity(BUFFER_BYTES);
        Self { file, buffer, offset: 0, synced: 0, working: Instant::now(), rest, hasher: crc32fast::Hasher::new() }
    }

    fn write_buffer(&mut self) -> io::Result<()> {
        self.file.write_at(self.offset, &self.buffer)?;
        self.hasher.update(&self.buffer);
        self.offset += self.buffer.len() as u64;
        self.buffer.clear();
        if self.offset - self.synced >= SYNC_EVERY_BYTES {
            self.file.sync()?;
            self.synced = self.offset;
            self.rest();
        }
        Ok(())
    }

    #[expect(clippy::disallowed_methods, reason = "the thread has nothing else to do")]
    fn rest(&mut self) {
        let rest = self.rest.min(self.working.elapsed() * RESTS);
        std::thread::sleep(rest);
        self.rest -= rest;
        self.working = Instant::now();
    }

    /// Writes the remaining buffered bytes, then the checksum of everything written.
    fn finish(mut self) -> io::Result<()> {
        self.write_buffer()?;
        self.file.write_at(self.offset, &self.hasher.finalize().to_le_bytes())
    }
}

impl Write for ChecksummedWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.buffer.len() == BUFFER_BYTES {
            self.write_buffer()?;
        }
        let count = bytes.len().min(BUFFER_BYTES - self.buffer.len());
        self.buffer.extend_from_slice(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// An empty file that uses no disk space.
struct EmptyFile;

impl DiskFile for EmptyFile {
    fn write_at(&self, _offset: u64, _bytes: &[u8]) -> io::Result<()> {
        Err(io::ErrorKind::StorageFull.into())
    }

    fn read_at(&self, _offset: u64, _buffer: &mut [u8]) -> io::Result<usize> {
        Ok(0)
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    fn length(&self) -> io::Result<u64> {
        Ok(0)
    }

    fn identity(&self) -> io::Result<FileIdentity> {
        Err(io::ErrorKind::NotFound.into())
    }
}

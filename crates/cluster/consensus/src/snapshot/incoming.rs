//! Assembles a snapshot from the pieces that a leader sends.
//!
//! Each piece carries its offset, and the response names the next offset needed. A lost piece is therefore sent again, and a new leader
//! that sends a different snapshot starts from the beginning.

use std::io;
use std::sync::Arc;

use bytes::Bytes;

use super::SnapshotFile;
use super::store::INCOMING_NAME;
use crate::disk::{Disk, DiskFile};

/// Far larger than any real snapshot; anything longer is rejected.
const SNAPSHOT_BYTES_MAX: u64 = 1 << 40;

/// The snapshot being received.
struct PartialSnapshot {
    id: u64,
    length: u64,
    received: u64,
    file: Arc<dyn DiskFile>,
}

/// Receives at most one snapshot at a time.
#[derive(Default)]
pub(crate) struct Incoming {
    transfer: Option<PartialSnapshot>,
}

/// The result of receiving one piece.
pub(crate) enum Received {
    /// The sender should continue at this offset.
    Wanted(u64),
    /// All pieces are on the disk.
    Complete(SnapshotFile),
}

impl Incoming {
    /// Deletes what an interrupted transfer has left. A transfer that is still running starts again. This call blocks.
    pub(crate) fn discard(&mut self, disk: &dyn Disk) -> io::Result<()> {
        self.transfer = None;
        match disk.remove(INCOMING_NAME) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => disk.sync_directory(),
        }
    }

    /// Stores a piece. `id` identifies the snapshot, and `length` is its total length. This call blocks.
    pub(crate) fn take(
        &mut self,
        disk: &dyn Disk,
        id: u64,
        length: u64,
        offset: u64,
        bytes: &Bytes,
    ) -> io::Result<Received> {
        if length > SNAPSHOT_BYTES_MAX {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "the snapshot exceeds the maximum size"));
        }
        let known = self.transfer.as_ref().is_some_and(|transfer| transfer.id == id && transfer.length == length);
        if !known {
            let file = disk.create(INCOMING_NAME)?;
            self.transfer = Some(PartialSnapshot { id, length, received: 0, file });
        }
        let Some(transfer) = &mut self.transfer else { return Ok(Received::Wanted(0)) };
        if offset == transfer.received && offset + bytes.len() as u64 <= length {
            transfer.file.write_at(offset, bytes)?;
            transfer.received += bytes.len() as u64;
        }
        if transfer.received < length {
            return Ok(Received::Wanted(transfer.received));
        }
        let synced = transfer.file.sync();
        self.transfer = None;
        synced?;
        let file = disk.open_direct(INCOMING_NAME)?;
        Ok(Received::Complete(SnapshotFile { name: INCOMING_NAME.to_owned(), file }))
    }
}

//! Prepares the next segment in the background, so that switching segments does not stall writes.
//!
//! Overwriting existing data makes each sync cheaper, because the file system has no metadata to write (measured: 0.14 ms instead of 0.29
//! ms for one writer, and twice the throughput for three). Obsolete segments are therefore reused without being zeroed. Their sector
//! checksums are either known (`sectors`) or computed from the file.
//!
//! Writing zeros to a new file has the same effect. But the disk then writes every byte of the log twice, which halves the throughput when
//! the disk is the bottleneck. So a fast-growing log only has the file system reserve the zeros: its frames are large, and the metadata
//! cost falls on few syncs.

use std::io;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

use super::sectors::Sectors;
use super::segment::{SPARE_NAME, is_used};
use crate::disk::{Aligned, BLOCK_BYTES, Disk, DiskFile, ExecutionMode};

/// The maximum number of old segments kept for reuse: as many as one snapshot frees under load.
pub(super) const USED_MAX: usize = 24;

/// If the log grows more slowly than this, zeros are actually written. They then use only a few per cent of the disk's throughput.
const WRITTEN_BELOW_BYTES_PER_S: u64 = 4 << 20;

/// Zeros are written in pieces that take a fraction of a millisecond, with pauses in between, so that syncs are not noticeably delayed. At
/// this pace a segment takes a second.
const PIECE_BYTES: u64 = 256 << 10;
const PAUSE: Duration = Duration::from_millis(16);

/// The length of a segment that is created while writes are waiting for it. This applies to a log's first segment, and to the first new
/// segment after a process starts.
pub(super) const HURRIED_BYTES: u64 = 1 << 20;

/// How a file is zeroed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Zeros {
    Written,
    /// The file system reserves the space and reports it as zeros, without writing it.
    Promised,
}

impl Zeros {
    /// Chooses the zeroing method for a log that grew by `bytes` during the time `lasted`.
    pub(super) fn after(bytes: u64, lasted: Duration) -> Self {
        let is_slow = (bytes as f64) < WRITTEN_BELOW_BYTES_PER_S as f64 * lasted.as_secs_f64();
        if is_slow { Self::Written } else { Self::Promised }
    }
}

/// An old segment that has been durably renamed and has no readers.
pub(super) struct RecycledSegment {
    pub(super) name: String,
    /// Checksums of the file's sectors, if known.
    pub(super) sectors: Option<Sectors>,
}

/// A file to write a segment to.
pub(super) struct Prepared {
    name: String,
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) capacity: u64,
    /// Checksums of the file's previous contents; `None` if it holds zeros.
    pub(super) before: Option<Sectors>,
}

impl Prepared {
    /// Makes room for an unusually large frame. A segment never grows once it is in use, so a short file must have been truncated.
    fn grow(&mut self, length: u64) -> io::Result<()> {
        let length = length.next_multiple_of(BLOCK_BYTES as u64);
        let mut zeros = Aligned::default();
        for offset in (self.capacity..length).step_by(PIECE_BYTES as usize) {
            self.file.write_at(offset, zeros.piece(PIECE_BYTES.min(length - offset) as usize))?;
        }
        self.file.sync()?;
        if let Some(before) = &mut self.before {
            before.grow(length);
        }
        self.capacity = length;
        Ok(())
    }
}

enum SpareState {
    Nothing,
    /// The thread ends when the file is ready.
    Filling(JoinHandle<io::Result<Prepared>>),
    Ready(Prepared),
}

pub(super) struct Spare {
    disk: Arc<dyn Disk>,
    segment_bytes: u64,
    progress: SpareState,
    /// In no particular order.
    used: Vec<RecycledSegment>,
    haste: Arc<UrgencySignal>,
}

/// Signals that the writer is waiting for the file that is being filled.
#[derive(Default)]
struct UrgencySignal {
    is_urgent: Mutex<bool>,
    changed: Condvar,
}

impl UrgencySignal {
    fn set(&self, is_urgent: bool) {
        *self.is_urgent.lock() = is_urgent;
        self.changed.notify_all();
    }

    /// Pauses briefly, unless the writer is waiting.
    fn pause(&self) {
        self.changed.wait_while_for(&mut self.is_urgent.lock(), |is_urgent| !*is_urgent, PAUSE);
    }
}

impl Spare {
    /// `used` names the old segments that an earlier process kept for reuse.
    pub(super) fn new(disk: Arc<dyn Disk>, segment_bytes: u64, used: Vec<String>) -> Self {
        let used = used.into_iter().map(|name| RecycledSegment { name, sectors: None }).collect();
        Self { disk, segment_bytes, progress: SpareState::Nothing, used, haste: Arc::default() }
    }

    /// Whether there is room to keep another old segment.
    pub(super) fn wants_used(&self, coming: usize) -> bool {
        self.used.len() + coming < USED_MAX
    }

    pub(super) fn keep_used(&mut self, used: Vec<RecycledSegment>) {
        self.used.extend(used);
    }

    /// Starts preparing the spare. An error is reported only when the spare is taken, and only if it occurs again.
    pub(super) fn prepare(&mut self, zeros: Zeros) {
        if !matches!(self.progress, SpareState::Nothing) {
            return;
        }
        let disk = Arc::clone(&self.disk);
        let segment_bytes = self.segment_bytes;
        let used = self.used.pop();
        self.haste.set(false);
        let haste = Arc::clone(&self.haste);
        let fill = move || make(disk.as_ref(), used, segment_bytes, zeros, &haste);
        self.progress = match self.disk.pace() {
            ExecutionMode::Inline { .. } => fill().map_or(SpareState::Nothing, SpareState::Ready),
            ExecutionMode::Threads => {
                let thread = thread::Builder::new().name("log-spare".to_owned()).spawn(fill);
                thread.map_or(SpareState::Nothing, SpareState::Filling)
            }
        };
    }

    /// Durably renames the spare to `name` and returns it, with room for `needed` bytes. Creates the spare now if it is not ready.
    pub(super) fn take(&mut self, name: &str, needed: u64) -> io::Result<Prepared> {
        let mut prepared = match self.take_ready() {
            Some(prepared) => prepared,
            None => {
                let length = self.segment_bytes.min(HURRIED_BYTES);
                make(self.disk.as_ref(), None, length, Zeros::Written, &self.haste)?
            }
        };
        if prepared.capacity < needed {
            prepared.grow(needed)?;
        }
        self.disk.rename(&prepared.name, name)?;
        self.disk.sync_directory()?;
        Ok(prepared)
    }

    /// Deletes the old segments that are kept for reuse, including one that has been prepared as the spare.
    pub(super) fn discard_used(&mut self) -> io::Result<()> {
        let zeroed = self.take_ready().filter(|prepared| prepared.before.is_none());
        self.progress = zeroed.map_or(SpareState::Nothing, SpareState::Ready);
        self.used.clear();
        self.disk.list()?.iter().filter(|name| is_used(name)).try_for_each(|name| self.disk.remove(name))
    }

    fn take_ready(&mut self) -> Option<Prepared> {
        self.haste.set(true);
        match std::mem::replace(&mut self.progress, SpareState::Nothing) {
            SpareState::Nothing => None,
            SpareState::Ready(prepared) => Some(prepared),
            SpareState::Filling(thread) => thread.join().ok().and_then(Result::ok),
        }
    }

    /// Waits for the thread, so that the disk is free when the log is closed.
    pub(super) fn close(self) {
        self.haste.set(true);
        if let SpareState::Filling(thread) = self.progress {
            drop(thread.join());
        }
    }
}

/// Reuses an old segment if there is one; otherwise creates and syncs a new zeroed file.
fn make(
    disk: &dyn Disk,
    used: Option<RecycledSegment>,
    segment_bytes: u64,
    zeros: Zeros,
    haste: &UrgencySignal,
) -> io::Result<Prepared> {
    if let Some(RecycledSegment { name, sectors }) = used {
        let file = disk.open_direct(&name)?;
        if file.length()? == segment_bytes {
            let sectors = sectors.map_or_else(|| Sectors::read(file.as_ref(), segment_bytes), Ok)?;
            return Ok(Prepared { name, file, capacity: segment_bytes, before: Some(sectors) });
        }
        // Wrong size: the segment is a short one, was created with other settings, or was grown for an oversized frame.
        disk.remove(&name)?;
    }
    disk.create(SPARE_NAME)?;
    let file = disk.open_direct(SPARE_NAME)?;
    match zeros {
        Zeros::Written => write_slowly(disk, file.as_ref(), segment_bytes, haste)?,
        Zeros::Promised => file.reserve_zeros(segment_bytes)?,
    }
    file.sync()?;
    Ok(Prepared { name: SPARE_NAME.to_owned(), file, capacity: segment_bytes, before: None })
}

/// Fills a file with zeros, pausing between pieces unless the writer is waiting for it.
fn write_slowly(disk: &dyn Disk, file: &dyn DiskFile, length: u64, haste: &UrgencySignal) -> io::Result<()> {
    let mut zeros = Aligned::default();
    for offset in (0..length).step_by(PIECE_BYTES as usize) {
        file.write_at(offset, zeros.piece(PIECE_BYTES.min(length - offset) as usize))?;
        if disk.pace() == ExecutionMode::Threads {
            haste.pause();
        }
    }
    Ok(())
}

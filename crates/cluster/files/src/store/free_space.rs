//! Tracks the free disk space above the reserve, which is kept for the log.
//!
//! Querying the disk before every write would often cost more than the write. So it is queried periodically, and reservations are counted
//! in between. Writes in progress during a query may or may not be reflected in the result, and are assumed not to be. The reserve is
//! therefore preserved however many writers there are.

use std::{
    io,
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use crate::{DiskGate, DiskLimit, StoreError};

/// The log and other writers share the disk, but they cannot exhaust the reserve in so short a time.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);
/// Bytes that may be reserved before free space is measured again: a blob's disk usage is not exactly its length.
const LOOK_BYTES: u64 = 8 << 20;
/// The inodes that are kept for the log's segments and snapshots, and for compaction.
const RESERVE_INODES: u64 = 32;

pub(crate) struct FreeSpace {
    directory: PathBuf,
    reserve_bytes: u64,
    gate: Arc<dyn DiskGate>,
    known: Mutex<SpaceAccounting>,
}

#[derive(Default)]
struct SpaceAccounting {
    looked_at: Option<Instant>,
    /// Free bytes at the last measurement, minus the writes then in progress.
    free_bytes: u64,
    free_inodes: u64,
    /// Bytes reserved since the last measurement.
    taken_bytes: u64,
    /// Reserved bytes that may not be on the disk yet.
    under_way_bytes: u64,
}

/// A reservation for bytes that are being written. Drop it when the write completes or is abandoned.
pub(crate) struct SpaceReservation {
    space: Arc<FreeSpace>,
    bytes: u64,
}

impl Drop for SpaceReservation {
    fn drop(&mut self) {
        self.space.known.lock().under_way_bytes -= self.bytes;
    }
}

impl FreeSpace {
    pub(crate) fn new(directory: PathBuf, reserve_bytes: u64, gate: Arc<dyn DiskGate>) -> Arc<Self> {
        Arc::new(Self { directory, reserve_bytes, gate, known: Mutex::default() })
    }

    /// Measures the free bytes on the disk, including the reserve.
    pub(crate) fn measure(&self) -> Result<u64, StoreError> {
        Ok(self.measure_with_inodes()?.0)
    }

    /// Measures the bytes and the inodes that new contents may still take.
    pub(crate) fn room(&self) -> Result<(u64, u64), StoreError> {
        let (bytes, inodes) = self.measure_with_inodes()?;
        Ok((bytes.saturating_sub(self.reserve_bytes), inodes.saturating_sub(RESERVE_INODES)))
    }

    fn measure_with_inodes(&self) -> Result<(u64, u64), StoreError> {
        let figures = rustix::fs::statvfs(&self.directory)
            .map_err(|error| StoreError::io("query the free space")(error.into()))?;
        // A file system without a fixed number of inodes reports none.
        let inodes = if figures.f_files == 0 { u64::MAX } else { figures.f_favail };
        Ok((self.gate.free_bytes(figures.f_bavail * figures.f_frsize), self.gate.free_inodes(inodes)))
    }

    /// Like [`StoreError::io`], for a step that creates a name. The file system has one error for a lack of space, a lack of inodes and a
    /// full folder, so the disk is measured.
    pub(crate) fn naming_failure(&self, step: &'static str) -> impl FnOnce(io::Error) -> StoreError {
        move |source| match StoreError::io(step)(source) {
            StoreError::Exhausted { limit: DiskLimit::Space, .. } => {
                let limit = match self.measure_with_inodes() {
                    Ok((_, inodes)) if inodes <= RESERVE_INODES => DiskLimit::Inodes,
                    Ok((bytes, _)) if bytes >= self.reserve_bytes.max(LOOK_BYTES) => DiskLimit::Folder,
                    _ => DiskLimit::Space,
                };
                StoreError::Exhausted { step, limit }
            }
            error => error,
        }
    }

    /// Checks whether a new blob of this many bytes would fit now.
    pub(crate) fn check(&self, bytes: u64) -> Result<(), StoreError> {
        let mut known = self.known.lock();
        self.look(&mut known, bytes, self.reserve_bytes)?;
        if known.free_inodes > RESERVE_INODES { Ok(()) } else { Err(StoreError::NoInodes) }
    }

    /// Reserves space for an upcoming write.
    pub(crate) fn take(self: &Arc<Self>, bytes: u64) -> Result<SpaceReservation, StoreError> {
        self.take_above(self.reserve_bytes, bytes)
    }

    /// Reserves space, using the reserve if necessary, for work that frees more than it uses. Otherwise a full disk could never be freed.
    pub(crate) fn take_of_reserve(self: &Arc<Self>, bytes: u64) -> Result<SpaceReservation, StoreError> {
        self.take_above(self.reserve_bytes / 2, bytes)
    }

    fn take_above(self: &Arc<Self>, floor_bytes: u64, bytes: u64) -> Result<SpaceReservation, StoreError> {
        let mut known = self.known.lock();
        // A request for zero bytes is never refused, however full the disk is, because the operation may free space.
        if bytes > 0 {
            self.look(&mut known, bytes, floor_bytes)?;
        }
        known.taken_bytes += bytes;
        known.under_way_bytes += bytes;
        Ok(SpaceReservation { space: Arc::clone(self), bytes })
    }

    /// Measures again if the last measurement is stale, and also before rejecting a request, since something may have been deleted.
    fn look(&self, known: &mut SpaceAccounting, needed_bytes: u64, floor_bytes: u64) -> Result<(), StoreError> {
        let wanted_bytes = needed_bytes.saturating_add(floor_bytes);
        let is_recent = known.looked_at.is_some_and(|at| at.elapsed() < LOOK_INTERVAL);
        let has_room = known.left_bytes() >= wanted_bytes && known.free_inodes > RESERVE_INODES;
        if is_recent && known.taken_bytes < LOOK_BYTES && has_room {
            return Ok(());
        }
        let (bytes, inodes) = self.measure_with_inodes()?;
        known.free_bytes = bytes.saturating_sub(known.under_way_bytes);
        known.free_inodes = inodes;
        known.taken_bytes = 0;
        known.looked_at = Some(Instant::now());
        let free_bytes = known.left_bytes();
        if free_bytes < wanted_bytes { Err(StoreError::NoSpace { free_bytes, needed_bytes }) } else { Ok(()) }
    }
}

impl SpaceAccounting {
    fn left_bytes(&self) -> u64 {
        self.free_bytes.saturating_sub(self.taken_bytes)
    }
}

//! The disk abstraction: the files of one data directory.
//!
//! The log and the snapshots have no other access to the operating system. [`DirectoryDisk`] is the real implementation;
//! [`crate::sim::SimDisk`] loses unsynced writes when it crashes. Calls block, and [`ExecutionMode`] determines where they may run.

mod aligned;
mod blocking;
mod direct;
mod directory;
mod read_only;

use std::io;
use std::sync::Arc;
use std::time::Duration;

pub(crate) use aligned::Aligned;
pub(crate) use blocking::{run_blocking, run_giving_way};
pub use directory::DirectoryDisk;
pub(crate) use flotilla_disk_memory::BLOCK_BYTES;
pub(crate) use read_only::ReadOnlyDisk;

const ZEROS_BYTES: u64 = 1 << 20;

/// Where a disk's calls run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExecutionMode {
    /// Disk calls block on a device, so they run on dedicated threads.
    Threads,
    /// Disk calls return immediately and run in the task; one batch takes `latency` of the runtime's time. A simulation
    /// must not use threads, or it would not be deterministic.
    Inline {
        /// The simulated duration of one batch.
        latency: Duration,
    },
}

/// The files of one data directory. There are no subdirectories.
pub trait Disk: Send + Sync + 'static {
    /// Names of all files.
    fn list(&self) -> io::Result<Vec<String>>;

    /// Opens an existing file.
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>>;

    /// Opens an existing file for direct I/O, where available: whole blocks bypass the page cache when they are written, and when they are
    /// read into [`Aligned`] memory.
    fn open_direct(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.open(name)
    }

    /// Creates an empty file, replacing any file with that name.
    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>>;

    /// Renames a file, replacing any file with the new name.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Removes a file. Open handles stay usable.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Makes creations, renames and removals durable.
    fn sync_directory(&self) -> io::Result<()>;

    /// Determines where disk calls run. Queried once per batch.
    fn pace(&self) -> ExecutionMode {
        ExecutionMode::Threads
    }
}

/// Distinguishes a file from all others in its file system, including its copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileIdentity {
    /// A number that no other file has at the same time.
    pub number: u64,
    /// Creation time; 0 if the file system does not record it.
    pub created_ns: u64,
}

/// An open file. Positions are explicit, so that one handle serves readers and a writer.
pub trait DiskFile: Send + Sync + 'static {
    /// Writes all of `bytes` at `offset`; the file grows when needed. Durable only after [`DiskFile::sync`].
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Reads up to `buffer.len()` bytes; 0 at the end of the file.
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize>;

    /// Fills the file with `length` zero bytes and reserves the disk space. Avoids writing the zeros if the file system allows it.
    fn reserve_zeros(&self, length: u64) -> io::Result<()> {
        write_zeros(self, length)
    }

    /// Makes the file's contents and length durable.
    fn sync(&self) -> io::Result<()>;

    /// Length in bytes.
    fn length(&self) -> io::Result<u64>;

    /// The file's identity, independent of its name and contents.
    fn identity(&self) -> io::Result<FileIdentity>;
}

/// Fills the first `length` bytes with zeros.
pub(crate) fn write_zeros(file: &(impl DiskFile + ?Sized), length: u64) -> io::Result<()> {
    let zeros = vec![0; length.min(ZEROS_BYTES) as usize];
    let mut offset = 0;
    while offset < length {
        let count = (length - offset).min(ZEROS_BYTES);
        file.write_at(offset, &zeros[..count as usize])?;
        offset += count;
    }
    Ok(())
}

/// Reads exactly `length` bytes at `offset`.
pub(crate) fn read_exact_at(file: &dyn DiskFile, offset: u64, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; length];
    fill_at(file, offset, &mut bytes)?;
    Ok(bytes)
}

/// Fills `buffer` with the bytes at `offset`.
pub(crate) fn fill_at(file: &dyn DiskFile, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
    let mut filled = 0;
    while filled < buffer.len() {
        match file.read_at(offset + filled as u64, &mut buffer[filled..])? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            count => filled += count,
        }
    }
    Ok(())
}

/// Reads a whole file.
pub(crate) fn read_all(file: &dyn DiskFile) -> io::Result<Vec<u8>> {
    let length = usize::try_from(file.length()?).map_err(io::Error::other)?;
    read_exact_at(file, 0, length)
}

/// Replaces a small file atomically: a crash leaves either the old or the new contents.
pub(crate) fn replace_file(disk: &dyn Disk, name: &str, bytes: &[u8]) -> io::Result<()> {
    let temporary = format!("{name}.new");
    let file = disk.create(&temporary)?;
    file.write_at(0, bytes)?;
    file.sync()?;
    disk.rename(&temporary, name)?;
    disk.sync_directory()
}

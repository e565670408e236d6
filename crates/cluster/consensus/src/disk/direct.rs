//! A file that bypasses the page cache when writing whole blocks, and when reading them into aligned memory.
//!
//! The cache would copy every byte of the log once more, allocate fresh pages for it and keep data that is never read. Its background
//! writeback would also delay the syncs that clients are waiting for.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;

use super::aligned::{Aligned, is_aligned, is_quick, is_whole};
use super::directory::OpenFile;
use super::{BLOCK_BYTES, DiskFile, FileIdentity};

/// The maximum size of one write, which bounds the size of the aligned copy.
const PIECE_BYTES: usize = 1 << 20;

pub(super) struct DirectFile {
    direct: File,
    /// Used for unaligned access. The kernel keeps its cache coherent with direct writes.
    cached: OpenFile,
    copies: Arc<BounceBuffers>,
}

/// Buffers for copying data out of memory that a device cannot write from quickly. All files of a disk share the pool, which holds one
/// buffer per concurrent write.
#[derive(Debug, Default)]
pub(super) struct BounceBuffers(Mutex<Vec<Aligned>>);

impl BounceBuffers {
    fn lend<T>(&self, write: impl FnOnce(&mut Aligned) -> T) -> T {
        let mut memory = self.0.lock().pop().unwrap_or_default();
        let result = write(&mut memory);
        self.0.lock().push(memory);
        result
    }
}

impl DirectFile {
    /// Returns `cached` unchanged if the file system does not support direct I/O or requires larger blocks.
    pub(super) fn open(path: &Path, cached: OpenFile, copies: &Arc<BounceBuffers>) -> io::Result<Arc<dyn DiskFile>> {
        let flags = rustix::fs::OFlags::DIRECT.bits() as i32;
        let opened = OpenOptions::new().read(true).write(true).custom_flags(flags).open(path);
        let probed = opened.and_then(|direct| {
            copies.lend(|memory| direct.read_at(memory.piece(BLOCK_BYTES), 0))?;
            Ok(direct)
        });
        match probed {
            Ok(direct) => Ok(Arc::new(Self { direct, cached, copies: Arc::clone(copies) })),
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(Arc::new(cached)),
            Err(error) => Err(error),
        }
    }
}

impl DiskFile for DirectFile {
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        if !is_whole(offset, bytes.len()) {
            return self.cached.write_at(offset, bytes);
        }
        if is_quick(bytes) {
            return self.direct.write_all_at(bytes, offset);
        }
        self.copies.lend(|memory| {
            let mut at = offset;
            for piece in bytes.chunks(PIECE_BYTES) {
                let copy = memory.piece(piece.len());
                copy.copy_from_slice(piece);
                self.direct.write_all_at(copy, at)?;
                at += piece.len() as u64;
            }
            Ok(())
        })
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<usize> {
        if is_aligned(offset, buffer) {
            return self.direct.read_at(buffer, offset);
        }
        self.cached.read_at(offset, buffer)
    }

    fn reserve_zeros(&self, length: u64) -> io::Result<()> {
        self.cached.reserve_zeros(length)
    }

    fn sync(&self) -> io::Result<()> {
        self.cached.sync()
    }

    fn length(&self) -> io::Result<u64> {
        self.cached.length()
    }

    fn identity(&self) -> io::Result<FileIdentity> {
        self.cached.identity()
    }
}

#[cfg(test)]
mod tests {
    use super::super::{DirectoryDisk, Disk, fill_at, read_all};
    use super::*;

    #[test]
    fn reads_see_both_direct_and_cached_writes() {
        let folder = tempfile::tempdir().unwrap();
        let disk = DirectoryDisk::open(folder.path()).unwrap();
        disk.create("log").unwrap();
        let file = disk.open_direct("log").unwrap();
        let length = 4 * PIECE_BYTES;
        file.reserve_zeros(length as u64).unwrap();
        let mut expected = vec![0; length];
        assert_eq!(read_all(file.as_ref()).unwrap(), expected);
        let source: Vec<u8> = (0..length + 8).map(|number| (number % 251) as u8).collect();
        // Whole blocks from aligned and unaligned memory, a write larger than one piece, and an unaligned write.
        for (offset, from, count) in [
            (0, 0, BLOCK_BYTES),
            (BLOCK_BYTES, 1, 3 * BLOCK_BYTES),
            (BLOCK_BYTES, 5, 2 * PIECE_BYTES + BLOCK_BYTES),
            (100, 7, 5000),
            (0, 3, BLOCK_BYTES),
        ] {
            file.write_at(offset as u64, &source[from..from + count]).unwrap();
            expected[offset..offset + count].copy_from_slice(&source[from..from + count]);
            assert!(read_all(file.as_ref()).unwrap() == expected, "{count} bytes at {offset}");
            let mut memory = Aligned::default();
            fill_at(file.as_ref(), 0, memory.piece(length)).unwrap();
            assert!(memory.held(length) == expected, "{count} bytes at {offset}");
        }
        file.sync().unwrap();
        file.reserve_zeros(length as u64).unwrap();
        assert!(read_all(disk.open("log").unwrap().as_ref()).unwrap().iter().all(|byte| *byte == 0));
    }
}

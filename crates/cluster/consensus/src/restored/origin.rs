//! Distinguishes a node's data directory from a copy of it.
//!
//! A copy lacks whatever the node has acknowledged since it was made, and the contents of copied files do not reveal that they are copies.
//! They are new files, though. So one file stores its own file system identity, which no copy preserves. The file is rewritten at each
//! start, so that a tool that skips unchanged files does not skip this one.

use std::io;

use crate::disk::{Disk, FileIdentity, read_all};

const NAME: &str = "origin";
const TEMPORARY_NAME: &str = "origin.new";

/// Encoding, little endian: file number u64, creation time u64, and a checksum of both, u32.
fn encode(identity: FileIdentity) -> Vec<u8> {
    let mut bytes = identity.number.to_le_bytes().to_vec();
    bytes.extend_from_slice(&identity.created_ns.to_le_bytes());
    let checksum = crc32fast::hash(&bytes);
    bytes.extend_from_slice(&checksum.to_le_bytes());
    bytes
}

/// Whether this is the original directory that this node wrote. Returns `false` for an empty directory, and for one from a build that did
/// not record its origin.
pub(crate) fn is_in_place(disk: &dyn Disk) -> io::Result<bool> {
    let file = match disk.open(NAME) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        Err(error) => return Err(error),
    };
    Ok(read_all(file.as_ref())? == encode(file.identity()?))
}

/// Records that this directory holds everything the node has acknowledged.
pub(crate) fn record(disk: &dyn Disk) -> io::Result<()> {
    let file = disk.create(TEMPORARY_NAME)?;
    file.write_at(0, &encode(file.identity()?))?;
    file.sync()?;
    disk.rename(TEMPORARY_NAME, NAME)?;
    disk.sync_directory()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::DirectoryDisk;
    use crate::sim::SimDisk;

    #[test]
    fn a_directory_is_distinguished_from_its_copy() {
        let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let [original, other] = folders.each_ref().map(|folder| DirectoryDisk::open(folder.path()).unwrap());
        assert!(!is_in_place(&original).unwrap(), "nothing is known of an empty one");
        for _ in 0..2 {
            record(&original).unwrap();
            assert!(is_in_place(&original).unwrap());
        }
        std::fs::copy(folders[0].path().join(NAME), folders[1].path().join(NAME)).unwrap();
        assert!(!is_in_place(&other).unwrap());
        // Overwrite the existing file in place, as `cp` does.
        record(&other).unwrap();
        std::fs::copy(folders[0].path().join(NAME), folders[1].path().join(NAME)).unwrap();
        assert!(!is_in_place(&other).unwrap());
        std::fs::write(folders[0].path().join(NAME), b"").unwrap();
        assert!(!is_in_place(&original).unwrap());
    }

    #[test]
    fn a_directory_is_not_mistaken_for_a_copy_after_a_crash() {
        let disk = SimDisk::new();
        record(&disk).unwrap();
        disk.crash();
        assert!(is_in_place(&disk).unwrap());
        let copy = disk.copy();
        disk.restore(&copy);
        assert!(!is_in_place(&disk).unwrap());
    }
}

//! The folder that a restore fills. A file in it says that it is not whole: no node starts from it, and only another restore may go on.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::{Path, PathBuf};

use super::RestoreError;
use crate::data_dir::{DataDir, DataDirError};

const NAME: &str = "restoring";
/// Log, snapshots, and what the store for files keeps free.
const RESERVE_BYTES: u64 = 512 << 20;

pub(super) struct Unfinished {
    pub(super) dir: DataDir,
    _lock: File,
}

fn marker(root: &Path) -> PathBuf {
    root.join(NAME)
}

/// Whether a node may start from the folder.
pub(crate) fn check_finished(dir: &DataDir) -> anyhow::Result<()> {
    if marker(dir.root()).exists() {
        anyhow::bail!("a restore into {:?} was interrupted: repeat 'flotilla restore'", dir.root());
    }
    Ok(())
}

impl Unfinished {
    /// Takes an empty folder, or one that a restore was cut off in.
    pub(super) fn begin(root: &Path, archive_bytes: Option<u64>) -> Result<Self, RestoreError> {
        let read = |source| DataDirError::Read { path: root.to_owned(), source };
        let is_left = marker(root).exists();
        if !is_left && root.exists() && fs::read_dir(root).map_err(read)?.next().is_some() {
            return Err(RestoreError::NotEmpty { folder: root.to_owned() });
        }
        let dir = DataDir::open_or_create(root)?;
        let lock = dir.lock()?;
        dir.write(&marker(root), b"")?;
        for item in fs::read_dir(root).map_err(read)? {
            let path = item.map_err(read)?.path();
            if path != marker(root) && path != root.join("lock") {
                let removed = if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
                removed.map_err(|source| DataDirError::Write { path, source })?;
            }
        }
        let unfinished = Self { dir, _lock: lock };
        unfinished.check_space(archive_bytes)?;
        Ok(unfinished)
    }

    fn check_space(&self, archive_bytes: Option<u64>) -> Result<(), RestoreError> {
        let (Some(archive_bytes), Ok(disk)) = (archive_bytes, rustix::fs::statvfs(self.dir.root())) else {
            return Ok(());
        };
        let (free, needed) = (disk.f_bavail * disk.f_frsize, archive_bytes + RESERVE_BYTES);
        if free >= needed {
            return Ok(());
        }
        let folder = self.dir.root().to_owned();
        Err(RestoreError::NoSpace { folder, free_mib: free >> 20, needed_mib: needed >> 20 })
    }

    /// From now on it is a node's.
    pub(super) fn finish(self) -> Result<(), RestoreError> {
        let root = self.dir.root();
        let wrong = |source| DataDirError::Write { path: root.to_owned(), source };
        let owner = fs::metadata(root).map_err(wrong)?;
        give(root, owner.uid(), owner.gid()).map_err(wrong)?;
        self.dir.remove(&marker(root))?;
        File::open(root).and_then(|folder| folder.sync_all()).map_err(wrong)?;
        Ok(())
    }
}

/// Changes the owner of everything in `folder`: the restore may run as root, and the node must be able to read its files.
fn give(folder: &Path, user: u32, group: u32) -> io::Result<()> {
    for item in fs::read_dir(folder)? {
        let item = item?;
        let metadata = item.metadata()?;
        if (metadata.uid(), metadata.gid()) != (user, group) {
            lchown(item.path(), Some(user), Some(group))?;
        }
        if metadata.is_dir() {
            give(&item.path(), user, group)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_with_something_in_it_is_left_alone_and_an_interrupted_restore_begins_again() {
        let place = tempfile::tempdir().unwrap();
        let root = place.path().join("node");
        let unfinished = Unfinished::begin(&root, Some(1)).unwrap();
        fs::create_dir(root.join("blobs")).unwrap();
        fs::write(root.join("blobs/half"), b"a file").unwrap();
        assert!(check_finished(&unfinished.dir).is_err());
        assert!(Unfinished::begin(&root, None).is_err(), "another restore is under way");
        drop(unfinished);
        let unfinished = Unfinished::begin(&root, None).unwrap();
        assert!(!root.join("blobs").exists());
        unfinished.finish().unwrap();
        check_finished(&DataDir::new(&root)).unwrap();
        assert!(matches!(Unfinished::begin(&root, None), Err(RestoreError::NotEmpty { .. })));
        assert!(matches!(
            Unfinished::begin(&place.path().join("other"), Some(1 << 60)),
            Err(RestoreError::NoSpace { .. })
        ));
    }
}

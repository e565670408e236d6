//! The target folder of a restore or recovery. While the folder is marked as unfinished, no node can start from it, and either command may
//! empty it.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::{Path, PathBuf};

use rustix::fs::statvfs;

use super::RestoreError;
use crate::data_dir::{DataDir, DataDirError};

const NAME: &str = "restoring";
/// Room for the log, snapshots, and the blob store's reserve.
const RESERVE_BYTES: u64 = 512 << 20;

pub(in crate::setup) struct Unfinished {
    pub(in crate::setup) dir: DataDir,
    _lock: File,
}

fn marker(root: &Path) -> PathBuf {
    root.join(NAME)
}

/// Whether a node may start from the folder.
pub(crate) fn check_finished(dir: &DataDir) -> anyhow::Result<()> {
    if marker(dir.root()).exists() {
        anyhow::bail!(
            "a restore into {:?} was interrupted: repeat 'flotilla restore' or 'flotilla recover'",
            dir.root()
        );
    }
    Ok(())
}

/// The available and required disk space for a new node's folder.
#[derive(Clone, Copy, Debug, serde::Serialize)]
pub struct Room {
    /// `None` if unknown.
    pub free_bytes: Option<u64>,
    pub needed_bytes: u64,
}

impl Room {
    /// `root` need not exist yet. Space used by an interrupted attempt counts as free, since the next attempt removes those files.
    pub(in crate::setup) fn at(root: &Path, data_bytes: u64) -> Self {
        let disk = std::path::absolute(root).ok().and_then(|root| root.ancestors().find_map(|one| statvfs(one).ok()));
        let left_bytes = if marker(root).exists() { bytes_below(root) } else { 0 };
        let free_bytes = disk.map(|disk| disk.f_bavail * disk.f_frsize + left_bytes);
        Self { free_bytes, needed_bytes: data_bytes.saturating_add(RESERVE_BYTES) }
    }

    pub(in crate::setup) fn check(&self, root: &Path) -> Result<(), RestoreError> {
        let Some(free) = self.free_bytes.filter(|free| *free < self.needed_bytes) else { return Ok(()) };
        Err(RestoreError::NoSpace {
            folder: root.to_owned(),
            free_mib: free >> 20,
            needed_mib: self.needed_bytes >> 20,
        })
    }
}

/// The total size of the files under a folder, skipping subfolders that cannot be listed.
pub(in crate::setup) fn bytes_below(folder: &Path) -> u64 {
    let items = fs::read_dir(folder).into_iter().flatten().flatten();
    let bytes =
        |item: fs::DirEntry| item.metadata().map(|it| if it.is_dir() { bytes_below(&item.path()) } else { it.len() });
    items.flat_map(bytes).sum()
}

impl Unfinished {
    /// Fails if [`Self::begin`] would reject the folder because of its contents. Changes nothing.
    pub(in crate::setup) fn check_usable(root: &Path) -> Result<(), RestoreError> {
        let read = |source| DataDirError::Read { path: root.to_owned(), source };
        if !marker(root).exists() && root.exists() && fs::read_dir(root).map_err(read)?.next().is_some() {
            return Err(RestoreError::NotEmpty { folder: root.to_owned() });
        }
        Ok(())
    }

    /// Accepts an empty folder, or the folder of an interrupted restore.
    pub(in crate::setup) fn begin(root: &Path, data_bytes: Option<u64>) -> Result<Self, RestoreError> {
        let read = |source| DataDirError::Read { path: root.to_owned(), source };
        Self::check_usable(root)?;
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
        if let Some(bytes) = data_bytes {
            Room::at(root, bytes).check(root)?;
        }
        Ok(Self { dir, _lock: lock })
    }

    /// Marks the folder as complete, so that a node can start from it.
    pub(in crate::setup) fn finish(self) -> Result<(), RestoreError> {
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
    fn a_non_empty_folder_is_refused_unless_it_holds_an_interrupted_restore() {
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

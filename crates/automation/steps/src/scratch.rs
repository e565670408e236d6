//! The folders in which programs leave their results. These files are not encrypted, so they must not outlive their step.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// An empty folder that is removed on drop.
pub(crate) struct ScratchFolder(PathBuf);

impl ScratchFolder {
    pub(crate) fn within(parent: &Path) -> io::Result<Self> {
        fs::create_dir_all(parent)?;
        Ok(Self(tempfile::tempdir_in(parent)?.keep()))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for ScratchFolder {
    fn drop(&mut self) {
        remove_scratch(&self.0);
    }
}

/// Removes a folder, even if a program has made parts of it read-only. A failure is logged.
pub fn remove_scratch(folder: &Path) {
    if let Err(error) = fs::remove_dir_all(folder).or_else(|_| unlock(folder).and_then(|()| fs::remove_dir_all(folder)))
        && error.kind() != io::ErrorKind::NotFound
        // A mount point can only be emptied.
        && !fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_none())
    {
        tracing::warn!(folder = %folder.display(), %error, "a program's unencrypted files could not be removed");
    }
}

/// Gives the owner all rights on a folder and its subfolders. Links are not followed.
fn unlock(folder: &Path) -> io::Result<()> {
    let mut left = vec![folder.to_owned()];
    while let Some(path) = left.pop() {
        if path.symlink_metadata()?.is_dir() {
            fs::set_permissions(&path, Permissions::from_mode(0o700))?;
            for entry in fs::read_dir(&path)? {
                left.push(entry?.path());
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn read_only_subfolders_are_unlocked_and_removed_and_links_are_not_followed() {
        let parent = tempfile::tempdir().unwrap();
        let outside = tempfile::tempdir().unwrap();
        let scratch = ScratchFolder::within(parent.path()).unwrap();
        let locked = scratch.path().join("locked");
        fs::create_dir(&locked).unwrap();
        std::os::unix::fs::symlink(outside.path(), locked.join("link")).unwrap();
        let folders = [locked.as_path(), outside.path()];
        for folder in folders {
            fs::set_permissions(folder, Permissions::from_mode(0o500)).unwrap();
        }
        unlock(scratch.path()).unwrap();
        assert_eq!(folders.map(|folder| folder.metadata().unwrap().permissions().mode() & 0o777), [0o700, 0o500]);
        drop(scratch);
        assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 0);
    }
}

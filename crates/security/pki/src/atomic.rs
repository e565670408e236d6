//! Atomic file writes: a reader sees either the old file or the new one, even after a power cut.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, fchown, lchown};
use std::path::Path;

/// The read permissions of a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Visibility {
    /// 0600: private keys and the cluster secret.
    Owner,
    /// 0644: certificates.
    Everyone,
}

/// Atomically writes a file that only its owner can read.
pub fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    write(path, bytes, Visibility::Owner)
}

/// Writes `bytes` to `path` through a temporary file next to it, and syncs the file and its folder.
pub(crate) fn write(path: &Path, bytes: &[u8], visibility: Visibility) -> io::Result<()> {
    let folder = path.parent().ok_or_else(|| io::Error::from(io::ErrorKind::InvalidInput))?;
    let name = path.file_name().ok_or_else(|| io::Error::from(io::ErrorKind::InvalidInput))?;
    let temporary = folder.join(format!(".{}.{}.new", name.to_string_lossy(), std::process::id()));
    // Remove any file left by a process with the same id that died between write and rename.
    match fs::remove_file(&temporary) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let written = write_synced(folder, &temporary, bytes, visibility).and_then(|()| fs::rename(&temporary, path));
    if written.is_err() {
        // Report the first error. The next write removes the leftover file.
        let _ = fs::remove_file(&temporary);
    }
    written?;
    File::open(folder)?.sync_all()
}

fn write_synced(folder: &Path, path: &Path, bytes: &[u8], visibility: Visibility) -> io::Result<()> {
    let mode = if visibility == Visibility::Owner { 0o600 } else { 0o644 };
    let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(path)?;
    give_to_owner(&file, folder)?;
    file.write_all(bytes)?;
    file.sync_all()
}

/// If root created a file in a service user's folder, makes that user the file's owner. The node runs as that user and must be able to read
/// the file.
pub fn give_to_owner(made: &File, folder: &Path) -> io::Result<()> {
    match heir(&made.metadata()?, folder)? {
        Some((user, group)) => fchown(made, Some(user), Some(group)),
        None => Ok(()),
    }
}

/// The user and group that should own a new entry of `folder`. Returns `None` unless root created the entry in another user's folder.
fn heir(made: &fs::Metadata, folder: &Path) -> io::Result<Option<(u32, u32)>> {
    let owner = fs::metadata(folder)?;
    Ok((made.uid() == 0 && owner.uid() != 0).then(|| (owner.uid(), owner.gid())))
}

/// Creates a folder (and its parents) that only the owner can enter.
pub(crate) fn create_folder(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    let Some(folder) = path.parent() else { return Ok(()) };
    match heir(&fs::symlink_metadata(path)?, folder)? {
        // Do not follow a link that may have been put in the folder's place.
        Some((user, group)) => lchown(path, Some(user), Some(group)),
        None => Ok(()),
    }
}

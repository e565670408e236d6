//! Prepares a folder for a further backup.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use crate::folder::{ContentFolder, archives, entries_of};
use crate::folder_password::check_password;
use crate::read::beginning_of;
use crate::{ArchiveError, Beginning, Password};

/// A folder to which no other backup on this host writes until the value is dropped.
pub struct BackupFolder {
    pub path: PathBuf,
    /// The archive that a restore of the folder would have chosen before this backup.
    pub newest: Option<PathBuf>,
    /// The first part of that archive, if it can be read.
    pub newest_beginning: Option<Beginning>,
    _lock: File,
}

impl BackupFolder {
    /// Creates and locks the folder, checks its password, and removes what killed backups have left. A refusal changes nothing.
    pub fn prepare(path: &Path, password: Option<&Password>) -> Result<Self, ArchiveError> {
        let wrong = |source| ArchiveError::Write { path: path.to_owned(), source };
        DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(wrong)?;
        let lock = File::open(path).map_err(wrong)?;
        let is_locked = match lock.try_lock() {
            Ok(()) => true,
            Err(TryLockError::WouldBlock) => return Err(ArchiveError::FolderInUse { path: path.to_owned() }),
            // Some network file systems have no locks. Each file still gets its name only when it is complete.
            Err(TryLockError::Error(_)) => false,
        };
        check_password(path, password)?;
        if is_locked {
            remove_unfinished(path);
        }
        let newest = archives(path)?.pop();
        let newest_beginning = newest.as_deref().and_then(|archive| beginning_of(archive, password));
        Ok(Self { path: path.to_owned(), newest, newest_beginning, _lock: lock })
    }

    /// Reads the first parts of the archives, the newest first, until one matches.
    pub fn has_archive(&self, password: Option<&Password>, matches: impl Fn(&Beginning) -> bool) -> bool {
        let all = archives(&self.path).unwrap_or_default();
        all.iter().rev().filter_map(|archive| beginning_of(archive, password)).any(|beginning| matches(&beginning))
    }
}

/// The last archive in the folder of this one, if it is a later backup of the same cluster.
pub fn later_archive(archive: &Path, password: Option<&Password>) -> Option<PathBuf> {
    let archive = archive.canonicalize().ok().filter(|path| path.is_file())?;
    let last = archives(archive.parent()?).ok()?.pop().filter(|last| *last != archive)?;
    let own = beginning_of(&archive, password)?;
    let other = beginning_of(&last, password)?;
    (other.cluster_id == own.cluster_id && other.started_at > own.started_at).then_some(last)
}

fn remove_unfinished(folder: &Path) {
    let contents = ContentFolder::beside(folder);
    let unfinished = entries_of(folder).filter(|entry| is_unfinished_archive(&entry.file_name().to_string_lossy()));
    for path in unfinished.map(|entry| entry.path()).chain(contents.unfinished_files()) {
        // A file that stays only takes space.
        let _ = fs::remove_file(path);
    }
}

/// Matches names such as `20261221T080000Z.tar.a1B2c3.part`.
fn is_unfinished_archive(name: &str) -> bool {
    name.split_once("Z.tar.").is_some_and(|(time, rest)| {
        time.len() == 15 && time.bytes().all(|byte| byte.is_ascii_digit() || byte == b'T') && rest.ends_with(".part")
    })
}

//! Errors from reading or writing an archive.

use std::io;
use std::path::PathBuf;

const FOLDER_REMEDY: &str = "if the cluster still has the file, another backup into the same folder repairs it; otherwise use another backup, or 'restore --allow-missing'";

#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    #[error("{path:?} cannot be read: {source}")]
    Open { path: PathBuf, source: io::Error },
    #[error("{path:?} cannot be written: {source}")]
    Write { path: PathBuf, source: io::Error },
    /// An I/O error whose own message needs no further context.
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("this is not a Flotilla backup")]
    NoArchive,
    #[error("the archive has format {found}, but this program reads format {known}: restore it with a newer version")]
    Newer { found: u32, known: u32 },
    #[error("the archive is cut off: its end is missing; copy it again, or use another archive")]
    CutOff,
    #[error("the archive is damaged: {part}: {reason}")]
    Damaged { part: String, reason: String },
    #[error("the archive is encrypted: pass the file with its password as --archive-password-file")]
    PasswordNeeded,
    #[error("{path:?} contains no backup")]
    EmptyFolder { path: PathBuf },
    #[error("the archive lacks the contents of {count} files; the first is {first}; {FOLDER_REMEDY}")]
    ContentsMissing { count: u64, first: String },
    #[error("{path:?}, the contents of {holder}, is damaged or has another password ({reason}); {FOLDER_REMEDY}")]
    DamagedContents { path: PathBuf, holder: String, reason: String },
    /// The archive stays usable, and accepts another copy.
    #[error("{part}: the copy is damaged or cut off")]
    UnsoundCopy { part: String, is_cut_off: bool },
    #[error(
        "{path:?} does not open with this password: a folder has one password, so use that of its earlier backups, or back up into a \
         new folder"
    )]
    OtherPassword { path: PathBuf },
    #[error(
        "{path:?} is encrypted: pass the folder's password as --archive-password-file, or back up into a new folder"
    )]
    EncryptedFolder { path: PathBuf },
    #[error("{path:?} has no password, and the folder's files would stay unencrypted: back up into a new folder")]
    ClearFolder { path: PathBuf },
    #[error("another backup is writing to {path:?}: wait until it has ended")]
    FolderInUse { path: PathBuf },
}

impl ArchiveError {
    /// Whether the archive itself is unusable, rather than the way in which it was opened.
    pub fn is_damage(&self) -> bool {
        matches!(
            self,
            Self::NoArchive
                | Self::CutOff
                | Self::Damaged { .. }
                | Self::ContentsMissing { .. }
                | Self::DamagedContents { .. }
        )
    }

    pub(crate) fn damaged(part: &str, reason: impl ToString) -> Self {
        Self::Damaged { part: part.to_owned(), reason: reason.to_string() }
    }
}

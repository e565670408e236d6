//! Errors from reading or writing an archive.

use std::io;
use std::path::PathBuf;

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
    #[error("the archive lacks the contents of {count} files; the first is {first}")]
    ContentsMissing { count: u64, first: String },
}

impl ArchiveError {
    pub(crate) fn damaged(part: &str, reason: impl ToString) -> Self {
        Self::Damaged { part: part.to_owned(), reason: reason.to_string() }
    }
}

//! The files of the old host. Its configuration decides which ones are needed, so they are read on demand.

use std::io;

/// All paths are absolute paths on the old host. An implementation limits the size of files and lists.
pub trait HostFiles {
    /// `None` if the file does not exist.
    fn read(&self, path: &str) -> io::Result<Option<String>>;

    /// The names in a folder. The list is empty if the folder does not exist.
    fn list(&self, folder: &str) -> io::Result<Vec<String>>;

    fn is_folder(&self, path: &str) -> bool;

    fn is_writable_by_all(&self, path: &str) -> bool;
}

/// Why the host cannot be imported. No message quotes a line of `passwd` or `shadow`.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    #[error("cannot read {path}: {source}")]
    Unreadable { path: String, source: io::Error },
    #[error("{0} does not exist: run the import on the old host, or give --root a copy of its files")]
    Missing(&'static str),
    #[error("{place}: {problem}")]
    Syntax { place: String, problem: &'static str },
    #[error("/etc/passwd has no user {0:?}")]
    UnknownUser(String),
    #[error("the group {0:?} does not exist, or has no user of /etc/passwd")]
    EmptyGroup(String),
    #[error("there are only system users to import: name them with --user")]
    NoUsers,
}

pub(super) fn read(files: &dyn HostFiles, path: &str) -> Result<Option<String>, HostError> {
    files.read(path).map_err(|source| HostError::Unreadable { path: path.to_owned(), source })
}

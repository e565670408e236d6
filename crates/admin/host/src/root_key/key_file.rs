//! Reads keys and tokens from files and systemd credentials, and writes key files.

use std::fs::{File, Metadata, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use flotilla_pki::exposed_mode;
use rustix::fs::OFlags;
use tempfile::NamedTempFile;
use zeroize::Zeroizing;

use super::RootKeyError;
use super::node_user::NodeUser;

/// Far more than any key or token.
pub(super) const BYTES_MAX: usize = 8 * 1024;

/// Where systemd has put a credential; `None` outside a unit with credentials.
pub(super) fn credential_path(name: &str) -> Option<PathBuf> {
    let folder = std::env::var_os("CREDENTIALS_DIRECTORY").filter(|folder| !folder.is_empty())?;
    Some(Path::new(&folder).join(name))
}

#[derive(Debug, thiserror::Error)]
pub(super) enum KeyFileRefusal {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("others may read it (mode {mode:o}), so run 'chmod 600' on it")]
    Exposed { mode: u32 },
    #[error("the node's user may not read it, so make that user its owner with 'chown'")]
    Unreadable,
}

/// Reads a file that only the node's user may read.
pub(super) fn read_private(path: &Path, user: NodeUser) -> Result<Zeroizing<Vec<u8>>, KeyFileRefusal> {
    let (bytes, metadata) = read(path)?;
    // systemd grants access to credentials through an ACL, which the mode shows as access by the group.
    let is_credential = credential_path("").is_some_and(|folder| path.parent() == Some(&folder));
    if is_credential {
        return Ok(bytes);
    }
    if let Some(mode) = exposed_mode(path, &metadata)? {
        return Err(KeyFileRefusal::Exposed { mode });
    }
    if !user.may_read(&metadata) {
        return Err(KeyFileRefusal::Unreadable);
    }
    Ok(bytes)
}

fn read(path: &Path) -> io::Result<(Zeroizing<Vec<u8>>, Metadata)> {
    // Opening a pipe would otherwise wait for a writer.
    let file = File::options().read(true).custom_flags(OFlags::NONBLOCK.bits().cast_signed()).open(path)?;
    let metadata = file.metadata()?;
    if !metadata.is_file() || metadata.len() > BYTES_MAX as u64 {
        return Err(io::Error::other(format!("it is not a regular file of at most {BYTES_MAX} bytes")));
    }
    let mut bytes = Zeroizing::new(Vec::with_capacity(BYTES_MAX));
    file.take(BYTES_MAX as u64).read_to_end(&mut bytes)?;
    Ok((bytes, metadata))
}

/// A file that is yet to be written.
pub(super) struct PlannedFile {
    pub(super) path: PathBuf,
    text: Zeroizing<String>,
    mode: u32,
    owner: Option<(u32, u32)>,
    replaces: bool,
}

impl PlannedFile {
    /// A new file that only the node's user may read.
    pub(super) fn private(path: &Path, text: Zeroizing<String>, user: NodeUser) -> Self {
        Self { path: path.to_owned(), text, mode: 0o600, owner: user.0, replaces: false }
    }

    /// New contents for an existing file, which keeps its owner and mode.
    pub(super) fn replacing(path: &Path, text: Zeroizing<String>) -> Result<Self, RootKeyError> {
        let failed = |source| RootKeyError::Write { path: path.to_owned(), source };
        let target = path.canonicalize().map_err(failed)?;
        let found = path.metadata().map_err(failed)?;
        let owner = rustix::process::geteuid().is_root().then_some((found.uid(), found.gid()));
        // Fail before the first step of a change, if possible.
        NamedTempFile::new_in(target.parent().unwrap_or(&target)).map_err(failed)?;
        Ok(Self { path: target, text, mode: found.mode() & 0o777, owner, replaces: true })
    }

    /// A file like this one under another name, with other contents.
    pub(super) fn sibling(&self, ending: &str, text: Zeroizing<String>) -> Self {
        let mut path = self.path.clone().into_os_string();
        path.push(ending);
        Self { path: path.into(), text, mode: self.mode, owner: self.owner, replaces: self.replaces }
    }

    /// Writes the file atomically, and syncs it.
    pub(super) fn write(&self) -> Result<(), RootKeyError> {
        let write = || -> io::Result<()> {
            let path = std::path::absolute(&self.path)?;
            let folder = path.parent().unwrap_or(&path);
            let mut temporary = NamedTempFile::new_in(folder)?;
            if let Some((user, group)) = self.owner {
                fchown(temporary.as_file(), Some(user), Some(group))?;
            }
            temporary.as_file().set_permissions(Permissions::from_mode(self.mode))?;
            temporary.write_all(self.text.as_bytes())?;
            temporary.as_file().sync_all()?;
            let persisted = if self.replaces { temporary.persist(&path) } else { temporary.persist_noclobber(&path) };
            persisted?;
            File::open(folder)?.sync_all()
        };
        write().map_err(|source| RootKeyError::Write { path: self.path.clone(), source })
    }
}

//! Wraps the folder's secrets under the node's local key, and stores that key in its wrapped form.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::fs::OFlags;

use super::{Store, StoreError, read_limited, remove_if_present};
use crate::atomic::write_private;
use crate::root_key::{LocalKeys, WrappedKeys};
use crate::secret_file::{SecretFileError, is_wrapped};

impl Store {
    /// Uses these keys to read secrets and to wrap all that are written. Without keys, secrets are written in clear text.
    #[must_use]
    pub fn with_local_keys(self, keys: LocalKeys) -> Self {
        Self { local_keys: Some(Arc::new(keys)), ..self }
    }

    fn local_key_path(&self) -> PathBuf {
        self.folder.join("local-key")
    }

    fn secret_paths(&self) -> Vec<PathBuf> {
        // A folder that does not exist yet has no next secrets. `wrap_secrets` reports a folder that cannot be listed.
        let next = self.next_secret_paths().unwrap_or_default();
        [self.secret_path(), self.previous_secret_path(), self.retired_secret_path()].into_iter().chain(next).collect()
    }

    /// Whether any secret in the folder needs the root key.
    pub fn has_wrapped_secrets(&self) -> bool {
        self.secret_paths().iter().any(|path| is_wrapped(path))
    }

    /// Whether any secret lies in the folder in clear text.
    pub fn has_clear_secrets(&self) -> bool {
        self.secret_paths().iter().any(|path| path.exists() && !is_wrapped(path))
    }

    /// The local key under each root key that opens it. Empty if the folder has no root key.
    pub fn load_wrapped_keys(&self) -> Result<Vec<WrappedKeys>, StoreError> {
        let path = self.local_key_path();
        match read_limited(&path)? {
            Some(text) => WrappedKeys::from_file_text(&text).ok_or(StoreError::LocalKey { path }),
            None if self.has_wrapped_secrets() => Err(StoreError::LocalKey { path }),
            None => Ok(Vec::new()),
        }
    }

    /// Replaces the wrapped forms of the local key. An empty list removes the file.
    pub fn save_wrapped_keys(&self, all: &[WrappedKeys]) -> Result<(), StoreError> {
        let path = self.local_key_path();
        if all.is_empty() {
            return remove_if_present(&path);
        }
        let text = WrappedKeys::to_file_text(all);
        erasing(&path, || write_private(&path, text.as_bytes()).map_err(unwritable(&path)))
    }

    /// Wraps every secret under the current local key, seals private keys that are in clear text, and erases the leftovers of interrupted
    /// writes. No other process may use the folder.
    pub fn wrap_secrets(&self) -> Result<(), StoreError> {
        let _turn = self.turn();
        self.load_secrets()?;
        for folder in ["", "local/", "requests/"] {
            let path = self.folder.join(folder);
            let read = |source| StoreError::Read { path: path.clone(), source };
            for entry in fs::read_dir(&path).map_err(read)?.collect::<Result<Vec<_>, _>>().map_err(read)? {
                let name = entry.file_name().to_string_lossy().into_owned();
                let path = entry.path();
                if name.starts_with('.') && name.ends_with(".new") {
                    erasing(&path, || remove_if_present(&path))?;
                } else if !name.starts_with('.') && (name.ends_with(".key") || name.ends_with(".key.next")) {
                    self.seal_if_clear(&format!("{folder}{name}"))?;
                }
            }
        }
        // The secrets come last, because a start repeats this function only while one of them is in clear text.
        self.rewrite_secrets(self.local_keys.as_deref())
    }

    /// Removes an internal CA that nothing has used, and overwrites its key.
    pub fn discard_authority(&self) -> Result<(), StoreError> {
        let _turn = self.turn();
        // A certificate without its key would stop the next join.
        remove_if_present(&self.folder.join("ca.pem"))?;
        let key = self.folder.join("ca.key");
        erasing(&key, || remove_if_present(&key))
    }

    /// Writes every secret in clear text. No other process may use the folder.
    pub fn unwrap_secrets(&self) -> Result<(), StoreError> {
        let _turn = self.turn();
        self.rewrite_secrets(None)
    }

    fn rewrite_secrets(&self, keys: Option<&LocalKeys>) -> Result<(), StoreError> {
        // Read all files first, so that a damaged one changes nothing.
        let found =
            self.secret_paths().into_iter().map(|path| self.secret_if_present(&path).map(|secret| (path, secret)));
        for (path, secret) in found.collect::<Result<Vec<_>, _>>()? {
            if let Some(secret) = secret {
                erasing(&path, || secret.save(&path, keys).map_err(StoreError::from))?;
            }
        }
        Ok(())
    }

    fn seal_if_clear(&self, file: &str) -> Result<(), StoreError> {
        let name = file.trim_end_matches(".next");
        if self.read_text(file)?.is_some_and(|text| text.contains("-----BEGIN"))
            && let Some(key) = self.read_key_as(name, file)?
        {
            erasing(&self.folder.join(file), || self.write_key_as(name, file, &key))?;
        }
        Ok(())
    }

    /// Writes one secret file, wrapped if the node has a root key.
    pub(crate) fn save_secret(&self, secret: &crate::ClusterSecret, path: &Path) -> Result<(), SecretFileError> {
        secret.save(path, self.local_keys.as_deref())
    }
}

fn unwritable(path: &Path) -> impl Fn(io::Error) -> StoreError {
    move |source| StoreError::Write { path: path.to_owned(), source }
}

/// Runs `replace`, which replaces or removes the file, and then overwrites the former contents. A file that still has another name belongs
/// to a copy of the folder, and stays intact.
fn erasing(path: &Path, replace: impl FnOnce() -> Result<(), StoreError>) -> Result<(), StoreError> {
    let former = File::options().write(true).custom_flags(OFlags::NOFOLLOW.bits().cast_signed()).open(path);
    replace()?;
    // A missing or read-only file cannot be overwritten, and a link leads out of the folder.
    let Ok(mut former) = former else { return Ok(()) };
    let metadata = former.metadata().map_err(unwritable(path))?;
    if metadata.nlink() == 0 {
        let written = io::copy(&mut io::repeat(0).take(metadata.len()), &mut former);
        written.and_then(|_| former.sync_all()).map_err(unwritable(path))?;
    }
    Ok(())
}

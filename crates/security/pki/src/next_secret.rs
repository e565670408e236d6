//! Keeps the next cluster secret in a node's folder from before its rotation starts until the node adopts it.
//!
//! The log holds only the fingerprint, so the rotation depends on these files if the node that started it dies. Each file is named after
//! its fingerprint, because two administrators may start rotations at the same time and only one of them is accepted.

use std::fs;
use std::path::PathBuf;

use crate::secret::ClusterSecret;
use crate::store::{Store, StoreError, remove_if_present};

const PREFIX: &str = "taeh.next-";
/// Rotations that never started leave their files behind. Beyond this number, the oldest file is deleted.
const KEPT_MAX: usize = 8;

impl Store {
    /// Writes a secret that a rotation is about to use. The node does not accept it yet.
    pub fn keep_next_secret(&self, next: &ClusterSecret) -> Result<(), StoreError> {
        let _turn = self.turn();
        self.next_secret_paths()?.iter().rev().skip(KEPT_MAX - 1).try_for_each(|path| remove_if_present(path))?;
        Ok(self.save_secret(next, &self.folder().join(format!("{PREFIX}{}", next.fingerprint())))?)
    }

    /// The kept secret with this fingerprint, if any.
    pub fn next_secret(&self, fingerprint: &str) -> Result<Option<ClusterSecret>, StoreError> {
        let _turn = self.turn();
        let name = format!("{PREFIX}{fingerprint}");
        let is_named = |path: &PathBuf| path.file_name().is_some_and(|own| *own == *name);
        let Some(path) = self.next_secret_paths()?.into_iter().find(is_named) else { return Ok(None) };
        self.secret_if_present(&path)
    }

    pub(crate) fn forget_next_secrets(&self) -> Result<(), StoreError> {
        self.next_secret_paths()?.iter().try_for_each(|path| remove_if_present(path))
    }

    /// Oldest first.
    pub(crate) fn next_secret_paths(&self) -> Result<Vec<PathBuf>, StoreError> {
        let read = |source| StoreError::Read { path: self.folder().to_owned(), source };
        let mut found = Vec::new();
        for entry in fs::read_dir(self.folder()).map_err(read)? {
            let entry = entry.map_err(read)?;
            if entry.file_name().to_str().is_some_and(|name| name.starts_with(PREFIX)) {
                found.push((entry.metadata().and_then(|file| file.modified()).map_err(read)?, entry.path()));
            }
        }
        found.sort_unstable();
        Ok(found.into_iter().map(|(_, path)| path).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_secrets_are_kept_until_one_is_adopted() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path()).unwrap();
        let [old, first, second] = [(); 3].map(|()| ClusterSecret::generate().unwrap());
        store.save_secrets(&old, None).unwrap();
        for next in [&first, &second] {
            store.keep_next_secret(next).unwrap();
        }
        assert!(!store.load_secrets().unwrap().accepts(&first.fingerprint()));
        assert_eq!(store.next_secret(&first.fingerprint()).unwrap().as_ref(), Some(&first));
        assert_eq!(store.next_secret("/../taeh").unwrap(), None);
        store.adopt_secret(&first).unwrap();
        assert!(store.next_secret_paths().unwrap().is_empty());
    }

    #[test]
    fn rotations_that_never_start_leave_a_bounded_number_of_files() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path()).unwrap();
        for _ in 0..2 * KEPT_MAX {
            let next = ClusterSecret::generate().unwrap();
            store.keep_next_secret(&next).unwrap();
            assert!(store.next_secret(&next.fingerprint()).unwrap().is_some());
        }
        assert_eq!(store.next_secret_paths().unwrap().len(), KEPT_MAX);
    }
}

//! Reads and imports the cluster secret in the folder of a stopped node. This is the manual step before `join`, and the fix for a node that
//! missed a secret rotation.

use std::path::Path;

use flotilla_pki::{ClusterSecret, SecretFileError, Store, StoreError};

use crate::data_dir::{DataDir, DataDirError};
use crate::root_key::{RootKeyError, open_folder};

/// Why a folder's secret could not be read or changed.
#[derive(Debug, thiserror::Error)]
pub enum FolderSecretError {
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    RootKey(#[from] RootKeyError),
    #[error("the secret cannot be imported: {0}")]
    Text(SecretFileError),
    #[error("{folder:?} has no secret that could be replaced: check --dir, or omit --replace")]
    NothingToReplace { folder: std::path::PathBuf },
    #[error(
        "{folder:?} already has the secret {theirs}, and the new one is {new}: add --replace if the other nodes have the new one"
    )]
    Another { folder: std::path::PathBuf, theirs: String, new: String },
}

/// The secret of a node's folder.
pub fn folder_secret(folder: &Path) -> Result<ClusterSecret, FolderSecretError> {
    Ok(open_folder(&DataDir::new(folder))?.load_secrets()?.current().clone())
}

/// Stores a secret in the folder and returns its fingerprint. A replaced secret is kept, so that values sealed with it can still be opened.
/// The folder is created if it is missing, except with `replace`, which requires an existing folder.
pub fn import_secret(folder: &Path, text: &str, replace: bool) -> Result<String, FolderSecretError> {
    let new = ClusterSecret::from_text(text).map_err(FolderSecretError::Text)?;
    if replace && !DataDir::new(folder).pki().exists() {
        return Err(FolderSecretError::NothingToReplace { folder: folder.to_owned() });
    }
    let dir = DataDir::open_or_create(folder)?;
    let _lock = dir.lock()?;
    Store::open(dir.pki())?;
    let store = open_folder(&dir)?;
    match store.find_secrets()? {
        Some(set) if set.current() == &new => {}
        Some(set) if !replace => {
            let theirs = set.current().fingerprint();
            let new = new.fingerprint();
            return Err(FolderSecretError::Another { folder: folder.to_owned(), theirs, new });
        }
        Some(_) => {
            store.adopt_secret(&new)?;
            store.retire_secret()?;
        }
        None => {
            // Seal any existing keys, such as those of a CA that was created before the secret was imported.
            store.save_secrets(&new, None)?;
            store.adopt_secret(&new)?;
        }
    }
    Ok(new.fingerprint())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_existing_secret_is_replaced_only_on_request() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("node");
        let [first, second] = [(); 2].map(|()| ClusterSecret::generate().unwrap());
        let misspelt = import_secret(&path, &first.to_text(), true);
        assert!(matches!(misspelt, Err(FolderSecretError::NothingToReplace { .. })) && !path.exists());
        assert!(matches!(folder_secret(&path), Err(FolderSecretError::Store(_))), "there is none yet");
        for _ in 0..2 {
            assert_eq!(import_secret(&path, &first.to_text(), false).unwrap(), first.fingerprint());
        }
        let refused = import_secret(&path, &second.to_text(), false).unwrap_err().to_string();
        assert!(refused.contains(&first.fingerprint()) && refused.contains(&second.fingerprint()), "{refused}");
        import_secret(&path, &second.to_text(), true).unwrap();
        assert_eq!(folder_secret(&path).unwrap(), second);
        assert!(matches!(import_secret(&path, "rubbish", true), Err(FolderSecretError::Text(_))));
        assert_eq!(folder_secret(&path).unwrap(), second);
    }

    #[test]
    fn the_folder_of_a_running_node_is_not_modified() {
        let folder = tempfile::tempdir().unwrap();
        let lock = DataDir::new(folder.path()).lock().unwrap();
        let secret = ClusterSecret::generate().unwrap();
        let refused = import_secret(folder.path(), &secret.to_text(), false);
        assert!(matches!(refused, Err(FolderSecretError::DataDir(DataDirError::Locked { .. }))), "{refused:?}");
        drop(lock);
    }
}

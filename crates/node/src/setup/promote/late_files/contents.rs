//! Reads contents in clear from the folders of the old cluster.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Cursor, Read, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, bail, ensure};
use flotilla_files::{BlobDigest, FoundCopy, Keyring, ReadOnlyStore, VerifyingReader, copy_in_clear};
use flotilla_model::{BlobId, State};
use flotilla_pki::{SecretHandle, SecretSet};

use super::{LateFile, OldFolders, PromoteError};
use crate::data_dir::{DataDir, DataDirError};
use crate::root_key::open_folder;
use crate::setup::recover::check_separate;

pub(super) fn prepare_export(target: &Path, dirs: &[DataDir]) -> Result<(), PromoteError> {
    dirs.iter().try_for_each(|dir| check_separate(dir, target))?;
    if fs::read_dir(target).is_ok_and(|mut items| items.next().is_some()) {
        return Err(PromoteError::ExportNotEmpty { folder: target.to_owned() });
    }
    Ok(create_private(target).map_err(|source| DataDirError::Write { path: target.to_owned(), source })?)
}

fn create_private(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)
}

/// The contents in the folders of the old cluster, and the keys for them. All calls block.
pub(super) struct OldContents {
    state: Arc<State>,
    stores: Vec<ReadOnlyStore>,
    keyring: Keyring,
    pub(super) secrets: Arc<SecretSet>,
}

impl OldContents {
    pub(super) fn open(folders: &OldFolders) -> Result<Self, PromoteError> {
        // A folder that was set aside may lack the settings that name its root key.
        let of_home = |error| folders.homes.iter().find_map(|home| open_folder(home).ok()).ok_or(error);
        let secrets = SecretHandle::new(open_folder(&folders.newest).or_else(of_home)?.load_secrets()?);
        let state = Arc::new(folders.state.clone());
        let stores = folders.stores.iter().map(|dir| ReadOnlyStore::open(&dir.blobs())).collect::<Result<_, _>>()?;
        Ok(Self {
            secrets: secrets.current(),
            state: Arc::clone(&state),
            stores,
            keyring: Keyring::new(secrets, move || Arc::clone(&state)),
        })
    }

    pub(super) fn copy(&self, contents: BlobId, clear: &mut dyn Write) -> anyhow::Result<()> {
        Ok(copy_in_clear(&self.keyring, &self.state, contents, &mut self.stored(contents)?, clear)?)
    }

    /// Writes the file in clear. A failure leaves no partial file.
    pub(super) fn export(&self, item: &LateFile, target: &Path) -> anyhow::Result<PathBuf> {
        // The same path may have been used by several transfers.
        let top = match self.state.transfers.get(&item.transfer) {
            _ if item.is_in_account => "files".to_owned(),
            Some(row) if row.blob == item.contents => format!("transfers/{}", item.transfer),
            _ => format!("contents/{}", item.contents),
        };
        let top = if self.state.contents.is_held(item.contents) { format!("unscanned/{top}") } else { top };
        let relative = PathBuf::from(format!("{top}/{}/{}", item.account, item.path));
        ensure!(relative.components().all(|part| matches!(part, Component::Normal(_))), "the path cannot be used here");
        let path = target.join(relative);
        create_private(path.parent().context("the path has no folder")?)?;
        let mut file = File::options().write(true).create_new(true).mode(0o600).open(&path)?;
        if let Err(error) = self.copy(item.contents, &mut file).and_then(|()| Ok(file.sync_all()?)) {
            fs::remove_file(&path)?;
            return Err(error);
        }
        Ok(path)
    }

    fn stored(&self, contents: BlobId) -> anyhow::Result<Box<dyn Read>> {
        let blob = self.state.contents.blob_of(contents);
        let row = self.state.contents.get(&blob).context("the old cluster has no contents for this file")?;
        let digest = BlobDigest::of(row);
        for store in &self.stores {
            if let FoundCopy::Sound(copy) = store.find(blob, digest)? {
                return Ok(Box::new(copy.open(digest)?));
            }
        }
        if let Some(carried) = self.state.contents.carried().get(&blob) {
            return Ok(Box::new(VerifyingReader::new(Cursor::new(carried.bytes.read()?), digest)));
        }
        if row.holders.is_empty() && self.state.contents.objects().contains(&blob) {
            bail!("only the object store has the contents: use 'flotilla recover --stopped' to read them");
        }
        let holders: Vec<String> = row.holders.iter().map(ToString::to_string).collect();
        bail!("no folder has an intact copy: add the folder of one of the nodes {}", holders.join(", "))
    }
}

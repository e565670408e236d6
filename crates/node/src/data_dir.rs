//! The folder of a node: where everything that it keeps is, and its identity.
//!
//! ```text
//! flotilla.toml   the node file        pki/    secret, CA, certificates
//! identity.json   who this node is     raft/   log and snapshots
//! bootstrap.json  a new cluster's      blobs/  contents of files
//!                 first commands       admin.token  lets who can read it in
//! removed         the node is a member no more
//! restoring       a restore or recovery is not finished
//! recovery.json   what a recovery found
//! raft.diverged/  a log that contradicted the cluster's
//! addresses.json  where the other nodes
//!                 were reached last
//! ```

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use flotilla_model::NodeId;
use flotilla_pki::{give_to_owner, write_private};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// An error in the node's data folder, with the path concerned.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    #[error("{path:?} cannot be read: {source}")]
    Read { path: PathBuf, source: io::Error },
    #[error("{path:?} cannot be written: {source}; check the free space and the owner of the folder")]
    Write { path: PathBuf, source: io::Error },
    #[error("{path:?} is damaged: {source}")]
    Damaged { path: PathBuf, source: serde_json::Error },
    #[error("{path:?} is the folder of a node already: choose another --dir, or remove it")]
    InUse { path: PathBuf },
    #[error("another process runs on {path:?}: stop it first")]
    Locked { path: PathBuf },
}

/// Paths of a node's folder, and the small files in it.
#[derive(Clone, Debug)]
pub struct DataDir {
    root: PathBuf,
}

impl DataDir {
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into() }
    }

    /// Makes the folder, for the owner alone; refuses one that a node has. The node file is written last and the log is of a node that has
    /// run: without either, somebody was cut off who may begin again.
    pub fn create(root: &Path) -> Result<Self, DataDirError> {
        let this = Self::new(root);
        if this.config_file().exists() || this.raft().exists() {
            return Err(DataDirError::InUse { path: root.to_owned() });
        }
        this.make()
    }

    /// Opens the folder, and makes one that is missing.
    pub fn open_or_create(root: &Path) -> Result<Self, DataDirError> {
        let this = Self::new(root);
        if this.identity_file().exists() { Ok(this) } else { this.make() }
    }

    fn make(self) -> Result<Self, DataDirError> {
        let made = fs::DirBuilder::new().recursive(true).mode(0o700).create(&self.root);
        made.map_err(|source| DataDirError::Write { path: self.root.clone(), source })?;
        Ok(self)
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    pub fn config_file(&self) -> PathBuf {
        self.root.join("flotilla.toml")
    }

    pub fn pki(&self) -> PathBuf {
        self.root.join("pki")
    }

    pub fn raft(&self) -> PathBuf {
        self.root.join("raft")
    }

    /// Puts log and snapshots out of the way, in the place of any that were put there before: the next start finds none.
    pub fn set_log_aside(&self) -> Result<PathBuf, DataDirError> {
        let aside = self.root.join("raft.diverged");
        let moved = match fs::remove_dir_all(&aside) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => fs::rename(self.raft(), &aside).and_then(|()| File::open(&self.root)?.sync_all()),
        };
        moved.map_err(|source| DataDirError::Write { path: aside.clone(), source })?;
        Ok(aside)
    }

    pub fn blobs(&self) -> PathBuf {
        self.root.join("blobs")
    }

    /// The folder for files that programs return, without what a killed process has left there.
    pub(crate) fn fresh_scratch(&self) -> PathBuf {
        let folder = self.root().join("scratch");
        // Usually there is none; leftovers only take space.
        let _ = std::fs::remove_dir_all(&folder);
        folder
    }

    pub fn identity_file(&self) -> PathBuf {
        self.root.join("identity.json")
    }

    /// Says that the node was taken out of its cluster.
    pub fn removed_file(&self) -> PathBuf {
        self.root.join("removed")
    }

    /// Serves while no name server answers.
    pub fn addresses_file(&self) -> PathBuf {
        self.root.join("addresses.json")
    }

    /// How the node fared in the last 30 days.
    pub fn history_file(&self) -> PathBuf {
        self.root.join("history.json")
    }

    pub fn bootstrap_file(&self) -> PathBuf {
        self.root.join("bootstrap.json")
    }

    /// The findings of the recovery that made this folder.
    pub(crate) fn recovery_file(&self) -> PathBuf {
        self.root.join("recovery.json")
    }

    /// Keeps a node from starting while the file is open, without writing anything. `None`: the folder has no lock file.
    pub(crate) fn lock_for_reading(&self) -> Result<Option<File>, DataDirError> {
        let path = self.root.join("lock");
        let file = match File::open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened.map_err(|source| DataDirError::Read { path: path.clone(), source })?,
        };
        match file.try_lock_shared() {
            Ok(()) => Ok(Some(file)),
            Err(fs::TryLockError::WouldBlock) => Err(DataDirError::Locked { path: self.root.clone() }),
            Err(fs::TryLockError::Error(source)) => Err(DataDirError::Read { path, source }),
        }
    }

    /// Keeps a second process off the folder for as long as the file is open.
    pub fn lock(&self) -> Result<File, DataDirError> {
        let path = self.root.join("lock");
        let wrong = |source| DataDirError::Write { path: path.clone(), source };
        let file = self.lock_file(&path).map_err(wrong)?;
        match file.try_lock() {
            Ok(()) => Ok(file),
            Err(fs::TryLockError::WouldBlock) => Err(DataDirError::Locked { path: self.root.clone() }),
            Err(fs::TryLockError::Error(source)) => Err(wrong(source)),
        }
    }

    fn lock_file(&self, path: &Path) -> io::Result<File> {
        match File::options().create_new(true).write(true).mode(0o600).open(path) {
            Ok(made) => give_to_owner(&made, &self.root).map(|()| made),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => File::options().write(true).open(path),
            Err(error) => Err(error),
        }
    }

    /// Writes a small file whole or not at all. Readable by the owner alone.
    pub fn write(&self, path: &Path, bytes: &[u8]) -> Result<(), DataDirError> {
        write_private(path, bytes).map_err(|source| DataDirError::Write { path: path.to_owned(), source })
    }

    pub fn write_json(&self, path: &Path, value: &impl Serialize) -> Result<(), DataDirError> {
        let wrong = |source| DataDirError::Damaged { path: path.to_owned(), source };
        self.write(path, &serde_json::to_vec_pretty(value).map_err(wrong)?)
    }

    /// The file's contents; `None` when there is no such file.
    pub fn read(&self, path: &Path) -> Result<Option<Vec<u8>>, DataDirError> {
        match fs::read(path) {
            Ok(bytes) => Ok(Some(bytes)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(DataDirError::Read { path: path.to_owned(), source }),
        }
    }

    pub fn read_json<T: DeserializeOwned>(&self, path: &Path) -> Result<Option<T>, DataDirError> {
        let Some(bytes) = self.read(path)? else { return Ok(None) };
        let wrong = |source| DataDirError::Damaged { path: path.to_owned(), source };
        serde_json::from_slice(&bytes).map(Some).map_err(wrong)
    }

    pub fn remove(&self, path: &Path) -> Result<(), DataDirError> {
        match fs::remove_file(path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(DataDirError::Write { path: path.to_owned(), source: error })
            }
            _ => Ok(()),
        }
    }
}

/// A node of a cluster that it knows already, to begin with: later the replicated members tell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Seed {
    pub node: NodeId,
    pub mesh_address: String,
}

/// Contents of `identity.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Identity {
    pub format_version: u32,
    /// 32 hexadecimal digits.
    pub cluster_id: String,
    pub cluster_name: String,
    pub node: NodeId,
    /// The members as they were when this node came in.
    pub seeds: Vec<Seed>,
}

impl Identity {
    pub const FORMAT_VERSION: u32 = 1;

    pub fn cluster_number(&self) -> Option<u128> {
        u128::from_str_radix(&self.cluster_id, 16).ok()
    }
}

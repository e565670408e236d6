//! The data folder of a node: the location of each file, and the node's identity.
//!
//! ```text
//! flotilla.toml   the node file        pki/    secret, CA, certificates
//! identity.json   this node's identity raft/   log and snapshots
//! bootstrap.json  a new cluster's      blobs/  contents of files
//!                 first commands       admin.token  grants its readers admin access
//! removed         the node is no longer a member
//! restoring       a restore or recovery is not finished
//! recovery.json   what a recovery found
//! promoting       a promotion is decided, and the next start finishes it
//! promotion.json  what a promotion found
//! superseded.json the reserve has replaced this node's cluster
//! continued.json  a recovery has continued this node's cluster elsewhere
//! announcement.json  what a restored node tells its original
//! late-files.json the clusters that have received this folder's late files
//! raft.diverged/  logs that contradicted the cluster's
//! four-eyes.json  present while four eyes is on
//! root-key-changes.json  changes of the root key that the audit log lacks
//! alerts.json     the mails about a lost majority
//! passes.json     how far the background work on stored files has come
//! reserve.json    how far a reserve has come
//! history-index/  the index of the history, which can be deleted
//! addresses.json  the last known addresses
//!                 of the other nodes
//! ```

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use flotilla_model::NodeId;
use flotilla_pki::{give_to_owner, write_private};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// An error in the node's data folder, with the affected path.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    #[error("{path:?} cannot be read: {source}")]
    Read { path: PathBuf, source: io::Error },
    #[error("{path:?} cannot be written: {source}; check the free space and the owner of the folder")]
    Write { path: PathBuf, source: io::Error },
    #[error("{path:?} is damaged: {source}")]
    Damaged { path: PathBuf, source: serde_json::Error },
    #[error(
        "{path:?} has the format version {version}, which this release does not know: use the release that wrote it"
    )]
    UnknownVersion { path: PathBuf, version: u32 },
    #[error("{path:?} is already the folder of a node: choose another --dir, or remove it")]
    InUse { path: PathBuf },
    #[error("another process is using {path:?}: stop it first")]
    Locked { path: PathBuf },
}

/// The paths in a node's folder, and access to its small files.
#[derive(Clone, Debug)]
pub struct DataDir {
    root: PathBuf,
}

impl DataDir {
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into() }
    }

    /// Creates the folder, accessible only to its owner. Fails if the folder already belongs to a node. The node file is written last, and
    /// a log exists only once a node has run. If neither exists, an earlier attempt was interrupted and may be repeated.
    pub fn create(root: &Path) -> Result<Self, DataDirError> {
        let this = Self::new(root);
        if this.config_file().exists() || this.raft().exists() {
            return Err(DataDirError::InUse { path: root.to_owned() });
        }
        this.make()
    }

    /// Opens the folder, creating it if necessary.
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

    pub fn diverged_raft(&self) -> PathBuf {
        self.root.join("raft.diverged")
    }

    pub fn blobs(&self) -> PathBuf {
        self.root.join("blobs")
    }

    /// The folder for the output files of programs.
    pub fn scratch(&self) -> PathBuf {
        self.root.join("scratch")
    }

    pub fn identity_file(&self) -> PathBuf {
        self.root.join("identity.json")
    }

    /// Marks a node that was removed from its cluster.
    pub fn removed_file(&self) -> PathBuf {
        self.root.join("removed")
    }

    /// Marks a node whose cluster was replaced by its reserve.
    pub fn superseded_file(&self) -> PathBuf {
        self.root.join("superseded.json")
    }

    /// Marks a node whose cluster a recovery has continued elsewhere.
    pub fn continued_file(&self) -> PathBuf {
        self.root.join("continued.json")
    }

    pub fn announcement_file(&self) -> PathBuf {
        self.root.join("announcement.json")
    }

    pub fn late_receivers_file(&self) -> PathBuf {
        self.root.join("late-files.json")
    }

    /// Marks a promotion that is decided but not finished, and holds the node's new identity.
    pub fn promoting_file(&self) -> PathBuf {
        self.root.join("promoting")
    }

    /// The findings of the promotion that made this node the first of its cluster.
    pub fn promotion_file(&self) -> PathBuf {
        self.root.join("promotion.json")
    }

    /// The saved addresses, used while DNS is unavailable.
    pub fn addresses_file(&self) -> PathBuf {
        self.root.join("addresses.json")
    }

    /// Records how far a reserve has come.
    pub fn reserve_progress(&self) -> PathBuf {
        self.root.join("reserve.json")
    }

    /// The node's measurements from the last 30 days.
    pub fn history_file(&self) -> PathBuf {
        self.root.join("history.json")
    }

    /// The alerts that the node cannot record in the log.
    pub fn alerts_file(&self) -> PathBuf {
        self.root.join("alerts.json")
    }

    /// The cursors of the passes over the blobs.
    pub fn passes_file(&self) -> PathBuf {
        self.root.join("passes.json")
    }

    pub fn four_eyes_file(&self) -> PathBuf {
        self.root.join("four-eyes.json")
    }

    pub fn root_key_changes_file(&self) -> PathBuf {
        self.root.join("root-key-changes.json")
    }

    pub fn history_index(&self) -> PathBuf {
        self.root.join("history-index")
    }

    pub fn bootstrap_file(&self) -> PathBuf {
        self.root.join("bootstrap.json")
    }

    /// The findings of the recovery that created this folder.
    pub fn recovery_file(&self) -> PathBuf {
        self.root.join("recovery.json")
    }

    /// Prevents a node from starting while the returned file is open, without writing anything. `None` if the folder has no lock file.
    pub fn lock_for_reading(&self) -> Result<Option<File>, DataDirError> {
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

    /// Locks the folder against other processes for as long as the returned file is open.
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

    /// Writes a small file atomically. Only the owner can read it.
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

    /// Writes the fields of `value` and a `format_version`.
    pub fn write_versioned(&self, path: &Path, version: u32, value: &impl Serialize) -> Result<(), DataDirError> {
        self.write_json(path, &Versioned { format_version: version, value })
    }

    /// Reads a file whose `format_version` must be `version`.
    pub fn read_versioned<T: DeserializeOwned>(&self, path: &Path, version: u32) -> Result<Option<T>, DataDirError> {
        match self.read_json::<FormatVersion>(path)? {
            Some(FormatVersion { format_version }) if format_version != version => {
                Err(DataDirError::UnknownVersion { path: path.to_owned(), version: format_version })
            }
            _ => self.read_json(path),
        }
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

#[derive(Serialize)]
struct Versioned<T> {
    format_version: u32,
    #[serde(flatten)]
    value: T,
}

#[derive(Deserialize)]
struct FormatVersion {
    format_version: u32,
}

/// A member that a node contacts initially, until the replicated member list is available.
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
    /// The members at the time this node joined.
    pub seeds: Vec<Seed>,
}

impl Identity {
    pub const FORMAT_VERSION: u32 = 1;

    pub fn cluster_number(&self) -> Option<u128> {
        u128::from_str_radix(&self.cluster_id, 16).ok()
    }
}

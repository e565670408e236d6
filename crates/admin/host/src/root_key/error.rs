//! The reasons why a root key cannot be used, each with its remedy.

use std::io;
use std::path::PathBuf;

use flotilla_config::{ConfigError, Mismatch};
use flotilla_pki::{KeyError, StoreError};

use crate::data_dir::DataDirError;

/// Why a root key could not be fetched, used or changed.
#[derive(Debug, thiserror::Error)]
pub enum RootKeyError {
    #[error(
        "the cluster secret in {folder:?} is wrapped under a root key, but none is named: set its source in the node file, such as \
         node.root_key_file, or in the environment, such as FLOTILLA_NODE__ROOT_KEY_FILE"
    )]
    Unnamed { folder: PathBuf },
    #[error("the root key {path:?} cannot be read: {reason}; restore the file, or correct its path")]
    File { path: PathBuf, reason: String },
    #[error(
        "the root key is the systemd credential {name}, but CREDENTIALS_DIRECTORY is not set: load the credential in the unit, or run \
         this command with systemd-run"
    )]
    NoCredentials { name: String },
    #[error("{origin} provides no root key: expected 32 random bytes, as they are, in hexadecimal or in base64")]
    Format { origin: String },
    #[error("the command {program:?} for the root key {reason}")]
    Command { program: PathBuf, reason: String },
    #[error("Vault at {url} cannot provide the root key: {reason}")]
    Vault { url: String, reason: String },
    #[error("wrong root key: this folder needs {needed}, but {found}; restore the right key, or correct the node file")]
    Wrong { needed: String, found: String },
    #[error("{path:?} cannot be written: {source}; check that its folder exists, or run the command as root")]
    Write { path: PathBuf, source: io::Error },
    #[error("{path:?}: {mismatch}")]
    NodeFile { path: PathBuf, mismatch: Mismatch },
    #[error("this node has no root key: set one with 'flotilla root-key set'")]
    Unset,
    #[error(
        "Flotilla cannot replace the key in {origin}: provide a new key next to it, and name that with 'flotilla root-key set'"
    )]
    NotRotatable { origin: String },
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    DataDir(#[from] DataDirError),
    #[error(transparent)]
    Key(#[from] KeyError),
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl RootKeyError {
    /// Whether only an operator can help. A key service, in contrast, may return by itself.
    pub fn is_permanent(&self) -> bool {
        matches!(
            self,
            Self::Unnamed { .. }
                | Self::File { .. }
                | Self::NoCredentials { .. }
                | Self::Format { .. }
                | Self::Wrong { .. }
        )
    }
}

//! A node's PKI folder, `<data>/pki/`:
//!
//! ```text
//! taeh, taeh.previous        cluster secret, and the previous one while both are accepted
//! taeh.retired               the previous secret once it is no longer accepted; only opens sealed values
//! taeh.next-<fingerprint>    the secret of a rotation that this node has not adopted yet
//! local-key                  the key that wraps these files, itself wrapped under the root key
//! ca.pem, ca.key             internal CA
//! local/<alias>.pem, .key    local certificates
//! trust/<fingerprint>.pem    exchanged CA certificates
//! trust/ca-old-<serial>.pem  former internal CAs
//! revoked                    serial numbers of revoked certificates
//! requests/<alias>.csr, .key pending certificate requests
//! admin-port.pem             the certificate that the admin port presents
//! ```
//! Every write is atomic and synced. Private keys are sealed with the cluster secret if there is one.
//!
//! | file | subject |
//! |---|---|
//! | `authorities`, `revocations` | CAs, and revoked certificates |
//! | `locals`, `requests`, `admin_port`, `pair` | the node's certificates and their keys |
//! | `wrapping` | the secrets under a root key |

mod admin_port;
mod authorities;
mod locals;
mod pair;
mod requests;
mod revocations;
mod wrapping;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::{ReentrantMutex, ReentrantMutexGuard};
use rustls_pki_types::CertificateDer;

use crate::alias::Alias;
use crate::atomic::{self, Visibility};
use crate::authority::AuthorityError;
use crate::certificate::{CertificateError, parse_chain_pem};
use crate::fingerprint::Fingerprint;
use crate::key::{Key, Purpose};
use crate::key_file::{KeyFileError, PrivateKey};
use crate::root_key::LocalKeys;
use crate::secret::{ClusterSecret, SecretSet};
use crate::secret_file::SecretFileError;
use crate::suitability::UnusableCertificate;

pub use authorities::StoredAuthority;
pub use locals::Replace;

/// The size limit for files in the folder. No valid file is larger, so a larger one is not read into memory.
const FILE_MAX_BYTES: u64 = 1024 * 1024;

/// A node's PKI folder. Clones share one lock, under which related files are read and written together. The lock on the node's folder keeps
/// other processes out.
#[derive(Clone, Debug)]
pub struct Store {
    folder: PathBuf,
    turn: Arc<ReentrantMutex<()>>,
    /// `None` if the node has no root key, or if the root key was not fetched.
    local_keys: Option<Arc<LocalKeys>>,
}

/// An error of the PKI store, with the affected file or entry.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The file or folder cannot be read.
    #[error("{path:?} cannot be read: {source}")]
    Read { path: PathBuf, source: io::Error },
    /// The file or folder cannot be written. Its previous contents are intact.
    #[error("{path:?} cannot be written: {source}; check the free space and the owner of the folder")]
    Write { path: PathBuf, source: io::Error },
    /// The secret file is unusable.
    #[error(transparent)]
    Secret(#[from] SecretFileError),
    /// The wrapped local key is unusable.
    #[error(
        "{path:?} is missing, damaged or from a later release; restore it from a copy of the folder, or let the node join again"
    )]
    LocalKey { path: PathBuf },
    /// A certificate file is unusable.
    #[error("{path:?}: {source}")]
    Certificate { path: PathBuf, source: CertificateError },
    /// A key file is unusable.
    #[error("{path:?}: {source}")]
    Key { path: PathBuf, source: KeyFileError },
    /// The CA's certificate and key are unusable.
    #[error("{path:?}: {source}")]
    Authority {
        /// The path of the CA's certificate.
        path: PathBuf,
        source: AuthorityError,
    },
    /// An internal CA already exists.
    #[error(
        "this node already has an internal CA (SHA-256 {fingerprint}); `flotilla ca renew` replaces it and keeps it trusted"
    )]
    AuthorityPresent { fingerprint: Fingerprint },
    /// There is no internal CA.
    #[error("this node has no internal CA; create one with `flotilla ca generate`")]
    NoAuthority,
    /// There is no CA with this name.
    #[error("there is no CA {name:?} here; `flotilla ca list` shows names and fingerprints")]
    UnknownAuthority {
        /// The name or fingerprint that was given.
        name: String,
    },
    /// The data to import is not a certificate, or not a CA certificate.
    #[error("the data to import is not usable: {0}")]
    Import(#[source] CertificateError),
    /// The alias is already in use.
    #[error(
        "a certificate with the alias {alias} already exists; choose another alias, delete it, or import with --replace"
    )]
    AliasTaken { alias: Alias },
    /// The alias has no certificate.
    #[error("there is no local certificate with the alias {alias}; `flotilla cert list` shows the available ones")]
    UnknownAlias { alias: Alias },
    /// A request for this alias is pending.
    #[error("a request for the alias {alias} is waiting for its reply; import the reply, or delete the request")]
    RequestPending { alias: Alias },
    /// No request for this alias is pending.
    #[error("no request for the alias {alias} is waiting for a reply; create one with `flotilla cert csr`")]
    NoRequest { alias: Alias },
    /// The certificate is not usable as a local certificate.
    #[error(transparent)]
    Unusable(#[from] UnusableCertificate),
}

impl Store {
    /// Opens the folder, creating it if necessary.
    pub fn open(folder: impl Into<PathBuf>) -> Result<Self, StoreError> {
        let folder = folder.into();
        for path in [folder.clone(), folder.join("local"), folder.join("trust"), folder.join("requests")] {
            atomic::create_folder(&path).map_err(|source| StoreError::Write { path, source })?;
        }
        Ok(Self { folder, turn: Arc::default(), local_keys: None })
    }

    /// Refers to a folder without creating anything in it, for read-only use.
    pub fn existing(folder: impl Into<PathBuf>) -> Self {
        Self { folder: folder.into(), turn: Arc::default(), local_keys: None }
    }

    /// Locks the store so that several files can be read or written as a unit. To check and then change something, hold the lock across
    /// both.
    pub fn turn(&self) -> ReentrantMutexGuard<'_, ()> {
        self.turn.lock()
    }

    /// The path of the cluster secret.
    pub fn secret_path(&self) -> PathBuf {
        self.folder.join("taeh")
    }

    pub(crate) fn previous_secret_path(&self) -> PathBuf {
        self.folder.join("taeh.previous")
    }

    pub(crate) fn retired_secret_path(&self) -> PathBuf {
        self.folder.join("taeh.retired")
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    /// Writes the current secret and, during a rotation, the previous one.
    pub fn save_secrets(&self, current: &ClusterSecret, previous: Option<&ClusterSecret>) -> Result<(), StoreError> {
        let _turn = self.turn();
        // Write the previous secret first, so that both are still available after a crash in between.
        if let Some(previous) = previous {
            self.save_secret(previous, &self.previous_secret_path())?;
        }
        self.save_secret(current, &self.secret_path())?;
        if previous.is_none() {
            remove_if_present(&self.previous_secret_path())?;
        }
        Ok(())
    }

    /// Reads the active secrets.
    pub fn load_secrets(&self) -> Result<SecretSet, StoreError> {
        let _turn = self.turn();
        let mut set = SecretSet::new(ClusterSecret::load(&self.secret_path(), self.local_keys.as_deref())?);
        if let Some(previous) = self.secret_if_present(&self.previous_secret_path())? {
            set = set.accepting(previous);
        }
        if let Some(retired) = self.secret_if_present(&self.retired_secret_path())? {
            set = set.opening(retired);
        }
        Ok(set)
    }

    /// Like [`Store::load_secrets`], but returns `None` if the folder has no secret yet.
    pub fn find_secrets(&self) -> Result<Option<SecretSet>, StoreError> {
        match self.load_secrets() {
            Err(StoreError::Secret(SecretFileError::Read { source, .. }))
                if source.kind() == io::ErrorKind::NotFound =>
            {
                Ok(None)
            }
            found => found.map(Some),
        }
    }

    pub(crate) fn secret_if_present(&self, path: &Path) -> Result<Option<ClusterSecret>, StoreError> {
        match ClusterSecret::load(path, self.local_keys.as_deref()) {
            Ok(secret) => Ok(Some(secret)),
            Err(SecretFileError::Read { source, .. }) if source.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    fn sealing_keys(&self) -> Result<Vec<Key>, StoreError> {
        Ok(self.find_secrets()?.map(|set| set.keys(Purpose::KeyFiles)).unwrap_or_default())
    }

    fn stems(&self, folder: &str) -> Result<Vec<String>, StoreError> {
        self.stems_with(folder, ".pem")
    }

    fn stems_with(&self, folder: &str, ending: &str) -> Result<Vec<String>, StoreError> {
        let path = self.folder.join(folder);
        let read = |source| StoreError::Read { path: path.clone(), source };
        let mut stems = Vec::new();
        for entry in fs::read_dir(&path).map_err(read)? {
            let name = entry.map_err(read)?.file_name();
            let Some(name) = name.to_str() else { continue };
            if let Some(stem) = name.strip_suffix(ending).filter(|stem| !stem.starts_with('.')) {
                stems.push(stem.to_owned());
            }
        }
        Ok(stems)
    }

    fn write_public(&self, name: &str, text: &str) -> Result<(), StoreError> {
        let path = self.folder.join(name);
        atomic::write(&path, text.as_bytes(), Visibility::Everyone).map_err(|source| StoreError::Write { path, source })
    }

    pub(crate) fn write_key(&self, name: &str, key: &PrivateKey) -> Result<(), StoreError> {
        self.write_key_as(name, name, key)
    }

    /// Writes a key to `file`, which will later be renamed to `name`. The sealing is bound to `name`.
    fn write_key_as(&self, name: &str, file: &str, key: &PrivateKey) -> Result<(), StoreError> {
        let path = self.folder.join(file);
        let text = key
            .to_file_text(name, self.sealing_keys()?.first())
            .map_err(|source| StoreError::Key { path: path.clone(), source })?;
        atomic::write(&path, text.as_bytes(), Visibility::Owner).map_err(|source| StoreError::Write { path, source })
    }

    fn read_chain(&self, name: &str) -> Result<Option<Vec<CertificateDer<'static>>>, StoreError> {
        let path = self.folder.join(name);
        let Some(text) = read_limited(&path)? else { return Ok(None) };
        parse_chain_pem(text.as_bytes()).map(Some).map_err(|source| StoreError::Certificate { path, source })
    }

    fn read_text(&self, name: &str) -> Result<Option<zeroize::Zeroizing<String>>, StoreError> {
        read_limited(&self.folder.join(name))
    }

    pub(crate) fn read_key(&self, name: &str) -> Result<Option<PrivateKey>, StoreError> {
        self.read_key_as(name, name)
    }

    fn read_key_as(&self, name: &str, file: &str) -> Result<Option<PrivateKey>, StoreError> {
        let path = self.folder.join(file);
        let Some(text) = read_limited(&path)? else { return Ok(None) };
        PrivateKey::from_file_text(&text, name, &self.sealing_keys()?)
            .map(Some)
            .map_err(|source| StoreError::Key { path, source })
    }
}

fn read_limited(path: &Path) -> Result<Option<zeroize::Zeroizing<String>>, StoreError> {
    let read = |source: io::Error| StoreError::Read { path: path.to_owned(), source };
    match fs::metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(read(error)),
        Ok(metadata) if metadata.len() > FILE_MAX_BYTES => {
            return Err(read(io::Error::new(io::ErrorKind::FileTooLarge, "larger than 1 MiB")));
        }
        Ok(_) => {}
    }
    fs::read_to_string(path).map(|text| Some(zeroize::Zeroizing::new(text))).map_err(read)
}

pub(crate) fn remove_if_present(path: &Path) -> Result<(), StoreError> {
    match fs::remove_file(path) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => {
            Err(StoreError::Write { path: path.to_owned(), source })
        }
        _ => Ok(()),
    }
}

//! Gives all sources of a root key the same two operations: wrapping the local key, and opening it.

use std::path::Path;

use flotilla_config::RootKeySource;
use flotilla_pki::{LocalKeys, RootKey, WrappedKeys};

use super::key_file::{self, PlannedFile};
use super::node_user::NodeUser;
use super::vault::Transit;
use super::{PATIENCE, RootKeyError, command};

/// A root key that is ready for use.
pub(super) struct Wrapper {
    pub(super) source: RootKeySource,
    pub(super) key: WrappingKey,
}

pub(super) enum WrappingKey {
    Fetched(RootKey),
    InVault(Box<Transit>),
}

impl Wrapper {
    pub(super) fn fetch(source: &RootKeySource, user: NodeUser) -> Result<Self, RootKeyError> {
        let read = |path: &Path| {
            key_file::read_private(path, user)
                .map_err(|error| RootKeyError::File { path: path.to_owned(), reason: error.to_string() })
        };
        let bytes = match source {
            RootKeySource::File(path) => read(path)?,
            RootKeySource::Credential(name) => read(
                &key_file::credential_path(name).ok_or_else(|| RootKeyError::NoCredentials { name: name.clone() })?,
            )?,
            RootKeySource::Command { program, arguments } => command::output(program, arguments, user, PATIENCE)?,
            RootKeySource::Vault(settings) => {
                let key = WrappingKey::InVault(Box::new(Transit::new(settings, user)?));
                return Ok(Self { source: source.clone(), key });
            }
        };
        let key = RootKey::parse(&bytes).ok_or_else(|| RootKeyError::Format { origin: source.to_string() })?;
        Ok(Self { source: source.clone(), key: WrappingKey::Fetched(key) })
    }

    /// For a key that is about to wrap a secret. Runs a command twice, because one that generates keys would lock the node out.
    pub(super) fn fetch_new(source: &RootKeySource, user: NodeUser) -> Result<Self, RootKeyError> {
        let first = Self::fetch(source, user)?;
        if let (RootKeySource::Command { program, .. }, WrappingKey::Fetched(key)) = (source, &first.key)
            && let WrappingKey::Fetched(again) = Self::fetch(source, user)?.key
            && again.fingerprint() != key.fingerprint()
        {
            let reason = "printed another key when it ran again; it must print the same key every time".to_owned();
            return Err(RootKeyError::Command { program: program.clone(), reason });
        }
        Ok(first)
    }

    /// Like [`Self::fetch_new`], but generates a key for a file that does not exist. The caller writes that file.
    pub(super) fn fetch_or_generate(
        source: &RootKeySource,
        user: NodeUser,
    ) -> Result<(Self, Option<PlannedFile>), RootKeyError> {
        match source {
            RootKeySource::File(path) if matches!(path.try_exists(), Ok(false)) => {
                let key = RootKey::generate()?;
                let file = PlannedFile::private(path, key.to_text(), user);
                Ok((Self { source: source.clone(), key: WrappingKey::Fetched(key) }, Some(file)))
            }
            _ => Ok((Self::fetch_new(source, user)?, None)),
        }
    }

    pub(super) fn wrap(&self, keys: &LocalKeys) -> Result<WrappedKeys, RootKeyError> {
        match &self.key {
            WrappingKey::Fetched(key) => Ok(key.wrap(keys)?),
            WrappingKey::InVault(transit) => {
                let wrapped = transit.wrap(keys)?;
                // A token that may encrypt but not decrypt would lock the node out.
                self.open(std::slice::from_ref(&wrapped))?;
                Ok(wrapped)
            }
        }
    }

    /// Opens the newest of these forms that belongs to this root key.
    pub(super) fn open(&self, all: &[WrappedKeys]) -> Result<(WrappedKeys, LocalKeys), RootKeyError> {
        let mut found = format!("the node file names {}", self.source);
        for wrapped in all.iter().rev() {
            match (&self.key, wrapped) {
                (WrappingKey::Fetched(key), _) => match key.open(wrapped) {
                    Some(keys) => return Ok((wrapped.clone(), keys)),
                    None => found = format!("{} provides the key {}", self.source, key.fingerprint()),
                },
                (WrappingKey::InVault(transit), WrappedKeys::ByVault { ciphertext }) => {
                    match transit.open(ciphertext)? {
                        Ok(keys) => return Ok((wrapped.clone(), keys)),
                        Err(reason) => found = format!("{} does not open it ({reason})", self.source),
                    }
                }
                (WrappingKey::InVault(_), WrappedKeys::ByKey { .. }) => {}
            }
        }
        let needed: Vec<String> = all.iter().map(WrappedKeys::root_key_name).collect();
        Err(RootKeyError::Wrong { needed: needed.join(" or "), found })
    }
}

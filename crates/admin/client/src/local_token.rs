//! A node's bearer token. Anyone who can read the node's data folder may administer the cluster through that node.
//!
//! The token lets the command line work on the node's own host without a password. The demo uses it too.

use std::fs::File;
use std::io::{self, Read};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use flotilla_credentials::{CredentialError, random_bytes};
use flotilla_pki::exposed_mode;
use subtle::ConstantTimeEq;
use thiserror::Error;
use zeroize::Zeroizing;

/// The number of random bytes in a generated token.
const LENGTH_RANDOM: usize = 32;
/// The minimum length of a token's text.
const LENGTH_MIN: usize = 32;
const LENGTH_MAX: usize = 256;

#[derive(Debug, Error)]
pub enum LocalTokenError {
    #[error("the admin token {path} cannot be read or written: {source}; the node creates it when it starts", path = .path.display())]
    File { path: PathBuf, source: io::Error },
    #[error("the admin token {path} may be read by others (mode {mode:o}); run chmod 600 on it", path = .path.display())]
    Permissions { path: PathBuf, mode: u32 },
    #[error("the admin token {path} is damaged; remove it and start the node again", path = .path.display())]
    Damaged { path: PathBuf },
    #[error(transparent)]
    Random(#[from] CredentialError),
}

#[derive(Clone)]
pub struct LocalToken {
    text: Zeroizing<String>,
    /// The address of the admin port, if only its own host may present the token.
    host: Option<IpAddr>,
}

impl LocalToken {
    pub const FILE_NAME: &str = "admin.token";

    /// The token's path within a data folder.
    pub fn path(data_dir: &Path) -> PathBuf {
        data_dir.join(Self::FILE_NAME)
    }

    /// Reads the token of a data folder.
    pub fn load(data_dir: &Path) -> Result<Self, LocalTokenError> {
        let path = Self::path(data_dir);
        let failed = |source| LocalTokenError::File { path: path.clone(), source };
        let file = File::open(&path).map_err(failed)?;
        let exposed = file.metadata().and_then(|metadata| exposed_mode(&path, &metadata)).map_err(failed)?;
        if let Some(mode) = exposed {
            return Err(LocalTokenError::Permissions { path, mode });
        }
        let mut text = Zeroizing::new(String::new());
        file.take(LENGTH_MAX as u64 + 1).read_to_string(&mut text).map_err(failed)?;
        let token = Zeroizing::new(text.trim().to_owned());
        if !(LENGTH_MIN..=LENGTH_MAX).contains(&token.len()) || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(LocalTokenError::Damaged { path });
        }
        Ok(Self { text: token, host: None })
    }

    /// Reads the token of a data folder, creating it if necessary.
    pub fn load_or_create(data_dir: &Path) -> Result<Self, LocalTokenError> {
        match Self::load(data_dir) {
            Err(LocalTokenError::File { source, .. }) if source.kind() == io::ErrorKind::NotFound => {
                Self::create(data_dir)
            }
            other => other,
        }
    }

    fn create(data_dir: &Path) -> Result<Self, LocalTokenError> {
        let bytes = Zeroizing::new(random_bytes::<LENGTH_RANDOM>()?);
        let token = Self { text: Zeroizing::new(URL_SAFE_NO_PAD.encode(bytes.as_ref())), host: None };
        let path = Self::path(data_dir);
        let failed = |source| LocalTokenError::File { path: path.clone(), source };
        let text = Zeroizing::new(format!("{}\n", token.expose()));
        flotilla_pki::write_private(&path, text.as_bytes()).map_err(failed)?;
        Ok(token)
    }

    /// The text that follows `Authorization: Bearer`.
    pub fn expose(&self) -> &str {
        &self.text
    }

    /// With the address that the admin port listens on, accepts the token only from that host. A node with a root key does this, because
    /// a copy of its folder contains the token.
    #[must_use]
    pub fn restricted_to(self, host: Option<IpAddr>) -> Self {
        Self { host, ..self }
    }

    /// Whether a client with this IP address may present the token.
    pub fn is_accepted_from(&self, remote: &str) -> bool {
        self.host.is_none_or(|host| {
            let own = [host.to_canonical(), Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];
            remote.parse::<IpAddr>().is_ok_and(|remote| own.contains(&remote))
        })
    }

    pub fn matches(&self, presented: &str) -> bool {
        self.text.as_bytes().ct_eq(presented.as_bytes()).into()
    }
}

impl std::fmt::Debug for LocalToken {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("LocalToken(..)")
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_token_is_created_once_and_reused() {
        let folder = tempfile::tempdir().unwrap();
        assert!(matches!(LocalToken::load(folder.path()), Err(LocalTokenError::File { .. })));
        let made = LocalToken::load_or_create(folder.path()).unwrap();
        let read = LocalToken::load_or_create(folder.path()).unwrap();
        assert!(made.matches(read.expose()));
        assert!(!made.matches("another") && !made.matches(""));
        assert_eq!(format!("{made:?}"), "LocalToken(..)");
    }

    #[test]
    fn exposed_and_damaged_token_files_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        LocalToken::load_or_create(folder.path()).unwrap();
        let path = LocalToken::path(folder.path());
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o640)).unwrap();
        assert!(matches!(LocalToken::load(folder.path()), Err(LocalTokenError::Permissions { mode: 0o640, .. })));
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
        for damaged in ["", "short", &"x".repeat(400), &format!("{} {}", "x".repeat(20), "y".repeat(20))] {
            std::fs::write(&path, damaged).unwrap();
            assert!(
                matches!(LocalToken::load_or_create(folder.path()), Err(LocalTokenError::Damaged { .. })),
                "{damaged}"
            );
        }
    }
}

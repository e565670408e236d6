//! Accounts, groups and administrators. The old forms express everything about a login in the text of the password hash.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::HasOldForm;
use crate::administrators::{Administrator, AdministratorRole, PasswordRecord};
use crate::approvals::Sharing;
use crate::names::{AccountName, IntegrationName};
use crate::partners::{Account, PartnerGroup, StoredSetting};
use crate::password::{DirectoryPerson, Password};

/// A well-formed hash that matches no known password.
const NO_PASSWORD: &str =
    "$argon2id$v=19$m=19456,t=2,p=1$AAAAAAAAAAAAAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
/// These two are followed by `INTEGRATION$ID`.
const IN_DIRECTORY: &str = "$directory$";
const GONE_FROM_DIRECTORY: &str = "$directory-gone$";
/// Precedes the hash of a disabled administrator, as in shadow(5).
const DISABLED: &str = "!";

impl HasOldForm for Password {
    type Old = String;

    fn to_old_lossy(&self) -> String {
        match self {
            Self::None => NO_PASSWORD.to_owned(),
            Self::Hash(hash) => hash.clone(),
            Self::Directory(DirectoryPerson { directory, id, is_gone }) => {
                format!("{}{directory}${id}", if *is_gone { GONE_FROM_DIRECTORY } else { IN_DIRECTORY })
            }
        }
    }

    fn from_old(hash: String) -> Self {
        let person = |marker, is_gone| {
            let (directory, id) = hash.strip_prefix(marker)?.split_once('$')?;
            Some(DirectoryPerson { directory: IntegrationName::parse(directory).ok()?, id: id.to_owned(), is_gone })
        };
        match person(IN_DIRECTORY, false).or_else(|| person(GONE_FROM_DIRECTORY, true)) {
            Some(person) => Self::Directory(person),
            None if hash == NO_PASSWORD => Self::None,
            None => Self::Hash(hash),
        }
    }
}

/// An account as rows of two tables.
#[derive(Clone)]
pub(crate) struct OldAccount {
    pub(crate) row: OldAccountRow,
    pub(crate) settings: Vec<StoredSetting>,
}

#[derive(Clone, Hash, Serialize, Deserialize)]
pub(crate) struct OldAccountRow {
    name: AccountName,
    password_hash: String,
    enabled: bool,
    quota_bytes: Option<u64>,
    quota_files: Option<u64>,
    created_ms: u64,
    version: u64,
}

/// The settings have a digest of their own; see [`crate::Accounts`].
impl Hash for OldAccount {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.row.hash(hasher);
    }
}

impl HasOldForm for Account {
    type Old = OldAccount;

    fn to_old_lossy(&self) -> OldAccount {
        let Self { enabled, quota_bytes, quota_files, created_ms, version, .. } = *self;
        let name = self.name.clone();
        let password_hash = self.password.to_old_lossy();
        let row = OldAccountRow { name, password_hash, enabled, quota_bytes, quota_files, created_ms, version };
        OldAccount { row, settings: self.settings.clone() }
    }

    fn from_old(OldAccount { row, settings }: OldAccount) -> Self {
        let OldAccountRow { name, password_hash, enabled, quota_bytes, quota_files, created_ms, version } = row;
        let password = Password::from_old(password_hash);
        let password_record = PasswordRecord::default();
        Self {
            name,
            password,
            password_record,
            enabled,
            quota_bytes,
            quota_files,
            settings,
            created_ms,
            first_created_ms: None,
            is_disabled_by_delegate: false,
            limits_of_delegate: Vec::new(),
            contact_maker: None,
            version,
            login: None,
        }
    }
}

#[derive(Clone, Hash, Serialize, Deserialize)]
pub(crate) struct OldGroup {
    settings: Vec<StoredSetting>,
    quota_bytes: Option<u64>,
    quota_files: Option<u64>,
    version: u64,
}

impl HasOldForm for PartnerGroup {
    type Old = OldGroup;

    fn to_old_lossy(&self) -> OldGroup {
        let Self { quota_bytes, quota_files, version, .. } = *self;
        OldGroup { settings: self.settings.clone(), quota_bytes, quota_files, version }
    }

    fn from_old(OldGroup { settings, quota_bytes, quota_files, version }: OldGroup) -> Self {
        Self { settings, quota_bytes, quota_files, version }
    }
}

#[derive(Clone, Hash, Serialize, Deserialize)]
pub(crate) struct OldAdministrator {
    name: AccountName,
    password_hash: String,
    role: AdministratorRole,
    must_change_password: bool,
    created_ms: u64,
    version: u64,
}

impl HasOldForm for Administrator {
    type Old = OldAdministrator;

    fn to_old_lossy(&self) -> OldAdministrator {
        let Self { enabled, role, must_change_password, created_ms, version, .. } = *self;
        let password_hash = format!("{}{}", if enabled { "" } else { DISABLED }, self.password.to_old_lossy());
        OldAdministrator { name: self.name.clone(), password_hash, role, must_change_password, created_ms, version }
    }

    fn from_old(old: OldAdministrator) -> Self {
        let OldAdministrator { name, password_hash, role, must_change_password, created_ms, version } = old;
        let (enabled, hash) = match password_hash.strip_prefix(DISABLED) {
            Some(hash) => (false, hash.to_owned()),
            None => (true, password_hash),
        };
        let password = Password::from_old(hash);
        let password_record = PasswordRecord::default();
        let sharing = Sharing::default();
        Self {
            name,
            password,
            password_record,
            enabled,
            role,
            must_change_password,
            is_dormant: false,
            handles_files: false,
            older_than_file_right: Default::default(),
            sharing,
            created_ms,
            version,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markers_in_a_password_hash_become_fields_and_are_restored() {
        let person = |is_gone| {
            let directory = IntegrationName::parse("corp").unwrap();
            Password::Directory(DirectoryPerson { directory, id: "a$b".to_owned(), is_gone })
        };
        let hash = |text: &str| Password::Hash(text.to_owned());
        for (stored, enabled, password) in [
            ("$argon2id$v=19$m=1", true, hash("$argon2id$v=19$m=1")),
            ("!$argon2id$v=19$m=1", false, hash("$argon2id$v=19$m=1")),
            ("$directory$corp$a$b", true, person(false)),
            ("!$directory-gone$corp$a$b", false, person(true)),
            ("$directory$corp", true, hash("$directory$corp")),
            ("!!", false, hash("!")),
            (NO_PASSWORD, true, Password::None),
        ] {
            let row = Administrator::from_old(OldAdministrator {
                name: AccountName::parse("ann").unwrap(),
                password_hash: stored.to_owned(),
                role: AdministratorRole::Auditor,
                must_change_password: false,
                created_ms: 1,
                version: 2,
            });
            assert_eq!((row.enabled, &row.password), (enabled, &password), "{stored}");
            assert_eq!(row.to_old().unwrap().password_hash, stored);
        }
    }

    #[test]
    fn a_hash_that_looks_like_a_marker_has_no_old_form() {
        assert_eq!(Password::Hash("$directory$corp$1".to_owned()).to_old(), None);
    }
}

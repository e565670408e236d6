//! How the password of an account or an administrator is checked.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::names::IntegrationName;

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Password {
    /// The account has never had a password, because it is limited to keys.
    None,
    /// A PHC string (Argon2id), or a hash that was imported from another server.
    Hash(String),
    /// A directory or a sign-on provider checks the password.
    Directory(DirectoryPerson),
}

/// The identity of a user in a directory or at a sign-on provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DirectoryPerson {
    pub directory: IntegrationName,
    /// An id that the directory never changes.
    pub id: String,
    /// The user no longer exists in the directory, or may not log in.
    #[serde(default, skip_serializing_if = "crate::named::is_default")]
    pub is_gone: bool,
}

impl Password {
    pub fn hash(&self) -> Option<&str> {
        if let Self::Hash(hash) = self { Some(hash) } else { None }
    }

    pub fn directory_person(&self) -> Option<&DirectoryPerson> {
        if let Self::Directory(person) = self { Some(person) } else { None }
    }

    /// Whether this is a directory user whom the directory no longer admits.
    pub fn is_gone(&self) -> bool {
        self.directory_person().is_some_and(|person| person.is_gone)
    }
}

impl fmt::Debug for Password {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => formatter.write_str("None"),
            Self::Hash(hash) => write!(formatter, "Hash({} bytes)", hash.len()),
            Self::Directory(person) => person.fmt(formatter),
        }
    }
}

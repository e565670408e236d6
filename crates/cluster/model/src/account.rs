//! The accounts of partners.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::names::AccountName;
use crate::state::State;

/// A partner who sends and fetches files.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Account {
    pub name: AccountName,
    /// PHC string (Argon2id).
    pub password_hash: String,
    pub enabled: bool,
    /// The limit on the total size of the account's files.
    pub quota_bytes: Option<u64>,
    /// The limit on the number of the account's files.
    pub quota_files: Option<u64>,
    /// In the log's time.
    pub created_ms: u64,
    /// Incremented by every change, which invalidates logins cached for older versions.
    pub version: u64,
}

impl Account {
    /// The hash for an account that has never had a password. It matches no known password, but is well-formed, so that a refusal takes as
    /// long as for other accounts.
    pub const NO_PASSWORD: &str =
        "$argon2id$v=19$m=19456,t=2,p=1$AAAAAAAAAAAAAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";

    /// Whether an event that was published under this name at `published_ms` belongs to this account rather than to an earlier account with
    /// the same name.
    pub fn has_published(&self, published_ms: u64) -> bool {
        self.created_ms <= published_ms
    }
}

impl State {
    /// Looks up an account by a user-supplied name. Case is ignored unless several accounts match.
    pub fn account_named(&self, name: &AccountName) -> Option<&Account> {
        self.accounts.get(name).or_else(|| {
            let is_same = |row: &&Account| row.name.as_str().eq_ignore_ascii_case(name.as_str());
            let mut similar = self.accounts.values().filter(is_same);
            similar.next().filter(|_| similar.next().is_none())
        })
    }
}

impl fmt::Debug for Account {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Account")
            .field("name", &self.name)
            .field("version", &self.version)
            .finish_non_exhaustive()
    }
}

//! How programs and delegates act: API tokens and client certificates, which have at most the rights of their owner, and the accounts of delegates.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::names::AccountName;
use crate::party::AdministratorRole;

/// Most tokens of a cluster: more are a sign of a program that makes them and never revokes.
pub(crate) const API_TOKENS_MAX: usize = 1000;

/// A permission that an administrator has given to a program. Kept under the hash of its secret, which is 256 random bits: none
/// needs guarding against guesses at a hash.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ApiToken {
    /// No two tokens of a cluster have the same.
    pub name: AccountName,
    /// The token ends with this administrator, or when their role no longer includes the token's.
    pub owner: AccountName,
    pub role: AdministratorRole,
    /// The token's purpose, as free text.
    pub description: String,
    /// The owner, or `local`.
    pub created_by: String,
    pub created_ms: u64,
    /// `None`: until it is revoked.
    pub expires_ms: Option<u64>,
}

impl ApiToken {
    pub fn has_expired(&self, now_ms: u64) -> bool {
        self.expires_ms.is_some_and(|end_ms| end_ms <= now_ms)
    }
}

/// Most certificates of one administrator: more are a sign of a program that makes them and never removes.
pub(crate) const CERTIFICATES_MAX: usize = 20;

/// A certificate that an administrator has. Kept under its SHA-256: whoever shows it and proves to have its key is its owner, whoever
/// has issued it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AdministratorCertificate {
    /// The certificate is removed together with this administrator.
    pub owner: AccountName,
    /// As the certificate says it: for people.
    pub subject: String,
    /// The certificate's purpose, as free text.
    pub description: String,
    pub not_before_ms: u64,
    pub not_after_ms: u64,
    /// The owner, or who has given it to them.
    pub created_by: String,
    pub created_ms: u64,
}

impl AdministratorCertificate {
    pub fn is_valid_at(&self, now_ms: u64) -> bool {
        (self.not_before_ms..=self.not_after_ms).contains(&now_ms)
    }
}

/// Most accounts of one delegate: who looks after more looks after all.
pub(crate) const DELEGATED_ACCOUNTS_MAX: usize = 1000;

/// The accounts of a delegate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Delegation {
    /// Each is there: one that is removed goes, so that another of its name is not theirs by accident.
    pub accounts: BTreeSet<AccountName>,
}

//! Access for programs and delegates. Programs use API tokens and client certificates, which never have more rights than their owner.
//! Delegates manage the accounts that are assigned to them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::administrator::AdministratorRole;
use crate::names::AccountName;

/// The maximum number of tokens in a cluster. More would indicate a program that creates tokens and never revokes them.
pub(crate) const API_TOKENS_MAX: usize = 1000;

/// An API token that an administrator has issued to a program, stored under the hash of its secret. The secret is 256 random bits, so the
/// hash needs no protection against guessing.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApiToken {
    /// Unique within the cluster.
    pub name: AccountName,
    /// The token is revoked when this administrator is removed, or when their role no longer includes the token's role.
    pub owner: AccountName,
    pub role: AdministratorRole,
    /// The token's purpose, as free text.
    pub description: String,
    /// The owner, or `local`.
    pub created_by: String,
    pub created_ms: u64,
    /// `None` if the token is valid until it is revoked.
    pub expires_ms: Option<u64>,
}

impl ApiToken {
    pub fn has_expired(&self, now_ms: u64) -> bool {
        self.expires_ms.is_some_and(|end_ms| end_ms <= now_ms)
    }
}

/// The maximum number of certificates per administrator. More would indicate a program that adds certificates and never removes them.
pub(crate) const CERTIFICATES_MAX: usize = 20;

/// An administrator's client certificate, stored under its SHA-256. A client that presents it and proves possession of its key is
/// authenticated as its owner, regardless of the issuer.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdministratorCertificate {
    /// The certificate is removed together with this administrator.
    pub owner: AccountName,
    /// The certificate's subject, for display only.
    pub subject: String,
    /// The certificate's purpose, as free text.
    pub description: String,
    pub not_before_ms: u64,
    pub not_after_ms: u64,
    /// The owner, or the administrator who assigned the certificate.
    pub created_by: String,
    pub created_ms: u64,
}

impl AdministratorCertificate {
    pub fn is_valid_at(&self, now_ms: u64) -> bool {
        (self.not_before_ms..=self.not_after_ms).contains(&now_ms)
    }
}

/// The maximum number of accounts per delegate. Anyone who manages more should have access to all accounts.
pub(crate) const DELEGATED_ACCOUNTS_MAX: usize = 1000;

/// The accounts of a delegate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Delegation {
    /// Only existing accounts. A removed account is dropped, so that a new account with the same name is not delegated by accident.
    pub accounts: BTreeSet<AccountName>,
}

//! Access for programs and delegates. Programs use API tokens and client certificates, which never have more rights than their owner.
//! Delegates manage the accounts that are assigned to them, and the members of their groups.

use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::Administrators;
use super::administrator::{AdministratorRole, put_administrator};
use crate::ids::Sha256;
use crate::indexed_table::IndexedRow;
use crate::named::{self, is_default};
use crate::names::{AccountName, GroupName};
use crate::outcome::{Outcome, Rejection};
use crate::password::Password;
use crate::state::State;
use crate::text::shortened;
use crate::{
    AddAdministratorCertificate, ApiTokenNameTaken, ApiTokenRole, CertificateRegistered, CreateApiToken,
    LastAdministrator, NoSuchAccount, NoSuchAdministrator, NoSuchAdministratorCertificate, NoSuchApiToken, NoSuchGroup,
    TooManyAdministratorCertificates, TooManyApiTokens, TooManyDelegatedAccounts,
};

/// The maximum number of tokens in a cluster. More would indicate a program that creates tokens and never revokes them.
pub(crate) const API_TOKENS_MAX: usize = 1000;

/// The maximum number of certificates per administrator. More would indicate a program that adds certificates and never removes them.
pub(crate) const CERTIFICATES_MAX: usize = 20;

/// The maximum number of accounts per delegate. Anyone who manages more should have access to all accounts.
pub(crate) const DELEGATED_ACCOUNTS_MAX: usize = 1000;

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

/// By expiry.
impl IndexedRow for ApiToken {
    type Term = u64;

    fn terms(&self) -> impl Iterator<Item = u64> {
        self.expires_ms.into_iter()
    }
}

impl ApiToken {
    pub fn has_expired(&self, now_ms: u64) -> bool {
        self.expires_ms.is_some_and(|end_ms| end_ms <= now_ms)
    }
}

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

/// The accounts and groups of a delegate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Delegation {
    /// Only existing accounts. A removed account is dropped, so that a new account with the same name is not delegated by accident.
    pub accounts: BTreeSet<AccountName>,
    /// The delegate may add members to these groups, and change them. Only existing groups. Unlike other added fields, this one is
    /// written by position if it is set, because a request for approval hashes its author's rights in that encoding.
    #[serde(default, skip_serializing_if = "is_default", deserialize_with = "named::only::deserialize")]
    pub groups: BTreeSet<GroupName>,
}

impl Hash for Delegation {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.accounts.hash(hasher);
        if !self.groups.is_empty() {
            self.groups.hash(hasher);
        }
    }
}

impl Administrators {
    pub(super) fn revoke_api_token(&mut self, name: &AccountName) -> Result<Outcome, Rejection> {
        let hash = self.api_token_hash(name).ok_or_else(|| NoSuchApiToken { name: name.clone() })?;
        self.api_tokens.remove(&hash);
        Ok(Outcome::Done)
    }

    /// Revokes the tokens whose role exceeds their owner's new role, or all tokens if the owner was removed (`None`). A token never has
    /// more rights than its owner.
    pub(super) fn end_api_tokens(&mut self, owner: &AccountName, role: Option<AdministratorRole>) {
        let ends = |token: &ApiToken| token.owner == *owner && !role.is_some_and(|role| role.includes(token.role));
        self.remove_api_tokens(ends);
    }

    pub(crate) fn forget_api_tokens(&mut self, clock_ms: u64) {
        self.api_tokens.remove_due(|expires_ms| *expires_ms <= clock_ms);
    }

    fn remove_api_tokens(&mut self, is_meant: impl Fn(&ApiToken) -> bool) {
        let gone: Vec<_> = self.api_tokens.iter().filter(|(_, token)| is_meant(token)).map(|(hash, _)| *hash).collect();
        for hash in gone {
            self.api_tokens.remove(&hash);
        }
    }

    pub fn api_token_hash(&self, name: &AccountName) -> Option<Sha256> {
        self.api_tokens.iter().find(|(_, token)| token.name == *name).map(|(hash, _)| *hash)
    }

    /// Looks up a token by name.
    pub fn api_token(&self, name: &AccountName) -> Option<&ApiToken> {
        self.api_tokens.values().find(|token| token.name == *name)
    }

    pub(super) fn remove_certificate(
        &mut self,
        administrator: &AccountName,
        fingerprint: &Sha256,
    ) -> Result<Outcome, Rejection> {
        let is_there = self.certificates.get(fingerprint).is_some_and(|row| row.owner == *administrator);
        if !is_there {
            return Err(NoSuchAdministratorCertificate { owner: administrator.clone() }.into());
        }
        self.certificates.remove(fingerprint);
        Ok(Outcome::Done)
    }

    pub(super) fn forget_certificates_of(&mut self, owner: &AccountName) {
        let gone = self.certificates.iter().filter(|(_, row)| row.owner == *owner);
        let gone: Vec<_> = gone.map(|(fingerprint, _)| *fingerprint).collect();
        for fingerprint in gone {
            self.certificates.remove(&fingerprint);
        }
    }

    /// Ends the delegation if the administrator now has a different role.
    pub(super) fn keep_delegation_of(&mut self, name: &AccountName, role: Option<AdministratorRole>) {
        if role != Some(AdministratorRole::Delegate) {
            self.delegations.remove(name);
        }
    }

    pub(crate) fn take_from_delegates(&mut self, account: &AccountName) {
        let had = self.delegations.iter().filter(|(_, row)| row.accounts.contains(account));
        let had: Vec<_> = had.map(|(name, _)| name.clone()).collect();
        for name in had {
            self.delegations.update(&name, |row| {
                row.accounts.remove(account);
            });
        }
    }

    pub(crate) fn take_group_from_delegates(&mut self, group: &GroupName) {
        for (name, _) in self.delegations.clone().iter().filter(|(_, row)| row.groups.contains(group)) {
            self.delegations.update(name, |row| {
                row.groups.remove(group);
            });
        }
    }

    /// The groups whose members a delegate administers.
    pub fn delegated_groups(&self, name: &AccountName) -> BTreeSet<GroupName> {
        self.delegations.get(name).map(|row| row.groups.clone()).unwrap_or_default()
    }

    /// The accounts that are assigned to a delegate by name.
    pub fn delegated_accounts(&self, name: &AccountName) -> BTreeSet<AccountName> {
        self.delegations.get(name).map(|row| row.accounts.clone()).unwrap_or_default()
    }

    /// Whether the account is one of a delegate's named accounts.
    pub(crate) fn looks_after(&self, row: &crate::Administrator, account: &AccountName) -> bool {
        self.delegations.get(&row.name).is_some_and(|delegation| delegation.accounts.contains(account))
    }
}

pub(super) fn create_api_token(state: &mut State, command: &CreateApiToken) -> Result<Outcome, Rejection> {
    let CreateApiToken { secret_hash, name, owner, role, description, created_by, expires_ms, now_ms } = command;
    let row = state.administrators.get(owner).ok_or_else(|| NoSuchAdministrator { name: owner.clone() })?;
    if !row.role.includes(*role) {
        return Err(ApiTokenRole { owner: owner.clone() }.into());
    }
    if state.administrators.api_tokens.contains(secret_hash) || state.administrators.api_token_hash(name).is_some() {
        return Err(ApiTokenNameTaken { name: name.clone() }.into());
    }
    if state.administrators.api_tokens.len() >= API_TOKENS_MAX {
        return Err(TooManyApiTokens { limit: API_TOKENS_MAX as u64 }.into());
    }
    state.advance_clock(*now_ms);
    let token = ApiToken {
        name: name.clone(),
        owner: owner.clone(),
        role: *role,
        description: shortened(description.clone()),
        created_by: shortened(created_by.clone()),
        created_ms: *now_ms,
        expires_ms: *expires_ms,
    };
    state.administrators.api_tokens.insert(*secret_hash, token);
    Ok(Outcome::Done)
}

pub(super) fn add_administrator_certificate(
    state: &mut State,
    command: &AddAdministratorCertificate,
) -> Result<Outcome, Rejection> {
    let AddAdministratorCertificate {
        administrator,
        fingerprint,
        subject,
        description,
        not_before_ms,
        not_after_ms,
        created_by,
        now_ms,
    } = command;
    if !state.administrators.contains(administrator) {
        return Err(NoSuchAdministrator { name: administrator.clone() }.into());
    }
    if let Some(row) = state.administrators.certificates.get(fingerprint) {
        return Err(CertificateRegistered { owner: row.owner.clone() }.into());
    }
    let own = state.administrators.certificates.values().filter(|row| row.owner == *administrator).count();
    if own >= CERTIFICATES_MAX {
        return Err(TooManyAdministratorCertificates { limit: CERTIFICATES_MAX as u64 }.into());
    }
    state.advance_clock(*now_ms);
    let row = AdministratorCertificate {
        owner: administrator.clone(),
        subject: shortened(subject.clone()),
        description: shortened(description.clone()),
        not_before_ms: *not_before_ms,
        not_after_ms: *not_after_ms,
        created_by: shortened(created_by.clone()),
        created_ms: *now_ms,
    };
    state.administrators.certificates.insert(*fingerprint, row);
    state.administrators.rows.update(administrator, |owner| _ = owner.older_than_file_right.remove(fingerprint));
    Ok(Outcome::Done)
}

/// Creates or updates a delegate. The delegate loses all accounts and groups that are not listed.
pub(super) fn put_delegate(
    state: &mut State,
    name: &AccountName,
    password: Option<&Password>,
    must_change_password: bool,
    accounts: &[AccountName],
    groups: &[GroupName],
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if accounts.len() + groups.len() > DELEGATED_ACCOUNTS_MAX {
        return Err(TooManyDelegatedAccounts { limit: DELEGATED_ACCOUNTS_MAX as u64 }.into());
    }
    if let Some(unknown) = accounts.iter().find(|account| !state.partners.accounts().contains(account)) {
        return Err(NoSuchAccount { name: unknown.clone() }.into());
    }
    if let Some(unknown) = groups.iter().find(|group| !state.partners.groups().contains(group)) {
        return Err(NoSuchGroup { name: unknown.clone() }.into());
    }
    let row = state.administrators.get(name);
    if row.is_some_and(|row| state.administrators.is_last_administrator(row)) {
        return Err(LastAdministrator.into());
    }
    let role = Some(AdministratorRole::Delegate);
    let outcome = put_administrator(state, name, password, role, must_change_password, now_ms)?;
    let (accounts, groups) = (accounts.iter().cloned().collect(), groups.iter().cloned().collect());
    state.administrators.delegations.insert(name.clone(), Delegation { accounts, groups });
    Ok(outcome)
}

//! Adds and removes API tokens, administrators' client certificates, and delegates.

use std::collections::BTreeSet;

use crate::access::{
    API_TOKENS_MAX, AdministratorCertificate, ApiToken, CERTIFICATES_MAX, DELEGATED_ACCOUNTS_MAX, Delegation,
};
use crate::administrator::AdministratorRole;
use crate::audit::shortened;
use crate::command::{AddAdministratorCertificate, CreateApiToken};
use crate::ids::Sha256;
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::password::Password;
use crate::state::State;

impl State {
    pub(super) fn create_api_token(&mut self, command: &CreateApiToken) -> Result<Outcome, Rejection> {
        let CreateApiToken { secret_hash, name, owner, role, description, created_by, expires_ms, now_ms } = command;
        let row =
            self.administrators.get(owner).ok_or_else(|| Rejection::NoSuchAdministrator { name: owner.clone() })?;
        if !row.role.includes(*role) {
            return Err(Rejection::ApiTokenRole { owner: owner.clone() });
        }
        if self.api_tokens.contains(secret_hash) || self.api_token_hash(name).is_some() {
            return Err(Rejection::ApiTokenNameTaken { name: name.clone() });
        }
        if self.api_tokens.len() >= API_TOKENS_MAX {
            return Err(Rejection::TooManyApiTokens { limit: API_TOKENS_MAX as u64 });
        }
        self.advance_clock(*now_ms);
        let token = ApiToken {
            name: name.clone(),
            owner: owner.clone(),
            role: *role,
            description: shortened(description.clone()),
            created_by: shortened(created_by.clone()),
            created_ms: *now_ms,
            expires_ms: *expires_ms,
        };
        self.api_tokens.insert(*secret_hash, token);
        Ok(Outcome::Done)
    }

    pub(super) fn revoke_api_token(&mut self, name: &AccountName) -> Result<Outcome, Rejection> {
        let hash = self.api_token_hash(name).ok_or_else(|| Rejection::NoSuchApiToken { name: name.clone() })?;
        self.api_tokens.remove(&hash);
        Ok(Outcome::Done)
    }

    /// Revokes the tokens whose role exceeds their owner's new role, or all tokens if the owner was removed (`None`). A token never has
    /// more rights than its owner.
    pub(super) fn end_api_tokens(&mut self, owner: &AccountName, role: Option<AdministratorRole>) {
        let ends = |token: &ApiToken| token.owner == *owner && !role.is_some_and(|role| role.includes(token.role));
        self.remove_api_tokens(ends);
    }

    pub(super) fn forget_api_tokens(&mut self) {
        let clock_ms = self.header.clock_ms;
        self.remove_api_tokens(|token| token.has_expired(clock_ms));
    }

    fn remove_api_tokens(&mut self, is_meant: impl Fn(&ApiToken) -> bool) {
        let gone: Vec<_> = self.api_tokens.iter().filter(|(_, token)| is_meant(token)).map(|(hash, _)| *hash).collect();
        for hash in gone {
            self.api_tokens.remove(&hash);
        }
    }

    fn api_token_hash(&self, name: &AccountName) -> Option<Sha256> {
        self.api_tokens.iter().find(|(_, token)| token.name == *name).map(|(hash, _)| *hash)
    }

    /// Looks up a token by name.
    pub fn api_token(&self, name: &AccountName) -> Option<&ApiToken> {
        self.api_tokens.values().find(|token| token.name == *name)
    }
}

impl State {
    pub(super) fn add_administrator_certificate(
        &mut self,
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
        if !self.administrators.contains(administrator) {
            return Err(Rejection::NoSuchAdministrator { name: administrator.clone() });
        }
        if let Some(row) = self.administrator_certificates.get(fingerprint) {
            return Err(Rejection::CertificateRegistered { owner: row.owner.clone() });
        }
        let own = self.administrator_certificates.values().filter(|row| row.owner == *administrator).count();
        if own >= CERTIFICATES_MAX {
            return Err(Rejection::TooManyAdministratorCertificates { limit: CERTIFICATES_MAX as u64 });
        }
        self.advance_clock(*now_ms);
        let row = AdministratorCertificate {
            owner: administrator.clone(),
            subject: shortened(subject.clone()),
            description: shortened(description.clone()),
            not_before_ms: *not_before_ms,
            not_after_ms: *not_after_ms,
            created_by: shortened(created_by.clone()),
            created_ms: *now_ms,
        };
        self.administrator_certificates.insert(*fingerprint, row);
        Ok(Outcome::Done)
    }

    pub(super) fn remove_administrator_certificate(
        &mut self,
        administrator: &AccountName,
        fingerprint: &Sha256,
    ) -> Result<Outcome, Rejection> {
        let is_there = self.administrator_certificates.get(fingerprint).is_some_and(|row| row.owner == *administrator);
        if !is_there {
            return Err(Rejection::NoSuchAdministratorCertificate { owner: administrator.clone() });
        }
        self.administrator_certificates.remove(fingerprint);
        Ok(Outcome::Done)
    }

    pub(super) fn forget_certificates_of_administrator(&mut self, owner: &AccountName) {
        let gone = self.administrator_certificates.iter().filter(|(_, row)| row.owner == *owner);
        let gone: Vec<_> = gone.map(|(fingerprint, _)| *fingerprint).collect();
        for fingerprint in gone {
            self.administrator_certificates.remove(&fingerprint);
        }
    }
}

impl State {
    /// Creates or updates a delegate. The delegate loses all accounts that are not listed.
    pub(super) fn put_delegate(
        &mut self,
        name: &AccountName,
        password: Option<&Password>,
        must_change_password: bool,
        accounts: &[AccountName],
        now_ms: u64,
    ) -> Result<Outcome, Rejection> {
        if accounts.len() > DELEGATED_ACCOUNTS_MAX {
            return Err(Rejection::TooManyDelegatedAccounts { limit: DELEGATED_ACCOUNTS_MAX as u64 });
        }
        if let Some(unknown) = accounts.iter().find(|account| !self.accounts.contains(account)) {
            return Err(Rejection::NoSuchAccount { name: unknown.clone() });
        }
        let row = self.administrators.get(name);
        if row.is_some_and(|row| self.is_last_administrator(row)) {
            return Err(Rejection::LastAdministrator);
        }
        let role = Some(AdministratorRole::Delegate);
        let outcome = self.put_administrator(name, password, role, must_change_password, now_ms)?;
        let accounts: BTreeSet<AccountName> = accounts.iter().cloned().collect();
        self.delegations.insert(name.clone(), Delegation { accounts });
        Ok(outcome)
    }

    /// Ends the delegation if the administrator now has a different role.
    pub(super) fn keep_delegation_of(&mut self, name: &AccountName, role: Option<AdministratorRole>) {
        if role != Some(AdministratorRole::Delegate) {
            self.delegations.remove(name);
        }
    }

    pub(super) fn take_from_delegates(&mut self, account: &AccountName) {
        let had = self.delegations.iter().filter(|(_, row)| row.accounts.contains(account));
        let had: Vec<_> = had.map(|(name, _)| name.clone()).collect();
        for name in had {
            self.delegations.update(&name, |row| {
                row.accounts.remove(account);
            });
        }
    }

    /// The accounts of a delegate.
    pub fn delegated_accounts(&self, name: &AccountName) -> BTreeSet<AccountName> {
        self.delegations.get(name).map(|row| row.accounts.clone()).unwrap_or_default()
    }
}

//! The rules for further logins, and their removal. `PutAccount` adds and changes them, as it does accounts.

use super::account::Account;
use super::account_settings::StoredSetting;
use super::login::address_of;
use super::{LoginOf, Partners};
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::password::Password;
use crate::state::State;
use crate::{LoginNameTaken, NoSuchAccount, NoSuchLogin, NotOfLogin, PutAccount, SimilarAccount, TooManyLogins};

/// The maximum number of further logins per account. It bounds the work of removing an account.
pub const LOGINS_MAX: usize = 100;

impl StoredSetting {
    /// Whether a further login can have the setting. All others concern the files, which the logins share.
    fn is_of_login(&self) -> bool {
        matches!(
            self,
            Self::Contact(_)
                | Self::Notes(_)
                | Self::ExpiresMs(_)
                | Self::Networks(_)
                | Self::Protocols(_)
                | Self::Rights(_)
                | Self::CodeProtocols(_)
                | Self::KeysOnly(_)
                | Self::RequiresKeyAndPassword(_)
        )
    }
}

impl Partners {
    /// Rejects a name that differs from that of a further login by no more than case.
    pub(super) fn check_no_login_has(&self, name: &AccountName) -> Result<(), Rejection> {
        match self.logins.similar(name).next() {
            Some(row) => Err(LoginNameTaken { name: row.name.clone() }.into()),
            None => Ok(()),
        }
    }

    /// Returns the login's present row.
    pub(super) fn check_login(&self, command: &PutAccount, of: &LoginOf) -> Result<Option<&Account>, Rejection> {
        if !self.accounts.contains(&of.account) {
            return Err(NoSuchAccount { name: of.account.clone() }.into());
        }
        let has_quota = command.quota_bytes.flatten().or(command.quota_files.flatten()).is_some();
        let is_of_directory = matches!(command.password, Some(Password::Directory(_)));
        if has_quota || is_of_directory || !command.settings.iter().all(StoredSetting::is_of_login) {
            return Err(NotOfLogin.into());
        }
        let old = self.logins.get(&command.name).filter(|row| *row.owner() == of.account);
        if old.is_none() {
            self.check_no_login_has(&command.name)?;
            if let Some(similar) = self.accounts.similar(&command.name).next() {
                return Err(SimilarAccount { name: similar.name.clone() }.into());
            }
            if self.logins.belonging_to(&of.account).count() >= LOGINS_MAX {
                return Err(TooManyLogins { limit: LOGINS_MAX as u64 }.into());
            }
        }
        Ok(old)
    }

    /// The account's name, and those of its further logins.
    pub(crate) fn login_names(&self, account: &AccountName) -> Vec<AccountName> {
        let further = self.logins.belonging_to(account).map(|row| &row.name);
        std::iter::once(account).chain(further).cloned().collect()
    }
}

/// Drops everything that is stored under a login's name, so that a later login with that name inherits nothing.
pub(crate) fn forget_login(state: &mut State, name: &AccountName) {
    state.partners.logins.remove(name);
    state.reviews.forget_partner_use(name);
    crate::migration::record_rest_of_import(state, name);
    state.migration.forget(name);
    state.partners.end_sessions(name);
    state.partners.forget_ssh_access_of(name);
}

pub(crate) fn remove_login(state: &mut State, account: &AccountName, name: &AccountName) -> Result<Outcome, Rejection> {
    if state.partners.logins.get(name).is_none_or(|row| row.owner() != account) {
        return Err(NoSuchLogin { account: account.clone(), name: name.clone() }.into());
    }
    let address = address_of(state, name);
    forget_login(state, name);
    crate::grants::review_logins(state, account, None);
    crate::grants::cancel_links_to_former(state, account, address);
    // A new login with this name gets another incarnation.
    state.header.clock_ms += 1;
    Ok(Outcome::Done)
}

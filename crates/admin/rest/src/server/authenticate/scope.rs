//! The accounts whose resources a caller may see and control.

use std::collections::BTreeSet;
use std::ops::Deref;

use flotilla_model::administrators::UnitView;
use flotilla_model::{AccountName, AdministratorRole, GroupName, State};

use super::Caller;
use crate::error::ApiError;
use crate::problems::Code;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// All accounts: the scope of every role except delegate.
    All,
    /// The accounts of a delegate.
    Accounts(DelegatedAccounts),
}

/// Dereferences to all accounts of a delegate: those that are assigned by name, and the members of their groups.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DelegatedAccounts {
    all: BTreeSet<AccountName>,
    members: BTreeSet<AccountName>,
    groups: BTreeSet<GroupName>,
    /// The groups whose names the delegate may know: their own ones or, if they have none, those of their accounts.
    known_groups: BTreeSet<GroupName>,
}

impl Deref for DelegatedAccounts {
    type Target = BTreeSet<AccountName>;

    fn deref(&self) -> &Self::Target {
        &self.all
    }
}

impl<const N: usize> From<[AccountName; N]> for DelegatedAccounts {
    fn from(accounts: [AccountName; N]) -> Self {
        Self { all: accounts.into(), ..Self::default() }
    }
}

impl Scope {
    /// Reads the scope from the current state, so that removing an account takes effect immediately.
    pub(in crate::server) fn of(caller: &Caller, state: &State) -> Self {
        if caller.role != AdministratorRole::Delegate {
            return Self::All;
        }
        Self::of_delegate(&caller.name, state)
    }

    pub(in crate::server) fn of_delegate(name: &str, state: &State) -> Self {
        let Ok(name) = AccountName::parse(name) else { return Self::Accounts(DelegatedAccounts::default()) };
        let groups = state.administrators.delegated_groups(&name);
        let members: BTreeSet<_> = groups.iter().flat_map(|group| state.partners.accounts_in(group)).cloned().collect();
        let all = &state.administrators.delegated_accounts(&name) | &members;
        let of_accounts = all.iter().flat_map(|account| state.settings_of(account).groups());
        let known_groups = if groups.is_empty() { of_accounts.cloned().collect() } else { groups.clone() };
        Self::Accounts(DelegatedAccounts { all, members, groups, known_groups })
    }

    pub fn view<'a>(&'a self, state: &'a State) -> UnitView<'a> {
        match self {
            Self::All => UnitView::of_all(state),
            Self::Accounts(own) => UnitView::of_unit(state, &own.all, Some(&own.known_groups)),
        }
    }

    pub(crate) fn covers(&self, account: &AccountName) -> bool {
        match self {
            Self::All => true,
            Self::Accounts(accounts) => accounts.contains(account),
        }
    }

    /// Requires that the account is in scope. The error does not reveal whether the account exists.
    pub(crate) fn require(&self, account: &AccountName) -> Result<(), ApiError> {
        if self.covers(account) {
            return Ok(());
        }
        let detail = format!("the account {account} is not among the accounts that you manage");
        Err(ApiError::new(Code::Forbidden, detail).remedy("ask an administrator"))
    }

    /// The groups whose members a delegate administers. `None` for every other role.
    pub fn groups(&self) -> Option<&BTreeSet<GroupName>> {
        match self {
            Self::All => None,
            Self::Accounts(accounts) => Some(&accounts.groups),
        }
    }

    /// Whether the scope has the account as a whole, with its logins. An account that is only assigned by name does not count.
    pub fn administers(&self, account: &AccountName) -> bool {
        match self {
            Self::All => true,
            Self::Accounts(accounts) => accounts.members.contains(account),
        }
    }

    pub(crate) fn require_administers(&self, account: &AccountName) -> Result<(), ApiError> {
        self.require(account)?;
        if self.administers(account) {
            return Ok(());
        }
        let detail = format!("only a delegate for a group of the account {account} may do this");
        Err(ApiError::new(Code::Forbidden, detail).remedy("ask an administrator"))
    }

    /// Whether the scope is limited to specific accounts.
    pub(crate) fn is_of_delegate(&self) -> bool {
        matches!(self, Self::Accounts(_))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scope_covers_only_its_accounts() {
        let name = |text: &str| AccountName::parse(text).unwrap();
        let of_alice = Scope::Accounts([name("alice")].into());
        assert!(Scope::All.covers(&name("bob")) && Scope::All.require(&name("bob")).is_ok());
        assert!(of_alice.covers(&name("alice")) && !of_alice.covers(&name("bob")));
        assert_eq!(of_alice.require(&name("bob")).unwrap_err().code, Code::Forbidden);
    }
}

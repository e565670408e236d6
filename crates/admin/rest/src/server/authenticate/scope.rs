//! The accounts whose resources a caller may see and control.

use std::collections::BTreeSet;

use flotilla_model::{AccountName, AdministratorRole, State};

use super::Caller;
use crate::error::ApiError;
use crate::problems::Code;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// All accounts: the scope of every role except delegate.
    All,
    /// The accounts of a delegate.
    Accounts(BTreeSet<AccountName>),
}

impl Scope {
    /// Reads the scope from the current state, so that removing an account takes effect immediately.
    pub(super) fn of(caller: &Caller, state: &State) -> Self {
        if caller.role != AdministratorRole::Delegate {
            return Self::All;
        }
        let accounts = AccountName::parse(&caller.name).map(|name| state.administrators.delegated_accounts(&name));
        Self::Accounts(accounts.unwrap_or_default())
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

//! The people who may have set a credential.

use serde::{Deserialize, Serialize};

use super::left_behind::refuses_left_credentials;
use super::makers::role_covers;
use crate::administrators::administrator_named;
use crate::approvals::{co_makers, password_from_others};
use crate::author::{Author, LOCAL_CREATOR};
use crate::names::LoginName;
use crate::{AccountName, Feature, State};

/// The person who has set a credential.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CredentialMaker {
    pub(crate) name: String,
    /// An administrator who was added after this time is a namesake.
    known_ms: u64,
    /// The people who had set the password, token or certificate that this person used.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) co_makers: Vec<CredentialMaker>,
}

impl CredentialMaker {
    pub(crate) fn at(name: &str, known_ms: u64) -> Self {
        Self { name: name.to_owned(), known_ms, co_makers: Vec::new() }
    }

    /// The value to record for a command's author. `None` unless the author is an administrator or delegate.
    pub(crate) fn of(state: &State, author: &str) -> Option<Self> {
        let row = administrator_named(state, author).filter(|_| state.formats().has(Feature::StaffPermits))?;
        Some(Self::at(author, row.created_ms))
    }

    /// Like [`Self::of`], with the people behind the author's credential.
    pub(crate) fn of_author(state: &State, by: Author<'_>) -> Option<Self> {
        let maker = Self::of(state, &by.0.who)?;
        Some(Self { co_makers: co_makers(state, &by.0.who, by.1), ..maker })
    }

    pub(crate) fn people(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.co_makers)
    }

    pub(super) fn includes(&self, name: &str) -> bool {
        self.people().any(|person| person.name == name)
    }

    /// The maker and the co-makers, as far as they have left.
    pub(crate) fn leavers(&self, state: &State, account: Option<&AccountName>) -> Vec<&Self> {
        self.people().filter(|person| person.has_left(state, account)).collect()
    }

    /// Whether the maker could no longer set a credential of the account, or with `None` one of the cluster.
    pub(crate) fn has_left(&self, state: &State, account: Option<&AccountName>) -> bool {
        match administrator_named(state, &self.name) {
            Some(row) => {
                let is_staff = (row.enabled || (row.is_dormant && account.is_some())) && !row.password.is_gone();
                let may_set = role_covers(state, row, account)
                    || account.is_some_and(|account| state.administrators.looks_after(row, account));
                row.created_ms > self.known_ms || !is_staff || !may_set
            }
            // Partners and directories have a space in their names as authors.
            None => self.name != LOCAL_CREATOR && AccountName::parse(&self.name).is_ok(),
        }
    }
}

/// The hash of a password that `caller` may not enter again, because a person who knows it would no longer be among its makers.
pub fn password_known_to_others(state: &State, owner: &LoginName, caller: &str, credential: &str) -> Option<String> {
    let row = match owner {
        LoginName::Administrator(name) => return password_from_others(state, name, caller, credential),
        LoginName::Partner(name) => state.partners.login_row(name)?,
    };
    let maker = row.password_record.maker.as_ref().filter(|_| refuses_left_credentials(state))?;
    let others = co_makers(state, caller, credential);
    let stays = |person: &CredentialMaker| person.name == caller || others.iter().any(|one| one.name == person.name);
    if maker.people().all(stays) { None } else { row.password.hash().map(str::to_owned) }
}

//! The people who may have set a credential.

use serde::{Deserialize, Serialize};

use super::left_behind::{is_kept, refuses_left_credentials};
use super::makers::role_covers;
use crate::administrators::administrator_named;
use crate::approvals::{co_makers, passwords_from_others};
use crate::author::{Author, LOCAL_CREATOR};
use crate::names::LoginName;
use crate::{Account, AccountName, Feature, PasswordRecord, State};

/// The number of replaced passwords from staff that a login remembers. Each costs one hash when a password is chosen.
pub(crate) const REPLACED_PASSWORDS_MAX: usize = 24;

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

    /// Whether the name now belongs to an administrator who was added later.
    pub(crate) fn has_namesake(&self, state: &State) -> bool {
        administrator_named(state, &self.name).is_some_and(|row| row.created_ms > self.known_ms)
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

/// A partner's earlier password, which its makers may still know.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReplacedPassword {
    hash: String,
    maker: CredentialMaker,
}

impl ReplacedPassword {
    fn of(row: &Account) -> Option<Self> {
        let maker = row.password_record.maker.as_deref()?.clone();
        Some(Self { hash: row.password.hash()?.to_owned(), maker })
    }
}

/// Adds the password of `old` to the record of its replacement, if staff have set it.
pub(crate) fn remember_replaced_password(state: &State, old: &Account, record: &mut PasswordRecord) {
    if let Some(replaced) = ReplacedPassword::of(old).filter(|_| refuses_left_credentials(state)) {
        record.replaced.insert(0, replaced);
        record.replaced.truncate(REPLACED_PASSWORDS_MAX);
    }
}

/// A leaver who has set the current or a remembered password of a partner's login, and is not trusted with it.
pub fn leaver_behind_passwords(state: &State, name: &AccountName) -> Option<String> {
    let record = &state.partners.login_row(name).filter(|_| refuses_left_credentials(state))?.password_record;
    let account = state.partners.account_of(name);
    let makers = record.replaced.iter().map(|one| &one.maker).chain(record.maker.as_deref());
    let mut leavers = makers.flat_map(|maker| maker.leavers(state, Some(account)));
    leavers.find(|leaver| !is_kept(state, name, &leaver.name)).map(|leaver| leaver.name.clone())
}

/// The hashes of the passwords that `caller` may not enter again, because a person who knows one would no longer be among its makers.
pub fn passwords_known_to_others(state: &State, owner: &LoginName, caller: &str, credential: &str) -> Vec<String> {
    let row = match owner {
        LoginName::Administrator(name) => return passwords_from_others(state, name, caller, credential),
        LoginName::Partner(name) => state.partners.login_row(name),
    };
    let Some(row) = row.filter(|_| refuses_left_credentials(state)) else { return Vec::new() };

    let others = co_makers(state, caller, credential);
    let stays = |person: &CredentialMaker| {
        !person.has_namesake(state) && (person.name == caller || others.iter().any(|one| one.name == person.name))
    };
    let current = ReplacedPassword::of(row);
    let given = current.iter().chain(&row.password_record.replaced);
    given.filter(|one| !one.maker.people().all(stays)).map(|one| one.hash.clone()).collect()
}

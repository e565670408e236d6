//! The accounts of partners.

use std::collections::BTreeSet;
use std::ops::Deref;

use serde::{Deserialize, Serialize};

use super::account_settings::{AccountSettings, StoredSetting};
use super::{LoginOf, Partners, PutAccount};
use crate::administrators::PasswordRecord;
use crate::grants::CredentialMaker;
use crate::mention::Mention;
use crate::named::is_default;
use crate::names::{AccountName, GroupName, IntegrationName};
use crate::ordered_map::OrderedSet;
use crate::password::Password;
use crate::table::{Table, row_digest};

/// A partner who sends and fetches files, or a further login of one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Account {
    pub name: AccountName,
    pub password: Password,
    #[serde(default, skip_serializing_if = "is_default")]
    pub password_record: PasswordRecord,
    /// The administrator or delegate who has set the contact's mail address.
    #[serde(default, skip_serializing_if = "is_default")]
    pub contact_maker: Option<Box<CredentialMaker>>,
    pub enabled: bool,
    /// A delegate has disabled the row, and nobody else has done so since.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_disabled_by_delegate: bool,
    /// The expiry and the lock-out of the first login, if only delegates have set them.
    #[serde(default, skip_serializing_if = "is_default")]
    pub limits_of_delegate: Vec<StoredSetting>,
    /// The limit on the total size of the account's files.
    #[serde(default, skip_serializing_if = "is_default")]
    pub quota_bytes: Option<u64>,
    /// The limit on the number of the account's files.
    #[serde(default, skip_serializing_if = "is_default")]
    pub quota_files: Option<u64>,
    /// In the order in which they were set. [`State::settings_of`] also finds those of the account's groups.
    #[serde(default, skip_serializing_if = "is_default")]
    pub settings: Vec<StoredSetting>,
    /// In the log's time.
    pub created_ms: u64,
    /// The original `created_ms`, if a correction of the log's time has changed it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub first_created_ms: Option<u64>,
    /// Incremented by every change, which invalidates logins cached for older versions.
    pub version: u64,
    /// Set in the row of a further login.
    #[serde(default, skip_serializing_if = "is_default")]
    pub login: Option<LoginOf>,
}

impl Account {
    /// Whether an event that was published under this name at `published_ms` belongs to this account rather than to an earlier account with
    /// the same name.
    pub fn has_published(&self, published_ms: u64) -> bool {
        self.created_ms <= published_ms
    }

    /// Whether a correction of the log's time has moved the creation to `at_ms`. Close dates can merge then, so their order is unknown.
    pub(super) fn was_redated_to(&self, at_ms: u64) -> bool {
        self.first_created_ms.is_some() && self.created_ms == at_ms
    }

    /// A number that never changes, and that earlier accounts with this name did not have.
    pub fn incarnation(&self) -> u64 {
        self.first_created_ms.unwrap_or(self.created_ms)
    }

    /// The name of the account whose files this row's login works on.
    pub fn owner(&self) -> &AccountName {
        self.login.as_ref().map_or(&self.name, |of| &of.account)
    }

    /// A command for this row that changes none of its fields.
    pub fn change(&self, now_ms: u64) -> PutAccount {
        PutAccount { login: self.login.clone(), ..PutAccount::new(self.name.clone(), now_ms) }
    }

    fn settings_digest(&self) -> u64 {
        if self.settings.is_empty() { 0 } else { row_digest(&self.name, &self.settings) }
    }
}

/// The table of accounts, or that of further logins. It keeps a second digest for their settings, because earlier releases hold those in a table of their own.
#[derive(Clone, Default)]
pub struct Accounts {
    rows: Table<AccountName, Account>,
    settings_digest: u64,
    /// Each name after its lower-case form.
    by_folded_name: OrderedSet<(String, AccountName)>,
    /// Each name after each of the account's [hashes](Account::receiver_hashes).
    by_receiver_hash: OrderedSet<(u64, AccountName)>,
    /// The name of each further login after that of its account.
    by_owner: OrderedSet<(AccountName, AccountName)>,
    /// Each name after each of the account's groups.
    by_group: OrderedSet<(GroupName, AccountName)>,
    /// Each name after the [hash](person_hash) of the account's directory user.
    by_person: OrderedSet<(u64, AccountName)>,
    /// Each name after each of its aliases, with ASCII letters in lower case.
    by_alias: OrderedSet<(String, AccountName)>,
    /// Each name after each of the row's [mentions](Account::mentions).
    by_mention: OrderedSet<(Mention, AccountName)>,
}

pub(super) fn folded(name: &AccountName) -> String {
    name.as_str().to_ascii_lowercase()
}

fn person_hash(directory: &IntegrationName, id: &str) -> u64 {
    row_digest(directory, &id)
}

impl Accounts {
    /// Inserts an account, replacing any account with the same name.
    pub(crate) fn insert(&mut self, account: Account) {
        let former = self.rows.get(&account.name).map_or(0, Account::settings_digest);
        self.settings_digest = self.settings_digest.wrapping_sub(former).wrapping_add(account.settings_digest());
        self.by_folded_name.insert((folded(&account.name), account.name.clone()));
        self.index_receiver(&account.name, &account.receiver_hashes());
        self.index_groups(&account.name, AccountSettings::own(&account.settings).groups());
        self.index_aliases(&account.name, account.aliases());
        self.index_mentions(&account.name, &account.mentions());
        self.unindex_person(&account.name);
        if let Some(person) = account.password.directory_person() {
            self.by_person.insert((person_hash(&person.directory, &person.id), account.name.clone()));
        }
        if let Some(of) = &account.login {
            self.by_owner.insert((of.account.clone(), account.name.clone()));
        }
        self.rows.insert(account.name.clone(), account);
    }

    pub(crate) fn remove(&mut self, name: &AccountName) {
        self.by_folded_name.remove(&(folded(name), name.clone()));
        self.index_receiver(name, &BTreeSet::new());
        self.index_groups(name, &[]);
        self.index_aliases(name, &[]);
        self.index_mentions(name, &[]);
        self.unindex_person(name);
        if let Some(of) = self.rows.get(name).and_then(|row| row.login.as_ref()) {
            self.by_owner.remove(&(of.account.clone(), name.clone()));
        }
        let former = self.rows.remove(name).map_or(0, |account| account.settings_digest());
        self.settings_digest = self.settings_digest.wrapping_sub(former);
    }

    /// Call this while the table still has the account's former row.
    fn index_receiver(&mut self, name: &AccountName, hashes: &BTreeSet<u64>) {
        let former = self.rows.get(name).map(Account::receiver_hashes).unwrap_or_default();
        for hash in former.difference(hashes) {
            self.by_receiver_hash.remove(&(*hash, name.clone()));
        }
        for hash in hashes.difference(&former) {
            self.by_receiver_hash.insert((*hash, name.clone()));
        }
    }

    /// Call this while the table still has the account's former row.
    fn index_groups(&mut self, name: &AccountName, groups: &[GroupName]) {
        for group in self.rows.get(name).into_iter().flat_map(|row| AccountSettings::own(&row.settings).groups()) {
            self.by_group.remove(&(group.clone(), name.clone()));
        }
        for group in groups {
            self.by_group.insert((group.clone(), name.clone()));
        }
    }

    /// Call this while the table still has the account's former row.
    fn index_aliases(&mut self, name: &AccountName, aliases: &[String]) {
        for alias in self.rows.get(name).into_iter().flat_map(Account::aliases) {
            self.by_alias.remove(&(alias.to_ascii_lowercase(), name.clone()));
        }
        for alias in aliases {
            self.by_alias.insert((alias.to_ascii_lowercase(), name.clone()));
        }
    }

    /// Call this while the table still has the account's former row.
    fn index_mentions(&mut self, name: &AccountName, mentions: &[Mention]) {
        let former = self.rows.get(name).map(Account::mentions).unwrap_or_default();
        if former == mentions {
            return;
        }
        for mention in former {
            self.by_mention.remove(&(mention, name.clone()));
        }
        for mention in mentions {
            self.by_mention.insert((*mention, name.clone()));
        }
    }

    pub(crate) fn mentioning(&self, mention: Mention) -> impl Iterator<Item = &Account> {
        let names = self.by_mention.range((mention, AccountName::lowest())..);
        names.take_while(move |(other, _)| *other == mention).filter_map(|(_, name)| self.rows.get(name))
    }

    /// The rows with an alias that differs from this text by no more than the case of ASCII letters.
    pub(super) fn with_similar_alias<'a>(&'a self, text: &str) -> impl Iterator<Item = &'a Account> + use<'a> {
        let wanted = text.to_ascii_lowercase();
        let names = self.by_alias.range((wanted.clone(), AccountName::lowest())..);
        names.take_while(move |(other, _)| *other == wanted).filter_map(|(_, name)| self.rows.get(name))
    }

    /// Call this while the table still has the account's former row.
    fn unindex_person(&mut self, name: &AccountName) {
        if let Some(person) = self.rows.get(name).and_then(|row| row.password.directory_person()) {
            self.by_person.remove(&(person_hash(&person.directory, &person.id), name.clone()));
        }
    }

    /// The rows whose names sort after the text, which need not be a name.
    pub fn after(&self, text: &str) -> impl Iterator<Item = &Account> {
        let start = AccountName::parse(text).unwrap_or_else(|_| AccountName::lowest());
        self.rows.range(start..).map(|(_, row)| row).skip_while(move |row| row.name.as_str() <= text)
    }

    /// The account of a user of a directory or a sign-on provider.
    pub fn of_person(&self, directory: &IntegrationName, id: &str) -> Option<&Account> {
        let hash = person_hash(directory, id);
        let names = self.by_person.range((hash, AccountName::lowest())..).take_while(|(other, _)| *other == hash);
        names.filter_map(|(_, name)| self.rows.get(name)).find(|row| {
            row.password.directory_person().is_some_and(|person| person.directory == *directory && person.id == id)
        })
    }

    pub(super) fn in_group<'a>(&'a self, group: &'a GroupName) -> impl Iterator<Item = &'a AccountName> {
        let names = self.by_group.range((group.clone(), AccountName::lowest())..);
        names.take_while(move |(other, _)| other == group).map(|(_, name)| name)
    }

    pub(super) fn with_receiver_hash(&self, hash: u64) -> impl Iterator<Item = &Account> {
        let names = self.by_receiver_hash.range((hash, AccountName::lowest())..);
        names.take_while(move |(other, _)| *other == hash).filter_map(|(_, name)| self.rows.get(name))
    }

    /// The rows whose names differ from this one by no more than case.
    pub(super) fn similar<'a>(&'a self, name: &AccountName) -> impl Iterator<Item = &'a Account> + use<'a> {
        let wanted = folded(name);
        let names = self.by_folded_name.range((wanted.clone(), AccountName::lowest())..);
        names.take_while(move |(other, _)| *other == wanted).filter_map(|(_, name)| self.rows.get(name))
    }

    pub(super) fn belonging_to<'a>(&'a self, account: &'a AccountName) -> impl Iterator<Item = &'a Account> {
        let names = self.by_owner.range((account.clone(), AccountName::lowest())..);
        names.take_while(move |(owner, _)| owner == account).filter_map(|(_, name)| self.rows.get(name))
    }

    pub(crate) fn settings_digest(&self) -> u64 {
        self.settings_digest
    }

    /// Computes from scratch the value that [`Accounts::settings_digest`] must have.
    pub(crate) fn recomputed_settings_digest(&self) -> u64 {
        self.rows.values().map(Account::settings_digest).fold(0, u64::wrapping_add)
    }
}

impl Deref for Accounts {
    type Target = Table<AccountName, Account>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}

impl Partners {
    /// Looks up an account by a user-supplied name. Case is ignored unless several accounts match.
    pub fn account_named(&self, name: &AccountName) -> Option<&Account> {
        self.accounts.get(name).or_else(|| {
            let mut similar = self.accounts.similar(name);
            similar.next().filter(|_| similar.next().is_none())
        })
    }
}

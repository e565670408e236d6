//! The logins of a partner. The account's own row is its first login, and each further one is a row of the same type in a second table.
//! [`Login`] reads both alike. See `docs/design/logins.md`.

use serde::{Deserialize, Serialize};

use super::Partners;
use super::account::Account;
use super::account_settings::{AccountSettings, StoredSetting};
use super::command::PutAccount;
use super::folder_rights::{FolderRule, Right};
use crate::names::{AccountName, LoginName};
use crate::protocol::Protocol;
use crate::reviews::{self, LoginUse};
use crate::state::State;

/// Marks a row as a further login of an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoginOf {
    pub account: AccountName,
    pub kind: LoginKind,
}

/// Informs invitations and reviews. The kind grants and withholds nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LoginKind {
    Person,
    Program,
}

impl LoginKind {
    pub const ALL: [Self; 2] = [Self::Person, Self::Program];

    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Person => "person",
            Self::Program => "program",
        }
    }
}

/// A name under which somebody logs in to an account.
#[derive(Clone, Copy)]
pub struct Login<'a> {
    /// Has the login's name and password. For the first login, this is `account`.
    pub row: &'a Account,
    pub account: &'a Account,
    state: &'a State,
}

impl<'a> Login<'a> {
    pub fn name(self) -> &'a AccountName {
        &self.row.name
    }

    /// Whether the login has the account's name.
    pub fn is_first(self) -> bool {
        self.row.login.is_none()
    }

    /// `None` for the first login.
    pub fn kind(self) -> Option<LoginKind> {
        self.row.login.as_ref().map(|of| of.kind)
    }

    /// The login's contact, if that is one mail address, alone or as `Ann Lee <ann@example.org>`.
    pub fn mail(self) -> Option<&'a str> {
        let contact = AccountSettings::own(&self.row.settings).contact()?.trim();
        let bracketed = contact.strip_suffix('>').and_then(|rest| rest.split_once('<'));
        let address = bracketed.map_or(contact, |(_, address)| address);
        let (local, domain) = address.split_once('@')?;
        let is_plain = |part: &str| {
            !part.is_empty() && part.chars().all(|one| one.is_ascii_graphic() && !"@<>,;:\"()[]\\".contains(one))
        };
        (is_plain(local) && is_plain(domain)).then_some(address)
    }

    /// Whether the account is closed until its provider vouches for its person again.
    pub(crate) fn needs_sign_on(self, now_ms: u64) -> bool {
        self.account.password.directory_person().is_some()
            && reviews::needs_sign_on(self.state, &LoginName::Partner(self.account.name.clone()), now_ms)
    }

    /// Whether the login is enabled, but refused because former staff have set its password or a key.
    pub fn is_closed_after_leaver(self) -> bool {
        self.is_enabled() && crate::grants::is_closed_after_leaver(self.state, &self.row.name)
    }

    /// Whether neither the login nor its account is switched off.
    pub fn is_enabled(self) -> bool {
        self.account.enabled && self.row.enabled && !AccountSettings::own(&self.row.settings).is_logins_only()
    }

    /// The limits that the login has in addition to the account's. The first login has none.
    pub fn own_settings(self) -> AccountSettings<'a> {
        if self.is_first() { AccountSettings::default() } else { AccountSettings::own(&self.row.settings) }
    }

    /// The account's settings with those of its groups, and the login's own. Both have to allow whatever the login does.
    pub fn limits(self) -> [AccountSettings<'a>; 2] {
        [AccountSettings::of(&self.account.settings, self.state), self.own_settings()]
    }

    pub fn is_keys_only(self) -> bool {
        self.limits().into_iter().any(AccountSettings::is_keys_only)
    }

    pub fn requires_key_and_password(self) -> bool {
        self.limits().into_iter().any(AccountSettings::requires_key_and_password)
    }

    /// The earlier of the login's end and the account's.
    pub fn expires_ms(self) -> Option<u64> {
        self.limits().into_iter().filter_map(AccountSettings::expires_ms).min()
    }

    /// The protocols that the settings allow. An AS2 partner proves itself with a certificate, and acts as the account.
    pub fn protocols(self) -> Vec<Protocol> {
        let allows = |protocol: &Protocol| {
            let [of_account, own] = self.limits().map(AccountSettings::protocols);
            let is_usual = of_account.is_empty() && *protocol != Protocol::Ftp;
            let has_credential = match protocol {
                _ if self.requires_key_and_password() => *protocol == Protocol::Sftp && !self.is_keys_only(),
                Protocol::As2 => self.is_first(),
                Protocol::Sftp => true,
                _ => !self.is_keys_only(),
            };
            (is_usual || of_account.contains(protocol)) && (own.is_empty() || own.contains(protocol)) && has_credential
        };
        [Protocol::Https, Protocol::Sftp, Protocol::Ftps, Protocol::Ftp, Protocol::As2]
            .into_iter()
            .filter(allows)
            .collect()
    }

    /// Whether the login has the right on the entry.
    pub fn allows(self, right: Right, path: &str) -> bool {
        self.state.allows(&self.account.name, right, path) && self.own_settings().allows(right, path)
    }

    /// Whether the login has the right on the entry and on everything that could be below it.
    pub fn allows_within(self, right: Right, path: &str) -> bool {
        self.state.allows_within(&self.account.name, right, path) && self.own_settings().allows_within(right, path)
    }

    /// The account's and the login's rules for the entry and for folders below it. Only [`Login::allows`] tells their joint effect.
    pub fn rules_within(self, path: &str) -> impl Iterator<Item = FolderRule<'a>> {
        self.limits().into_iter().flat_map(move |settings| settings.rules_within(path))
    }

    /// Whether the login may learn the name and the SHA-256 of a file. A listing shows them, and so does a download.
    pub fn sees_file(self, path: &str) -> bool {
        let folder = path.rsplit_once('/').map_or("", |(folder, _)| folder);
        self.allows(Right::List, folder) || self.allows(Right::Read, path)
    }

    /// `None` if the login was not used since the cluster began to record that.
    pub fn last_use(self) -> Option<&'a LoginUse> {
        self.state.reviews.last_partner_use(self.name())
    }

    /// The change that switches off this login, and no other.
    pub fn disabling(self, now_ms: u64) -> PutAccount {
        if self.is_first() {
            PutAccount { settings: vec![StoredSetting::LoginsOnly(true)], ..self.row.change(now_ms) }
        } else {
            PutAccount { enabled: Some(false), ..self.row.change(now_ms) }
        }
    }
}

impl Partners {
    /// The logins that accounts have besides their first.
    pub fn further_logins(&self) -> &super::Accounts {
        &self.logins
    }

    /// The row of an account or of a further login.
    pub fn login_row(&self, name: &AccountName) -> Option<&Account> {
        self.accounts.get(name).or_else(|| self.logins.get(name))
    }

    /// The account that a login belongs to. Any other name stands for itself.
    pub fn account_of<'a>(&'a self, login: &'a AccountName) -> &'a AccountName {
        self.logins.get(login).map_or(login, Account::owner)
    }
}

impl State {
    pub fn login(&self, name: &AccountName) -> Option<Login<'_>> {
        self.login_with(self.partners.login_row(name)?)
    }

    /// Looks up a login by a user-supplied name, as [`Partners::account_named`] does.
    pub fn login_named(&self, name: &AccountName) -> Option<Login<'_>> {
        self.login_with(self.partners.account_named(name).or_else(|| self.partners.logins.similar(name).next())?)
    }

    /// The account's first login, and then the others by name.
    pub fn logins_of<'a>(&'a self, account: &AccountName) -> impl Iterator<Item = Login<'a>> + use<'a> {
        let first = self.partners.accounts.get(account);
        let further = first.into_iter().flat_map(move |row| self.partners.logins.belonging_to(&row.name));
        first.into_iter().chain(further).filter_map(move |row| self.login_with(row))
    }

    /// Walks all accounts.
    pub fn all_logins(&self) -> impl Iterator<Item = Login<'_>> {
        self.partners.accounts.values().flat_map(move |row| self.logins_of(&row.name))
    }

    fn login_with<'a>(&'a self, row: &'a Account) -> Option<Login<'a>> {
        let account = if row.login.is_some() { self.partners.accounts.get(row.owner())? } else { row };
        Some(Login { row, account, state: self })
    }
}

/// The address of a login that is about to change, for `grants::cancel_links_to_former`.
pub(crate) fn address_of(state: &State, login: &AccountName) -> Option<String> {
    state.login(login)?.mail().map(str::to_owned)
}

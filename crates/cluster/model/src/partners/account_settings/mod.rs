//! A partner's settings other than password and quotas, and how an account inherits them from its groups.
//!
//! | file | subject |
//! |---|---|
//! | `table` | the declaration of each setting |
//! | `review` | the settings that the access review shows |
//! | `value` | the types that a setting can have |
//! | `choices` | the values of settings with a fixed choice |

mod choices;
mod review;
mod table;
mod value;

use super::folder_rights::Right;
use super::group::PartnerGroup;
use crate::files::SharedFolder;
use crate::names::{AccountName, GroupName, IntegrationName};
use crate::protocol::Protocol;
use crate::state::State;
use crate::table::Table;

pub use choices::{Flow, LinkPolicy, UnroutedFiles};
pub use table::StoredSetting;

/// The maximum total size of all texts in one account's settings.
pub(crate) const SETTINGS_MAX_BYTES: usize = 16 << 10;

/// Applies the changes; each replaces the setting of the same kind. Empty values are not stored.
pub(crate) fn changed(settings: &[StoredSetting], changes: &[StoredSetting]) -> Vec<StoredSetting> {
    let is_kind =
        |one: &StoredSetting, other: &StoredSetting| std::mem::discriminant(one) == std::mem::discriminant(other);
    let kept = settings.iter().filter(|setting| !changes.iter().any(|change| is_kind(setting, change)));
    kept.chain(changes.iter().filter(|change| !change.is_empty())).cloned().collect()
}

/// A view for looking up an account's effective settings. The table of settings adds a method for each one.
#[derive(Clone, Copy, Default)]
pub struct AccountSettings<'a> {
    own: &'a [StoredSetting],
    /// `None` to use only the account's own settings.
    groups: Option<&'a Table<GroupName, PartnerGroup>>,
}

impl<'a> AccountSettings<'a> {
    pub(crate) fn of(own: &'a [StoredSetting], state: &'a State) -> Self {
        Self { own, groups: Some(state.partners.groups()) }
    }

    pub(crate) fn own(own: &'a [StoredSetting]) -> Self {
        Self { own, groups: None }
    }

    /// Ignores the settings inherited from groups.
    pub fn without_groups(self) -> Self {
        Self::own(self.own)
    }

    fn find_own<T>(self, pick: impl Fn(&'a StoredSetting) -> Option<T>) -> Option<T> {
        self.own.iter().find_map(pick)
    }

    fn find_inherited<T>(self, pick: impl Fn(&'a StoredSetting) -> Option<T>) -> Option<T> {
        let of_groups = || self.rows().find_map(|group| group.settings.iter().find_map(&pick));
        self.find_own(&pick).or_else(of_groups)
    }

    /// The account's groups, in order of precedence.
    pub(super) fn rows(self) -> impl Iterator<Item = &'a PartnerGroup> {
        self.groups.into_iter().flat_map(move |table| self.groups().iter().filter_map(|name| table.get(name)))
    }

    /// Folders that the account's groups share with it.
    pub fn shared_folders(self) -> impl Iterator<Item = &'a SharedFolder> {
        self.rows().flat_map(|group| Self::own(&group.settings).own_shared_folders())
    }
}

impl State {
    pub fn settings_of(&self, account: &AccountName) -> AccountSettings<'_> {
        let own = self.partners.accounts.get(account).map_or(&[][..], |row| &row.settings);
        AccountSettings::of(own, self)
    }

    /// The display name, followed by `account` in parentheses. A delegate can choose any display name, so it never appears alone.
    pub fn partner_name(&self, account: &str) -> String {
        let name = AccountName::parse(account).ok();
        match name.and_then(|name| self.settings_of(&name).display_name()).filter(|shown| *shown != account) {
            // Further parentheses could name another account.
            Some(shown) => format!("{} ({account})", shown.replace('(', "[").replace(')', "]")),
            None => account.to_owned(),
        }
    }

    /// The settings that a group passes on to its accounts.
    pub fn settings_of_group<'a>(&'a self, group: &'a PartnerGroup) -> AccountSettings<'a> {
        AccountSettings::own(&group.settings)
    }

    /// The limit on the total size of the account's files, from its own quota or a group's.
    pub fn quota_bytes(&self, account: &AccountName) -> Option<u64> {
        let own = self.partners.accounts.get(account)?.quota_bytes;
        own.or_else(|| self.settings_of(account).rows().find_map(|group| group.quota_bytes))
    }

    /// The limit on the number of the account's files.
    pub fn quota_files(&self, account: &AccountName) -> Option<u64> {
        let own = self.partners.accounts.get(account)?.quota_files;
        own.or_else(|| self.settings_of(account).rows().find_map(|group| group.quota_files))
    }
}

/// The scanner that must check the account's uploads: its own, or that of an account whose shared folder it can write to. The upload's
/// path does not matter, since the file can be moved into that folder afterwards.
pub fn scanner_of<'a>(state: &'a State, account: &AccountName) -> Option<&'a IntegrationName> {
    let settings = state.settings_of(account);
    let mut writable = settings.shared_folders().filter(|folder| folder.rights.contains(&Right::Write));
    let of_owner = || writable.find_map(|folder| state.settings_of(&folder.owner).hold_until_scanned());
    settings.hold_until_scanned().or_else(of_owner)
}

/// Whether a login needs a one-time code in addition to its password. One protocol without the code would make it useless on the others.
pub fn asks_for_code(state: &State, login: &AccountName, protocol: Protocol) -> bool {
    let is_required = |protocol| is_code_required(state, login, protocol);
    let has_factor = state.partners.second_factor(login).is_some();
    protocol != Protocol::As2 && (has_factor || is_required(Protocol::Https) || is_required(Protocol::Sftp))
}

/// Whether a login needs a one-time code in addition to an SSH key or certificate.
pub fn asks_for_code_after_key(state: &State, login: &AccountName) -> bool {
    is_code_required(state, login, Protocol::Sftp)
}

/// Whether the operator demands a code, so that the partner cannot switch it off. Over HTTPS, a login without a second factor has to
/// enrol one. SFTP cannot display the enrolment, so it refuses such a login.
pub fn is_code_required(state: &State, login: &AccountName, protocol: Protocol) -> bool {
    let limits = state.login(login).map(super::Login::limits).unwrap_or_default();
    let lists = limits.map(AccountSettings::code_protocols);
    let is_listed = |protocol: Protocol| lists.iter().any(|list| list.contains(&protocol));
    match protocol {
        Protocol::Sftp => {
            let is_given = state.partners.second_factor(login).is_some_and(|factor| !factor.is_own);
            is_listed(Protocol::Sftp) || (is_given && lists.iter().all(|list| list.is_empty()))
        }
        Protocol::As2 => false,
        _ => is_listed(Protocol::Https),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_replaces_the_setting_of_the_same_kind() {
        let contact = |text: &str| StoredSetting::Contact(text.to_owned());
        let before = [contact("Ann"), StoredSetting::ExpiresMs(Some(1))];
        assert_eq!(changed(&before, &[contact("Bob")]), [StoredSetting::ExpiresMs(Some(1)), contact("Bob")]);
        assert_eq!(changed(&before, &[contact("")]), [StoredSetting::ExpiresMs(Some(1))]);
        assert_eq!(changed(&[], &[StoredSetting::Networks(vec![])]), []);
    }
}

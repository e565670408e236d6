//! A partner's options other than password and quotas, and how an account inherits them from its groups.
//!
//! | file | subject |
//! |---|---|
//! | `table` | the declaration of each option |
//! | `value` | the types that an option can have |

mod table;
mod value;

use crate::folder_rights::Right;
use crate::names::{AccountName, GroupName, IntegrationName};
use crate::partner_group::PartnerGroup;
use crate::shared_folder::SharedFolder;
use crate::state::State;
use crate::table::Table;
use crate::transfer::Protocol;

pub use table::AccountOption;

/// The maximum total size of all texts in one account's options.
pub(crate) const OPTIONS_MAX_BYTES: usize = 16 << 10;

/// Applies the changes; each replaces the option of the same kind. Empty values are not stored.
pub(crate) fn changed(options: &[AccountOption], changes: &[AccountOption]) -> Vec<AccountOption> {
    let is_kind =
        |one: &AccountOption, other: &AccountOption| std::mem::discriminant(one) == std::mem::discriminant(other);
    let kept = options.iter().filter(|option| !changes.iter().any(|change| is_kind(option, change)));
    kept.chain(changes.iter().filter(|change| !change.is_empty())).cloned().collect()
}

/// A view for looking up an account's effective options. The table of options adds a method for each one.
#[derive(Clone, Copy, Default)]
pub struct AccountOptions<'a> {
    own: &'a [AccountOption],
    /// `None` to use only the account's own options.
    groups: Option<&'a Table<GroupName, PartnerGroup>>,
}

impl<'a> AccountOptions<'a> {
    pub(crate) fn of(own: &'a [AccountOption], state: &'a State) -> Self {
        Self { own, groups: Some(&state.partner_groups) }
    }

    pub(crate) fn own(own: &'a [AccountOption]) -> Self {
        Self { own, groups: None }
    }

    /// Ignores the options inherited from groups.
    pub fn without_groups(self) -> Self {
        Self::own(self.own)
    }

    fn find_own<T>(self, pick: impl Fn(&'a AccountOption) -> Option<T>) -> Option<T> {
        self.own.iter().find_map(pick)
    }

    fn find_inherited<T>(self, pick: impl Fn(&'a AccountOption) -> Option<T>) -> Option<T> {
        let of_groups = || self.rows().find_map(|group| group.options.iter().find_map(&pick));
        self.find_own(&pick).or_else(of_groups)
    }

    /// The account's groups, in order of precedence.
    fn rows(self) -> impl Iterator<Item = &'a PartnerGroup> {
        self.groups.into_iter().flat_map(move |table| self.groups().iter().filter_map(|name| table.get(name)))
    }

    /// Folders that the account's groups share with it.
    pub fn shared_folders(self) -> impl Iterator<Item = &'a SharedFolder> {
        self.rows().flat_map(|group| Self::own(&group.options).own_shared_folders())
    }

    /// Describes the options for the audit log. The result may be empty, and is meant to be appended to other text.
    pub(crate) fn in_words(self) -> String {
        self.own.iter().flat_map(|option| [", ".to_owned(), option.in_words()]).collect()
    }
}

impl State {
    pub fn options_of(&self, account: &AccountName) -> AccountOptions<'_> {
        let own = self.accounts.get(account).map_or(&[][..], |row| &row.options);
        AccountOptions::of(own, self)
    }

    /// The scanner that must check the account's uploads: its own, or that of an account whose shared folder it can write to. The upload's
    /// path does not matter, since the file can be moved into that folder afterwards.
    pub fn scanner_of(&self, account: &AccountName) -> Option<&IntegrationName> {
        let options = self.options_of(account);
        let mut writable = options.shared_folders().filter(|folder| folder.rights.contains(&Right::Write));
        let of_owner = || writable.find_map(|folder| self.options_of(&folder.owner).hold_until_scanned());
        options.hold_until_scanned().or_else(of_owner)
    }

    /// Whether a login needs a one-time code in addition to the key or password. Over HTTPS, an account without a second factor has to
    /// enrol one. SFTP cannot display the enrolment, so it admits such an account.
    pub fn asks_for_code(&self, account: &AccountName, protocol: Protocol) -> bool {
        let protocols = self.options_of(account).code_protocols();
        match protocol {
            Protocol::Sftp => {
                self.partner_factor(account).is_some() && (protocols.is_empty() || protocols.contains(&Protocol::Sftp))
            }
            _ => protocols.contains(&Protocol::Https),
        }
    }

    /// The options that a group passes on to its accounts.
    pub fn options_of_group<'a>(&'a self, group: &'a PartnerGroup) -> AccountOptions<'a> {
        AccountOptions::own(&group.options)
    }

    /// The limit on the total size of the account's files, from its own quota or a group's.
    pub fn quota_bytes(&self, account: &AccountName) -> Option<u64> {
        let own = self.accounts.get(account)?.quota_bytes;
        own.or_else(|| self.options_of(account).rows().find_map(|group| group.quota_bytes))
    }

    /// The limit on the number of the account's files.
    pub fn quota_files(&self, account: &AccountName) -> Option<u64> {
        let own = self.accounts.get(account)?.quota_files;
        own.or_else(|| self.options_of(account).rows().find_map(|group| group.quota_files))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_replaces_the_option_of_the_same_kind() {
        let contact = |text: &str| AccountOption::Contact(text.to_owned());
        let before = [contact("Ann"), AccountOption::ExpiresMs(Some(1))];
        assert_eq!(changed(&before, &[contact("Bob")]), [AccountOption::ExpiresMs(Some(1)), contact("Bob")]);
        assert_eq!(changed(&before, &[contact("")]), [AccountOption::ExpiresMs(Some(1))]);
        assert_eq!(changed(&[], &[AccountOption::Networks(vec![])]), []);
    }
}

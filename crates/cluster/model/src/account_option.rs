//! A partner's settings other than password and quotas: contact, expiry, networks, protocols, folder rights and groups.

use std::borrow::Cow;

use icu_normalizer::ComposingNormalizerBorrowed;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::formats::Feature;
use crate::names::AccountName;
use crate::shared_folder::SharedFolder;
use crate::state::State;
use crate::table::Table;
use crate::transfer::Protocol;

/// The maximum total size of all texts in one account's options.
pub(crate) const OPTIONS_MAX_BYTES: usize = 16 << 10;

/// A single option. An account has at most one of each kind, and empty ones are not stored. Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum AccountOption {
    /// The contact person for the partner.
    Contact(String),
    Notes(String),
    /// Logins are refused from this time on.
    ExpiresMs(Option<u64>),
    /// Addresses and networks from which the partner may log in; empty allows all.
    Networks(Vec<String>),
    /// The allowed protocols; empty allows all.
    Protocols(Vec<Protocol>),
    /// Rights on folders, inherited by subfolders that have none of their own; empty grants all rights everywhere.
    Rights(Vec<FolderRights>),
    /// Groups whose settings apply where the account has none of its own. The first group with a value wins.
    Groups(Vec<AccountName>),
    /// Folders that accounts in a group see among their own files. Only groups have this option.
    SharedFolders(Vec<SharedFolder>),
    /// The maximum number of concurrent SFTP connections and HTTPS transfers combined, per node.
    SessionsMax(Option<u32>),
    /// The maximum bytes per second in each direction, per node.
    BytesPerSecond(Option<u64>),
    /// Protocols that require a one-time code. If empty, see [`State::asks_for_code`].
    CodeProtocols(Vec<Protocol>),
    /// Uploads are held until this scanner has checked them.
    HoldUntilScanned(Option<AccountName>),
    /// The partner logs in with an SSH key only; no protocol accepts a password.
    KeysOnly(bool),
}

/// Options and quotas that several accounts share.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PartnerGroup {
    pub(crate) options: Vec<AccountOption>,
    pub quota_bytes: Option<u64>,
    pub quota_files: Option<u64>,
    /// Incremented by every change.
    pub version: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FolderRights {
    /// The path without leading or trailing slashes; empty for the top folder.
    pub folder: String,
    pub rights: Vec<Right>,
}

/// An action that a partner may take in a folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Right {
    /// List names.
    List,
    /// Download.
    Read,
    /// Upload and overwrite files, and create folders.
    Write,
    Delete,
    /// Rename, and move to other folders.
    Rename,
}

impl Right {
    pub const ALL: [Self; 5] = [Self::List, Self::Read, Self::Write, Self::Delete, Self::Rename];

    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::List => "list",
            Self::Read => "read",
            Self::Write => "write",
            Self::Delete => "delete",
            Self::Rename => "rename",
        }
    }
}

impl AccountOption {
    fn says_something(&self) -> bool {
        match self {
            Self::Contact(text) | Self::Notes(text) => !text.is_empty(),
            Self::ExpiresMs(at) => at.is_some(),
            Self::Networks(networks) => !networks.is_empty(),
            Self::Protocols(protocols) => !protocols.is_empty(),
            Self::Rights(folders) => !folders.is_empty(),
            Self::Groups(groups) => !groups.is_empty(),
            Self::SharedFolders(folders) => !folders.is_empty(),
            Self::SessionsMax(most) => most.is_some(),
            Self::HoldUntilScanned(scanner) => scanner.is_some(),
            Self::BytesPerSecond(most) => most.is_some(),
            Self::CodeProtocols(protocols) => !protocols.is_empty(),
            Self::KeysOnly(is_keys_only) => *is_keys_only,
        }
    }

    fn text_bytes(&self) -> usize {
        match self {
            Self::Contact(text) | Self::Notes(text) => text.len(),
            Self::ExpiresMs(_)
            | Self::SessionsMax(_)
            | Self::BytesPerSecond(_)
            | Self::HoldUntilScanned(_)
            | Self::KeysOnly(_) => 0,
            Self::Networks(networks) => networks.iter().map(String::len).sum(),
            Self::Protocols(protocols) | Self::CodeProtocols(protocols) => protocols.len(),
            Self::Rights(folders) => folders.iter().map(|row| row.folder.len() + row.rights.len()).sum(),
            Self::Groups(groups) => groups.iter().map(|group| group.as_str().len()).sum(),
            Self::SharedFolders(folders) => {
                let names = |row: &SharedFolder| {
                    row.name.as_str().len() + row.folder.as_str().len() + row.owner.as_str().len() + row.rights.len()
                };
                folders.iter().map(names).sum()
            }
        }
    }

    /// The cluster feature that this option requires.
    pub(crate) fn feature(&self) -> Feature {
        match self {
            Self::SharedFolders(_) | Self::SessionsMax(_) | Self::BytesPerSecond(_) | Self::CodeProtocols(_) => {
                Feature::SharedFolders
            }
            Self::Protocols(protocols) if protocols.iter().any(|one| matches!(one, Protocol::Ftps | Protocol::Ftp)) => {
                Feature::Ftps
            }
            Self::HoldUntilScanned(_) => Feature::Automation,
            Self::KeysOnly(_) => Feature::KeysOnly,
            _ => Feature::AccountOptions,
        }
    }
}

/// Applies the changes; each replaces the option of the same kind.
pub(crate) fn changed(options: &[AccountOption], changes: &[AccountOption]) -> Vec<AccountOption> {
    let is_kind =
        |one: &AccountOption, other: &AccountOption| std::mem::discriminant(one) == std::mem::discriminant(other);
    let kept = options.iter().filter(|option| !changes.iter().any(|change| is_kind(option, change)));
    kept.chain(changes.iter().filter(|change| change.says_something())).cloned().collect()
}

pub(crate) fn text_bytes(options: &[AccountOption]) -> usize {
    options.iter().map(AccountOption::text_bytes).sum()
}

/// A view for looking up an account's effective options.
#[derive(Clone, Copy, Default)]
pub struct AccountOptions<'a> {
    own: &'a [AccountOption],
    /// `None` to use only the account's own options.
    groups: Option<&'a Table<AccountName, PartnerGroup>>,
}

impl<'a> AccountOptions<'a> {
    /// A view of options that are not stored yet.
    pub(crate) fn of(own: &'a [AccountOption], state: &'a State) -> Self {
        Self { own, groups: Some(&state.partner_groups) }
    }

    /// Ignores the options inherited from groups.
    pub fn without_groups(self) -> Self {
        Self { groups: None, ..self }
    }

    fn find_own<T>(self, pick: impl Fn(&'a AccountOption) -> Option<T>) -> Option<T> {
        self.own.iter().find_map(pick)
    }

    fn find<T>(self, pick: impl Fn(&'a AccountOption) -> Option<T>) -> Option<T> {
        let of_groups = || self.rows().find_map(|group| group.options.iter().find_map(&pick));
        self.find_own(&pick).or_else(of_groups)
    }

    /// The groups' settings, in order of precedence.
    fn rows(self) -> impl Iterator<Item = &'a PartnerGroup> {
        self.groups.into_iter().flat_map(move |table| self.groups().iter().filter_map(|name| table.get(name)))
    }

    /// The groups that the account is in.
    pub fn groups(self) -> &'a [AccountName] {
        let own = self.find_own(|option| if let AccountOption::Groups(all) = option { Some(&**all) } else { None });
        own.unwrap_or_default()
    }

    pub fn contact(self) -> Option<&'a str> {
        self.find_own(|option| if let AccountOption::Contact(text) = option { Some(text.as_str()) } else { None })
    }

    pub fn notes(self) -> Option<&'a str> {
        self.find_own(|option| if let AccountOption::Notes(text) = option { Some(text.as_str()) } else { None })
    }

    pub fn expires_ms(self) -> Option<u64> {
        self.find(|option| if let AccountOption::ExpiresMs(at) = option { *at } else { None })
    }

    /// The allowed networks; empty allows all.
    pub fn networks(self) -> &'a [String] {
        let own = self.find(|option| if let AccountOption::Networks(all) = option { Some(&**all) } else { None });
        own.unwrap_or_default()
    }

    /// The allowed protocols; empty allows all.
    pub fn protocols(self) -> &'a [Protocol] {
        let own = self.find(|option| if let AccountOption::Protocols(all) = option { Some(&**all) } else { None });
        own.unwrap_or_default()
    }

    /// The folder rights; empty grants all rights everywhere.
    pub fn rights(self) -> &'a [FolderRights] {
        let own = self.find(|option| if let AccountOption::Rights(all) = option { Some(&**all) } else { None });
        own.unwrap_or_default()
    }

    /// Folders that a group shares with its accounts.
    pub fn own_shared_folders(self) -> &'a [SharedFolder] {
        let own =
            self.find_own(|option| if let AccountOption::SharedFolders(all) = option { Some(&**all) } else { None });
        own.unwrap_or_default()
    }

    /// Folders that the account's groups share with it.
    pub fn shared_folders(self) -> impl Iterator<Item = &'a SharedFolder> {
        self.rows().flat_map(|group| AccountOptions { own: &group.options, groups: None }.own_shared_folders())
    }

    pub fn sessions_max(self) -> Option<u32> {
        self.find(|option| if let AccountOption::SessionsMax(most) = option { *most } else { None })
    }

    pub fn bytes_per_second(self) -> Option<u64> {
        self.find(|option| if let AccountOption::BytesPerSecond(most) = option { *most } else { None })
    }

    pub fn hold_until_scanned(self) -> Option<&'a AccountName> {
        self.find(|option| if let AccountOption::HoldUntilScanned(scanner) = option { scanner.as_ref() } else { None })
    }

    pub fn code_protocols(self) -> &'a [Protocol] {
        let own = self.find(|option| if let AccountOption::CodeProtocols(all) = option { Some(&**all) } else { None });
        own.unwrap_or_default()
    }

    /// Whether the account or one of its groups forbids logins with a password.
    pub fn is_keys_only(self) -> bool {
        self.find(|option| matches!(option, AccountOption::KeysOnly(true)).then_some(())).is_some()
    }

    /// Describes the options for the audit log. The result may be empty, and is meant to be appended to other text.
    pub(crate) fn in_words(self) -> String {
        use std::fmt::Write;
        let mut words = String::new();
        for option in self.own {
            let written = match option {
                AccountOption::Contact(text) => write!(words, ", contact {text:?}"),
                AccountOption::Notes(text) => write!(words, ", notes {text:?}"),
                AccountOption::ExpiresMs(at) => {
                    let at = at.and_then(|at| Timestamp::from_millisecond(i64::try_from(at).ok()?).ok());
                    write!(words, ", expires {}", at.unwrap_or_default())
                }
                AccountOption::Networks(networks) => write!(words, ", from {}", networks.join(" ")),
                AccountOption::Protocols(protocols) => {
                    let names: Vec<_> = protocols.iter().map(|protocol| protocol.name()).collect();
                    write!(words, ", by {}", names.join(" "))
                }
                AccountOption::Groups(groups) => {
                    let names: Vec<_> = groups.iter().map(AccountName::as_str).collect();
                    write!(words, ", in {}", names.join(" "))
                }
                AccountOption::Rights(folders) => {
                    folders.iter().try_for_each(|row| write!(words, ", /{}: {}", row.folder, in_words(&row.rights)))
                }
                AccountOption::SharedFolders(folders) => folders.iter().try_for_each(|row| {
                    let SharedFolder { name, owner, folder, rights } = row;
                    write!(words, ", /{name} is /{folder} of {owner}: {}", in_words(rights))
                }),
                AccountOption::HoldUntilScanned(scanner) => {
                    write!(words, ", held until scanned by {}", scanner.as_ref().map_or("", AccountName::as_str))
                }
                AccountOption::KeysOnly(_) => write!(words, ", keys only"),
                AccountOption::SessionsMax(most) => write!(words, ", {} sessions", most.unwrap_or_default()),
                AccountOption::BytesPerSecond(most) => write!(words, ", {} bytes/s", most.unwrap_or_default()),
                AccountOption::CodeProtocols(protocols) => {
                    let names: Vec<_> = protocols.iter().map(|protocol| protocol.name()).collect();
                    write!(words, ", code for {}", names.join(" "))
                }
            };
            // Writing to a `String` cannot fail.
            let _ = written;
        }
        words
    }

    /// Whether the partner has the right on the entry. The nearest folder with rights decides; if there is none, everything is allowed.
    pub fn allows(self, right: Right, path: &str) -> bool {
        if self.rights().is_empty() {
            return true;
        }
        let path = composed(path);
        let holders = || self.rights().iter().filter(|row| is_within(&path, &composed(&row.folder)));
        let depth = |row: &FolderRights| row.folder.split_terminator('/').count();
        let nearest = holders().map(depth).max();
        // Two rules may name the same folder in different Unicode normalization forms.
        holders().filter(|row| Some(depth(row)) == nearest).all(|row| row.rights.contains(&right))
    }

    /// Whether the partner has the right on the entry and on everything that could be below it.
    pub fn allows_within(self, right: Right, path: &str) -> bool {
        self.allows(right, path) && self.rules_within(path).all(|row| row.rights.contains(&right))
    }

    /// The rules for the entry itself and for folders below it.
    pub fn rules_within(self, path: &str) -> impl Iterator<Item = &'a FolderRights> {
        let path = composed(path);
        self.rights().iter().filter(move |row| is_within(&composed(&row.folder), &path))
    }
}

fn in_words(rights: &[Right]) -> String {
    let names: Vec<_> = rights.iter().map(|right| right.name()).collect();
    if names.is_empty() { "nothing".to_owned() } else { names.join(" ") }
}

/// Rules apply to all canonically equivalent Unicode spellings. `apply` never reads rules, so a new Unicode version cannot make nodes
/// diverge.
fn composed(path: &str) -> Cow<'_, str> {
    if path.is_ascii() { Cow::Borrowed(path) } else { ComposingNormalizerBorrowed::new_nfc().normalize(path) }
}

fn is_within(path: &str, folder: &str) -> bool {
    folder.is_empty() || path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl State {
    pub fn options_of(&self, account: &AccountName) -> AccountOptions<'_> {
        let own = self.account_options.get(account).map_or(&[][..], Vec::as_slice);
        AccountOptions { own, groups: Some(&self.partner_groups) }
    }

    /// The scanner that must check the account's uploads: its own, or that of an account whose shared folder it can write to. The upload's
    /// path does not matter, since the file can be moved into that folder afterwards.
    pub fn scanner_of(&self, account: &AccountName) -> Option<&AccountName> {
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
        AccountOptions { own: &group.options, groups: None }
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

    /// The accounts that are in the group.
    pub fn accounts_in<'a>(&'a self, group: &'a AccountName) -> impl Iterator<Item = &'a AccountName> {
        let is_in = |options: &[AccountOption]| {
            options.iter().any(|option| matches!(option, AccountOption::Groups(groups) if groups.contains(group)))
        };
        self.account_options.iter().filter(move |(_, options)| is_in(options)).map(|(account, _)| account)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_folder_with_rights_determines_access() {
        let folder =
            |folder: &str, rights: &[Right]| FolderRights { folder: folder.to_owned(), rights: rights.to_vec() };
        let rights = AccountOption::Rights(vec![
            folder("", &[Right::List]),
            folder("in", &Right::ALL),
            folder("in/sealed", &[]),
            folder("out", &[Right::List, Right::Read]),
            folder("out/Vertra\u{308}ge", &[]),
        ]);
        let options = [rights];
        let options = AccountOptions { own: &options, groups: None };
        for (right, path, is_allowed, is_allowed_within) in [
            (Right::List, "", true, false),
            (Right::Write, "a.txt", false, false),
            (Right::Write, "in/a.txt", true, true),
            (Right::Write, "in", true, false),
            (Right::Write, "inbox/a.txt", false, false),
            (Right::List, "in/sealed", false, false),
            (Right::Read, "out/2026/a.txt", true, true),
            (Right::Read, "out/Vertr\u{e4}ge/a.txt", false, false),
            (Right::Read, "out/Vertra\u{308}ge/a.txt", false, false),
            (Right::Read, "out", true, false),
            (Right::Delete, "out/2026/a.txt", false, false),
        ] {
            assert_eq!(options.allows(right, path), is_allowed, "{right:?} {path}");
            assert_eq!(options.allows_within(right, path), is_allowed_within, "{right:?} within {path}");
        }
        assert!(AccountOptions::default().allows_within(Right::Delete, "a"));
    }

    #[test]
    fn a_change_replaces_the_option_of_the_same_kind() {
        let contact = |text: &str| AccountOption::Contact(text.to_owned());
        let before = [contact("Ann"), AccountOption::ExpiresMs(Some(1))];
        assert_eq!(changed(&before, &[contact("Bob")]), [AccountOption::ExpiresMs(Some(1)), contact("Bob")]);
        assert_eq!(changed(&before, &[contact("")]), [AccountOption::ExpiresMs(Some(1))]);
        assert_eq!(changed(&[], &[AccountOption::Networks(vec![])]), []);
    }
}

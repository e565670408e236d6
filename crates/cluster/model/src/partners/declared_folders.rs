//! The folders that an account or a group declares, and the list of folders that a partner is shown.

use serde::{Deserialize, Serialize};

use super::account_settings::AccountSettings;
use super::folder_rights::{FolderRule, Right, is_within};
use crate::names::{AccountName, FilePath, GroupName};
use crate::state::State;
use crate::text::matches_pattern;

/// The use that the partner makes of a folder. Persisted: variants are only added, at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FolderDirection {
    Send,
    Collect,
    Both,
}

impl FolderDirection {
    pub const ALL: [Self; 3] = [Self::Send, Self::Collect, Self::Both];

    /// The user-facing name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Send => "send",
            Self::Collect => "collect",
            Self::Both => "both",
        }
    }

    /// The rights in the folder, unless a rule for the same path gives others.
    pub fn rights(self) -> &'static [Right] {
        match self {
            Self::Send => &[Right::List, Right::Write],
            Self::Collect => &[Right::List, Right::Read],
            Self::Both => &Right::ALL,
        }
    }
}

/// Settings are also stored by position, so no field may be omitted or added.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeclaredFolder {
    pub path: FilePath,
    pub direction: FolderDirection,
    /// The name that people see; may be empty.
    pub title: String,
    /// Patterns for the files that a partner may put into the folder and below it. If there are none, every name is accepted.
    pub names: Vec<String>,
}

impl DeclaredFolder {
    /// Whether the path is this folder or is below it.
    pub fn contains(&self, path: &str) -> bool {
        is_within(path, self.path.as_str())
    }

    pub fn accepts(&self, file_name: &str) -> bool {
        self.names.is_empty() || self.names.iter().any(|pattern| matches_pattern(pattern, file_name))
    }

    pub(super) fn rule(&self) -> FolderRule<'_> {
        FolderRule { folder: self.path.as_str(), rights: self.direction.rights() }
    }
}

impl<'a> AccountSettings<'a> {
    /// The account's own folders, then those of its groups. The first declaration of a path wins.
    pub fn folders(self) -> impl Iterator<Item = &'a DeclaredFolder> {
        let inherited = self.rows().flat_map(|group| Self::own(&group.settings).own_folders());
        let mut seen: Vec<&FilePath> = Vec::new();
        self.own_folders().iter().chain(inherited).filter(move |&folder| {
            let is_first = !seen.contains(&&folder.path);
            seen.push(&folder.path);
            is_first
        })
    }

    /// The nearest declared folder that contains the path.
    pub fn folder_at(self, path: &str) -> Option<&'a DeclaredFolder> {
        self.folders().filter(|folder| folder.contains(path)).max_by_key(|folder| folder.path.as_str().len())
    }
}

/// A folder as its partner is told about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartnerFolder {
    /// Without leading or trailing slashes; empty for the top folder.
    pub path: String,
    pub title: Option<String>,
    /// The accepted names; empty accepts all.
    pub names: Vec<String>,
    pub rights: Vec<Right>,
    /// The group that declares the folder.
    pub group: Option<GroupName>,
    pub is_declared: bool,
}

impl PartnerFolder {
    pub fn can_send(&self) -> bool {
        self.rights.contains(&Right::Write)
    }

    pub fn can_collect(&self) -> bool {
        self.rights.contains(&Right::Read)
    }
}

/// The declared folders of an account, then those with a rule, the shared ones, and the top folder if files can be sent or collected
/// there. `allows` gives the rights of a login; folders without any are left out.
pub fn folders_of(state: &State, account: &AccountName, allows: &dyn Fn(Right, &str) -> bool) -> Vec<PartnerFolder> {
    let settings = state.settings_of(account);
    let declares = |settings: AccountSettings<'_>, path: &str| {
        settings.own_folders().iter().any(|folder| folder.path.as_str() == path)
    };
    let group_of = |path: &str| {
        let row_declares = |name: &&GroupName| {
            state.partners.groups.get(*name).is_some_and(|row| declares(AccountSettings::own(&row.settings), path))
        };
        settings.groups().iter().find(row_declares).filter(|_| !declares(settings, path)).cloned()
    };
    let declared = settings.folders().map(|folder| folder.path.as_str());
    let of_logins = state.logins_of(account).flat_map(|login| login.own_settings().rights());
    let ruled =
        settings.rights().iter().chain(of_logins).map(|rule| rule.folder.as_str()).filter(|path| !path.is_empty());
    let shared = settings.shared_folders().map(|share| share.name.as_str());
    let mut found: Vec<PartnerFolder> = Vec::new();
    for path in declared.chain(ruled).chain(shared).chain([""]) {
        if found.iter().any(|folder| folder.path == path) || !state.folder_exists(account, path) {
            continue;
        }
        let own = settings.folder_at(path).filter(|folder| folder.path.as_str() == path);
        let limit = crate::files::name_limits(state, account, path).next();
        let folder = PartnerFolder {
            path: path.to_owned(),
            title: own.map(|folder| folder.title.clone()).filter(|title| !title.is_empty()),
            names: limit.map(|folder| folder.names.clone()).unwrap_or_default(),
            rights: Right::ALL.into_iter().filter(|right| allows(*right, path)).collect(),
            group: group_of(path),
            is_declared: own.is_some(),
        };
        if folder.can_send() || folder.can_collect() || !(path.is_empty() || folder.rights.is_empty()) {
            found.push(folder);
        }
    }
    found
}

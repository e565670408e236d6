//! A partner's rights on folders.

use std::borrow::Cow;

use icu_normalizer::ComposingNormalizerBorrowed;
use serde::{Deserialize, Serialize};

use super::account_settings::AccountSettings;
use super::declared_folders::DeclaredFolder;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FolderRights {
    /// The path without leading or trailing slashes; empty for the top folder.
    pub folder: String,
    pub rights: Vec<Right>,
}

impl FolderRights {
    /// Whether the path is this folder or is below it.
    pub fn covers(&self, path: &str) -> bool {
        is_within(&composed(path), &composed(&self.folder))
    }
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

/// The rights on a folder, from a rule or from the direction of a declared folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FolderRule<'a> {
    pub folder: &'a str,
    pub rights: &'a [Right],
}

impl<'a> AccountSettings<'a> {
    /// The rules of the setting `rights`, then one for each declared folder that has none and is not closed.
    pub fn rules(self) -> impl Iterator<Item = FolderRule<'a>> {
        let given = self.rights();
        let has_no_rule = move |rule: &FolderRule<'_>| given.iter().all(|row| composed(&row.folder) != rule.folder);
        let declared =
            self.folders().filter(move |folder| !self.is_closed(folder)).map(DeclaredFolder::rule).filter(has_no_rule);
        given.iter().map(|row| FolderRule { folder: &row.folder, rights: &row.rights }).chain(declared)
    }

    /// Whether the nearest rule of `rights` grants nothing. Such a rule is a lock-out, which no declaration may undo.
    fn is_closed(self, folder: &DeclaredFolder) -> bool {
        let above = self.rights().iter().filter(|row| is_within(folder.path.as_str(), &composed(&row.folder)));
        let nearest = above.max_by_key(|row| (row.folder.split_terminator('/').count(), row.rights.is_empty()));
        nearest.is_some_and(|row| row.rights.is_empty())
    }

    /// The declared folders that a rule without rights closes.
    pub fn closed_folders(self) -> impl Iterator<Item = &'a DeclaredFolder> {
        self.folders().filter(move |folder| self.is_closed(folder))
    }

    /// Whether the partner has the right on the entry. The nearest folder with rights decides; if there is none, everything is allowed.
    pub fn allows(self, right: Right, path: &str) -> bool {
        if self.rules().next().is_none() {
            return true;
        }
        let path = composed(path);
        let holders = self.rules().filter(|rule| is_within(&path, &composed(rule.folder)));
        // Two rules may name the same folder in different Unicode normalization forms. A refusal then wins.
        let rank = |rule: FolderRule<'_>| (rule.folder.split_terminator('/').count(), !rule.rights.contains(&right));
        holders.map(rank).max().is_none_or(|(_, refuses)| !refuses)
    }

    /// Whether the partner has the right on the entry and on everything that could be below it.
    pub fn allows_within(self, right: Right, path: &str) -> bool {
        self.allows(right, path) && self.rules_within(path).all(|rule| rule.rights.contains(&right))
    }

    /// The rules for the entry itself and for folders below it.
    pub fn rules_within(self, path: &str) -> impl Iterator<Item = FolderRule<'a>> {
        let path = composed(path);
        self.rules().filter(move |rule| is_within(&composed(rule.folder), &path))
    }
}

pub(crate) fn in_words(rights: &[Right]) -> String {
    let names: Vec<_> = rights.iter().map(|right| right.name()).collect();
    if names.is_empty() { "nothing".to_owned() } else { names.join(" ") }
}

/// Rules apply to all canonically equivalent Unicode spellings. `apply` must not depend on this, or a new Unicode version could make
/// nodes diverge.
fn composed(path: &str) -> Cow<'_, str> {
    if path.is_ascii() { Cow::Borrowed(path) } else { ComposingNormalizerBorrowed::new_nfc().normalize(path) }
}

pub(super) fn is_within(path: &str, folder: &str) -> bool {
    folder.is_empty() || path.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::partners::account_settings::StoredSetting;

    #[test]
    fn the_nearest_folder_with_rights_determines_access() {
        let folder =
            |folder: &str, rights: &[Right]| FolderRights { folder: folder.to_owned(), rights: rights.to_vec() };
        let rights = StoredSetting::Rights(vec![
            folder("", &[Right::List]),
            folder("in", &Right::ALL),
            folder("in/sealed", &[]),
            folder("out", &[Right::List, Right::Read]),
            folder("out/Vertra\u{308}ge", &[]),
        ]);
        let settings = [rights];
        let settings = AccountSettings::own(&settings);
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
            assert_eq!(settings.allows(right, path), is_allowed, "{right:?} {path}");
            assert_eq!(settings.allows_within(right, path), is_allowed_within, "{right:?} within {path}");
        }
        assert!(AccountSettings::default().allows_within(Right::Delete, "a"));
    }

    #[test]
    fn a_rule_without_rights_closes_the_declared_folders_below_it() {
        let declared = DeclaredFolder {
            path: crate::FilePath::parse("hr/in").unwrap(),
            direction: crate::FolderDirection::Send,
            title: String::new(),
            names: Vec::new(),
        };
        let rule = |folder: &str, rights: &[Right]| FolderRights { folder: folder.to_owned(), rights: rights.to_vec() };
        for (rules, is_open) in [
            (vec![rule("", &[Right::List])], true),
            (vec![rule("", &[])], false),
            (vec![rule("", &[]), rule("other", &Right::ALL)], false),
            (vec![rule("hr", &[])], false),
            (vec![rule("", &[]), rule("hr", &[Right::List])], true),
            (vec![rule("", &[]), rule("hr/in", &[Right::Write])], true),
        ] {
            let stored = [StoredSetting::Rights(rules), StoredSetting::Folders(vec![declared.clone()])];
            let settings = AccountSettings::own(&stored);
            assert_eq!(settings.allows(Right::Write, "hr/in/a"), is_open, "{stored:?}");
            assert_eq!(settings.closed_folders().count(), usize::from(!is_open), "{stored:?}");
        }
    }
}

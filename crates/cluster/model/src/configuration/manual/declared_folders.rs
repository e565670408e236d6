//! A new declaration can close a folder, although it only adds entries to its field.

use super::ManualChange;
use super::fields::short_digest;
use super::item::ConfigurationItem;
use super::review::{ManualReview, OverwrittenChange, author_of};
use crate::partners::{AccountSettings, DeclaredFolder, FolderRights, Right};
use crate::state::State;

pub(super) const FOLDERS: &str = "folders";
const RIGHTS: &str = "rights";

fn entry_of(folder: &DeclaredFolder, right: Right) -> String {
    short_digest(format!("{}={}", folder.path, right.name()))
}

/// The folder's entries in that field, one for each of its rights.
pub(super) fn entries_of(folder: &DeclaredFolder) -> impl Iterator<Item = String> {
    folder.direction.rights().iter().map(|right| entry_of(folder, *right))
}

fn settings_in<'a>(state: &'a State, item: &ConfigurationItem) -> Option<AccountSettings<'a>> {
    match item {
        ConfigurationItem::Account(name) => state.partners.accounts().contains(name).then(|| state.settings_of(name)),
        ConfigurationItem::Group(name) => Some(state.settings_of_group(state.partners.groups().get(name)?)),
        _ => None,
    }
}

impl ManualReview<'_> {
    /// Whether the change has taken the right away, by a declaration or by a rule for the same path.
    fn has_withdrawn(
        &self,
        change: &ManualChange,
        settings: AccountSettings<'_>,
        folder: &DeclaredFolder,
        right: Right,
    ) -> bool {
        let path = folder.path.as_str();
        if change.field == RIGHTS {
            let former: Vec<FolderRights> = serde_json::from_value(change.former.clone()).unwrap_or_default();
            return folder.direction.rights().contains(&right)
                && former.iter().all(|rule| rule.folder != path)
                && settings.rights().iter().any(|rule| rule.folder == path);
        }
        let groups = settings.groups().iter().filter_map(|name| self.before.partners.groups().get(name));
        let mut inherited = groups.flat_map(|group| AccountSettings::own(&group.settings).own_folders());
        let was_given = settings.allows(right, path.rsplit_once('/').unwrap_or_default().0)
            || inherited.any(|other| other.path == folder.path && other.direction.rights().contains(&right));
        let has_declared = entries_of(folder).any(|entry| change.joined.contains(&entry));
        change.field == FOLDERS && (change.left.contains(&entry_of(folder, right)) || (has_declared && was_given))
    }

    /// A right in a declared folder that was taken by hand from the item or one of its groups, and that the plan gives back.
    pub(super) fn declared_folder_opened(&self, item: &ConfigurationItem) -> Option<OverwrittenChange> {
        let before = settings_in(self.before, item)?;
        let after = settings_in(self.after, item)?;
        let groups = before.groups().iter().cloned().map(ConfigurationItem::Group);
        let mut changes = groups.chain([item.clone()]).flat_map(|one| self.before.configuration.changes_by_hand(&one));
        let is_undone = |change: &&ManualChange| {
            before.folders().any(|folder| {
                let path = folder.path.as_str();
                let is_gained = |right: &Right| after.allows(*right, path) && !before.allows(*right, path);
                Right::ALL.into_iter().filter(is_gained).any(|right| self.has_withdrawn(change, before, folder, right))
            })
        };
        let made = changes.find(is_undone)?;
        let words =
            if made.field == RIGHTS { "rights was narrowed" } else { "a folder was declared with fewer rights" };
        Some(OverwrittenChange { change: words.to_owned(), author: author_of(made), is_emergency: true })
    }
}

//! A new declaration can close a folder, although it only adds entries to its field.

use super::ManualChange;
use super::fields::short_digest;
use super::item::ConfigurationItem;
use super::review::{ManualReview, OverwrittenChange, author_of};
use crate::partners::{AccountSettings, DeclaredFolder, Right};
use crate::state::State;

pub(super) const FOLDERS: &str = "folders";

fn entry_of(folder: &DeclaredFolder, right: Right) -> String {
    short_digest(format!("{}={}", folder.path, right.name()))
}

/// The folder's entries in that field, one for each of its rights.
pub(super) fn entries_of(folder: &DeclaredFolder) -> impl Iterator<Item = String> {
    folder.direction.rights().iter().map(|right| entry_of(folder, *right))
}

/// Whether the change has taken the right away: from an earlier declaration, or from a folder that had the rights of its parent.
fn has_withdrawn(change: &ManualChange, settings: AccountSettings<'_>, folder: &DeclaredFolder, right: Right) -> bool {
    let parent = folder.path.as_str().rsplit_once('/').unwrap_or_default().0;
    let has_declared = entries_of(folder).any(|entry| change.joined.contains(&entry));
    change.left.contains(&entry_of(folder, right)) || (has_declared && settings.allows(right, parent))
}

fn settings_in<'a>(state: &'a State, item: &ConfigurationItem) -> Option<AccountSettings<'a>> {
    match item {
        ConfigurationItem::Account(name) => state.partners.accounts().contains(name).then(|| state.settings_of(name)),
        ConfigurationItem::Group(name) => Some(state.settings_of_group(state.partners.groups().get(name)?)),
        _ => None,
    }
}

impl ManualReview<'_> {
    /// A right that a declaration by hand has taken from the item or one of its groups, and that the plan gives back.
    pub(super) fn declared_folder_opened(&self, item: &ConfigurationItem) -> Option<OverwrittenChange> {
        let before = settings_in(self.before, item)?;
        let after = settings_in(self.after, item)?;
        let groups = before.groups().iter().cloned().map(ConfigurationItem::Group);
        let mut changes = groups.chain([item.clone()]).flat_map(|one| self.before.configuration.changes_by_hand(&one));
        let is_undone = |change: &&ManualChange| {
            before.folders().any(|folder| {
                let path = folder.path.as_str();
                let is_gained = |right: &Right| after.allows(*right, path) && !before.allows(*right, path);
                Right::ALL.into_iter().filter(is_gained).any(|right| has_withdrawn(change, before, folder, right))
            })
        };
        let made = changes.find(|change| change.field == FOLDERS && is_undone(change))?;
        let change = "a folder was declared with fewer rights".to_owned();
        Some(OverwrittenChange { change, author: author_of(made), is_emergency: true })
    }
}

//! A new declaration can close a folder, although it only adds entries to its field.

use super::fields::short_digest;
use super::item::ConfigurationItem;
use super::review::{ManualReview, OverwrittenChange, author_of};
use crate::partners::{AccountSettings, DeclaredFolder, Right};
use crate::state::State;

pub(super) const FOLDERS: &str = "folders";

/// The folder's entries in that field, one for each of its rights.
pub(super) fn entries_of(folder: &DeclaredFolder) -> impl Iterator<Item = String> {
    folder.direction.rights().iter().map(|right| short_digest(format!("{}={}", folder.path, right.name())))
}

fn settings_in<'a>(state: &'a State, item: &ConfigurationItem) -> Option<AccountSettings<'a>> {
    match item {
        ConfigurationItem::Account(name) => state.partners.accounts().contains(name).then(|| state.settings_of(name)),
        ConfigurationItem::Group(name) => Some(state.settings_of_group(state.partners.groups().get(name)?)),
        _ => None,
    }
}

impl ManualReview<'_> {
    /// A folder that was declared by hand, and in which the plan gives a further right.
    pub(super) fn declared_folder_opened(&self, item: &ConfigurationItem) -> Option<OverwrittenChange> {
        let before = settings_in(self.before, item)?;
        let after = settings_in(self.after, item)?;
        let is_opened = |folder: &&DeclaredFolder| {
            let path = folder.path.as_str();
            Right::ALL.into_iter().any(|right| after.allows(right, path) && !before.allows(right, path))
        };
        let entries: Vec<_> = before.own_folders().iter().filter(is_opened).flat_map(entries_of).collect();
        let mut changes = self.before.configuration.changes_by_hand(item).iter();
        let made =
            changes.rfind(|one| one.field == FOLDERS && one.joined.iter().any(|entry| entries.contains(entry)))?;
        let change = "a folder was declared with fewer rights".to_owned();
        Some(OverwrittenChange { change, author: author_of(made), is_emergency: true })
    }
}

//! The types that a setting can have.

use super::choices::{LinkPolicy, UnroutedFiles};
use crate::files::SharedFolder;
use crate::names::{GroupName, IntegrationName};
use crate::partners::declared_folders::DeclaredFolder;
use crate::partners::folder_rights::FolderRights;
use crate::protocol::Protocol;

/// The value of a setting. Its default means that the setting is not set.
pub trait SettingValue: Default + PartialEq {
    /// The type that a lookup returns.
    type View<'a>
    where
        Self: 'a;

    /// `value` is `None` if neither the account nor its groups have the setting.
    fn view(value: Option<&Self>) -> Self::View<'_>;

    /// The size that counts towards [`super::SETTINGS_MAX_BYTES`].
    fn text_bytes(&self) -> usize {
        0
    }
}

impl SettingValue for bool {
    type View<'a> = Self;

    fn view(value: Option<&Self>) -> Self {
        value.copied().unwrap_or_default()
    }
}

impl SettingValue for Option<u32> {
    type View<'a> = Self;

    fn view(value: Option<&Self>) -> Self {
        *value?
    }
}

impl SettingValue for Option<u64> {
    type View<'a> = Self;

    fn view(value: Option<&Self>) -> Self {
        *value?
    }
}

impl SettingValue for Option<UnroutedFiles> {
    type View<'a> = Self;

    fn view(value: Option<&Self>) -> Self {
        *value?
    }
}

impl SettingValue for Option<LinkPolicy> {
    type View<'a> = Self;

    fn view(value: Option<&Self>) -> Self {
        *value?
    }
}

impl SettingValue for Option<crate::Flow> {
    type View<'a> = Self;

    fn view(value: Option<&Self>) -> Self {
        *value?
    }
}

impl SettingValue for Option<IntegrationName> {
    type View<'a> = Option<&'a IntegrationName>;

    fn view(value: Option<&Self>) -> Option<&IntegrationName> {
        value?.as_ref()
    }
}

impl SettingValue for String {
    type View<'a> = Option<&'a str>;

    fn view(value: Option<&Self>) -> Option<&str> {
        value.map(Self::as_str)
    }

    fn text_bytes(&self) -> usize {
        self.len()
    }
}

impl<T: ListItem> SettingValue for Vec<T> {
    type View<'a>
        = &'a [T]
    where
        T: 'a;

    fn view(value: Option<&Self>) -> &[T] {
        value.map_or(&[], Self::as_slice)
    }

    fn text_bytes(&self) -> usize {
        self.iter().map(ListItem::text_bytes).sum()
    }
}

/// An item of a setting that is a list.
pub trait ListItem: PartialEq {
    fn text_bytes(&self) -> usize;
}

impl ListItem for String {
    fn text_bytes(&self) -> usize {
        self.len()
    }
}

impl ListItem for GroupName {
    fn text_bytes(&self) -> usize {
        self.as_str().len()
    }
}

impl ListItem for Protocol {
    fn text_bytes(&self) -> usize {
        1
    }
}

impl ListItem for FolderRights {
    fn text_bytes(&self) -> usize {
        self.folder.len() + self.rights.len()
    }
}

impl ListItem for SharedFolder {
    fn text_bytes(&self) -> usize {
        self.name.as_str().len() + self.folder.as_str().len() + self.owner.as_str().len() + self.rights.len()
    }
}

impl ListItem for DeclaredFolder {
    fn text_bytes(&self) -> usize {
        self.path.as_str().len() + self.title.len() + self.names.iter().map(|name| name.len() + 1).sum::<usize>()
    }
}

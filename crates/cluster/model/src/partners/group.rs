//! Groups of partners, and their settings.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Partners;
use super::account_settings::{SETTINGS_MAX_BYTES, StoredSetting, changed};
use crate::configuration::FollowUpEffect;
use crate::files::{self, Entry, Folder, OwnedPath, SharedFolder};
use crate::named::is_default;
use crate::names::{AccountName, GroupName};
use crate::outcome::{Outcome, Rejection, check_version};
use crate::state::State;
use crate::{
    AccountSettingsTooLong, NoSuchAccount, NoSuchFolder, NoSuchGroup, NoSuchPartnerIntegration, NoSuchScanner,
    ParentIsFile, PutPartnerGroup,
};

/// Settings and quotas that several accounts share.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PartnerGroup {
    #[serde(default, skip_serializing_if = "is_default")]
    pub settings: Vec<StoredSetting>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub quota_bytes: Option<u64>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub quota_files: Option<u64>,
    /// Incremented by every change.
    pub version: u64,
}

impl Partners {
    pub(crate) fn remove_group(&mut self, name: &GroupName) {
        self.groups.remove(name);
    }

    /// The accounts that are in the group.
    pub fn accounts_in<'a>(&'a self, group: &'a GroupName) -> impl Iterator<Item = &'a AccountName> {
        self.accounts.in_group(group)
    }
}

/// Applies a change to the settings and validates the result.
pub(super) fn changed_settings(
    state: &State,
    settings: &[StoredSetting],
    changes: &[StoredSetting],
) -> Result<Vec<StoredSetting>, Rejection> {
    let settings = changed(settings, changes);
    if settings.iter().map(StoredSetting::text_bytes).sum::<usize>() > SETTINGS_MAX_BYTES {
        return Err(AccountSettingsTooLong { limit: SETTINGS_MAX_BYTES as u64 }.into());
    }
    for setting in changes {
        check_partner_integration(state, setting)?;
        if let StoredSetting::HoldUntilScanned(Some(name)) = setting
            && state.integrations.get(name).is_none_or(|row| row.kind != crate::Integration::SCANNER)
        {
            return Err(NoSuchScanner { name: name.clone() }.into());
        }
    }
    for setting in &settings {
        if let StoredSetting::Groups(groups) = setting
            && let Some(missing) = groups.iter().find(|group| !state.partners.groups.contains(group))
        {
            return Err(NoSuchGroup { name: missing.clone() }.into());
        }
    }
    Ok(settings)
}

fn check_partner_integration(state: &State, setting: &StoredSetting) -> Result<(), Rejection> {
    let (kind, name) = match setting {
        StoredSetting::Site(Some(name)) | StoredSetting::PasswordFrom(Some(name)) => (crate::Integration::SITE, name),
        StoredSetting::PgpKey(Some(name)) => (crate::Integration::PGP_KEY, name),
        _ => return Ok(()),
    };
    // A `send` step delivers to an AS2 partner as it does to a site.
    let is_destination = matches!(setting, StoredSetting::Site(_));
    let fits = |found: &str| found == kind || (is_destination && found == crate::Integration::AS2_PARTNER);
    if state.integrations.get(name).is_some_and(|row| fits(&row.kind)) {
        return Ok(());
    }
    Err(NoSuchPartnerIntegration { kind: kind.to_owned(), name: name.clone() }.into())
}

pub(crate) fn put_partner_group(state: &mut State, command: &PutPartnerGroup) -> Result<Outcome, Rejection> {
    let PutPartnerGroup { name, settings, quota_bytes, quota_files, expected_version, now_ms } = command;
    let mut group = state.partners.groups.get(name).cloned().unwrap_or_default();
    check_version(*expected_version, group.version)?;
    // Groups cannot be nested, which would add another level to every lookup.
    if settings.iter().any(|setting| matches!(setting, StoredSetting::Groups(_))) {
        return Err(Rejection::NestedCommand);
    }
    group.settings = changed_settings(state, &group.settings, settings)?;
    let folders = settings.iter().flat_map(|setting| match setting {
        StoredSetting::SharedFolders(folders) => folders.as_slice(),
        _ => &[],
    });
    folders.clone().try_for_each(|folder| check_shared_folder(state, folder))?;
    state.advance_clock(*now_ms);
    folders.for_each(|folder| FollowUpEffect::MakeSharedFolder(folder.clone()).request(state));
    group.quota_bytes = quota_bytes.unwrap_or(group.quota_bytes);
    group.quota_files = quota_files.unwrap_or(group.quota_files);
    group.version = state.next_version();
    let version = group.version;
    state.partners.groups.insert(name.clone(), group);
    Ok(Outcome::Version(version))
}

pub(crate) fn check_shared_folder(state: &State, shared: &SharedFolder) -> Result<(), Rejection> {
    let SharedFolder { owner, folder, .. } = shared;
    if !state.partners.accounts.contains(owner) {
        return Err(NoSuchAccount { name: owner.clone() }.into());
    }
    match state.stored_entry(owner, folder.as_str()) {
        // The folder is itself shared with the owner by another account.
        _ if state.owner_of(owner, folder.as_str()) != *owner => {
            Err(NoSuchFolder { folder: folder.to_string() }.into())
        }
        Some(Entry::File(_)) => Err(ParentIsFile { folder: folder.to_string() }.into()),
        Some(Entry::Folder(_)) => Ok(()),
        None => files::check_new_folder(state, owner, folder),
    }
}

/// Call [`check_shared_folder`] first.
pub(crate) fn make_shared_folder(state: &mut State, shared: &SharedFolder) {
    let at = OwnedPath { owner: shared.owner.clone(), path: shared.folder.as_str().into() };
    if state.files.entry_at(&at).is_none() {
        let folder = Entry::Folder(Arc::new(Folder::new(files::keeping(state))));
        files::replace(state, &at, Some(folder));
    }
}

//! Declared folders, rights on folders and shared folders, converted between their JSON form and the model.

use flotilla_model::{
    AccountName, DeclaredFolder, FilePath, FolderDirection, FolderRights, SharedFolder, State, StoredSetting,
};
use flotilla_settings::composed;
use icu_normalizer::DecomposingNormalizerBorrowed;

use super::check::{InvalidSetting, listed_name};
use crate::{DeclaredFolderView, FolderRightsView, SharedFolderView};

/// Every operation of a partner reads the account's folders.
const FOLDERS_MAX: usize = 100;
const NAMES_MAX: usize = 20;
const TITLE_CHARACTERS_MAX: usize = 100;

pub(super) fn show_folder(row: &DeclaredFolder) -> DeclaredFolderView {
    let DeclaredFolder { path, direction, title, names } = row.clone();
    DeclaredFolderView { path: path.to_string(), direction, title, names }
}

/// Keeps the order, in which the partner's page shows the folders.
pub(super) fn check_folders(folders: Vec<DeclaredFolderView>) -> Result<Vec<DeclaredFolder>, InvalidSetting> {
    if folders.len() > FOLDERS_MAX {
        return Err(InvalidSetting::new(format!("at most {FOLDERS_MAX} folders can be declared")));
    }
    let mut read: Vec<DeclaredFolder> = Vec::new();
    for DeclaredFolderView { path: given, direction, title, names } in folders {
        if given.trim_matches('/').is_empty() {
            let invalid = InvalidSetting::new("the top folder cannot be declared");
            return Err(invalid.remedy("give a path such as in, or set rights on /"));
        }
        let path = path(&composed(given.trim_matches('/')))?;
        let title = title.trim().to_owned();
        let wrong = |what: &str| Err(InvalidSetting::new(format!("the folder /{path} {what}")));
        if read.iter().any(|other| other.path == path) {
            return wrong("is declared twice");
        } else if title.chars().count() > TITLE_CHARACTERS_MAX || title.contains(char::is_control) {
            return wrong(&format!("needs a title of one line with at most {TITLE_CHARACTERS_MAX} characters"));
        } else if direction == FolderDirection::Collect && !names.is_empty() {
            return wrong("cannot have accepted names, because the partner only collects from it");
        } else if names.len() > NAMES_MAX {
            return wrong(&format!("has more than {NAMES_MAX} accepted names"));
        } else if let Some(name) = names.iter().find(|name| name.is_empty() || name.contains([',', ';', '"', '\n'])) {
            return wrong(&format!(
                "cannot accept {name:?}: give each pattern by itself, with ? for a comma, semicolon or quote"
            ));
        }
        read.push(DeclaredFolder { path, direction, title, names });
    }
    Ok(read)
}

pub(super) fn show_rights(row: &FolderRights) -> FolderRightsView {
    FolderRightsView { folder: row.folder.clone(), rights: row.rights.clone() }
}

pub(super) fn show_share(row: &SharedFolder) -> SharedFolderView {
    let SharedFolder { name, owner, folder, rights } = row;
    let [name, account, folder] = [name.as_str(), owner.as_str(), folder.as_str()].map(str::to_owned);
    SharedFolderView { name, account, folder, rights: rights.clone() }
}

pub(super) fn check_rights(folders: Vec<FolderRightsView>) -> Result<Vec<FolderRights>, InvalidSetting> {
    let mut read: Vec<FolderRights> = Vec::new();
    for FolderRightsView { folder, mut rights } in folders {
        let folder = composed(folder.trim_matches('/'));
        if !folder.is_empty() {
            path(&folder)?;
        }
        if read.iter().any(|other| other.folder == folder) {
            let detail = format!("the folder /{folder} is listed twice");
            return Err(InvalidSetting::new(detail).remedy("give all rights on a folder in one place"));
        }
        rights.sort_unstable();
        rights.dedup();
        read.push(FolderRights { folder, rights });
    }
    read.sort_by(|one, other| one.folder.cmp(&other.folder));
    Ok(read)
}

pub(super) fn check_shares(folders: Vec<SharedFolderView>) -> Result<Vec<SharedFolder>, InvalidSetting> {
    let mut read: Vec<SharedFolder> = Vec::new();
    for SharedFolderView { name, account, folder, mut rights } in folders {
        let name = path(&composed(name.trim()))?;
        if name.as_str().contains('/') {
            let detail = format!("{:?} has a slash", name.as_str());
            return Err(InvalidSetting::new(detail).remedy("use a plain name such as prices"));
        }
        if read.iter().any(|other| other.name == name) {
            return Err(InvalidSetting::new(format!("the name {:?} appears twice", name.as_str())));
        }
        rights.sort_unstable();
        rights.dedup();
        read.push(SharedFolder {
            name,
            owner: listed_name(&account)?,
            folder: path(folder.trim_matches('/'))?,
            rights,
        });
    }
    Ok(read)
}

/// Spells each shared folder as its owner has stored it, so that a share does not duplicate a folder whose name has another Unicode
/// normalisation.
pub fn use_stored_spelling(state: &State, settings: &mut [StoredSetting]) -> Result<(), InvalidSetting> {
    for setting in settings {
        let StoredSetting::SharedFolders(shares) = setting else { continue };
        for share in shares {
            let stored = as_stored(state, &share.owner, share.folder.as_str());
            share.folder = path(&stored).map_err(|error| error.at("shared_folders"))?;
        }
    }
    Ok(())
}

fn as_stored(state: &State, owner: &AccountName, path: &str) -> String {
    let mut names: Vec<String> = Vec::new();
    for name in path.split('/') {
        let above: String = names.iter().flat_map(|name| [name.as_str(), "/"]).collect();
        let decomposed = DecomposingNormalizerBorrowed::new_nfd().normalize(name).into_owned();
        let mut forms = [name.to_owned(), composed(name), decomposed].into_iter();
        let stored = forms.find(|form| state.entry(owner, &format!("{above}{form}")).is_some());
        names.push(stored.unwrap_or_else(|| composed(name)));
    }
    names.join("/")
}

fn path(text: &str) -> Result<FilePath, InvalidSetting> {
    let wrong = |error: flotilla_model::PathError| {
        InvalidSetting::new(format!("{text:?}: {error}")).remedy("write a path such as out/prices")
    };
    FilePath::parse(text).map_err(wrong)
}

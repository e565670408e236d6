//! Folders that exist because the settings name them, and the names that declared folders accept.
//!
//! An implied folder is not stored until something is put into it. A group's new folder therefore costs no work for each member, and a
//! withdrawn one leaves nothing behind. `apply` reads these settings, so paths are compared byte by byte, without Unicode tables.

use std::sync::{Arc, LazyLock};

use icu_normalizer::DecomposingNormalizerBorrowed;

use super::folder::Entry;
use super::lock::is_within;
use super::shared_folder::OwnedPath;
use crate::names::{AccountName, FilePath};
use crate::outcome::Rejection;
use crate::parameters::temporary_names;
use crate::partners::DeclaredFolder;
use crate::state::State;
use crate::{NameNotAccepted, NotRouted, legacy};

static EMPTY: LazyLock<Entry> = LazyLock::new(|| Entry::Folder(Arc::default()));

/// The paths that exist together with their parents: declared folders, the start folder, and those on which a rule of the account or
/// of one of its logins gives a right.
fn named_paths<'a>(state: &'a State, account: &AccountName) -> impl Iterator<Item = &'a str> + use<'a> {
    let settings = state.settings_of(account);
    let ruled = state.logins_of(account).flat_map(|login| login.own_settings().rights()).chain(settings.rights());
    let ruled = ruled.filter(|rule| !rule.rights.is_empty()).map(|rule| folder_of_rule(&rule.folder));
    ruled
        .chain(settings.folders().map(|folder| folder.path.as_str()))
        .chain(settings.start_folder().filter(|folder| *folder != "/"))
}

/// A rule can also name a single file. If its last name has a dot, only its parent is therefore taken for a folder.
fn folder_of_rule(path: &str) -> &str {
    let (parent, name) = path.rsplit_once('/').unwrap_or(("", path));
    if name.contains('.') { parent } else { path }
}

/// The entry that is in the way of a new one at this path. A folder that only a rule implies gives way, because the rule may be meant for
/// a file, or for a folder that a script fills under another name and then renames.
pub(crate) fn occupant<'a>(state: &'a State, account: &AccountName, path: &str) -> Option<&'a Entry> {
    let is_declared = state.settings_of(account).folders().any(|folder| is_within(folder.path.as_str(), path));
    if is_declared { state.entry(account, path) } else { state.stored_entry(account, path) }
}

/// The empty folder at a path that has no stored entry. `at` is the place of that path. Nothing is implied inside a shared folder, which
/// all its users must see alike, or below a file.
pub(super) fn implied_entry(
    state: &State,
    account: &AccountName,
    path: &str,
    at: &OwnedPath<'_>,
) -> Option<&'static Entry> {
    let is_implied = !path.is_empty()
        && (&at.owner, &*at.path) == (account, path)
        && named_paths(state, account).any(|named| is_within(named, path))
        && state.files.missing_folders(at).is_ok()
        && legacy::has_implied_folders(state);
    is_implied.then(|| &*EMPTY)
}

/// The implied folders directly below a folder, unsorted and with repetitions. Only listings use this.
pub(super) fn implied_entries<'a>(state: &'a State, account: &AccountName, folder: &str) -> Vec<(&'a str, &'a Entry)> {
    let depth = folder.split_terminator('/').count();
    let entry = |named: &'a str| {
        let name = named.split_terminator('/').nth(depth)?;
        let below = |name: &str| if folder.is_empty() { name.to_owned() } else { format!("{folder}/{name}") };
        // Rules are in composed form, but earlier releases stored names as a Mac sends them.
        let forms = [name.into(), DecomposingNormalizerBorrowed::new_nfd().normalize(name)];
        if forms.iter().any(|form| state.stored_entry(account, &below(form)).is_some()) {
            return None;
        }
        Some((name, state.entry(account, &below(name))?))
    };
    named_paths(state, account).filter(|named| is_within(named, folder)).filter_map(entry).collect()
}

/// The declared folders that limit the names at a path: the account's, and in a shared folder also its owner's.
pub(crate) fn name_limits<'a>(
    state: &'a State,
    account: &AccountName,
    path: &str,
) -> impl Iterator<Item = &'a DeclaredFolder> + use<'a> {
    let at = state.place(account, path);
    let of_owner = (at.owner != *account).then(|| state.settings_of(&at.owner).folder_at(&at.path)).flatten();
    state.settings_of(account).folder_at(path).into_iter().chain(of_owner).filter(|folder| !folder.names.is_empty())
}

fn refusal(path: &FilePath, limit: Option<&DeclaredFolder>) -> Result<(), Rejection> {
    limit.map_or(Ok(()), |folder| Err(NameNotAccepted { path: path.clone(), names: folder.names.join(" or ") }.into()))
}

/// Whether sessions start at the path, or the settings name something below it.
fn is_surely_folder(state: &State, account: &AccountName, path: &str) -> bool {
    state.settings_of(account).start_folder() == Some(path)
        || named_paths(state, account).any(|named| named != path && is_within(named, path))
}

/// Refuses `READY/READY` while only a rule implies the folder. The rule may be meant for a file, but a client that sees a folder uploads
/// into it, where nothing looks for the file.
fn check_not_nested(state: &State, account: &AccountName, path: &FilePath) -> Result<(), Rejection> {
    let folder = path.folders().last().unwrap_or_default();
    let is_nested = folder.rsplit('/').next() == Some(path.file_name())
        && legacy::has_gate(state)
        && occupant(state, account, folder).is_none()
        && state.entry(account, folder).is_some()
        && !is_surely_folder(state, account, folder);
    if !is_nested {
        return Ok(());
    }
    let reason = format!(
        "if you mean the file /{folder}, upload it under a temporary name and rename it; otherwise create the folder first"
    );
    Err(NotRouted { path: path.clone(), reason }.into())
}

/// Refuses a name that a partner gives to a file, unless its folder accepts it. A temporary name passes, because no route takes the file
/// before its rename, which is checked in turn.
pub fn check_name(state: &State, account: &AccountName, path: &FilePath) -> Result<(), Rejection> {
    check_not_nested(state, account, path)?;
    let name = path.file_name();
    let refusing = name_limits(state, account, path.as_str()).find(|folder| !folder.accepts(name));
    refusal(path, refusing.filter(|_| !temporary_names(state).contain(name)))
}

/// Like [`check_name`], for a move or a copy. A command cannot read every name in a folder, so a folder with files can only stay under
/// the limits that it already has.
pub(super) fn check_new_name(
    state: &State,
    account: &AccountName,
    from: &FilePath,
    to: &FilePath,
    entry: &Entry,
) -> Result<(), Rejection> {
    if entry.file().is_some() {
        return check_name(state, account, to);
    }
    let is_new = |limit: &&DeclaredFolder| name_limits(state, account, from.as_str()).all(|old| old != *limit);
    refusal(to, name_limits(state, account, to.as_str()).find(is_new).filter(|_| entry.usage().files > 0))
}

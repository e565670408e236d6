//! Limits on an account's share of the state and on the length of its paths. Only growth is rejected, so data that is already over a limit
//! stays usable.

use super::Files;
use super::file::TIME_MAX_MS;
use super::folder::{Entry, Extent, Folder};
use super::shared_folder::OwnedPath;
use crate::names::{AccountName, FilePath};
use crate::outcome::Rejection;
use crate::state::State;
use crate::{
    PathTooDeep, PathTooLong, TimeTooLate, TooManyAccountFiles, TooManyFolders, TooManyProperties, legacy,
    parameter_names,
};

/// The default of [`parameter_names::MAX_FILES`].
const FILES_MAX: u64 = 1_000_000;

/// The amount of state that files and folders occupy, regardless of the size of their contents.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Footprint {
    pub(crate) files: u64,
    pub(super) folders: u64,
    pub(super) property_bytes: u64,
}

impl Footprint {
    pub(crate) fn of(entry: &Entry) -> Self {
        let usage = entry.usage();
        Self { files: usage.files, folders: usage.folders, property_bytes: entry.property_bytes() }
    }

    fn plus(self, other: Self) -> Self {
        let property_bytes = self.property_bytes + other.property_bytes;
        Self { files: self.files + other.files, folders: self.folders + other.folders, property_bytes }
    }

    fn minus(self, other: Self) -> Self {
        let property_bytes = self.property_bytes - other.property_bytes;
        Self { files: self.files - other.files, folders: self.folders - other.folders, property_bytes }
    }
}

impl Files {
    pub(crate) fn footprint(&self, account: &AccountName) -> Footprint {
        let usage = self.usage(account);
        let top = self.tree.top(account);
        Footprint { files: usage.files, folders: usage.folders, property_bytes: top.map_or(0, Folder::property_bytes) }
    }

    /// Counts the missing parent folders of a place. If a file is in the way, the error is the number of path components after that file.
    pub(super) fn missing_folders(&self, at: &OwnedPath<'_>) -> Result<u64, usize> {
        let Some((folders, _)) = at.path.rsplit_once('/') else { return Ok(0) };
        let mut folder = self.tree.top(&at.owner);
        let mut names = folders.split('/');
        while let Some(name) = names.next() {
            match folder.and_then(|folder| folder.entry(name)) {
                Some(Entry::Folder(next)) => folder = Some(next),
                Some(Entry::File(_)) => return Err(names.count() + 1),
                None => return Ok(names.count() as u64 + 1),
            }
        }
        Ok(0)
    }
}

/// Checks that the account may grow from the `old` footprint to the `new` one.
pub(crate) fn check_growth(
    state: &State,
    account: &AccountName,
    old: Footprint,
    new: Footprint,
) -> Result<(), Rejection> {
    if !legacy::has_limits(state) {
        return Ok(());
    }
    // A file quota overrides the parameter, even if it is higher.
    let limit = state.parameters.number(parameter_names::MAX_FILES, FILES_MAX);
    if new.files > old.files.max(limit) && state.quota_files(account).is_none() {
        return Err(TooManyAccountFiles { limit }.into());
    }
    if new.folders > old.folders.max(state.limits.folders) {
        return Err(TooManyFolders { limit: state.limits.folders }.into());
    }
    let limit = state.limits.account_property_bytes + (new.files + new.folders) * state.limits.property_bytes_per_entry;
    if new.property_bytes > old.property_bytes.max(limit) {
        return Err(TooManyProperties { limit }.into());
    }
    Ok(())
}

/// Checks that the owner of a place has room for `added` and for any missing parent folders. The entry that is there now does not
/// count.
pub(super) fn check_budget(state: &State, at: &OwnedPath<'_>, added: Footprint) -> Result<(), Rejection> {
    let old = state.files.footprint(&at.owner);
    let made = Footprint { folders: state.files.missing_folders(at).unwrap_or(0), ..Footprint::default() };
    let replaced = state.files.entry_at(at).map(Footprint::of).unwrap_or_default();
    check_growth(state, &at.owner, old, old.plus(added).plus(made).minus(replaced))
}

/// Checks that a new entry and all paths `below` it stay within the limits, both for the account and for the owner of a shared folder.
/// An entry moved `from` another place may keep the length and depth that it had there.
pub(super) fn check_extent(
    state: &State,
    account: &AccountName,
    path: &FilePath,
    below: Option<&Folder>,
    from: Option<&OwnedPath<'_>>,
) -> Result<(), Rejection> {
    if !legacy::has_limits(state) {
        return Ok(());
    }
    let seen = Extent::of(path.as_str());
    let stored = Extent::of(&state.place(account, path.as_str()).path);
    let new = Extent { bytes: seen.bytes.max(stored.bytes), names: stored.names };
    let old = from.map(|from| Extent::of(&from.path)).unwrap_or_default();
    let fits = |room: Extent| new.fits(room) && below.is_none_or(|folder| folder.fits(new.room_below(room)));
    let limit = FilePath::MAX_LENGTH as u32;
    if new.bytes > old.bytes && !fits(Extent { bytes: limit, names: u32::MAX }) {
        return Err(PathTooLong { limit: limit.into() }.into());
    }
    let limit = state.limits.path_names;
    if new.names > old.names && !fits(Extent { bytes: u32::MAX, names: limit }) {
        return Err(PathTooDeep { limit: limit.into() }.into());
    }
    Ok(())
}

pub(crate) fn check_time(state: &State, client_modified_ms: Option<u64>) -> Result<(), Rejection> {
    let is_late = client_modified_ms.is_some_and(|time_ms| time_ms > TIME_MAX_MS) && legacy::has_limits(state);
    if is_late { Err(TimeTooLate.into()) } else { Ok(()) }
}

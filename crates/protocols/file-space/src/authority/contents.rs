//! Rules that depend on the files themselves: scanner holds, withheld files in shared folders, name conflicts, declared folders, and the quota of a folder's owner.

use std::collections::BTreeSet;

use flotilla_model::{
    AccountName, Entry, FilePath, FileRecord, NameTaken, Protocol, Rejection, Replaces, State, files, routes,
};

use super::operation::Operation;
use crate::codes;
use crate::error_mapping::RETRY_AFTER_S;
use crate::problem::Problem;

/// The maximum number of entries whose scan results are looked up for one move or copy.
const SCANNED_ENTRIES_MAX: usize = 10_000;

pub(super) fn check(state: &State, account: &AccountName, operation: &Operation) -> Result<(), Problem> {
    check_stays(state, account, operation)?;
    check_sources(state, account, operation)?;
    let entry = state.entry(account, operation.path());
    match operation {
        Operation::Read(path) => match entry.and_then(Entry::file) {
            Some(file) if state.contents.is_held(file.blob) => Err(held(path)),
            _ => Ok(()),
        },
        // The log checks the quota again when the file appears, and also for moves and copies.
        Operation::Write { path, length } | Operation::SendPiece { path, length } => {
            Ok(state.check_target(account, path, *length).map(drop)?)
        }
        // An implied folder can be created, as the partner's scripts may always have done.
        Operation::MakeFolder(path) if state.stored_entry(account, path.as_str()).is_some() => {
            Err(Rejection::Files(NameTaken { path: path.clone() }).into())
        }
        Operation::Move { from, to, .. } | Operation::Copy { from, to, is_shallow: false, .. } => {
            check_scanned(state, account, from, to)
        }
        Operation::Copy { from, to, .. } if entry.is_some_and(|entry| entry.file().is_some()) => {
            check_scanned(state, account, from, to)
        }
        Operation::Inspect(_)
        | Operation::Enter(_)
        | Operation::List(_)
        | Operation::Describe(_)
        | Operation::ReadTrees { .. }
        | Operation::MakeFolder(_)
        | Operation::Remove(_)
        | Operation::Copy { .. }
        | Operation::Annotate(_)
        | Operation::Lock { .. } => Ok(()),
    }
}

/// Refuses an operation that would give the account another sender's withheld file.
fn check_sources(state: &State, account: &AccountName, operation: &Operation) -> Result<(), Problem> {
    let path = operation.path();
    match operation {
        Operation::Read(_) | Operation::Copy { is_shallow: true, .. } if state.folder_exists(account, path) => Ok(()),
        Operation::Read(_) | Operation::Copy { .. } | Operation::Move { .. } => check_released(state, account, path),
        Operation::ReadTrees { names, .. } => {
            let paths: BTreeSet<_> = names.iter().map(|name| format!("{path}/{name}")).collect();
            paths.iter().try_for_each(|path| check_released(state, account, path.trim_start_matches('/')))
        }
        _ => Ok(()),
    }
}

/// The refusal is the same for a held, a rejected and an unchecked file, because the verdict concerns only the sender.
pub(crate) fn check_released(state: &State, account: &AccountName, path: &str) -> Result<(), Problem> {
    if state.withheld_in_share(account, path).is_none() {
        return Ok(());
    }
    let subject = if state.folder_exists(account, path) { "a file in " } else { "" };
    let detail = format!("{subject}/{path} has not been released to other accounts");
    Err(Problem::new(&codes::FILE_HELD, detail).retry_after_s(RETRY_AFTER_S))
}

fn is_implied(state: &State, account: &AccountName, path: &str) -> bool {
    state.stored_entry(account, path).is_none() && state.entry(account, path).is_some()
}

/// Refuses to take away a folder that the settings would bring back: a declared one, its parents, and one that is only implied.
fn check_stays(state: &State, account: &AccountName, operation: &Operation) -> Result<(), Problem> {
    let (source, target) = match operation {
        Operation::Remove(path) => (Some(path), None),
        Operation::Move { from, to, replaces } => (Some(from), (*replaces == Replaces::FileOrFolder).then_some(to)),
        Operation::Copy { to, replaces: Replaces::FileOrFolder, .. } => (None, Some(to)),
        _ => return Ok(()),
    };
    let is_declared = |path: &&FilePath| {
        let mut folders = state.settings_of(account).folders();
        let path = path.as_str();
        folders.any(|folder| folder.path.as_str() == path || folder.path.folders().any(|above| above == path))
            && state.folder_exists(account, path)
    };
    let implied = source.filter(|path| is_implied(state, account, path.as_str()));
    match source.into_iter().chain(target).find(is_declared).or(implied) {
        Some(path) => {
            let detail =
                format!("the folder /{path} is set up for this account: it cannot be moved, replaced or removed");
            Err(Problem::new(&codes::NO_RIGHT, detail))
        }
        None => Ok(()),
    }
}

/// Refuses an upload before its first byte, if its folder does not accept the name, or the account refuses files that no route takes.
/// The log checks again when the file is complete, and also at a rename.
///
/// AS2 gets only that check: its path may have got a number, and a message is read to its end anyway.
pub(super) fn check_routable(
    state: &State,
    account: &AccountName,
    protocol: Protocol,
    operation: &Operation,
) -> Result<(), Problem> {
    match operation {
        Operation::Write { path, length } if protocol != Protocol::As2 => {
            files::check_name(state, account, path)?;
            Ok(routes::check_routable(state, account, path, *length)?)
        }
        _ => Ok(()),
    }
}

/// An isolated copy delivers nothing, and is usually deleted after its test.
pub(super) fn check_isolation(state: &State, operation: &Operation) -> Result<(), Problem> {
    let is_upload = matches!(operation, Operation::Write { .. } | Operation::SendPiece { .. });
    if is_upload && state.is_isolated() && state.parameters.asks_when_in_doubt() {
        let detail = "this is a copy for testing a backup, and accepts no uploads: use the usual address";
        return Err(Problem::new(&codes::STANDBY, detail));
    }
    Ok(())
}

fn held(path: &str) -> Problem {
    Problem::new(&codes::FILE_HELD, format!("/{path} has not been scanned yet")).retry_after_s(RETRY_AFTER_S)
}

/// If an account holds its uploads for a scanner, only files that were or will be scanned may enter its shared folders.
fn check_scanned(state: &State, account: &AccountName, from: &FilePath, to: &FilePath) -> Result<(), Problem> {
    let owner = state.owner_of(account, to.as_str());
    let is_guarded = owner != *account && state.settings_of(&owner).hold_until_scanned().is_some();
    if !is_guarded || owner == state.owner_of(account, from.as_str()) {
        return Ok(());
    }
    let mut waiting: Vec<&Entry> = state.entry(account, from.as_str()).into_iter().collect();
    let mut left = SCANNED_ENTRIES_MAX;
    while let Some(entry) = waiting.pop() {
        if let Some(folder) = entry.folder() {
            waiting.extend(folder.entries(None).take(left + 1).map(|(_, entry)| entry));
        }
        if left == 0 || entry.file().is_some_and(|file| !is_scanned(state, file)) {
            let detail =
                format!("/{to} accepts only scanned files, and /{from} has no record of a scan: upload it there");
            return Err(Problem::new(&codes::NO_RIGHT, detail));
        }
        left -= 1;
    }
    Ok(())
}

fn is_scanned(state: &State, file: &FileRecord) -> bool {
    let transfer = state.transfers.get(&file.transfer).filter(|transfer| transfer.blob == file.blob);
    file.length == 0 || state.contents.is_held(file.blob) || transfer.is_some_and(|transfer| transfer.is_scanned())
}

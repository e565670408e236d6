//! Rules that depend on the files themselves: scanner holds, name conflicts, and the quota of a folder's owner.

use flotilla_model::{AccountName, Entry, FilePath, FileRecord, NameTaken, Protocol, Rejection, State, routes};

use super::operation::Operation;
use crate::codes;
use crate::error_mapping::RETRY_AFTER_S;
use crate::problem::Problem;

/// The maximum number of entries whose scan results are looked up for one move or copy.
const SCANNED_ENTRIES_MAX: usize = 10_000;

pub(super) fn check(state: &State, account: &AccountName, operation: &Operation) -> Result<(), Problem> {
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
        Operation::MakeFolder(path) if entry.is_some() => {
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

/// Refuses an upload before its first byte, if the account refuses files that no route takes. The log checks again when the file is
/// complete, and also at a rename.
///
/// AS2 gets only that check: its path may have got a number, and a message is read to its end anyway.
pub(super) fn check_routable(
    state: &State,
    (account, protocol): (&AccountName, Protocol),
    operation: &Operation,
) -> Result<(), Problem> {
    match operation {
        Operation::Write { path, length } if protocol != Protocol::As2 => {
            Ok(routes::check_routable(state, account, path, *length)?)
        }
        _ => Ok(()),
    }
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

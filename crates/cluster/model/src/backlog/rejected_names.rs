//! Finds and removes the further names of contents that a scanner has rejected.
//!
//! No index leads from contents to their names, because a copied folder shares its rows with the original. But a partner who renames or
//! copies a file stays within the account, so the search begins there. The other accounts are searched only if references are left over.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Job, queue_job};
use crate::files::{self, Folder, OwnedPath, Walk, may_have_names};
use crate::ids::BlobId;
use crate::names::AccountName;
use crate::state::State;

/// How many entries a search can visit in the time it takes to change one row.
const VISITS_PER_ITEM: usize = 8;

type Position = (AccountName, String);

/// Queues a search for the names of rejected blobs.
pub(crate) fn queue_names_of(state: &mut State, refused: Vec<BlobId>) {
    let mut by_account: BTreeMap<Option<AccountName>, Vec<BlobId>> = BTreeMap::new();
    for blob in refused {
        // Logs from before the history search all accounts, even if they have the formats of release 0.10.
        let row = state.files.quarantine().get(&blob).filter(|_| state.history.is_begun());
        let owner = row.map(|row| state.owner_of(&row.original.account, row.original.file.path.as_str()));
        by_account.entry(owner).or_default().push(blob);
    }
    for (account, blobs) in by_account {
        if let Some(job) = join_waiting_search(state, account, blobs) {
            queue_job(state, job);
        }
    }
}

/// One search covers all blobs that are rejected before it starts. Returns a new job if no search of this account, or of all, is waiting.
fn join_waiting_search(state: &mut State, within: Option<AccountName>, mut refused: Vec<BlobId>) -> Option<Job> {
    let waiting = state.backlog.jobs.iter().find_map(|(number, job)| {
        let blobs = match job {
            Job::DropNames { blobs, after: None } if within.is_none() => blobs,
            Job::DropOwnNames { blobs, account, after: None } if within.as_ref() == Some(account) => blobs,
            _ => return None,
        };
        (blobs.len() < state.limits.run_files).then_some((*number, blobs))
    });
    let number = waiting.map(|(number, blobs)| {
        refused.extend(blobs.iter());
        number
    });
    refused.sort_unstable();
    refused.dedup();
    let blobs = Arc::new(refused);
    let job = match within {
        Some(account) => Job::DropOwnNames { blobs, account, after: None },
        None => Job::DropNames { blobs, after: None },
    };
    let Some(number) = number else { return Some(job) };
    state.backlog.jobs.insert(number, job);
    None
}

/// The search misses a file that a partner moves into a part of the tree that was already searched. The file's contents stay held, so
/// it still cannot be read or listed.
pub(super) fn drop_names(
    state: &mut State,
    blobs: Arc<Vec<BlobId>>,
    after: Option<Position>,
    items: &mut usize,
) -> Option<Job> {
    let tops = state.files.tops().filter(|(account, _)| after.as_ref().is_none_or(|(first, _)| *account >= first));
    let (found, stop) = search(state, &blobs, tops, after.as_ref(), items);
    found.iter().for_each(|at| files::drop_file_at(state, at));
    stop.map(|stop| Job::DropNames { blobs, after: Some(stop) })
}

pub(super) fn drop_own_names(
    state: &mut State,
    blobs: Arc<Vec<BlobId>>,
    account: AccountName,
    after: Option<String>,
    items: &mut usize,
) -> Option<Job> {
    let top = state.folder(&account, "").map(|top| (&account, top));
    let after = after.map(|path| (account.clone(), path));
    let (found, stop) = search(state, &blobs, top.into_iter(), after.as_ref(), items);
    found.iter().for_each(|at| files::drop_file_at(state, at));
    if let Some((_, path)) = stop {
        return Some(Job::DropOwnNames { blobs, account, after: Some(path) });
    }
    let left: Vec<BlobId> = blobs.iter().copied().filter(|blob| may_have_names(state, *blob)).collect();
    if !left.is_empty()
        && let Some(job) = join_waiting_search(state, None, left)
    {
        state.backlog.append(job);
    }
    None
}

/// Returns the names that were found, and where the search has stopped for lack of `items`.
fn search<'a>(
    state: &State,
    blobs: &[BlobId],
    tops: impl Iterator<Item = (&'a AccountName, &'a Folder)>,
    after: Option<&Position>,
    items: &mut usize,
) -> (Vec<OwnedPath<'static>>, Option<Position>) {
    let mut found = Vec::new();
    let mut stop = None;
    let mut visits = *items * VISITS_PER_ITEM;
    'accounts: for (account, top) in tops {
        let behind = after.filter(|(first, _)| first == account).map(|(_, path)| path.as_str());
        let mut walk = Walk::after(top, behind);
        while let Some(entry) = walk.next() {
            let is_refused = |blob: BlobId| blobs.binary_search(&blob).is_ok() && state.contents.is_held(blob);
            if entry.file().is_some_and(|file| is_refused(file.blob)) {
                found.push(OwnedPath { owner: account.clone(), path: walk.path().to_owned().into() });
                visits = visits.saturating_sub(VISITS_PER_ITEM * walk.depth());
            }
            visits = visits.saturating_sub(1);
            if visits == 0 {
                stop = Some((account.clone(), walk.path().to_owned()));
                break 'accounts;
            }
        }
    }
    *items = visits / VISITS_PER_ITEM;
    (found, stop)
}

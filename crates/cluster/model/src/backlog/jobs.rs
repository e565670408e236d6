//! Work that is proportional to the size of a folder, a run or a table. The command that causes it only queues it, and each later command
//! does a small part.
//!
//! Updates of blob references have their own queue, in `recount`.

use std::ops::Bound;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Backlog;
use super::staging::StagedPart;
use crate::command::EncodedCommand;
use crate::files::{self, OwnedPath, Walk};
use crate::ids::{BlobId, EventId, NodeId, TransferId, WorkerId};
use crate::names::{AccountName, EventKey};
use crate::queue::StepReport;
use crate::state::State;
use crate::transfers::{self, AddressedNote};
use crate::{NewAccount, contents, legacy};

/// The number of queued reference-update rows that a tick processes while the cluster uses the formats of release 0.8.
const ROWS_PER_TICK: usize = 16;
/// Beyond this many jobs, a command that adds a job also finishes the oldest one. A pause is better than an unbounded queue.
const JOBS_MAX: usize = 1024;
/// How many entries a search can visit in the time it takes to change one row.
const VISITS_PER_ITEM: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Job {
    /// Removes former members from the holders of the blobs after `after`.
    DropHolders { after: Option<BlobId> },
    /// Removes all names of the blobs that a scanner has rejected. `blobs` is sorted.
    DropNames { blobs: Arc<Vec<BlobId>>, after: Option<(AccountName, String)> },
    /// Adds the reports of a run's steps to the transfers of its files, starting with the last.
    Report { transfers: Vec<TransferId>, worker: (NodeId, WorkerId), reports: Vec<StepReport> },
    /// Deletes the idempotency keys of a removed account. They are ignored in the meantime.
    DropKeys { account: AccountName, up_to: EventId, after: Option<EventKey> },
    /// Waits for the command that finishes its import. Other commands skip it.
    ImportPart(StagedPart<NewAccount>),
    /// Adds notes to the transfers of a run's files, starting with the last.
    Notes(Vec<AddressedNote>),
    /// Waits for the command that commits its batch. Other commands skip it.
    BatchPart(StagedPart<EncodedCommand>),
    /// Removes an account's files from the archive.
    DropArchived(crate::file_archive::ArchiveRemoval),
}

impl State {
    /// Whether there is work left for later commands. Ticks are sent four times a second until it is done.
    pub fn has_backlog(&self) -> bool {
        !self.contents.recounts().is_empty() || self.backlog.next_job().is_some()
    }
}

impl Backlog {
    fn next_job(&self) -> Option<u64> {
        self.jobs
            .iter()
            .find(|(_, job)| !matches!(job, Job::ImportPart(_) | Job::BatchPart(_)))
            .map(|(number, _)| *number)
    }
}

pub(crate) fn work_off(state: &mut State, is_tick: bool) {
    if !state.has_backlog() {
        return;
    }
    if !legacy::has_limits(state) {
        return contents::recount_rows(state, if is_tick { ROWS_PER_TICK } else { 1 });
    }
    let items = if is_tick { state.limits.backlog_per_tick } else { state.limits.backlog_per_command };
    let items = if state.contents.recounts().is_empty() || state.backlog.next_job().is_none() {
        items
    } else {
        items.div_ceil(2)
    };
    contents::recount(state, items);
    work_on_jobs(state, items);
}

pub(crate) fn queue_job(state: &mut State, job: Job) {
    let last = state.backlog.jobs.last().map_or(0, |(number, _)| *number);
    state.backlog.jobs.insert(last + 1, job);
    while state.backlog.jobs.len() > JOBS_MAX {
        work_on_jobs(state, state.limits.backlog_per_tick);
    }
}

/// Queues a search for the names of rejected blobs. One search covers all blobs that are rejected before it starts.
pub(crate) fn queue_names_of(state: &mut State, mut refused: Vec<BlobId>) {
    if refused.is_empty() {
        return;
    }
    let waiting = state.backlog.jobs.iter().find_map(|(number, job)| match job {
        Job::DropNames { blobs, after: None } if blobs.len() < state.limits.run_files => Some((*number, blobs)),
        _ => None,
    });
    let number = waiting.map(|(number, blobs)| {
        refused.extend(blobs.iter());
        number
    });
    refused.sort_unstable();
    refused.dedup();
    let job = Job::DropNames { blobs: Arc::new(refused), after: None };
    match number {
        Some(number) => state.backlog.jobs.insert(number, job),
        None => queue_job(state, job),
    }
}

fn work_on_jobs(state: &mut State, mut items: usize) {
    while items > 0 {
        let Some(number) = state.backlog.next_job() else { return };
        let Some(job) = state.backlog.jobs.remove(&number) else { return };
        let rest = match Arc::unwrap_or_clone(job) {
            Job::DropHolders { after } => drop_holders(state, after, &mut items),
            Job::DropNames { blobs, after } => drop_names(state, blobs, after, &mut items),
            Job::DropKeys { account, up_to, after } => state.queue.drop_keys(account, up_to, after, &mut items),
            Job::Notes(notes) => transfers::work_on_notes(state, notes, &mut items),
            Job::DropArchived(removal) => crate::file_archive::work_on_removal(state, removal, &mut items),
            part @ (Job::ImportPart(_) | Job::BatchPart(_)) => Some(part),
            Job::Report { mut transfers, worker, reports } => {
                while let Some(transfer) = transfers.pop_if(|_| items > 0) {
                    transfers::report_to_transfer(state, transfer, worker, &reports);
                    items = items.saturating_sub(2 * (1 + reports.len()));
                }
                (!transfers.is_empty()).then_some(Job::Report { transfers, worker, reports })
            }
        };
        if let Some(rest) = rest {
            return state.backlog.jobs.insert(number, rest);
        }
    }
}

fn drop_holders(state: &mut State, after: Option<BlobId>, items: &mut usize) -> Option<Job> {
    let rows = state.contents.range((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
    let blobs: Vec<BlobId> = rows.take(*items).map(|(blob, _)| *blob).collect();
    blobs.iter().for_each(|blob| drop_former_holders(state, *blob));
    *items -= blobs.len();
    (*items == 0).then(|| Job::DropHolders { after: blobs.last().copied() })
}

/// Removes former members from the holders of one blob.
pub(crate) fn drop_former_holders(state: &mut State, blob: BlobId) {
    let members = &state.members;
    if state.contents.get(&blob).is_some_and(|row| !row.holders.iter().all(|node| members.contains(node))) {
        state.contents.change_holders(blob, |holders| holders.retain(|node| members.contains(node)));
    }
}

/// The search misses a file that a partner moves into a part of the tree that was already searched. The file's contents stay held, so
/// it still cannot be read or listed.
fn drop_names(
    state: &mut State,
    blobs: Arc<Vec<BlobId>>,
    after: Option<(AccountName, String)>,
    items: &mut usize,
) -> Option<Job> {
    let (mut found, mut stop, mut visits) = (Vec::new(), None, *items * VISITS_PER_ITEM);
    let tops = state.files.tops().filter(|(account, _)| after.as_ref().is_none_or(|(first, _)| *account >= first));
    'accounts: for (account, top) in tops {
        let behind = after.as_ref().filter(|(first, _)| first == account).map(|(_, path)| path.as_str());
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
    found.iter().for_each(|at| files::drop_file_at(state, at));
    stop.map(|stop| Job::DropNames { blobs, after: Some(stop) })
}

//! Work that is proportional to the size of a folder, a run or a table. The command that causes it only queues it, and each later command
//! does a small part.
//!
//! Updates of blob references have their own queue, in `recount`.

use std::ops::Bound;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Backlog;
use super::rejected_names::{drop_names, drop_own_names};
use super::staging::StagedPart;
use crate::command::EncodedCommand;
use crate::contents::drop_former_holders;
use crate::ids::{BlobId, EventId, NodeId, TransferId, WorkerId};
use crate::names::{AccountName, EventKey};
use crate::state::State;
use crate::step_report::StepReport;
use crate::transfers::{self, AddressedNote};
use crate::{NewAccount, contents, legacy};

/// The number of queued reference-update rows that a tick processes while the cluster uses the formats of release 0.8.
const ROWS_PER_TICK: usize = 16;
/// Beyond this many jobs, a command that adds a job also finishes the next one. A pause is better than an unbounded queue.
const JOBS_MAX: usize = 1024;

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
    /// Like `DropNames`, within the account that received the blobs. Leaves blobs that have further names to `DropNames`.
    DropOwnNames { blobs: Arc<Vec<BlobId>>, account: AccountName, after: Option<String> },
    /// Gives the transfers of a large folder's waiting files their new paths.
    FollowFolder(crate::files::MovedFolder),
}

impl State {
    /// Whether there is work left for later commands. Ticks are sent four times a second until it is done.
    pub fn has_backlog(&self) -> bool {
        !self.contents.recounts().is_empty() || next_job(self).is_some() || self.gate.is_adopting()
    }
}

impl Backlog {
    pub(super) fn append(&mut self, job: Job) {
        let last = self.jobs.last().map_or(0, |(number, _)| *number);
        self.jobs.insert(last + 1, job);
    }
}

/// The oldest job, except that a walk over all blobs or all names comes last. Such a walk takes minutes, in which the jobs behind it
/// would reach [`JOBS_MAX`] and make one command finish it. Logs from before the history replay in the strict order.
fn next_job(state: &State) -> Option<u64> {
    let jobs = || state.backlog.jobs.iter().filter(|(_, job)| !matches!(job, Job::ImportPart(_) | Job::BatchPart(_)));
    let comes_last = |job: &Job| {
        state.history.is_begun()
            && matches!(job, Job::DropHolders { .. } | Job::DropNames { .. } | Job::FollowFolder(_))
    };
    jobs().find(|(_, job)| !comes_last(job)).or_else(|| jobs().next()).map(|(number, _)| *number)
}

pub(crate) fn work_off(state: &mut State, is_tick: bool) {
    if !state.has_backlog() {
        return;
    }
    if !legacy::has_limits(state) {
        return contents::recount_rows(state, if is_tick { ROWS_PER_TICK } else { 1 });
    }
    let items = if is_tick { state.limits.backlog_per_tick } else { state.limits.backlog_per_command };
    let items =
        if state.contents.recounts().is_empty() || next_job(state).is_none() { items } else { items.div_ceil(2) };
    contents::recount(state, items);
    work_on_jobs(state, items);
}

pub(crate) fn queue_job(state: &mut State, job: Job) {
    state.backlog.append(job);
    while state.backlog.jobs.len() > JOBS_MAX {
        work_on_jobs(state, state.limits.backlog_per_tick);
    }
}

fn work_on_jobs(state: &mut State, mut items: usize) {
    while items > 0 {
        let Some(number) = next_job(state) else { return };
        let Some(job) = state.backlog.jobs.remove(&number) else { return };
        let rest = match Arc::unwrap_or_clone(job) {
            Job::DropHolders { after } => drop_holders(state, after, &mut items),
            Job::DropNames { blobs, after } => drop_names(state, blobs, after, &mut items),
            Job::DropOwnNames { blobs, account, after } => drop_own_names(state, blobs, account, after, &mut items),
            Job::DropKeys { account, up_to, after } => state.queue.drop_keys(account, up_to, after, &mut items),
            Job::FollowFolder(moved) => crate::files::follow_folder(state, moved, &mut items),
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

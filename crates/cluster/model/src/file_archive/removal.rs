//! Removes files from the archive: when their time is over, or when an administrator asks. A change of the settings removes nothing.

use std::ops::Bound;

use serde::{Deserialize, Serialize};

use super::archived_file::ArchivedFile;
use crate::backlog::{self, Job};
use crate::ids::{BlobId, TransferId};
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::transfers::Transfer;
use crate::{NoSuchArchivedFile, contents};

/// How many rows a removal can pass over in the time it takes to remove one.
const VISITS_PER_ITEM: usize = 8;

/// The files that an administrator removes. Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ArchiveSelection {
    One(u64),
    /// Also covers the files of removed accounts with this name.
    OfAccount {
        account: AccountName,
        before_ms: u64,
    },
    /// Like `OfAccount`, with the files that were sent to the account or to its site, and the received files from which those were made.
    WithDeliveries {
        account: AccountName,
        site: Option<String>,
        before_ms: u64,
    },
}

/// The part of a removal that later commands do.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct ArchiveRemoval {
    selection: ArchiveSelection,
    /// The rows up to this one have been examined.
    after: u64,
    /// Later rows were added after the request.
    last: u64,
}

impl ArchiveSelection {
    /// Leaves out a site that another account has too, because its files may be that account's. Reads every account.
    pub fn with_deliveries(state: &State, account: AccountName, before_ms: u64) -> Self {
        let site = state.settings_of(&account).site().cloned();
        let mut others = state.partners.accounts().iter().filter(|(name, _)| **name != account);
        let site = site.filter(|site| others.all(|(name, _)| state.settings_of(name).site() != Some(site)));
        Self::WithDeliveries { account: account.clone(), site: site.map(|site| site.to_string()), before_ms }
    }

    /// Whether the removal takes this file, possibly as the source of a delivery.
    pub fn removes(&self, state: &State, number: u64, row: &ArchivedFile) -> bool {
        let is_source = || state.archive.of_transfer(row.transfer).any(|(_, sent)| self.covers_delivery(sent));
        self.covers(number, row) || (row.delivery().is_none() && is_source())
    }

    fn covers_delivery(&self, row: &ArchivedFile) -> bool {
        let Self::WithDeliveries { account, site, before_ms } = self else { return false };
        let Some(to) = row.delivery().map(|delivery| &delivery.destination) else { return false };
        let wanted = if to.is_account { Some(account.as_str()) } else { site.as_deref() };
        wanted == Some(to.name.as_str()) && row.at_ms < *before_ms
    }

    pub fn covers(&self, number: u64, row: &ArchivedFile) -> bool {
        match self {
            Self::One(wanted) => *wanted == number,
            Self::WithDeliveries { account, before_ms, .. } => {
                (row.account == *account && row.at_ms < *before_ms) || self.covers_delivery(row)
            }
            Self::OfAccount { account, before_ms } => row.account == *account && row.at_ms < *before_ms,
        }
    }

    pub(crate) fn in_words(&self) -> String {
        match self {
            Self::One(number) => format!("archived file {number}"),
            Self::OfAccount { account, .. } => format!("archived files of {account}"),
            Self::WithDeliveries { account, .. } => format!("archived files of and for {account}"),
        }
    }
}

pub(super) fn remove_file(state: &mut State, number: u64) {
    if let Some(blob) = state.archive.take(number) {
        contents::release_content(state, blob);
    }
}

/// Ends up to `most` files whose time is over. A file stays if its account now asks for a longer time.
pub(crate) fn expire(state: &mut State, most: usize) {
    if state.keeps_expired_data() {
        return;
    }
    for _ in 0..most {
        let first = state.archive.index.by_expiry.first().filter(|(until_ms, _)| *until_ms <= state.header.clock_ms);
        let Some((number, row)) = first.and_then(|(_, number)| Some((*number, state.archive.get(number)?))) else {
            return;
        };
        if row.kept_until_ms(state) > state.header.clock_ms {
            let longer = ArchivedFile { days: row.days_now(state), ..row.clone() };
            state.archive.put(number, longer);
        } else {
            remove_file(state, number);
        }
    }
}

pub(crate) fn remove_selected(state: &mut State, selection: &ArchiveSelection) -> Result<Outcome, Rejection> {
    match selection {
        ArchiveSelection::One(number) if state.archive.contains(number) => remove_file(state, *number),
        ArchiveSelection::One(number) => return Err(NoSuchArchivedFile { number: *number }.into()),
        ArchiveSelection::OfAccount { .. } | ArchiveSelection::WithDeliveries { .. } => {
            let last = state.archive.last().map_or(0, |(number, _)| *number);
            backlog::queue_job(
                state,
                Job::DropArchived(ArchiveRemoval { selection: selection.clone(), after: 0, last }),
            );
        }
    }
    Ok(Outcome::Done)
}

/// Processes up to `items` items of a job, and returns the remainder.
pub(crate) fn work_on_removal(state: &mut State, mut job: ArchiveRemoval, items: &mut usize) -> Option<Job> {
    let mut visits = *items * VISITS_PER_ITEM;
    let mut found = Vec::new();
    let rows = state.archive.range((Bound::Excluded(job.after), Bound::Unbounded));
    for (number, row) in rows.take_while(|(number, _)| **number <= job.last) {
        let is_covered = job.selection.covers(*number, row);
        found.extend(is_covered.then_some(*number));
        if job.selection.covers_delivery(row) {
            found.extend(state.archive.received(row.transfer).map(|(source, _)| source));
        }
        visits = visits.saturating_sub(if is_covered { VISITS_PER_ITEM } else { 1 });
        job.after = *number;
        if visits == 0 {
            break;
        }
    }
    *items = visits / VISITS_PER_ITEM;
    found.into_iter().for_each(|number| remove_file(state, number));
    (visits == 0).then_some(Job::DropArchived(job))
}

/// Removes a received file that was deleted from the quarantine, so that the archive keeps no malware.
pub(crate) fn drop_rejected(state: &mut State, transfer: TransferId, blob: BlobId) {
    if let Some((number, _)) = state.archive.received(transfer).filter(|(_, row)| row.blob == blob) {
        remove_file(state, number);
    }
}

/// Drops the row that a waiting file has outside the transfer log, once only the archive has the file. The row of a rejected file stays,
/// because its resubmission needs another approval.
pub(crate) fn note_release(state: &mut State, blob: BlobId) {
    if state.archive.references_to(blob) > 0
        && !state.has_live_contents(blob)
        && let Some(row) = state.contents.take_waiting_transfer(blob).filter(Transfer::is_rejected)
    {
        state.contents.keep_waiting_transfer(row);
    }
}

//! Finds the rows that a receipt needs, in the state or in the history.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

use flotilla_history::{Coverage, Hint, History, Order, Query};
use flotilla_model::{Activity, NameScope, State, StepReport, Transfer, TransferId};

use crate::reader::Reader;

/// A download has its time from another node than the upload.
const CLOCKS_DIFFER_MS: u64 = 600_000;
/// The number of parts of one file that are followed.
const PARTS_MAX: usize = 1000;
/// A receipt has no cursor, so a search for downloads that has reached its bound is continued, up to this many times.
const SEARCHES_MAX: usize = 5;

/// All records of a cluster. Reading them may block.
#[derive(Clone, Copy)]
pub struct Records<'a> {
    pub state: &'a State,
    pub history: &'a History,
}

impl Records<'_> {
    /// The transfer that answers for a file. The first part of a file shares the fate of the whole. The result is itself continued if a
    /// later part cannot be read.
    pub(crate) fn whole(self, row: &Transfer) -> Cow<'_, Transfer> {
        self.whole_after(row, &mut None)
    }

    /// Like [`Self::whole`]. A list meets the parts of a file from the last to the first, so `known` keeps one part's id and its result.
    pub(crate) fn whole_after<'r>(
        self,
        row: &'r Transfer,
        known: &mut Option<(TransferId, Transfer)>,
    ) -> Cow<'r, Transfer> {
        let mut whole = Cow::Borrowed(row);
        for _ in 0..PARTS_MAX {
            let Some(next) = whole.continued_by().filter(|next| *next > whole.id) else { break };
            let found = known.take_if(|(id, _)| *id == next).map(|(_, result)| result);
            let Some(later) = found.or_else(|| self.history.transfer(self.state, next).0) else { break };
            whole = Cow::Owned(later);
        }
        if let Cow::Owned(result) = &whole {
            *known = Some((row.id, result.clone()));
        }
        whole
    }

    /// The first `most` downloads of a transfer's file, or of files that steps made from it, and whether there are more.
    pub fn downloads_of(self, row: &Transfer, most: usize) -> (Vec<Activity>, bool, Coverage) {
        let archives = archive_paths(row);
        let by_name = archives.iter().map(|path| Hint::Name((*path).to_owned()));
        let mut query = Query {
            order: Order::OldestFirst,
            since_ms: Some(row.stored_ms.saturating_sub(CLOCKS_DIFFER_MS)),
            hint: Hint::OneOf(by_name.chain([Hint::Blob(row.blob), Hint::Source(row.id)]).collect()),
            ..Query::default()
        };
        let mut downloads = Vec::new();
        let mut has_more = false;
        let mut packed = BTreeMap::new();
        let mut visit = |_: u64, done: &Activity| {
            // Rows from before release 0.9 name only the contents, and only if they were downloaded completely.
            if done.fetched == Some(row.blob)
                || done.downloaded_file().is_some_and(|file| file.transfer == row.id)
                || (archives.contains(&done.path.as_str()) && self.was_packed_with(row, done, &mut packed))
            {
                has_more = downloads.len() == most;
                if has_more {
                    return ControlFlow::Break(());
                }
                downloads.push(done.clone());
            }
            ControlFlow::Continue(())
        };
        let mut coverage = Coverage::default();
        for _ in 0..SEARCHES_MAX {
            coverage.resume_after = None;
            coverage.merge(self.history.activity(self.state, &query, &mut visit));
            query.after = coverage.resume_after;
            if query.after.is_none() {
                break;
            }
        }
        coverage.begins_ms = coverage.begins_ms.filter(|begins_ms| *begins_ms >= row.stored_ms);
        (downloads, has_more || coverage.resume_after.is_some(), coverage)
    }

    /// Whether a download names a transfer that the same run of a step has packed. An archive names only the first of its transfers.
    fn was_packed_with(self, row: &Transfer, done: &Activity, known: &mut BTreeMap<TransferId, bool>) -> bool {
        let Some(file) = done.downloaded_file() else { return false };
        *known.entry(file.transfer).or_insert_with(|| {
            let (first, _) = self.history.transfer(self.state, file.transfer);
            first.is_some_and(|first| packings(row).any(|own| packings(&first).any(|other| is_same_run(own, other))))
        })
    }

    /// A query for the reader's rows. A partner's query covers only the time of its own account.
    pub(crate) fn query_of(self, reader: &Reader) -> Query {
        let Reader::Partner(login) = reader else { return Query::default() };
        Query {
            owner: Some(self.state.partners.account_of(login).clone()),
            since_ms: self.state.login(login).map(|login| login.account.created_ms),
            ..Query::default()
        }
    }
}

fn packings(row: &Transfer) -> impl Iterator<Item = &StepReport> {
    crate::history::succeeded(row, "compress")
}

fn is_same_run(one: &StepReport, other: &StepReport) -> bool {
    one.node == other.node && one.worker == other.worker && one.started_ms == other.started_ms
}

/// The paths in accounts under which an archive with the file may lie.
fn archive_paths(row: &Transfer) -> Vec<&str> {
    let is_packed = packings(row).next().is_some();
    let names = row.names().iter().filter(|name| is_packed && matches!(name.place, NameScope::Account(_)));
    names.map(|name| name.path.as_str()).collect()
}

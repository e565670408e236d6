//! The old site's last state, and the evidence of what has changed in it since the reserve's last entry.
//!
//! The state at that entry decides exactly, but the old log may have been compacted past it. A rename leaves no time in a file's record, so
//! the feed, the activity log and the times of folders then stand in for it.

use std::collections::{BTreeMap, BTreeSet};

use crate::files::FileRecord;
use crate::ids::{EventId, TransferId};
use crate::names::{AccountName, FilePath};
use crate::queue::EventRecord;
use crate::recovery::promotion::Promotion;
use crate::state::State;
use crate::tracking::{ActivityKind, FeedFact, TransferChange};
use crate::transfers::Transfer;

/// The places that partners have renamed, copied or created since a time, by their owners' paths.
pub(super) struct NamedPlaces(BTreeMap<AccountName, BTreeSet<String>>);

impl NamedPlaces {
    pub(super) fn since(state: &State, since_ms: u64) -> Self {
        let mut places: BTreeMap<AccountName, BTreeSet<String>> = BTreeMap::new();
        for row in state.tracking.activity().values().filter(|row| row.at_ms >= since_ms && row.failure.is_none()) {
            let path = match (row.kind, &row.target) {
                (ActivityKind::Rename | ActivityKind::Copy, Some(target)) => target,
                (ActivityKind::MakeFolder, _) => &row.path,
                _ => continue,
            };
            let at = state.place(&row.account, path);
            places.entry(at.owner).or_default().insert(at.path.into_owned());
        }
        Self(places)
    }

    /// Whether the path, or a folder above it, is such a place.
    pub(super) fn cover(&self, owner: &AccountName, path: &FilePath) -> bool {
        self.0.get(owner).is_some_and(|paths| path.folders().chain([path.as_str()]).any(|one| paths.contains(one)))
    }
}

/// The unfinished events that work on each transfer's files.
pub(super) struct RunsOfTransfers(BTreeMap<TransferId, Vec<EventId>>);

impl RunsOfTransfers {
    pub(super) fn of(state: &State) -> Self {
        let mut runs: BTreeMap<TransferId, Vec<EventId>> = BTreeMap::new();
        for event in state.queue.events().values() {
            transfers_of_run(state, event).into_iter().for_each(|id| runs.entry(id).or_default().push(event.id));
        }
        Self(runs)
    }

    pub(super) fn get(&self, transfer: TransferId) -> &[EventId] {
        self.0.get(&transfer).map_or(&[], Vec::as_slice)
    }

    pub(super) fn transfers(&self) -> impl Iterator<Item = TransferId> {
        self.0.keys().copied()
    }
}

/// The event's own transfer, and those of all files that its run has worked on.
pub(super) fn transfers_of_run(state: &State, event: &EventRecord) -> BTreeSet<TransferId> {
    let noted =
        state.runs.rows().get(&event.id).and_then(|run| run.notes.get()).into_iter().flat_map(|notes| &notes.transfers);
    let present = state.runs.files().get(&event.id).into_iter().flatten().map(|one| &one.file.transfer);
    noted.chain(present).chain(event.file().map(|file| &file.transfer)).copied().collect()
}

/// The file that an account owns at this path. Shared folders are not followed.
pub(super) fn own_file<'a>(state: &'a State, owner: &AccountName, path: &FilePath) -> Option<&'a FileRecord> {
    state.files.top(owner)?.entry(path.as_str())?.file()
}

/// The last state of a site that its reserve has replaced.
pub struct OldSiteState {
    pub state: State,
    pub promotion: Promotion,
    /// Whether the logs of all full nodes were read. Otherwise the site may have continued after this state.
    pub is_complete: bool,
    /// The state at the reserve's last entry.
    pub(super) base: Option<State>,
    pub(super) named: NamedPlaces,
    pub(super) runs: RunsOfTransfers,
    finally_named: BTreeSet<TransferId>,
}

impl State {
    /// Puts a row of the history back into the log, with its waiting changes, unless the log has it. This is only for the state of an old
    /// site, which has no log of commands any more.
    pub fn recall_transfer(&mut self, row: &Transfer) {
        crate::transfers::return_to_log(self, row.id);
        if !self.transfers.contains(&row.id) {
            self.transfers.add(row.clone());
            self.transfers.index_transfer(row.id);
            crate::history::apply_amendments(self, row.id);
        }
    }
}

impl OldSiteState {
    /// `base` is the old site's state at the reserve's last entry, if its log still reaches back that far.
    pub fn new(mut state: State, base: Option<State>, promotion: Promotion, is_complete: bool) -> Self {
        // The plan reads only the log, which the row of a waiting or quarantined file may have left.
        let waiting = crate::transfers::waiting_transfers(&state).values();
        let changed: Vec<_> = waiting.filter(|row| row.is_needed_after(&promotion)).map(|row| row.id).collect();
        changed.into_iter().for_each(|id| crate::transfers::return_to_log(&mut state, id));

        // The reserve may have had an entry that the old site has since replaced.
        let base =
            base.filter(|base| (base.clock_ms(), base.last_transfer()) == (promotion.left_ms, promotion.last_transfer));
        let recent = state.tracking.feed().values().rev().take_while(|entry| entry.at_ms > promotion.left_ms);
        let finally_named = recent.filter_map(|entry| match &entry.fact {
            FeedFact::Transfer { change: TransferChange::Renamed, row } => Some(row.id),
            _ => None,
        });
        let finally_named = finally_named.collect();
        let runs = RunsOfTransfers::of(&state);
        let named = NamedPlaces::since(&state, promotion.left_ms + 1);
        Self { state, promotion, is_complete, base, named, runs, finally_named }
    }

    /// Whether this state is older than the reserve's. It then proves nothing about a file that it lacks.
    pub fn is_behind(&self) -> bool {
        self.state.clock_ms() < self.promotion.left_ms || self.state.last_transfer() < self.promotion.last_transfer
    }

    pub(super) fn is_late(&self, transfer: TransferId) -> bool {
        transfer.recorded() > self.promotion.last_transfer
    }

    /// Whether the file got this name after the reserve's last entry.
    pub fn has_late_name(&self, owner: &AccountName, path: &FilePath, file: &FileRecord) -> bool {
        if self.is_late(file.transfer) || !self.promotion.is_forced {
            return self.is_late(file.transfer);
        }
        if let Some(base) = &self.base {
            return own_file(base, owner, path).is_none_or(|former| former.blob != file.blob);
        }
        // A file that replaces another can be dated ahead of the cluster's time.
        let is_old_upload = self.state.transfers.get(&file.transfer).is_some_and(|row| {
            row.blob == file.blob && row.account == *owner && row.path == *path && !self.has_late_record(row)
        });
        (file.arrived_ms > self.promotion.left_ms && !is_old_upload)
            || self.finally_named.contains(&file.transfer)
            || self.named.cover(owner, path)
    }

    /// Whether the transfer arrived or was processed after the reserve's last entry.
    pub fn has_late_record(&self, row: &Transfer) -> bool {
        if self.is_late(row.id) || !self.promotion.is_forced {
            return self.is_late(row.id);
        }
        let event_of = |state: &State| {
            row.event.and_then(|id| state.queue.events().get(&id)).map(|event| (event.attempt, event.next_step))
        };
        if let Some(base) = &self.base {
            return base.transfers.get(&row.id) != Some(row) || event_of(base) != event_of(&self.state);
        }
        let left_ms = self.promotion.left_ms;
        let event = row.event.and_then(|id| self.state.queue.events().get(&id));
        self.finally_named.contains(&row.id)
            || row.ended_ms.is_some_and(|ended_ms| ended_ms > left_ms)
            || row.steps.iter().any(|report| report.started_ms > left_ms)
            || event.is_some_and(|event| event.created_ms > left_ms || event.attempt > 0)
    }
}

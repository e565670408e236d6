//! Changes that do not fit in one log entry: batches and imports of accounts.
//!
//! Such a change is staged in parts that nothing else reads. One small command then applies all parts, or none. If that command never
//! arrives, the parts expire.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Backlog;
use super::jobs::{Job, queue_job};
use crate::NewAccount;
use crate::command::{Command, EncodedCommand};
use crate::outcome::Rejection;
use crate::state::State;

/// Leaves room for the other fields of the command.
pub(crate) const PART_BYTES_MAX: usize = Command::BYTES_MAX - 1024;
const PART_LIFETIME_MS: u64 = 10 * 60_000;

/// Persisted by position.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct StagedPart<T> {
    /// The random number of the change.
    change: u128,
    part: u32,
    items: Vec<T>,
    staged_ms: u64,
}

/// The items of one kind of change.
pub(crate) trait Stageable: Clone + 'static {
    /// The limit on the items of one change.
    const BYTES_MAX: usize;
    /// The limit on the parts of all unfinished changes of this kind. Beyond it, the oldest part is dropped and its change is rejected.
    const PARTS_MAX: usize;

    /// The room that the item takes in a part.
    fn staged_bytes(&self) -> usize;
    /// The rejection of an item that is larger than a part.
    fn too_long(&self) -> Rejection;
    /// The rejection of a change that exceeds a limit.
    fn too_large() -> Rejection;
    fn staging_command(change: u128, part: u32, items: Vec<Self>, now_ms: u64) -> Command;
    fn job_of(part: StagedPart<Self>) -> Job;
    fn part_in(job: &Job) -> Option<&StagedPart<Self>>;
}

/// Divides the items among the commands that stage them.
pub(crate) fn in_parts<T: Stageable>(
    items: impl Iterator<Item = T>,
    change: u128,
    now_ms: u64,
) -> Result<Vec<Command>, Rejection> {
    let mut parts: Vec<Vec<T>> = Vec::new();
    let mut room: usize = 0;
    let mut total: usize = 0;
    for item in items {
        let bytes = item.staged_bytes();
        if bytes > PART_BYTES_MAX {
            return Err(item.too_long());
        }
        match parts.last_mut().filter(|_| bytes <= room) {
            Some(part) => part.push(item),
            None => {
                parts.push(vec![item]);
                room = PART_BYTES_MAX;
            }
        }
        (room, total) = (room - bytes, total + bytes);
    }
    if total > T::BYTES_MAX {
        return Err(T::too_large());
    }
    Ok((0..).zip(parts).map(|(part, items)| T::staging_command(change, part, items, now_ms)).collect())
}

impl Backlog {
    /// The items of a change in their order. `None` unless exactly `parts` parts are staged.
    pub(crate) fn staged_items<T: Stageable>(&self, change: u128, parts: u32) -> Option<Vec<&T>> {
        let staged = self.parts_of_change::<T>(change);
        staged.keys().copied().eq(0..parts).then(|| staged.into_values().flatten().collect())
    }

    /// The time of the latest part of a batch or an import. `None` if no part is staged.
    pub(crate) fn batch_staged_ms(&self, batch: u128) -> Option<u64> {
        let own = self.staged_parts::<EncodedCommand>().filter(|(_, staged)| staged.change == batch);
        let of_import = self.staged_parts::<NewAccount>().filter(|(_, staged)| staged.change == batch);
        own.map(|(_, staged)| staged.staged_ms).chain(of_import.map(|(_, staged)| staged.staged_ms)).max()
    }

    pub(crate) fn unstage_change<T: Stageable>(&mut self, change: u128) {
        self.drop_staged_parts::<T>(|staged| staged.change == change);
    }

    pub(crate) fn forget_staged_parts(&mut self, clock_ms: u64) {
        let has_expired = |staged_ms: u64| staged_ms.saturating_add(PART_LIFETIME_MS) <= clock_ms;
        self.drop_staged_parts::<NewAccount>(|staged| has_expired(staged.staged_ms));
        self.drop_staged_parts::<EncodedCommand>(|staged| has_expired(staged.staged_ms));
    }

    pub(crate) fn staging_commands<T: Stageable>(&self, change: u128) -> Vec<Command> {
        let parts = self.parts_of_change::<T>(change).into_iter();
        parts.map(|(part, items)| T::staging_command(change, part, items.to_vec(), 0)).collect()
    }

    fn parts_of_change<T: Stageable>(&self, change: u128) -> BTreeMap<u32, &[T]> {
        let own = self.staged_parts::<T>().filter(|(_, staged)| staged.change == change);
        own.map(|(_, staged)| (staged.part, staged.items.as_slice())).collect()
    }

    /// The staged parts with their job numbers, oldest first.
    fn staged_parts<T: Stageable>(&self) -> impl Iterator<Item = (u64, &StagedPart<T>)> {
        self.jobs.iter().filter_map(|(number, job)| Some((*number, T::part_in(job)?)))
    }

    fn drop_staged_parts<T: Stageable>(&mut self, is_meant: impl Fn(&StagedPart<T>) -> bool) {
        let meant = self.staged_parts::<T>().filter(|(_, staged)| is_meant(staged));
        for number in meant.map(|(number, _)| number).collect::<Vec<_>>() {
            self.jobs.remove(&number);
        }
    }
}

/// Replaces a part with the same number, and drops the oldest part if there are too many.
pub(crate) fn put_part<T: Stageable>(state: &mut State, change: u128, part: u32, items: &[T]) {
    state.backlog.drop_staged_parts::<T>(|staged| (staged.change, staged.part) == (change, part));
    let staged: Vec<u64> = state.backlog.staged_parts::<T>().map(|(number, _)| number).collect();
    if staged.len() >= T::PARTS_MAX {
        state.backlog.jobs.remove(&staged[0]);
    }
    let staged_ms = state.header.clock_ms;
    queue_job(state, T::job_of(StagedPart { change, part, items: items.to_vec(), staged_ms }));
}

//! Rebuilds a stopped node's state from its snapshot and log, without Raft. The directory is not modified.
//!
//! Entries that the node did not know to be committed are applied too. A node only learns of a commit from a later message, so the last
//! entries may have been acknowledged to a client.

#[cfg(test)]
pub(crate) mod tests;

use std::collections::BTreeSet;
use std::error::Error;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;

use flotilla_model::{Command, NodeId, State};

use crate::batch;
use crate::disk::{Disk, ReadOnlyDisk};
use crate::log::StoredLog;
use crate::machine::Machine;
use crate::payloads::PayloadStore;
use crate::snapshot::{SNAPSHOT_PREFIX, SnapshotError, SnapshotFile};
use crate::types::{EntryPayload, term_of};

/// Why no state could be built.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// A file cannot be opened, or a newer release wrote it.
    #[error("{reason}")]
    Unreadable {
        /// The file name and the cause.
        reason: String,
    },
    /// No readable snapshot covers the entries before the start of the log.
    #[error("the log begins at entry {first}, and no readable snapshot has the entries before it{}", listed(damage))]
    NoSnapshot {
        /// The first entry of the log.
        first: u64,
        /// The errors of damaged snapshots.
        damage: Vec<String>,
    },
    /// The requested stop entry is already included in the snapshot.
    #[error("the snapshot already contains all entries up to {snapshot}, so entry {stop} cannot be left out")]
    SnapshotIsPast {
        /// The entry to stop before.
        stop: u64,
        /// The last entry in the snapshot.
        snapshot: u64,
    },
    /// The requested stop entry is well past the end of the log.
    #[error("there is no entry {stop}: the log ends before entry {end}")]
    NoSuchEntry {
        /// The entry to stop before.
        stop: u64,
        /// The index after the last entry.
        end: u64,
    },
    /// Only the entries before `index` can be read.
    #[error("the log cannot be read from entry {index} on: {reason}")]
    Damaged {
        /// The first entry that is lost.
        index: u64,
        /// The file name and a description of the damage.
        reason: String,
    },
    /// An entry is malformed, or applying its commands causes a panic.
    #[error("log entry {index} cannot be applied: {reason}")]
    Entry {
        index: u64,
        /// The error or the panic message.
        reason: String,
    },
}

fn listed(damage: &[String]) -> String {
    damage.iter().map(|one| format!("; {one}")).collect()
}

/// The result of [`replay`]. The state reads event data from the directory's files.
pub struct Replayed {
    /// The state after the last applied entry.
    pub state: State,
    /// The index of the last applied entry.
    pub index: u64,
    /// Entries that were applied although the node had not recorded them as committed.
    pub unconfirmed: Range<u64>,
    /// Entries of the log that were not applied.
    pub left_out: Range<u64>,
    /// Damaged snapshots and damaged parts of the log, which were not used.
    pub damage: Vec<String>,
    pub(crate) voter_sets: Vec<BTreeSet<NodeId>>,
    log: StoredLog,
}

impl Replayed {
    /// The commands of an entry; `None` if it cannot be read or decoded.
    pub fn commands(&self, index: u64) -> Option<Vec<Command>> {
        match self.log.entry(index).ok()?.payload {
            EntryPayload::Normal(payload) => catch_unwind(AssertUnwindSafe(|| batch::decode(&payload).ok())).ok()?,
            EntryPayload::Blank | EntryPayload::Membership(_) => Some(Vec::new()),
        }
    }
}

/// Applies the log in `directory` to its snapshot, up to the end or to the entry before `stop_before`. `begins` is called with each entry's
/// index before the entry is applied. This call blocks.
pub fn replay(
    directory: &Path,
    stop_before: Option<u64>,
    begins: &mut dyn FnMut(u64),
) -> Result<Replayed, ReplayError> {
    replay_until(directory, stop_before, begins, |_| false)
}

/// Like [`replay`], but ends early at the first state for which `is_enough` holds.
pub(crate) fn replay_until(
    directory: &Path,
    stop_before: Option<u64>,
    begins: &mut dyn FnMut(u64),
    is_enough: fn(&State) -> bool,
) -> Result<Replayed, ReplayError> {
    let disk = Arc::new(ReadOnlyDisk(directory.to_owned()));
    let payloads = PayloadStore::new(Arc::clone(&disk) as Arc<dyn Disk>);
    let (mut machine, mut damage) = newest_snapshot(&disk, &payloads)?;
    let snapshot = machine.applied();
    let first = snapshot.map_or(0, |id| id.index + 1);
    let log = StoredLog::open(&disk, first).map_err(|error| unreadable(&error))?;
    if log.entries.start > first {
        return Err(ReplayError::NoSnapshot { first: log.entries.start, damage });
    }
    // A snapshot from the primary replaces a log that contradicts it, but the node may have crashed before truncating the log.
    let is_replaced = snapshot.is_some_and(|id| log.reader.term_at(id.index).is_some_and(|term| term != term_of(&id)));
    let end = if is_replaced { first } else { log.entries.end.max(first) };
    let mut stop = match (stop_before, &log.damage) {
        (Some(stop), _) if stop < first => return Err(ReplayError::SnapshotIsPast { stop, snapshot: first - 1 }),
        (Some(stop), _) if stop <= end => stop,
        (_, Some(error)) => return Err(ReplayError::Damaged { index: end, reason: without_remedy(error) }),
        (Some(stop), None) => return Err(ReplayError::NoSuchEntry { stop, end }),
        (None, None) => end,
    };
    let planned = first..stop;
    for index in planned {
        if is_enough(machine.state()) {
            stop = index;
            break;
        }
        begins(index);
        let entry = log.entry(index).map_err(|error| ReplayError::Damaged { index, reason: error.to_string() })?;
        let applied = machine.apply(&entry, &payloads, &log.reader);
        applied.map_err(|error| ReplayError::Entry { index, reason: error.reason })?;
    }
    damage.extend(log.damage.as_ref().map(|error| without_remedy(error)));
    let confirmed_end = log.reader.committed().map_or(0, |id| id.index + 1).clamp(first, stop);
    let voter_sets = machine.membership().membership().get_joint_config().iter();
    Ok(Replayed {
        voter_sets: voter_sets.map(|voters| voters.iter().copied().map(NodeId).collect()).collect(),
        state: machine.state().clone(),
        index: stop.saturating_sub(1),
        unconfirmed: confirmed_end..stop,
        left_out: stop..end,
        damage,
        log,
    })
}

/// Returns the newest readable snapshot, or else the empty state, along with the errors from any newer snapshots.
fn newest_snapshot(disk: &ReadOnlyDisk, payloads: &PayloadStore) -> Result<(Machine, Vec<String>), ReplayError> {
    let cannot_open = |name: &str, error| ReplayError::Unreadable {
        reason: format!("{:?} cannot be read: {error}", disk.0.join(name)),
    };
    let names = disk.list().map_err(|error| cannot_open("", error))?;
    let mut damage = Vec::new();
    for name in names.into_iter().rev().filter(|name| name.starts_with(SNAPSHOT_PREFIX)) {
        let file = disk.open(&name).map_err(|error| cannot_open(&name, error))?;
        match (SnapshotFile { name, file }).read(payloads) {
            Ok((meta, state)) => return Ok((Machine::from_snapshot(&meta, state), damage)),
            Err(error @ SnapshotError::UnknownVersion { .. }) => return Err(unreadable(&error)),
            Err(error) => damage.push(without_remedy(&error)),
        }
    }
    Ok((Machine::default(), damage))
}

fn unreadable(error: &dyn Error) -> ReplayError {
    ReplayError::Unreadable { reason: without_remedy(error) }
}

/// Formats an error with its cause but without its advice. Log and snapshot errors advise removing the directory, which here may be the
/// last copy.
fn without_remedy(error: &dyn Error) -> String {
    let text = error.to_string();
    let fact = text.split_once("; restore").map_or(text.as_str(), |(fact, _)| fact);
    error.source().map_or_else(|| fact.to_owned(), |cause| format!("{fact}: {cause}"))
}

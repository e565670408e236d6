//! Recognises a whole file that is uploaded after its truncated beginning, which may be delivered and deleted by then.
//!
//! The memory tells the worker how many bytes to hash. The two files only become twins, so the gate holds the one that would arrive second.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::decision::Judgement;
use super::duplicates::comparable;
use super::remembered::{Fingerprint, Likeness};
use super::{GuardCheck, GuardMemory};
use crate::correction::Correction;
use crate::ids::{EventId, TransferId};
use crate::indexed_table::IndexedRow;
use crate::queue::{EventRecord, FileSubject};
use crate::runs::WorkFile;
use crate::state::State;

/// Each decision rewrites its memory's row, so the row stays within 6 KiB.
const FILES_MAX: usize = 250;
/// Each length costs the worker another read.
const UNDELIVERED_MAX: usize = 3;

/// For the recent names of a memory: the lengths of the last delivered file, and of the latest ones after it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RecentLengths {
    /// Oldest first.
    lengths: Vec<KnownLength>,
    until_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct KnownLength {
    name: Fingerprint,
    length: u64,
    file: TransferId,
}

impl RecentLengths {
    pub(super) fn newest_first(&self) -> impl Iterator<Item = (TransferId, u64)> {
        self.lengths.iter().rev().map(|known| (known.file, known.length))
    }

    /// The lengths of these files; `None` if there are none.
    pub(super) fn only(&self, is_meant: impl Fn(TransferId) -> bool) -> Option<Self> {
        let lengths: Vec<_> = self.lengths.iter().copied().filter(|known| is_meant(known.file)).collect();
        (!lengths.is_empty()).then_some(Self { lengths, until_ms: self.until_ms })
    }

    /// Adds the lengths of an old site, in the order of their files' numbers.
    pub(super) fn merge(&mut self, late: &Self) {
        for known in late.lengths.iter().take(FILES_MAX) {
            if !self.lengths.contains(known) {
                let later = self.lengths.iter().position(|own| own.file.recorded() > known.file);
                self.lengths.insert(later.unwrap_or(self.lengths.len()), *known);
            }
        }
        self.lengths.drain(..self.lengths.len().saturating_sub(FILES_MAX));
        self.until_ms = self.until_ms.max(late.until_ms);
    }

    pub(super) fn redate(&mut self, by: Correction) {
        by.prolong(&mut self.until_ms);
    }

    /// The files of this name that a later one could continue, newest first.
    fn of_name(&self, state: &State, name: Fingerprint) -> Vec<KnownLength> {
        let mut found = Vec::new();
        for known in self.lengths.iter().rev().filter(|known| known.name == name) {
            let is_delivered = state.gate.has_records(known.file);
            if is_delivered || found.len() < UNDELIVERED_MAX {
                found.push(*known);
            }
            if is_delivered {
                break;
            }
        }
        found
    }
}

impl IndexedRow for RecentLengths {
    type Term = u64;

    fn terms(&self) -> impl Iterator<Item = u64> {
        std::iter::once(self.until_ms)
    }
}

fn name_of(memory: &GuardMemory, file: &FileSubject) -> Fingerprint {
    Fingerprint::of(memory, Likeness::Name, comparable(file.path.file_name()).as_bytes())
}

pub(crate) fn note_lengths<'a>(
    state: &mut State,
    memory: GuardMemory,
    files: impl Iterator<Item = &'a FileSubject>,
    until_ms: u64,
) {
    let mut row = state.guards.recent_lengths.get(&memory).cloned().unwrap_or_default();
    for file in files.filter(|file| file.length > 0) {
        let name = name_of(&memory, file);
        let kept = row.of_name(state, name);
        row.lengths.retain(|known| known.name != name || kept.contains(known));
        if row.lengths.len() >= FILES_MAX {
            row.lengths.remove(0);
        }
        row.lengths.push(KnownLength { name, length: file.length, file: file.transfer });
    }
    row.until_ms = row.until_ms.max(until_ms);
    state.guards.recent_lengths.insert(memory, row);
}

/// The position of each file that is longer than an earlier one of its name, with that earlier length. See [`GuardCheck::beginnings`].
pub fn beginnings_to_hash(
    state: &State,
    event: &EventRecord,
    check: &GuardCheck,
    files: &[WorkFile],
) -> Vec<(u32, u64)> {
    if !check.compares_contents || !crate::legacy::has_gate(state) {
        return Vec::new();
    }
    let memory = check.memory_of(&event.account);
    let row = state.guards.recent_lengths.get(&memory);
    let mut in_run = BTreeMap::new();
    let mut wanted = Vec::new();
    for (position, one) in (0..).zip(files).filter(|(_, one)| one.file.length > 0) {
        let name = name_of(&memory, &one.file);
        let stored = row.into_iter().flat_map(|row| row.of_name(state, name)).map(|known| known.length);
        let earlier: BTreeSet<_> = stored.chain(in_run.insert(name, one.file.length)).collect();
        wanted.extend(earlier.into_iter().filter(|length| *length < one.file.length).map(|length| (position, length)));
    }
    wanted
}

/// An earlier event that is taking a shorter upload of the same name to its guard. The memory lacks that length until then.
pub fn unjudged_beginning(state: &State, event: &EventRecord, check: &GuardCheck) -> Option<EventId> {
    let own = event.file().filter(|_| check.compares_contents && crate::legacy::has_gate(state))?;
    let name = comparable(own.path.file_name());
    let is_beginning = |other: &EventRecord| {
        other.account == event.account
            && other.route.steps.iter().skip(other.next_step as usize).any(|step| step.kind() == "guard")
            && other
                .file()
                .is_some_and(|file| (1..own.length).contains(&file.length) && comparable(file.path.file_name()) == name)
    };
    state.queue.leased_events().find(|id| *id < event.id && state.queue.events().get(id).is_some_and(is_beginning))
}

impl Judgement<'_> {
    /// Whether only its name can show that the file repeats an unread one. If the guard has judged that name after the transfer
    /// `unread`, the sender reuses it, or the memory now has the contents.
    pub(super) fn is_name_suspect(&self, index: usize, unread: TransferId) -> bool {
        let file = &self.files[index].file;
        let name = name_of(&self.memory, file);
        let mut known = self.state.guards.recent_lengths.get(&self.memory).into_iter().flat_map(|row| &row.lengths);
        let is_reused = known.any(|one| one.name == name && one.file > unread && one.file != file.transfer);
        self.check.compares_names || (self.check.compares_contents && file.length > 0 && !is_reused)
    }

    /// Makes each file a twin of the earlier files that it begins with.
    pub(super) fn find_beginnings(&mut self) {
        let check = self.check;
        let since_ms = self.state.certain_clock_ms().saturating_sub(check.period_ms);
        for (position, digest) in &check.beginnings {
            let fingerprint = Fingerprint::of(&self.memory, Likeness::Contents, &digest.0);
            self.earlier_files(*position as usize, fingerprint, since_ms);
        }
    }
}

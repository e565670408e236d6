//! Recognises a truncated file under any name, and whether it is judged before or after the whole one.
//!
//! The other file may be deleted, and nobody knows in advance where it is cut. Workers therefore hash each file at fixed lengths.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::GuardCheck;
use super::decision::Judgement;
use crate::apply::Correction;
use crate::gate;
use crate::ids::TransferId;
use crate::indexed_table::IndexedRow;
use crate::queue::EventRecord;
use crate::runs::WorkFile;
use crate::state::State;

/// Unrelated files often share a shorter beginning, such as a header.
const PREFIX_BYTES_MIN: u64 = 512;
/// The longest prefix has about 14 MiB, which limits the worker's read.
const PREFIXES_MAX: usize = 47;
/// Each decision rewrites its memory's row, so the row stays within 12 KiB.
const FILES_MAX: usize = 50;

/// The latest files of a memory, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RecentPrefixes {
    files: Vec<HashedFile>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct HashedFile {
    transfer: TransferId,
    length: u64,
    /// Shared, because each decision copies the row.
    prefixes: Arc<[u32]>,
    judged_ms: u64,
    until_ms: u64,
}

impl HashedFile {
    /// Whether the shorter of the two files agrees with the longer one, as far as it was hashed.
    fn overlaps(&self, other: &Self) -> bool {
        self.transfer != other.transfer
            && self.length != other.length
            && self.prefixes.iter().zip(other.prefixes.iter()).all(|(own, theirs)| own == theirs)
    }
}

impl RecentPrefixes {
    /// The prefixes of these files; `None` if there are none.
    pub(super) fn only(&self, is_meant: impl Fn(TransferId) -> bool) -> Option<Self> {
        let files: Vec<_> = self.files.iter().filter(|file| is_meant(file.transfer)).cloned().collect();
        (!files.is_empty()).then_some(Self { files })
    }

    /// Adds the files of an old site. Returns each later file that overlaps one of them, with that one.
    pub(super) fn merge(&mut self, late: &Self) -> Vec<(TransferId, TransferId)> {
        let mut twins = Vec::new();
        for file in late.files.iter().take(FILES_MAX) {
            if !self.files.contains(file) && (1..=PREFIXES_MAX).contains(&file.prefixes.len()) {
                let later = self.files.iter().filter(|own| own.transfer > file.transfer && own.overlaps(file));
                twins.extend(later.map(|own| (own.transfer, file.transfer)));
                self.files.push(file.clone());
            }
        }
        self.files.sort_by_key(|file| file.judged_ms);
        self.files.drain(..self.files.len().saturating_sub(FILES_MAX));
        twins
    }

    /// Whether two delivered files begin with these prefixes, and then differ. Such a beginning tells nothing about a file.
    fn is_header(&self, state: &State, beginning: &[u32]) -> bool {
        let alike = self.files.iter().filter(|file| file.prefixes.starts_with(beginning));
        let delivered: Vec<_> = alike.filter(|file| state.gate.has_records(file.transfer)).collect();
        let longest = delivered.iter().max_by_key(|file| file.length);
        longest.is_some_and(|longest| delivered.iter().any(|file| !longest.prefixes.starts_with(&file.prefixes)))
    }

    pub(super) fn redate(&mut self, by: Correction) {
        for file in &mut self.files {
            by.redate_with(&mut file.judged_ms, Some(&mut file.until_ms));
        }
    }
}

impl IndexedRow for RecentPrefixes {
    type Term = u64;

    fn terms(&self) -> impl Iterator<Item = u64> {
        self.files.iter().map(|file| file.until_ms).max().into_iter()
    }
}

/// Each length is a quarter more than the one before, so the last covers four fifths of the file. Stored hashes depend on these lengths.
fn prefix_lengths(file_bytes: u64) -> Vec<u64> {
    let all = std::iter::successors(Some(PREFIX_BYTES_MIN), |length| Some(length + length / 4));
    all.take(PREFIXES_MAX).take_while(|length| *length <= file_bytes).collect()
}

/// A match is no proof, so clusters that deliver when in doubt do not look for one.
fn compares_prefixes(state: &State, check: &GuardCheck) -> bool {
    check.compares_contents && gate::is_active(state) && state.parameters.asks_when_in_doubt()
}

/// The positions of the files to hash, each with ascending lengths. See [`GuardCheck::prefixes`].
pub fn prefixes_to_hash(state: &State, check: &GuardCheck, files: &[WorkFile]) -> Vec<(u32, Vec<u64>)> {
    if !compares_prefixes(state, check) {
        return Vec::new();
    }
    let long = (0..).zip(files).filter(|(_, one)| one.file.length >= PREFIX_BYTES_MIN);
    long.take(FILES_MAX).map(|(position, one)| (position, prefix_lengths(one.file.length))).collect()
}

/// The remark for a run with more files than are hashed.
pub(super) fn blind_spot(state: &State, check: &GuardCheck) -> Option<String> {
    (check.files.len() > FILES_MAX && compares_prefixes(state, check))
        .then(|| format!("a truncated copy can pass after the first {FILES_MAX} files of a run"))
}

fn hashed_files(check: &GuardCheck, files: &[WorkFile], now_ms: u64) -> Vec<HashedFile> {
    let usable = check.prefixes.iter().filter(|(_, prefixes)| (1..=PREFIXES_MAX).contains(&prefixes.len()));
    let hashed = usable.take(FILES_MAX).filter_map(|(position, prefixes)| {
        let file = &files.get(*position as usize)?.file;
        Some(HashedFile {
            transfer: file.transfer,
            length: file.length,
            prefixes: prefixes.as_slice().into(),
            judged_ms: now_ms,
            until_ms: now_ms.saturating_add(check.period_ms.min(GuardCheck::PERIOD_MS_MAX)),
        })
    });
    hashed.collect()
}

pub(super) fn note_prefixes(state: &mut State, event: &EventRecord, check: &GuardCheck, files: &[WorkFile]) {
    let added = hashed_files(check, files, state.clock_ms());
    if added.is_empty() {
        return;
    }
    let memory = check.memory_of(&event.account);
    let mut row = state.guards.recent_prefixes.get(&memory).cloned().unwrap_or_default();
    row.files.extend(added);
    let surplus = row.files.len().saturating_sub(FILES_MAX);
    row.files.drain(..surplus);
    state.guards.recent_prefixes.insert(memory, row);
}

impl Judgement<'_> {
    /// Pairs each file with the earlier files that it seems to truncate or to continue.
    pub(super) fn lookalikes(&self) -> BTreeSet<(TransferId, TransferId)> {
        let state = self.state;
        let now_ms = state.certain_clock_ms();
        let since_ms = now_ms.saturating_sub(self.check.period_ms);
        let stored = state.guards.recent_prefixes.get(&self.memory);
        let in_run = hashed_files(self.check, self.files, state.clock_ms());
        let mut pairs = BTreeSet::new();
        for (index, own) in in_run.iter().enumerate() {
            for other in stored.into_iter().flat_map(|row| &row.files).chain(&in_run[..index]) {
                let is_recent = other.judged_ms > since_ms && other.until_ms > now_ms;
                let shorter = if own.length < other.length { own } else { other };
                if is_recent
                    && own.overlaps(other)
                    && !state.gate.is_continued(other.transfer)
                    && !stored.is_some_and(|row| row.is_header(state, &shorter.prefixes))
                {
                    pairs.insert((own.transfer, other.transfer));
                }
            }
        }
        pairs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lengths_of_prefixes_never_change() {
        assert!(prefix_lengths(511).is_empty());
        assert_eq!(prefix_lengths(1000), [512, 640, 800, 1000]);
        assert_eq!(prefix_lengths(u64::MAX).len(), 47);
    }
}

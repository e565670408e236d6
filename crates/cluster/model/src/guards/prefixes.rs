//! Recognises a truncated file under any name, and whether it is judged before or after the whole one.
//!
//! The other file may be deleted, and nobody knows in advance where it is cut. Workers therefore hash each file at fixed lengths.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::decision::Judgement;
use super::first_lines::LINE_HASHES_MAX;
use super::{GuardCheck, GuardMemory, Guards};
use crate::correction::Correction;
use crate::ids::TransferId;
use crate::indexed_table::IndexedRow;
use crate::queue::EventRecord;
use crate::runs::WorkFile;
use crate::state::State;

/// Unrelated files often share a shorter beginning.
pub(super) const PREFIX_BYTES_MIN: u64 = 64;
/// Below this length, the prefixes grow by [`SHORT_STEP_BYTES`].
const SHORT_BYTES: u64 = 512;
const SHORT_STEP_BYTES: u64 = 32;
/// The longest prefix has about 14 MiB, which limits the worker's read.
const PREFIXES_MAX: usize = 61;
/// Limits the work of one decision.
const FILES_MAX: usize = 1000;
/// The rest of a guard's command is room for its lease and for one more objection.
const CHECK_BYTES_MAX: usize = crate::Command::BYTES_MAX - (16 << 10);
/// A hash in JSON, with its comma.
const HASH_BYTES_MAX: usize = 11;
/// The rows that a search reads at each end of a range.
const EXAMINED_MAX: usize = 25;

/// The order puts a file directly before those that begin like it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct PrefixKey {
    pub(super) memory: GuardMemory,
    /// Shared with the index for expiry.
    pub(super) prefixes: Arc<[u32]>,
    pub(super) transfer: TransferId,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct HashedFile {
    pub(super) length: u64,
    pub(super) judged_ms: u64,
    until_ms: u64,
}

pub(super) type PrefixRow<'a> = (&'a PrefixKey, &'a HashedFile);

impl PrefixKey {
    /// A bound for a search in the same memory.
    fn bound(&self, prefixes: &[u32], transfer: u64) -> Self {
        Self { memory: self.memory.clone(), prefixes: prefixes.into(), transfer: TransferId(transfer) }
    }

    fn common_count(&self, other: &Self) -> usize {
        self.prefixes.iter().zip(other.prefixes.iter()).take_while(|(own, theirs)| own == theirs).count()
    }

    fn is_sound(&self) -> bool {
        (1..=PREFIXES_MAX).contains(&self.prefixes.len())
    }
}

impl HashedFile {
    pub(super) fn redate(&mut self, by: Correction) {
        by.redate_with(&mut self.judged_ms, Some(&mut self.until_ms));
    }
}

impl IndexedRow for HashedFile {
    type Term = u64;

    fn terms(&self) -> impl Iterator<Item = u64> {
        std::iter::once(self.until_ms)
    }
}

impl Guards {
    /// The first and the last rows from the prefixes `first` to `last`, in the memory of `key`.
    fn hashed_between(&self, key: &PrefixKey, first: &[u32], last: &[u32]) -> Vec<PrefixRow<'_>> {
        let mut rows = self.prefixes.range(key.bound(first, 0)..=key.bound(last, u64::MAX));
        let mut found: Vec<_> = rows.by_ref().take(EXAMINED_MAX).collect();
        if found.len() == EXAMINED_MAX {
            found.extend(rows.rev().take(EXAMINED_MAX));
        }
        found
    }

    /// The files that have the first `count` prefixes of `key`.
    fn beginning_like(&self, key: &PrefixKey, count: usize) -> Vec<PrefixRow<'_>> {
        let mut last = [u32::MAX; PREFIXES_MAX];
        last[..count].copy_from_slice(&key.prefixes[..count]);
        self.hashed_between(key, &last[..count], &last)
    }

    /// The files that have all prefixes of `key`, and those whose prefixes it has.
    pub(super) fn overlapping(&self, key: &PrefixKey) -> Vec<PrefixRow<'_>> {
        let mut count = key.prefixes.len();
        let mut found = self.beginning_like(key, count);
        // No shorter file has more in common with the bound than the row before it. That row lacks the last prefix, so `count` falls.
        while let Some((before, _)) = self.prefixes.range(..key.bound(&key.prefixes[..count], 0)).next_back() {
            count = key.common_count(before);
            if count == 0 || before.memory != key.memory {
                break;
            }
            found.extend(self.hashed_between(key, &key.prefixes[..count], &key.prefixes[..count]));
        }
        found
    }

    /// Returns `false` if the file is already known for at least as long.
    fn add_hashed(&mut self, key: PrefixKey, file: HashedFile) -> bool {
        let is_new = self.prefixes.get(&key).is_none_or(|known| known.until_ms < file.until_ms);
        if is_new {
            self.prefixes.insert(key, file);
        }
        is_new
    }
}

/// Whether two delivered files have the first `count` prefixes of `key`, and then differ. Such a beginning tells nothing about a file.
fn is_header(state: &State, key: &PrefixKey, count: usize) -> bool {
    let mut delivered = state.guards.beginning_like(key, count);
    delivered.retain(|(other, _)| state.gate.has_records(other.transfer));
    // Very short files may differ only after their last prefix, and would otherwise need a release each.
    let short = delivered.iter().filter(|(other, file)| other.prefixes.len() == count && file.length < SHORT_BYTES);
    let short_lengths: BTreeSet<_> = short.map(|(_, file)| file.length).collect();
    let Some((longest, _)) = delivered.iter().max_by_key(|(_, file)| file.length) else { return false };
    // Two short files may both be truncated copies of a longer one.
    let is_as_short = key.prefixes.len() == count;
    (is_as_short && short_lengths.len() > 1)
        || delivered.iter().any(|(other, _)| !longest.prefixes.starts_with(&other.prefixes))
}

/// Those of `others` that a file of this length seems to truncate or to continue.
pub(super) fn lookalikes_among(
    state: &State,
    key: &PrefixKey,
    length: u64,
    others: &[PrefixRow<'_>],
) -> Vec<TransferId> {
    let mut headers = BTreeMap::new();
    let mut found = Vec::new();
    for (other, file) in others {
        let count = key.common_count(other);
        if count == key.prefixes.len().min(other.prefixes.len())
            && other.transfer != key.transfer
            && file.length != length
            && !state.gate.is_continued(other.transfer)
            && !*headers.entry(count).or_insert_with(|| is_header(state, key, count))
        {
            found.push(other.transfer);
        }
    }
    found
}

/// Adds a file of an old site, and makes it a twin of the later files that overlap it.
pub(super) fn restore_hashed(state: &mut State, key: &PrefixKey, file: &HashedFile) {
    if key.is_sound() && state.guards.add_hashed(key.clone(), file.clone()) {
        let alike = lookalikes_among(state, key, file.length, &state.guards.overlapping(key));
        for own in alike.into_iter().filter(|own| *own > key.transfer) {
            state.gate.join_lookalike(own, key.transfer);
        }
    }
}

/// Longer prefixes grow by a quarter, so the last covers four fifths of the file. Stored hashes depend on these lengths.
pub(super) fn prefix_lengths(file_bytes: u64) -> Vec<u64> {
    let next = |length: &u64| Some(length + if *length < SHORT_BYTES { SHORT_STEP_BYTES } else { length / 4 });
    let all = std::iter::successors(Some(PREFIX_BYTES_MIN), next);
    all.take(PREFIXES_MAX).take_while(|length| *length <= file_bytes).collect()
}

/// A match is no proof, so clusters that deliver when in doubt do not look for one.
pub(super) fn compares_prefixes(state: &State, check: &GuardCheck) -> bool {
    check.compares_contents && crate::legacy::has_gate(state) && state.parameters.asks_when_in_doubt()
}

/// The positions of the files to hash, each with ascending lengths. See [`GuardCheck::prefixes`].
pub fn prefixes_to_hash(state: &State, check: &GuardCheck, files: &[WorkFile]) -> Vec<(u32, Vec<u64>)> {
    if !compares_prefixes(state, check) {
        return Vec::new();
    }
    let mut bytes = serde_json::to_vec(check).map_or(0, |json| json.len());
    let filled = (0..).zip(files).filter(|(_, one)| one.file.length > 0);
    let wanted = filled.take(FILES_MAX).map(|(position, one)| (position, prefix_lengths(one.file.length)));
    let fitting = wanted.take_while(|(_, lengths)| {
        // The position of each of the two lists takes no more room than a hash.
        bytes += HASH_BYTES_MAX * (lengths.len() + LINE_HASHES_MAX + 2);
        bytes <= CHECK_BYTES_MAX
    });
    fitting.collect()
}

/// The finding about a run of which [`prefixes_to_hash`] has returned only `hashed` files.
pub fn unhashed_remark(state: &State, check: &GuardCheck, files: &[WorkFile], hashed: usize) -> Option<String> {
    let count = files.iter().filter(|one| one.file.length > 0).count();
    (compares_prefixes(state, check) && hashed < count)
        .then(|| format!("only {hashed} of the run's {count} files can be compared with truncated copies"))
}

pub(super) fn hashed_files(
    memory: &GuardMemory,
    check: &GuardCheck,
    files: &[WorkFile],
    now_ms: u64,
) -> Vec<(PrefixKey, HashedFile)> {
    let until_ms = now_ms.saturating_add(check.period_ms.min(GuardCheck::PERIOD_MS_MAX));
    let hashed = check.prefixes.iter().take(2 * FILES_MAX).filter_map(|(position, prefixes)| {
        let file = &files.get(*position as usize)?.file;
        let key = PrefixKey { memory: memory.clone(), prefixes: prefixes.as_slice().into(), transfer: file.transfer };
        key.is_sound().then_some((key, HashedFile { length: file.length, judged_ms: now_ms, until_ms }))
    });
    hashed.collect()
}

pub(super) fn note_prefixes(state: &mut State, event: &EventRecord, check: &GuardCheck, files: &[WorkFile]) {
    for (key, file) in hashed_files(&check.memory_of(&event.account), check, files, state.clock_ms()) {
        state.guards.add_hashed(key, file);
    }
}

impl Judgement<'_> {
    /// Pairs each file with the earlier files that it seems to truncate or to continue.
    pub(super) fn lookalikes(&self) -> BTreeSet<(TransferId, TransferId)> {
        let state = self.state;
        let now_ms = state.certain_clock_ms();
        let since_ms = now_ms.saturating_sub(self.check.period_ms);
        let in_run = hashed_files(&self.memory, self.check, self.files, state.clock_ms());
        let mut pairs = BTreeSet::new();
        let mut earlier_in_run = (self.files.len() > 1).then(Guards::default);
        for (key, own) in &in_run {
            let mut others = state.guards.overlapping(key);
            others.extend(earlier_in_run.iter().flat_map(|earlier| earlier.overlapping(key)));
            others.retain(|(_, file)| file.judged_ms > since_ms && file.until_ms > now_ms);
            let alike = lookalikes_among(state, key, own.length, &others);
            pairs.extend(alike.into_iter().map(|other| (key.transfer, other)));
            if let Some(earlier) = &mut earlier_in_run {
                earlier.add_hashed(key.clone(), own.clone());
            }
        }
        pairs
    }
}

/// A row of snapshot version 36, whose hashes are for other lengths. Such rows only expire.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RecentPrefixes {
    files: Vec<LegacyHashedFile>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct LegacyHashedFile {
    transfer: TransferId,
    length: u64,
    prefixes: Arc<[u32]>,
    judged_ms: u64,
    until_ms: u64,
}

impl IndexedRow for RecentPrefixes {
    type Term = u64;

    fn terms(&self) -> impl Iterator<Item = u64> {
        self.files.iter().map(|file| file.until_ms).max().into_iter()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_lengths_of_prefixes_never_change() {
        assert!(prefix_lengths(63).is_empty());
        assert_eq!(prefix_lengths(130), [64, 96, 128]);
        assert_eq!(prefix_lengths(1000)[13..], [480, 512, 640, 800, 1000]);
        assert_eq!(prefix_lengths(u64::MAX).len(), 61);
    }

    proptest! {
        #[test]
        fn the_search_for_overlapping_files_finds_what_a_scan_finds(
            files in prop::collection::vec(("[ab]", prop::collection::vec(0..3_u32, 1..5)), 1..50),
        ) {
            let mut guards = Guards::default();
            for (number, (memory, prefixes)) in (0..).zip(files) {
                let memory = GuardMemory::Shared(memory);
                let key = PrefixKey { memory, prefixes: prefixes.into(), transfer: TransferId(number) };
                let found: BTreeSet<_> = guards.overlapping(&key).iter().map(|(other, _)| other.transfer).collect();
                let scanned = guards.prefixes.iter().filter(|(other, _)| {
                    other.memory == key.memory
                        && (other.prefixes.starts_with(&key.prefixes) || key.prefixes.starts_with(&other.prefixes))
                });
                let expected: BTreeSet<_> = scanned.map(|(other, _)| other.transfer).collect();
                prop_assert_eq!(found, expected);
                guards.add_hashed(key, HashedFile { length: 1, judged_ms: 0, until_ms: 1 });
            }
        }
    }
}

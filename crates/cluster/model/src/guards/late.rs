//! The part of the memory that an old site gained after its reserve's last entry. A restore of late files adds it to the new site's memory.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::beginnings::RecentLengths;
use super::imported::{ImportKey, RememberedImport};
use super::prefixes::{HashedFile, PrefixKey, RecentPrefixes, restore_hashed};
use super::remembered::{JudgedFile, RememberedFile};
use super::{GuardMemory, GuardSeries, GuardedFile, Guards, SeriesKey};
use crate::ids::TransferId;
use crate::indexed_table::IndexedRow;
use crate::names::FilePath;
use crate::outcome::Rejection;
use crate::state::State;

/// A part fits into a log entry, even with the longest names.
const FILES_PER_PART: usize = 500;
const SERIES_PER_PART: usize = 100;
const HASHED_PER_PART: usize = 200;
const MEMORIES_PER_PART: usize = 10;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct LateMemory {
    /// Each with the time of its expiry.
    files: Vec<(u64, RememberedFile)>,
    series: Vec<(SeriesKey, GuardSeries)>,
}

/// The rows by which guards recognise a truncated file, and the imported contents. Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum LateTrace {
    Lengths(GuardMemory, RecentLengths),
    /// Only in old logs.
    Prefixes(GuardMemory, RecentPrefixes),
    Import(ImportKey, RememberedImport),
    Hashed(PrefixKey, HashedFile),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct LateTraces(Vec<LateTrace>);

impl LateTraces {
    /// Repeating this changes nothing.
    pub(crate) fn restore(&self, state: &mut State) {
        for trace in &self.0 {
            match trace {
                LateTrace::Lengths(memory, late) => {
                    let mut row = state.guards.recent_lengths.get(memory).cloned().unwrap_or_default();
                    row.merge(late);
                    state.guards.recent_lengths.insert(memory.clone(), row);
                }
                LateTrace::Hashed(key, file) => restore_hashed(state, key, file),
                LateTrace::Import(key, row) if lacks_import(state, key, row) => {
                    state.guards.imported.insert(*key, row.clone());
                }
                LateTrace::Import(..) | LateTrace::Prefixes(..) => {}
            }
        }
    }
}

fn lacks_import(state: &State, key: &ImportKey, row: &RememberedImport) -> bool {
    let until_ms = |row: &RememberedImport| row.terms().next().unwrap_or(0);
    until_ms(row) > state.guards.imported.get(key).map_or(state.clock_ms(), until_ms)
}

impl Guards {
    /// The files with a standing of their own that were judged from `since_ms` on. Reads all rows.
    pub(crate) fn judged_since(&self, since_ms: u64) -> BTreeMap<TransferId, JudgedFile> {
        let all = std::iter::successors(self.judged_from(0), |file| self.judged_from(file.slot + 1));
        let late = all
            .filter(|file| file.at_ms >= since_ms && ![TransferId(0), TransferId::IMPORTED].contains(&file.transfer));
        late.map(|file| (file.transfer, file)).collect()
    }

    /// The lengths and prefixes of the late files, and the imports that the `new` site lacks.
    pub(crate) fn late_traces(&self, new: &State, is_late: impl Fn(TransferId) -> bool) -> Vec<LateTraces> {
        let mut recent = Vec::new();
        for (memory, row) in self.recent_lengths.iter() {
            recent.extend(row.only(&is_late).map(|row| LateTrace::Lengths(memory.clone(), row)));
        }
        let hashed = self.prefixes.iter().filter(|(key, _)| is_late(key.transfer));
        let hashed: Vec<_> = hashed.map(|(key, file)| LateTrace::Hashed(key.clone(), file.clone())).collect();
        let imports = self.imported.iter().filter(|(key, row)| lacks_import(new, key, row));
        let imports: Vec<_> = imports.map(|(key, row)| LateTrace::Import(*key, row.clone())).collect();
        let parts = recent.chunks(MEMORIES_PER_PART).chain(imports.chunks(FILES_PER_PART));
        parts.chain(hashed.chunks(HASHED_PER_PART)).map(|part| LateTraces(part.to_vec())).collect()
    }

    fn files_since(&self, since_ms: u64) -> impl Iterator<Item = (u64, RememberedFile)> {
        let files = self.files.iter().filter_map(|(slot, row)| Some((slot.until_ms(), RememberedFile::unpack(row)?)));
        files.filter(move |(_, file)| file.judged_ms >= since_ms)
    }

    /// The files and series that have changed from `since_ms` on. Reads all rows.
    pub(crate) fn late_parts(&self, since_ms: u64) -> Vec<LateMemory> {
        let files: Vec<_> = self.files_since(since_ms).collect();
        let series = self.series.iter().filter(|(_, row)| row.changed_ms >= since_ms);
        let series: Vec<_> = series.map(|(key, row)| (key.clone(), row.clone())).collect();
        let files = files.chunks(FILES_PER_PART).map(|part| LateMemory { files: part.to_vec(), series: Vec::new() });
        let series = series.chunks(SERIES_PER_PART);
        files.chain(series.map(|part| LateMemory { files: Vec::new(), series: part.to_vec() })).collect()
    }

    /// The files from before `since_ms` that the `new` site should still remember, and does not. Reads all rows.
    pub(crate) fn parts_lacking_at(&self, new: &State, since_ms: u64) -> Vec<LateMemory> {
        let is_lacking = |file: &RememberedFile| {
            let known = new.guards.files_with(&file.memory(), file.fingerprints[0]);
            known.iter().all(|own| own.transfer != file.transfer)
        };
        let earlier =
            self.files_since(0).filter(|(until_ms, file)| file.judged_ms < since_ms && *until_ms > new.clock_ms());
        let files: Vec<_> = earlier.filter(|(_, file)| is_lacking(file)).collect();
        files.chunks(FILES_PER_PART).map(|part| LateMemory { files: part.to_vec(), series: Vec::new() }).collect()
    }

    /// The transfers that this site has judged from `since_ms` on, and that resemble one of the `new` site's own. Neither guard knew of the
    /// other file. Reads all rows.
    pub(crate) fn also_judged_by(&self, new: &Self, since_ms: u64, first_own: TransferId) -> BTreeSet<TransferId> {
        let has_twin = |file: &RememberedFile| {
            let memory = file.memory();
            let mut twins = file.fingerprints.iter().flat_map(|fingerprint| new.files_with(&memory, *fingerprint));
            twins.any(|twin| twin.transfer >= first_own)
        };
        self.files_since(since_ms).filter(|(_, file)| has_twin(file)).map(|(_, file)| file.transfer).collect()
    }

    /// The transfers that this site has judged from `since_ms` on, and whose period has ended by `now_ms`. The new site may already have
    /// forgotten their twins. Reads all rows.
    pub(crate) fn outlived_by(&self, since_ms: u64, now_ms: u64) -> impl Iterator<Item = TransferId> {
        self.files_since(since_ms).filter(move |(until_ms, _)| *until_ms <= now_ms).map(|(_, file)| file.transfer)
    }
}

impl LateMemory {
    /// Ignores the budget, which must not make the cluster forget a file that has passed. Repeating it changes nothing.
    /// The files that the new site has judged from `continued_ms` on become twins of the late files that they resemble.
    pub(crate) fn restore(&self, state: &mut State, continued_ms: u64) -> Result<(), Rejection> {
        let is_file = |(_, file): &(u64, RememberedFile)| {
            (1..=4).contains(&file.fingerprints.len()) && file.name.len() <= FilePath::MAX_COMPONENT_LENGTH
        };
        let is_series =
            |(key, row): &(SeriesKey, GuardSeries)| key.name.len() <= GuardedFile::TEXT_BYTES_MAX && row.is_sound();
        if !self.files.iter().all(is_file) || !self.series.iter().all(is_series) {
            return Err(Rejection::Unreadable);
        }
        for (until_ms, file) in &self.files {
            let file = &file.after_erasures(state, continued_ms);
            if state.formats().has(crate::Feature::SafeRecovery) {
                let alike = file.fingerprints.iter().flat_map(|one| state.guards.files_with(&file.memory(), *one));
                for own in alike.filter(|own| own.judged_ms >= continued_ms).collect::<Vec<_>>() {
                    state.gate.join_late_twin(own.transfer, file.transfer);
                }
            }
            if !state.guards.files_with(&file.memory(), file.fingerprints[0]).contains(file) {
                state.guards.remember(file, *until_ms);
            }
        }
        for (key, late) in &self.series {
            let mut row = state.guards.series.get(key).unwrap_or(late).clone();
            match (&mut row.sequence, &late.sequence) {
                (Some(own), Some(late)) => own.merge(late),
                (own @ None, late) => own.clone_from(late),
                (Some(_), None) => {}
            }
            row.until_ms = row.until_ms.max(late.until_ms);
            state.guards.put_series(key.clone(), row);
        }
        Ok(())
    }
}

//! The part of the memory that an old site gained after its reserve's last entry. A restore of late files adds it to the new site's memory.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::remembered::RememberedFile;
use super::{GuardSeries, GuardedFile, Guards, SeriesKey};
use crate::ids::TransferId;
use crate::names::FilePath;
use crate::outcome::Rejection;
use crate::state::State;

/// A part fits into a log entry, even with the longest names.
const FILES_PER_PART: usize = 500;
const SERIES_PER_PART: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct LateMemory {
    /// Each with the time of its expiry.
    files: Vec<(u64, RememberedFile)>,
    series: Vec<(SeriesKey, GuardSeries)>,
}

impl Guards {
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
}

impl LateMemory {
    /// Ignores the budget, which must not make the cluster forget a file that has passed. Repeating it changes nothing.
    pub(crate) fn restore(&self, state: &mut State) -> Result<(), Rejection> {
        let is_file = |(_, file): &(u64, RememberedFile)| {
            (1..=4).contains(&file.fingerprints.len()) && file.name.len() <= FilePath::MAX_COMPONENT_LENGTH
        };
        let is_series =
            |(key, row): &(SeriesKey, GuardSeries)| key.name.len() <= GuardedFile::TEXT_BYTES_MAX && row.is_sound();
        if !self.files.iter().all(is_file) || !self.series.iter().all(is_series) {
            return Err(Rejection::Unreadable);
        }
        for (until_ms, file) in &self.files {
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

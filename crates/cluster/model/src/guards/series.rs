//! A series: the files of one memory that share a sequence of numbers and a usual size.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::sequence::Sequence;
use super::{GuardMemory, Guards};
use crate::names::AccountName;
use crate::table::Table;

/// The usual size is the median of this many files.
const SIZES_MAX: usize = 21;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SeriesKey {
    pub memory: GuardMemory,
    /// Empty for a step without the setting `series`.
    pub name: String,
}

impl fmt::Display for SeriesKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name.as_str() {
            "" => self.memory.fmt(formatter),
            name => write!(formatter, "{}, series {name}", self.memory),
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GuardSeries {
    /// The account whose file began the series, and whose budget it uses. `None` if an operator began it.
    pub(super) account: Option<AccountName>,
    pub changed_ms: u64,
    pub until_ms: u64,
    /// The sizes of the last files that passed, oldest first.
    pub(super) sizes: Vec<u64>,
    pub(super) sequence: Option<Sequence>,
}

impl GuardSeries {
    /// With fewer files, there is no usual size.
    pub const SIZES_MIN: usize = 5;
    /// A series outlasts a year without files, however short the period for duplicates is.
    const KEPT_MS: u64 = 400 * 86_400_000;

    pub fn next_number(&self) -> Option<u64> {
        self.sequence.as_ref().map(Sequence::next_number)
    }

    /// The first and the last number of each gap, oldest first.
    pub fn gaps(&self) -> Vec<(u64, u64)> {
        self.sequence.iter().flat_map(Sequence::gaps).collect()
    }

    /// Such as `6, 9-12`; `None` without gaps.
    pub fn gaps_in_words(&self) -> Option<String> {
        let in_words =
            |(first, last): (u64, u64)| if first == last { first.to_string() } else { format!("{first}-{last}") };
        Some(self.gaps().into_iter().map(in_words).collect::<Vec<_>>().join(", ")).filter(|text| !text.is_empty())
    }

    pub fn usual_size(&self) -> Option<u64> {
        let mut sizes = self.sizes.clone();
        sizes.sort_unstable();
        sizes.get(sizes.len() / 2).copied().filter(|_| sizes.len() >= Self::SIZES_MIN)
    }

    /// Empty files have a check of their own, and would make every other size unusual.
    pub(super) fn learn_size(&mut self, length: u64) {
        self.sizes.extend((length > 0).then_some(length));
        self.sizes.drain(..self.sizes.len().saturating_sub(SIZES_MAX));
    }

    pub(super) fn touch(&mut self, now_ms: u64, period_ms: u64) {
        self.changed_ms = now_ms;
        self.until_ms = self.until_ms.max(now_ms.saturating_add(period_ms.max(Self::KEPT_MS)));
    }

    pub(super) fn is_sound(&self) -> bool {
        self.sizes.len() <= SIZES_MAX && self.sequence.as_ref().is_none_or(Sequence::is_sound)
    }
}

impl Guards {
    pub fn series(&self) -> &Table<SeriesKey, GuardSeries> {
        &self.series
    }

    pub(super) fn put_series(&mut self, key: SeriesKey, row: GuardSeries) {
        self.forget_series(&key);
        self.index_one_series(&key, &row);
        self.series.insert(key, row);
    }

    pub(super) fn forget_series(&mut self, key: &SeriesKey) {
        let Some(row) = self.series.remove(key) else { return };
        self.series_by_expiry.remove(&(row.until_ms, key.clone()));
        self.count(row.account.as_ref(), key.memory.clone(), 0, -1);
    }

    fn index_one_series(&mut self, key: &SeriesKey, row: &GuardSeries) {
        self.series_by_expiry.insert((row.until_ms, key.clone()));
        self.count(row.account.as_ref(), key.memory.clone(), 0, 1);
    }

    pub(super) fn index_series(&mut self) {
        self.series.clone().iter().for_each(|(key, row)| self.index_one_series(key, row));
    }
}

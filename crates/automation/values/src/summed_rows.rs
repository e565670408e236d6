//! The rows that went into each sum. Only a person can tell a balance from a payment of the same form.

use std::collections::BTreeMap;

use crate::ReadPosition;

/// The ranges that are named for one sum. Later rows are only counted.
const RANGES_MAX: usize = 10;

#[derive(Debug, Default)]
struct RowRanges {
    /// The first and the last row of each range.
    ranges: Vec<(ReadPosition, ReadPosition)>,
    further_rows: u64,
    last_further_row: Option<ReadPosition>,
}

/// The rows of each sum, by its name.
#[derive(Debug, Default)]
pub struct SummedRows(BTreeMap<String, RowRanges>);

fn are_adjacent(earlier: ReadPosition, later: ReadPosition) -> bool {
    use ReadPosition::{Line, Record};
    matches!((earlier, later), (Line(one) | Record(one), Line(next) | Record(next)) if one + 1 == next)
}

impl RowRanges {
    fn add(&mut self, position: ReadPosition) {
        if let Some(range) = self.ranges.last_mut().filter(|range| are_adjacent(range.1, position)) {
            range.1 = position;
        } else if self.ranges.len() < RANGES_MAX {
            self.ranges.push((position, position));
        } else {
            self.further_rows += 1;
            self.last_further_row = Some(position);
        }
    }

    fn in_words(&self) -> String {
        let mut parts = Vec::new();
        for (first, last) in &self.ranges {
            parts.push(if first == last { first.to_string() } else { format!("{first} to {last}") });
        }
        parts.extend(self.last_further_row.map(|last| format!("and {} more up to {last}", self.further_rows)));
        parts.join(", ")
    }
}

impl SummedRows {
    pub(crate) fn add(&mut self, name: &str, position: ReadPosition) {
        match self.0.get_mut(name) {
            Some(rows) => rows.add(position),
            None => self.0.entry(name.to_owned()).or_default().add(position),
        }
    }

    /// `None` if no row was added up.
    pub fn in_words(&self) -> Option<String> {
        let sums: Vec<_> = self.0.iter().map(|(name, rows)| format!("{name} adds up {}", rows.in_words())).collect();
        (!sums.is_empty()).then(|| sums.join("; "))
    }
}

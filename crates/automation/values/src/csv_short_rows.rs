//! Rows that have lost a field. The amount then lies left of its column, and a condition such as `[Debit!=]` leaves the row out.

use std::collections::BTreeMap;

use crate::ReadPosition;
use crate::csv::texts_of;
use crate::csv_shifts::is_figure;
use crate::csv_totals::is_summary;
use crate::remarks::{RowRemark, RowRemarks};
use crate::rows::{Row, RowSource, has_cents};

/// The number of lost fields that is searched for.
const SHIFT_MAX: usize = 4;

#[derive(Clone, Default)]
pub(crate) struct ShortRowSearch {
    /// The fewest columns that an entry has.
    columns_min: Option<usize>,
    /// For each distance from the summed column, whether an entry has a number there.
    has_figure: [bool; SHIFT_MAX + 1],
    /// The first row with each number of columns, and each distance of its amount.
    suspects: BTreeMap<(usize, usize), ReadPosition>,
}

impl ShortRowSearch {
    pub(crate) fn add_entry(&mut self, row: &Row, source: &RowSource) {
        let Some(column) = tested_amount(source) else { return };
        let texts = texts_of(row);
        self.columns_min = Some(self.columns_min.map_or(texts.len(), |least| least.min(texts.len())));
        for (shift, has_figure) in self.has_figure.iter_mut().enumerate().take(column + 1).skip(1) {
            // An empty column may be that of the other side of an account.
            let is_amount = |text: &str| text.is_empty() || (is_figure(text) && has_cents(text));
            *has_figure |= texts.get(column - shift).is_none_or(|text| is_amount(text.trim()));
        }
    }

    pub(crate) fn add_unchosen(&mut self, row: &Row, source: &RowSource) {
        let Some(column) = tested_amount(source) else { return };
        let texts = texts_of(row);
        if texts.get(column).is_some_and(|text| !text.trim().is_empty()) || texts.iter().any(|text| is_summary(text)) {
            return;
        }
        for shift in 1..=SHIFT_MAX.min(column) {
            if texts.get(column - shift).is_some_and(|text| is_figure(text.trim()) && has_cents(text)) {
                self.suspects.entry((texts.len(), shift)).or_insert(row.position);
            }
        }
    }

    pub(crate) fn finish(&self, remarks: &mut RowRemarks) {
        for ((columns, shift), position) in &self.suspects {
            if self.columns_min >= Some(columns + shift) && !self.has_figure[*shift] {
                remarks.add(RowRemark::PossiblyShort, *position);
                remarks.doubts_total = true;
            }
        }
    }
}

/// The summed column, if a condition tests it.
fn tested_amount(source: &RowSource) -> Option<usize> {
    let (column, _) = source.span()?;
    source.tests().any(|(tested, _)| tested == column).then_some(column)
}

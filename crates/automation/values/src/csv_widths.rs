//! Entries of one sum that have more columns than others. If the file has no header, or its entries omit empty columns, only this
//! shows that a delimiter within a field has moved an amount to the right.

use std::ops::RangeInclusive;

use crate::csv::texts_of;
use crate::csv_shifts::is_figure;
use crate::remarks::{RowRemark, RowRemarks};
use crate::rows::{Row, RowSource};
use crate::{ReadError, ReadPosition, ReadProblem};

/// A row that may be shifted.
#[derive(Clone, Copy)]
struct Suspect {
    /// The row's columns without the shift.
    columns: usize,
    position: ReadPosition,
}

#[derive(Clone, Default)]
pub(crate) struct WidthSearch {
    columns_min: Option<usize>,
    /// The widest row with a number behind its amount.
    suspect: Option<Suspect>,
    /// The first entry whose amount and next field read like the halves of `5,000.00`.
    split: Option<ReadPosition>,
    has_whole_entry: bool,
}

fn are_halves(thousands: &str, rest: &str) -> bool {
    let has_digits = |text: &str, counts: RangeInclusive<usize>| {
        counts.contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit())
    };
    has_digits(thousands.trim_start_matches('-'), 1..=3)
        && rest.split_once('.').is_some_and(|(units, cents)| has_digits(units, 3..=3) && has_digits(cents, 2..=2))
}

fn keep_wider(known: &mut Option<Suspect>, row: &Row, shift: Option<usize>) {
    let Some(columns) = shift.map(|shift| row.ends.len() - shift) else { return };
    if known.is_none_or(|known| known.columns < columns) {
        *known = Some(Suspect { columns, position: row.position });
    }
}

impl WidthSearch {
    pub(crate) fn add_entry(&mut self, row: &Row, source: &RowSource) {
        let Some((column, _)) = source.span() else { return };
        let texts = texts_of(row);
        self.columns_min = Some(self.columns_min.map_or(texts.len(), |least| least.min(texts.len())));

        if texts.get(column + 1).is_some_and(|rest| are_halves(&texts[column], rest)) {
            self.split.get_or_insert(row.position);
        } else {
            self.has_whole_entry = true;
        }
        let mut shifts = 1..texts.len().saturating_sub(column);
        keep_wider(&mut self.suspect, row, shifts.find(|shift| is_figure(&texts[column + shift])));
    }

    /// A shift may also have moved the field that the sum's condition tests.
    pub(crate) fn add_unchosen(&mut self, row: &Row, source: &RowSource) {
        let Some((column, _)) = source.span().filter(|_| source.required_texts().next().is_some()) else { return };
        let texts = texts_of(row);
        let is_chosen_after = |shift: usize| {
            source.required_texts().all(|(start, test)| {
                // No delimiter can move the first column.
                let shifted = if start == 0 { 0 } else { start + shift };
                [start, shifted].iter().any(|at| texts.get(*at).is_some_and(|text| test.is_equal(text)))
            })
        };
        let is_unmet = !is_chosen_after(0);
        let is_tested_behind = source.required_texts().any(|(start, _)| start > column);
        let is_amount = |at: usize| texts.get(at).is_some_and(|text| is_figure(text));
        let has_amount = |shift: usize| is_amount(column + shift) || (is_tested_behind && is_amount(column));
        let shift = (1..texts.len()).find(|shift| is_unmet && is_chosen_after(*shift) && has_amount(*shift));
        keep_wider(&mut self.suspect, row, shift);
    }

    pub(crate) fn finish(&self, remarks: &mut RowRemarks) -> Result<(), ReadError> {
        let is_wider = |row: &Suspect| self.columns_min.is_none_or(|least| row.columns >= least);
        let wider = self.suspect.filter(is_wider).map(|row| (row.position, ReadProblem::WiderEntry));
        // If all entries are split alike, none is wider.
        let split = self.split.filter(|_| !self.has_whole_entry).map(|position| (position, ReadProblem::SplitAmount));
        let Some((position, problem)) = wider.or(split) else { return Ok(()) };
        if !remarks.is_lenient {
            return Err(ReadError::File { position, problem });
        }
        remarks.add(RowRemark::PossiblyShifted, position);
        Ok(())
    }
}

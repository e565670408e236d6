//! Empty columns beyond the header. Some programs end rows with a delimiter, but a delimiter within a field has the same effect if the
//! last column is empty. It also moves the amount, or a part of it, to the right.

use crate::csv::texts_of;
use crate::csv_totals::is_bare_summary;
use crate::remarks::{RowRemark, RowRemarks};
use crate::rows::{Row, RowSource};
use crate::wanted::{Function, Wanted};
use crate::{ReadError, ReadPosition, ReadProblem};

/// Looks at the rows that are no summary, and at least as wide as the header.
#[derive(Default)]
pub(crate) struct ShiftSearch {
    /// The columns of the sums, each with whether its sum takes all rows.
    summed: Vec<(usize, bool)>,
    /// A sum without `|all-rows` tests a column that a shift can move.
    has_movable_test: bool,
    is_lenient: bool,
    columns_min: Option<usize>,
    /// The columns and the position of the widest row.
    widest: Option<(usize, ReadPosition)>,
    /// The same among the rows that have a number where a shift would put the amount.
    widest_suspect: Option<(usize, ReadPosition)>,
    /// The first row that fills a column behind the header's last name, and has such a number or a tested field.
    below_unnamed: Option<ReadPosition>,
    /// One of these rows may change a sum that lacks `|all-rows`.
    has_doubtful_sum: bool,
}

pub(crate) fn is_figure(text: &str) -> bool {
    let digits = text.trim_matches(['-', '+']);
    digits.contains(|one: char| one.is_ascii_digit())
        && digits.chars().all(|one| one.is_ascii_digit() || ".,'\u{2019} \u{a0}\u{202f}".contains(one))
}

impl ShiftSearch {
    pub(crate) fn new(wanted: &[Wanted], sources: &[RowSource], is_lenient: bool) -> Self {
        let sums = wanted.iter().zip(sources).filter(|(one, _)| one.function == Function::Sum);
        let has_movable_test = sums
            .clone()
            .any(|(one, source)| !one.takes_all_rows && source.required_texts().any(|(start, _)| start > 0));
        let summed = sums.filter_map(|(one, source)| Some((source.span()?.0, one.takes_all_rows))).collect();
        Self { summed, has_movable_test, is_lenient, ..Self::default() }
    }

    /// Fails if the rows end differently. A lenient search fails only if that can change a sum.
    pub(crate) fn add(&mut self, row: &Row, header_columns: usize) -> Result<(), ReadError> {
        let columns = row.ends.len();
        if columns < header_columns || (columns == header_columns && self.columns_min == Some(columns)) {
            return Ok(());
        }
        let texts = texts_of(row);
        let mut labels = texts.iter().filter(|text| text.contains(char::is_alphabetic));
        if labels.next().is_some_and(|label| is_bare_summary(label)) && labels.next().is_none() {
            return Ok(());
        }

        let behind = |column: usize| texts.iter().skip(column + 1).take(columns - header_columns);
        let wider = |known: Option<(usize, ReadPosition)>| {
            known.filter(|(most, _)| *most >= columns).or(Some((columns, row.position)))
        };
        self.columns_min = Some(self.columns_min.map_or(columns, |least| least.min(columns)));
        self.widest = wider(self.widest);
        for (column, takes_all) in &self.summed {
            if behind(*column).any(|text| is_figure(text)) {
                self.widest_suspect = wider(self.widest_suspect);
                self.has_doubtful_sum |= !takes_all;
            }
        }
        match self.if_uneven(if self.is_lenient { self.widest_suspect } else { self.widest }) {
            Some(position) => Err(ReadError::File { position, problem: ReadProblem::MoreThanHeader }),
            None => Ok(()),
        }
    }

    /// A header that ends with a delimiter has room for a shifted row.
    pub(crate) fn add_below_unnamed(&mut self, row: &Row, named_columns: usize) {
        let texts = texts_of(row);
        let Some(last_filled) = texts.iter().skip(named_columns).rposition(|text| !text.is_empty()) else { return };
        if self.has_movable_test {
            self.below_unnamed.get_or_insert(row.position);
            self.has_doubtful_sum = true;
        }
        for (column, takes_all) in &self.summed {
            if texts.iter().skip(column + 1).take(last_filled + 1).any(|text| is_figure(text)) {
                self.below_unnamed.get_or_insert(row.position);
                self.has_doubtful_sum |= !takes_all;
            }
        }
    }

    fn if_uneven(&self, row: Option<(usize, ReadPosition)>) -> Option<ReadPosition> {
        row.filter(|(columns, _)| Some(*columns) > self.columns_min).map(|(_, position)| position)
    }

    /// If all rows are shifted alike, only their numbers can show it.
    pub(crate) fn finish(&self, remarks: &mut RowRemarks) -> Result<(), ReadError> {
        let suspect = self.widest_suspect.map(|(_, position)| position).or(self.below_unnamed);
        let Some(position) = suspect.or(self.if_uneven(self.widest)) else { return Ok(()) };
        if !self.is_lenient && self.has_doubtful_sum {
            return Err(ReadError::File { position, problem: ReadProblem::ShiftedAmounts });
        }
        remarks.add(RowRemark::PossiblyShifted, position);
        Ok(())
    }
}

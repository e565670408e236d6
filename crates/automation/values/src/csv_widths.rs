//! Entries of one sum that have more columns than others. If the file has no header, or its entries omit empty columns, only this
//! shows that a delimiter within a field has moved an amount to the right.

use crate::csv::texts_of;
use crate::csv_shifts::{has_cents, is_figure};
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
    /// Among whole amounts, a further one is no sign of a shift.
    has_decimals: bool,
    /// The widest row with any number behind its amount.
    possible: Option<Suspect>,
    /// The widest row in which only that number has cents.
    likely: Option<Suspect>,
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

        let mut shifts = 1..texts.len().saturating_sub(column);
        let to_cents = shifts.clone().find(|shift| has_cents(&texts[column + shift]));
        if texts.get(column).is_some_and(|amount| amount.contains(['.', ','])) {
            self.has_decimals = true;
            keep_wider(&mut self.possible, row, to_cents);
        } else {
            keep_wider(&mut self.possible, row, shifts.find(|shift| is_figure(&texts[column + shift])));
            keep_wider(&mut self.likely, row, to_cents);
        }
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
        let mut shifts = 1..texts.len().saturating_sub(column);
        let shift = shifts.find(|shift| is_unmet && is_chosen_after(*shift) && has_cents(&texts[column + shift]));
        keep_wider(&mut self.possible, row, shift);
        keep_wider(&mut self.likely, row, shift);
    }

    pub(crate) fn finish(&self, remarks: &mut RowRemarks) -> Result<(), ReadError> {
        let is_wider = |row: &Suspect| self.columns_min.is_some_and(|least| row.columns >= least);
        if let Some(Suspect { position, .. }) =
            self.likely.filter(|row| is_wider(row) && self.has_decimals && !remarks.is_lenient)
        {
            return Err(ReadError::File { position, problem: ReadProblem::WiderEntry });
        }
        if let Some(row) = self.possible.filter(is_wider) {
            remarks.add(RowRemark::PossiblyShifted, row.position);
        }
        Ok(())
    }
}

//! Entries of one sum that have more columns than others. If the file has no header, or its entries omit empty columns, only this
//! shows that a delimiter within a field has moved an amount to the right.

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
        let mut shifts = 1..texts.len().saturating_sub(column);
        let shift = shifts.find(|shift| is_unmet && is_chosen_after(*shift) && is_figure(&texts[column + shift]));
        keep_wider(&mut self.suspect, row, shift);
    }

    pub(crate) fn finish(&self, remarks: &mut RowRemarks) -> Result<(), ReadError> {
        let is_wider = |row: &Suspect| self.columns_min.is_some_and(|least| row.columns >= least);
        let Some(Suspect { position, .. }) = self.suspect.filter(is_wider) else { return Ok(()) };
        if !remarks.is_lenient {
            return Err(ReadError::File { position, problem: ReadProblem::WiderEntry });
        }
        remarks.add(RowRemark::PossiblyShifted, position);
        Ok(())
    }
}

//! Entries of one sum that have more columns than others. If the file has no header, or its entries omit empty columns, only this
//! shows that a delimiter within a field has moved an amount to the right.

use std::borrow::Cow;
use std::ops::RangeInclusive;

use crate::csv::{column_of, texts_of};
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
    /// The first entry whose amount and next fields read like the groups of `5,250.00`.
    split: Option<ReadPosition>,
    /// The same for `5,250`, which may as well be an amount and a code.
    split_without_cents: Option<ReadPosition>,
    /// An entry has no number behind its amount.
    has_lone_figure: bool,
    /// Another entry shows that a column of numbers follows the amounts.
    has_second_figure: bool,
    /// The first row that no column of numbers explains.
    evident: Option<(ReadPosition, ReadProblem)>,
}

fn has_digits(text: &str, counts: RangeInclusive<usize>) -> bool {
    counts.contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The fields behind the column, if it may hold only the first group of an amount.
fn behind_first_group<'a>(row: &Row, texts: &'a [Cow<'a, str>], column: usize) -> Option<&'a [Cow<'a, str>]> {
    let (first, rest) = texts.get(column..)?.split_first()?;
    let is_bare = row.loose_delimiter == Some(b',') && !row.quoted.iter().any(|at| (column..=column + 1).contains(at));
    (is_bare && has_digits(first.trim_start_matches(['-', '+']), 1..=3)).then_some(rest)
}

/// The leading fields, if they read like the further groups of an amount with cents.
fn later_groups<'a>(fields: &'a [Cow<'a, str>]) -> Option<&'a [Cow<'a, str>]> {
    // Indian amounts have groups of two.
    let last = fields.iter().position(|text| !has_digits(text, 2..=3))?;
    let (units, cents) = fields[last].split_once('.')?;
    (has_digits(units, 3..=3) && has_digits(cents, 2..=2)).then_some(&fields[..=last])
}

/// Whether only one of the row's first columns begins with a space, as in `Smith, John`.
fn has_divided_text(row: &Row, columns: usize) -> bool {
    let is_spaced = |at: &usize| column_of(row, *at).is_some_and(|bytes| bytes.starts_with(b" "));
    (1..columns).filter(is_spaced).count() == 1 && !is_spaced(&columns)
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

        let behind = behind_first_group(row, &texts, column);
        match behind.and_then(later_groups) {
            Some(groups) => {
                let first = *self.split.get_or_insert(row.position);
                if groups.iter().any(|group| group.len() > 2 && group.starts_with('0')) {
                    self.evident.get_or_insert((first, ReadProblem::SplitAmount));
                }
            }
            None if behind.and_then(<[_]>::first).is_some_and(|next| has_digits(next, 3..=3)) => {
                self.split_without_cents.get_or_insert(row.position);
            }
            None if texts.get(column + 1).is_some_and(|text| is_figure(text)) => self.has_second_figure = true,
            None => self.has_lone_figure = true,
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
        // An amount and its currency may be followed by another pair.
        let is_second_pair = |shift: usize| {
            let is_code = |at: usize| texts.get(at).filter(|text| !is_figure(text)).map(|text| text.len());
            is_amount(column)
                && is_amount(column + shift)
                && source
                    .required_texts()
                    .all(|(start, _)| is_code(start).is_some() && is_code(start) == is_code(start + shift))
        };
        let may_be_shifted = is_unmet && row.loose_delimiter.is_some();
        let mut shifts = (1..texts.len()).filter(|shift| may_be_shifted && !is_second_pair(*shift));
        let shift = shifts.find(|shift| is_chosen_after(*shift) && has_amount(*shift));
        keep_wider(&mut self.suspect, row, shift);
        let surplus = behind_first_group(row, &texts, column).zip(shift).and_then(|(rest, shift)| rest.get(..shift));
        let is_group = |text: &Cow<'_, str>| has_digits(text.split('.').next().unwrap_or_default(), 2..=3);
        if surplus.is_some_and(|groups| groups.iter().all(is_group)) {
            self.evident.get_or_insert((row.position, ReadProblem::SplitAmount));
        }
        if shift == Some(1) && source.required_texts().any(|(start, _)| has_divided_text(row, start + 1)) {
            self.evident.get_or_insert((row.position, ReadProblem::WiderEntry));
        }
    }

    pub(crate) fn finish(&self, remarks: &mut RowRemarks) -> Result<(), ReadError> {
        let is_wider = |row: &Suspect| self.columns_min.is_none_or(|least| row.columns >= least);
        let wider = self.suspect.filter(is_wider).map(|row| (row.position, ReadProblem::WiderEntry));
        // If all entries are split alike, none is wider.
        let split = self.split.or(self.split_without_cents.filter(|_| self.has_lone_figure));
        let split = split.filter(|_| !self.has_second_figure).map(|position| (position, ReadProblem::SplitAmount));
        let Some((position, problem)) = wider.or(self.evident.clone()).or(split) else { return Ok(()) };
        if !remarks.is_lenient {
            return Err(ReadError::File { position, problem });
        }
        remarks.add(RowRemark::PossiblyShifted, position);
        Ok(())
    }
}

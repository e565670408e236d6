//! Rows that were written with another delimiter than the rest of the file, or that a spreadsheet has saved in one cell. A condition
//! would pass over them, and their amounts would be missing.

use std::borrow::Cow;

use crate::csv::{DELIMITERS, texts_of};
use crate::csv_shifts::is_figure;
use crate::csv_widths::{has_digits, is_whole_number, may_be_cut};
use crate::remarks::{RowRemark, RowRemarks};
use crate::rows::{Row, RowSource};
use crate::wanted::Wanted;
use crate::{ReadError, ReadPosition, ReadProblem};

/// What a row looks like if another delimiter splits it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Resemblance {
    /// The number belongs to a text, as in `January 4, 2027` or `Saldo 1.234,56`.
    Note,
    Entry,
}

#[derive(Clone, Default)]
pub(crate) struct DelimiterSearch {
    first_entry: Option<ReadPosition>,
    first_note: Option<ReadPosition>,
}

/// The ways in which the delimiters other than `own` would split the line. Delimiters within quotes do not count.
fn other_splits(line: &str, own: Option<u8>) -> impl Iterator<Item = Vec<&str>> {
    let split_at = |other: &u8| {
        let mut is_quoted = false;
        let ends_field = |letter: char| {
            is_quoted ^= letter == '"';
            !is_quoted && letter == char::from(*other)
        };
        line.split(ends_field).collect::<Vec<_>>()
    };
    DELIMITERS.iter().filter(move |other| Some(**other) != own).map(split_at).filter(|fields| fields.len() > 1)
}

fn bare(field: &str) -> &str {
    field.trim().trim_matches('"')
}

fn meets_tests(fields: &[impl AsRef<str>], source: &RowSource) -> bool {
    source.tests().all(|(start, test)| {
        fields.get(start).is_some_and(|text| test.is_equal(bare(text.as_ref())) != test.is_negated)
    })
}

/// Judges a row that the value's condition has not chosen.
fn resemblance_of(row: &Row, source: &RowSource) -> Option<Resemblance> {
    let texts = texts_of(row);
    // The row's own delimiters are only padding.
    let is_one_cell = texts.iter().skip(1).all(|text| text.is_empty());
    let mut negated = source.tests().filter(|(_, test)| test.is_negated);
    let excluding = negated.find(|(start, test)| texts.get(*start).is_some_and(|text| test.is_equal(text)));
    if meets_tests(&texts, source) {
        return None;
    }
    let own = row.loose_delimiter.filter(|_| !is_one_cell);
    let line = match own {
        // A field that has an excluded text was split correctly.
        Some(own) if excluding.is_none() => texts.join(&char::from(own).to_string()),
        None if is_one_cell => texts.first()?.to_string(),
        _ => return None,
    };

    let has_required_text = source.required_texts().next().is_some();
    let number_column = source.span().map(|(column, _)| column).or(excluding.map(|(start, _)| start));
    let judge = |fields: Vec<&str>| {
        let Some(column) = number_column else {
            let is_entry = texts.len() == 1 || (has_required_text && (is_one_cell || own == Some(b',')));
            return is_entry.then_some(Resemblance::Entry);
        };
        let number = fields.get(column).filter(|text| is_figure(bare(text)))?;
        let is_listed = number.starts_with(' ') && has_digits(number.trim().trim_end_matches('.'), 1..=4);
        let continues_number = column.checked_sub(1).map(|before| fields[before]).is_some_and(|before| {
            before.ends_with(|last: char| last.is_ascii_digit())
                && fields.len() == column + 1
                && line.ends_with(&format!(",{number}"))
                && (has_digits(number, 1..=2) || before.contains(' '))
        });
        let is_prose = is_listed || (is_one_cell && continues_number);
        Some(if is_prose && !has_required_text { Resemblance::Note } else { Resemblance::Entry })
    };
    other_splits(&line, own).filter(|fields| meets_tests(fields, source)).filter_map(judge).max()
}

/// Whether the entry's amount is only the decimals of one that another delimiter would show, as in `Bob;1250,50`.
fn is_rest_of_amount(row: &Row, texts: &[Cow<'_, str>], column: usize) -> bool {
    let Some(before) = column.checked_sub(1).filter(|before| may_be_cut(row, *before)) else { return false };
    if !texts.get(before).is_some_and(|text| text.bytes().any(|byte| byte != b',' && DELIMITERS.contains(&byte))) {
        return false;
    }
    let is_amount = |text: &&str| {
        let parts = bare(text).split_once(',');
        parts.is_some_and(|(units, decimals)| is_whole_number(units) && has_digits(decimals, 1..=2))
    };
    other_splits(&texts.join(","), Some(b',')).any(|fields| fields.get(column).is_some_and(is_amount))
}

impl DelimiterSearch {
    pub(crate) fn add_entry(&mut self, row: &Row, source: &RowSource) {
        let Some((column, _)) = source.span().filter(|_| row.loose_delimiter == Some(b',')) else { return };
        if is_rest_of_amount(row, &texts_of(row), column) {
            self.first_entry.get_or_insert(row.position);
        }
    }

    pub(crate) fn add_unchosen(&mut self, row: &Row, source: &RowSource) {
        if source.tests().next().is_none() {
            return;
        }
        let first = match resemblance_of(row, source) {
            Some(Resemblance::Entry) => &mut self.first_entry,
            Some(Resemblance::Note) => &mut self.first_note,
            None => return,
        };
        first.get_or_insert(row.position);
    }

    pub(crate) fn finish(&self, wanted: &Wanted, remarks: &mut RowRemarks) -> Result<(), ReadError> {
        if let Some(position) = self.first_entry.filter(|_| !wanted.takes_all_rows && !remarks.is_lenient) {
            return Err(ReadError::File { position, problem: ReadProblem::OtherDelimiter });
        }
        if let Some(position) = self.first_entry.or(self.first_note) {
            remarks.add(RowRemark::PossibleOtherDelimiter, position);
        }
        Ok(())
    }
}

//! Rows that were written with another delimiter than the rest of the file, or that a spreadsheet has saved in one cell. A condition
//! would pass over them, and their amounts would be missing.

use std::borrow::Cow;

use crate::csv::{DELIMITERS, column_of, texts_of};
use crate::csv_shifts::is_figure;
use crate::csv_widths::{has_digits, is_whole_number, may_be_cut};
use crate::remarks::{RowRemark, RowRemarks};
use crate::rows::{Row, RowSource};
use crate::wanted::Wanted;
use crate::{ReadError, ReadPosition, ReadProblem};

/// The look of a row if another delimiter splits it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Resemblance {
    /// The number may belong to a text, as in `January 4, 2027` or `Saldo 1.234,56`, or its column is unclear.
    Note,
    Entry,
}

#[derive(Clone, Default)]
pub(crate) struct DelimiterSearch {
    first_entry: Option<ReadPosition>,
    first_note: Option<ReadPosition>,
}

/// A line as another delimiter would split it.
struct Split<'a> {
    delimiter: u8,
    fields: Vec<&'a str>,
}

/// Delimiters within quotes do not count.
fn other_splits(line: &str, own: Option<u8>) -> impl Iterator<Item = Split<'_>> {
    let split_at = |delimiter: u8| {
        let mut is_quoted = false;
        let ends_field = |letter: char| {
            is_quoted ^= letter == '"';
            !is_quoted && letter == char::from(delimiter)
        };
        Split { delimiter, fields: line.split(ends_field).collect() }
    };
    let others = DELIMITERS.iter().copied().filter(move |other| Some(*other) != own);
    others.map(split_at).filter(|split| split.fields.len() > 1)
}

impl Split<'_> {
    /// Whether the number in this column belongs to a sentence: behind a comma and a space, or as the rest of an amount behind words.
    fn is_prose_at(&self, column: usize) -> bool {
        let number = self.fields[column];
        let is_listed = number.starts_with(' ') && has_digits(number.trim().trim_end_matches('.'), 1..=4);
        let units = number.split('.').next().unwrap_or_default();
        let start = self.fields[..column].iter().rfind(|field| !has_digits(field, 3..=3));
        let last_word = start.and_then(|text| text.rsplit_once([' ', '$', '€', '£'])).map(|(_, word)| word);
        let last_word = last_word.map(|word| word.trim_start_matches(['-', '+']));
        let are_decimals = has_digits(number.trim_end_matches('.'), 1..=2) && last_word.is_some_and(is_whole_number);
        let is_group = has_digits(units, 3..=3) && last_word.is_some_and(|word| has_digits(word, 1..=3));
        is_listed || (self.delimiter == b',' && (are_decimals || is_group))
    }

    /// Whether the last field opens a quote, and so continues on the next line.
    fn is_unfinished(&self) -> bool {
        self.fields.last().is_some_and(|last| last.starts_with('"') && last.matches('"').count() % 2 == 1)
    }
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
    if meets_tests(&texts, source) {
        return None;
    }
    // Empty fields at the end may be a spreadsheet's padding.
    let filled = texts.iter().rposition(|text| !text.is_empty())? + 1;
    let is_one_cell = filled == 1;
    let own = if is_one_cell { None } else { Some(row.loose_delimiter?) };
    let first = String::from_utf8_lossy(column_of(row, 0)?);
    let mut line = first.to_string();
    for text in &texts[1..filled] {
        line.extend(own.map(char::from));
        line.push_str(text);
    }

    let mut negated = source.tests().filter(|(_, test)| test.is_negated);
    let excluding = negated.find(|(start, test)| texts.get(*start).is_some_and(|text| test.is_equal(text)));
    let has_required_text = source.required_texts().next().is_some();
    let number_column = source.span().map(|(column, _)| column).or(excluding.map(|(start, _)| start));
    let judge = |split: Split<'_>| {
        // A row that has an excluded text was split correctly, unless the other delimiter comes first.
        let comes_first = is_one_cell || (!row.quoted.contains(&0) && first.contains(char::from(split.delimiter)));
        if comes_first && split.is_unfinished() {
            return Some(Resemblance::Entry);
        }
        if excluding.is_some() && !comes_first {
            return None;
        }
        let has_columns = split.fields.len() > number_column.unwrap_or(0).max(2);
        let has_number = split.fields.iter().any(|field| is_figure(bare(field)));
        let at_least = (is_one_cell && has_columns && has_number).then_some(Resemblance::Note);
        if !meets_tests(&split.fields, source) {
            return at_least;
        }
        let Some(column) = number_column else {
            let is_entry = texts.len() == 1 || (has_required_text && (is_one_cell || own == Some(b',')));
            return is_entry.then_some(Resemblance::Entry).or(at_least);
        };
        let Some(number) = split.fields.get(column).filter(|text| is_figure(bare(text))) else { return at_least };
        // The other side of a statement, as in `Smith, John;300,00;`.
        let is_own_decimals = !is_one_cell
            && split.delimiter == b','
            && texts.iter().any(|text| is_figure(text) && text.contains(&format!(",{number}")));
        let is_note = split.is_prose_at(column) && !has_required_text;
        (!is_own_decimals).then_some(if is_note { Resemblance::Note } else { Resemblance::Entry })
    };
    other_splits(&line, own).filter_map(judge).max()
}

/// Whether the row has no number of its own, but begins with fields of another delimiter. A second saving may have moved its quotes.
fn is_garbled(row: &Row, source: &RowSource) -> bool {
    let texts = texts_of(row);
    let Some(first) = texts.first().filter(|_| !texts.iter().any(|text| is_figure(text))) else { return false };
    let has_amount_at = |delimiter: char| {
        let fields: Vec<_> = texts.iter().flat_map(|text| text.split(delimiter)).collect();
        fields.len() > texts.len() + 1 && fields.iter().skip(1).any(|field| is_figure(bare(field)))
    };
    !meets_tests(&texts, source)
        && DELIMITERS.iter().copied().map(char::from).any(|other| first.contains(other) && has_amount_at(other))
}

/// Whether the tested fields would match without invisible marks or a spreadsheet's apostrophe, or if a short row had no other delimiter in them.
fn hides_tested_text(row: &Row, source: &RowSource) -> bool {
    let texts = texts_of(row);
    let is_short =
        source.span().is_some_and(|(column, _)| texts.len() <= column) && texts.iter().any(|text| is_figure(text));
    let is_mark = |letter: char| {
        letter.is_control() || matches!(letter, '\u{feff}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\'')
    };
    let cleaned = texts.iter().map(|text| {
        let text = text.trim_start_matches("ï»¿").trim_matches(is_mark);
        let is_other = |letter: char| is_short && DELIMITERS.iter().any(|one| char::from(*one) == letter);
        text.split(is_other).next().unwrap_or_default()
    });
    !meets_tests(&texts, source)
        && (meets_tests(&cleaned.collect::<Vec<_>>(), source) || is_spaced_entry(&texts, source))
}

/// Whether the row is one cell, in which blanks separate the fields of an entry.
fn is_spaced_entry(texts: &[Cow<'_, str>], source: &RowSource) -> bool {
    let [only] = texts else { return false };
    let fields: Vec<_> = only.split_whitespace().collect();
    let has_amount = source.span().and_then(|(column, _)| fields.get(column)).is_some_and(|text| is_figure(text));
    has_amount && source.required_texts().next().is_some() && meets_tests(&fields, source)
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
    other_splits(&texts.join(","), Some(b',')).any(|split| split.fields.get(column).is_some_and(is_amount))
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
        let hidden = || hides_tested_text(row, source).then_some(Resemblance::Entry);
        let first = match resemblance_of(row, source)
            .or_else(hidden)
            .or_else(|| is_garbled(row, source).then_some(Resemblance::Note))
        {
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
            remarks.doubts_total |= self.first_entry.is_some() || !wanted.takes_all_rows;
        }
        Ok(())
    }
}

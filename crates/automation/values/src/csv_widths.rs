//! Entries of one sum that have more columns than others. If the file has no header, or its entries omit empty columns, only this
//! shows that a delimiter within a field has moved an amount to the right.

use std::borrow::Cow;
use std::ops::RangeInclusive;

use crate::csv::{column_of, texts_of};
use crate::csv_shifts::is_figure;
use crate::csv_short_rows::ShortRowSearch;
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
    /// The first entry that may be split, but need not be.
    doubtful: Option<ReadPosition>,
    /// Another entry shows that a column of numbers follows the amounts.
    has_second_figure: bool,
    /// The first entry that reads like `2000,75` in a file with decimal points.
    typed_comma: Option<ReadPosition>,
    /// An entry shows that a column of texts follows the amounts.
    has_second_text: bool,
    /// The first amount that reads like `5.000`.
    grouped: Option<ReadPosition>,
    /// An amount has two decimals.
    has_cents: bool,
    /// The first row whose lines each read like an entry.
    joined: Option<ReadPosition>,
    /// The first row that no column of numbers explains.
    evident: Option<(ReadPosition, ReadProblem)>,
    short_rows: ShortRowSearch,
}

pub(crate) fn has_digits(text: &str, counts: RangeInclusive<usize>) -> bool {
    counts.contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether a comma within an amount could have ended the column.
pub(crate) fn may_be_cut(row: &Row, column: usize) -> bool {
    row.loose_delimiter == Some(b',') && !row.quoted.iter().any(|at| (column..=column + 1).contains(at))
}

/// The usual currencies, and the marks for credit and debit.
const UNIT_WORDS: &str = "eur euro euros usd gbp chf sek nok dkk pln czk kr zł kč ft lei fr rs cr dr";

/// Whether the text behind a number is a sign or a currency, unlike that in `101A` or `221 High`.
fn is_known_unit(rest: &str) -> bool {
    let word = rest.trim_matches(['-', '+', ' ', '\u{a0}', '€', '$', '£', '.', '/']).to_lowercase();
    word.is_empty() || UNIT_WORDS.split(' ').any(|known| known == word)
}

/// Like [`is_known_unit`], and any three capitals count as a currency.
fn is_unit(rest: &str) -> bool {
    let word = rest.trim();
    is_known_unit(rest) || (word.len() == 3 && word.bytes().all(|byte| byte.is_ascii_uppercase()))
}

/// The digits at the start of the text, and the rest.
fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(text.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(text.len()))
}

/// Whether the text reads like the end of `5,250.00 kr`.
fn is_last_group(text: &str) -> bool {
    let (units, rest) = split_digits(text);
    let (decimals, behind) = rest.strip_prefix('.').map_or(("", rest), split_digits);
    let is_word =
        |text: &str| !text.contains(|letter: char| letter.is_ascii_digit()) && text.split_whitespace().count() < 2;
    units.len() == 3 && (is_unit(behind) || ((!decimals.is_empty() || units == "000") && is_word(behind)))
}

/// The fields that continue the first one, if they read like the groups of one amount.
fn later_groups<'a>(fields: &'a [Cow<'a, str>]) -> Option<&'a [Cow<'a, str>]> {
    let (first, rest) = fields.split_first()?;
    // Indian amounts have groups of two.
    let plain = rest.iter().take_while(|text| has_digits(text, 2..=3)).count();
    let last = rest.iter().take(plain + 1).rposition(|text| is_last_group(text))?;
    has_digits(first.trim_start_matches(['-', '+']), 1..=3).then_some(&rest[..=last])
}

/// Whether the text is a whole number, with or without the marks of groups that need no quotes.
pub(crate) fn is_whole_number(text: &str) -> bool {
    let mut groups = text.trim_start_matches(['-', '+']).split(['.', '\'', '\u{2019}', ' ', '\u{a0}', '\u{202f}']);
    groups.next().is_some_and(|first| has_digits(first, 1..=usize::MAX)) && groups.all(|group| has_digits(group, 3..=3))
}

/// Drops the sign or the currency that may follow an amount.
fn without_unit(text: &str) -> &str {
    // A point may end an abbreviation, as in `Fr.`.
    let text = text.strip_suffix('.').filter(|rest| rest.ends_with(char::is_alphabetic)).unwrap_or(text);
    let number = text.trim_end_matches(char::is_alphabetic);
    let number = if text[number.len()..].chars().count() <= 4 { number } else { text };
    number.trim_end_matches(['-', '+', ' ', '\u{a0}', '€', '$', '£'])
}

/// The second field, if the first two read like `2.000,75`.
fn later_decimals<'a>(fields: &'a [Cow<'a, str>]) -> Option<&'a str> {
    let [units, decimals, ..] = fields else { return None };
    let decimals = without_unit(decimals);
    (is_whole_number(units) && has_digits(decimals, 1..=4)).then_some(decimals)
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

fn are_cents(text: &str) -> bool {
    let (digits, rest) = split_digits(text);
    (1..=2).contains(&digits.len()) && digits != "0" && is_known_unit(rest)
}

/// Whether the row reads like several entries that a pair of stray quotes has joined.
fn has_several_entries(row: &Row, texts: &[Cow<'_, str>], column: usize) -> bool {
    let Some(delimiter) = row.loose_delimiter.filter(|_| row.bytes.contains(&b'\n')).map(char::from) else {
        return false;
    };
    // A quoted field can consist of the line break and the next row's start alone, which trimming would cut.
    let fields: Vec<_> = (0..texts.len()).filter_map(|at| column_of(row, at)).map(String::from_utf8_lossy).collect();
    let whole = fields.join(&delimiter.to_string());
    let is_entry = |line: &&str| line.split(delimiter).nth(column).is_some_and(|text| is_figure(text.trim()));
    let has_all_columns = |line: &&str| line.split(delimiter).count() == texts.len();
    whole.lines().filter(has_all_columns).filter(is_entry).count() > 1
}

impl WidthSearch {
    /// A program that writes `5.000` does not write `80.45` too, so the mark of the former may separate groups.
    fn note_decimals(&mut self, row: &Row, amount: &str) {
        let Some((units, decimals)) = amount.split_once(if row.has_decimal_comma { ',' } else { '.' }) else { return };
        self.has_cents |= has_digits(decimals, 2..=2);
        if has_digits(units, 1..=3) && !units.starts_with('0') && has_digits(decimals, 3..=3) && decimals.ends_with('0')
        {
            self.grouped.get_or_insert(row.position);
        }
    }

    fn note_joined_entries(&mut self, row: &Row, texts: &[Cow<'_, str>], column: usize) {
        if has_several_entries(row, texts, column) {
            self.joined.get_or_insert(row.position);
        }
    }

    pub(crate) fn add_entry(&mut self, row: &Row, source: &RowSource) {
        self.short_rows.add_entry(row, source);
        let Some((column, _)) = source.span() else { return };
        let texts = texts_of(row);
        self.note_joined_entries(row, &texts, column);
        self.columns_min = Some(self.columns_min.map_or(texts.len(), |least| least.min(texts.len())));

        let fields = texts.get(column..).filter(|_| may_be_cut(row, column)).unwrap_or_default();
        let groups = later_groups(fields);
        let decimals = later_decimals(fields).filter(|_| row.has_decimal_comma);
        // A single zero changes no amount, and more than two digits may be a code. Only four of them prove a column.
        if decimals.is_some_and(|digits| digits.len() > 2) {
            self.doubtful.get_or_insert(row.position);
        }
        if groups.is_some() || decimals.is_some_and(|digits| digits != "0" && digits.len() < 3) {
            let first = *self.split.get_or_insert(row.position);
            if groups.into_iter().flatten().any(|group| group.len() > 2 && group.starts_with('0')) {
                self.evident.get_or_insert((first, ReadProblem::SplitAmount));
            }
        } else if decimals.is_none_or(|digits| digits.len() > 3) {
            self.has_second_figure |= texts.get(column + 1).is_some_and(|text| is_figure(text));
        }
        if !row.has_decimal_comma && matches!(fields, [units, cents, ..] if is_whole_number(units) && are_cents(cents))
        {
            self.typed_comma.get_or_insert(row.position);
        }
        self.note_decimals(row, texts.get(column).map_or("", |text| text.trim_start_matches(['-', '+'])));
        self.has_second_text |= texts.get(column + 1).is_some_and(|text| text.contains(char::is_alphabetic));
        let mut shifts = 1..texts.len().saturating_sub(column);
        keep_wider(&mut self.suspect, row, shifts.find(|shift| is_figure(&texts[column + shift])));
    }

    /// A shift may also have moved the field that the sum's condition tests.
    pub(crate) fn add_unchosen(&mut self, row: &Row, source: &RowSource) {
        self.short_rows.add_unchosen(row, source);
        let Some((column, _)) = source.span().filter(|_| source.required_texts().next().is_some()) else { return };
        let texts = texts_of(row);
        self.note_joined_entries(row, &texts, column);
        let is_chosen_after = |shift: usize| {
            source.required_texts().all(|(start, test)| {
                // No delimiter can move the first column.
                let shifted = if start == 0 { 0 } else { start + shift };
                [start, shifted].iter().any(|at| texts.get(*at).is_some_and(|text| test.is_equal(text)))
            })
        };
        let is_unmet = !is_chosen_after(0);
        let is_tested_behind = source.required_texts().any(|(start, _)| start > column);
        let is_amount = |at: usize| texts.get(at).is_some_and(|text| is_figure(without_unit(text)));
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
        let pieces = shift.filter(|_| may_be_cut(row, column)).and_then(|shift| texts.get(column..=column + shift));
        if pieces.and_then(<[_]>::split_last).is_some_and(|(last, others)| {
            is_figure(without_unit(last)) && others.iter().all(|text| is_whole_number(text))
        }) {
            self.evident.get_or_insert((row.position, ReadProblem::SplitAmount));
        }
        if shift == Some(1) && source.required_texts().any(|(start, _)| has_divided_text(row, start + 1)) {
            self.evident.get_or_insert((row.position, ReadProblem::WiderEntry));
        }
    }

    pub(crate) fn finish(&self, remarks: &mut RowRemarks) -> Result<(), ReadError> {
        self.short_rows.finish(remarks);
        let grouped = self.grouped.filter(|_| self.has_cents);
        for (remark, found) in [(RowRemark::PossiblyJoined, self.joined), (RowRemark::PossiblyGrouped, grouped)] {
            if let Some(position) = found {
                remarks.add(remark, position);
                remarks.doubts_total = true;
            }
        }
        let is_wider = |row: &Suspect| self.columns_min.is_none_or(|least| row.columns >= least);
        let wider = self.suspect.filter(is_wider).map(|row| (row.position, ReadProblem::WiderEntry));
        // If all entries are split alike, none is wider.
        let split = self.split.filter(|_| !self.has_second_figure).map(|position| (position, ReadProblem::SplitAmount));
        let Some((position, problem)) = wider.or(self.evident.clone()).or(split) else {
            if let Some(position) = self.split.or(self.doubtful).or(self.typed_comma.filter(|_| self.has_second_text)) {
                remarks.add(RowRemark::PossiblySplit, position);
                remarks.doubts_total = true;
            }
            return Ok(());
        };
        if !remarks.is_lenient {
            return Err(ReadError::File { position, problem });
        }
        remarks.add(RowRemark::PossiblyShifted, position);
        Ok(())
    }
}

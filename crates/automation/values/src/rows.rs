//! Finds values in rows: those of CSV, lines, and records of a fixed length. A source such as `30-39[1=D]` names a field, and the
//! conditions that choose its rows.

use std::borrow::Cow;

use crate::csv_currencies::FirstCurrencies;
use crate::csv_delimiters::DelimiterSearch;
use crate::csv_outliers::{OutlierSearch, has_iban};
use crate::csv_totals::{RowRole, TotalRows, is_currency, is_summary};
use crate::csv_widths::WidthSearch;
use crate::error::Mistake;
use crate::line_layout::{LineCheck, characters_in, possible_lengths};
use crate::remarks::{RowRemark, RowRemarks};
use crate::row_types::{RowPlace, may_be_amount, resembles_amount};
use crate::wanted::{Function, Tally, TextTest, Wanted};
use crate::{COLUMNS_MAX, FileFormat, ROW_BYTES_MAX, ReadError, ReadPosition, ReadProblem};

#[derive(Clone, Debug)]
pub(crate) enum RowField {
    /// Columns, characters or bytes, counted from 0 and without the end. A field of CSV has one column.
    Span(usize, usize),
    Header(String),
}

#[derive(Clone, Debug)]
pub(crate) enum RowCondition {
    First,
    Last,
    /// Neither the first nor the last row.
    Body,
    Field(RowField, TextTest),
}

#[derive(Clone, Debug)]
pub(crate) struct RowSource {
    /// `None` if the rows are only counted.
    field: Option<RowField>,
    conditions: Vec<RowCondition>,
}

pub(crate) struct Row {
    pub(crate) position: ReadPosition,
    pub(crate) bytes: Vec<u8>,
    /// In CSV, the end of each column within the bytes.
    pub(crate) ends: Vec<usize>,
    /// In CSV, the delimiter that may lie within a field. `None` if all fields have quotes.
    pub(crate) loose_delimiter: Option<u8>,
    /// In CSV, the columns that have quotes, in order.
    pub(crate) quoted: Vec<usize>,
    /// In CSV, a comma within an amount begins its decimals.
    pub(crate) has_decimal_comma: bool,
}

/// The text of a field. A line may end before the field does.
pub(crate) struct Cell<'a> {
    pub(crate) text: Cow<'a, str>,
    pub(crate) is_complete: bool,
}

pub(crate) trait Rows {
    /// Replaces `row` with the next one that is not blank. Returns `false` at the end of the file.
    fn next(&mut self, row: &mut Row) -> Result<bool, ReadError>;

    fn cell<'a>(&self, row: &'a Row, start: usize, end: usize) -> Result<Cell<'a>, ReadProblem>;
}

/// How a format finds the rows that would make a sum or a count wrong.
pub(crate) enum RowChecks<'a> {
    FixedRecords,
    /// CSV in which no value searches for totals.
    Delimiters,
    Totals {
        totals: TotalRows<'a>,
        may_have_titles: bool,
    },
    Lines,
}

impl Row {
    pub(crate) fn empty() -> Self {
        Self {
            position: ReadPosition::Line(1),
            bytes: Vec::new(),
            ends: Vec::new(),
            loose_delimiter: None,
            quoted: Vec::new(),
            has_decimal_comma: false,
        }
    }
}

impl RowField {
    pub(crate) fn header(&self) -> Option<&str> {
        match self {
            Self::Header(name) => Some(name),
            Self::Span(..) => None,
        }
    }

    fn parse(text: &str, format: FileFormat) -> Result<Self, Mistake> {
        let number = |text: &str, most: usize| text.trim().parse::<usize>().ok().filter(|at| (1..=most).contains(at));
        let FileFormat::Records { length_bytes } = format else {
            if !text.bytes().all(|byte| byte.is_ascii_digit()) {
                return Ok(Self::Header(text.to_owned()));
            }
            return number(text, COLUMNS_MAX).map(|column| Self::Span(column - 1, column)).ok_or(Mistake::Column);
        };
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        let most = length_bytes.unwrap_or(ROW_BYTES_MAX);
        let span = number(first, most).zip(number(last, most)).filter(|(first, last)| first <= last);
        span.map(|(first, last)| Self::Span(first - 1, last)).ok_or(Mistake::Positions)
    }

    fn cell<'a>(&self, rows: &dyn Rows, row: &'a Row) -> Result<Cell<'a>, ReadProblem> {
        match self {
            Self::Span(start, end) => rows.cell(row, *start, *end),
            Self::Header(name) => Err(ReadProblem::NoSuchHeader(name.clone())),
        }
    }
}

impl RowSource {
    pub(crate) fn parse(text: &str, format: FileFormat, counts: bool) -> Result<Self, Mistake> {
        let mut parts = text.split('[').map(str::trim);
        let field = match parts.next().unwrap_or_default() {
            "" if counts => None,
            _ if counts => return Err(Mistake::CountsField),
            field => Some(RowField::parse(field, format)?),
        };
        let condition = |part: &str| -> Result<RowCondition, Mistake> {
            Ok(match part.strip_suffix(']').ok_or(Mistake::Bracket)?.trim() {
                "first" => RowCondition::First,
                "last" => RowCondition::Last,
                "body" => RowCondition::Body,
                other => {
                    let (field, test) = TextTest::parse(other).ok_or(Mistake::Condition)?;
                    RowCondition::Field(RowField::parse(field, format)?, test)
                }
            })
        };
        Ok(Self { field, conditions: parts.map(condition).collect::<Result<_, _>>()? })
    }

    pub(crate) fn fields_mut(&mut self) -> impl Iterator<Item = &mut RowField> {
        let tested = self.conditions.iter_mut().filter_map(|condition| match condition {
            RowCondition::Field(field, _) => Some(field),
            _ => None,
        });
        self.field.iter_mut().chain(tested)
    }

    pub(crate) fn span(&self) -> Option<(usize, usize)> {
        match self.field {
            Some(RowField::Span(start, end)) => Some((start, end)),
            _ => None,
        }
    }

    /// Each test with the start of its field.
    pub(crate) fn tests(&self) -> impl Iterator<Item = (usize, &TextTest)> {
        self.conditions.iter().filter_map(|condition| match condition {
            RowCondition::Field(RowField::Span(start, _), test) => Some((*start, test)),
            _ => None,
        })
    }

    /// The [tests](Self::tests) with `=`.
    pub(crate) fn required_texts(&self) -> impl Iterator<Item = (usize, &TextTest)> {
        self.tests().filter(|(_, test)| !test.is_negated)
    }

    pub(crate) fn has_amount(&self, rows: &dyn Rows, row: &Row, wanted: &Wanted) -> bool {
        let cell = self.field.as_ref().and_then(|field| field.cell(rows, row).ok());
        cell.is_some_and(|cell| cell.is_complete && wanted.number(cell.text.trim()).is_ok())
    }

    /// Whether a test with `!=` keeps the row out.
    fn excludes_on_purpose(&self, rows: &dyn Rows, row: &Row) -> bool {
        self.conditions.iter().any(|condition| match condition {
            RowCondition::Field(field, test) => {
                test.is_negated && field.cell(rows, row).is_ok_and(|cell| test.is_equal(&cell.text))
            }
            RowCondition::First | RowCondition::Last | RowCondition::Body => false,
        })
    }

    fn resembles_amount(&self, rows: &dyn Rows, row: &Row) -> bool {
        let cell = self.field.as_ref().and_then(|field| field.cell(rows, row).ok());
        cell.is_some_and(|cell| resembles_amount(&cell.text))
    }

    /// Whether the row may have an amount that cannot be read, because of its notation or because columns are missing.
    fn may_hide_amount(&self, rows: &dyn Rows, row: &Row, may_be_note: bool) -> bool {
        match self.field.as_ref().map(|field| field.cell(rows, row)) {
            None => false,
            Some(Ok(cell)) if may_be_note && cell.text.trim_start().starts_with(char::is_alphabetic) => {
                resembles_amount(&cell.text)
            }
            Some(Ok(cell)) => may_be_amount(&cell.text),
            Some(Err(ReadProblem::BeyondRow)) => {
                let mut untested = (0..row.ends.len()).filter(|column| self.tests().all(|(at, _)| at != *column));
                untested.any(|column| rows.cell(row, column, column + 1).is_ok_and(|cell| resembles_amount(&cell.text)))
            }
            Some(Err(_)) => true,
        }
    }

    /// Whether the amount's field is blank or missing. Another type of record may have its amount elsewhere.
    fn lacks_amount(&self, rows: &dyn Rows, row: &Row) -> bool {
        self.field.as_ref().is_some_and(|field| is_blank(field.cell(rows, row)))
    }

    /// Whether a field that is tested with `=` has a text.
    fn has_type(&self, rows: &dyn Rows, row: &Row) -> bool {
        self.conditions.iter().any(|condition| match condition {
            RowCondition::Field(field, test) => !test.is_negated && !is_blank(field.cell(rows, row)),
            RowCondition::First | RowCondition::Last | RowCondition::Body => false,
        })
    }

    /// The remark on a row that only tests with `=` keep out of this sum, if the row may have an amount.
    fn omission(&self, rows: &dyn Rows, row: &Row, place: RowPlace) -> Option<RowRemark> {
        let may_lack_type = place.may_be_total || place.is_header_or_trailer;
        let mut mildest: Option<RowRemark> = None;
        for condition in &self.conditions {
            let (field, test) = match condition {
                RowCondition::Field(field, test) => (field, test),
                RowCondition::Body if !place.is_first && !place.is_last => continue,
                RowCondition::First | RowCondition::Last | RowCondition::Body => return None,
            };
            let text = field.cell(rows, row).ok()?.text;
            if test.is_negated || test.is_equal(&text) {
                continue;
            }
            let remark = if test.has_counterpart(&text) || (may_lack_type && text.trim().is_empty()) {
                RowRemark::OtherType
            } else if test.resembles(&text) {
                RowRemark::UnclearType
            } else if place.frames_entries(&text) {
                RowRemark::HeaderOrTrailer
            } else {
                RowRemark::UnknownType
            };
            // One clear reason is enough to leave the row out.
            mildest = Some(mildest.map_or(remark, |earlier| earlier.min(remark)));
        }
        // The first row and a row without a type may have a title or a note in place of the amount.
        let lacks_type = |(at, _)| rows.cell(row, at, at + 1).is_ok_and(|cell| cell.text.trim().is_empty());
        let may_be_note = || place.is_first || self.required_texts().all(lacks_type);
        mildest.filter(|remark| {
            if remark.is_doubt() {
                self.may_hide_amount(rows, row, may_be_note())
                    || (self.lacks_amount(rows, row) && (self.has_type(rows, row) || has_number(rows, row)))
            } else {
                self.resembles_amount(rows, row)
            }
        })
    }

    /// Whether the source chooses the row because it is the first or the last.
    fn chooses_by_place(&self, is_first: bool, is_last: bool) -> bool {
        matches!(
            (self.conditions.as_slice(), is_first, is_last),
            ([RowCondition::First], true, _) | ([RowCondition::Last], _, true)
        )
    }

    /// Whether the conditions choose this row of totals on purpose: by its place or by its label.
    fn asks_for_total(&self, rows: &dyn Rows, row: &Row) -> bool {
        self.conditions.iter().any(|condition| match condition {
            RowCondition::First | RowCondition::Last => true,
            RowCondition::Body => false,
            RowCondition::Field(field, test) => {
                !test.is_negated && field.cell(rows, row).is_ok_and(|cell| is_summary(&cell.text))
            }
        })
    }

    fn wants_only_first(&self) -> bool {
        self.conditions.iter().any(|condition| matches!(condition, RowCondition::First))
    }

    /// Fails if a tested field is not text, or is unclear, because the row might otherwise be left out of a sum unnoticed.
    pub(crate) fn takes(
        &self,
        rows: &dyn Rows,
        row: &Row,
        is_first: bool,
        is_last: bool,
        wanted: &Wanted,
    ) -> Result<bool, ReadProblem> {
        let mut is_unclear = false;
        for condition in &self.conditions {
            let (is_met, is_near) = match condition {
                RowCondition::First => (is_first, false),
                RowCondition::Last => (is_last, false),
                RowCondition::Body => (!is_first && !is_last, false),
                RowCondition::Field(field, test) => match field.cell(rows, row) {
                    Err(ReadProblem::BeyondRow) => {
                        (test.is_equal("") != test.is_negated, !test.is_negated && self.has_amount(rows, row, wanted))
                    }
                    Err(problem) => return Err(problem),
                    Ok(cell) => (test.is_equal(&cell.text) != test.is_negated, test.is_near_miss(&cell.text)),
                },
            };
            if !(is_met || (is_near && wanted.is_total())) {
                return Ok(false);
            }
            is_unclear |= !is_met;
        }
        if is_unclear { Err(ReadProblem::UnclearCondition) } else { Ok(true) }
    }

    /// Whether a row that meets the conditions belongs to the value.
    fn keeps(&self, rows: &dyn Rows, row: &Row, role: RowRole, wanted: &Wanted) -> Result<bool, ReadProblem> {
        match role {
            RowRole::Entry | RowRole::EqualToSum | RowRole::WordedAsSummary => Ok(true),
            _ if wanted.takes_all_rows || self.asks_for_total(rows, row) => Ok(true),
            RowRole::Unclear if wanted.is_total() => Err(ReadProblem::UnclearTotal),
            RowRole::Unclear => Ok(true),
            RowRole::Total if wanted.function == Function::Only => Ok(!self.conditions.is_empty()),
            RowRole::Total => Ok(!wanted.is_total()),
        }
    }

    fn add_match(&self, rows: &dyn Rows, row: &Row, wanted: &Wanted, tally: &mut Tally) {
        match self.field.as_ref().map(|field| field.cell(rows, row)) {
            None => wanted.add(tally, Ok(""), row.position),
            // A text may have lost its padding, but a number would have lost digits.
            Some(Ok(cell)) if cell.is_complete || !wanted.is_number => wanted.add(tally, Ok(&*cell.text), row.position),
            Some(cell) => wanted.add(tally, Err(cell.err().unwrap_or(ReadProblem::BeyondRow)), row.position),
        }
    }
}

fn is_blank(cell: Result<Cell<'_>, ReadProblem>) -> bool {
    cell.map_or(true, |cell| cell.text.trim().is_empty())
}

/// Whether a column of CSV, or any part of a record, may be an amount. Nothing marks the fields of a record.
fn has_number(rows: &dyn Rows, row: &Row) -> bool {
    if row.ends.is_empty() {
        return rows.cell(row, 0, row.bytes.len()).map_or(true, |record| may_be_amount(&record.text));
    }
    (0..row.ends.len()).any(|column| match rows.cell(row, column, column + 1) {
        Ok(cell) => resembles_amount(&cell.text) || has_cents(&cell.text),
        Err(_) => row.bytes.iter().any(u8::is_ascii_digit),
    })
}

/// Whether a word has the form of `50.00`.
pub(crate) fn has_cents(text: &str) -> bool {
    text.split_whitespace().any(|word| {
        let cents = word.rsplit_once(['.', ',']).unwrap_or_default().1;
        resembles_amount(word) && cents.len() == 2 && cents.bytes().all(|digit| digit.is_ascii_digit())
    })
}

fn refuse_outliers(wanted: &[Wanted], searches: &[OutlierSearch], remarks: &mut RowRemarks) -> Result<(), ReadError> {
    for (wanted, search) in wanted.iter().zip(searches) {
        if let Some(position) = search.outlier() {
            if remarks.is_lenient && !search.has_total() {
                remarks.add(RowRemark::PossibleBalance, position);
                continue;
            }
            return Err(ReadError::Value { name: wanted.name.clone(), position, problem: ReadProblem::UnclearTotal });
        }
    }
    Ok(())
}

/// Whether the source reads a summed column in the rows that its conditions choose.
fn picks_amount(source: &RowSource, wanted: &[Wanted], sources: &[RowSource]) -> bool {
    let mut sums = wanted.iter().zip(sources).filter(|(wanted, _)| wanted.function == Function::Sum);
    !source.conditions.is_empty() && sums.any(|(_, summed)| summed.span() == source.span())
}

/// A row whose amount no value has chosen.
struct UnchosenRow<'a> {
    rows: &'a dyn Rows,
    row: &'a Row,
    wanted: &'a [Wanted],
    sources: &'a [RowSource],
    is_csv: bool,
}

impl UnchosenRow<'_> {
    fn sums(&self) -> impl Iterator<Item = (&Wanted, &RowSource)> {
        self.wanted.iter().zip(self.sources).filter(|(wanted, _)| wanted.function == Function::Sum)
    }

    fn equals_a_sum(&self, tallies: &[Tally]) -> bool {
        self.wanted.iter().zip(self.sources).zip(tallies).any(|((wanted, source), tally)| {
            let cell = source.field.as_ref().and_then(|field| field.cell(self.rows, self.row).ok());
            let amount = cell.and_then(|cell| wanted.number(cell.text.trim()).ok());
            wanted.function == Function::Sum && !tally.is_empty() && amount == Some(tally.sum())
        })
    }

    /// Whether the row has a name and no word of a total, and lacks at most its type.
    fn is_full(&self) -> bool {
        let texts = crate::csv::texts_of(self.row);
        let is_name = |text: &str| text.contains(char::is_alphabetic) && !is_currency(text);
        texts.iter().filter(|text| text.trim().is_empty()).count() <= 1
            && texts.iter().any(|text| is_name(text.trim()))
            && !texts.iter().any(|text| is_summary(text))
    }

    fn has_readable_amount(&self) -> bool {
        self.sums().any(|(wanted, source)| source.has_amount(self.rows, self.row, wanted))
    }

    /// Whether no value reads the record's type, and no test with `!=` lists it.
    fn is_unknown_record(&self) -> bool {
        let reads_type = |(wanted, source): (&Wanted, &RowSource)| {
            source.required_texts().next().is_some()
                && source.takes(self.rows, self.row, false, false, wanted).unwrap_or(false)
        };
        !self.wanted.iter().zip(self.sources).any(reads_type)
            && !self.sources.iter().any(|source| source.excludes_on_purpose(self.rows, self.row))
    }

    /// `totals` are those that a trailer may repeat. A file without a header has no trailer.
    fn note(&self, is_first: bool, is_last: bool, role: RowRole, totals: Option<&[Tally]>, remarks: &mut RowRemarks) {
        // A payment may equal the sum of the others.
        let has_payee = self.is_csv && has_iban(self.row);
        let is_header_or_trailer = self.sources.iter().any(|source| source.chooses_by_place(is_first, is_last))
            || (is_last && !has_payee && totals.is_some_and(|tallies| self.equals_a_sum(tallies)));
        let has_form_of_entry = matches!(role, RowRole::EqualToSum | RowRole::Unclear) && self.is_full();
        let may_be_total = role != RowRole::Entry && !has_form_of_entry && !(has_payee && role == RowRole::EqualToSum);
        let place = RowPlace { is_first, is_last, may_be_total, is_header_or_trailer };
        let found = self.sums().filter_map(|(_, source)| source.omission(self.rows, self.row, place)).max();
        let is_listed = || self.sums().any(|(_, source)| source.excludes_on_purpose(self.rows, self.row));
        let Some(remark) = found.filter(|_| !is_listed()) else { return };
        // Such a row has the label or the form of a balance.
        let remark = if role == RowRole::Unclear && may_be_total { RowRemark::OtherType } else { remark };
        // Records of other types have other fields at the amount's positions, which are not worth a remark.
        if remark.is_doubt() || self.is_csv || self.has_readable_amount() {
            remarks.doubts_total |= remark.is_doubt();
            remarks.add(remark, self.row.position);
        }
    }
}

pub(crate) fn read(
    rows: &mut dyn Rows,
    wanted: &[Wanted],
    sources: &[RowSource],
    mut checks: RowChecks<'_>,
    remarks: &mut RowRemarks,
) -> Result<Vec<Tally>, ReadError> {
    let mut tallies: Vec<Tally> = wanted.iter().map(|_| Tally::default()).collect();
    let mut searches: Vec<OutlierSearch> = wanted.iter().map(|_| OutlierSearch::default()).collect();
    let mut currencies = vec![FirstCurrencies::default(); wanted.len()];
    let mut widths = vec![WidthSearch::default(); wanted.len()];
    let mut delimiters = vec![DelimiterSearch::default(); wanted.len()];
    // Only the next row shows whether a row is the last.
    let mut row = Row::empty();
    let mut next = Row::empty();
    let mut has_row = rows.next(&mut row)?;
    let mut is_first = true;
    let mut has_header = false;
    let mut length_before = None;
    let may_have_titles = matches!(checks, RowChecks::Totals { may_have_titles: true, .. });
    let is_csv = matches!(checks, RowChecks::Delimiters | RowChecks::Totals { .. });
    let all_wanted = wanted;
    while has_row {
        has_row = rows.next(&mut next)?;
        let mut role = RowRole::Entry;
        let mut record_lengths: Option<Vec<usize>> = None;
        let mut has_usual_length = false;
        match &mut checks {
            RowChecks::FixedRecords | RowChecks::Delimiters => {}
            RowChecks::Totals { totals, .. } => role = totals.classify(&row, !has_row),
            RowChecks::Lines => {
                let length = characters_in(&row);
                let length_after = has_row.then(|| characters_in(&next));
                record_lengths = Some(possible_lengths(length, length_before, length_after));
                has_usual_length = !is_first && [length_before, length_after].contains(&Some(length));
                length_before = Some(length);
            }
        }
        let mut is_settled = true;
        let mut is_chosen = false;
        let values = wanted.iter().zip(sources).zip(&mut tallies).zip(&mut searches);
        for (index, (((wanted, source), tally), search)) in values.enumerate() {
            let failed = |problem| ReadError::Value { name: wanted.name.clone(), position: row.position, problem };
            let is_taken = source.takes(rows, &row, is_first, !has_row, wanted).map_err(failed)?;
            is_chosen |= is_taken && (wanted.function == Function::Sum || picks_amount(source, all_wanted, sources));
            let is_checked = wanted.is_total() && !wanted.takes_all_rows;
            let check = LineCheck { rows: &*rows, row: &row, wanted, source, has_usual_length };
            if let Some(lengths) = record_lengths.as_deref().filter(|_| is_checked) {
                check.run(is_taken, lengths, remarks).map_err(failed)?;
            } else if matches!(checks, RowChecks::FixedRecords) && is_checked && !is_taken && check.is_indented_record()
            {
                return Err(failed(ReadProblem::ShiftedFields));
            }
            let is_kept = is_taken && source.keeps(rows, &row, role, wanted).map_err(failed)?;
            if is_taken && !is_kept {
                remarks.add(RowRemark::LeftOut, row.position);
            }
            if is_kept && is_checked && is_csv && !source.asks_for_total(rows, &row) {
                search.add(&row, wanted, source.span().map(|(column, _)| column));
                remarks.add_for_entry(role, row.position);
                widths[index].add_entry(&row, source);
            } else if !is_taken && is_checked && is_csv {
                widths[index].add_unchosen(&row, source);
            }
            if is_kept && is_csv && wanted.is_total() {
                delimiters[index].add_entry(&row, source);
            } else if !is_taken && is_csv && wanted.is_total() {
                delimiters[index].add_unchosen(&row, source);
            }
            if is_kept && is_checked && may_have_titles && tally.is_empty() && source.required_texts().next().is_none()
            {
                remarks.add(RowRemark::PossibleTitle, row.position);
            }
            if is_kept && is_csv && wanted.function == Function::Sum && currencies[index].differ_from(&row) {
                remarks.add(RowRemark::OtherCurrency, row.position);
            }
            if is_kept {
                source.add_match(rows, &row, wanted, tally);
                wanted.check(tally)?;
                if let Some(summed) = remarks.summed.as_mut().filter(|_| wanted.function == Function::Sum) {
                    summed.add(&wanted.name, row.position);
                }
            }
            is_settled &= source.wants_only_first() || wanted.is_settled(tally);
        }
        has_header |= is_first && !is_chosen;
        let unchosen = UnchosenRow { rows: &*rows, row: &row, wanted, sources, is_csv };
        if !is_chosen && role != RowRole::Total && (is_csv || unchosen.is_unknown_record()) {
            unchosen.note(is_first, !has_row, role, has_header.then_some(tallies.as_slice()), remarks);
        }
        if is_settled {
            break;
        }
        std::mem::swap(&mut row, &mut next);
        is_first = false;
    }
    delimiters.iter().zip(wanted).try_for_each(|(search, wanted)| search.finish(wanted, remarks))?;
    widths.iter().try_for_each(|search| search.finish(remarks))?;
    refuse_outliers(wanted, &searches, remarks).map(|()| tallies)
}

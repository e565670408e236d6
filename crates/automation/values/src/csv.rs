//! The rows of CSV, as spreadsheets and banks write it.
//!
//! The library `csv` accepts misplaced quotes, and then joins the rows between them. A sum would silently lose their amounts.

use std::borrow::Cow;
use std::io::BufRead;

use flotilla_text::Charset;

use crate::csv_shifts::{ShiftSearch, is_figure};
use crate::csv_totals::TotalRows;
use crate::rows::{Cell, Row, RowField, RowSource, Rows};
use crate::text::{Text, is_blank, is_break};
use crate::{COLUMNS_MAX, ROW_BYTES_MAX, ReadError, ReadPosition, ReadProblem};

/// The comma comes last, because it may be a decimal separator.
pub(crate) const DELIMITERS: &[u8] = b";\t|,";
const TITLE_ROWS_MAX: usize = 50;

pub(crate) struct CsvRows<'a> {
    text: Text<'a>,
    delimiter: u8,
    /// A setting or a hint has named the delimiter.
    is_delimiter_given: bool,
    has_decimal_comma: bool,
    /// The rows above the header.
    titles: Vec<Row>,
    /// Only names tell the header from a title.
    pub(crate) has_named_columns: bool,
    header_columns: Option<usize>,
    /// The header's last columns that have no name.
    unnamed_columns: usize,
    pub(crate) shifts: ShiftSearch,
    /// There are sums or counts, and each has `|all-rows`.
    pub(crate) takes_all_rows: bool,
}

/// The place of a byte within its field.
#[derive(Clone, Copy, PartialEq, Eq)]
enum InField {
    Start,
    Unquoted,
    Quoted,
    /// The last quote closes the field, unless another one follows.
    AfterQuote,
    Closed,
}

/// The only usual delimiter that the line has outside quotes.
fn delimiter_of(line: &[u8], has_decimal_comma: bool) -> Option<u8> {
    let is_used = |delimiter: &u8| line.split(|byte| *byte == b'"').step_by(2).any(|part| part.contains(delimiter));
    match DELIMITERS.iter().copied().filter(is_used).collect::<Vec<_>>()[..] {
        [] | [b','] if has_decimal_comma && !line.contains(&b'"') => Some(b';'),
        [] => Some(b','),
        [only] => Some(only),
        [other, b','] if has_decimal_comma => Some(other),
        _ => None,
    }
}

/// The rows that are not empty, before their delimiter is known. A line break within a quoted field ends none.
fn rows_in(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut place = InField::Start;
    let ends_row = move |byte: &u8| {
        place = match (place, *byte) {
            (InField::Quoted, b'"') => InField::AfterQuote,
            (InField::Quoted, _) | (InField::Start | InField::AfterQuote, b'"') => InField::Quoted,
            _ if is_break(*byte) || DELIMITERS.contains(byte) => InField::Start,
            _ => InField::Unquoted,
        };
        place == InField::Start && is_break(*byte)
    };
    bytes.split(ends_row).filter(|row| !row.is_empty())
}

pub(crate) fn column_of(row: &Row, index: usize) -> Option<&[u8]> {
    let end = *row.ends.get(index)?;
    Some(&row.bytes[index.checked_sub(1).map_or(0, |before| row.ends[before])..end])
}

/// The trimmed text of each column.
pub(crate) fn texts_of(row: &Row) -> Vec<Cow<'_, str>> {
    (0..row.ends.len())
        .filter_map(|index| column_of(row, index))
        .map(|bytes| String::from_utf8_lossy(bytes.trim_ascii()))
        .collect()
}

impl<'a> CsvRows<'a> {
    pub(crate) fn new(mut text: Text<'a>, delimiter: Option<u8>, has_decimal_comma: bool) -> Result<Self, ReadError> {
        text.begin_row()?;

        let line = text.peek()?.split(|byte| is_break(*byte)).next().unwrap_or_default();
        // Excel reads and writes this hint.
        let (found, hint_bytes) = match line {
            [b's', b'e', b'p', b'=', hinted] => (Some(*hinted), line.len()),
            _ => (None, 0),
        };
        text.consume(hint_bytes);
        let given = delimiter.or(found);
        Ok(Self {
            text,
            delimiter: given.unwrap_or(b','),
            is_delimiter_given: given.is_some(),
            has_decimal_comma,
            titles: Vec::new(),
            has_named_columns: false,
            header_columns: None,
            unnamed_columns: 0,
            shifts: ShiftSearch::default(),
            takes_all_rows: false,
        })
    }

    /// Takes the delimiter from the next line. Returns the error for that line if the delimiter is a guess, which suffices for a title.
    fn choose_delimiter(&mut self) -> Result<Option<ReadError>, ReadError> {
        if !self.text.begin_row()? || self.is_delimiter_given {
            return Ok(None);
        }
        let position = ReadPosition::Line(self.text.line());
        let line = self.text.peek()?.split(|byte| is_break(*byte)).next().unwrap_or_default();
        let found = delimiter_of(line, self.has_decimal_comma);
        self.delimiter = found.or_else(|| DELIMITERS.iter().copied().find(|one| line.contains(one))).unwrap_or(b',');
        Ok(found.is_none().then_some(ReadError::File { position, problem: ReadProblem::UnclearDelimiter }))
    }

    /// Call this if the next line needs several columns. Its commas are then no decimal separators, unless semicolons follow.
    fn accept_commas(&mut self) -> Result<(), ReadError> {
        let mut lines = rows_in(self.text.peek()?);
        let has_commas =
            lines.next().is_some_and(|line| line.contains(&b',') && delimiter_of(line, false) == Some(b','));
        let begins_with_semicolon = |line: &[u8]| {
            let mut unquoted = line.split(|byte| *byte == b'"').step_by(2).flatten();
            unquoted.find(|byte| b";,".contains(byte)) == Some(&b';')
        };
        let has_semicolons = lines.take(TITLE_ROWS_MAX).any(begins_with_semicolon);
        if !self.is_delimiter_given && has_commas && !has_semicolons {
            self.delimiter = b',';
        }
        Ok(())
    }

    /// A title has no delimiter. Without that of the next line, a count could not tell the title from an entry.
    fn choose_delimiter_below_title(&mut self) -> Result<(), ReadError> {
        let mut lines = self.text.peek()?.split(|byte| is_break(*byte)).filter(|line| !line.is_empty());
        let is_title = lines.next().is_some_and(|line| !DELIMITERS.iter().any(|one| line.contains(one)));
        let below = lines.next().and_then(|line| delimiter_of(line, self.has_decimal_comma));
        if is_title && !self.is_delimiter_given {
            self.delimiter = below.unwrap_or(self.delimiter);
        }
        Ok(())
    }

    /// Reads up to the first row that has all the names. If none has, the error is about the row with the most.
    fn find_header(&mut self, names: &[String]) -> Result<Row, ReadError> {
        let mut closest: Option<(usize, ReadError)> = None;
        loop {
            let unclear = self.choose_delimiter()?;
            self.accept_commas()?;
            let mut row = Row::empty();
            self.read_row(&mut row)?;
            let texts = texts_of(&row);
            let missing: Vec<_> =
                names.iter().filter(|name| !texts.iter().any(|text| text.eq_ignore_ascii_case(name))).collect();
            drop(texts);
            let Some(&name) = missing.first() else { return unclear.map_or(Ok(row), Err) };
            let absent = ReadError::File { position: row.position, problem: ReadProblem::NoSuchHeader(name.clone()) };
            let best = closest
                .filter(|(count, _)| *count <= missing.len())
                .unwrap_or((missing.len(), unclear.unwrap_or(absent)));
            self.titles.push(row);
            let title_bytes: usize = self.titles.iter().map(|title| title.bytes.len()).sum();
            if self.titles.len() > TITLE_ROWS_MAX || title_bytes > ROW_BYTES_MAX || !self.text.begin_row()? {
                return Err(best.1);
            }
            closest = Some(best);
        }
    }

    pub(crate) fn check_titles(&self, totals: &TotalRows<'_>) -> Result<(), ReadError> {
        let columns = self.header_columns.unwrap_or_default();
        match self.titles.iter().find(|title| totals.resembles_entry(title, columns)) {
            Some(row) => Err(ReadError::File { position: row.position, problem: ReadProblem::EntryAboveHeader }),
            None => Ok(()),
        }
    }

    /// Whether another delimiter would give the header's columns, with a number, to a row that has only one. A condition would pass
    /// over such a row.
    fn has_other_delimiter(&self, row: &Row) -> bool {
        let fits = |other: &u8| {
            let mut fields = row.bytes.split(|byte| byte == other);
            Some(fields.clone().count()) == self.header_columns
                && fields.any(|field| is_figure(String::from_utf8_lossy(field).trim_matches([' ', '"'])))
        };
        row.ends.len() == 1 && self.header_columns > Some(1) && !self.takes_all_rows && DELIMITERS.iter().any(fits)
    }

    /// Reads the header, if the file has one, and returns the sources with numbers in place of the columns' names.
    pub(crate) fn resolve(&mut self, sources: &[RowSource], has_header: bool) -> Result<Vec<RowSource>, ReadError> {
        let mut sources = sources.to_vec();
        let mut header = Row::empty();
        let mut fields: Vec<_> = sources.iter_mut().flat_map(RowSource::fields_mut).collect();
        let names: Vec<String> = fields.iter().filter_map(|field| field.header()).map(str::to_owned).collect();
        if !names.is_empty() {
            header = self.find_header(&names)?;
            self.has_named_columns = true;
        } else if let Some(unclear) = self.choose_delimiter()? {
            return Err(unclear);
        } else {
            if fields.is_empty() {
                self.choose_delimiter_below_title()?;
            } else if fields.iter().any(|field| matches!(**field, RowField::Span(start, _) if start > 0)) {
                self.accept_commas()?;
            }
            if has_header {
                self.next(&mut header)?;
            }
        }
        self.header_columns = (has_header || !names.is_empty()).then_some(header.ends.len());
        self.unnamed_columns = texts_of(&header).iter().rev().take_while(|name| name.is_empty()).count();
        for field in &mut fields {
            let RowField::Header(name) = &**field else { continue };
            let is_named = |index: &usize| {
                column_of(&header, *index).is_some_and(|text| text.trim_ascii().eq_ignore_ascii_case(name.as_bytes()))
            };
            let problem = match (0..header.ends.len()).filter(is_named).collect::<Vec<_>>()[..] {
                [index] => {
                    **field = RowField::Span(index, index + 1);
                    continue;
                }
                [] => ReadProblem::NoSuchHeader(name.clone()),
                _ => ReadProblem::RepeatedHeader(name.clone()),
            };
            return Err(ReadError::File { position: header.position, problem });
        }
        Ok(sources)
    }

    /// Reads up to the line break that ends the row.
    fn read_row(&mut self, row: &mut Row) -> Result<(), ReadError> {
        let position = ReadPosition::Line(self.text.line());
        let delimiter = self.delimiter;
        let failed = |problem: ReadProblem| -> Result<(), ReadError> { Err(ReadError::File { position, problem }) };
        row.position = position;
        row.bytes.clear();
        row.ends.clear();
        row.loose_delimiter = None;
        row.quoted.clear();
        row.has_decimal_comma = self.has_decimal_comma;
        let mut place = InField::Start;
        loop {
            let mut used = 0;
            for &byte in self.text.peek()? {
                place = match (place, byte) {
                    (InField::Quoted, b'"') => InField::AfterQuote,
                    (InField::Quoted, _) | (InField::AfterQuote, b'"') => {
                        row.bytes.push(byte);
                        InField::Quoted
                    }
                    _ if is_break(byte) => break,
                    _ if byte == delimiter => {
                        row.ends.push(row.bytes.len());
                        InField::Start
                    }
                    (InField::Start, b'"') => {
                        row.quoted.push(row.ends.len());
                        InField::Quoted
                    }
                    (InField::AfterQuote | InField::Closed, _) if is_blank(&[byte]) => InField::Closed,
                    (InField::AfterQuote | InField::Closed, _) => return failed(ReadProblem::TextAfterQuote),
                    _ => {
                        row.bytes.push(byte);
                        row.loose_delimiter = Some(delimiter);
                        InField::Unquoted
                    }
                };
                used += 1;
            }
            if row.ends.len() >= COLUMNS_MAX {
                return failed(ReadProblem::TooManyColumns);
            }
            if used == 0 {
                row.ends.push(row.bytes.len());
                return if place == InField::Quoted { failed(ReadProblem::OpenQuote) } else { Ok(()) };
            }
            self.text.consume(used);
        }
    }
}

impl Rows for CsvRows<'_> {
    fn next(&mut self, row: &mut Row) -> Result<bool, ReadError> {
        while self.text.begin_row()? {
            self.read_row(row)?;
            if is_blank(&row.bytes) {
                continue;
            }
            let last_end = self.header_columns.and_then(|columns| row.ends.get(columns.checked_sub(1)?));
            if last_end.is_some_and(|end| !is_blank(&row.bytes[*end..])) {
                return Err(ReadError::File { position: row.position, problem: ReadProblem::MoreThanHeader });
            }
            if let Some(columns) = self.header_columns {
                self.shifts.add(row, columns)?;
                if self.unnamed_columns > 0 && row.loose_delimiter.is_some() {
                    self.shifts.add_below_unnamed(row, columns - self.unnamed_columns);
                }
            }
            if self.has_other_delimiter(row) {
                return Err(ReadError::File { position: row.position, problem: ReadProblem::OtherDelimiter });
            }
            return Ok(true);
        }
        Ok(false)
    }

    fn cell<'a>(&self, row: &'a Row, start: usize, _: usize) -> Result<Cell<'a>, ReadProblem> {
        let bytes = column_of(row, start).ok_or(ReadProblem::BeyondRow)?;
        let text = str::from_utf8(bytes).map_err(|_| ReadProblem::FieldNotText(Charset::UTF_8))?;
        Ok(Cell { text: text.into(), is_complete: true })
    }
}

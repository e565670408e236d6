//! Finds values in rows: those of CSV, lines, and records of a fixed length. A source such as `30-39[1=D]` names a field, and the
//! conditions that choose its rows.

use std::borrow::Cow;

use crate::error::Mistake;
use crate::wanted::{Tally, TextTest, Wanted};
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

impl Row {
    pub(crate) fn empty() -> Self {
        Self { position: ReadPosition::Line(1), bytes: Vec::new(), ends: Vec::new() }
    }
}

impl RowField {
    fn parse(text: &str, format: FileFormat) -> Result<Self, Mistake> {
        let number = |text: &str, most: usize| text.trim().parse::<usize>().ok().filter(|at| (1..=most).contains(at));
        let FileFormat::Records { length_bytes } = format else {
            if !text.bytes().all(|byte| byte.is_ascii_digit()) {
                return Ok(Self::Header(text.to_owned()));
            }
            return number(text, COLUMNS_MAX).map(|column| Self::Span(column - 1, column)).ok_or(Mistake::Column);
        };
        let ((first, last), most) =
            (text.split_once('-').unwrap_or((text, text)), length_bytes.unwrap_or(ROW_BYTES_MAX));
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

    fn wants_only_first(&self) -> bool {
        self.conditions.iter().any(|condition| matches!(condition, RowCondition::First))
    }

    /// Fails if a tested field is not text, because the row might otherwise be left out of a sum unnoticed.
    fn takes(&self, rows: &dyn Rows, row: &Row, (is_first, is_last): (bool, bool)) -> Result<bool, ReadProblem> {
        for condition in &self.conditions {
            let is_met = match condition {
                RowCondition::First => is_first,
                RowCondition::Last => is_last,
                RowCondition::Body => !is_first && !is_last,
                RowCondition::Field(field, test) => match field.cell(rows, row) {
                    Err(ReadProblem::BeyondRow) => test.is_equal("") != test.is_negated,
                    cell => test.is_equal(&cell?.text) != test.is_negated,
                },
            };
            if !is_met {
                return Ok(false);
            }
        }
        Ok(true)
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

pub(crate) fn read(rows: &mut dyn Rows, wanted: &[Wanted], sources: &[RowSource]) -> Result<Vec<Tally>, ReadError> {
    let mut tallies: Vec<Tally> = wanted.iter().map(|_| Tally::default()).collect();
    // Only the next row shows whether a row is the last.
    let (mut row, mut next) = (Row::empty(), Row::empty());
    let (mut has_row, mut is_first) = (rows.next(&mut row)?, true);
    while has_row {
        has_row = rows.next(&mut next)?;
        let mut is_settled = true;
        for ((wanted, source), tally) in wanted.iter().zip(sources).zip(&mut tallies) {
            let failed = |problem| ReadError::Value { name: wanted.name.clone(), position: row.position, problem };
            if source.takes(rows, &row, (is_first, !has_row)).map_err(failed)? {
                source.add_match(rows, &row, wanted, tally);
                wanted.check(tally)?;
            }
            is_settled &= source.wants_only_first() || wanted.is_settled(tally);
        }
        if is_settled {
            break;
        }
        std::mem::swap(&mut row, &mut next);
        is_first = false;
    }
    Ok(tallies)
}

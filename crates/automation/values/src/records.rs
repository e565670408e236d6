//! Records whose fields have fixed positions. In a line they count characters, and in a record of a fixed length they count bytes.

use std::io::{BufRead, BufReader, Read};

use flotilla_text::Charset;

use crate::rows::{Cell, Row, Rows};
use crate::text::{Text, UTF_8_MARK, is_blank, is_break};
use crate::{ReadError, ReadPosition, ReadProblem};

const ACH_RECORD_BYTES: usize = 94;
/// The ends of the required fields in the header and the control record of an ACH file. The other records end with digits.
const ACH_HEADER_BYTES_MIN: usize = 40;
const ACH_CONTROL_BYTES_MIN: usize = 55;

pub(crate) struct Lines<'a>(pub(crate) Text<'a>);

impl Rows for Lines<'_> {
    fn next(&mut self, row: &mut Row) -> Result<bool, ReadError> {
        while self.0.begin_row()? {
            row.position = ReadPosition::Line(self.0.line());
            row.bytes.clear();
            loop {
                let part = self.0.peek()?.split(|byte| is_break(*byte)).next().unwrap_or_default();
                row.bytes.extend_from_slice(part);
                match part.len() {
                    0 => break,
                    length => self.0.consume(length),
                }
            }
            if !is_blank(&row.bytes) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn cell<'a>(&self, row: &'a Row, start: usize, end: usize) -> Result<Cell<'a>, ReadProblem> {
        // Positions are certain up to the first byte that is not UTF-8.
        let line = row.bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
        let offset = |position: usize| match line.get(..position) {
            Some(before) if before.is_ascii() => Some(position),
            _ => line.char_indices().map(|(offset, _)| offset).chain([line.len()]).nth(position),
        };
        match (offset(start), offset(end)) {
            (Some(start), Some(end)) => Ok(Cell { text: line[start..end].into(), is_complete: true }),
            _ if line.len() < row.bytes.len() => Err(ReadProblem::FieldNotText(Charset::UTF_8)),
            (start, _) => Ok(Cell { text: line[start.unwrap_or(line.len())..].into(), is_complete: false }),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ByteClass {
    Text,
    LineEnding,
    Binary,
}

fn class_of(byte: u8, charset: Charset) -> ByteClass {
    let is_ebcdic = charset.decode(&[0x40]).is_ok_and(|space| space == " ");
    match charset.decode(&[byte]).ok().and_then(|text| text.chars().next()) {
        Some('\r' | '\n') => ByteClass::LineEnding,
        Some('\u{85}') if is_ebcdic => ByteClass::LineEnding,
        Some(one) if one.is_control() && !matches!(one, '\t' | '\u{1A}') => ByteClass::Binary,
        _ => ByteClass::Text,
    }
}

/// Only the fields that are read must be text, so the others may be packed or binary.
pub(crate) struct FixedRecords<'a> {
    input: BufReader<&'a mut dyn Read>,
    /// The bytes that were read ahead, until they are part of a record.
    start: Vec<u8>,
    length_bytes: usize,
    charset: Charset,
    records: u64,
    /// The class of each value of a byte.
    classes: Vec<ByteClass>,
    /// In packed or binary fields, any byte may look like a line ending.
    is_binary: bool,
    has_line_endings: bool,
    is_ach: bool,
}

impl<'a> FixedRecords<'a> {
    pub(crate) fn new(
        input: &'a mut dyn Read,
        length_bytes: usize,
        charset: Option<Charset>,
    ) -> Result<Self, ReadError> {
        let mut input = BufReader::with_capacity(64 << 10, input);
        let mut start = Vec::new();
        let charset = charset.unwrap_or(Charset::UTF_8);
        input.by_ref().take(UTF_8_MARK.len() as u64).read_to_end(&mut start)?;
        if charset == Charset::UTF_8 && start == UTF_8_MARK {
            start.clear();
        }
        let classes = (0..=u8::MAX).map(|byte| class_of(byte, charset)).collect();
        Ok(Self {
            input,
            start,
            length_bytes,
            charset,
            records: 0,
            classes,
            is_binary: false,
            has_line_endings: false,
            is_ach: false,
        })
    }

    fn is_ending(&self, byte: u8) -> bool {
        self.classes[usize::from(byte)] == ByteClass::LineEnding
    }

    /// Restores the spaces that many programs trim from the lines of ACH, whose header states the length of its records.
    fn pad_ach_line(&mut self, row: &mut Row) {
        if self.records == 1 && self.length_bytes == ACH_RECORD_BYTES {
            self.is_ach = row.bytes.starts_with(b"1") && row.bytes.get(34..37).is_some_and(|size| size == b"094");
        }
        let bytes_min = match row.bytes.first() {
            Some(b'1') if self.is_ach => ACH_HEADER_BYTES_MIN,
            Some(b'9') if self.is_ach => ACH_CONTROL_BYTES_MIN,
            _ => return,
        };
        let end = row.bytes.iter().position(|byte| self.is_ending(*byte)).unwrap_or(row.bytes.len());
        if end >= bytes_min {
            self.start = row.bytes.split_off(end);
            row.bytes.resize(self.length_bytes, b' ');
        }
    }

    /// Reads one record without the line endings before it, which would shift all later fields.
    fn fill(&mut self, row: &mut Row) -> Result<(), ReadError> {
        loop {
            let held = self.start.len().min(self.length_bytes - row.bytes.len());
            row.bytes.extend(self.start.drain(..held));
            self.input.by_ref().take((self.length_bytes - row.bytes.len()) as u64).read_to_end(&mut row.bytes)?;
            self.is_binary |= !self.has_line_endings
                && row.bytes.iter().any(|byte| self.classes[usize::from(*byte)] == ByteClass::Binary);
            if self.is_binary {
                return Ok(());
            }
            let endings = row.bytes.iter().take_while(|byte| self.is_ending(**byte)).count();
            if endings == 0 {
                break;
            }
            row.bytes.drain(..endings);
            self.has_line_endings = true;
        }
        self.pad_ach_line(row);
        // The length may include each record's line ending.
        let mut inner = row.bytes.iter().rev().skip_while(|byte| !self.has_line_endings && self.is_ending(**byte));
        if row.bytes.len() == self.length_bytes && inner.any(|byte| self.is_ending(*byte)) {
            return Err(ReadError::File { position: row.position, problem: ReadProblem::BreakInRecord });
        }
        Ok(())
    }
}

impl Rows for FixedRecords<'_> {
    fn next(&mut self, row: &mut Row) -> Result<bool, ReadError> {
        self.records += 1;
        row.position = ReadPosition::Record(self.records);
        row.bytes.clear();
        self.fill(row)?;
        // An editor may have added a line ending behind the last record.
        let is_ending = |text: String| text.chars().all(|one| matches!(one, '\r' | '\n' | '\u{85}' | '\u{1A}'));
        match row.bytes.len() {
            length if length == self.length_bytes => Ok(true),
            _ if self.charset.decode(&row.bytes).is_ok_and(is_ending) => Ok(false),
            length => Err(ReadError::File { position: row.position, problem: ReadProblem::PartialRecord(length) }),
        }
    }

    fn cell<'a>(&self, row: &'a Row, start: usize, end: usize) -> Result<Cell<'a>, ReadProblem> {
        let bytes = row.bytes.get(start..end).ok_or(ReadProblem::BeyondRow)?;
        let text = self.charset.decode(bytes).map_err(|_| ReadProblem::FieldNotText(self.charset))?;
        Ok(Cell { text: text.into(), is_complete: true })
    }
}

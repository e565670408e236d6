//! Records whose fields have fixed positions. In a line they count characters, and in a record of a fixed length they count bytes.

use std::io::{BufRead, BufReader, Read};

use flotilla_text::Charset;

use crate::rows::{Cell, Row, Rows};
use crate::text::{Text, UTF_8_MARK, is_blank, is_break};
use crate::{ReadError, ReadPosition, ReadProblem};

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

/// Only the fields that are read must be text, so the others may be packed or binary.
pub(crate) struct FixedRecords<'a> {
    input: BufReader<&'a mut dyn Read>,
    /// The first bytes of the file, until they are part of a record.
    start: Vec<u8>,
    length_bytes: usize,
    charset: Charset,
    records: u64,
}

impl<'a> FixedRecords<'a> {
    pub(crate) fn new(
        input: &'a mut dyn Read,
        length_bytes: usize,
        charset: Option<Charset>,
    ) -> Result<Self, ReadError> {
        let (mut input, mut start) = (BufReader::with_capacity(64 << 10, input), Vec::new());
        let charset = charset.unwrap_or(Charset::UTF_8);
        input.by_ref().take(UTF_8_MARK.len() as u64).read_to_end(&mut start)?;
        if charset == Charset::UTF_8 && start == UTF_8_MARK {
            start.clear();
        }
        Ok(Self { input, start, length_bytes, charset, records: 0 })
    }
}

impl Rows for FixedRecords<'_> {
    fn next(&mut self, row: &mut Row) -> Result<bool, ReadError> {
        self.records += 1;
        row.position = ReadPosition::Record(self.records);
        row.bytes.clear();
        row.bytes.extend(self.start.drain(..self.start.len().min(self.length_bytes)));
        self.input.by_ref().take((self.length_bytes - row.bytes.len()) as u64).read_to_end(&mut row.bytes)?;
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

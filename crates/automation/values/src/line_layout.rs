//! Finds lines whose fields are not where a sum or a count expects them: several records in one line, an indented record, and the
//! entries of MT940, which have optional parts.

use crate::ReadProblem;
use crate::remarks::{RowRemark, RowRemarks};
use crate::rows::{Row, RowSource, Rows};
use crate::wanted::Wanted;

/// Shorter pieces of a line would too often match by chance.
const RECORD_CHARACTERS_MIN: usize = 8;
/// A long first line may be a block of records, as ACH has ten in each.
const BLOCK_RECORDS_MIN: usize = 5;
const BLOCKED_RECORD_CHARACTERS_MIN: usize = 80;
const MT940_ENTRY: &[u8] = b":61:";

pub(crate) fn characters_in(row: &Row) -> usize {
    String::from_utf8_lossy(&row.bytes).chars().count()
}

/// The lengths of the records that a line might consist of, given the lengths of the lines around it.
pub(crate) fn possible_lengths(length: usize, before: Option<usize>, after: Option<usize>) -> Vec<usize> {
    let candidates = match (before, after) {
        (None, None) => RECORD_CHARACTERS_MIN..=length,
        (None, Some(_)) if length >= BLOCK_RECORDS_MIN * BLOCKED_RECORD_CHARACTERS_MIN => {
            BLOCKED_RECORD_CHARACTERS_MIN..=length / BLOCK_RECORDS_MIN
        }
        // Lines of varying lengths suggest no length of a record.
        (Some(one), Some(other)) if one != other && one.max(other) != length => return Vec::new(),
        (Some(one), Some(other)) => one.min(other)..=one.min(other),
        (Some(one), None) | (None, Some(one)) => one..=one,
    };
    candidates
        .filter(|part| (RECORD_CHARACTERS_MIN..length).contains(part) && length.checked_rem(*part) == Some(0))
        .collect()
}

/// One line, and one value that is a sum or a count.
pub(crate) struct LineCheck<'a> {
    pub(crate) rows: &'a dyn Rows,
    pub(crate) row: &'a Row,
    pub(crate) wanted: &'a Wanted,
    pub(crate) source: &'a RowSource,
    /// A neighbour is as long as this line. Beside a short header or trailer, a piece of it may then match by chance.
    pub(crate) has_usual_length: bool,
}

impl LineCheck<'_> {
    pub(crate) fn run(
        &self,
        is_taken: bool,
        record_lengths: &[usize],
        remarks: &mut RowRemarks,
    ) -> Result<(), ReadProblem> {
        for length in record_lengths {
            let counted = self.further_pieces(*length);
            let is_tested = self.source.required_texts().next().is_some();
            let is_suspect = is_tested && counted.contains(&true);
            let are_all_counted = (is_tested || self.source.span().is_some()) && !counted.contains(&false);
            if are_all_counted || (is_suspect && !(self.has_usual_length && remarks.is_lenient)) {
                return Err(ReadProblem::JoinedRecords);
            }
            if is_suspect {
                remarks.add(RowRemark::PossiblyJoined, self.row.position);
            }
        }
        let is_shifted = if is_taken { self.cuts_amount() } else { self.is_indented() };
        if is_shifted || self.misses_mark() { Err(ReadProblem::ShiftedFields) } else { Ok(()) }
    }

    /// Whether a record of a fixed length would count for a sum without its leading blanks, in ASCII or EBCDIC.
    pub(crate) fn is_indented_record(&self) -> bool {
        let blanks = self.row.bytes.iter().take_while(|byte| [0x20, 0x40].contains(*byte)).count();
        (1..self.row.bytes.len()).contains(&blanks)
            && self.source.span().is_some()
            && self.source.required_texts().any(|(start, _)| start == 0)
            && self.would_count([&self.row.bytes[blanks..], &self.row.bytes[..blanks]].concat())
    }

    fn would_count(&self, bytes: impl Into<Vec<u8>>) -> bool {
        let row = Row { bytes: bytes.into(), ..Row::empty() };
        self.source.takes(self.rows, &row, false, false, self.wanted) == Ok(true)
            && (self.source.span().is_none() || self.source.has_amount(self.rows, &row, self.wanted))
    }

    /// For each piece of this length behind the first, whether it would count as a record.
    fn further_pieces(&self, length: usize) -> Vec<bool> {
        let characters: Vec<char> = String::from_utf8_lossy(&self.row.bytes).chars().collect();
        characters.chunks(length).skip(1).map(|part| self.would_count(part.iter().collect::<String>())).collect()
    }

    /// Joining files leaves their byte order marks and end marks at the start of a line.
    fn is_indented(&self) -> bool {
        let line = String::from_utf8_lossy(&self.row.bytes);
        let is_sum = self.source.span().is_some();
        let rest = line.trim_start_matches(|one: char| one == '\u{FEFF}' || one.is_control() || (is_sum && one == ' '));
        rest.len() < line.len() && self.source.required_texts().any(|(start, _)| start == 0) && self.would_count(rest)
    }

    /// Whether the field holds only a part of an amount of MT940.
    fn cuts_amount(&self) -> bool {
        let bytes = &self.row.bytes;
        let continues = |at: usize| matches!(bytes.get(at), Some(b'0'..=b'9' | b','));
        bytes.starts_with(b":6")
            && self.source.span().is_some_and(|(start, end)| continues(start.saturating_sub(1)) || continues(end))
    }

    /// Whether a condition expects the mark for credit or debit at another position than this entry of MT940 has it.
    fn misses_mark(&self) -> bool {
        let bytes = &self.row.bytes;
        let is_elsewhere = |start: usize| bytes.iter().position(u8::is_ascii_alphabetic) != Some(start);
        bytes.starts_with(MT940_ENTRY)
            && self.source.required_texts().any(|(_, test)| [":61:", ":61", "61"].iter().any(|tag| test.is_equal(tag)))
            && self
                .source
                .required_texts()
                .any(|(start, test)| (test.is_equal("C") || test.is_equal("D")) && is_elsewhere(start))
    }
}

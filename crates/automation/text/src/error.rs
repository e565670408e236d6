//! Failures of a conversion, and their positions in the input.

use std::{fmt, io};

use crate::{Charset, Contradiction, TextDoubt};

#[derive(Debug, thiserror::Error)]
pub enum TextError {
    #[error("{position}: {problem}")]
    Input { position: TextPosition, problem: TextProblem },
    #[error(transparent)]
    Settings(#[from] Contradiction),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The place of a character in the input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TextPosition {
    /// Whether `line` counts records.
    pub is_in_record: bool,
    /// Counted from 1.
    pub line: u64,
    /// In characters, counted from 1.
    pub column: u64,
    /// Counted from 0, as by `iconv` and hex editors.
    pub offset_bytes: u64,
}

impl fmt::Display for TextPosition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let unit = if self.is_in_record { "record" } else { "line" };
        write!(formatter, "{unit} {}, column {}, byte offset {}", self.line, self.column, self.offset_bytes)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TextProblem {
    #[error("{} is not a character in {charset}; check the setting `from`", hexadecimal(.bytes))]
    Unreadable { bytes: Vec<u8>, charset: Charset },
    #[error("the file ends inside a character of {charset}, after {}; check the setting `from`", hexadecimal(.bytes))]
    Truncated { bytes: Vec<u8>, charset: Charset },
    #[error("the file has no byte order mark; set `from` to UTF-16LE or UTF-16BE")]
    MissingMark,
    #[error("the byte order mark shows the opposite byte order; set `from` to UTF-16")]
    ReversedMark,
    #[error("the file has the byte order mark of {marked}, so it is not in {charset}; check the setting `from`")]
    ForeignMark { marked: &'static str, charset: Charset },
    #[error("the file has the byte order mark of UTF-32, which is not supported")]
    Utf32,
    #[error("the file is compressed, so it is not text; put `decompress` before this step")]
    Compressed,
    #[error("the file has the format {format}, so it is not text; limit the route to the names of text files")]
    Binary { format: &'static str },
    #[error("the line contains NUL, so the file is binary or in another character set; check the setting `from`")]
    NulInLine,
    #[error(
        "0x85 would end a line in {charset}, but not every line ends with it; the file may be in Windows-1252 or UTF-8, so check the setting `from`"
    )]
    DoubtfulNl { charset: Charset },
    #[error("{} does not exist in {charset}; correct the file, or change the setting `to`", described(.character))]
    Unwritable { character: char, charset: Charset },
    #[error("the line ending NL (U+0085) does not exist in {charset}; set `line_endings`")]
    UnwritableNl { charset: Charset },
    #[error("{} does not fit into a record of {length} bytes; shorten the line, or raise `to_record_length`", described(.character))]
    TooLong { character: char, length: u32 },
    #[error("the last record has only {bytes} of {length} bytes; check the file and `from_record_length`")]
    PartialRecord { bytes: u64, length: u32 },
    #[error("the record contains the line break {}; check that the file has records and no binary fields", described(.character))]
    BreakInRecord { character: char },
    #[error("the record ends inside a character, after {}; `from_record_length` counts bytes", hexadecimal(.bytes))]
    SplitCharacter { bytes: Vec<u8> },
    #[error("a double-byte text has no shift-in (0x0F) at its end; check the character set and the record length")]
    MissingShiftIn,
    #[error("{doubt}; {}, or set `skips_checks`", .doubt.remedy())]
    Doubt { doubt: TextDoubt },
}

fn hexadecimal(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("0x{byte:02X}")).collect::<Vec<_>>().join(" ")
}

/// `Debug` escapes the characters that would disturb a log line.
fn described(character: &char) -> String {
    format!("{character:?} (U+{:04X})", u32::from(*character))
}

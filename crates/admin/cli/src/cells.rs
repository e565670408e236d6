//! Reads the non-empty rows of a CSV file as text.

use anyhow::{Result, bail};

/// Names that spreadsheets give to a final totals row.
pub(crate) const SUMS: [&str; 5] = ["total", "totals", "sum", "summe", "gesamt"];

/// One row; a cell may contain line breaks.
pub(crate) struct Row<'a> {
    pub(crate) line: u64,
    /// The cells, not trimmed.
    pub(crate) cells: Vec<String>,
    written: &'a str,
    separator: char,
}

impl Row<'_> {
    /// Whether the cell is properly quoted in the file. The CSV library does not report this, and accepts unterminated quotes.
    pub(crate) fn is_quoted(&self, cell: &str) -> bool {
        let quoted = format!("\"{}\"", cell.replace('"', "\"\""));
        let ends_cell = |rest: &str| rest.is_empty() || rest.starts_with([self.separator, '\r', '\n']);
        self.written.match_indices(&quoted).any(|(at, _)| ends_cell(&self.written[at + quoted.len()..]))
    }
}

/// Picks comma, semicolon or tab, whichever is most frequent in the header. Spreadsheets in some locales write semicolons.
fn separator(text: &str) -> u8 {
    let header = text.lines().find(|line| line.contains(char::is_alphanumeric)).unwrap_or_default();
    let count = |separator: &u8| header.bytes().filter(|byte| byte == separator).count();
    b",;\t".iter().copied().rev().max_by_key(count).unwrap_or(b',')
}

pub(crate) fn rows(text: &str) -> Result<Vec<Row<'_>>> {
    rows_with(text, None)
}

/// For a file that may lack the header from which [`rows`] takes the separator.
pub(crate) fn rows_with(text: &str, known_separator: Option<u8>) -> Result<Vec<Row<'_>>> {
    // Excel declares the separator on a line of its own.
    let (text, lines_before) = match text.split_once('\n') {
        Some((first, rest)) if first.trim().trim_matches('"').to_lowercase().starts_with("sep=") => (rest, 1),
        _ => (text, 0),
    };
    let separator = known_separator.unwrap_or_else(|| separator(text));
    let mut reader =
        csv::ReaderBuilder::new().delimiter(separator).has_headers(false).flexible(true).from_reader(text.as_bytes());
    let mut rows = Vec::new();
    let mut record = csv::StringRecord::new();
    loop {
        let start = reader.position().clone();
        if !reader.read_record(&mut record)? {
            return Ok(rows);
        }
        let written = text.get(start.byte() as usize..reader.position().byte() as usize).unwrap_or_default();
        let empty_lines = written.bytes().take_while(|byte| b"\r\n".contains(byte)).filter(|byte| *byte == b'\n');
        let line = start.line() + empty_lines.count() as u64 + lines_before;
        let row = Row { line, cells: record.iter().map(str::to_owned).collect(), written, separator: separator.into() };
        if row.cells.iter().any(|cell| cell.contains('\n') && !row.is_quoted(cell)) {
            bail!("line {line}: a cell has an unclosed quote, so it would swallow the following lines");
        }
        if row.cells.iter().any(|cell| !cell.trim().is_empty()) {
            rows.push(row);
        }
    }
}

//! Reads a receiver's list as people save it. Each row becomes an entry, or is reported as left out.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail, ensure};
use flotilla_api::{DeliveredFile, DeliveredFiles};
use flotilla_config::text::{self, TextError};
use serde::Serialize;

use super::ComparisonArguments;
use super::columns::{self, ComparedColumn};
use crate::cells;

const LINES_MAX: usize = 250_000;
const CELLS_MAX: usize = 5_000_000;
const COLUMNS_MAX: usize = 200;
/// The header, and the titles above it, are within this many rows.
pub(super) const HEAD_ROWS: usize = 20;

#[derive(Debug, Serialize)]
pub(super) struct ListedRow {
    pub(super) line: u64,
    pub(super) cells: Vec<String>,
}

impl ListedRow {
    pub(super) fn cell(&self, index: usize) -> &str {
        self.cells.get(index).map_or("", String::as_str)
    }

    pub(super) fn filled(&self) -> impl Iterator<Item = &str> {
        self.cells.iter().map(String::as_str).filter(|cell| !cell.is_empty())
    }

    fn is_total(&self) -> bool {
        let first = self.filled().next().unwrap_or_default().to_lowercase();
        let label = first.trim_end_matches(" files").trim_end_matches(|one: char| one.is_ascii_digit());
        cells::SUMS.contains(&first.as_str())
            || (label.ends_with([':', ' ']) && cells::SUMS.contains(&label.trim_end_matches([':', ' '])))
    }
}

pub(super) fn rows(bytes: &[u8]) -> Result<Vec<ListedRow>> {
    let is_workbook = bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xd0\xcf\x11\xe0");
    ensure!(!is_workbook, "this is a workbook or an archive: save the sheet as CSV");
    let text = match text::decode(bytes) {
        // A wrong guess shows as a difference, and changes nothing.
        Err(TextError::CodePage { .. }) => text::decode(encoding_rs::WINDOWS_1252.decode(bytes).0.as_bytes())?,
        decoded => decoded?,
    };
    let text = without_decoration(&text);
    let separator = separator(&text);
    ensure!(
        text.lines().count() <= LINES_MAX
            && text.bytes().filter(|byte| [separator, b'\n'].contains(byte)).count() <= CELLS_MAX,
        "the list has more than {LINES_MAX} lines or {CELLS_MAX} cells: compare a shorter period"
    );
    let mut rows = Vec::new();
    for row in cells::rows_with(&text, Some(separator))? {
        ensure!(
            row.cells.len() <= COLUMNS_MAX,
            "line {} has more than {COLUMNS_MAX} cells: list one file in each line",
            row.line
        );
        rows.push(ListedRow { line: row.line, cells: row.cells.iter().map(|cell| plain(cell).to_owned()).collect() });
    }
    ensure!(!rows.is_empty(), "the list is empty: if the receiver has got nothing, give it only the header \"name\"");
    Ok(rows)
}

/// Removes the end mark of DOS, and the rules and the count that a database prints. Lines keep their numbers.
fn without_decoration(text: &str) -> String {
    let mut plain = String::new();
    for line in text.trim_end_matches(['\u{1a}', '\r', '\n']).split_inclusive('\n') {
        let bare = line.trim();
        let is_rule = bare.contains("---") && bare.bytes().all(|byte| b"-+| ".contains(&byte));
        let count = bare.strip_prefix('(').and_then(|rest| rest.strip_suffix(" rows)").or(rest.strip_suffix(" row)")));
        // The form of BSD's `sha256`.
        if let Some((name, checksum)) = bare.strip_prefix("SHA256 (").and_then(|rest| rest.rsplit_once(") = ")) {
            plain += &format!("{checksum}\t{name}\n");
        } else if is_rule || count.is_some_and(|digits| digits.parse::<u64>().is_ok()) {
            plain.push('\n');
        } else {
            plain += line;
        }
    }
    plain
}

/// The last lines decide, because a title can have any punctuation. The comma comes last, because amounts can have one.
fn separator(text: &str) -> u8 {
    let first = text.lines().next().unwrap_or_default().trim_matches('"').to_lowercase();
    if let Some([declared, ..]) = first.strip_prefix("sep=").map(str::as_bytes)
        && declared.is_ascii()
    {
        return *declared;
    }
    let last = text.lines().rev().filter(|line| !line.trim().is_empty()).take(HEAD_ROWS);
    // The comma of `2,02701E+17` separates no cells.
    let last = last.filter(|line| !columns::is_scientific(line));
    let unquoted: Vec<String> = last.map(|line| line.split('"').step_by(2).collect()).collect();
    for lines in [&unquoted[..], &unquoted[..unquoted.len().min(3)]] {
        for separator in *b"\t;|," {
            if 2 * lines.iter().filter(|line| line.as_bytes().contains(&separator)).count() >= lines.len() {
                return separator;
            }
        }
    }
    b'\t'
}

/// Removes the marks that keep a cell text in a spreadsheet, and the quotes around the name of a data set.
fn plain(cell: &str) -> &str {
    let cell = cell.trim();
    let marks = [("=\"", "\""), ("\"", "\""), ("'", "'"), ("'", "")];
    marks.into_iter().find_map(|(start, end)| cell.strip_prefix(start)?.strip_suffix(end)).unwrap_or(cell)
}

pub(super) struct ReceiverList<'a> {
    pub(super) column: ComparedColumn,
    /// The rows by the normal form of their entry, which is empty for an empty cell.
    pub(super) entries: BTreeMap<String, Vec<&'a ListedRow>>,
    /// Titles, headers, totals, trigger files and answers.
    pub(super) left_out: Vec<&'a ListedRow>,
    /// The entries of Flotilla's files that a spreadsheet would change, by their changed form.
    pub(super) originals: BTreeMap<String, String>,
}

impl<'a> ReceiverList<'a> {
    pub(super) fn read(
        rows: &'a [ListedRow],
        files: &[DeliveredFile],
        arguments: &ComparisonArguments,
    ) -> Result<Self> {
        let column = columns::choose(rows, files, arguments)?;
        let own = columns::own_entries(files, &column.key);
        let originals = own.iter().filter_map(|one| Some((DeliveredFile::damaged_form(one)?, one.clone()))).collect();
        let (head, body) = rows.split_at(head_length(rows, &column, &own, arguments));
        let mut list = Self { column, entries: BTreeMap::new(), left_out: head.iter().collect(), originals };
        for row in body {
            let entry = list.column.entry(row);
            if !own.contains(&entry) {
                if row.is_total() || head.iter().any(|above| above.cells == row.cells) {
                    list.left_out.push(row);
                    continue;
                }
                list.refuse_damage(row, &entry, &own)?;
            }
            list.entries.entry(entry).or_default().push(row);
        }
        Ok(list)
    }

    /// Leaves out one row for each trigger file or answer. The rows that deliveries can account for stay.
    pub(super) fn without_side_files(mut self, sent: &DeliveredFiles) -> Self {
        // Side files have no values, so another cell must name them.
        let is_by_value = self.column.key.starts_with(DeliveredFile::VALUE);
        let key = if is_by_value { DeliveredFile::NAME } else { self.column.key.as_str() };
        let delivered = entry_counts(&sent.files, &self.column.key);
        let mut unseen = entry_counts(&sent.side_files, key);
        let mut take = |cell: &str| match unseen.get_mut(&DeliveredFile::normal_form(key, cell)) {
            Some(count) if *count > 0 => {
                *count -= 1;
                true
            }
            _ => false,
        };
        for (entry, rows) in &mut self.entries {
            let needed = if is_by_value { 0 } else { delivered.get(entry).copied().unwrap_or(0).min(rows.len()) };
            for row in rows.split_off(needed) {
                let is_side_file = if is_by_value { row.filled().any(&mut take) } else { take(entry) };
                if is_side_file { self.left_out.push(row) } else { rows.push(row) }
            }
        }
        self.entries.retain(|_, rows| !rows.is_empty());
        self
    }

    /// A damaged id would make a file that has arrived look lost.
    fn refuse_damage(&self, row: &ListedRow, entry: &str, own: &BTreeSet<String>) -> Result<()> {
        let digits = columns::without_number_format(entry);
        let guess = match self.originals.get(&digits).or_else(|| own.get(&digits)) {
            Some(original) => format!(", perhaps from {original:?}"),
            None if columns::is_scientific(entry) => String::new(),
            None => return Ok(()),
        };
        bail!(
            "line {}: {:?} looks like a number that a spreadsheet has changed{guess}: use the receiver's original file, \
             or import the column as text",
            row.line,
            row.cell(self.column.index)
        )
    }
}

fn entry_counts(files: &[DeliveredFile], key: &str) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for entry in files.iter().flat_map(|file| file.entries(key)) {
        *counts.entry(entry).or_default() += 1;
    }
    counts
}

/// The number of titles and headers. A row that may name a file stays an entry, so that no difference is hidden.
fn head_length(
    rows: &[ListedRow],
    column: &ComparedColumn,
    own: &BTreeSet<String>,
    arguments: &ComparisonArguments,
) -> usize {
    let may_be_head = |row: &&ListedRow| {
        let entry = column.entry(row);
        !own.contains(&entry) && !columns::is_checksum(&entry)
    };
    let head: Vec<_> = rows.iter().take(HEAD_ROWS).take_while(may_be_head).collect();
    let is_heading = |cell: &str| {
        columns::key_of_heading(cell).is_some()
            || [&arguments.column, &arguments.by].into_iter().flatten().any(|given| columns::is_called(cell, given))
    };
    if let Some(header) = head.iter().position(|row| is_heading(row.cell(column.index))) {
        return header + 1;
    }
    let own_have_spaces = own.is_empty() || own.iter().any(|entry| entry.contains(' '));
    let is_table = 2 * rows.iter().filter(|row| row.filled().count() > 1).count() > rows.len();
    let is_title = |row: &&ListedRow| {
        let cell = row.cell(column.index);
        let has_extension = cell.rsplit_once('.').is_some_and(|(_, end)| end.starts_with(char::is_alphabetic));
        let is_prose = cell.contains(' ') && !has_extension && (is_table || !own_have_spaces);
        row.filled().count() == 1 && (cell.is_empty() || is_prose)
    };
    head.into_iter().take_while(is_title).count()
}

//! Tables that keep each row on one line, whatever the terminal's width. Cells that do not fit are shortened, unless `--wide` is given.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};

use comfy_table::{ContentArrangement, LineStyle, presets};

/// The overhead per column: two spaces and a separator.
const BESIDE_COLUMN: usize = 3;
/// A narrower column would be unreadable.
const COLUMN_MIN: usize = 8;

static IS_WIDE: AtomicBool = AtomicBool::new(false);

/// Turns off shortening for all later tables.
pub(crate) fn show_all() {
    IS_WIDE.store(true, Ordering::Relaxed);
}

/// A table with the text around it. Lists filter its cells before it is displayed.
#[derive(Debug, Default)]
pub(crate) struct Table {
    header: Vec<String>,
    rows: Vec<Vec<String>>,
    if_empty: Option<String>,
    after: String,
}

impl Table {
    pub(crate) fn new<const COLUMNS: usize>(
        header: [&str; COLUMNS],
        rows: impl IntoIterator<Item = [String; COLUMNS]>,
    ) -> Self {
        let header = header.map(str::to_owned).into();
        let rows = rows.into_iter().map(Vec::from).collect();
        Self { header, rows, ..Self::default() }
    }

    /// Output that has no columns.
    pub(crate) fn of_text(text: impl Into<String>) -> Self {
        Self::default().followed_by(text)
    }

    /// Leaves out the column `zone` if all its cells are `-`, so that a cluster without zones does not show it.
    pub(crate) fn without_empty_zones(mut self) -> Self {
        if let Some(column) = self.header.iter().position(|name| name == "zone")
            && self.rows.iter().all(|row| row[column] == "-")
        {
            self.header.remove(column);
            self.rows.iter_mut().for_each(|row| drop(row.remove(column)));
        }
        self
    }

    /// Appends text directly after the last line.
    pub(crate) fn followed_by(mut self, text: impl Into<String>) -> Self {
        self.after.push_str(&text.into());
        self
    }

    /// Sets the text that replaces a table without rows.
    pub(crate) fn or_if_empty(self, text: impl Into<String>) -> Self {
        Self { if_empty: Some(text.into()), ..self }
    }

    /// Each cell with the name of its column. Output without columns is one cell without a name.
    pub(crate) fn cells(&self) -> impl Iterator<Item = (&str, &str)> {
        let cells = self.rows.iter().flat_map(|row| self.header.iter().zip(row));
        let text = self.header.is_empty().then_some(("", self.after.as_str()));
        cells.map(|(name, cell)| (name.as_str(), cell.as_str())).chain(text)
    }
}

/// The table fits the terminal; in a file or a pipe it is as wide as its contents.
impl fmt::Display for Table {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let header: Vec<&str> = self.header.iter().map(String::as_str).collect();
        match &self.if_empty {
            _ if header.is_empty() => {}
            Some(text) if self.rows.is_empty() => formatter.write_str(text)?,
            _ => formatter.write_str(&render(&header, self.rows.clone()))?,
        }
        formatter.write_str(&self.after)
    }
}

/// The text of a plain [`Table`].
pub fn table<const COLUMNS: usize>(
    header: [&str; COLUMNS],
    rows: impl IntoIterator<Item = [String; COLUMNS]>,
) -> String {
    Table::new(header, rows).to_string()
}

/// Like [`table`], with [`Table::without_empty_zones`].
pub(crate) fn table_with_zones<const COLUMNS: usize>(
    header: [&str; COLUMNS],
    rows: impl IntoIterator<Item = [String; COLUMNS]>,
) -> String {
    Table::new(header, rows).without_empty_zones().to_string()
}

fn render(header: &[&str], mut rows: Vec<Vec<String>>) -> String {
    let mut table = comfy_table::Table::new();
    // Lines between rows double the height and add no information.
    table.load_style(presets::UTF8_HORIZONTAL_ONLY.row_separator(LineStyle::none()));
    table.set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(header.to_vec());
    let terminal = table.width().map(usize::from).filter(|_| !IS_WIDE.load(Ordering::Relaxed));
    let is_shortened = terminal.is_some_and(|width| fit(header, &mut rows, width));
    table.add_rows(rows);
    let text = table.to_string();
    if is_shortened { text + "\n… shortened to fit: --wide shows everything" } else { text }
}

/// Shortens cells until the table fits `width`. Returns whether any cell was shortened.
fn fit(header: &[&str], rows: &mut [Vec<String>], width: usize) -> bool {
    let length = |text: &str| text.chars().count();
    let longest = |column: usize| rows.iter().map(|row| length(&row[column])).chain([length(header[column])]).max();
    let mut widths: Vec<usize> = (0..header.len()).map(|column| longest(column).unwrap_or(0)).collect();
    let available = width.saturating_sub(BESIDE_COLUMN * header.len() + 1);
    while widths.iter().sum::<usize>() > available {
        // The widest column has the most to spare.
        let Some(widest) = widths.iter_mut().max().filter(|widest| **widest > COLUMN_MIN) else { break };
        *widest -= 1;
    }
    let mut is_shortened = false;
    for row in rows {
        for (cell, width) in row.iter_mut().zip(widths.iter().copied()) {
            if length(cell) > width {
                *cell = shortened(cell, width);
                is_shortened = true;
            }
        }
    }
    is_shortened
}

/// Shortens a text. A sentence keeps its beginning, which matters most. A name or an address keeps both ends, which distinguish it from
/// similar ones.
fn shortened(text: &str, length: usize) -> String {
    let characters: Vec<char> = text.chars().collect();
    let kept = length.saturating_sub(1);
    let at_end = if text.contains(' ') { 0 } else { kept / 2 };
    let begin = &characters[..kept - at_end];
    let end = &characters[characters.len() - at_end..];
    begin.iter().chain(['…'].iter()).chain(end).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_zone_column_is_shown_only_if_a_row_has_a_zone() {
        let rows = |zone: &str| [["1", "-"], ["2", zone]].map(|row| row.map(str::to_owned));
        assert_eq!(
            table_with_zones(["node", "zone"], rows("-")),
            table(["node"], [["1".to_owned()], ["2".to_owned()]])
        );
        assert_eq!(table_with_zones(["node", "zone"], rows("east")), table(["node", "zone"], rows("east")));
    }

    #[test]
    fn only_long_cells_are_shortened_to_fit_the_width() {
        let row =
            ["1", "ft1.example.org", "https://ft1.example.org:8444", "the disk of the receiver is full since noon"];
        let header = ["node", "name", "admin URL", "reason"];
        let fitted = |width| {
            let mut rows = [row.map(str::to_owned).to_vec()];
            let is_shortened = fit(&header, &mut rows, width);
            let [cells] = rows;
            (is_shortened, cells)
        };
        assert_eq!(fitted(200), (false, row.map(str::to_owned).to_vec()));
        let (is_shortened, cells) = fitted(80);
        assert!(is_shortened);
        assert_eq!(cells[..2], ["1", "ft1.example.org"]);
        assert!(cells[2].starts_with("https://ft1") && cells[2].ends_with(":8444"), "{cells:?}");
        assert!(cells[3].starts_with("the disk of") && cells[3].ends_with('…'), "{cells:?}");
        assert!(cells.iter().map(|cell| cell.chars().count() + 3).sum::<usize>() < 80, "{cells:?}");
        assert!(fitted(10).1.iter().all(|cell| cell.chars().count() <= COLUMN_MIN));
    }
}

//! Reads accounts from a CSV table as saved by a spreadsheet.

use std::fmt::Display;

use anyhow::{Result, bail};
use flotilla_api::AccountChange;
use flotilla_api::account_settings::{HasSettings, ValueKind, yes_or_no};
use flotilla_config::parse_size;

use super::records::Record;
use crate::cells::{self, Row, SUMS};

/// The columns that are not in the table of settings.
const OWN_COLUMNS: [&str; 7] =
    ["name", "password", "password_hash", "quota_bytes", "quota_files", "enabled", "ssh_keys"];

pub(super) fn rows(text: &str) -> (Vec<Record>, Vec<String>) {
    let rows = match cells::rows(text) {
        Ok(rows) => rows,
        Err(problem) => return (Vec::new(), vec![problem.to_string()]),
    };
    let Some((first, rows)) = rows.split_first() else { return Default::default() };
    let header: Vec<String> =
        first.cells.iter().map(|name| name.trim().to_lowercase().replace([' ', '-'], "_")).collect();
    let mut records = Vec::new();
    let mut problems = header_problems(&header, first.line);
    if !problems.is_empty() {
        return (records, problems);
    }
    for row in rows {
        let place = format!("line {}", row.line);
        let shaped = check_shape(&header, row).map_err(|problem| vec![format!("{place}: {problem}")]);
        match shaped.and_then(|()| record(place, &header, row)) {
            Ok(record) => records.push(record),
            Err(found) => problems.extend(found),
        }
    }
    if let [_, .., last] = records.as_slice()
        && is_sum(last)
    {
        problems.push(format!("{}: {:?} looks like a totals row: remove it, or move it up", last.place, last.name));
    }
    (records, problems)
}

fn header_problems(header: &[String], line: u64) -> Vec<String> {
    let mut problems = Vec::new();
    let columns: Vec<_> =
        OWN_COLUMNS.into_iter().chain(AccountChange::settings().filter_map(|setting| setting.column)).collect();
    for (index, name) in header.iter().enumerate().filter(|(_, name)| !name.is_empty()) {
        if !columns.contains(&name.as_str()) {
            problems.push(format!("line {line}: unknown column {name:?}: use {}", columns.join(", ")));
        } else if header[..index].contains(name) {
            problems.push(format!("line {line}: the column {name:?} appears twice: merge the two"));
        }
    }
    if !header.iter().any(|name| name == "name") {
        problems.push("the first line must contain the column \"name\"".to_owned());
    }
    problems
}

/// Rejects a row whose cells may have shifted to other columns.
fn check_shape(header: &[String], row: &Row<'_>) -> Result<()> {
    const ADVICE: &str = "put a value that contains the separator in double quotes";
    let cells = &row.cells;
    let columns = header.len();
    if cells.iter().zip(header).all(|(cell, name)| cell.trim().eq_ignore_ascii_case(name)) {
        bail!("the row repeats the column names: remove it");
    }
    let is_filled = |index: &usize| !cells[*index].trim().is_empty();
    if let Some(index) =
        (0..cells.len()).filter(is_filled).find(|index| header.get(*index).is_none_or(String::is_empty))
    {
        bail!("column {} has a value but no name: name the column, or {ADVICE}", index + 1);
    }
    let is_of = |index: usize, is_kind: fn(&str) -> bool| is_kind(&header[index]) && is_filled(&index);
    let is_short = header.iter().skip(cells.len()).any(|name| !name.is_empty());
    // The second half of an unquoted list would be read as the following text column, and would push an empty cell past the last column.
    let may_be_shifted =
        cells.len() > columns && (1..columns).any(|index| is_of(index - 1, is_list) && is_of(index, is_free_text));
    if is_short || may_be_shifted {
        bail!("the row has {} cells for {columns} columns: give each column one cell, and {ADVICE}", cells.len());
    }
    Ok(())
}

fn kind_of(column: &str) -> Option<ValueKind> {
    AccountChange::settings().find(|setting| setting.column == Some(column)).map(|setting| setting.kind)
}

/// Whether the column's values may contain the separator.
fn is_list(column: &str) -> bool {
    kind_of(column).is_some_and(ValueKind::is_list)
}

fn is_free_text(column: &str) -> bool {
    matches!(column, "password" | "password_hash")
        || matches!(kind_of(column), Some(ValueKind::Text | ValueKind::Paragraph))
}

fn is_sum(record: &Record) -> bool {
    let AccountChange { quota_bytes, quota_files, .. } = record.change;
    let only_numbers = AccountChange { quota_bytes, quota_files, ..AccountChange::default() };
    SUMS.contains(&record.name.to_lowercase().as_str())
        && record.change == only_numbers
        && record.public_keys.is_empty()
}

fn record(place: String, header: &[String], row: &Row<'_>) -> Result<Record, Vec<String>> {
    let cell =
        |wanted: &str| header.iter().zip(&row.cells).find(|(name, _)| *name == wanted).map(|(_, cell)| cell.as_str());
    let value = |column: &str| cell(column).map(str::trim).filter(|value| !value.is_empty());
    let text = |column: &str| value(column).map(str::to_owned);
    let mut problems = Vec::new();
    let mut remarks = Vec::new();
    let password = match cell("password").filter(|cell| !cell.trim().is_empty() && cell.trim() != *cell) {
        Some(cell) if row.is_quoted(cell) => Some(cell.to_owned()),
        Some(cell) => {
            remarks.push("spaces around the password were removed: quote it to keep them".to_owned());
            Some(cell.trim().to_owned())
        }
        None => text("password"),
    };
    let mut checked = Checked { value: &value, place: &place, problems: &mut problems };
    // 0 means no limit, as on the command line.
    let quota_bytes = checked.read("quota_bytes", parse_size);
    let quota_files = checked.read("quota_files", |text| text.parse::<u64>().map_err(|_| "this is not a number"));
    let is_enabled = checked.read("enabled", yes_or_no).filter(|is_enabled| !is_enabled);
    let settings = checked.settings().map_err(|error| vec![format!("{place}: {error}")])?;
    if !problems.is_empty() {
        return Err(problems);
    }
    let change = AccountChange {
        password,
        password_hash: text("password_hash"),
        is_enabled,
        quota_bytes: quota_bytes.filter(|bytes| *bytes > 0).map(Some),
        quota_files: quota_files.filter(|files| *files > 0).map(Some),
        ..settings
    };
    let keys = value("ssh_keys").unwrap_or_default().lines().map(str::trim).filter(|line| !line.is_empty());
    let public_keys = keys.map(str::to_owned).collect();
    Ok(Record { name: text("name").unwrap_or_default(), change, public_keys, remarks, place, ..Record::default() })
}

/// The cells of a row, and the problems found in them.
struct Checked<'c, V> {
    value: &'c V,
    place: &'c str,
    problems: &'c mut Vec<String>,
}

impl<'a, V: Fn(&str) -> Option<&'a str>> Checked<'_, V> {
    fn read<T, E: Display>(&mut self, column: &str, read: impl Fn(&str) -> Result<T, E>) -> Option<T> {
        let text = (self.value)(column)?;
        let wrong = |error| self.problems.push(format!("{}: {column}: {text:?}: {error}", self.place));
        read(text).map_err(wrong).ok()
    }

    /// Reads the columns of the table of settings. A switch that is off counts as an empty cell.
    fn settings(&mut self) -> serde_json::Result<AccountChange> {
        AccountChange::from_values(AccountChange::settings().filter_map(|setting| {
            let value = self.read(setting.column?, |text| setting.kind.parse(text))?;
            (value != false).then_some((setting, value))
        }))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::records::read;
    use super::{AccountChange, HasSettings};

    const KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILM+rvN+ot98qgEN796jTiQfZfG1KaT0PtFDJ/XFSqti";

    #[test]
    fn csv_files_saved_by_spreadsheets_are_parsed() {
        let comma = format!("name,quota_bytes,Enabled,SSH keys\nann,10 GB,yes,\"{KEY} a\n{KEY} b\"\nbob,,no,\n");
        let semicolon =
            format!("sep=;\nName;Quota bytes;enabled;ssh-keys\nann;10GB;1;\"{KEY} a\n{KEY} b\"\nbob;0;0;\n");
        for text in [comma, semicolon] {
            let records = read(&text).unwrap();
            assert_eq!(records.len(), 2, "{text}");
            assert_eq!((records[0].name.as_str(), records[0].change.quota_bytes), ("ann", Some(Some(10_000_000_000))));
            assert_eq!((records[0].public_keys.len(), records[0].change.is_enabled), (2, None));
            assert_eq!((records[1].change.quota_bytes, records[1].change.is_enabled), (None, Some(false)));
        }
    }

    #[test]
    fn a_repeated_header_is_not_read_as_an_account() {
        let (records, problems) = super::rows("name,enabled\nann,yes\nName,enabled\n");
        assert_eq!((records.len(), problems.len()), (1, 1), "{problems:?}");
    }

    #[test]
    fn all_problems_are_reported_with_line_numbers() {
        let text = "name,password,quota_files,enabled,ssh_keys\nann,short,,,\nno such name,,,,\nANN,,many,perhaps,\nbob,,,,rubbish\n";
        let problems = read(text).unwrap_err().join("\n");
        for part in ["line 2: password", "line 3: name", "line 4: quota_files", "line 4: enabled", "line 5: SSH keys"] {
            assert!(problems.contains(part), "{part}: {problems}");
        }
        assert!(read("name\nann\nAnn\n").unwrap_err()[0].contains("twice"));
        assert!(read("user,pass\nann,x\n").unwrap_err()[0].contains("unknown column \"user\""));
        assert!(read("").is_err() && read("name\n").is_err());
    }

    #[test]
    fn every_account_setting_has_a_column() {
        for setting in AccountChange::settings() {
            let records = read(&format!("name,{}\nann,\"{}\"\n", setting.column.unwrap(), setting.example)).unwrap();
            assert_eq!(json!(records[0].change), json!({setting.name: setting.kind.parse(setting.example).unwrap()}));
        }
    }

    #[test]
    fn one_row_can_hold_several_settings_and_lists() {
        let text = "name;contact;groups;expires;networks;protocols;rights\n\
            ann;Ann Lee;banks edi;2027-12-31T00:00:00Z;10.0.0.0/8, 192.0.2.7;sftp;\"in=upload-only;/out=list,read\"\n";
        let records = read(text).unwrap();
        let change = &records[0].change;
        assert_eq!((change.contact.as_deref(), change.groups.as_ref().unwrap().len()), (Some("Ann Lee"), 2));
        assert_eq!(change.expires_at.flatten().unwrap().to_string(), "2027-12-31T00:00:00Z");
        assert_eq!(change.networks.as_ref().unwrap(), &["10.0.0.0/8", "192.0.2.7"]);
        let rights: Vec<_> = change.rights.iter().flatten().map(ToString::to_string).collect();
        assert_eq!(rights, ["/in=upload-only", "/out=download-only"]);
        assert!(read("name,rights\nann,out=fly\n").unwrap_err()[0].contains("line 2: rights"));
    }

    #[test]
    fn empty_rows_and_columns_are_ignored() {
        let settings =
            |text: &str| read(text).unwrap().into_iter().map(|row| (row.name, row.change)).collect::<Vec<_>>();
        let plain = settings("name,quota_files\nann,5\nbob,6\n");
        for text in [
            "name,quota_files\nann,5\n,\n   \n\nbob,6\n,\n",
            "name,quota_files,\nann,5,\nbob,6\n",
            "name,quota_files\nann,5,,\nbob,6,,\n",
            "\n;;;;\n;name;;quota_files;\n;ann;;5;\n; ;\"\";;\n;bob;;6;\n",
        ] {
            assert_eq!(settings(text), plain, "{text:?}");
        }
    }

    #[test]
    fn a_table_is_refused_if_a_limit_could_be_lost() {
        for (text, named) in [
            ("name,networks,Networks\nann,,192.0.2.0/24\n", "\"networks\" appears twice"),
            ("name,,notes\n\n\nann,192.0.2.7,\n", "line 4: column 2 has a value but no name"),
            ("name,rights\nann,in=none, out=none\n", "column 3 has a value but no name"),
            ("name,rights,notes\nann,in=none, out=none,\n", "4 cells for 3 columns"),
            ("name,notes,networks\nann,192.0.2.7\n", "2 cells for 3 columns"),
            ("name,notes\nann,\"open\nbob,\"x\n", "line 2: a cell has an unclosed quote"),
            ("name,networks\nann,;\n", "names nothing"),
            ("name,networks\nann,192.0.2.0/33\n", "line 2: networks: \"192.0.2.0/33\""),
            ("name,protocols\nann,sftp oftp\n", "\"oftp\" is not a protocol"),
            ("name,keys_only\nann,x\n", "expected yes or no"),
            ("name,quota_files\nann,5\nTotal,5\n", "a totals row"),
        ] {
            let problems = read(text).unwrap_err().join("\n");
            assert!(problems.contains(named), "{text:?}: {problems}");
        }
    }

    #[test]
    fn only_a_quoted_password_keeps_its_spaces() {
        let records = read("name,password\nann,\" a \"\"long\"\" one \"\nbob, a long one\n").unwrap();
        assert_eq!(records[0].change.password.as_deref(), Some(" a \"long\" one "));
        assert_eq!((records[1].change.password.as_deref(), records[1].remarks.len()), (Some("a long one"), 1));
    }
}

//! `flotilla export` and `flotilla apply`

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::Args;
use flotilla_api::{ConfigurationReport, ConfigurationRequest, ItemAction, KeyChange};

use super::{call, configuration_values};
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::exit::{USAGE, coded};
use crate::output::{Format, answer, print, remark};
use crate::saved_text::read_text;
use crate::whole_file::WholeFile;

/// Leaves room in the request for the values, and for the escapes of JSON.
pub(super) const FILE_BYTES_MAX: u64 = 24 << 20;

#[derive(Debug, Args)]
pub(crate) struct ExportArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// File for the configuration; it must not exist yet. [default: standard output]
    #[arg(long)]
    out: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct ApplyArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    /// A file as `flotilla export` writes it; `-` is standard input.
    file: PathBuf,
    /// A TOML file with the values and secrets that the file refers to. A later file overrides an earlier one, and an environment variable
    /// `FLOTILLA_VALUE_NAME` overrides them all.
    #[arg(long, value_name = "FILE")]
    values: Vec<PathBuf>,
    /// Check the file and show old and new values, but change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Remove the accounts, routes and other items that the file does not contain.
    #[arg(long)]
    prune: bool,
}

pub(super) async fn export(arguments: ExportArguments, format: Format) -> Result<()> {
    let export = call(connect(&arguments.connection)?.export_configuration().await)?;
    if let Some(name) = &arguments.out {
        let mut file = WholeFile::begin(name)?;
        file.write_all(export.text.as_bytes())?;
        file.finish()?;
    }
    if format == Format::Json {
        return answer(format, &export, |_| String::new());
    }
    export.left_out.iter().for_each(|what| remark(&format!("not in the file: {what}")));
    if arguments.out.is_none() { print(&export.text) } else { Ok(()) }
}

pub(super) async fn apply(arguments: ApplyArguments, format: Format) -> Result<()> {
    let ApplyArguments { connection, file, values: files, dry_run, prune } = arguments;
    if files.iter().chain([&file]).filter(|name| name.as_path() == Path::new("-")).count() > 1 {
        return Err(coded(USAGE, "only one file can come from standard input"));
    }
    let text = read_text(&file, FILE_BYTES_MAX)?.as_str().to_owned();
    let values = configuration_values::gather(&files, std::env::vars_os())?;
    let request = ConfigurationRequest { text, file_name: Some(file.display().to_string()), values, dry_run, prune };
    answer(format, &call(connect(&connection)?.apply_configuration(&request).await)?, in_words)
}

fn in_words(report: &ConfigurationReport) -> String {
    let mut lines = Vec::new();
    for change in &report.changes {
        let verb = match change.action {
            ItemAction::Add => "add",
            ItemAction::Change => "change",
            ItemAction::Remove => "remove",
        };
        lines.push(format!("{verb} {}", change.item));
        for KeyChange { key, old, new } in &change.keys {
            lines.extend(old.iter().map(|old| format!("  - {key} = {old}")));
            lines.extend(new.iter().map(|new| format!("  + {key} = {new}")));
        }
    }
    lines.extend(report.kept.iter().map(|item| format!("kept, although it is not in the file: {item}")));
    lines.extend(report.warnings.iter().map(|warning| format!("warning: {warning}")));
    let count = |action: ItemAction| report.changes.iter().filter(|change| change.action == action).count();
    let [added, changed, removed] = [ItemAction::Add, ItemAction::Change, ItemAction::Remove].map(count);
    let unchanged = report.unchanged;
    lines.push(if report.changes.is_empty() {
        format!("nothing to change: {unchanged} unchanged")
    } else if report.is_applied {
        format!("applied: {added} added, {changed} changed, {removed} removed, {unchanged} unchanged")
    } else {
        format!("dry run: {added} to add, {changed} to change, {removed} to remove, {unchanged} unchanged")
    });
    lines.join("\n")
}

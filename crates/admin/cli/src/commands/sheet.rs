//! `flotilla account sheet`, and the output that it shares with `flotilla as2 sheet`.

use std::io::Write;
use std::path::PathBuf;

use anyhow::Result;
use clap::Args;
use flotilla_api::{Sheet, SheetQuery};
use serde_json::json;

use super::call;
use crate::cli::ConnectionArguments;
use crate::connection::connect;
use crate::output::{Format, answer, remark};
use crate::whole_file::WholeFile;

#[derive(Debug, Args)]
pub(crate) struct SheetArguments {
    #[command(flatten)]
    connection: ConnectionArguments,
    name: String,
    /// Only what this login of the account may use. Default: all its logins.
    #[arg(long)]
    login: Option<String>,
    /// Write the sheet to this file, which must not exist yet.
    #[arg(long)]
    out: Option<PathBuf>,
}

pub(super) async fn run(arguments: SheetArguments, format: Format) -> Result<()> {
    let SheetArguments { connection, name, login, out } = arguments;
    show(&call(connect(&connection)?.account_sheet(&name, &SheetQuery { login }).await)?, out, format)
}

pub(super) fn show(sheet: &Sheet, out: Option<PathBuf>, format: Format) -> Result<()> {
    for warning in &sheet.warnings {
        remark(warning);
    }
    let Some(out) = out else { return answer(format, sheet, Sheet::text) };
    let mut file = WholeFile::begin(&out)?;
    file.write_all(sheet.text().as_bytes())?;
    file.finish()?;
    let name = out.display().to_string();
    answer(format, &json!({ "file": name }), |_| format!("{name} written"))
}

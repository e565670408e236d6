//! Exports, compares and imports parameter files. The format is described in `flotilla_client::parameter_file`.

use std::path::Path;

use anyhow::{Context, Result};
use flotilla_api::ParametersChange;
use flotilla_client::Client;
use flotilla_client::parameter_file::{ParameterFile, PlannedParameter};

use crate::commands::call;
use crate::exit::{CHECK_FAILED, USAGE, coded};
use crate::output::{Format, answer, print, table};
use crate::saved_text::read_text;

/// Larger than a file with every parameter for a hundred nodes.
const FILE_MAX_BYTES: u64 = 1 << 20;

pub(super) async fn export(client: &Client, all: bool, out: Option<&Path>, format: Format) -> Result<()> {
    let file = ParameterFile::of(call(client.parameters().await)?, all);
    let text = file.to_text()?;
    let Some(out) = out else {
        return if format == Format::Text { print(&text) } else { answer(format, &file, |_| String::new()) };
    };
    std::fs::write(out, text).with_context(|| format!("cannot write {}", out.display()))?;
    answer(format, &file, |file| format!("{} parameters written to {}", file.count(), out.display()))
}

pub(super) async fn import(
    client: &Client,
    file: &Path,
    dry_run: bool,
    allow_undo: Vec<String>,
    format: Format,
) -> Result<()> {
    let file = read(file)?;
    if file.count() == 0 {
        return answer(format, &Vec::<PlannedParameter>::new(), |_| {
            "the file sets no parameters, so there is nothing to change".to_owned()
        });
    }
    let rows = call(client.parameters().await)?;
    let (plan, problems) = file.plan(&rows);
    if !problems.is_empty() {
        return Err(coded(CHECK_FAILED, format!("nothing was changed:\n  {}", problems.join("\n  "))));
    }
    if !plan.is_empty() {
        let changes = plan.iter().map(PlannedParameter::change).collect();
        // The cluster makes the final check in both cases, since only it knows its members and their certificates.
        call(client.change_parameters(&ParametersChange { changes, dry_run, allow_undo }).await)?;
        for row in plan.iter().filter(|_| !dry_run) {
            super::warn_of_fewer_copies(client, &row.name).await;
        }
    }
    answer(format, &plan, |plan| {
        if plan.is_empty() {
            return "nothing to change: all values are already up to date".to_owned();
        }
        let node = |row: &PlannedParameter| row.node.map_or_else(|| "all".to_owned(), |node| node.to_string());
        let lines = plan.iter().map(|row| [row.name.clone(), node(row), row.before.clone(), row.after.clone()]);
        let table = table(["parameter", "node", "before", "after"], lines);
        format!("{table}\n\n{}", if dry_run { "Nothing was changed (--dry-run)." } else { "All values were changed." })
    })
}

fn read(file: &Path) -> Result<ParameterFile> {
    let text = read_text(file, FILE_MAX_BYTES)?;
    ParameterFile::parse(&text).map_err(|error| coded(USAGE, format!("{}: {error}", file.display())))
}

//! Compares two runs of one scenario and shows what improved and what got worse.

mod compare;
mod figure;
mod show;

use std::path::PathBuf;

use anyhow::Result;
use clap::Args;

use super::files;
use crate::terminal;

#[derive(Debug, Args)]
pub(crate) struct DifferenceArguments {
    /// The earlier run: its `run.json`, or the folder that holds it.
    before: PathBuf,
    /// The later run.
    after: PathBuf,
    /// Print one JSON document.
    #[arg(long)]
    json: bool,
}

/// Prints how the later run compares with the earlier one.
pub(crate) fn run(arguments: &DifferenceArguments) -> Result<()> {
    let difference = compare::difference(&files::read(&arguments.before)?, &files::read(&arguments.after)?);
    if arguments.json {
        return terminal::print_json(&difference);
    }
    terminal::print(&show::text(&difference))
}

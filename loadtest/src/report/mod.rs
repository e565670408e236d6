//! Reports about a run: an HTML page, CSV tables, a terminal summary, and a comparison of two runs.
//!
//! | file | subject |
//! |---|---|
//! | `run`, `derived` | the record of a run, and the figures derived from it |
//! | `files` | the folder of a run: `run.json` and the reports generated from it |
//! | `page`, `csv`, `summary` | the reports |
//! | `difference` | the comparison of two runs |
//! | `drill` | the record and the reports of a drill |
//! | `units` | number formatting |
//! | `sample` | sample runs for tests |

mod csv;
mod derived;
pub(crate) mod difference;
pub(crate) mod drill;
pub(crate) mod files;
mod page;
pub(crate) mod run;
#[cfg(test)]
mod sample;
pub(crate) mod summary;
mod units;

use std::path::PathBuf;

use anyhow::Result;
use clap::Args;

use crate::terminal;

#[derive(Debug, Args)]
pub(crate) struct ReportArguments {
    /// The run: its `run.json`, or the folder that holds it.
    run: PathBuf,
    /// Write into this folder instead, together with a copy of `run.json`.
    #[arg(long)]
    out: Option<PathBuf>,
    /// Replace any run that is already in `--out`.
    #[arg(long, requires = "out")]
    overwrite: bool,
}

/// Regenerates the page and the tables, and prints a summary of the run.
pub(crate) fn run(arguments: &ReportArguments) -> Result<()> {
    let run = files::read(&arguments.run)?;
    let dir = match &arguments.out {
        Some(out) => {
            files::write(&run, out, arguments.overwrite)?;
            out.clone()
        }
        None => {
            let dir = files::folder(&arguments.run);
            files::write_derived(&run, &dir)?;
            dir
        }
    };
    terminal::print(&summary::text(&run, Some(&dir)))
}

//! `flotilla reconcile --compare`: the receiver's list against the recorded deliveries. The comparison changes nothing.
//!
//! | file | subject |
//! |---|---|
//! | `list` | the entries of the receiver's file |
//! | `columns` | the column that is compared, and its meaning |
//! | `findings` | the differences |
//! | `proof` | the unknown outcomes that the list settles |
//! | `row_status` | the cells that may contradict an arrival |
//! | `text` | the output for a terminal |

mod columns;
mod findings;
mod list;
mod proof;
mod row_status;
#[cfg(test)]
mod tests;
mod text;

use std::path::{Path, PathBuf};

use anyhow::Result;
use clap::Args;
use flotilla_api::ReconciliationQuery;
use flotilla_client::Client;

use self::findings::{ListComparison, ListVerdict};
use self::list::ReceiverList;
use crate::commands::call;
use crate::exit::{CHECK_FAILED, INCOMPLETE, USAGE, coded};
use crate::output::{Format, answer};
use crate::saved_text::read_bytes;

const LIST_BYTES_MAX: u64 = 32 << 20;

#[derive(Debug, Default, Args)]
pub(super) struct ComparisonArguments {
    /// Compare the deliveries with the receiver's list of names, ids or checksums: a CSV file, or - for standard input.
    #[arg(long, value_name = "FILE", requires = "destination", conflicts_with_all = ["csv", "html", "signed", "out"])]
    pub(super) compare: Option<PathBuf>,
    /// The entries of that list: name, checksum, or a value that the route reads, such as id. [default: detected]
    #[arg(long, value_name = "KEY", requires = "compare")]
    by: Option<String>,
    /// The list's column, by its heading or its number from 1. [default: detected]
    #[arg(long, requires = "compare")]
    column: Option<String>,
}

pub(super) async fn run(
    client: &Client,
    query: &ReconciliationQuery,
    file: &Path,
    arguments: &ComparisonArguments,
    format: Format,
) -> Result<()> {
    let unusable = |error: anyhow::Error| coded(USAGE, format!("{}: {error}", file.display()));
    let bytes = read_bytes(file, LIST_BYTES_MAX).map_err(|error| coded(USAGE, format!("{error:#}")))?;
    let rows = list::rows(&bytes).map_err(unusable)?;
    let sent = call(client.delivered_files(query).await)?;
    let list = ReceiverList::read(&rows, &sent.files, arguments).map_err(unusable)?.without_side_files(&sent);
    let comparison = ListComparison::of(&sent, &list);
    answer(format, &comparison, text::of_comparison)?;
    judge(comparison.verdict)
}

fn judge(verdict: ListVerdict) -> Result<()> {
    match verdict {
        ListVerdict::Equal => Ok(()),
        ListVerdict::Open => {
            Err(coded(INCOMPLETE, "the list agrees with the deliveries, but some outcomes are unknown"))
        }
        ListVerdict::Different => Err(coded(CHECK_FAILED, "the list differs from the deliveries")),
        ListVerdict::Incomplete => Err(coded(CHECK_FAILED, "the records have a gap, so the comparison is incomplete")),
    }
}

//! The arguments of `manual`.

use std::path::PathBuf;

use clap::Args;

#[derive(Debug, Args)]
pub struct ManualArguments {
    /// The page to print as Markdown, such as runbooks/no-primary, or the name of an alert. Without it, the pages are listed.
    pub page: Option<String>,
    /// Write the whole manual to this folder as a static site. The folder must be new or empty, or hold an earlier copy.
    #[arg(long, value_name = "DIR", conflicts_with = "page")]
    pub out: Option<PathBuf>,
}

//! The arguments of `reserve promote`, `reserve rehearse` and `reserve late-files`.

use std::path::PathBuf;

use clap::Args;

use super::{LocationArguments, SafeguardArguments};
use crate::cli::ConnectionArguments;

/// The reserve on this host.
#[derive(Debug, Args)]
pub struct ReserveNodeArguments {
    /// The reserve's node file. [default: as for `flotilla run`]
    #[arg(long, short)]
    pub config: Option<PathBuf>,
    #[command(flatten)]
    pub safeguards: SafeguardArguments,
}

#[derive(Debug, Args)]
pub struct PromoteArguments {
    #[command(flatten)]
    pub reserve: ReserveNodeArguments,
    /// Promote without a hand-over, because the main cluster is lost. Recent files may be lost, and pending steps wait for an operator.
    #[arg(long)]
    pub force: bool,
    /// Confirm that all nodes of the old cluster are stopped, or that the cluster has stayed closed, without being asked.
    #[arg(long)]
    pub yes: bool,
}

#[derive(Debug, Args)]
pub struct RehearseArguments {
    #[command(flatten)]
    pub reserve: ReserveNodeArguments,
    #[command(flatten)]
    pub place: LocationArguments,
}

#[derive(Debug, Args)]
pub struct LateFilesArguments {
    /// The data folders of stopped nodes of the old cluster, or of nodes with a diverged log.
    /// The newest log counts, and all folders supply contents.
    #[arg(required = true, value_name = "FOLDER")]
    pub folders: Vec<PathBuf>,
    /// Bring the files back to the new cluster, with their names, transfers and runs. No delivery is repeated. Needs an administrator's
    /// login there, and is safe to repeat.
    #[arg(long, conflicts_with_all = ["export", "all", "files"])]
    pub restore: bool,
    /// With --restore: if the new cluster has another file under the same name, restore the late one under a numbered name.
    #[arg(long, requires = "restore")]
    pub keep_both: bool,
    /// With --restore: do not ask for confirmation at a terminal.
    #[arg(long, requires = "restore")]
    pub yes: bool,
    /// With --restore: also exit with 5 if anything waits for a person.
    #[arg(long, requires = "restore")]
    pub exit_code: bool,
    /// Write the files into this empty folder, unencrypted.
    #[arg(long, value_name = "FOLDER")]
    pub export: Option<PathBuf>,
    /// A copy of the promoted node's promotion.json, if none of these nodes has received the notice. --restore does not need it.
    #[arg(long, value_name = "FILE")]
    pub promotion: Option<PathBuf>,
    /// List all files that the old cluster stores, including those that the reserve had.
    #[arg(long)]
    pub all: bool,
    /// List only this file, even if the reserve had it; may be repeated.
    #[arg(long = "file", value_name = "ACCOUNT/PATH", conflicts_with = "all")]
    pub files: Vec<String>,
    #[command(flatten)]
    pub connection: ConnectionArguments,
}

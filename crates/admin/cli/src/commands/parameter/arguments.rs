//! `flotilla param`

use std::path::PathBuf;

use clap::Subcommand;

use crate::cli::{ConnectionArguments, WatchArguments, exit_codes};
use crate::list::ListArguments;

#[derive(Debug, Subcommand)]
pub(crate) enum ParameterCommand {
    /// Show all parameters, or those whose name contains the given text.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        watch: WatchArguments,
        /// Part of a name, ignoring case.
        search: Option<String>,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one parameter.
    #[command(alias = "get")]
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// Show the value on the node with this id.
        #[arg(long)]
        node: Option<u64>,
    },
    /// Set a parameter on all nodes.
    Set {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        value: String,
        /// Override the cluster's value on the node with this id. Only some parameters allow this.
        #[arg(long)]
        node: Option<u64>,
        /// Change the parameter only if this is its current version.
        #[arg(long)]
        expected_version: Option<u64>,
    },
    /// Reset a parameter to its default, or remove a node's override.
    #[command(alias = "reset", visible_alias = "remove")]
    Unset {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// The node's id.
        #[arg(long)]
        node: Option<u64>,
        /// Change the parameter only if this is its current version.
        #[arg(long)]
        expected_version: Option<u64>,
    },
    /// Show previous values of a parameter, newest first.
    History {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// Show the overrides of the node with this id.
        #[arg(long)]
        node: Option<u64>,
    },
    /// Restore a parameter's previous value, or a given version from its history.
    Revert {
        #[command(flatten)]
        connection: ConnectionArguments,
        name: String,
        /// Revert the override of the node with this id.
        #[arg(long)]
        node: Option<u64>,
        /// A version, as shown by `history`.
        #[arg(long)]
        to: Option<u64>,
    },
    /// Write the parameters that differ from their defaults as TOML, to be read by `import`.
    Export {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// Include parameters that have their default value.
        #[arg(long)]
        all: bool,
        /// File to write instead of standard output.
        #[arg(long)]
        out: Option<PathBuf>,
    },
    /// Set the parameters from a file written by `export`. If any value is refused, nothing is changed.
    #[command(after_help = exit_codes::IMPORT)]
    Import {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The file; `-` reads standard input.
        file: PathBuf,
        /// Show what would change and what would be refused.
        #[arg(long)]
        dry_run: bool,
        #[command(flatten)]
        undo: crate::commands::configuration::UndoArguments,
    },
}

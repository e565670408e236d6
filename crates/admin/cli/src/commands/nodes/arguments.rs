//! Arguments of `flotilla node`.

use std::path::PathBuf;

use clap::{ArgGroup, Subcommand};
use flotilla_model::ZoneName;

use crate::cli::{ConnectionArguments, NodeName, WatchArguments, exit_codes, units};
use crate::list::ListArguments;

#[derive(Debug, Subcommand)]
pub(crate) enum NodeCommand {
    /// Show the nodes in promotion order: the order in which they become primary.
    List {
        #[command(flatten)]
        connection: ConnectionArguments,
        #[command(flatten)]
        watch: WatchArguments,
        #[command(flatten)]
        list: ListArguments,
    },
    /// Show one node: its role, zone, addresses and place in the promotion order.
    Show {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The node's id or host name.
        node: NodeName,
    },
    /// Change a node's zone, or its place in the promotion order.
    #[command(group(ArgGroup::new("change").required(true).args(["zone", "no_zone", "place"])))]
    Set {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The node's id or host name.
        node: NodeName,
        /// The data centre in which the node stands: see `flotilla node set-zone --help`.
        #[arg(long)]
        zone: Option<ZoneName>,
        /// Remove the node's zone. For a full node, this switches the zone rules off.
        #[arg(long)]
        no_zone: bool,
        /// The new position; 1 is promoted first.
        #[arg(long, value_parser = clap::value_parser!(u32).range(1..=1000))]
        place: Option<u32>,
        /// Show what the change of the zone would do.
        #[arg(long, conflicts_with = "place")]
        dry_run: bool,
    },
    /// Allow a host to join without a token. The host needs the cluster secret and the CAs, and then runs `join --by-hand`.
    Add {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The host's name, as it will be given to `join --name`.
        host: String,
        /// How long the host has to join, in seconds or with a unit, such as 12h.
        #[arg(long, default_value_t = 86_400, value_parser = units::seconds::<60, 604_800>)]
        lifetime: u64,
    },
    /// Remove a node from the cluster permanently.
    #[command(after_help = exit_codes::NODE_REMOVE)]
    Remove {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The node's id or host name.
        node: NodeName,
        /// Wait until the node's contents are copied and its work has finished, then remove it. Without this option, other nodes restart
        /// its work, and a node that stores the only copy of any contents is not removed.
        #[arg(long)]
        wait: bool,
        /// How long to wait, in seconds or with a unit, such as 30m. After a timeout the removal continues: repeat the command, or cancel
        /// it with `node keep`.
        #[arg(long, default_value_t = 3_600, requires = "wait", value_parser = units::seconds::<1, 604_800>)]
        timeout: u64,
        /// Confirm that the reserve of a cancelled hand-over has never worked as a promoted node. Its removal opens this cluster.
        #[arg(long)]
        never_promoted: bool,
    },
    /// Cancel a removal that `remove --wait` started.
    Keep {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The node's id or host name.
        node: NodeName,
    },
    /// Move a node to a position in the promotion order.
    Move {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The node's id or host name.
        node: NodeName,
        /// The new position; 1 is promoted first.
        #[arg(value_parser = clap::value_parser!(u32).range(1..=1000))]
        place: u32,
    },
    /// Set the data centre in which a node stands. The node keeps running.
    ///
    /// The zone rules apply once every full node has a zone and there are at least two zones. Each file then has copies in two zones. A
    /// witness in a third place needs no zone.
    SetZone {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The node's id or host name.
        node: NodeName,
        /// The zone: lower-case letters, digits and '-', such as frankfurt-1.
        #[arg(required_unless_present = "none", conflicts_with = "none")]
        zone: Option<ZoneName>,
        /// Remove the node's zone. For a full node, this switches the zone rules off.
        #[arg(long)]
        none: bool,
        /// Show what the change would do.
        #[arg(long)]
        dry_run: bool,
    },
    /// Write the list in `servers` file format: host TAB admin URL, with the preferred primary first.
    Export {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// File to write instead of standard output.
        #[arg(long)]
        out: Option<PathBuf>,
    },
    /// Reorder the nodes to match a `servers` file.
    #[command(after_help = exit_codes::IMPORT)]
    Import {
        #[command(flatten)]
        connection: ConnectionArguments,
        /// The file; `-` reads standard input.
        file: PathBuf,
        /// Remove nodes that are not in the file. Without this option, such a file is refused.
        #[arg(long)]
        remove_missing: bool,
        /// Show what would be done.
        #[arg(long)]
        dry_run: bool,
    },
}

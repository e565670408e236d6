//! `flotilla demo`: runs a cluster of processes on this machine, sends a real file through it, and reports the result.
//!
//! | file | subject |
//! |---|---|
//! | `partner`, `sftp` | the account `demo`, its file and its key |
//! | `zone_loss` | the check of `--zones` |
//! | `bank` | the example bank, its traffic and the tour |
//! | `report`, `watch` | the output, and the foreground until Ctrl-C |

mod bank;
mod partner;
mod report;
mod sftp;
mod watch;
mod zone_loss;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, bail};
use clap::Args;
use flotilla_local_cluster::{Layout, LocalCluster, NodeNetwork, NodePorts, Place, Step, free_base_port};

use crate::output::{Format, answer, print};
use crate::progress::Progress;
use crate::signals::Signals;
use bank::{Bank, DemoNodes, Ports};
use report::Report;

#[derive(Debug, Args)]
pub(crate) struct DemoArguments {
    /// Folder of the demo cluster. Restarting with the same folder keeps the data. With --zones, the default is flotilla-demo-zones.
    #[arg(long, default_value = "flotilla-demo", default_value_if("zones", "true", "flotilla-demo-zones"))]
    pub(crate) dir: PathBuf,
    /// Number of nodes: 1, 3 or 5. [default: 3]
    #[arg(long, value_parser = parse_demo_nodes)]
    pub(crate) nodes: Option<u16>,
    /// Run two zones of two nodes and a witness. Kill each zone in turn, and check that every file survives.
    #[arg(long, conflicts_with = "nodes")]
    pub(crate) zones: bool,
    /// First port; each node takes a block of ten (x3 partners, x2 SFTP, x4 administration, x1 cluster). [default: 8440, or the next free block]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=65_000))]
    pub(crate) base_port: Option<u16>,
    /// Exit after the check, with code 0 if it succeeded.
    #[arg(long)]
    pub(crate) once: bool,
    /// Run only the cluster, without the example bank, its traffic and the tour. --once implies this.
    #[arg(long)]
    pub(crate) no_bank: bool,
}

fn parse_demo_nodes(text: &str) -> Result<u16> {
    match text {
        "1" | "3" | "5" => Ok(text.parse()?),
        _ => bail!("expected 1, 3 or 5 (an even number of nodes tolerates no additional failure)"),
    }
}

/// The usual ports for the first node: 8443 for partners, 8444 for administration.
const DEFAULT_BASE_PORT: u16 = 8440;
const DEFAULT_NODES: u16 = 3;
const NODES_WITH_ZONES: u16 = 5;

/// Builds or resumes the cluster, sends a file through it, prints a report, and runs until Ctrl-C.
pub(crate) async fn run(arguments: &DemoArguments, format: Format) -> Result<()> {
    let binary = std::env::current_exe().context("cannot find this program's executable")?;
    let known = if arguments.dir.exists() { Layout::load(&arguments.dir)? } else { None };
    let (nodes, base_port) = choose(arguments, known.as_ref())?;
    let has_bank = !arguments.no_bank && !arguments.once;
    let mailbox = if has_bank { bank::EarlyMailbox::open(&arguments.dir, base_port)? } else { None };
    let mut signals = Signals::new()?;
    let progress = Progress::with_lines();
    // The nodes run in their own process groups, which Ctrl-C does not reach, so a signal at this point must stop them explicitly.
    let (mut cluster, report) = tokio::select! {
        built = build(&binary, arguments, nodes, base_port, &progress) => built?,
        () = signals.any() => bail!("interrupted before the cluster was ready; its nodes were stopped"),
    };
    progress.finish();
    let result = if arguments.once {
        answer(format, &report, |report| report::text(report, false))
    } else {
        keep_running(&mut cluster, report, mailbox, arguments, &mut signals, format).await
    };
    let progress = Progress::with_lines();
    progress.say("shutting down the nodes");
    let stopped = cluster.stop().await;
    progress.finish();
    result.and(stopped)
}

/// Opens the bank, prints the report, and returns at Ctrl-C.
async fn keep_running(
    cluster: &mut LocalCluster,
    mut report: Report,
    mailbox: Option<bank::EarlyMailbox>,
    arguments: &DemoArguments,
    signals: &mut Signals,
    format: Format,
) -> Result<()> {
    let nodes = Arc::new(DemoNodes::of(cluster)?);
    // A further button waits until the order before it has been taken.
    let (sender, orders) = tokio::sync::mpsc::channel(1);
    let bank = if arguments.no_bank {
        None
    } else {
        let progress = Progress::with_lines();
        tokio::select! {
            opened = Bank::open(cluster, nodes.clone(), sender, mailbox, &progress) => opened?,
            () = signals.any() => bail!("interrupted before the bank was ready; its nodes were stopped"),
        }
    };
    // The traffic ends when this function returns.
    let mut traffic = tokio::task::JoinSet::new();
    if let Some(bank) = bank {
        report.add_bank(bank.report());
        traffic.spawn(bank.send_files());
    }
    answer(format, &report, |report| report::text(report, true))?;
    if format == Format::Text {
        print("\nThe cluster runs until you press Ctrl-C.\n")?;
    }
    watch::until_interrupted(cluster, &nodes, orders, signals, format).await
}

/// Builds the cluster, sends a file through it and returns the report. On failure, no node is left running.
async fn build(
    binary: &Path,
    arguments: &DemoArguments,
    nodes: u16,
    base_port: u16,
    progress: &Progress,
) -> Result<(LocalCluster, Report)> {
    Layout::use_root_keys(&arguments.dir)?;
    if arguments.no_bank {
        bank::cancel_reservation(&arguments.dir);
    } else if Layout::load(&arguments.dir)?.is_none() {
        bank::reserve(&arguments.dir)?;
    }
    let places =
        if arguments.zones { Place::two_zones_and_a_witness() } else { vec![Place::default(); usize::from(nodes)] };
    let network = NodeNetwork::Loopback;
    let dir = &arguments.dir;
    let tell = |step: Step| progress.say(&step_text(&step));
    let mut cluster = LocalCluster::start_in_places(network, binary, dir, &places, base_port, &[], tell).await?;
    let error = match check(&mut cluster, arguments.zones, progress).await {
        Ok(report) => return Ok((cluster, report)),
        Err(error) => error,
    };
    let logs: Vec<_> = cluster.nodes.iter().map(|node| node.log_file().display().to_string()).collect();
    // The transfer failed, so stop the nodes and point the user to their logs.
    let stopped = cluster.stop().await;
    let error = error.context(format!("the check failed; the nodes' logs are {}", logs.join(", ")));
    Err(match stopped {
        Ok(()) => error,
        Err(stop_error) => error.context(format!("stopping the nodes also failed: {stop_error:#}")),
    })
}

async fn check(cluster: &mut LocalCluster, loses_zones: bool, progress: &Progress) -> Result<Report> {
    let partner = partner::prepare(cluster, progress).await?;
    let zone_loss = if loses_zones { Some(zone_loss::show(cluster, &partner, progress).await?) } else { None };
    // The file is sent last, so that the report lists the processes that are running now.
    Ok(Report { zone_loss, ..partner::send_a_file(cluster, &partner, progress).await? })
}

/// An existing cluster keeps its size and ports. A new one uses the requested values, or free ports.
fn choose(arguments: &DemoArguments, known: Option<&Layout>) -> Result<(u16, u16)> {
    if let Some(known) = known {
        if arguments.zones && known.places != Place::two_zones_and_a_witness() {
            bail!("the cluster in {} has no zones: omit --zones, or choose another --dir", arguments.dir.display());
        }
        let wanted = arguments.nodes.unwrap_or(known.nodes);
        if wanted != known.nodes {
            bail!(
                "the cluster in {} has {} nodes: omit --nodes, or choose another --dir",
                arguments.dir.display(),
                known.nodes
            );
        }
        let wanted = arguments.base_port.unwrap_or(known.base_port);
        if wanted != known.base_port {
            bail!(
                "the cluster in {} has base port {}: omit --base-port, or choose another --dir",
                arguments.dir.display(),
                known.base_port
            );
        }
        return Ok((known.nodes, known.base_port));
    }
    let nodes = if arguments.zones { NODES_WITH_ZONES } else { arguments.nodes.unwrap_or(DEFAULT_NODES) };
    let base_port = match arguments.base_port {
        Some(port) => port,
        None => {
            let usual = (1..=nodes).all(|n| NodePorts::of(DEFAULT_BASE_PORT, n).first_busy().is_none())
                && Ports::of(DEFAULT_BASE_PORT).first_busy().is_none();
            if usual { DEFAULT_BASE_PORT } else { free_base_port(nodes)? }
        }
    };
    Ok((nodes, base_port))
}

fn step_text(step: &Step) -> String {
    match step {
        Step::Initialise { node } => {
            format!(
                "node {node}: creating the cluster secret, internal CA, cluster certificate and first administrator"
            )
        }
        Step::Join { node } => {
            format!("node {node}: joining with a one-time token, exchanging CAs, and updating the list of nodes")
        }
        Step::Start { node } => format!("node {node}: starts"),
        Step::Ready { node } => format!("node {node}: waiting until it has joined and is serving"),
    }
}

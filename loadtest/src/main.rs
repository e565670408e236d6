//! The load harness: drives a cluster of real processes through the interfaces that users have, and measures its performance.
//!
//! | file | subject |
//! |---|---|
//! | `driver` | the control of nodes that scenarios, random rounds, drills and histories share |
//! | `run`, `scenario`, `report`, `chaos` | scenarios with faults, their reports, and random rounds |
//! | `drill` | the loss of a zone, with a report for auditors |
//! | `ageing` | a cluster with millions of files and years of records, under load |
//! | `histories` | the model-based test of puts, appends and resumes |
//! | `figures`, `events`, `encryption`, `growth`, `scaling`, `partners`, `statements`, `file_import`, `slow_uploads`, `flames`, `compare` | measurements |
//! | `testbed`, `clients`, `partner`, `publisher`, `sink`, `daemon` | the cluster under test, its clients, and other servers |
//! | `arguments`, `collector`, `meter`, `process`, `statistics`, `terminal` | flags, runs, figures and their output |

mod ageing;
mod arguments;
mod chaos;
mod clients;
mod collector;
mod compare;
mod daemon;
mod drill;
mod driver;
mod encryption;
mod events;
mod figures;
mod file_import;
mod flames;
mod growth;
mod histories;
mod meter;
mod partner;
mod partners;
mod process;
mod publisher;
mod report;
mod run;
mod scaling;
mod scenario;
mod sink;
mod slow_uploads;
mod statements;
mod statistics;
mod terminal;
mod testbed;

use std::process::ExitCode;

use anyhow::{Context, Result, anyhow};
use clap::{Parser, Subcommand};
use tokio::signal::unix::{SignalKind, signal};

use crate::collector::collect;

/// Load tests for a Flotilla cluster.
#[derive(Debug, Parser)]
#[command(name = "flotilla-loadtest", version)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a scenario against a cluster, verify that nothing acknowledged was lost, and write a report.
    Run(run::RunScenarioArguments),
    /// Run random rounds of faults and changes on local clusters, and verify every guarantee after each round.
    ///
    /// Needs root, iproute2, nftables and libfaketime. Exits with 1 if a guarantee was violated.
    Chaos(chaos::ChaosArguments),
    /// Lose a data centre again and again under load, and report what was lost and how long partners waited.
    ///
    /// Starts two zones of two nodes and a witness on this machine. Needs root, iproute2, nftables and OpenSSH's server. Exits with 1 if
    /// anything was lost.
    Drill(drill::DrillArguments),
    /// Check random file operations against a reference model.
    ///
    /// Runs histories of puts, appends, resumes, renames and deletions over SFTP, FTPS and HTTPS, while three local nodes are killed and
    /// frozen.
    Histories(histories::HistoriesArguments),
    /// List the built-in scenarios, or print one as a starting point for your own.
    Scenarios {
        /// The scenario to print.
        name: Option<String>,
    },
    /// Measure a fresh cluster of three local nodes: uploads, parameter writes, events, failover, idle cost, start-up.
    Figures(figures::FiguresArguments),
    /// Measure the event queue of a fresh cluster of three local nodes, using the event stream API.
    Events(events::EventsArguments),
    /// Measure the cost of encryption, alternating between two local three-node clusters with and without it.
    Encryption(encryption::EncryptionArguments),
    /// Compare two local three-node clusters, one with many files and accounts and one with few, by measuring them alternately.
    Growth(growth::GrowthArguments),
    /// Run the lists, removals and bulk operations of the REST API at one size and at ten times that size.
    ///
    /// Exits with 1 if one of them fails, or costs the node more than 15 times as much processor time.
    Scaling(scaling::ScalingArguments),
    /// Generate the cluster of a large bank, run its peak load while a node is lost for good, and compare it with the goals.
    ///
    /// Exits with 1 if a file or a record is lost. A missed goal is reported, and does not change the exit code.
    Age(ageing::AgeArguments),
    /// Reconcile a generated day of millions of transfers on one node while uploads continue, and report time and memory.
    ///
    /// Exits with 1 if a figure of the report is wrong, or an upload fails.
    Reconcile(ageing::reconciliation::BusyDayArguments),
    /// Measure uploads, `apply` and console pages with many partners in one shared route, each with an expected file.
    Partners(partners::PartnersArguments),
    /// Measure statements that reach many partners by a number in their name, against a fixed destination, and with a guard.
    Statements(statements::StatementsArguments),
    /// Measure `flotilla file import` with large and small files, against rclone.
    FileImport(file_import::ImportArguments),
    /// Hold many slow uploads on one node, time a quick one meanwhile, and report memory, threads and open files.
    SlowUploads(slow_uploads::SlowUploadsArguments),
    /// Draw flame graphs of the CPU time of three local nodes under load. Needs `perf`.
    Flames(flames::FlamesArguments),
    /// Measure Flotilla and its rivals (NATS JetStream, RabbitMQ, etcd, nginx, OpenSSH, MinIO, gpg, zip) alternately, and print the ratios.
    Compare(Box<compare::CompareArguments>),
    /// Regenerate the page and the tables of a run, and print a summary.
    Report(report::ReportArguments),
    /// Compare two runs: rates, latencies and failures of each load, processor time and memory of each node.
    Difference(report::difference::DifferenceArguments),
}

fn main() -> ExitCode {
    let Err(error) = carry_out(Cli::parse()) else { return ExitCode::SUCCESS };
    report_error(&error);
    ExitCode::FAILURE
}

#[expect(clippy::print_stderr, reason = "the process reports its final error here")]
fn report_error(error: &anyhow::Error) {
    eprintln!("flotilla-loadtest: {error:#}");
}

/// On a signal, the future is dropped, which stops every server that it started.
async fn unless_ended<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        done = work => done,
        interrupted = tokio::signal::ctrl_c() => Err(interrupted.map_or_else(Into::into, |()| anyhow!("interrupted"))),
        _ = terminate.recv() => Err(anyhow!("terminated by a signal")),
    }
}

fn carry_out(cli: Cli) -> Result<()> {
    // This fails only if a provider is already installed, which is fine.
    let _ = flotilla_http_client::ring_provider().install_default();
    let runtime =
        tokio::runtime::Builder::new_multi_thread().enable_all().build().context("cannot start the runtime")?;
    match cli.command {
        Command::Run(arguments) => runtime.block_on(unless_ended(run::run(&arguments))),
        Command::Chaos(arguments) => runtime.block_on(unless_ended(chaos::run(&arguments))),
        // An interrupted drill still writes its report.
        Command::Drill(arguments) => runtime.block_on(drill::run(&arguments)),
        Command::Histories(arguments) => runtime.block_on(unless_ended(histories::run(&arguments))),
        Command::Scenarios { name } => run::list(name.as_deref()),
        Command::Figures(flags) => runtime.block_on(unless_ended(collect(&flags.cluster, &flags, figures::run))),
        Command::Events(flags) => runtime.block_on(unless_ended(collect(&flags.cluster, &flags, events::run))),
        Command::Encryption(flags) => runtime.block_on(unless_ended(collect(&flags.cluster, &flags, encryption::run))),
        Command::Growth(flags) => runtime.block_on(unless_ended(collect(&flags.cluster, &flags, growth::run))),
        Command::Scaling(arguments) => runtime.block_on(unless_ended(scaling::run(&arguments))),
        Command::Age(arguments) => runtime.block_on(unless_ended(ageing::run(&arguments))),
        Command::Reconcile(flags) => {
            runtime.block_on(unless_ended(collect(&flags.cluster, &flags, ageing::reconciliation::run)))
        }
        Command::Partners(flags) => runtime.block_on(unless_ended(collect(&flags.cluster, &flags, partners::run))),
        Command::SlowUploads(flags) => {
            runtime.block_on(unless_ended(collect(&flags.cluster, &flags, slow_uploads::run)))
        }
        Command::FileImport(flags) => runtime.block_on(unless_ended(collect(&flags.cluster, &flags, file_import::run))),
        Command::Statements(flags) => runtime.block_on(unless_ended(collect(&flags.cluster, &flags, statements::run))),
        Command::Flames(arguments) => runtime.block_on(unless_ended(flames::run(&arguments))),
        Command::Compare(arguments) => runtime.block_on(unless_ended(compare::run(&arguments))),
        Command::Report(arguments) => report::run(&arguments),
        Command::Difference(arguments) => report::difference::run(&arguments),
    }
}

//! Runs the rivals for `flotilla-loadtest compare`. Starts three servers of one rival on loopback with mutual TLS, applies the same load as
//! to Flotilla, stops them, and prints the figures as one JSON document.

mod certificates;
mod etcd;
mod install;
mod measure;
mod nats;
mod peer;
mod rabbitmq;
mod server;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use clap::{Parser, Subcommand};

use measure::{Measured, Plan};

/// Measures a rival on this machine.
#[derive(Debug, Parser)]
#[command(name = "flotilla-loadtest-peers", version)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Install the servers: Debian packages with apt (as root), the rest into the given folder.
    Install {
        /// Folder for servers that are not Debian packages.
        #[arg(long)]
        programs: PathBuf,
    },
    /// NATS JetStream: a stream with three replicas on disk.
    Nats {
        #[command(flatten)]
        plan: PlanArguments,
        /// Sync each message to disk before it is acknowledged (`sync_interval: always`).
        #[arg(long)]
        sync_always: bool,
    },
    /// RabbitMQ: a quorum queue with three members.
    Rabbitmq {
        #[command(flatten)]
        plan: PlanArguments,
    },
    /// etcd: puts to a three-member cluster.
    Etcd {
        #[command(flatten)]
        plan: PlanArguments,
        /// Heartbeat interval, in milliseconds.
        #[arg(long, default_value_t = 100)]
        heartbeat_ms: u32,
        /// Election timeout, in milliseconds.
        #[arg(long, default_value_t = 1000)]
        election_ms: u32,
    },
}

#[derive(Debug, clap::Args)]
struct PlanArguments {
    /// Folder that was passed to `install`.
    #[arg(long)]
    programs: PathBuf,
    /// Duration of each rate measurement, in seconds.
    #[arg(long, default_value_t = 3)]
    seconds: u64,
    /// Number of records in flight.
    #[arg(long, value_delimiter = ',', default_values_t = [1, 64, 512])]
    windows: Vec<usize>,
    /// Kill the leader this many times instead of measuring rates.
    #[arg(long)]
    kills: Option<u32>,
}

impl PlanArguments {
    fn plan(&self) -> Plan {
        match self.kills {
            Some(kills) => Plan::Kills(kills),
            None => Plan::Rates { duration: Duration::from_secs(self.seconds), windows: self.windows.clone() },
        }
    }
}

fn main() -> Result<()> {
    // This fails only if a provider is already installed, which is fine.
    #[expect(deprecated, reason = "the rivals are measured with the same provider as Flotilla")]
    let _ = rustls::crypto::ring::default_provider().install_default();
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let command = Cli::parse().command;
    if let Command::Install { programs } = command {
        return install::run(&programs);
    }
    print(&runtime.block_on(unless_abandoned(measure(command)))?)
}

async fn measure(command: Command) -> Result<Measured> {
    match command {
        Command::Install { .. } => bail!("there is nothing to measure"),
        Command::Nats { plan, sync_always } => nats::run(&plan.programs, sync_always, &plan.plan()).await,
        Command::Rabbitmq { plan } => rabbitmq::run(&plan.plan()).await,
        Command::Etcd { plan, heartbeat_ms, election_ms } => {
            let timers = etcd::Timers { heartbeat_ms, election_ms };
            etcd::run(&plan.programs, timers, &plan.plan()).await
        }
    }
}

/// Standard input closes when the caller exits for any reason. The servers are then stopped, so nothing is left behind.
async fn unless_abandoned(work: impl Future<Output = Result<Measured>>) -> Result<Measured> {
    let (ended, input_ended) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || {
        // The input is discarded. A read error also counts as the end of the input.
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        let _ = ended.send(());
    });
    tokio::select! {
        measured = work => measured,
        _ = input_ended => bail!("standard input was closed: keep it open during the measurement"),
    }
}

#[expect(clippy::print_stdout, reason = "the figures are the program's output")]
fn print(measured: &Measured) -> Result<()> {
    println!("{}", serde_json::to_string(measured).context("cannot serialise the figures as JSON")?);
    Ok(())
}

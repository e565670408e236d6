//! Random rounds. Each applies one to three simultaneous faults or changes under load, lets the cluster recover, and checks that every
//! guarantee held.
//!
//! A round is an ordinary scenario, generated from the seed and the round's number. If a round finds a breach, the evidence and the logs
//! are saved in a folder, and the next round gets a new cluster.
//!
//! | file | subject |
//! |---|---|
//! | `generator` | generation of the rounds |
//! | `evidence` | the files saved after a breach |
//! | `faults` | the faults, and the scenario lines for each |
//! | `recovery_check` | checks after a round, in addition to those of every scenario |
//! | `server_logs` | errors in the nodes' logs, and which of them are expected |
//! | `summary` | the final summary: a line for each fault, and a table of breaches |

mod evidence;
mod faults;
mod generator;
mod recovery_check;
mod server_logs;
mod summary;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use clap::Args;
use flotilla_local_cluster::NodeNetwork;

use crate::arguments::Binary;
use crate::collector::progress;
use crate::report::run::{Check, Run};
use crate::run::{ENDED_BY_ITSELF, RunCluster, RunningLoad, trial};
use crate::scenario::Scenario;
use crate::terminal;
use faults::Fault;
use generator::{Plan, Workload};
use recovery_check::RecoveryCheck;
use summary::Summary;

/// Number of rounds that share a cluster, unless one of them finds a breach.
const ROUNDS_OF_A_CLUSTER: u32 = 5;
const NODES: u16 = 3;
const STARTS_MAX: u32 = 3;
/// The exit status of a node that stops because an essential component failed, so that the cluster takes over. See the CLI's exit codes.
const TAKEN_OVER: &str = "exit status: 70";

#[derive(Debug, Args)]
pub(crate) struct ChaosArguments {
    /// Number of rounds to run.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rounds: u32,
    /// Seed for all random choices.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of the first round. Use it to repeat a round that found a breach.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    first: u32,
    /// An older binary. Clusters start on it, and the rounds include upgrades.
    #[arg(long)]
    previous: Option<PathBuf>,
    /// Only these faults and changes. [default: all]
    #[arg(long, value_enum, value_delimiter = ',')]
    only: Vec<Fault>,
    /// Multiplier for the rates of all loads, down to a minimum of one operation every two seconds. A lower load lets several runs share a
    /// small machine.
    #[arg(long, default_value_t = 1.0)]
    rate: f64,
    /// Do not limit the time without an acknowledgement, and wait longer for the queue. Use it on a busy machine.
    #[arg(long)]
    untimed: bool,
    #[command(flatten)]
    binary: Binary,
    /// Folder for the evidence, with a subfolder for each breach. [default: chaos-SEED]
    #[arg(long)]
    report: Option<PathBuf>,
}

impl ChaosArguments {
    /// The command line that repeats one round. A round also depends on the set of faults that may be drawn.
    fn repeat(&self, number: u32) -> String {
        let mut command = format!("flotilla-loadtest chaos --seed {} --first {number} --rounds 1", self.seed);
        if !self.only.is_empty() {
            let names: Vec<String> = self.only.iter().map(|fault| fault.name()).collect();
            command += &format!(" --only {}", names.join(","));
        }
        if self.rate != 1.0 {
            command += &format!(" --rate {}", self.rate);
        }
        if self.untimed {
            command += " --untimed";
        }
        if let Some(previous) = &self.previous {
            command += &format!(" --previous {}", previous.display());
        }
        command
    }
}

/// A cluster that is shared by consecutive rounds.
struct SharedCluster {
    site: RunCluster,
    recovery_check: RecoveryCheck,
    rounds: u32,
    /// Loads of this cluster's earlier rounds. Their acknowledgements must stay valid until the last round.
    former: Vec<RunningLoad>,
    /// Loads of the latest round.
    loads: Vec<RunningLoad>,
    folder: tempfile::TempDir,
}

pub(crate) async fn run(arguments: &ChaosArguments) -> Result<()> {
    ensure!(arguments.rate > 0.0 && arguments.rate <= 1000.0, "--rate must be above 0 and at most 1000");
    // Older releases lack the guarantees for appending and resuming.
    let workload =
        Workload { rate: arguments.rate, has_histories: arguments.previous.is_none(), is_timed: !arguments.untimed };
    let binary = arguments.binary.path()?;
    let report = arguments.report.clone().unwrap_or_else(|| format!("chaos-{}", arguments.seed).into());
    let faults = faults::choose(&arguments.only, arguments.previous.is_some());
    let mut summary = Summary::default();
    let mut ground: Option<SharedCluster> = None;
    for number in arguments.first..arguments.first.saturating_add(arguments.rounds) {
        let plan = generator::plan(arguments.seed, number, &faults, workload);
        progress(format!("round {number}: {}", plan.names()));
        let mut here = match ground.take() {
            Some(ground) => ground,
            None => SharedCluster::new(&binary, arguments.previous.as_deref()).await?,
        };
        let round = here.round(&plan).await;
        let breaches = round.breaches();
        summary.add(number, &plan, &round, &breaches);
        here.loads.iter().for_each(|load| summary.histories.add(&load.histories().0));
        if breaches.is_empty() && here.rounds < ROUNDS_OF_A_CLUSTER {
            ground = Some(here);
            continue;
        }
        if !breaches.is_empty() {
            let folder = report.join(format!("round-{number}"));
            for breach in &breaches {
                progress(format!("round {number}: BREACH: {}: {}", breach.name, breach.detail));
            }
            evidence::keep(&folder, &here, &plan, &arguments.repeat(number), &round, &breaches)?;
        }
        here.end().await;
    }
    if let Some(ground) = ground {
        ground.end().await;
    }
    terminal::print(&summary.text(&report))?;
    ensure!(summary.breaches() == 0, "{} promises were broken", summary.breaches());
    summary.histories.check_minima()
}

/// Detects a process that exited on its own, unless it did so to let the cluster take over.
fn died(run: &Run) -> Option<Check> {
    let mut ends = run.marks.iter().map(|mark| &mark.text).filter(|text| text.contains(ENDED_BY_ITSELF));
    let detail = ends.find(|text| !text.ends_with(TAKEN_OVER))?.clone();
    Some(Check { name: "no process exits unexpectedly".to_owned(), passed: false, detail })
}

/// The outcome of a round.
struct Round {
    /// An error means that the round could not be completed, which also counts as a breach.
    run: Result<Run>,
    recovery_check: Vec<Check>,
}

impl Round {
    fn breaches(&self) -> Vec<Check> {
        let checks = match &self.run {
            Ok(run) => run.checks.iter().cloned().chain(died(run)).collect(),
            Err(error) => {
                let name = "the round can be completed".to_owned();
                vec![Check { name, passed: false, detail: format!("{error:#}") }]
            }
        };
        checks.into_iter().chain(self.recovery_check.iter().cloned()).filter(|check| !check.passed).collect()
    }
}

impl SharedCluster {
    /// Startup may fail on a machine that is busy with other work. That does not count as a breach.
    async fn new(binary: &Path, previous: Option<&Path>) -> Result<Self> {
        for _ in 1..STARTS_MAX {
            match Self::start(binary, previous).await {
                Ok(ground) => return Ok(ground),
                Err(error) => progress(format!("the cluster did not start: {error:#}")),
            }
        }
        Self::start(binary, previous).await
    }

    async fn start(binary: &Path, previous: Option<&Path>) -> Result<Self> {
        progress("starting a new cluster");
        let folder = tempfile::tempdir()?;
        let network = NodeNetwork::named_namespaces(NODES)?;
        let dir = folder.path().join("cluster");
        let mut site = RunCluster::start_own(network, previous.unwrap_or(binary), &dir, NODES).await?;
        site.binary = Some(binary.to_owned());
        site.set_parameters(&Scenario::parse("settings", &generator::settings())?).await?;
        Ok(Self {
            site,
            recovery_check: RecoveryCheck::default(),
            rounds: 0,
            former: Vec::new(),
            loads: Vec::new(),
            folder,
        })
    }

    async fn round(&mut self, plan: &Plan) -> Round {
        self.rounds += 1;
        self.former.append(&mut self.loads);
        let run = self.run_plan(plan).await;
        let mut recovery_check = self.recovery_check.checks(&self.site, plan).await;
        if self.rounds == ROUNDS_OF_A_CLUSTER && run.is_ok() {
            for load in &self.former {
                recovery_check.extend(load.look_again().await);
            }
        }
        Round { run, recovery_check }
    }

    async fn run_plan(&mut self, plan: &Plan) -> Result<Run> {
        let scenario = Scenario::parse("chaos", &plan.scenario).context("the generated round is invalid")?;
        let (run, loads) = trial(&self.site, &scenario).await;
        self.loads = loads;
        run
    }

    /// Shutdown is not part of the checks. Processes that do not stop gracefully are killed.
    async fn end(mut self) {
        if let Err(error) = self.site.close().await {
            progress(format!("the cluster did not stop gracefully: {error:#}"));
        }
        drop(self.folder);
    }
}

//! Ages a cluster: generates the files and records of a large bank, runs its peak load while a node is lost, and compares the cluster with
//! the goals for its size.
//!
//! | file | subject |
//! |---|---|
//! | `capacity` | whether the machine holds the size |
//! | `archive`, `cluster` | the bank as a backup, and the cluster that is restored from it |
//! | `searches`, `load`, `object_store` | the measurements |
//! | `verify` | the generated files and records after the loss |
//! | `goals` | the report |
//! | `reconciliation`, `day` | the command that reconciles one busy day; the records of that day |

mod archive;
mod capacity;
mod cluster;
mod day;
mod goals;
mod load;
mod object_store;
pub(crate) mod reconciliation;
mod searches;
mod verify;

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use flotilla_bank::Bank;
use flotilla_local_cluster::NodeNetwork;

use self::cluster::NODES;
use self::goals::{AgeReport, Goals, Limit};
use crate::arguments::Binary;
use crate::collector::progress;
use crate::report::run::{Check, Run};
use crate::run::RunCluster;
use crate::scenario::Scenario;
use crate::terminal;

const DEFAULT_SCALE: f64 = 0.1;

/// Options for the size of the bank and for its load.
#[derive(Debug, clap::Args)]
pub(crate) struct AgeArguments {
    #[command(flatten)]
    binary: Binary,
    /// Share of the bank's 20,000 accounts, 10 million files and 30 million records. [default: 0.1, or the size of the cluster in --dir]
    #[arg(long)]
    scale: Option<f64>,
    /// Duration of the load in seconds.
    #[arg(long, default_value_t = 3600, value_parser = clap::value_parser!(u32).range(2..=86_400))]
    seconds: u32,
    /// Uploads a second, each with a route.
    #[arg(long, default_value_t = 140, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: u32,
    /// Keep the cluster in this folder, or use the one that is there. By default, a temporary folder is used and removed afterwards.
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Stop when the cluster is generated. `flotilla demo --dir` starts it.
    #[arg(long, requires = "dir", conflicts_with_all = ["discard", "seconds", "rate", "report", "json"])]
    generate_only: bool,
    /// Delete the cluster in --dir at the end. Only then can its files be moved to an object store, which ends with the run.
    #[arg(long, requires = "dir")]
    discard: bool,
    /// Folder for age.json, report.html and the CSV files. [default: loadtest-age-TIME]
    #[arg(long)]
    report: Option<PathBuf>,
    /// Print the contents of age.json instead of a summary.
    #[arg(long)]
    json: bool,
}

impl AgeArguments {
    /// `kept` is the bank that the folder already has.
    fn bank(&self, kept: Option<Bank>) -> Result<Bank> {
        let scale = self.scale.unwrap_or(DEFAULT_SCALE);
        ensure!((0.000_01..=5.0).contains(&scale), "--scale must be between 0.00001 and 5");
        let files = (scale * Bank::FILES as f64).round() as u64;
        let Some(kept) = kept else {
            return Ok(Bank::of_files(files, jiff::Timestamp::now().as_millisecond().try_into()?));
        };
        let kept_scale = kept.files as f64 / Bank::FILES as f64;
        ensure!(
            self.scale.is_none() || files == kept.files,
            "the cluster in --dir has the scale {kept_scale}: omit --scale, or choose another folder"
        );
        Ok(kept)
    }

    /// Called up front, so that the run does not fail after an hour of load.
    fn report_folder(&self) -> Result<PathBuf> {
        let named_by_time = || format!("loadtest-age-{}", jiff::Timestamp::now().strftime("%Y%m%dT%H%M%S")).into();
        let folder = self.report.clone().unwrap_or_else(named_by_time);
        ensure!(
            !folder.join("run.json").exists(),
            "{} already holds a report: choose another folder",
            folder.display()
        );
        if let Some(dir) = self.dir.as_ref().filter(|_| self.discard) {
            let is_inside = std::path::absolute(&folder)?.starts_with(std::path::absolute(dir)?);
            ensure!(!is_inside, "--discard would delete the report: choose a --report outside {}", dir.display());
        }
        Ok(folder)
    }
}

pub(crate) async fn run(arguments: &AgeArguments) -> Result<()> {
    let binary = arguments.binary.path()?;
    let report_folder = arguments.report_folder()?;
    let temporary = tempfile::tempdir()?;
    let dir = arguments.dir.clone().unwrap_or_else(|| temporary.path().join("aged"));
    let kept = cluster::kept_bank(&dir)?;
    let bank = arguments.bank(kept)?;
    let uploads = if arguments.generate_only { 0 } else { u64::from(arguments.rate) * u64::from(arguments.seconds) };
    capacity::check(&dir, bank.files, kept.is_some(), uploads)?;
    let mut goals = Goals::default();
    if arguments.generate_only {
        cluster::open(&binary, &dir, bank, &mut goals).await?.cluster.stop().await?;
        return terminal::print(&format!(
            "The cluster is ready. Start it with: flotilla demo --dir {}\n",
            dir.display()
        ));
    }
    let scenario = load::scenario(&bank, arguments.rate, arguments.seconds)?;
    let is_disposable = arguments.dir.is_none() || arguments.discard;
    let run = measure(&binary, &dir, temporary.path(), bank, is_disposable, &scenario, &mut goals).await?;
    let report = AgeReport::new(&bank, goals, &run);
    report.write(&run, &report_folder)?;
    if arguments.json { terminal::print_json(&report) } else { terminal::print(&report.text(&run, &report_folder)) }?;
    let failed: Vec<&str> = run.checks.iter().filter(|check| !check.passed).map(|check| check.name.as_str()).collect();
    ensure!(failed.is_empty(), "the run failed: {}", failed.join("; "));
    if arguments.discard {
        cluster::discard(&dir).with_context(|| format!("cannot delete the cluster in {}", dir.display()))?;
    }
    Ok(())
}

async fn measure(
    binary: &Path,
    dir: &Path,
    scratch: &Path,
    bank: Bank,
    is_disposable: bool,
    scenario: &Scenario,
    goals: &mut Goals,
) -> Result<Run> {
    progress("measuring an empty cluster");
    let empty = RunCluster::start_own(NodeNetwork::Loopback, binary, &scratch.join("empty"), NODES).await?;
    let baseline = load::on_empty_cluster(&empty, scenario).await?;
    // Dropping a cluster kills its nodes.
    drop(empty);
    std::fs::remove_dir_all(scratch.join("empty"))?;

    let mut testbed = cluster::open(binary, dir, bank, goals).await?;
    // The restore has left a copy of every file on the first node.
    goals.add("start of a node", testbed.restart(0).await?, "s", Limit::AtMost(60.0));
    let files = verify::stored_files(&testbed.administrator(0)?).await?.values().sum::<u64>();
    let bytes = (testbed.resident_mib(0)? - baseline.resident_mib) * f64::from(1 << 20) / files as f64;
    goals.add("memory for a file, with accounts and recent records", bytes, "bytes", Limit::AtMost(350.0));

    let mut aged = RunCluster::adopt(testbed.cluster, Ipv4Addr::LOCALHOST.into()).await?;
    searches::measure_disk(&aged.target, goals).await?;
    let found = searches::measure(&aged.target, &bank, goals).await?;
    let mut run = load::on_aged_cluster(&aged, scenario, &baseline, goals).await?;
    run.checks.push(found);
    run.checks.extend(verify::generated(&aged.target, &bank).await);
    if is_disposable {
        run.checks.push(object_store::measure(&aged.target, &bank, scenario.duration() / 3, goals).await);
    } else {
        goals.skip(object_store::NAME, "needs --discard, because the files would leave the kept cluster");
        let stopped = aged.close().await.map(|()| String::new());
        run.checks.push(Check::of("the surviving nodes stop in order", stopped));
    }
    Ok(run)
}

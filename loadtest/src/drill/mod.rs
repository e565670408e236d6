//! The drill: a cluster of two zones and a witness loses one zone after the other under load. The report states what was lost and how
//! long partners waited.
//!
//! | file | subject |
//! |---|---|
//! | `plan`, `cluster` | the nodes and their faults |
//! | `circumstances` | the program, layout, links and load that the report states, and the cases that it leaves out |
//! | `partners`, `site` | the load: uploads, and the server that receives scheduled sends |
//! | `rounds`, `verify` | the steps of a round, and its verification |
//! | `reserve` | the reserve's possible loss, and its forced promotion |
//! | `late_files` | forced promotions in place of the rounds, each with the restore of its late files |

mod circumstances;
mod cluster;
mod late_files;
mod partners;
mod plan;
mod reserve;
mod rounds;
mod site;
mod verify;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Args;
use flotilla_api::AccountChange;

use crate::arguments::ClusterArguments;
use crate::collector::progress;
use crate::report::drill::{self as report, DrillRecord, RestoreRecord, RoundRecord};
use crate::{terminal, unless_ended};
use cluster::DrillCluster;
use partners::{ARCHIVE, DrillLoad, PAYMENTS};
use plan::{FULL_NODES, RoundPlan};
use rounds::Rounds;
use site::ReceivingSite;

#[derive(Debug, Args)]
pub(crate) struct DrillArguments {
    /// How often a zone is lost. Four rounds have each kind of fault once.
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1000))]
    rounds: u32,
    /// Uploads per second of each partner.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=100))]
    rate: u32,
    /// Round trip between the zones, and from each zone to the witness.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(0..=180))]
    round_trip_ms: u64,
    /// Add a reserve site, and end with its forced promotion.
    #[arg(long, group = "with_reserve")]
    reserve: bool,
    /// Instead of losing zones, lose a whole main site this many times. Each time, promote its reserve and restore the late files.
    #[arg(long, group = "with_reserve", conflicts_with_all = ["rounds", "round_trip_ms", "goal_ms"], value_parser = clap::value_parser!(u32).range(1..=1000))]
    promotions: Option<u32>,
    /// Round trip to the reserve.
    #[arg(long, default_value_t = 300, requires = "with_reserve", value_parser = clap::value_parser!(u64).range(0..=2000))]
    reserve_round_trip_ms: u64,
    /// The longest wait that partners of the surviving zone should have. A longer one is reported as a missed goal.
    #[arg(long, default_value_t = 2000, value_parser = clap::value_parser!(u64).range(1..=60_000))]
    goal_ms: u64,
    /// Folder for report.html, drill.json, rounds.csv and the nodes' logs. [default: drill-TIME]
    #[arg(long)]
    report: Option<PathBuf>,
    #[command(flatten)]
    cluster: ClusterArguments,
}

/// Runs the drill, writes the report, and fails if anything was lost or the drill could not be completed.
pub(crate) async fn run(arguments: &DrillArguments) -> Result<()> {
    let (started_at, begun) = (jiff::Timestamp::now(), Instant::now());
    let default_dir = || PathBuf::from(format!("drill-{}", started_at.strftime("%Y%m%dT%H%M%S")));
    let report_dir = arguments.report.clone().unwrap_or_else(default_dir);
    let (binary, (dir, _temporary)) = (arguments.cluster.binary()?, arguments.cluster.folder()?);
    let mut record = circumstances::empty_record(arguments, &binary, started_at)?;
    report::prepare_folder(&report_dir)?;
    let outcome = match arguments.promotions {
        Some(count) => {
            unless_ended(promote_repeatedly(arguments, count, &binary, &dir, &report_dir, &mut record)).await
        }
        None => {
            progress("starting two zones of two nodes, and a witness");
            let reserve_round_trip = arguments.reserve.then(|| Duration::from_millis(arguments.reserve_round_trip_ms));
            let round_trip = Duration::from_millis(arguments.round_trip_ms);
            let cluster = unless_ended(DrillCluster::start(&binary, &dir, round_trip, reserve_round_trip)).await?;
            let outcome = unless_ended(perform(arguments, &cluster, &mut record)).await;
            outcome.and(cluster.own.keep_logs(&report_dir))
        }
    };
    record.failure = outcome.err().map(|error| format!("{error:#}"));
    record.duration_s = begun.elapsed().as_secs_f64();
    publish(arguments, &record, &report_dir)?;
    let failed: Vec<String> =
        record.checks().into_iter().filter(|check| !check.passed).map(|check| check.name).collect();
    ensure!(failed.is_empty(), "the drill failed these checks: {}", failed.join("; "));
    Ok(())
}

/// The report's folder gets the logs of the last promotion. The drill stops at the first one that fails.
async fn promote_repeatedly(
    arguments: &DrillArguments,
    count: u32,
    binary: &Path,
    dir: &Path,
    report_dir: &Path,
    record: &mut DrillRecord,
) -> Result<()> {
    for number in 1..=count {
        let (dir, round_trip) =
            (dir.join(format!("promotion-{number}")), Duration::from_millis(arguments.reserve_round_trip_ms));
        let cluster = DrillCluster::with_one_site(binary, &dir, round_trip).await?;
        record
            .program
            .clone_from(&cluster.status(1).await?.nodes.first().context("the cluster has no members")?.version);
        let mut restore = RestoreRecord { number, ..RestoreRecord::default() };
        let outcome = late_files::promote_and_restore(arguments, &cluster, &mut restore).await;
        progress(restore.in_words());
        let has_passed = restore.has_passed();
        record.restores.push(restore);
        outcome.and(cluster.own.keep_logs(report_dir))?;
        ensure!(has_passed, "the drill stopped after promotion {number}");
    }
    Ok(())
}

async fn perform(arguments: &DrillArguments, cluster: &DrillCluster, record: &mut DrillRecord) -> Result<()> {
    cluster.recovered().await?;
    let change = AccountChange { password: Some(cluster.target.password.clone()), ..AccountChange::default() };
    for account in [ARCHIVE, PAYMENTS] {
        cluster.target.ask(|client| client.put_account(account, &change, None)).await?;
    }
    let mut site = ReceivingSite::start(cluster, &cluster.own.dir().join("site")).await?;
    circumstances::add_measurements(arguments, cluster, record).await?;
    let mut load = DrillLoad::start(&cluster.target, Duration::from_secs(1) / arguments.rate);
    let mut rounds = Rounds::new(cluster, &load, &mut site);
    for plan in (1..=arguments.rounds).map(RoundPlan::of) {
        let index = record.rounds.len();
        record.rounds.push(RoundRecord::default());
        let round = &mut record.rounds[index];
        if arguments.reserve {
            match reserve::highest_loss_ms(cluster, rounds.play(plan, round)).await {
                Ok(loss_ms) => round.possible_loss_ms = Some(loss_ms),
                Err(error) => round.failure = round.failure.take().or(Some(format!("{error:#}"))),
            }
        } else {
            rounds.play(plan, round).await;
        }
        progress(report::round_line(round));
        // Later rounds would only find the same loss again, and bury its cause in the logs.
        ensure!(round.has_passed(), "the drill stopped after round {}", plan.number);
    }
    // The reserve must be promoted under load, or it would have nothing to lose.
    if !arguments.reserve {
        load.stop().await;
    }
    progress("verifying all files and sends again");
    let uploads = load.uploads();
    let all: Vec<_> = uploads.iter().collect();
    record.at_end = Some(verify::uploads(&cluster.target, &FULL_NODES, &mut site.inbox, &all).await?);
    record.digests = Some(crate::run::digests(&cluster.target).await);
    if arguments.reserve {
        progress("losing both zones and the witness, and promoting the reserve");
        record.promotion = Some(reserve::promote(cluster, &mut load, &mut site.inbox).await?);
    }
    Ok(())
}

fn publish(arguments: &DrillArguments, record: &DrillRecord, dir: &Path) -> Result<()> {
    report::write(record, dir)?;
    terminal::print(&if arguments.cluster.json { report::json(record)? } else { report::summary(record, dir) })
}

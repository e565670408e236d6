//! Measures Flotilla and its rivals alternately on this machine. Absolute figures vary between machines and over time, but
//! the ratio of figures taken minutes apart is stable.
//!
//! | file | subject |
//! |---|---|
//! | `contender`, `metrics` | the contenders and the metrics |
//! | `flotilla`, `peers`, `files` | one round of Flotilla, or of a rival |
//! | `report` | the result |

mod contender;
mod files;
mod flotilla;
mod metrics;
mod peers;
mod report;

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use clap::{Args, ValueEnum};
use serde::Serialize;

use crate::arguments::{ClusterArguments, RunArguments, StreamArguments};
use crate::collector::progress;
use contender::{Group, Rival};
use peers::Peers;
use report::Table;

#[derive(Debug, Args)]
pub(crate) struct CompareArguments {
    /// The rivals. [default: all]
    #[arg(long, value_enum, value_delimiter = ',')]
    against: Vec<Rival>,
    /// The groups of measurements to compare. [default: all]
    #[arg(long, value_enum, value_delimiter = ',')]
    only: Vec<Group>,
    /// Number of times the leader is killed in each round.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=100))]
    kills: u32,
    /// The program that starts and loads NATS, RabbitMQ and etcd. [default: `flotilla-loadtest-peers` beside this program]
    #[arg(long)]
    peers_program: Option<PathBuf>,
    /// Folder for rival servers that are not system packages. [default: `peers` beside this program]
    #[arg(long)]
    programs: Option<PathBuf>,
    /// Folder for the report: compare.json and compare.md.
    #[arg(long)]
    report: Option<PathBuf>,
    #[command(flatten)]
    cluster: ClusterArguments,
    #[command(flatten)]
    run: RunArguments,
    #[command(flatten)]
    stream: StreamArguments,
}

/// A rival's cluster may fail, for example during an election. The round is then repeated, so that the comparison is not aborted.
const RIVAL_TRIES: u32 = 3;

/// The figures of one round, by name.
type Values = BTreeMap<String, f64>;

/// The rounds of every contender, in the same order.
type Rounds = BTreeMap<Contender, Vec<Values>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
enum Contender {
    Flotilla,
    Rival(Rival),
}

/// One round of one contender.
struct RoundResult {
    /// Version and settings.
    about: String,
    values: Values,
}

impl Contender {
    fn title(self) -> &'static str {
        match self {
            Self::Flotilla => "Flotilla",
            Self::Rival(rival) => rival.title(),
        }
    }
}

/// Runs the rounds and prints the ratios.
pub(crate) async fn run(arguments: &CompareArguments) -> Result<()> {
    let beside = |name: &str| anyhow::Ok(std::env::current_exe()?.with_file_name(name));
    let program = arguments.peers_program.clone().map_or_else(|| beside("flotilla-loadtest-peers"), Ok)?;
    let programs = arguments.programs.clone().map_or_else(|| beside("peers"), Ok)?;
    let windows = &arguments.stream.windows;
    let mut peers = None;
    if !arguments.groups().iter().all(|group| group.has_files()) {
        progress("installing any missing rival servers");
        peers = Some(Peers::prepare(program, programs, windows, arguments.run.seconds, arguments.kills).await?);
    }
    let (dir, _temporary) = arguments.cluster.folder()?;
    let binary = arguments.cluster.binary()?;
    let mut stage = ComparisonSetup { binary, dir, peers, sources: None, about: BTreeMap::new(), arguments };
    let mut tables = Vec::new();
    for group in arguments.groups() {
        let rounds = stage.rounds(group).await?;
        let table = Table::of(group, &metrics::of(group, windows), &rounds)?;
        progress(format!("{group:?}\n\n{}", table.markdown()));
        tables.push(table);
    }
    let report = report::Report::new(stage.about, tables, arguments.run.runs);
    if let Some(dir) = &arguments.report {
        report.write(dir)?;
    }
    report.print(arguments.cluster.json)
}

impl CompareArguments {
    fn groups(&self) -> Vec<Group> {
        let wanted = |group: &Group| self.only.is_empty() || self.only.contains(group);
        let has_rival = |group: &Group| self.rivals().iter().any(|rival| rival.groups().contains(group));
        Group::value_variants().iter().copied().filter(|group| wanted(group) && has_rival(group)).collect()
    }

    fn rivals(&self) -> Vec<Rival> {
        if self.against.is_empty() { Rival::value_variants().to_vec() } else { self.against.clone() }
    }
}

/// Programs, files and options shared by all rounds.
struct ComparisonSetup<'a> {
    binary: PathBuf,
    dir: PathBuf,
    peers: Option<Peers>,
    sources: Option<files::Sources>,
    about: BTreeMap<Contender, String>,
    arguments: &'a CompareArguments,
}

impl ComparisonSetup<'_> {
    async fn rounds(&mut self, group: Group) -> Result<Rounds> {
        let rivals = self.arguments.rivals().into_iter().filter(|rival| rival.groups().contains(&group));
        let mut order: Vec<Contender> =
            std::iter::once(Contender::Flotilla).chain(rivals.map(Contender::Rival)).collect();
        ensure!(order.len() > 1, "none of the selected rivals takes part in {group:?}");
        let mut rounds = Rounds::new();
        let runs = self.arguments.run.runs;
        for round in 1..=runs {
            for contender in &order {
                progress(format!("{group:?}, round {round} of {runs}: {}", contender.title()));
                // Flush the previous contender's dirty pages, or they would be written during this measurement.
                rustix::fs::sync();
                let measured = self.measure_patiently(*contender, group, round).await?;
                self.about.insert(*contender, measured.about);
                rounds.entry(*contender).or_default().push(measured.values);
            }
            // Rotate, so that no contender always runs first.
            order.rotate_left(1);
        }
        Ok(rounds)
    }

    /// Retries a rival that fails. A failure of Flotilla aborts the comparison.
    async fn measure_patiently(&mut self, contender: Contender, group: Group, round: u32) -> Result<RoundResult> {
        let tries = if contender == Contender::Flotilla { 1 } else { RIVAL_TRIES };
        let mut attempt = 1;
        loop {
            let name = format!("{group:?}-{round}-{attempt}-{}", contender.title().replace([' ', ',', '/'], "-"));
            let dir = self.dir.join(name);
            match self.measure(contender, group, dir).await {
                Err(error) if attempt < tries => {
                    let reason = format!("{error:#}");
                    progress(format!("{}; once more", reason.lines().next().unwrap_or_default()));
                    attempt += 1;
                }
                result => return result.with_context(|| contender.title().to_owned()),
            }
        }
    }

    async fn measure(&mut self, contender: Contender, group: Group, dir: PathBuf) -> Result<RoundResult> {
        if group.has_files() && self.sources.is_none() {
            self.sources = Some(files::Sources::make(&self.dir.join("sources"))?);
        }
        match contender {
            Contender::Flotilla => {
                let sources = self.sources.as_ref();
                let values = flotilla::measure(&self.binary, &dir, group, self.arguments, sources).await?;
                Ok(RoundResult { about: flotilla::about(&self.binary).await?, values })
            }
            Contender::Rival(rival @ (Rival::Nginx | Rival::Openssh)) => {
                files::measure_rival(rival, group, &dir, self.sources.as_ref().context("no files to send")?).await
            }
            Contender::Rival(rival) => {
                self.peers.as_ref().context("no program for this rival")?.measure(rival, group).await
            }
        }
    }
}

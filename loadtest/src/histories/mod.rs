//! The model-based test of files: random histories of puts, appends, resumes, renames and deletions over SFTP, FTPS and HTTPS,
//! with broken connections, quota refusals and node failures. Each response is compared with a reference model.
//!
//! Each history has its own two file names, so many can run concurrently. Scenarios use them as the load `history`.
//!
//! | file | subject |
//! |---|---|
//! | `generator` | the steps of a history |
//! | `history` | performs the steps and checks the responses |
//! | `reference` | the states that the names may be in |
//! | `clients`, `partner` | the protocols; an account and its connections |
//! | `faults` | node failures |
//! | `tally` | operation counts and their required minimums |

pub(crate) mod clients;
mod faults;
mod generator;
mod history;
mod partner;
mod reference;
mod tally;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, bail};
use clap::Args;
use flotilla_local_cluster::NodeNetwork;
use futures::future::try_join_all;
use tokio::sync::watch;

use crate::arguments::Binary;
use crate::collector::progress;
use crate::driver::recovered;
use crate::run::RunCluster;
use crate::terminal;
pub(crate) use history::{History, Verdict};
pub(crate) use partner::{FilePartner, Period};
pub(crate) use tally::Tally;

const NODES: u16 = 3;
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Time limit for a history's final verification, which may have to wait until a node failure is over.
const VERIFY_DEADLINE: Duration = Duration::from_secs(300);
const LOG_LINES: usize = 15;

#[derive(Debug, Args)]
pub(crate) struct HistoriesArguments {
    /// Number of histories.
    #[arg(long, default_value_t = 2000, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    count: u64,
    /// Seed for the histories and the node failures.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of the first history. Use it to repeat a failed history.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=1_000_000_000))]
    first: u64,
    /// Number of histories that run concurrently, each with its own account.
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u64).range(1..=48))]
    concurrency: u64,
    /// Do not kill or freeze nodes.
    #[arg(long)]
    no_faults: bool,
    /// Stop after this many histories have failed.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=10_000))]
    failures_max: u64,
    #[command(flatten)]
    binary: Binary,
}

impl HistoriesArguments {
    fn repeat(&self, number: u64) -> String {
        let Self { count, seed, first, concurrency, .. } = self;
        let command = "flotilla-loadtest histories";
        let flag = if self.no_faults { " --no-faults" } else { "" };
        format!(
            "Repeat this history: {command} --seed {seed} --first {number} --count 1 --no-faults\n\
             Repeat the whole run: {command} --seed {seed} --first {first} --count {count} --concurrency {concurrency}{flag}\n"
        )
    }
}

/// The state that the partners of a run share. They all run in one task.
struct Campaign<'a> {
    arguments: &'a HistoriesArguments,
    faults: Arc<Period>,
    /// The number of histories started so far.
    started: watch::Sender<u64>,
    failures: Cell<u64>,
    tally: RefCell<Tally>,
}

pub(crate) async fn run(arguments: &HistoriesArguments) -> Result<()> {
    let folder = tempfile::tempdir()?;
    progress(format!("starting a cluster of {NODES} nodes"));
    let site =
        RunCluster::start_own(NodeNetwork::Loopback, &arguments.binary.path()?, &folder.path().join("cluster"), NODES)
            .await?;
    let faults = Arc::new(Period::default());
    let started = watch::Sender::new(0);
    let campaign = Campaign { arguments, faults, started, failures: Cell::new(0), tally: RefCell::default() };
    let mut partners = Vec::new();
    for index in 0..arguments.concurrency.min(arguments.count) {
        let partner = FilePartner::new(site.target.clone(), format!("partner-{index}"), campaign.faults.clone());
        partner.create_account().await?;
        partners.push(Arc::new(partner));
    }
    recovered(&site.target).await?;
    let begun = Instant::now();
    let playing = try_join_all(partners.iter().map(|partner| campaign.play(partner)));
    let (_, node_failures) = tokio::try_join!(playing, campaign.disturb(&site))?;
    let tally = campaign.tally.take();
    let failures = campaign.failures.get();
    terminal::print(&format!("{tally}, {node_failures} node failures in {:.0?}\n", begun.elapsed()))?;
    if failures > 0 {
        print_logs(&site)?;
        bail!("{failures} histories violated a guarantee");
    }
    tally.check_minima()?;
    terminal::print("every response matches the reference\n")
}

fn print_logs(site: &RunCluster) -> Result<()> {
    let Some(own) = &site.cluster else { return Ok(()) };
    for number in 1..=NODES {
        let tail = own.node(number, |node| Ok(node.log_tail(LOG_LINES)))?;
        terminal::print(&format!("\nLast lines of node {number}'s log:\n{tail}\n"))?;
    }
    Ok(())
}

impl Campaign<'_> {
    /// The number of the next history, if the run continues.
    fn next(&self) -> Option<u64> {
        let started = *self.started.borrow();
        let count = self.arguments.count;
        let continues = started < count && self.failures.get() < self.arguments.failures_max;
        self.started.send_replace(if continues { started + 1 } else { count });
        continues.then_some(self.arguments.first + started)
    }

    /// Runs histories in sequence. Each is verified again after the next one, because an incorrect partial upload may show up only later.
    async fn play(&self, partner: &Arc<FilePartner>) -> Result<()> {
        let mut unverified = VecDeque::new();
        while let Some(number) = self.next() {
            let mut history = History::new(Arc::clone(partner), number);
            match history.play(self.arguments.seed, true).await {
                Ok(()) => unverified.push_back((number, history)),
                breach => self.conclude(number, &history, breach)?,
            }
            while unverified.len() > 1 && !self.faults.touches(Instant::now()) {
                let Some((number, mut history)) = unverified.pop_front() else { break };
                match history.verify().await {
                    Ok(Verdict::Open | Verdict::Stale) => unverified.push_front((number, history)),
                    verdict => self.conclude(number, &history, verdict.map(drop))?,
                }
            }
        }
        for (number, mut history) in unverified {
            let verified = self.verify_when_healthy(&mut history).await;
            self.conclude(number, &history, verified)?;
        }
        Ok(())
    }

    async fn verify_when_healthy(&self, history: &mut History) -> Result<()> {
        let begun = Instant::now();
        while begun.elapsed() < VERIFY_DEADLINE {
            if !self.faults.touches(Instant::now()) && history.verify().await? == Verdict::Confirmed {
                return Ok(());
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        Err(anyhow!("the files could not be read within {VERIFY_DEADLINE:?}"))
    }

    fn conclude(&self, number: u64, history: &History, result: Result<()>) -> Result<()> {
        self.tally.borrow_mut().add(&history.tally);
        let Err(breach) = result else { return Ok(()) };
        self.failures.set(self.failures.get() + 1);
        terminal::print(&format!("\n{}{}", history.report(&breach), self.arguments.repeat(number)))
    }

    /// Causes node failures while histories remain, and returns the number of failures. Between two failures the cluster stays healthy
    /// until `concurrency` more histories have started.
    async fn disturb(&self, site: &RunCluster) -> Result<u64> {
        let HistoriesArguments { count, seed, concurrency, no_faults, .. } = *self.arguments;
        let mut started = self.started.subscribe();
        let mut caused = 0;
        loop {
            let due = (*started.borrow()).max(concurrency / 2) + concurrency;
            if no_faults || *started.wait_for(|started| *started >= due.min(count)).await? >= count {
                return Ok(caused);
            }
            let done = faults::cause(site, &self.faults, seed, caused).await?;
            progress(format!("recovered at history {}: {done}", *started.borrow()));
            caused += 1;
        }
    }
}

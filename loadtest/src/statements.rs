//! Measures statements that go to many partners by a number in their name, against a route with a fixed destination, and with a guard.
//!
//! Each route has a sender of its own in one cluster. The routes take turns, so that neither the machine nor the growing state favours one.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bytes::Bytes;
use flotilla_api::FileQuery;
use serde_json::json;

use crate::arguments::ClusterArguments;
use crate::clients::share_out;
use crate::collector::{Collector, progress};
use crate::events::Queue;
use crate::meter::Meter;
use crate::partner::Partner;
use crate::statistics::Figure;
use crate::testbed::{PLAIN_ACCOUNT, Testbed};

const CLIENTS: usize = 32;
const DRAIN_DEADLINE: Duration = Duration::from_secs(900);
const FIRST_NUMBER: u64 = 470_000;
/// The files of the run that opens the connections, and is not measured.
const WARM_UP_FILES: u64 = 200;

const READ: &str = "read regex=camt053_(?<customer>[0-9]+)_.*";
const BY_NUMBER: &str = "publish variable=number={value.customer} group=customers folder=out";
/// The sender and the steps of each route.
const ROUTES: [(&str, &[&str]); 3] = [
    ("fixed", &["publish account=plain folder=out"]),
    ("by-number", &[READ, BY_NUMBER]),
    ("guarded", &[READ, "guard same=contents within=30d", BY_NUMBER]),
];

/// Options for the number of statements and partners.
#[derive(Debug, clap::Args)]
pub(crate) struct StatementsArguments {
    #[command(flatten)]
    pub(crate) cluster: ClusterArguments,
    /// Number of statements of 1 KiB in each run.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..=50_000))]
    files: u64,
    /// Number of partners that get them.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..=20_000))]
    partners: u64,
    /// Number of runs of each route. With a multiple of 3, each route goes first equally often.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u64).range(1..=30))]
    runs: u64,
    /// Measure the routes alone: upload into a paused lane, and start the clock when it resumes.
    #[arg(long)]
    without_uploads: bool,
}

/// One run of one route.
#[derive(Clone, Copy, Default)]
struct RouteCost {
    /// Statements per second.
    rate: f64,
    /// The processor time of the nodes, for each statement.
    processor_us: f64,
    others_percent: f64,
}

fn customer(index: u64) -> String {
    format!("customer-{index:05}")
}

/// The name and the receiver of a statement.
fn statement(sender: &str, run: u64, file: u64, partners: u64) -> (String, String) {
    let index = file % partners;
    let receiver = if sender == ROUTES[0].0 { PLAIN_ACCOUNT.to_owned() } else { customer(index) };
    (format!("camt053_{}_{sender}-{run}-{file}.xml", FIRST_NUMBER + index), receiver)
}

impl StatementsArguments {
    fn files_of(&self, run: u64) -> u64 {
        if run == 0 { self.files.min(WARM_UP_FILES) } else { self.files }
    }
}

pub(crate) async fn run(arguments: &StatementsArguments, dir: &Path, collector: &mut Collector) -> Result<()> {
    let mut testbed = Testbed::start(&arguments.cluster.binary()?, dir).await?;
    set_up(&testbed, arguments.partners).await?;
    let clients = Partner::many(&testbed, CLIENTS, PLAIN_ACCOUNT).into_iter().collect::<Result<Vec<_>>>()?;
    let mut rounds = Vec::new();
    for run in 0..=arguments.runs {
        progress(format!("run {run} of {}", arguments.runs));
        let mut round = [RouteCost::default(); ROUTES.len()];
        for turn in 0..ROUTES.len() {
            let route = (turn + run as usize) % ROUTES.len();
            round[route] = measure(&testbed, &clients, ROUTES[route].0, run, arguments).await?;
        }
        rounds.push(round);
    }
    let verified = verify(&testbed, arguments).await?;
    report(&rounds[1..], collector);
    collector.add(Figure::of("statements found in the right folder", "", vec![verified as f64]));
    testbed.cluster.stop().await
}

async fn set_up(testbed: &Testbed, partners: u64) -> Result<()> {
    progress("setting up the accounts");
    testbed.cluster.command(0, &["group", "add", "customers"]).await?;
    let describe = |index: u64| {
        let settings = json!({ "groups": ["customers"], "variables": [format!("number={}", FIRST_NUMBER + index)] });
        anyhow::Ok((customer(index), serde_json::from_value(settings)?))
    };
    testbed.add_accounts(partners, describe).await?;
    for (sender, steps) in ROUTES {
        testbed.add_account(sender).await?;
        let mut words = vec!["route", "set", sender];
        words.extend(steps.iter().flat_map(|step| ["--step", *step]));
        testbed.cluster.command(0, &words).await?;
    }
    Ok(())
}

/// Ends when the route of each statement has ended.
async fn measure(
    testbed: &Testbed,
    clients: &[Partner],
    sender: &'static str,
    run: u64,
    arguments: &StatementsArguments,
) -> Result<RouteCost> {
    let queue = Queue::of(testbed)?;
    let count = arguments.files_of(run);
    let partners = arguments.partners;
    let before = queue.statistics().await?.completed_total;
    let start = || anyhow::Ok((Meter::start(testbed.process_ids())?, Instant::now()));
    if arguments.without_uploads {
        testbed.cluster.command(0, &["queue", "pause", sender]).await?;
    }
    let (mut meter, mut begun) = start()?;
    let clients = clients.iter().map(|client| Ok(client.with_account(sender.to_owned())));
    share_out("statements", count, clients, move |client: Arc<Partner>, file| async move {
        let (name, _) = statement(sender, run, file, partners);
        client.put(&format!("in/{name}"), Bytes::from(format!("{name:<1024}"))).await
    })
    .await?;
    if arguments.without_uploads {
        (meter, begun) = start()?;
        testbed.cluster.command(0, &["queue", "resume", sender]).await?;
    }
    queue.wait_completed(before + count, DRAIN_DEADLINE).await?;
    let rate = count as f64 / begun.elapsed().as_secs_f64();
    let usage = meter.stop()?;
    Ok(RouteCost { rate, processor_us: usage.nodes_us_each(count), others_percent: usage.others_percent })
}

/// Checks that each statement is with its receiver, with the contents that were sent, and that no other file exists.
async fn verify(testbed: &Testbed, arguments: &StatementsArguments) -> Result<u64> {
    progress("looking for each statement");
    let client = testbed.administrator(testbed.primary().await?)?;
    let mut found = BTreeMap::new();
    let mut query = FileQuery { limit: Some(1000), ..FileQuery::default() };
    loop {
        let page = client.files(&query).await?;
        found.extend(page.items.into_iter().map(|file| ((file.account, file.path), file.sha256)));
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            break;
        }
    }
    let mut verified = 0;
    for (sender, _) in ROUTES {
        for (run, file) in
            (0..=arguments.runs).flat_map(|run| (0..arguments.files_of(run)).map(move |file| (run, file)))
        {
            let (name, receiver) = statement(sender, run, file, arguments.partners);
            let sent = found.remove(&(sender.to_owned(), format!("in/{name}")));
            let got = found.remove(&(receiver.clone(), format!("out/{name}")));
            ensure!(
                sent.is_some() && got == sent,
                "{receiver} lacks out/{name}, or has other contents under that name"
            );
            verified += 1;
        }
    }
    ensure!(found.is_empty(), "{} files are in the wrong place, such as {:?}", found.len(), found.keys().next());
    Ok(verified)
}

fn report(rounds: &[[RouteCost; ROUTES.len()]], collector: &mut Collector) {
    for (index, (sender, _)) in ROUTES.into_iter().enumerate() {
        collector.add_of(format!("statements, {sender}"), "/s", rounds, |round| round[index].rate);
        collector.add_of(format!("statements, {sender}: processor"), "µs", rounds, |round| round[index].processor_us);
        collector.add_of(format!("other processes, {sender}"), "%", rounds, |round| round[index].others_percent);
    }
    collector.add_of("rate by number, of the fixed rate", "", rounds, |[fixed, found, _]| found.rate / fixed.rate);
    collector
        .add_of("rate lost to the guard", "%", rounds, |[_, found, guarded]| 100.0 * (1.0 - guarded.rate / found.rate));
}

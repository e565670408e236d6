//! Runs a scenario on a new cluster or on an existing one.
//!
//! | file | subject |
//! |---|---|
//! | `arguments`, `cluster`, `test_accounts` | the cluster of a run |
//! | `generator`, `client`, `contents`, `webhooks`, `actions`, `unknown_outcomes` | the load and the faults |
//! | `recorder`, `sampler`, `progress` | figures during the run |
//! | `verify` | checks after the run |

mod actions;
mod arguments;
mod client;
mod cluster;
mod contents;
mod generator;
mod progress;
mod recorder;
mod sampler;
mod test_accounts;
mod unknown_outcomes;
mod verify;
mod webhooks;

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use flotilla_api::EventStatistics;
use flotilla_client::Client;
use futures::future::join_all;
use tokio::sync::watch;
use tokio::task::JoinSet;

use actions::ActionRunner;
pub(crate) use actions::ENDED_BY_ITSELF;
pub(crate) use arguments::{RunScenarioArguments, list};
use client::{LoadClient, LoadIdentity};
pub(crate) use cluster::RunCluster;
pub(crate) use contents::Contents;
use recorder::Recorder;
pub(crate) use verify::{digests, examples, transfers_of};

use crate::collector;
use crate::driver::Target;
use crate::histories::Tally;
use crate::report::run::{Check, Machine, Mark, NodeRecord, Run, VERSION};
use crate::report::{files, summary};
use crate::scenario::{Arrivals, LoadKind, Scenario};
use crate::terminal;

/// How often the harness looks up the primary, for loads that are sent to it.
const LOOK_FOR_PRIMARY_EACH: Duration = Duration::from_secs(1);

/// The health check interval. Load balancers default to this interval or a longer one.
const CHECK_HEALTH_EACH: Duration = Duration::from_secs(1);

/// A running load.
pub(crate) struct RunningLoad {
    client: Arc<LoadClient>,
    recorder: Arc<Recorder>,
}

impl RunningLoad {
    /// Checks again that the load's files are unchanged.
    pub(crate) async fn look_again(&self) -> Option<Check> {
        verify::files(&self.client).await
    }

    /// Checks that the transfer log has the load's uploads.
    pub(crate) async fn find_records(&self) -> Check {
        let name = format!("{}: every acknowledged upload has its record", self.client.load.name);
        Check::of(&name, verify::records(&self.client).await)
    }

    /// The counts of the load's histories, and the reports of those that found a violation.
    pub(crate) fn histories(&self) -> (Tally, Vec<String>) {
        let histories = self.client.histories.lock();
        (histories.tally.clone(), histories.reports.clone())
    }

    /// The log of requests that reached the load's webhook receiver, if it has one.
    pub(crate) fn protocol(&self) -> Option<(&str, String)> {
        let receiver = self.client.receiver.get()?;
        Some((&self.client.load.name, receiver.protocol()))
    }
}

/// Raw results of the load phase, before verification.
struct RawResults {
    duration: Duration,
    nodes: Vec<NodeRecord>,
    marks: Vec<Mark>,
    /// The result of the timeline.
    timeline: Result<()>,
}

/// Runs the scenario, writes the report, and fails if any check failed.
pub(crate) async fn run(arguments: &RunScenarioArguments) -> Result<()> {
    let scenario = arguments.scenario()?;
    arguments.check_report_folder()?;
    let mut site = RunCluster::open(arguments, &scenario).await?;
    let outcome = run_on(&site, &scenario).await;
    // Close the site whether or not the run succeeded.
    let closed = site.close().await;
    let run = outcome?;
    let dir = arguments.report_dir(&run);
    files::write(&run, &dir, arguments.overwrite)?;
    print_answer(arguments, &run, &dir)?;
    closed?;
    let failed: Vec<&str> = run.checks.iter().filter(|check| !check.passed).map(|check| check.name.as_str()).collect();
    ensure!(failed.is_empty(), "the run failed: {}", failed.join("; "));
    Ok(())
}

fn print_answer(arguments: &RunScenarioArguments, run: &Run, dir: &std::path::Path) -> Result<()> {
    match arguments.json {
        true => terminal::print_json(run),
        false => terminal::print(&summary::text(run, Some(dir))),
    }
}

async fn run_on(site: &RunCluster, scenario: &Scenario) -> Result<Run> {
    let (outcome, loads) = trial(site, scenario).await;
    for load in &loads {
        load.histories().1.iter().for_each(collector::progress);
        let cleaned = test_accounts::clean_up(&load.client).await;
        // The run's own error is more informative than a cleanup error.
        if outcome.is_ok() {
            cleaned?;
        }
    }
    outcome
}

/// Runs and verifies a scenario. Returns its loads, so that their acknowledgements can be verified again later.
pub(crate) async fn trial(site: &RunCluster, scenario: &Scenario) -> (Result<Run>, Vec<RunningLoad>) {
    let started_at = jiff::Timestamp::now();
    let running = |(index, load): (usize, &crate::scenario::Load)| {
        // The prefix keeps the names distinct from those of other runs on the same cluster.
        let identity = LoadIdentity { index, seed: scenario.seed, run: format!("l{:x}", started_at.as_millisecond()) };
        let client = Arc::new(LoadClient::new(load.clone(), identity, Arc::clone(&site.target)));
        RunningLoad { client, recorder: Arc::new(Recorder::new(Duration::from_secs_f64(scenario.warm_up_s))) }
    };
    let loads: Vec<RunningLoad> = scenario.loads.iter().enumerate().map(running).collect();
    (measure(site, scenario, &loads, started_at).await, loads)
}

async fn measure(
    site: &RunCluster,
    scenario: &Scenario,
    loads: &[RunningLoad],
    started_at: jiff::Timestamp,
) -> Result<Run> {
    let target = Arc::clone(&site.target);
    let mut sinks = Vec::new();
    for load in loads {
        // The sinks respond to webhooks until they are dropped.
        sinks.extend(test_accounts::prepare(&load.client).await?);
    }
    target.find_primary().await?;
    let before = verify::drained(&target, Duration::from_secs(60)).await?;
    before.map_err(anyhow::Error::msg).context("other events are in progress on this cluster")?;
    let before = target.ask(Client::event_statistics).await?;

    let driven = drive(site, scenario, loads).await?;
    let (drain_s, mut checks) = verify_all(scenario, &target, loads, &before, driven.timeline).await?;
    checks.extend(loads.iter().flat_map(|load| verify::expectations(&load.client, &load.recorder)));
    let program = site.describe_program().await?;
    let record = |load: &RunningLoad| load.recorder.finish(&load.client.load.name, kind(load.client.load.kind));
    Ok(Run {
        version: VERSION,
        scenario: scenario.name.clone(),
        description: scenario.description.clone(),
        started_at: started_at.to_string(),
        seed: scenario.seed,
        program,
        machine: Machine::here(),
        warm_up_s: scenario.warm_up_s,
        duration_s: driven.duration.as_secs_f64(),
        drain_s,
        loads: loads.iter().map(record).collect(),
        nodes: driven.nodes,
        marks: driven.marks,
        checks,
    })
}

fn kind(kind: LoadKind) -> &'static str {
    match kind {
        LoadKind::Upload => "upload",
        LoadKind::Download => "download",
        LoadKind::Rename => "rename",
        LoadKind::Delete => "delete",
        LoadKind::Refusal => "refusal",
        LoadKind::Resumable => "resumable",
        LoadKind::History => "history",
        LoadKind::Event => "event",
        LoadKind::Parameter => "parameter",
    }
}

/// The load phase, from the first operation until the last one has finished.
async fn drive(site: &RunCluster, scenario: &Scenario, loads: &[RunningLoad]) -> Result<RawResults> {
    collector::progress(format!("{}: {:.0} s", scenario.name, scenario.duration_s));
    let (stop_issuing, issue) = watch::channel(false);
    let (stop_watching, watching) = watch::channel(false);
    let begun = Instant::now();
    let mut generators = JoinSet::new();
    for (index, load) in loads.iter().enumerate() {
        let arrivals = Arrivals::new(&load.client.load, scenario.longest_s(), scenario.seed.wrapping_add(index as u64));
        let client = Arc::clone(&load.client);
        let recorder = Arc::clone(&load.recorder);
        generators.spawn(generator::generate(arrivals, client, recorder, begun, issue.clone()));
    }
    let clients = loads.iter().map(|load| Arc::clone(&load.client)).collect();
    let binary = site.binary.clone();
    let previous = site.previous.clone();
    let action_runner =
        ActionRunner::new(Arc::clone(&site.target), site.cluster.clone(), binary, previous, clients, begun);
    let (stop_waiting, mut done) = watch::channel(!scenario.until_done);
    let timeline = async {
        let timeline = action_runner.run(&scenario.timeline, issue).await;
        // The receiver is gone if the load is over.
        let _ = stop_waiting.send(true);
        timeline
    };
    let asked = Arc::clone(&site.target);
    let sampler = tokio::spawn(sampler::sample(Arc::clone(&site.processes), asked, begun, watching.clone()));
    let shown = loads.iter().map(|load| (load.client.load.name.clone(), Arc::clone(&load.recorder))).collect();
    let progress = tokio::spawn(progress::show(shown, begun, scenario.duration_s, watching.clone()));
    let primary = tokio::spawn(look_for_primary(Arc::clone(&site.target), watching.clone()));
    let balancer = tokio::spawn(balance(Arc::clone(&site.target), watching));

    let load = async {
        let until = tokio::time::Instant::from_std(begun + scenario.duration());
        let over = async {
            tokio::time::sleep_until(until).await;
            // The sender lives until the timeline has finished.
            let _ = done.wait_for(|done| *done).await;
        };
        let pressed = tokio::select! {
            () = over => false,
            pressed = tokio::signal::ctrl_c() => {
                pressed.context("cannot listen for Ctrl-C")?;
                true
            }
        };
        let duration = begun.elapsed();
        // The receivers are gone if all generators have already finished.
        let _ = stop_issuing.send(true);
        while let Some(ended) = generators.join_next().await {
            ended??;
        }
        anyhow::Ok((duration, pressed))
    };
    let ((mut marks, done), load) = tokio::join!(timeline, load);
    let (duration, pressed) = load?;
    if pressed {
        marks.push(Mark { at_s: duration.as_secs_f64(), until_s: None, text: "stopped by Ctrl-C".to_owned() });
    }
    // These receivers may be gone too.
    let _ = stop_watching.send(true);
    let nodes = sampler.await?;
    progress.await?;
    primary.await?;
    balancer.await?;
    Ok(RawResults { duration, nodes, marks, timeline: done })
}

async fn look_for_primary(target: Arc<Target>, mut stop: watch::Receiver<bool>) {
    loop {
        tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => return,
            () = tokio::time::sleep(LOOK_FOR_PRIMARY_EACH) => {}
        }
        // There may be no primary right now. In that case the previous primary is as good a target as any other node.
        let _ = target.find_primary().await;
    }
}

/// Checks which nodes should get traffic, as a load balancer does.
async fn balance(target: Arc<Target>, mut stop: watch::Receiver<bool>) {
    let mut looked = tokio::time::interval(CHECK_HEALTH_EACH);
    looked.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => return,
            _ = looked.tick() => {}
        }
        target.check_health().await;
    }
}

async fn verify_all(
    scenario: &Scenario,
    target: &Target,
    loads: &[RunningLoad],
    before: &EventStatistics,
    timeline: Result<()>,
) -> Result<(Option<f64>, Vec<Check>)> {
    let mut checks = Vec::new();
    if let Err(error) = timeline {
        let name = "all actions of the scenario were performed".to_owned();
        checks.push(Check { name, passed: false, detail: format!("{error:#}") });
    }
    join_all(loads.iter().map(|load| load.client.settle())).await;
    collector::progress("waiting for the events to be processed");
    let clients: Vec<_> = loads.iter().map(|load| Arc::clone(&load.client)).collect();
    let patience = Duration::from_secs_f64(scenario.drain_s);
    let mut drained = verify::drained(target, patience).await?;
    // A retried webhook may go unanswered again, so repeat until no outcome is unknown.
    while drained.is_ok() && unknown_outcomes::answer(target, &clients).await? {
        drained = verify::drained(target, patience).await?;
    }
    let drain_s = drained.as_ref().ok().map(Duration::as_secs_f64);
    let detail = match &drained {
        Ok(after) => format!("within {:.1} s of the end of the load", after.as_secs_f64()),
        Err(left) => left.clone(),
    };
    checks.push(Check { name: "all events are processed".to_owned(), passed: drained.is_ok(), detail });
    // Check first that all nodes have the same state, because any of them may be asked for the counts.
    checks.push(verify::digests(target).await);
    let after = target.ask(Client::event_statistics).await?;
    checks.push(verify::completed(&clients, before, &after));
    for client in &clients {
        checks.extend(verify::event_ids(client));
        checks.extend(verify::contradictions(client));
        checks.extend(unknown_outcomes::webhooks(client));
        checks.extend(verify::files(client).await);
        checks.extend(verify::histories(client));
    }
    for load in loads {
        if let Some(trouble) = load.recorder.first_trouble() {
            collector::progress(format!("{}: the first failure: {trouble}", load.client.load.name));
        }
    }
    Ok((drain_s, checks))
}

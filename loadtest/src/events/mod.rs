//! Measures the event queue: publishing through the stream, claiming and completing.
//!
//! | file | subject |
//! |---|---|
//! | `publish`, `latency`, `end_to_end`, `workers`, `backlog` | one measurement each |
//! | `load`, `driver`, `queue` | what all measurements share: publishing, and the queue under test |

mod backlog;
mod driver;
pub(crate) mod end_to_end;
pub(crate) mod latency;
mod load;
pub(crate) mod publish;
mod queue;
mod workers;

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};

pub(crate) use load::EventLoad;
pub(crate) use queue::Queue;

use crate::arguments::{ClusterArguments, RunArguments, StreamArguments};
use crate::collector::{Collector, repeat};
use crate::testbed::Testbed;

/// An event kind whose route is the cheapest available step.
const KIND: &str = "load.test";
const CHEAPEST_STEP: &str = "log=load";
const WEBHOOK_KIND: &str = "load.webhook";
/// An event kind that has no route.
const UNROUTED_KIND: &str = "load.unrouted";
const END_TO_END_WINDOW: u64 = 512;
/// Time limit for processing the events that one run has published.
const DRAIN_DEADLINE: Duration = Duration::from_secs(300);

#[derive(Debug, Args)]
pub(crate) struct EventsArguments {
    /// The measurements to run. [default: all]
    #[arg(value_enum)]
    measurements: Vec<Measurement>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArguments,
    #[command(flatten)]
    run: RunArguments,
    #[command(flatten)]
    stream: StreamArguments,
    /// Total number of workers, divided evenly among the three nodes.
    #[arg(long, value_delimiter = ',', default_values_t = [12, 96, 384], value_parser = clap::value_parser!(u64).range(12..=3000))]
    workers: Vec<u64>,
    /// Number of events in the backlog.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..=9_000_000))]
    backlog_events: u64,
    /// Size of each backlog event's data.
    #[arg(long, default_value_t = 1024, value_parser = clap::value_parser!(u32).range(1..=60_000))]
    backlog_data_bytes: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Measurement {
    /// Publish rate, latencies and CPU time for each window size
    Publish,
    /// Events published, claimed and completed per second
    EndToEnd,
    /// Publish latency at 200 events per second
    Paced,
    /// Rate at which workers complete steps with 50 ms of I/O
    Workers,
    /// Memory, rates and restart time with a large backlog
    Backlog,
}

impl EventsArguments {
    fn wants(&self, measurement: Measurement) -> bool {
        self.measurements.is_empty() || self.measurements.contains(&measurement)
    }
}

/// Runs the selected measurements on a fresh cluster.
pub(crate) async fn run(arguments: &EventsArguments, dir: &Path, collector: &mut Collector) -> Result<()> {
    for workers in &arguments.workers {
        ensure!(workers % 3 == 0, "{workers} workers cannot be divided evenly among three nodes");
    }
    let mut testbed = Testbed::start(&arguments.cluster.binary()?, dir).await?;
    prepare(&testbed, &arguments.stream).await?;
    let run = &arguments.run;
    let stream = &arguments.stream;
    rate_figures(&testbed, run, stream, |measurement| arguments.wants(measurement), collector).await?;
    if arguments.wants(Measurement::Workers) {
        workers_figures(&testbed, arguments, collector).await?;
    }
    if arguments.wants(Measurement::Backlog) {
        let backlog = backlog::Backlog { count: arguments.backlog_events, data_bytes: arguments.backlog_data_bytes };
        backlog::measure(&mut testbed, backlog, run, stream, collector).await?;
    }
    testbed.cluster.stop().await
}

/// Measures the event figures for a release: the publish rate, the end-to-end rate and the paced latency.
pub(crate) async fn stream_figures(
    testbed: &Testbed,
    run: &RunArguments,
    stream: &StreamArguments,
    collector: &mut Collector,
) -> Result<()> {
    prepare(testbed, stream).await?;
    rate_figures(testbed, run, stream, |_| true, collector).await?;
    Queue::of(testbed)?.reset_workers().await
}

/// Sets up routes and workers, and raises the queue's limits.
pub(crate) async fn prepare(testbed: &Testbed, stream: &StreamArguments) -> Result<()> {
    let queue = Queue::of(testbed)?;
    queue.raise_bounds().await?;
    queue.set_route(KIND, CHEAPEST_STEP, &[]).await?;
    queue.set_workers(stream.threads).await
}

async fn rate_figures(
    testbed: &Testbed,
    run: &RunArguments,
    stream: &StreamArguments,
    wants: impl Fn(Measurement) -> bool,
    collector: &mut Collector,
) -> Result<()> {
    if wants(Measurement::Publish) {
        let load = EventLoad::of(testbed, stream).await?;
        for window in &stream.windows {
            let runs = repeat(run, async |duration| publish::run(&load, *window, duration).await).await?;
            publish::collect(collector, *window, &runs);
        }
    }
    if wants(Measurement::EndToEnd) {
        let load = EventLoad::of(testbed, stream).await?;
        end_to_end::collect(collector, &repeat(run, async |duration| end_to_end::run(&load, duration).await).await?);
    }
    if wants(Measurement::Paced) {
        let load = EventLoad::of(testbed, stream).await?;
        latency::collect(collector, &repeat(run, async |duration| latency::run(&load, duration).await).await?);
    }
    Ok(())
}

async fn workers_figures(testbed: &Testbed, arguments: &EventsArguments, collector: &mut Collector) -> Result<()> {
    let load = EventLoad::of(testbed, &arguments.stream).await?;
    let processes = testbed.process_ids();
    for workers in &arguments.workers {
        load.queue.set_workers(workers / testbed.cluster.nodes.len() as u64).await?;
        let runs =
            repeat(&arguments.run, async |duration| workers::run(&load, *workers, &processes, duration).await).await?;
        workers::collect(collector, *workers, &runs);
    }
    load.queue.set_workers(arguments.stream.threads).await
}

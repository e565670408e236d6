//! Measures the event queue: publishing through the stream, claiming and completing.
//!
//! | file | subject |
//! |---|---|
//! | `publish`, `latency`, `end_to_end`, `workers`, `backlog` | one measurement each |
//! | `driver`, `queue` | publishing, and the queue under test |

mod backlog;
mod driver;
pub(crate) mod end_to_end;
pub(crate) mod latency;
pub(crate) mod publish;
mod queue;
mod workers;

use std::time::Duration;

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};

pub(crate) use driver::Driver;
pub(crate) use queue::Queue;

use crate::arguments::{ClusterArguments, RunArguments, StreamArguments};
use crate::collector::Collector;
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
    cluster: ClusterArguments,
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
pub(crate) async fn run(arguments: &EventsArguments) -> Result<()> {
    for workers in &arguments.workers {
        ensure!(workers % 3 == 0, "{workers} workers cannot be divided evenly among three nodes");
    }
    let (dir, _temporary) = arguments.cluster.folder()?;
    let mut testbed = Testbed::start(&arguments.cluster.binary()?, &dir).await?;
    let mut collector = Collector::default();
    prepare(&testbed, &arguments.stream).await?;
    let (run, stream) = (&arguments.run, &arguments.stream);
    if arguments.wants(Measurement::Publish) {
        publish_figures(&testbed, run, stream, &mut collector).await?;
    }
    if arguments.wants(Measurement::EndToEnd) {
        end_to_end_figures(&testbed, run, stream, &mut collector).await?;
    }
    if arguments.wants(Measurement::Paced) {
        paced_figures(&testbed, run, stream, &mut collector).await?;
    }
    if arguments.wants(Measurement::Workers) {
        workers_figures(&testbed, arguments, &mut collector).await?;
    }
    if arguments.wants(Measurement::Backlog) {
        let backlog = backlog::Backlog { count: arguments.backlog_events, data_bytes: arguments.backlog_data_bytes };
        backlog::measure(&mut testbed, backlog, run, stream, &mut collector).await?;
    }
    testbed.cluster.stop().await?;
    if arguments.cluster.json {
        collector.print_json()?;
    }
    Ok(())
}

/// Measures the event figures for a release: the publish rate, the end-to-end rate and the paced latency.
pub(crate) async fn stream_figures(
    testbed: &Testbed,
    run: &RunArguments,
    stream: &StreamArguments,
    collector: &mut Collector,
) -> Result<()> {
    prepare(testbed, stream).await?;
    publish_figures(testbed, run, stream, collector).await?;
    end_to_end_figures(testbed, run, stream, collector).await?;
    paced_figures(testbed, run, stream, collector).await?;
    Queue::of(testbed)?.reset_workers().await
}

/// Sets up routes and workers, and raises the queue's limits.
pub(crate) async fn prepare(testbed: &Testbed, stream: &StreamArguments) -> Result<()> {
    let queue = Queue::of(testbed)?;
    queue.raise_bounds().await?;
    queue.set_route(KIND, CHEAPEST_STEP, &[]).await?;
    queue.set_workers(stream.threads).await
}

async fn publish_figures(
    testbed: &Testbed,
    run: &RunArguments,
    stream: &StreamArguments,
    collector: &mut Collector,
) -> Result<()> {
    let (queue, driver) = (Queue::of(testbed)?, Driver::new(testbed, stream).await?);
    for window in &stream.windows {
        let mut runs = Vec::new();
        for _ in 0..run.runs {
            runs.push(publish::run(&queue, &driver, stream, *window, Duration::from_secs(run.seconds)).await?);
        }
        publish::collect(collector, *window, &runs);
    }
    Ok(())
}

async fn end_to_end_figures(
    testbed: &Testbed,
    run: &RunArguments,
    stream: &StreamArguments,
    collector: &mut Collector,
) -> Result<()> {
    let (queue, driver, mut runs) = (Queue::of(testbed)?, Driver::new(testbed, stream).await?, Vec::new());
    for _ in 0..run.runs {
        runs.push(end_to_end::run(&queue, &driver, stream, Duration::from_secs(run.seconds)).await?);
    }
    end_to_end::collect(collector, &runs);
    Ok(())
}

async fn paced_figures(
    testbed: &Testbed,
    run: &RunArguments,
    stream: &StreamArguments,
    collector: &mut Collector,
) -> Result<()> {
    let (queue, driver, mut runs) = (Queue::of(testbed)?, Driver::new(testbed, stream).await?, Vec::new());
    for _ in 0..run.runs {
        runs.push(latency::run(&queue, &driver, stream, Duration::from_secs(run.seconds)).await?);
    }
    latency::collect(collector, &runs);
    Ok(())
}

async fn workers_figures(testbed: &Testbed, arguments: &EventsArguments, collector: &mut Collector) -> Result<()> {
    let (queue, driver) = (Queue::of(testbed)?, Driver::new(testbed, &arguments.stream).await?);
    let (processes, duration) = (testbed.process_ids(), Duration::from_secs(arguments.run.seconds));
    for workers in &arguments.workers {
        queue.set_workers(workers / testbed.cluster.nodes.len() as u64).await?;
        let mut runs = Vec::new();
        for _ in 0..arguments.run.runs {
            runs.push(workers::run(&queue, &driver, &arguments.stream, *workers, &processes, duration).await?);
        }
        workers::collect(collector, *workers, &runs);
    }
    queue.set_workers(arguments.stream.threads).await
}

//! Measures a queue with a large backlog: memory, rates while the backlog exists, and restart time.

use anyhow::{Result, ensure};

use super::driver::Pace;
use super::{END_TO_END_WINDOW, EventLoad, KIND, Queue, end_to_end, publish};
use crate::arguments::{RunArguments, StreamArguments};
use crate::collector::{Collector, progress};
use crate::publisher::{EventLines, StopCondition};
use crate::statistics::Figure;
use crate::testbed::Testbed;

/// Due time of the backlog's events: far enough ahead that they wait throughout the measurement.
const NOT_BEFORE: &str = "2100-01-01T00:00:00Z";
const FILL_WINDOW: u64 = 2048;
/// Number of events published between two progress messages.
const PORTION: u64 = 100_000;

/// The number and size of the events in the backlog.
#[derive(Clone, Copy, Debug)]
pub(super) struct Backlog {
    pub(super) count: u64,
    pub(super) data_bytes: u32,
}

pub(super) async fn measure(
    testbed: &mut Testbed,
    backlog: Backlog,
    run: &RunArguments,
    stream: &StreamArguments,
    collector: &mut Collector,
) -> Result<()> {
    let load = EventLoad::of(testbed, stream).await?;
    collector.add(testbed.memory_figure("backlog: resident memory of each node before it")?);
    let empty = rates(&load, run).await?;
    let before = load.queue.statistics().await?.queue.waiting;
    fill(testbed, &load, backlog, collector).await?;
    let waiting = load.queue.statistics().await?.queue.waiting;
    // Each connection's warm-up events are queued too.
    ensure!(waiting - before >= backlog.count, "{} events are queued instead of {}", waiting - before, backlog.count);
    collector.add(testbed.memory_figure(&format!("backlog: the same with {} events", backlog.count))?);
    let full = rates(&load, run).await?;
    collector.add(testbed.memory_figure("backlog: the same after the rates on top of it")?);
    compare(empty, full, collector);
    collector.add(Figure::of("backlog: start of each node until it is ready", "s", testbed.restart_each().await?));
    let after = Queue::of(testbed)?.statistics().await?.queue.waiting;
    ensure!(after == waiting, "{after} events are queued after the restarts instead of {waiting}");
    collector.add(testbed.memory_figure("backlog: resident memory of each node after its restart")?);
    Ok(())
}

/// Runs of the two rates that a backlog could slow down.
struct Rates {
    publish: Vec<f64>,
    end_to_end: Vec<f64>,
}

async fn rates(load: &EventLoad<'_>, run: &RunArguments) -> Result<Rates> {
    let duration = run.duration();
    let mut rates = Rates { publish: Vec::new(), end_to_end: Vec::new() };
    for _ in 0..run.runs {
        rates.publish.push(publish::run(load, END_TO_END_WINDOW, duration).await?.rate);
        rates.end_to_end.push(end_to_end::run(load, duration).await?.rate);
    }
    Ok(rates)
}

fn compare(empty: Rates, full: Rates, collector: &mut Collector) {
    for (what, empty, full) in
        [("publish", empty.publish, full.publish), ("publish + claim + complete", empty.end_to_end, full.end_to_end)]
    {
        let empty = Figure::of(format!("backlog: {what} without it"), "/s", empty);
        let full = Figure::of(format!("backlog: {what} on top of it"), "/s", full);
        let share = full.median / empty.median * 100.0;
        collector.add(empty);
        collector.add(full);
        collector.add(Figure::of(format!("backlog: {what}, share of the rate without it"), "%", vec![share]));
    }
}

async fn fill(testbed: &Testbed, load: &EventLoad<'_>, backlog: Backlog, collector: &mut Collector) -> Result<()> {
    let lines = EventLines::new(KIND, backlog.data_bytes as usize, Some(NOT_BEFORE));
    let mut done = 0;
    let mut rates = Vec::new();
    while done < backlog.count {
        let count = PORTION.min(backlog.count - done);
        let driven =
            load.driver.run(&lines, Pace::Window { size: FILL_WINDOW, until: StopCondition::Count(count) }).await?;
        done += count;
        rates.push(driven.published.rate());
        let memory = testbed.memory_figure("")?;
        progress(format!(
            "{done} events queued; the latest were published at {:.0}/s; resident MiB: {:.0?}",
            driven.published.rate(),
            memory.runs
        ));
    }
    collector.add(Figure::of("backlog: publish while it grows", "/s", rates));
    Ok(())
}

//! Measures how many I/O-bound steps the workers complete. With a 50 ms step, W workers can complete W / 0.05 steps per second.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::driver::Pace;
use super::{DRAIN_DEADLINE, EventLoad, WEBHOOK_KIND};
use crate::collector::Collector;
use crate::meter::Meter;
use crate::publisher::{EventLines, StopCondition};
use crate::sink::Sink;

const STEP: Duration = Duration::from_millis(50);
/// Time for the workers to reach a steady rate.
const WARM_UP: Duration = Duration::from_secs(1);
/// Extra work to queue, as time at the ideal rate: the queue must not run dry before the measurement ends.
const RESERVE: Duration = Duration::from_secs(3);
const PUBLISH_WINDOW: u64 = 512;

pub(crate) struct WorkerFigures {
    pub(crate) rate: f64,
    /// The rate as a percentage of the ideal rate, at which only the step itself takes time.
    pub(crate) share_percent: f64,
    /// Average time that the receiver took to answer.
    pub(crate) step_ms: f64,
    pub(crate) nodes_us: f64,
    pub(crate) others_percent: f64,
}

/// One run with `workers` in the whole cluster.
pub(crate) async fn run(
    load: &EventLoad<'_>,
    workers: u64,
    processes: &[u32],
    duration: Duration,
) -> Result<WorkerFigures> {
    let EventLoad { queue, driver, arguments } = load;
    let sink = Sink::start(STEP)?;
    // The receiver keeps no state, so it can safely be declared idempotent.
    queue.set_route(WEBHOOK_KIND, &format!("webhook={}", sink.url), &["--webhook-idempotent"]).await?;
    let ideal = workers as f64 / STEP.as_secs_f64();
    let count = (ideal * (WARM_UP + duration + RESERVE).as_secs_f64()) as u64;
    let lines = EventLines::new(WEBHOOK_KIND, arguments.data_bytes as usize, None);
    let before = queue.statistics().await?;
    queue.pause().await?;
    let driven = driver.run(&lines, Pace::Window { size: PUBLISH_WINDOW, until: StopCondition::Count(count) }).await?;
    queue.resume().await?;

    tokio::time::sleep(WARM_UP).await;
    let meter = Meter::start(processes.to_vec())?;
    let begun = Instant::now();
    let from = queue.statistics().await?;
    let totals = sink.totals();
    tokio::time::sleep(duration).await;
    let usage = meter.stop()?;
    let elapsed = begun.elapsed();
    let to = queue.statistics().await?;
    let seen_later = sink.totals();
    ensure!(to.queue.ready > 0, "the queue ran dry: {:?}", to.queue);
    queue.wait_completed(before.completed_total + driven.acknowledged, DRAIN_DEADLINE).await?;
    ensure!(sink.totals().broken == 0, "{} webhook requests were interrupted", sink.totals().broken);

    let completed = to.completed_total - from.completed_total;
    let rate = completed as f64 / elapsed.as_secs_f64();
    let answered = seen_later.answered - totals.answered;
    Ok(WorkerFigures {
        rate,
        share_percent: rate / ideal * 100.0,
        step_ms: (seen_later.held_us - totals.held_us) as f64 / 1000.0 / answered as f64,
        nodes_us: usage.nodes_us_each(completed),
        others_percent: usage.others_percent,
    })
}

pub(super) fn collect(collector: &mut Collector, workers: u64, runs: &[WorkerFigures]) {
    let name = format!("steps of {} ms by {workers} workers", STEP.as_millis());
    collector.add_of(&name, "/s", runs, |run| run.rate);
    collector.add_of(format!("{name}: share of the ideal"), "%", runs, |run| run.share_percent);
    collector.add_of(format!("{name}: the step itself"), "ms", runs, |run| run.step_ms);
    collector.add_of(format!("{name}: processor time, nodes"), "µs", runs, |run| run.nodes_us);
    collector.add_of(format!("{name}: processors used by others"), "%", runs, |run| run.others_percent);
}

//! The two ways of publishing: as fast as a window allows, and at a fixed rate.
//!
//! Each publisher runs on a thread with its own event loop, so that its wake-ups involve no other thread.

use std::future::Future;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use hdrhistogram::Histogram;
use tokio::runtime::Builder;
use tokio::sync::oneshot;
use tokio::time::MissedTickBehavior;

use super::connection::Connection;
use super::in_flight::InFlightEvents;
use super::lines::EventLines;

/// The number of uncounted events sent at the start, while earlier activity settles. If counted, they would dominate the 99th percentile.
const PACED_LEAD_IN: u64 = 40;

/// When to stop issuing events. Events in flight are always awaited.
#[derive(Clone, Copy, Debug)]
pub(crate) enum StopCondition {
    Elapsed(Duration),
    Count(u64),
}

/// Count and timing of the acknowledged events.
pub(crate) struct Published {
    pub(crate) count: u64,
    /// Events acknowledged before counting began.
    pub(crate) lead_in: u64,
    pub(crate) elapsed: Duration,
    /// From issue to acknowledgement, in microseconds.
    pub(crate) histogram: Histogram<u64>,
}

/// Keeps `window` events in flight: each acknowledgement makes room for the next event.
pub(crate) async fn closed_loop(
    connection: &mut Connection,
    lines: &mut EventLines,
    window: u64,
    until: StopCondition,
) -> Result<Published> {
    let begun = Instant::now();
    let mut now = begun;
    let mut issued = 0;
    let mut flight = InFlightEvents::new(0);
    loop {
        let wanted = match until {
            StopCondition::Elapsed(duration) if now - begun < duration => u64::MAX,
            StopCondition::Elapsed(_) => 0,
            StopCondition::Count(count) => count - issued,
        };
        let taken = connection.push(lines, wanted.min(window - flight.size()));
        flight.launched(now, taken);
        issued += taken;
        if wanted == 0 && flight.size() == 0 {
            break;
        }
        let answered = connection.exchange().await?;
        now = Instant::now();
        flight.landed(now, answered)?;
    }
    Ok(Published { count: issued, lead_in: 0, elapsed: begun.elapsed(), histogram: flight.histogram })
}

/// Issues an uncounted lead-in and then `count` events, one per `period`, regardless of response times.
pub(crate) async fn paced(
    connection: &mut Connection,
    lines: &mut EventLines,
    period: Duration,
    count: u64,
) -> Result<Published> {
    let begun = Instant::now();
    let mut issued = 0;
    let mut flight = InFlightEvents::new(PACED_LEAD_IN);
    let mut clock = tokio::time::interval(period);
    // Catch up immediately after a late tick, to maintain the rate.
    clock.set_missed_tick_behavior(MissedTickBehavior::Burst);
    let total = PACED_LEAD_IN + count;
    while issued < total || flight.size() > 0 {
        tokio::select! {
            answered = connection.exchange() => flight.landed(Instant::now(), answered?)?,
            _ = clock.tick(), if issued < total => {
                anyhow::ensure!(connection.push(lines, 1) == 1, "the server has stopped reading");
                flight.launched(Instant::now(), 1);
                issued += 1;
            }
        }
    }
    Ok(Published { count, lead_in: PACED_LEAD_IN, elapsed: begun.elapsed(), histogram: flight.histogram })
}

impl Published {
    pub(crate) fn rate(&self) -> f64 {
        self.count as f64 / self.elapsed.as_secs_f64()
    }

    /// Merges another connection's results from the same run.
    pub(crate) fn join(&mut self, other: &Self) -> Result<()> {
        self.count += other.count;
        self.lead_in += other.lead_in;
        self.elapsed = self.elapsed.max(other.elapsed);
        self.histogram.add(&other.histogram).context("the latency histograms are incompatible")
    }
}

/// Runs `work` on a dedicated thread and returns its result.
pub(crate) async fn on_own_thread<T: Send + 'static>(
    name: &str,
    work: impl Future<Output = Result<T>> + Send + 'static,
) -> Result<T> {
    let (sender, receiver) = oneshot::channel();
    // The thread ends when `work` completes.
    std::thread::Builder::new().name(name.to_owned()).spawn(move || {
        let result = Builder::new_current_thread().enable_all().build().context("cannot start the runtime");
        // The receiver is gone if the measurement was cancelled.
        let _ = sender.send(result.and_then(|runtime| runtime.block_on(work)));
    })?;
    receiver.await.context("the publisher's thread panicked")?
}

//! Hands over the primary role while clients write to every node. Measures the gap in acknowledgements and counts the failed writes.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::FiguresArguments;
use super::failover::{PERIOD, put};
use crate::collector::Collector;
use crate::statistics::Figure;
use crate::testbed::Testbed;

/// How long to write before and after the hand-over, so that there are acknowledgements on both sides of it.
const AROUND: Duration = Duration::from_millis(500);

/// Acknowledgements and failures that the writers observed.
#[derive(Default)]
struct WriteOutcomes {
    acknowledged: Vec<Instant>,
    failed: u64,
}

pub(super) async fn measure(testbed: &Testbed, arguments: &FiguresArguments, collector: &mut Collector) -> Result<()> {
    let mut gaps_ms = Vec::new();
    let mut failed = Vec::new();
    for round in 0..arguments.kills {
        let outcomes = hand_over(testbed, round).await?;
        gaps_ms.push(longest_gap(outcomes.acknowledged).as_secs_f64() * 1000.0);
        failed.push(outcomes.failed as f64);
    }
    collector.add(Figure::of("hand-over: longest time without an acknowledgement", "ms", gaps_ms));
    collector.add(Figure::of("  … writes that failed", "", failed));
    Ok(())
}

async fn hand_over(testbed: &Testbed, round: u32) -> Result<WriteOutcomes> {
    let primary = testbed.primary().await?;
    let (stop, stopped) = watch::channel(false);
    let outcomes = Arc::<Mutex<WriteOutcomes>>::default();
    let mut writers = JoinSet::new();
    for (index, node) in testbed.cluster.nodes.iter().enumerate() {
        let client = testbed.client()?;
        let url = node.transfer_url();
        // Connect and log in before the hand-over.
        put(&client, &url, &format!("before-{round}-{index}")).await?;
        writers.spawn(write(client, url, format!("hand-over-{round}-{index}"), stopped.clone(), Arc::clone(&outcomes)));
    }
    tokio::time::sleep(AROUND).await;
    testbed.cluster.command(primary, &["primary", "handover"]).await?;
    tokio::time::sleep(AROUND).await;
    stop.send_replace(true);
    while let Some(ended) = writers.join_next().await {
        ended?;
    }
    testbed.settled().await?;
    Ok(std::mem::take(&mut *outcomes.lock()))
}

/// An open loop: sends one write per period, regardless of response times.
async fn write(
    client: reqwest::Client,
    url: String,
    name: String,
    stopped: watch::Receiver<bool>,
    outcomes: Arc<Mutex<WriteOutcomes>>,
) {
    let mut tick = tokio::time::interval(PERIOD);
    let mut writes = JoinSet::new();
    let mut number = 0u64;
    while !*stopped.borrow() {
        tick.tick().await;
        let client = client.clone();
        let url = url.clone();
        let outcomes = Arc::clone(&outcomes);
        let name = format!("{name}-{number}");
        number += 1;
        writes.spawn(async move {
            let put = put(&client, &url, &name).await;
            let mut outcomes = outcomes.lock();
            match put {
                Ok(()) => outcomes.acknowledged.push(Instant::now()),
                Err(_) => outcomes.failed += 1,
            }
        });
    }
    while writes.join_next().await.is_some() {}
}

fn longest_gap(mut moments: Vec<Instant>) -> Duration {
    moments.sort();
    moments.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
}

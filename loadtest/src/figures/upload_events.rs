//! Measures file events: 1 KiB uploads publish them, and GMP workers on all nodes claim and complete them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use bytes::Bytes;

use super::FiguresArguments;
use crate::clients::repeat_for;
use crate::collector::Collector;
use crate::events::Queue;
use crate::partner::Partner;
use crate::statistics::Figure;
use crate::testbed::{ACCOUNT, Testbed};

const PUBLISHERS: usize = 64;
/// GMP workers per node.
const WORKERS: u64 = 32;
const DRAIN_DEADLINE: Duration = Duration::from_secs(120);

/// Measures events published per second, and events completed per second over the whole run, including the drain.
pub(super) async fn measure(testbed: &Testbed, arguments: &FiguresArguments, collector: &mut Collector) -> Result<()> {
    let queue = Queue::of(testbed)?;
    queue.set_workers(WORKERS).await?;
    let mut published = Vec::new();
    let mut completed = Vec::new();
    for run in 0..arguments.run.runs {
        let before = queue.statistics().await?;
        let begun = Instant::now();
        let count = publish_for(testbed, run, arguments.run.duration()).await?;
        published.push(count as f64 / begun.elapsed().as_secs_f64());
        queue.wait_completed(before.completed_total + count, DRAIN_DEADLINE).await?;
        completed.push(count as f64 / begun.elapsed().as_secs_f64());
    }
    queue.reset_workers().await?;
    collector.add(Figure::of(format!("events of files, {PUBLISHERS} uploaders of 1 KiB"), "/s", published));
    collector.add(Figure::of("events of files, uploaded and completed", "/s", completed));
    Ok(())
}

async fn publish_for(testbed: &Testbed, run: u32, duration: Duration) -> Result<u64> {
    let body = Bytes::from(vec![b'e'; 1024]);
    let partners = (0..PUBLISHERS).map(|index| Partner::of(testbed, index, ACCOUNT).map(|partner| (index, partner)));
    let upload = move |publisher: Arc<(usize, Partner)>, turn: u64| {
        let body = body.clone();
        async move {
            let (index, partner) = &*publisher;
            match turn.checked_sub(1) {
                None => partner.warm_up().await,
                Some(count) => partner.put(&format!("{run}/{index}/{count}"), body).await,
            }
        }
    };
    Ok(repeat_for(duration, testbed.process_ids(), partners, upload).await?.latencies.len())
}

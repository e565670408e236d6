//! Resource usage of an idle node, and its start-up time.

use std::time::{Duration, Instant};

use anyhow::Result;

use super::FiguresArguments;
use crate::collector::Collector;
use crate::statistics::Figure;
use crate::testbed::Testbed;

/// Measures resident memory and CPU usage (as a share of one core) of all three nodes in each run.
pub(super) async fn measure(testbed: &Testbed, arguments: &FiguresArguments, collector: &mut Collector) -> Result<()> {
    let mut memory = Vec::new();
    let mut cpu = Vec::new();
    for _ in 0..arguments.run.runs {
        let nodes = testbed.cluster.nodes.len();
        let mut before = Vec::new();
        for index in 0..nodes {
            before.push(testbed.process_cpu_s(index)?);
        }
        let begun = Instant::now();
        tokio::time::sleep(arguments.run.duration()).await;
        for (index, before) in before.into_iter().enumerate() {
            cpu.push((testbed.process_cpu_s(index)? - before) / begun.elapsed().as_secs_f64() * 100.0);
            memory.push(testbed.resident_mib(index)?);
        }
    }
    collector.add(Figure::of("idle node: resident memory", "MiB", memory));
    collector.add(Figure::of("idle node: share of one core", "%", cpu));
    Ok(())
}

/// Measures the time from starting a secondary's process until it reports ready.
pub(super) async fn start_up(
    testbed: &mut Testbed,
    arguments: &FiguresArguments,
    collector: &mut Collector,
) -> Result<()> {
    let mut runs = Vec::new();
    for _ in 0..arguments.run.runs {
        let primary = testbed.primary().await?;
        let index = (primary + 1) % testbed.cluster.nodes.len();
        testbed.cluster.nodes[index].stop(Duration::from_secs(30)).await?;
        let begun = Instant::now();
        testbed.cluster.start_node(index)?;
        testbed.cluster.wait_ready(index).await?;
        runs.push(begun.elapsed().as_secs_f64() * 1000.0);
    }
    collector.add(Figure::of("start-up of a node until it is ready", "ms", runs));
    Ok(())
}

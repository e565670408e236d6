//! Kills (`kill -9`), freezes (`SIGSTOP`) or disconnects the primary, and measures the time until a later write is acknowledged.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use flotilla_local_cluster::NodeNetwork;

use super::FiguresArguments;
use crate::collector::Collector;
use crate::statistics::Figure;
use crate::testbed::{PASSWORD, PLAIN_ACCOUNT, Testbed};

/// Interval between writes to each surviving node. The rivals are measured with the same interval.
pub(super) const PERIOD: Duration = Duration::from_millis(10);
const DEADLINE: Duration = Duration::from_secs(30);

/// The fault injected into the primary.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PrimaryFault {
    Killed,
    /// The primary stops responding, but its connections stay open.
    Frozen,
    /// The primary becomes unreachable, and no connection is reset.
    CutOff,
}

/// Injects each fault into the primary repeatedly, and restores the cluster in between.
pub(super) async fn measure(
    testbed: &mut Testbed,
    arguments: &FiguresArguments,
    collector: &mut Collector,
) -> Result<()> {
    for (fault, name) in
        [(PrimaryFault::Killed, "kill -9 of the primary"), (PrimaryFault::Frozen, "freeze of the primary")]
    {
        let gaps_ms = gaps_ms(testbed, fault, arguments.kills).await?;
        collector.add(Figure::of(format!("failover: {name} to next write"), "ms", gaps_ms));
    }
    Ok(())
}

/// Measures failover on a cluster in network namespaces, by disconnecting the primary.
pub(super) async fn measure_cuts(
    binary: &Path,
    dir: &Path,
    arguments: &FiguresArguments,
    collector: &mut Collector,
) -> Result<()> {
    let mut testbed = Testbed::start_at(NodeNetwork::namespaces(3)?, binary, dir).await?;
    let gaps_ms = gaps_ms(&mut testbed, PrimaryFault::CutOff, arguments.kills).await?;
    collector.add(Figure::of("failover: silent cut of the primary to next write", "ms", gaps_ms));
    testbed.cluster.stop().await
}

/// Kills the primary `kills` times with `kill -9`. Returns the milliseconds until the next acknowledgement for each kill.
pub(crate) async fn kill_primaries(testbed: &mut Testbed, kills: u32) -> Result<Vec<f64>> {
    gaps_ms(testbed, PrimaryFault::Killed, kills).await
}

async fn gaps_ms(testbed: &mut Testbed, fault: PrimaryFault, times: u32) -> Result<Vec<f64>> {
    let mut gaps = Vec::new();
    for round in 0..times {
        gaps.push(gap(testbed, fault, round).await?.as_secs_f64() * 1000.0);
    }
    Ok(gaps)
}

async fn gap(testbed: &mut Testbed, fault: PrimaryFault, round: u32) -> Result<Duration> {
    let primary = testbed.primary().await?;
    let survivors: Vec<usize> = (0..testbed.cluster.nodes.len()).filter(|index| *index != primary).collect();
    // Connect and log in before the fault.
    let mut clients = Vec::new();
    for index in &survivors {
        let client = testbed.client()?;
        put(&client, &testbed.node(*index).transfer_url(), &format!("warm-{round}-{index}")).await?;
        clients.push((client, testbed.node(*index).transfer_url()));
    }
    let begun = Instant::now();
    match fault {
        PrimaryFault::Killed => testbed.cluster.nodes[primary].kill()?,
        PrimaryFault::Frozen => testbed.cluster.nodes[primary].pause()?,
        PrimaryFault::CutOff => testbed.cluster.nodes[primary].cut()?,
    }
    let gap = first_write(&clients, round, begun).await;
    match fault {
        PrimaryFault::Killed => testbed.cluster.start_node(primary)?,
        PrimaryFault::Frozen => testbed.cluster.nodes[primary].resume()?,
        PrimaryFault::CutOff => testbed.cluster.nodes[primary].join()?,
    }
    testbed.cluster.wait_ready(primary).await?;
    testbed.settled().await?;
    gap
}

/// Sends a write to every surviving node once per period, until the first write is acknowledged.
async fn first_write(clients: &[(reqwest::Client, String)], round: u32, begun: Instant) -> Result<Duration> {
    let (sender, mut receiver) = tokio::sync::mpsc::channel(1);
    let mut writers = tokio::task::JoinSet::new();
    let mut tick = tokio::time::interval(PERIOD);
    let mut number = 0u64;
    loop {
        tokio::select! {
            done = receiver.recv() => return done.context("no writer is left"),
            _ = tick.tick() => {
                if begun.elapsed() > DEADLINE {
                    bail!("no write was acknowledged within {DEADLINE:?}");
                }
                for (index, (client, base)) in clients.iter().enumerate() {
                    let client = client.clone();
                    let base = base.clone();
                    let sender = sender.clone();
                    let name = format!("round-{round}-{index}-{number}");
                    writers.spawn(async move {
                        if put(&client, &base, &name).await.is_ok() {
                            // Only the first acknowledgement counts.
                            let _ = sender.try_send(begun.elapsed());
                        }
                    });
                }
                number += 1;
            }
        }
    }
}

pub(super) async fn put(client: &reqwest::Client, base: &str, name: &str) -> Result<()> {
    let url = format!("{base}/files/failover/{name}");
    let request = client.put(url).basic_auth(PLAIN_ACCOUNT, Some(PASSWORD)).body("one line\n").timeout(DEADLINE);
    request.send().await?.error_for_status()?;
    Ok(())
}

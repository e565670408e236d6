//! Measures the cost of encryption. Two clusters, one with and one without, take turns, so that a change in the machine affects both.

use std::path::Path;
use std::time::Duration;

use anyhow::Result;

use crate::arguments::{ClusterArguments, RunArguments};
use crate::collector::{Collector, in_pairs};
use crate::figures::{download_large, remove_large, upload_files_of, upload_large};
use crate::meter::Meter;
use crate::testbed::Testbed;

/// The node that receives the large files, and so always has a copy.
const NODE: usize = 1;
const SMALL_CLIENTS: usize = 32;
/// Files of the first size travel in the log, and those of the second as streams.
const SMALL_KIB: [usize; 2] = [4, 64];

#[derive(Debug, clap::Args)]
pub(crate) struct EncryptionArguments {
    #[command(flatten)]
    pub(crate) cluster: ClusterArguments,
    #[command(flatten)]
    run: RunArguments,
    /// Size of the large upload in MiB.
    #[arg(long, default_value_t = 1024, value_parser = clap::value_parser!(u64).range(1..=1 << 20))]
    large_mib: u64,
    /// Size in MiB of the file whose peak memory is compared with that of a file of 5 MiB. The disk needs room for two copies.
    #[arg(long, default_value_t = 5120, value_parser = clap::value_parser!(u64).range(1..=1 << 20))]
    memory_mib: u64,
}

/// One run of one workload.
struct Measurement {
    rate: f64,
    /// The processor time of all nodes for a unit of work.
    cost: f64,
}

pub(crate) async fn run(arguments: &EncryptionArguments, dir: &Path, collector: &mut Collector) -> Result<()> {
    let binary = arguments.cluster.binary()?;
    let clear = Testbed::start_unencrypted(&binary, &dir.join("clear")).await?;
    let mut testbeds = [clear, Testbed::start(&binary, &dir.join("encrypted")).await?];

    let runs =
        in_turns(&testbeds, arguments.run.runs, async |testbed| large(testbed, arguments.large_mib).await).await?;
    for (index, direction) in ["upload", "download"].into_iter().enumerate() {
        report(collector, &format!("large {direction}"), ["MB/s", "s/GB"], &runs, |run| &run[index]);
    }
    for kib in SMALL_KIB {
        let duration = arguments.run.duration();
        let runs = in_turns(&testbeds, arguments.run.runs, async |testbed| small(testbed, kib, duration).await).await?;
        report(collector, &format!("uploads of {kib} KiB"), ["/s", "µs"], &runs, |run| run);
    }
    let [clear, encrypted] = &mut testbeds;
    clear.cluster.stop().await?;
    for mib in [5, arguments.memory_mib] {
        let peak = peak_mib(encrypted, mib).await?;
        collector.add_of(format!("peak growth of memory, file of {mib} MiB"), "MiB", &[peak], |peak| *peak);
    }
    encrypted.cluster.stop().await
}

/// Returns pairs of runs, the unencrypted one first. The clusters alternate in going first, and the first pair only warms them up.
async fn in_turns<T>(
    testbeds: &[Testbed; 2],
    runs: u32,
    measure: impl AsyncFn(&Testbed) -> Result<T>,
) -> Result<Vec<[T; 2]>> {
    let measure = async |testbed: &Testbed, _: u64| measure(testbed).await;
    Ok(in_pairs(testbeds.each_ref(), 0..=u64::from(runs), |run| run % 2 == 1, measure).await?.split_off(1))
}

fn report<T>(
    collector: &mut Collector,
    name: &str,
    [rate_unit, cost_unit]: [&str; 2],
    pairs: &[[T; 2]],
    of: impl Fn(&T) -> &Measurement,
) {
    for (index, side) in ["clear", "encrypted"].into_iter().enumerate() {
        collector.add_of(format!("{name}, {side}"), rate_unit, pairs, |pair| of(&pair[index]).rate);
        collector.add_of(format!("{name}, {side}: processor"), cost_unit, pairs, |pair| of(&pair[index]).cost);
    }
    let lost_percent = |[clear, encrypted]: &[T; 2]| 100.0 * (1.0 - of(encrypted).rate / of(clear).rate);
    collector.add_of(format!("{name}: rate lost in each pair"), "%", pairs, lost_percent);
}

/// An upload and a download.
async fn large(testbed: &Testbed, mib: u64) -> Result<[Measurement; 2]> {
    let measured =
        |rate, meter: Meter| anyhow::Ok(Measurement { rate, cost: meter.stop()?.nodes_s / ((mib << 20) as f64 / 1e9) });
    let meter = Meter::start(testbed.process_ids())?;
    let upload = measured(upload_large(testbed, NODE, "large.bin", mib).await?, meter)?;
    let meter = Meter::start(testbed.process_ids())?;
    let download = measured(download_large(testbed, NODE, "large.bin", mib).await?, meter)?;
    free_disk(testbed).await?;
    Ok([upload, download])
}

/// Erases the large file now. Otherwise the nodes would do that during a later run.
async fn free_disk(testbed: &Testbed) -> Result<()> {
    remove_large(testbed, NODE, "large.bin").await?;
    testbed.cluster.command(0, &["erase", "--wait", "10m"]).await.map(drop)
}

async fn small(testbed: &Testbed, kib: usize, duration: Duration) -> Result<Measurement> {
    let meter = Meter::start(testbed.process_ids())?;
    let uploads = upload_files_of(testbed, kib << 10, SMALL_CLIENTS, duration).await?;
    Ok(Measurement { rate: uploads.rate, cost: meter.stop()?.nodes_us_each(uploads.latencies.len()) })
}

/// The most that a restarted node grows while one file is uploaded, and downloaded through every node.
async fn peak_mib(testbed: &mut Testbed, mib: u64) -> Result<f64> {
    testbed.restart_each().await?;
    let nodes = 0..testbed.cluster.nodes.len();
    let before = nodes.clone().map(|index| testbed.reset_peak_mib(index)).collect::<Result<Vec<f64>>>()?;
    upload_large(testbed, NODE, "large.bin", mib).await?;
    for index in nodes.clone() {
        download_large(testbed, index, "large.bin", mib).await?;
    }
    let grown = nodes.map(|index| Ok(testbed.peak_mib(index)? - before[index])).collect::<Result<Vec<f64>>>()?;
    free_disk(testbed).await?;
    Ok(grown.into_iter().fold(0.0, f64::max))
}

//! The performance figures of a release. Each is measured several times on one fresh cluster, with TLS and fsync enabled.
//!
//! | file | subject |
//! |---|---|
//! | `parameters`, `uploads`, `upload_events`, `rest` | rates, and the connection for REST |
//! | `failover`, `hand_over` | time without a primary |
//! | `idle` | an idle node, and its startup time |

mod failover;
mod hand_over;
mod idle;
mod parameters;
mod rest;
mod upload_events;
mod uploads;

use std::path::Path;

use anyhow::Result;

pub(crate) use failover::kill_primaries;
pub(crate) use parameters::write_parameters;
pub(crate) use uploads::{download_large, remove_large, upload_files_of, upload_large, upload_small_files};

use crate::arguments::{ClusterArguments, RunArguments, StreamArguments};
use crate::clients::Requests;
use crate::collector::{Collector, progress};
use crate::events;
use crate::statistics::percentile_ms;
use crate::testbed::Testbed;

/// Options for measuring the figures.
#[derive(Debug, clap::Args)]
pub(crate) struct FiguresArguments {
    #[command(flatten)]
    pub(crate) cluster: ClusterArguments,
    #[command(flatten)]
    run: RunArguments,
    #[command(flatten)]
    stream: StreamArguments,
    /// Number of times the primary is killed, frozen, disconnected, and asked to hand over.
    #[arg(long, default_value_t = 10)]
    kills: u32,
    /// Size of the large upload in MiB.
    #[arg(long, default_value_t = 1024)]
    large_mib: u64,
    /// Only groups whose name contains this text: idle, uploads, large, parameters, events, upload-events, hand-over, failover,
    /// start, cut (as root only).
    #[arg(long)]
    only: Option<String>,
}

impl FiguresArguments {
    fn wants(&self, group: &str) -> bool {
        self.only.as_ref().is_none_or(|only| group.contains(only.as_str()))
    }
}

fn add_requests(collector: &mut Collector, name: String, runs: &[Requests]) {
    collector.add_of(name, "/s", runs, |run| run.rate);
    collector.add_of("  … p50", "ms", runs, |run| percentile_ms(&run.latencies, 0.5));
    collector.add_of("  … p99", "ms", runs, |run| percentile_ms(&run.latencies, 0.99));
}

/// Uses a separate cluster, which needs root. Without root it is skipped, unless `--only` selects it.
async fn cuts(arguments: &FiguresArguments, dir: &Path, collector: &mut Collector) -> Result<()> {
    if arguments.only.is_none() && !rustix::process::geteuid().is_root() {
        progress("cut: not measured, because network namespaces require root");
        return Ok(());
    }
    failover::measure_cuts(&arguments.cluster.binary()?, &dir.join("cut"), arguments, collector).await
}

/// Runs the selected measurements.
pub(crate) async fn run(arguments: &FiguresArguments, dir: &Path, collector: &mut Collector) -> Result<()> {
    let mut testbed = Testbed::start(&arguments.cluster.binary()?, dir).await?;
    // Measure idle cost first, before any load. Kill nodes last, because that disturbs the other measurements.
    if arguments.wants("idle") {
        idle::measure(&testbed, arguments, collector).await?;
    }
    if arguments.wants("uploads") {
        uploads::small_files(&testbed, arguments, collector).await?;
    }
    if arguments.wants("large") {
        uploads::large_file(&testbed, arguments, collector).await?;
    }
    if arguments.wants("parameters") {
        parameters::measure(&testbed, arguments, collector).await?;
    }
    if arguments.wants("events") {
        events::stream_figures(&testbed, &arguments.run, &arguments.stream, collector).await?;
    }
    if arguments.wants("upload-events") {
        upload_events::measure(&testbed, arguments, collector).await?;
    }
    if arguments.wants("hand-over") {
        hand_over::measure(&testbed, arguments, collector).await?;
    }
    if arguments.wants("failover") {
        failover::measure(&mut testbed, arguments, collector).await?;
    }
    if arguments.wants("start") {
        idle::start_up(&mut testbed, arguments, collector).await?;
    }
    testbed.cluster.stop().await?;
    if arguments.wants("cut") {
        cuts(arguments, dir, collector).await?;
    }
    Ok(())
}

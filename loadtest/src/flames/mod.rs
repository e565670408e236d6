//! Profiles CPU time under load: samples the nodes with `perf` and draws a flame graph of the stacks.

mod graph;
mod perf;
mod symbol;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use clap::ValueEnum;
use serde::Serialize;

use crate::arguments::{ClusterArguments, StreamArguments};
use crate::collector::progress;
use crate::events::{self, EventLoad, publish};
use crate::figures;
use crate::terminal;
use crate::testbed::Testbed;

/// Time to warm up caches and open connections before sampling starts.
const WARM_UP: Duration = Duration::from_secs(2);
const UPLOADERS: usize = 32;
const WRITERS: usize = 64;

/// Options for drawing flame graphs.
#[derive(Debug, clap::Args)]
pub(crate) struct FlamesArguments {
    /// The loads to profile. [default: all]
    #[arg(value_enum)]
    loads: Vec<Load>,
    #[command(flatten)]
    cluster: ClusterArguments,
    #[command(flatten)]
    stream: StreamArguments,
    /// Sampling time, in seconds.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u64).range(1..=120))]
    seconds: u64,
    /// Folder for the flame graphs: publish.svg, small-files.svg, parameters.svg.
    #[arg(long, default_value = ".")]
    out: PathBuf,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Load {
    /// Events published through the stream, using the last window size
    Publish,
    /// 64 KiB files uploaded by 32 clients
    SmallFiles,
    /// Parameters written by 64 writers
    Parameters,
}

/// One flame graph.
#[derive(Debug, Serialize)]
struct FlameGraph {
    load: String,
    samples: u64,
    file: PathBuf,
}

impl Load {
    fn title(self, stream: &StreamArguments) -> String {
        match self {
            Self::Publish => {
                let bytes = stream.data_bytes;
                let window = window(stream);
                format!("Three nodes, {bytes}-byte events published with a window of {window}")
            }
            Self::SmallFiles => format!("Three nodes, 64 KiB files uploaded by {UPLOADERS} clients"),
            Self::Parameters => format!("Three nodes, parameters written by {WRITERS} writers"),
        }
    }

    async fn drive(self, testbed: &Testbed, stream: &StreamArguments, duration: Duration) -> Result<()> {
        match self {
            Self::Publish => {
                events::prepare(testbed, stream).await?;
                let load = EventLoad::of(testbed, stream).await?;
                publish::run(&load, window(stream), duration).await?;
            }
            Self::SmallFiles => {
                figures::upload_small_files(testbed, UPLOADERS, duration).await?;
            }
            Self::Parameters => {
                figures::write_parameters(testbed, WRITERS, duration).await?;
            }
        }
        Ok(())
    }
}

fn window(stream: &StreamArguments) -> u64 {
    stream.windows.last().copied().unwrap_or(1)
}

/// Profiles each load on a fresh cluster.
pub(crate) async fn run(arguments: &FlamesArguments) -> Result<()> {
    perf::check().await?;
    std::fs::create_dir_all(&arguments.out).with_context(|| format!("cannot create {}", arguments.out.display()))?;
    let loads = if arguments.loads.is_empty() { Load::value_variants() } else { &arguments.loads };
    let (dir, _temporary) = arguments.cluster.folder()?;
    let mut pictures = Vec::new();
    for load in loads {
        let name = load.to_possible_value().context("the load has no name")?.get_name().to_owned();
        let file = arguments.out.join(format!("{name}.svg"));
        let samples = draw(*load, arguments, &dir.join(&name), &file).await?;
        progress(format!("{}: {samples} samples", file.display()));
        pictures.push(FlameGraph { load: name, samples, file });
    }
    if arguments.cluster.json {
        terminal::print_json(&pictures)?;
    }
    Ok(())
}

/// Returns the number of samples in the flame graph.
async fn draw(load: Load, arguments: &FlamesArguments, dir: &Path, picture: &Path) -> Result<u64> {
    let title = load.title(&arguments.stream);
    progress(&title);
    let mut testbed = Testbed::start(&arguments.cluster.binary()?, dir).await?;
    let time = Duration::from_secs(arguments.seconds);
    let samples = dir.with_extension("perf");
    let recording = async {
        tokio::time::sleep(WARM_UP).await;
        perf::record(&testbed.process_ids(), time, &samples).await
    };
    tokio::try_join!(load.drive(&testbed, &arguments.stream, WARM_UP + time + WARM_UP), recording)?;
    testbed.cluster.stop().await?;
    graph::draw(&title, &perf::stacks(&samples).await?, picture)
}

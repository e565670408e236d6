//! Flags that several measurements share.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};

/// Options that select the program under test.
#[derive(Clone, Debug, Args)]
pub(crate) struct Binary {
    /// The program under test. [default: `flotilla` beside this program]
    #[arg(long)]
    binary: Option<PathBuf>,
}

/// Options for the cluster that the harness starts.
#[derive(Clone, Debug, Args)]
pub(crate) struct ClusterArguments {
    #[command(flatten)]
    binary: Binary,
    /// Folder for the cluster. By default, a temporary folder is used and removed afterwards.
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Print one JSON document at the end.
    #[arg(long)]
    pub(crate) json: bool,
}

/// Options for the number and length of the measurement runs.
#[derive(Clone, Debug, Args)]
pub(crate) struct RunArguments {
    /// Number of runs per measurement; the median is reported.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub(crate) runs: u32,
    /// Duration of each run of a rate measurement, in seconds.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=600))]
    pub(crate) seconds: u64,
}

/// Options for publishing events through the stream.
#[derive(Clone, Debug, Args)]
pub(crate) struct StreamArguments {
    /// Number of events in flight, across all connections.
    #[arg(long, value_delimiter = ',', default_values_t = [1, 64, 512], value_parser = clap::value_parser!(u64).range(1..=65_536))]
    pub(crate) windows: Vec<u64>,
    /// Size of each event's data (a JSON string), excluding the quotes.
    #[arg(long, default_value_t = 1024, value_parser = clap::value_parser!(u32).range(1..=60_000))]
    pub(crate) data_bytes: u32,
    /// Number of connections that share the window.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=64))]
    pub(crate) connections: u64,
    /// The nodes to publish through.
    #[arg(long, value_enum, default_value_t = EntryNode::Primary)]
    pub(crate) through: EntryNode,
    /// How published events are held in the queue while the publishing rate is measured.
    #[arg(long, value_enum, default_value_t = HoldMethod::Lane)]
    pub(crate) hold: HoldMethod,
    /// GMP workers per node while events are being processed.
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u64).range(4..=1000))]
    pub(crate) threads: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum EntryNode {
    /// The primary's gateway
    Primary,
    /// The gateways of the other nodes
    Secondary,
    /// All gateways in turn
    All,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum HoldMethod {
    /// The account's lane is paused, and drained after each run
    Lane,
    /// No hold: there is no route for the event kind
    None,
}

impl Binary {
    pub(crate) fn path(&self) -> Result<PathBuf> {
        if let Some(binary) = &self.binary {
            return Ok(binary.clone());
        }
        let beside = std::env::current_exe()?.with_file_name("flotilla");
        ensure!(beside.exists(), "{} is missing: build it, or name it with --binary", beside.display());
        crate::collector::progress(format!("the program under test is {}", beside.display()));
        Ok(beside)
    }
}

impl RunArguments {
    pub(crate) fn duration(&self) -> Duration {
        Duration::from_secs(self.seconds)
    }
}

impl ClusterArguments {
    pub(crate) fn binary(&self) -> Result<PathBuf> {
        self.binary.path()
    }

    /// Returns the folder to use and, if it is temporary, the guard that removes it.
    pub(crate) fn folder(&self) -> Result<(PathBuf, Option<tempfile::TempDir>)> {
        if let Some(dir) = &self.dir {
            return Ok((dir.clone(), None));
        }
        let temporary = tempfile::tempdir()?;
        Ok((temporary.path().join("cluster"), Some(temporary)))
    }
}

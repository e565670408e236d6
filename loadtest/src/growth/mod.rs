//! Measures whether operations get slower as data accumulates. One cluster grows, another stays small, and they are measured alternately.

mod accounts;
mod files;
mod shares;

use std::time::Duration;

use anyhow::Result;

pub(crate) use shares::share_out;

use crate::arguments::{ClusterArguments, RunArguments};
use crate::collector::{Collector, progress};
use crate::statistics::Figure;
use crate::testbed::Testbed;

/// Number of files and accounts in the small cluster.
const FEW_FILES: u64 = 1000;
const FEW_ACCOUNTS: u64 = 10;

/// Options for the size of the large cluster.
#[derive(Debug, clap::Args)]
pub(crate) struct GrowthArguments {
    #[command(flatten)]
    cluster: ClusterArguments,
    #[command(flatten)]
    run: RunArguments,
    /// Number of files in the large cluster; the small one has 1,000.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(FEW_FILES..))]
    files: u64,
    /// Number of accounts in the large cluster; the small one has 10.
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(FEW_ACCOUNTS..))]
    accounts: u64,
}

/// A cluster and how many files it was given.
struct PopulatedCluster {
    testbed: Testbed,
    files: u64,
    uploads: Vec<f64>,
    downloads: Vec<f64>,
}

impl PopulatedCluster {
    async fn make(testbed: Testbed, files: u64, accounts: u64) -> Result<Self> {
        accounts::add(&testbed, accounts).await?;
        files::add(&testbed, files).await?;
        Ok(Self { testbed, files, uploads: Vec::new(), downloads: Vec::new() })
    }

    async fn measure(&mut self, duration: Duration) -> Result<()> {
        self.uploads.push(files::upload_for(&self.testbed, duration).await?);
        self.downloads.push(files::download_for(&self.testbed, self.files, duration).await?);
        Ok(())
    }

    fn resident_mib(&self, name: &str) -> Result<Figure> {
        let nodes = 0..self.testbed.cluster.nodes.len();
        Ok(Figure::of(name, "MiB", nodes.map(|index| self.testbed.resident_mib(index)).collect::<Result<_>>()?))
    }
}

pub(crate) async fn run(arguments: &GrowthArguments) -> Result<()> {
    let (dir, _temporary) = arguments.cluster.folder()?;
    let binary = arguments.cluster.binary()?;
    let mut collector = Collector::default();
    let mut small =
        PopulatedCluster::make(Testbed::start(&binary, &dir.join("small")).await?, FEW_FILES, FEW_ACCOUNTS).await?;
    let mut large =
        PopulatedCluster::make(Testbed::start(&binary, &dir.join("large")).await?, arguments.files, arguments.accounts)
            .await?;
    let duration = Duration::from_secs(arguments.run.seconds);
    for run in 1..=arguments.run.runs {
        progress(format!("run {run} of {}", arguments.run.runs));
        small.measure(duration).await?;
        large.measure(duration).await?;
    }
    compare("uploads of 1 KiB, 32 clients", &small.uploads, &large.uploads, &mut collector);
    compare("downloads of 1 KiB, 32 clients", &small.downloads, &large.downloads, &mut collector);
    collector.add(small.resident_mib("resident memory of each node, few")?);
    collector.add(large.resident_mib("resident memory of each node, many")?);
    small.testbed.cluster.stop().await?;
    collector.add(Figure::of("start of each node until it is ready, many", "s", large.testbed.restart_each().await?));
    collector.add(large.resident_mib("resident memory of each node after its restart, many")?);
    large.testbed.cluster.stop().await?;
    if arguments.cluster.json {
        collector.print_json()?;
    }
    Ok(())
}

fn compare(what: &str, few: &[f64], many: &[f64], collector: &mut Collector) {
    collector.add(Figure::of(format!("{what}, few"), "/s", few.to_vec()));
    collector.add(Figure::of(format!("{what}, many"), "/s", many.to_vec()));
    // Each ratio compares two runs that were measured back to back.
    let shares = few.iter().zip(many).map(|(few, many)| many / few * 100.0).collect();
    collector.add(Figure::of(format!("{what}, share of the rate with few"), "%", shares));
}

//! Measures whether operations get slower as data accumulates. One cluster grows, another stays small, and they are measured alternately.

mod files;

use std::path::Path;

use anyhow::Result;
use flotilla_api::AccountChange;

use crate::arguments::{ClusterArguments, RunArguments};
use crate::collector::{Collector, in_pairs};
use crate::statistics::Figure;
use crate::testbed::Testbed;

/// Number of files and accounts in the small cluster.
const FEW_FILES: u64 = 1000;
const FEW_ACCOUNTS: u64 = 10;

/// Options for the size of the large cluster.
#[derive(Debug, clap::Args)]
pub(crate) struct GrowthArguments {
    #[command(flatten)]
    pub(crate) cluster: ClusterArguments,
    #[command(flatten)]
    run: RunArguments,
    /// Number of files in the large cluster; the small one has 1,000.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(FEW_FILES..))]
    files: u64,
    /// Number of accounts in the large cluster; the small one has 10.
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(FEW_ACCOUNTS..))]
    accounts: u64,
}

async fn start_with(binary: &Path, dir: &Path, files: u64, accounts: u64) -> Result<Testbed> {
    let testbed = Testbed::start(binary, dir).await?;
    testbed.add_accounts(accounts, |number| Ok((format!("partner-{number}"), AccountChange::default()))).await?;
    files::add(&testbed, files).await?;
    Ok(testbed)
}

pub(crate) async fn run(arguments: &GrowthArguments, dir: &Path, collector: &mut Collector) -> Result<()> {
    let binary = arguments.cluster.binary()?;
    let duration = arguments.run.duration();
    let mut small = start_with(&binary, &dir.join("small"), FEW_FILES, FEW_ACCOUNTS).await?;
    let mut large = start_with(&binary, &dir.join("large"), arguments.files, arguments.accounts).await?;
    let sides = [(&small, FEW_FILES), (&large, arguments.files)];
    let pairs = in_pairs(
        sides.each_ref(),
        1..=u64::from(arguments.run.runs),
        |_| false,
        async |side, _| {
            Ok([files::upload_for(side.0, duration).await?, files::download_for(side.0, side.1, duration).await?])
        },
    )
    .await?;
    for (index, what) in ["uploads of 1 KiB, 32 clients", "downloads of 1 KiB, 32 clients"].into_iter().enumerate() {
        let rates: Vec<(f64, f64)> = pairs.iter().map(|[few, many]| (few[index], many[index])).collect();
        collector.add_of(format!("{what}, few"), "/s", &rates, |(few, _)| *few);
        collector.add_of(format!("{what}, many"), "/s", &rates, |(_, many)| *many);
        collector.add_of(format!("{what}, share of the rate with few"), "%", &rates, |(few, many)| many / few * 100.0);
    }
    collector.add(small.memory_figure("resident memory of each node, few")?);
    collector.add(large.memory_figure("resident memory of each node, many")?);
    small.cluster.stop().await?;
    collector.add(Figure::of("start of each node until it is ready, many", "s", large.restart_each().await?));
    collector.add(large.memory_figure("resident memory of each node after its restart, many")?);
    large.cluster.stop().await
}

//! Measures the cost of many partners in one shared route, each with an expectation.
//!
//! A second cluster is the baseline. It has the same accounts, but no expectations, and each uploading account has the same step as an own
//! route. Both clusters therefore do the same work for a file, and differ only in the features that are measured.
//!
//! | file | subject |
//! |---|---|
//! | `configuration`, `setup` | accounts, routes and sites; a day with problems |
//! | `uploads`, `deadlines` | the cost of a file, and its deadline |
//! | `pages` | the pages and forms that show partners |
//! | `walk` | all pages of the console, found through their links |

mod configuration;
mod deadlines;
mod pages;
mod setup;
mod uploads;
mod walk;

use std::path::Path;

use anyhow::{Result, ensure};
use flotilla_local_cluster::{NodeNetwork, free_base_port};

use crate::arguments::ClusterArguments;
use crate::collector::{Collector, progress};
use crate::testbed::Testbed;

const GROUP: &str = "partners";
/// A deadline records this many files. Further uploads would cost less than the first ones.
const COUNTED_MAX: u64 = 100;

/// Options for the number of partners and their uploads.
#[derive(Debug, clap::Args)]
pub(crate) struct PartnersArguments {
    #[command(flatten)]
    pub(crate) cluster: ClusterArguments,
    /// Number of accounts and of expectations. The first 9,999 accounts also get a site.
    #[arg(long, default_value_t = 20_000, value_parser = clap::value_parser!(u64).range(1..=20_000))]
    accounts: u64,
    /// Number of the accounts that upload.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..))]
    uploaders: u64,
    /// Number of files that each of them uploads in a run.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=COUNTED_MAX))]
    files: u64,
    /// Number of runs in each cluster, and of requests for each page.
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u64).range(2..=COUNTED_MAX))]
    runs: u64,
    /// The first of 300 ports for the nodes. By default, free ports are chosen.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1024..=65_000))]
    base_port: Option<u16>,
}

impl PartnersArguments {
    /// The numbers of the uploading accounts, spread evenly over all accounts.
    fn uploader_numbers(&self) -> Vec<u64> {
        let count = self.uploaders.min(self.accounts);
        (0..count).map(|position| position * self.accounts / count).collect()
    }

    /// Includes the run that warms up.
    fn files_of_each(&self) -> u64 {
        (self.runs + 1) * self.files
    }
}

/// Names sort like their numbers.
fn account(number: u64) -> String {
    format!("partner-{number:05}")
}

pub(crate) async fn run(arguments: &PartnersArguments, dir: &Path, collector: &mut Collector) -> Result<()> {
    ensure!(arguments.files_of_each() <= COUNTED_MAX, "a deadline counts {COUNTED_MAX} files: lower --files or --runs");
    let binary = arguments.cluster.binary()?;
    let start = async |name: &str, offset: u16| {
        let port = arguments.base_port.map_or_else(|| free_base_port(3), |port| Ok(port + offset))?;
        Testbed::start_on(NodeNetwork::Loopback, &binary, &dir.join(name), port).await
    };
    let mut baseline = start("baseline", 0).await?;
    let mut shared = start("shared", 100).await?;
    progress("setting up the accounts");
    setup::with_own_routes(&baseline, arguments).await?;
    configuration::apply_and_export(&shared, arguments.accounts, dir, collector).await?;
    deadlines::wait_until_planned(&shared, arguments).await?;
    uploads::compare([&baseline, &shared], arguments, collector).await?;
    baseline.cluster.stop().await?;
    deadlines::check_counted(&shared, arguments).await?;
    setup::add_sites_and_schedule(&shared, arguments).await?;
    let mut session = pages::ConsoleSession::open(&shared, arguments.runs).await?;
    pages::measure(&mut session, collector).await?;
    deadlines::check_judged(&shared, arguments, collector).await?;
    setup::cause_problems(&shared, arguments).await?;
    walk::measure_all(&mut session, collector).await?;
    shared.cluster.stop().await?;
    session.check_goals(collector)
}

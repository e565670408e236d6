//! Measures uploads and their routes in both clusters, in pairs of runs.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bytes::Bytes;

use super::{PartnersArguments, account};
use crate::clients::share_out;
use crate::collector::{Collector, in_pairs, progress};
use crate::events::Queue;
use crate::meter::Meter;
use crate::partner::Partner;
use crate::statistics::Figure;
use crate::testbed::{PLAIN_ACCOUNT, Testbed};

const CLIENTS: usize = 32;
const DRAIN_DEADLINE: Duration = Duration::from_secs(300);

/// The clients of one cluster. They keep their connections from run to run.
struct Uploaders<'a> {
    testbed: &'a Testbed,
    /// For each client, a connection to each node.
    clients: Vec<Vec<Partner>>,
    numbers: Arc<Vec<u64>>,
    files: u64,
}

/// The cost of one run.
struct UploadCost {
    /// The length of the run, divided by its uploads.
    elapsed_us: f64,
    /// The processor time of the nodes, for each upload.
    processor_us: f64,
    /// The share of the machine that other processes used. The waiting cluster is among them.
    others_percent: f64,
}

/// 1 KiB. Files with the same contents would count only once for a deadline.
fn contents(number: u64, file: u64) -> Bytes {
    Bytes::from(format!("{:<1024}", format!("file {file} of partner {number}")))
}

impl<'a> Uploaders<'a> {
    fn of(testbed: &'a Testbed, arguments: &PartnersArguments) -> Result<Self> {
        let nodes = testbed.cluster.nodes.len();
        let connect = |_| Partner::many(testbed, nodes, PLAIN_ACCOUNT).into_iter().collect::<Result<Vec<_>>>();
        let clients = (0..CLIENTS).map(connect).collect::<Result<_>>()?;
        Ok(Self { testbed, clients, numbers: Arc::new(arguments.uploader_numbers()), files: arguments.files })
    }

    /// Ends when the route of each file has ended.
    async fn run(&self, run: u64) -> Result<UploadCost> {
        let queue = Queue::of(self.testbed)?;
        let numbers = Arc::clone(&self.numbers);
        let first_file = run * self.files;
        let before = queue.statistics().await?.completed_total;
        let uploaders = numbers.len() as u64;
        let count = uploaders * self.files;
        let clients = self.clients.iter().cloned().map(Ok);
        let meter = Meter::start(self.testbed.process_ids())?;
        let begun = Instant::now();
        share_out("uploads", count, clients, move |nodes: Arc<Vec<Partner>>, upload| {
            let position = (upload % uploaders) as usize;
            let file = first_file + upload / uploaders;
            // An account always uses the same node, which has its password in the cache.
            let number = numbers[position];
            let node = &nodes[position % nodes.len()];
            let partner = node.with_account(account(number));
            async move { partner.put(&format!("in/{file}.csv"), contents(number, file)).await }
        })
        .await?;
        queue.wait_completed(before + count, DRAIN_DEADLINE).await?;
        let elapsed_us = begun.elapsed().as_secs_f64() * 1e6 / count as f64;
        let usage = meter.stop()?;
        Ok(UploadCost { elapsed_us, processor_us: usage.nodes_us_each(count), others_percent: usage.others_percent })
    }

    /// Downloads one file of each account, under the name that its route gave it.
    async fn check_renamed(&self, file: u64) -> Result<()> {
        for (position, number) in self.numbers.iter().enumerate() {
            let nodes = &self.clients[0];
            let partner = nodes[position % nodes.len()].with_account(account(*number));
            let found = partner.get(&format!("in/{number}-{file}.csv")).await?;
            ensure!(found == contents(*number, file), "a file of {} has other contents", account(*number));
        }
        Ok(())
    }
}

/// The first cluster is the baseline.
pub(super) async fn compare(
    clusters: [&Testbed; 2],
    arguments: &PartnersArguments,
    collector: &mut Collector,
) -> Result<()> {
    let sides = [Uploaders::of(clusters[0], arguments)?, Uploaders::of(clusters[1], arguments)?];
    progress("logging in");
    for side in &sides {
        side.run(0).await?;
    }
    // The order alternates, so that a machine that slows down favours neither cluster.
    let costs = in_pairs(
        sides.each_ref(),
        1..=arguments.runs,
        |run| run.is_multiple_of(2),
        async |side, run| side.run(run).await,
    )
    .await?;
    for side in &sides {
        side.check_renamed(arguments.files_of_each() - 1).await?;
    }
    report("time of an upload", &costs, |cost| cost.elapsed_us, collector);
    report("processor time of an upload", &costs, |cost| cost.processor_us, collector);
    collector.add_of("other processes, baseline", "%", &costs, |[cost, _]| cost.others_percent);
    collector.add_of("other processes, shared", "%", &costs, |[_, cost]| cost.others_percent);
    let completed = Queue::of(clusters[1])?.statistics().await?.completed_total;
    collector.add(Figure::of("runs of the shared route", "", vec![completed as f64]));
    Ok(())
}

fn report(what: &str, pairs: &[[UploadCost; 2]], value: fn(&UploadCost) -> f64, collector: &mut Collector) {
    collector.add_of(format!("{what}, baseline"), "µs", pairs, |[cost, _]| value(cost));
    collector.add_of(format!("{what}, shared"), "µs", pairs, |[_, cost]| value(cost));
    let extra: Vec<f64> = pairs.iter().map(|[one, other]| (value(other) / value(one) - 1.0) * 100.0).collect();
    let (mean, error) = mean_and_error(&extra);
    collector.add(Figure::of(format!("{what}, extra in each pair"), "%", extra));
    collector.add(Figure::of("  … mean", "%", vec![mean]));
    collector.add(Figure::of("  … standard error of the mean", "%", vec![error]));
}

/// Needs at least two values.
fn mean_and_error(values: &[f64]) -> (f64, f64) {
    let count = values.len() as f64;
    let mean = values.iter().sum::<f64>() / count;
    let variance = values.iter().map(|value| (value - mean).powi(2)).sum::<f64>() / (count - 1.0);
    (mean, (variance / count).sqrt())
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_standard_error_uses_the_variance_of_a_sample() {
        assert_eq!(super::mean_and_error(&[2.0, 6.0]), (4.0, 2.0));
    }
}

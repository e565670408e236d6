//! Drives concurrent clients, for a number of work items or for a time. Each waits for an answer before its next request.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;
use futures::future::try_join_all;
use hdrhistogram::Histogram;

use crate::collector::progress;
use crate::meter::{Meter, Usage};
use crate::statistics::latencies;

/// Number of progress messages printed during long-running work.
const WORDS: u64 = 20;
const MOMENT: Duration = Duration::from_secs(5);

/// Each client takes the next number when it finishes the previous one, until `count` are done. `what` names the items in progress
/// messages.
pub(crate) async fn share_out<C, W>(
    what: &str,
    count: u64,
    clients: impl IntoIterator<Item = Result<C>>,
    work: impl Fn(Arc<C>, u64) -> W + Clone + Send + 'static,
) -> Result<()>
where
    C: Send + Sync + 'static,
    W: Future<Output = Result<()>> + Send,
{
    let next = Arc::new(AtomicU64::new(0));
    let begun = Instant::now();
    let portion = count.div_ceil(WORDS).max(1);
    let mut tasks = Vec::new();
    for client in clients {
        let client = Arc::new(client?);
        let next = Arc::clone(&next);
        let work = work.clone();
        let what = what.to_owned();
        tasks.push(tokio::spawn(async move {
            loop {
                let number = next.fetch_add(1, Ordering::Relaxed);
                if number >= count {
                    return anyhow::Ok(());
                }
                work(Arc::clone(&client), number).await?;
                let done = number + 1;
                let took = begun.elapsed();
                if done.is_multiple_of(portion) && took >= MOMENT {
                    progress(format!("{done} {what} of {count}, {:.0}/s", done as f64 / took.as_secs_f64()));
                }
            }
        }));
    }
    for task in tasks {
        task.await??;
    }
    Ok(())
}

/// The counted requests of all clients.
pub(crate) struct Requests {
    /// Answers per second.
    pub(crate) rate: f64,
    pub(crate) latencies: Histogram<u64>,
    pub(crate) usage: Usage,
}

/// Each client repeats `request` for this time, with its own turn number. Turn 0 opens the connection and is not counted.
pub(crate) async fn repeat_for<C, W>(
    duration: Duration,
    processes: Vec<u32>,
    clients: impl IntoIterator<Item = Result<C>>,
    request: impl Fn(Arc<C>, u64) -> W + Clone + Send + 'static,
) -> Result<Requests>
where
    C: Send + Sync + 'static,
    W: Future<Output = Result<()>> + Send,
{
    let clients = clients.into_iter().map(|client| client.map(Arc::new)).collect::<Result<Vec<_>>>()?;
    try_join_all(clients.iter().map(|client| request(Arc::clone(client), 0))).await?;
    let mut all = latencies();
    // A stall of more than a minute is a result, and must not end the measurement.
    all.auto(true);
    let histograms = vec![all.clone(); clients.len()];
    let meter = Meter::start(processes)?;
    let begun = Instant::now();
    let mut tasks = Vec::new();
    for (client, mut histogram) in clients.into_iter().zip(histograms) {
        let request = request.clone();
        tasks.push(tokio::spawn(async move {
            while begun.elapsed() < duration {
                let sent = Instant::now();
                request(Arc::clone(&client), histogram.len() + 1).await?;
                histogram.record(sent.elapsed().as_micros() as u64)?;
            }
            anyhow::Ok(histogram)
        }));
    }
    for task in tasks {
        all.add(task.await??)?;
    }
    Ok(Requests { rate: all.len() as f64 / begun.elapsed().as_secs_f64(), latencies: all, usage: meter.stop()? })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use anyhow::bail;
    use parking_lot::Mutex;

    use super::*;

    #[tokio::test]
    async fn each_item_is_processed_once() {
        let done = Arc::new(Mutex::new(Vec::new()));
        let noted = Arc::clone(&done);
        let work = move |client: Arc<usize>, number| {
            let noted = Arc::clone(&noted);
            async move {
                tokio::task::yield_now().await;
                noted.lock().push((number, *client));
                Ok(())
            }
        };
        share_out("pieces", 100, (0..4).map(Ok), work).await.unwrap();
        let done = done.lock();
        let (numbers, clients): (BTreeSet<u64>, BTreeSet<usize>) = done.iter().copied().unzip();
        assert_eq!((done.len(), numbers.len(), clients.len()), (100, 100, 4));
    }

    #[tokio::test]
    async fn the_first_request_of_each_client_is_not_counted() {
        let sent = Arc::new(AtomicU64::new(0));
        let request = |sent: Arc<Arc<AtomicU64>>, _| async move {
            tokio::task::yield_now().await;
            sent.fetch_add(1, Ordering::Relaxed);
            Ok(())
        };
        let clients = (0..3).map(|_| Ok(Arc::clone(&sent)));
        let requests = repeat_for(Duration::from_millis(20), Vec::new(), clients, request).await.unwrap();
        assert_eq!(requests.latencies.len() + 3, sent.load(Ordering::Relaxed));
    }

    #[tokio::test]
    async fn a_failure_stops_the_work() {
        let work = |_: Arc<()>, number| async move { if number == 7 { bail!("the seventh") } else { Ok(()) } };
        let error = share_out("pieces", 100, [Ok(())], work).await.unwrap_err().to_string();
        assert_eq!(error, "the seventh");
    }
}

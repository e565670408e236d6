//! Creates many 1 KiB files in folders of a thousand, and measures uploads and downloads by 32 clients across all nodes.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bytes::Bytes;

use super::shares::share_out;
use crate::partner::Partner;
use crate::testbed::{PLAIN_ACCOUNT, Testbed};

const FILE_BYTES: usize = 1024;
const CLIENTS: usize = 32;
const CLIENTS_WHILE_IT_GROWS: usize = 128;
/// The stride for visiting the files in an order that defeats caching.
const STRIDE: u64 = 7_919;

/// Counter for the files uploaded during measurements, so that no name is used twice.
static MEASURED: AtomicU64 = AtomicU64::new(0);

fn path(folder: &str, number: u64) -> String {
    format!("{folder}/{}/{number}.bin", number / 1000)
}

fn partners(testbed: &Testbed, count: usize) -> impl Iterator<Item = Result<Partner>> {
    (0..count).map(|index| Partner::of(testbed, index, PLAIN_ACCOUNT))
}

fn contents() -> Bytes {
    Bytes::from((0..FILE_BYTES).map(|at| (at * 31 % 251) as u8).collect::<Vec<u8>>())
}

pub(super) async fn add(testbed: &Testbed, count: u64) -> Result<()> {
    let body = contents();
    share_out("files", count, partners(testbed, CLIENTS_WHILE_IT_GROWS), move |partner, number| {
        let body = body.clone();
        async move { partner.put(&path("grown", number), body).await }
    })
    .await
}

/// Returns uploads per second.
pub(super) async fn upload_for(testbed: &Testbed, duration: Duration) -> Result<f64> {
    let next = |_| path("measured", MEASURED.fetch_add(1, Ordering::Relaxed));
    let body = contents();
    by_all(testbed, duration, next, async |partner, path| partner.put(&path, body.clone()).await).await
}

/// Returns downloads per second, spread over all `count` files that were added.
pub(super) async fn download_for(testbed: &Testbed, count: u64, duration: Duration) -> Result<f64> {
    let next = move |turn: u64| path("grown", turn.wrapping_mul(STRIDE) % count);
    let body = contents();
    let get = async |partner: Partner, path: String| {
        ensure!(partner.get(&path).await? == body, "the download of {path} differs from the upload");
        Ok(())
    };
    by_all(testbed, duration, next, get).await
}

/// Each client sends its next request when the previous one has been answered.
async fn by_all(
    testbed: &Testbed,
    duration: Duration,
    next: impl Fn(u64) -> String,
    ask: impl AsyncFn(Partner, String) -> Result<()>,
) -> Result<f64> {
    let partners = partners(testbed, CLIENTS).collect::<Result<Vec<_>>>()?;
    let turns = AtomicU64::new(0);
    let turn = || turns.fetch_add(1, Ordering::Relaxed);
    // Each client's first request opens the connection and is not counted.
    futures::future::try_join_all(partners.iter().map(|partner| ask(partner.clone(), next(turn())))).await?;
    let begun = Instant::now();
    let counts = futures::future::try_join_all(partners.iter().map(async |partner| {
        let mut count = 0u64;
        while begun.elapsed() < duration {
            ask(partner.clone(), next(turn())).await?;
            count += 1;
        }
        anyhow::Ok(count)
    }))
    .await?;
    Ok(counts.into_iter().sum::<u64>() as f64 / begun.elapsed().as_secs_f64())
}

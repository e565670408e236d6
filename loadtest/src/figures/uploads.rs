//! Measures uploads of many small files and of one large file. Each is acknowledged individually once two nodes have it on disk.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use futures::stream;
use reqwest::{Method, RequestBuilder};

use super::{FiguresArguments, add_requests};
use crate::clients::{Requests, repeat_for};
use crate::collector::{Collector, repeat};
use crate::partner::{Partner, contents};
use crate::statistics::Figure;
use crate::testbed::{PASSWORD, PLAIN_ACCOUNT, Testbed};

const SMALL_BYTES: usize = 64 * 1024;
const CHUNK_BYTES: usize = 1 << 20;

static NAMES: AtomicU64 = AtomicU64::new(0);

fn next_name() -> String {
    // Put a thousand files in each folder, because partners' folders are of limited size too.
    let number = NAMES.fetch_add(1, Ordering::Relaxed);
    format!("{}/{number}.bin", number / 1000)
}

/// Uploads 64 KiB files with 1 and with 32 clients, spread over the nodes, on persistent connections.
pub(super) async fn small_files(
    testbed: &Testbed,
    arguments: &FiguresArguments,
    collector: &mut Collector,
) -> Result<()> {
    for clients in [1usize, 32] {
        let runs =
            repeat(&arguments.run, async |duration| upload_small_files(testbed, clients, duration).await).await?;
        add_requests(collector, format!("uploads of 64 KiB, {clients} clients"), &runs);
    }
    Ok(())
}

pub(crate) async fn upload_small_files(testbed: &Testbed, clients: usize, duration: Duration) -> Result<Requests> {
    upload_files_of(testbed, SMALL_BYTES, clients, duration).await
}

/// Like [`upload_small_files`], with files of this size.
pub(crate) async fn upload_files_of(
    testbed: &Testbed,
    bytes: usize,
    clients: usize,
    duration: Duration,
) -> Result<Requests> {
    let body = contents(bytes);
    let partners = Partner::many(testbed, clients, PLAIN_ACCOUNT);
    repeat_for(duration, testbed.process_ids(), partners, move |partner: Arc<Partner>, _| {
        let body = body.clone();
        async move { partner.put(&next_name(), body).await }
    })
    .await
}

/// Uploads one large file and downloads it through another node.
pub(super) async fn large_file(
    testbed: &Testbed,
    arguments: &FiguresArguments,
    collector: &mut Collector,
) -> Result<()> {
    let mut up = Vec::new();
    let mut down = Vec::new();
    for run in 0..arguments.run.runs {
        let name = format!("large-{run}.bin");
        up.push(upload_large(testbed, 1, &name, arguments.large_mib).await?);
        down.push(download_large(testbed, 2, &name, arguments.large_mib).await?);
        remove_large(testbed, 2, &name).await?;
    }
    let name = format!("large upload of {} MiB, 2 replicas", arguments.large_mib);
    collector.add(Figure::of(name, "MB/s", up));
    collector.add(Figure::of("large download", "MB/s", down));
    Ok(())
}

fn request(testbed: &Testbed, node: usize, method: Method, name: &str) -> Result<RequestBuilder> {
    let url = format!("{}/files/{name}", testbed.node(node).transfer_url());
    Ok(testbed.client()?.request(method, url).basic_auth(PLAIN_ACCOUNT, Some(PASSWORD)))
}

/// Returns the rate in MB/s.
pub(crate) async fn upload_large(testbed: &Testbed, node: usize, name: &str, mib: u64) -> Result<f64> {
    let chunk = Bytes::from((0..CHUNK_BYTES).map(|at| (at * 131 % 241) as u8).collect::<Vec<u8>>());
    let body = stream::iter((0..mib).map(move |_| Ok::<_, std::io::Error>(chunk.clone())));
    let request = request(testbed, node, Method::PUT, name)?.header("content-length", mib << 20);
    let begun = Instant::now();
    let answer = request.body(reqwest::Body::wrap_stream(body)).send().await?;
    let status = answer.status();
    ensure!(status.is_success(), "the upload was refused: {status} {}", answer.text().await?);
    Ok((mib << 20) as f64 / 1e6 / begun.elapsed().as_secs_f64())
}

/// Returns the rate in MB/s.
pub(crate) async fn download_large(testbed: &Testbed, node: usize, name: &str, mib: u64) -> Result<f64> {
    let request = request(testbed, node, Method::GET, name)?;
    let total = mib << 20;
    let begun = Instant::now();
    let mut answer = request.send().await?.error_for_status()?;
    let mut length = 0;
    while let Some(bytes) = answer.chunk().await? {
        length += bytes.len() as u64;
    }
    ensure!(length == total, "downloaded {length} of {total} bytes");
    Ok(total as f64 / 1e6 / begun.elapsed().as_secs_f64())
}

pub(crate) async fn remove_large(testbed: &Testbed, node: usize, name: &str) -> Result<()> {
    let answer = request(testbed, node, Method::DELETE, name)?.send().await?;
    answer.error_for_status().map(drop).context("the file could not be removed")
}

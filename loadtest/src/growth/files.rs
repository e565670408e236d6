//! Creates many 1 KiB files in folders of a thousand, and measures uploads and downloads by 32 clients across all nodes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::clients::{repeat_for, share_out};
use crate::partner::{Partner, contents};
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

pub(super) async fn add(testbed: &Testbed, count: u64) -> Result<()> {
    let body = contents(FILE_BYTES);
    let partners = Partner::many(testbed, CLIENTS_WHILE_IT_GROWS, PLAIN_ACCOUNT);
    share_out("files", count, partners, move |partner, number| {
        let body = body.clone();
        async move { partner.put(&path("grown", number), body).await }
    })
    .await
}

/// Returns uploads per second.
pub(super) async fn upload_for(testbed: &Testbed, duration: Duration) -> Result<f64> {
    let body = contents(FILE_BYTES);
    let partners = Partner::many(testbed, CLIENTS, PLAIN_ACCOUNT);
    let upload = move |partner: Arc<Partner>, _| {
        let name = path("measured", MEASURED.fetch_add(1, Ordering::Relaxed));
        let body = body.clone();
        async move { partner.put(&name, body).await }
    };
    Ok(repeat_for(duration, testbed.process_ids(), partners, upload).await?.rate)
}

/// Returns downloads per second, spread over all `count` files that were added.
pub(super) async fn download_for(testbed: &Testbed, count: u64, duration: Duration) -> Result<f64> {
    let body = contents(FILE_BYTES);
    let partners = Partner::many(testbed, CLIENTS, PLAIN_ACCOUNT);
    let turns = Arc::new(AtomicU64::new(0));
    let download = move |partner: Arc<Partner>, _| {
        let name = path("grown", turns.fetch_add(1, Ordering::Relaxed).wrapping_mul(STRIDE) % count);
        let body = body.clone();
        async move {
            ensure!(partner.get(&name).await? == body, "the download of {name} differs from the upload");
            Ok(())
        }
    };
    Ok(repeat_for(duration, testbed.process_ids(), partners, download).await?.rate)
}

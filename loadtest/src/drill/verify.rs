//! Reads acknowledged files back from the cluster, and looks for acknowledged payments at the site.

use std::fmt;
use std::time::{Duration, Instant};

use anyhow::Result;
use flotilla_local_cluster::wait_until;
use futures::{StreamExt, stream};

use super::partners::{PAYMENTS, Upload};
use super::site::Inbox;
use crate::histories::clients::{AccessPath, Client, Protocol};
use crate::report::drill::Verified;
use crate::run::Target;

/// Few, because the partners' waits are measured meanwhile.
const CONCURRENT_READS: usize = 4;
const READ_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// The time for the schedule to send a file, including a run that must be taken over from a lost node.
const SEND_DEADLINE: Duration = Duration::from_secs(90);

/// An acknowledged file that cannot be read, or has other bytes.
pub(super) struct Finding<'a> {
    pub(super) upload: &'a Upload,
    pub(super) has_other_bytes: bool,
    pub(super) reason: String,
}

impl fmt::Display for Finding<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} ({})", self.upload.name, self.reason)
    }
}

pub(super) fn compare(upload: &Upload, bytes: &[u8]) -> Result<(), String> {
    let mut comparison = upload.contents.compare();
    comparison.feed(bytes)?;
    comparison.end()
}

/// Reads the `uploads` through `nodes` in turn, and returns those that cannot be read or differ. A failed
/// read is repeated until `patience` has passed since the start, so that many lost files do not each cause a wait.
pub(super) async fn unreadable<'a>(
    target: &Target,
    nodes: &[u16],
    uploads: &[&'a Upload],
    patience: Duration,
) -> Vec<Finding<'a>> {
    let until = Instant::now() + patience;
    let reads = uploads.iter().copied().enumerate().map(|(turn, upload)| {
        let path = AccessPath { protocol: Protocol::Https, node: nodes[turn % nodes.len()] };
        read_back(target, path, upload, until)
    });
    let outcomes: Vec<_> = stream::iter(reads).buffered(CONCURRENT_READS).collect().await;
    outcomes.into_iter().flatten().collect()
}

async fn read_back<'a>(target: &Target, path: AccessPath, upload: &'a Upload, until: Instant) -> Option<Finding<'a>> {
    loop {
        let download =
            async { Client::log_in(target, path, upload.partner.account).await?.download(&upload.name).await };
        let reason = match tokio::time::timeout(READ_TIMEOUT, download).await {
            Ok(Ok(bytes)) => {
                return compare(upload, &bytes).err().map(|reason| Finding { upload, has_other_bytes: true, reason });
            }
            Ok(Err(failure)) => format!("{path}: {failure}"),
            Err(_) => format!("{path}: no response within {READ_TIMEOUT:?}"),
        };
        if Instant::now() >= until {
            return Some(Finding { upload, has_other_bytes: false, reason });
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

/// Verifies each of the `uploads`: a file in the cluster through `nodes`, and a payment at the site.
pub(super) async fn uploads(
    target: &Target,
    nodes: &[u16],
    inbox: &mut Inbox,
    uploads: &[&Upload],
) -> Result<Verified> {
    let (payments, files): (Vec<&Upload>, Vec<&Upload>) =
        uploads.iter().copied().partition(|upload| upload.partner.account == PAYMENTS);
    let lost = unreadable(target, nodes, &files, READ_TIMEOUT).await;
    let arrived = wait_until("the payments are at the site", SEND_DEADLINE, async || {
        let refreshed = inbox.refresh();
        Ok((refreshed.is_err() || payments.iter().all(|upload| inbox.has(upload))).then_some(refreshed))
    });
    // After a timeout, the missing payments are named below.
    arrived.await.unwrap_or(Ok(()))?;
    Ok(Verified {
        files: files.len() as u64,
        files_lost: lost.iter().map(Finding::to_string).collect(),
        sends: payments.len() as u64,
        sends_lost: payments.iter().filter_map(|upload| inbox.problem_of(upload)).collect(),
        sends_duplicated: inbox.take_duplicates(),
    })
}

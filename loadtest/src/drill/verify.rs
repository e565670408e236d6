//! Reads acknowledged files back from the cluster, and looks for acknowledged payments at the site.

use std::collections::BTreeSet;
use std::fmt;
use std::time::{Duration, Instant};

use anyhow::Result;
use flotilla_local_cluster::wait_until;
use futures::{StreamExt, stream};

use super::partners::{PAYMENTS, Upload};
use super::site::{Inbox, SEND_DEADLINE};
use crate::driver::Target;
use crate::histories::clients::{AccessPath, Client, Protocol};
use crate::report::drill::Verified;

/// Few, because the partners' waits are measured meanwhile.
const CONCURRENT_READS: usize = 4;
const READ_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// An acknowledged file that cannot be read, or has other bytes.
#[derive(Clone)]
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

/// The result of reading files back.
pub(super) struct ReadBack<'a> {
    pub(super) findings: Vec<Finding<'a>>,
    /// Intact files whose first read failed, with that failure.
    pub(super) late: Vec<Finding<'a>>,
}

/// Reads the `uploads` through `nodes` in turn. Failed reads are repeated until `patience` has passed, so that many lost files do not each
/// cause a wait.
pub(super) async fn read_back<'a>(
    target: &Target,
    nodes: &[u16],
    uploads: &[&'a Upload],
    patience: Duration,
) -> ReadBack<'a> {
    let first = read_once(target, nodes, uploads.iter().copied()).await;
    let until = Instant::now() + patience;
    let (mut findings, failed): (Vec<_>, Vec<_>) = first.into_iter().partition(|finding| finding.has_other_bytes);
    let mut unread = failed.clone();
    while !unread.is_empty() && Instant::now() < until {
        tokio::time::sleep(RETRY_PAUSE).await;
        let again = read_once(target, nodes, unread.iter().map(|finding| finding.upload)).await;
        let (changed, failed_again): (Vec<_>, Vec<_>) = again.into_iter().partition(|finding| finding.has_other_bytes);
        findings.extend(changed);
        unread = failed_again;
    }
    findings.extend(unread);
    let lost: BTreeSet<&str> = findings.iter().map(|finding| finding.upload.name.as_str()).collect();
    let late = failed.into_iter().filter(|finding| !lost.contains(finding.upload.name.as_str())).collect();
    ReadBack { findings, late }
}

/// Each file is always read through the same node, so that a node that cannot serve it is not excused by another.
async fn read_once<'a>(target: &Target, nodes: &[u16], uploads: impl Iterator<Item = &'a Upload>) -> Vec<Finding<'a>> {
    let reads = uploads.map(|upload| {
        let turn: usize = upload.name.bytes().map(usize::from).sum();
        read(target, AccessPath { protocol: Protocol::Https, node: nodes[turn % nodes.len()] }, upload)
    });
    let outcomes: Vec<_> = stream::iter(reads).buffered(CONCURRENT_READS).collect().await;
    outcomes.into_iter().flatten().collect()
}

async fn read<'a>(target: &Target, path: AccessPath, upload: &'a Upload) -> Option<Finding<'a>> {
    let download = async { Client::log_in(target, path, upload.partner.account).await?.download(&upload.name).await };
    let (has_other_bytes, reason) = match tokio::time::timeout(READ_TIMEOUT, download).await {
        Ok(Ok(bytes)) => (true, compare(upload, &bytes).err()?),
        Ok(Err(failure)) => (false, format!("{path}: {failure}")),
        Err(_) => (false, format!("{path}: no response within {READ_TIMEOUT:?}")),
    };
    Some(Finding { upload, has_other_bytes, reason })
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
    let ReadBack { findings, late } = read_back(target, nodes, &files, READ_TIMEOUT).await;
    let arrived = wait_until("the payments are at the site", SEND_DEADLINE, async || {
        let refreshed = inbox.refresh();
        Ok((refreshed.is_err() || payments.iter().all(|upload| inbox.has(upload))).then_some(refreshed))
    });
    // After a timeout, the missing payments are named below.
    arrived.await.unwrap_or(Ok(()))?;
    Ok(Verified {
        files: files.len() as u64,
        files_lost: findings.iter().map(Finding::to_string).collect(),
        files_late: late.iter().map(Finding::to_string).collect(),
        sends: payments.len() as u64,
        sends_lost: payments.iter().filter_map(|upload| inbox.problem_of(upload)).collect(),
        sends_duplicated: inbox.take_duplicates(),
    })
}

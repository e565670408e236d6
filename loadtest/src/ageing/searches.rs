//! Measures searches and receipts for files of all ages, and the disk space of their records.

use std::time::Instant;

use anyhow::{Result, bail, ensure};
use flotilla_api::{ActivityQuery, RecordGap, RecordGapCause, TransferQuery};
use flotilla_bank::{Bank, BankFile};
use flotilla_client::Client;

use super::cluster::{histories, running_nodes};
use super::goals::{Goals, Limit};
use super::verify::first_kept_file;
use crate::driver::Target;
use crate::report::run::Check;
use crate::run::examples;
use crate::statistics::Figure;

/// The number of files that are looked up in each way, unless the bank is tiny.
const FILES_MAX: u64 = 9;

#[derive(Clone, Copy)]
enum Lookup {
    Name,
    Account,
    Checksum,
    Download,
    Receipt,
}

impl Lookup {
    const ALL: [Self; 5] = [Self::Name, Self::Account, Self::Checksum, Self::Download, Self::Receipt];

    fn name(self) -> &'static str {
        match self {
            Self::Name => "search by part of a name",
            Self::Account => "search by account",
            Self::Checksum => "search by checksum",
            Self::Download => "search for a download",
            Self::Receipt => "receipt",
        }
    }

    /// Fails unless the answer has the file. A search includes all its pages, so it also proves that nothing else matches.
    async fn find(self, node: &Client, file: &BankFile) -> Result<()> {
        let id = file.transfer_id();
        let any = TransferQuery::default();
        let mut query = match self {
            Self::Name => TransferQuery { contains: Some(file.reference()), ..any },
            Self::Checksum => TransferQuery { sha256: Some(file.sha256.to_string()), ..any },
            Self::Account => {
                let until = Some(flotilla_api::from_ms(file.at_ms + 1));
                let page =
                    node.transfers(&TransferQuery { account: Some(file.account.to_string()), until, ..any }).await?;
                ensure!(page.items.iter().any(|row| row.id == id), "the first page lacks it");
                return Ok(());
            }
            Self::Download => return find_download(node, file).await,
            Self::Receipt => {
                let receipt = node.transfer_receipt(id.0).await?;
                let checksum = file.sha256.to_string();
                ensure!(String::from_utf8_lossy(&receipt).contains(&checksum), "the receipt lacks its checksum");
                return Ok(());
            }
        };
        let mut found = Vec::new();
        loop {
            let page = node.transfers(&query).await?;
            ensure_covered(&page.gaps)?;
            found.extend(page.items.iter().map(|row| row.id));
            query.cursor = page.next_cursor;
            if query.cursor.is_none() {
                ensure!(found == [id], "the search returned {found:?}");
                return Ok(());
            }
        }
    }
}

/// A quick answer that leaves out segments does not count.
fn ensure_covered(gaps: &[RecordGap]) -> Result<()> {
    use RecordGapCause::{Restore, Retention, Stopped};
    match gaps.iter().find(|gap| !matches!(gap.cause, Restore | Retention | Stopped)) {
        Some(gap) => bail!("{}", gap.detail),
        None => Ok(()),
    }
}

async fn find_download(node: &Client, file: &BankFile) -> Result<()> {
    // The verification of an earlier run may have downloaded the file again.
    let until = Some(flotilla_api::from_ms(file.at_ms + 60_000));
    let mut query = ActivityQuery { contains: Some(file.reference()), until, ..ActivityQuery::default() };
    loop {
        let page = node.activity(&query).await?;
        if page.items.iter().any(|row| row.kind == "download" && row.account == file.account.as_str()) {
            return Ok(());
        }
        query.cursor = page.next_cursor;
        ensure!(query.cursor.is_some(), "the search did not return it");
    }
}

/// Each lookup has other files and takes the nodes in turn, so that none finds its records in a cache.
pub(super) async fn measure(target: &Target, bank: &Bank, goals: &mut Goals) -> Result<Check> {
    let nodes = running_nodes(target);
    let first = first_kept_file(bank)?;
    let mut wrong = Vec::new();
    let files = (bank.files / 1000).clamp(3, FILES_MAX);
    let lookups = files * Lookup::ALL.len() as u64;
    for (offset, lookup) in (0..).zip(Lookup::ALL) {
        let mut seconds = Vec::new();
        for (turn, node) in (0..files).zip(nodes.iter().cycle()) {
            let file = bank.file(first + (turn * Lookup::ALL.len() as u64 + offset) * (bank.files - first) / lookups);
            let begun = Instant::now();
            let found = lookup.find(node, &file).await;
            seconds.push(begun.elapsed().as_secs_f64());
            wrong.extend(found.err().map(|error| format!("{} for {}: {error:#}", lookup.name(), file.path)));
        }
        let slowest_ms = Figure::of("", "", seconds).max * 1000.0;
        goals.add(&format!("{}, slowest of {files}", lookup.name()), slowest_ms, "ms", Limit::AtMost(1000.0));
    }
    let detail = if wrong.is_empty() { format!("{lookups} lookups") } else { examples(&wrong) };
    Ok(Check { name: "searches and receipts find files of every age".to_owned(), passed: wrong.is_empty(), detail })
}

/// Counts one copy of the segments, and the largest index.
pub(super) async fn measure_disk(target: &Target, goals: &mut Goals) -> Result<()> {
    let name = "disk for a record, with its index";
    match histories(&running_nodes(target)).await?.into_iter().max_by_key(|history| history.index_bytes) {
        Some(history) if history.records > 0 => {
            let bytes = (history.bytes + history.index_bytes) as f64 / history.records as f64;
            goals.add(name, bytes, "bytes", Limit::AtMost(300.0));
        }
        _ => goals.skip(name, "all records are still in memory"),
    }
    Ok(())
}

//! Checks the generated files and records after the loss. All files are counted; those of some accounts are compared one by one.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use anyhow::{Context, Result, ensure};
use flotilla_api::ActivityQuery;
use flotilla_bank::{Bank, BankFile};
use flotilla_client::Client;
use futures::{StreamExt, TryStreamExt, stream};

use super::cluster::{histories, running_nodes};
use crate::collector::progress;
use crate::driver::Target;
use crate::report::run::Check;
use crate::run::transfers_of;
use crate::testbed::PASSWORD;

/// The number of accounts whose files and records are all read.
const ACCOUNTS: u64 = 20;
const DOWNLOADS_AT_ONCE: usize = 8;

/// The first file whose records are too young to expire. In a kept cluster, this moves on with each day.
pub(super) fn first_kept_file(bank: &Bank) -> Result<u64> {
    let now_ms = u64::try_from(jiff::Timestamp::now().as_millisecond())?;
    let since_ms = now_ms.saturating_sub(Bank::HISTORY_MS + 3_600_000);
    let first = (0..bank.files).find(|number| bank.arrival_ms(*number) >= since_ms);
    first.context("all records of this cluster have expired: generate a new one")
}

/// The number of files of each account.
pub(super) async fn stored_files(node: &Client) -> Result<HashMap<String, u64>> {
    Ok(node.accounts().await?.into_iter().map(|account| (account.name, account.used_files)).collect())
}

pub(super) async fn generated(target: &Target, bank: &Bank) -> [Check; 4] {
    progress("reading the generated files and records");
    let count = ACCOUNTS.min(bank.accounts / 2);
    // The busiest accounts have the lowest numbers, and would take minutes.
    let mut sample: BTreeMap<u64, Vec<BankFile>> =
        (1..=count).map(|place| (place * bank.accounts / count - 1, Vec::new())).collect();
    let mut counts = vec![0; bank.accounts as usize];
    for number in 0..bank.files {
        let owner = bank.owner_of(number);
        counts[owner as usize] += 1;
        if let Some(files) = sample.get_mut(&owner) {
            files.push(bank.file(number));
        }
    }
    let sample: Vec<Vec<BankFile>> = sample.into_values().collect();
    [
        Check::of("every account has its generated files", count_files(target, bank, &counts).await),
        Check::of("the history has lost no record", count_records(target).await),
        Check::of("the records of sampled accounts are complete", read_records(target, bank, &sample).await),
        Check::of("the files of sampled accounts are unchanged", read_files(target, &sample).await),
    ]
}

async fn count_files(target: &Target, bank: &Bank, counts: &[u64]) -> Result<String> {
    for node in running_nodes(target) {
        let stored = stored_files(node).await?;
        for (number, count) in (0..).zip(counts) {
            let account = bank.account(number);
            let found = stored.get(account.as_str()).copied().unwrap_or(0);
            ensure!(found >= *count, "{account} has {found} files instead of {count}");
        }
    }
    Ok(format!("{} files of {} accounts were counted", bank.files, bank.accounts))
}

async fn count_records(target: &Target) -> Result<String> {
    let mut records = 0;
    for history in histories(&running_nodes(target)).await? {
        ensure!(history.lost_records == 0, "{} records were never written", history.lost_records);
        ensure!(history.damaged_segments.is_empty(), "damaged segments: {}", history.damaged_segments.join(", "));
        records = history.records;
    }
    Ok(format!("{records} records are in segments, and no segment is damaged"))
}

async fn read_records(target: &Target, bank: &Bank, sample: &[Vec<BankFile>]) -> Result<String> {
    let nodes = running_nodes(target);
    let first = first_kept_file(bank)?;
    let mut records = 0;
    for (files, node) in sample.iter().zip(nodes.iter().cycle()) {
        let Some(account) = files.first().map(|file| file.account.as_str()) else { continue };
        let transfers: HashMap<_, _> =
            transfers_of(node, account).await?.into_iter().map(|row| (row.id, row.sha256)).collect();
        let activity = activity_of(node, account).await?;
        for file in files.iter().filter(|file| file.number >= first) {
            let is_recorded = transfers.get(&file.transfer_id()) == Some(&file.sha256.to_string());
            ensure!(is_recorded, "the transfer of {account}'s file {} is missing", file.path);
            for row in file.activity() {
                let kind = row.kind.name();
                let is_recorded = activity.contains(&(flotilla_api::from_ms(row.at_ms), kind.to_owned()));
                ensure!(is_recorded, "the {kind} for {account}'s file {} is missing", file.path);
            }
            records += Bank::RECORDS_PER_FILE;
        }
    }
    Ok(format!("{records} records of {} accounts were found", sample.len()))
}

/// The time and the kind of each row.
async fn activity_of(node: &Client, account: &str) -> Result<BTreeSet<(jiff::Timestamp, String)>> {
    let mut query = ActivityQuery { account: Some(account.to_owned()), limit: Some(1000), ..ActivityQuery::default() };
    let mut rows = BTreeSet::new();
    loop {
        let page = node.activity(&query).await?;
        rows.extend(page.items.into_iter().map(|row| (row.at, row.kind)));
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            return Ok(rows);
        }
    }
}

pub(super) async fn download(target: &Target, gateway: &str, file: &BankFile) -> Result<()> {
    let request = target.http().get(format!("{gateway}/files/{}", file.path.as_str()));
    let answer = request.basic_auth(&file.account, Some(PASSWORD)).send().await?.error_for_status()?;
    ensure!(answer.bytes().await? == file.contents, "{}'s file {} has other contents", file.account, file.path);
    Ok(())
}

async fn read_files(target: &Target, sample: &[Vec<BankFile>]) -> Result<String> {
    let nodes = target.entrances();
    for (files, node) in sample.iter().zip(nodes.iter().cycle()) {
        let Some((first, rest)) = files.split_first() else { continue };
        // Only the first request hashes the password.
        download(target, &node.gateway, first).await?;
        let downloads = stream::iter(rest).map(|file| download(target, &node.gateway, file));
        downloads.buffer_unordered(DOWNLOADS_AT_ONCE).try_collect::<()>().await?;
    }
    let files: usize = sample.iter().map(Vec::len).sum();
    Ok(format!("{files} files of {} accounts were read back and compared", sample.len()))
}

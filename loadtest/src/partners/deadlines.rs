//! Verifies that the files of each account are counted, and that its deadline is judged.

use std::time::Duration;

use anyhow::{Result, ensure};
use flotilla_api::{DeadlineView, DeadlinesQuery, ExpectationOwnerQuery, ExpectationSettings};
use flotilla_local_cluster::wait_until;
use jiff::{SignedDuration, Timestamp};

use super::{PartnersArguments, account};
use crate::clients::share_out;
use crate::collector::{Collector, progress};
use crate::statistics::Figure;
use crate::testbed::Testbed;

pub(super) const EXPECTATION: &str = "daily";
const PATIENCE: Duration = Duration::from_secs(300);
const PAGE_ROWS: usize = 1000;

async fn set_all(testbed: &Testbed, accounts: u64, cron: String) -> Result<()> {
    let folder = Some("in".to_owned());
    let names = vec!["*.csv".to_owned()];
    let time_zone = Some("UTC".to_owned());
    let settings = ExpectationSettings { folder, names, time_zone, cron: Some(cron), ..ExpectationSettings::default() };
    share_out("expectations", accounts, testbed.administrators(), move |client, number| {
        let owner = ExpectationOwnerQuery { account: Some(account(number)), group: None };
        let settings = settings.clone();
        async move {
            client.put_expectation(&owner, EXPECTATION, &settings, None).await?;
            Ok(())
        }
    })
    .await
}

/// Waits until each account has a row that `is_ready`, and returns the rows in the order of the accounts.
async fn wait_for_all(
    testbed: &Testbed,
    accounts: u64,
    what: &str,
    is_ready: impl Fn(u64, &DeadlineView) -> bool,
) -> Result<Vec<DeadlineView>> {
    let client = testbed.administrator(0)?;
    let mut rows = Vec::new();
    while (rows.len() as u64) < accounts {
        let first = rows.len() as u64;
        let query = DeadlinesQuery { cursor: Some(first), limit: Some(PAGE_ROWS), ..DeadlinesQuery::default() };
        let page = wait_until(what, PATIENCE, async || {
            let page = client.deadlines(&query).await?.items;
            let is_whole = page.len() as u64 == (accounts - first).min(PAGE_ROWS as u64);
            let are_ready =
                page.iter().zip(first..).all(|(row, number)| row.account == account(number) && is_ready(number, row));
            Ok((is_whole && are_ready).then_some(page))
        });
        rows.extend(page.await?);
    }
    Ok(rows)
}

/// The deadline is twelve hours away, so that it does not pass during the measurement.
pub(super) fn distant_deadline() -> String {
    (Timestamp::now() + SignedDuration::from_hours(12)).strftime("%-M %-H * * *").to_string()
}

pub(super) async fn wait_until_planned(testbed: &Testbed, arguments: &PartnersArguments) -> Result<()> {
    wait_for_all(testbed, arguments.accounts, "each deadline is planned", |_, row| row.due_at.is_some()).await?;
    Ok(())
}

pub(super) async fn check_counted(testbed: &Testbed, arguments: &PartnersArguments) -> Result<()> {
    let uploaders = arguments.uploader_numbers();
    let is_counted = |number: u64, row: &DeadlineView| {
        let expected =
            if uploaders.binary_search(&number).is_ok() { ("met", arguments.files_of_each()) } else { ("waiting", 0) };
        (row.state.as_str(), row.files.len() as u64) == expected
    };
    wait_for_all(testbed, arguments.accounts, "each upload counts for its deadline", is_counted).await?;
    Ok(())
}

/// Moves the deadlines close. They recur, so it does not matter how long the change takes.
pub(super) async fn check_judged(
    testbed: &Testbed,
    arguments: &PartnersArguments,
    collector: &mut Collector,
) -> Result<()> {
    progress("waiting for the deadlines to pass");
    let cron = if arguments.accounts <= PAGE_ROWS as u64 { "*/5 * * * * *" } else { "* * * * *" };
    set_all(testbed, arguments.accounts, cron.to_owned()).await?;
    let rows =
        wait_for_all(testbed, arguments.accounts, "each deadline is judged", |_, row| !row.results.is_empty()).await?;
    let uploaders = arguments.uploader_numbers();
    let mut met = 0_u64;
    for (row, number) in rows.iter().zip(0_u64..) {
        let first = row.results.last().map_or("", |result| result.state.as_str());
        let expected = if uploaders.binary_search(&number).is_ok() { "met" } else { "missing" };
        ensure!(first == expected, "the first deadline of {} is {first} instead of {expected}", row.account);
        met += u64::from(first == "met");
    }
    collector.add(Figure::of("deadlines met", "", vec![met as f64]));
    collector.add(Figure::of("deadlines missing", "", vec![(rows.len() as u64 - met) as f64]));
    Ok(())
}

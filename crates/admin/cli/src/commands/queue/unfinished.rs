//! Names the waiting work after an account was disabled or removed, or its routes or files were deleted.
//!
//! The change has already been made, so a failure to list the events is ignored.

use std::collections::BTreeSet;

use flotilla_api::{EventQuery, FileName, TransferQuery};
use flotilla_client::Client;

use super::select;
use crate::list::PAGE_ROWS;
use crate::output::remark;

/// Events of applications are left out, because they deliver no files.
fn file_events_of(account: &str) -> EventQuery {
    EventQuery { account: Some(account.to_owned()), kind: Some("file.*".to_owned()), ..EventQuery::default() }
}

pub(in crate::commands) async fn remark_on_events_of_account(client: &Client, account: &str) {
    remark_on_awaited_runs(client, Some(account)).await;
    let ids = select::ids(client, file_events_of(account), usize::MAX, |_| {}).await.unwrap_or_default();
    let events = match ids.len() {
        0 => return,
        1 => "1 unfinished event of this account will be held before it delivers".to_owned(),
        count => format!("{count} unfinished events of this account will be held before they deliver"),
    };
    remark(&format!("{events}: see 'flotilla queue list --account {account}'"));
}

/// `account` is `None` for a shared route, whose members are no longer known.
pub(in crate::commands) async fn remark_on_work_of_removed_route(client: &Client, account: Option<&str>) {
    remark_on_awaited_runs(client, account).await;
    let query = EventQuery { account: account.map(str::to_owned), limit: Some(1), ..file_events_of("") };
    if client.events(&query).await.is_ok_and(|page| !page.items.is_empty()) {
        remark(&format!(
            "unfinished events keep their steps, and still deliver unless you cancel them: see 'flotilla queue list{}'",
            account_flag(account)
        ));
    }
}

async fn remark_on_awaited_runs(client: &Client, account: Option<&str>) {
    let query = TransferQuery {
        account: account.map(str::to_owned),
        state: Some("awaits-run".to_owned()),
        limit: Some(1),
        ..TransferQuery::default()
    };
    if client.transfers(&query).await.is_ok_and(|page| !page.items.is_empty()) {
        remark(&format!(
            "files wait for a schedule or a trigger, and stay undelivered until a run takes them: \
             see 'flotilla transfer list --state awaits-run{}'",
            account_flag(account)
        ));
    }
}

fn account_flag(account: Option<&str>) -> String {
    account.map(|name| format!(" --account {name}")).unwrap_or_default()
}

/// Runs with several files are not counted, because their events have no path.
pub(in crate::commands) async fn remark_on_events_of_files(client: &Client, account: &str, files: &[FileName]) {
    let paths: BTreeSet<&str> = files.iter().map(|file| file.path.trim_start_matches('/')).collect();
    let mut query = EventQuery { limit: Some(PAGE_ROWS), ..file_events_of(account) };
    let mut count = 0;
    loop {
        let Ok(page) = client.events(&query).await else { return };
        count +=
            page.items.iter().filter(|event| event.path.as_deref().is_some_and(|path| paths.contains(path))).count();
        query.cursor = page.next_cursor;
        if query.cursor.is_none() {
            break;
        }
    }
    if count > 0 {
        let events = if count == 1 { "event" } else { "events" };
        remark(&format!(
            "the deleted files have {count} unfinished {events}. Only a route with a guard holds them before delivery: \
             see 'flotilla queue list --account {account}'"
        ));
    }
}

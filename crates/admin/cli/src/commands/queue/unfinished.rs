//! Names the waiting work after an account was disabled or removed, or its files were deleted.
//!
//! The change has already been made, so a failure to list the events is ignored.

use std::collections::BTreeSet;

use flotilla_api::{EventQuery, FileName};
use flotilla_client::Client;

use super::select;
use crate::list::PAGE_ROWS;
use crate::output::remark;

/// Events of applications are left out, because they deliver no files.
fn file_events_of(account: &str) -> EventQuery {
    EventQuery { account: Some(account.to_owned()), kind: Some("file.*".to_owned()), ..EventQuery::default() }
}

pub(in crate::commands) async fn remark_on_events_of_account(client: &Client, account: &str) {
    let ids = select::ids(client, file_events_of(account), usize::MAX, |_| {}).await.unwrap_or_default();
    let events = match ids.len() {
        0 => return,
        1 => "1 unfinished event of this account will be held before it delivers".to_owned(),
        count => format!("{count} unfinished events of this account will be held before they deliver"),
    };
    remark(&format!("{events}: see 'flotilla queue list --account {account}'"));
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

//! Selects the events that a command applies to.

use anyhow::Result;
use flotilla_api::{EventQuery, from_ms, wording};
use flotilla_client::Client;

use super::call;
use crate::commands::queue::arguments::FilterArguments;

/// Converts the filters to a server query. Ages are relative to now.
pub(super) fn query(filter: &FilterArguments) -> EventQuery {
    let created_before = filter.older_than.map(|age| {
        from_ms(flotilla_clock::now_ms().saturating_sub(u64::try_from(age.as_millis()).unwrap_or(u64::MAX)))
    });
    EventQuery {
        limit: None,
        cursor: None,
        state: filter.state.as_deref().map(|state| wording::event_state_value(state).to_owned()),
        account: filter.account.clone(),
        lane: filter.lane.clone(),
        kind: filter.kind.clone(),
        reason: filter.reason.clone(),
        created_before,
    }
}

/// The ids of up to `limit` events. `found` is called periodically with the count so far.
pub(super) async fn ids(
    client: &Client,
    mut query: EventQuery,
    limit: usize,
    found: impl Fn(usize),
) -> Result<Vec<u64>> {
    let mut ids = Vec::new();
    loop {
        let page = call(client.event_ids(&query).await)?;
        ids.extend(page.items);
        found(ids.len());
        query.cursor = page.next_cursor;
        if query.cursor.is_none() || ids.len() >= limit {
            ids.truncate(limit);
            return Ok(ids);
        }
    }
}

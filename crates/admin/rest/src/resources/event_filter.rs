//! Event filters and searches. A search examines a bounded number of events at a time, and uses an index where possible.

use flotilla_api::{EventQuery, to_ms, wording};
use flotilla_model::{AccountName, EventId, EventRecord, EventState, KindPattern, LaneName, State, transfers};

use super::SCANNED_ROWS_MAX;
use crate::error::ApiError;
use crate::server::Scope;

const REASON_BYTES_MAX: usize = 256;

/// An event must match every condition that is set.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct EventFilter {
    /// One of [`EventState::NAMES`].
    pub(super) state: Option<&'static str>,
    pub(super) lane: Option<LaneName>,
    account: Option<AccountName>,
    kind: Option<KindPattern>,
    /// The search text, in lower case.
    reason: Option<String>,
    created_before_ms: Option<u64>,
    /// The accounts whose events the caller may see.
    pub(super) scope: Scope,
}

impl EventFilter {
    pub(super) fn read(query: &EventQuery, scope: Scope) -> Result<Self, ApiError> {
        Ok(Self {
            state: query.state.as_deref().map(state_name).transpose()?,
            lane: read("lane", query.lane.as_deref(), LaneName::parse)?,
            account: read("account", query.account.as_deref(), AccountName::parse)?,
            kind: read("kind", query.kind.as_deref(), KindPattern::parse)?,
            reason: query.reason.as_deref().map(reason).transpose()?,
            created_before_ms: query.created_before.map(to_ms),
            scope,
        })
    }

    pub(super) fn matches(&self, state: &State, row: &EventRecord) -> bool {
        let is_in_lane = |name: &LaneName| state.queue.lanes().get(&row.lane).is_some_and(|lane| lane.name == *name);
        let has_reason = |part: &String| {
            transfers::reason_of(state, row)
                .is_some_and(|reason| self.scope.view(state).text_of_run(row.id, &reason).to_lowercase().contains(part))
        };
        self.scope.covers(&row.account)
            && self.state.is_none_or(|name| row.state.name() == name)
            && self.account.as_ref().is_none_or(|account| row.account == *account)
            && self.created_before_ms.is_none_or(|before_ms| row.created_ms < before_ms)
            && self.kind.as_ref().is_none_or(|kind| kind.matches(row.kind.name()))
            && self.lane.as_ref().is_none_or(is_in_lane)
            && self.reason.as_ref().is_none_or(has_reason)
    }
}

fn read<T, E: std::fmt::Display>(
    field: &str,
    text: Option<&str>,
    parse: impl Fn(&str) -> Result<T, E>,
) -> Result<Option<T>, ApiError> {
    text.map(parse).transpose().map_err(|error| ApiError::invalid(field, error.to_string()))
}

fn state_name(text: &str) -> Result<&'static str, ApiError> {
    EventState::NAMES.into_iter().find(|name| *name == wording::event_state_value(text)).ok_or_else(|| {
        let words = EventState::NAMES.map(wording::event_state).map(|word| word.replace(' ', "-"));
        ApiError::invalid("state", "unknown event state").remedy(format!("use one of {}", words.join(", ")))
    })
}

fn reason(text: &str) -> Result<String, ApiError> {
    if (1..=REASON_BYTES_MAX).contains(&text.len()) {
        return Ok(text.to_lowercase());
    }
    Err(ApiError::invalid("reason", format!("the reason filter must have 1 to {REASON_BYTES_MAX} bytes")))
}

type Rows<'a> = Box<dyn Iterator<Item = &'a EventRecord> + 'a>;

/// Passes up to `limit` events after `cursor` to `found`, in id order, and examines at most [`SCANNED_ROWS_MAX`]. Returns the cursor from
/// which to continue, or `None` at the end.
pub(super) fn scan(
    state: &State,
    filter: &EventFilter,
    cursor: Option<u64>,
    limit: usize,
    mut found: impl FnMut(&EventRecord),
) -> Option<u64> {
    let from = EventId(cursor.unwrap_or(0).saturating_add(1));
    let mut rows = candidates(state, filter, from);
    let (mut last, mut count) = (None, 0);
    for row in rows.by_ref().take(SCANNED_ROWS_MAX) {
        last = Some(row.id.0);
        if filter.matches(state, row) {
            found(row);
            count += 1;
        }
        if count == limit {
            break;
        }
    }
    rows.next().and(last)
}

/// All matching events, in id order.
pub(super) fn all<'a>(state: &'a State, filter: &'a EventFilter) -> impl Iterator<Item = &'a EventRecord> + 'a {
    candidates(state, filter, EventId(0)).filter(|row| filter.matches(state, row))
}

/// The smallest superset of the matching events that the indexes can provide, starting at `from`.
fn candidates<'a>(state: &'a State, filter: &EventFilter, from: EventId) -> Rows<'a> {
    let lane = match &filter.lane {
        None => None,
        Some(name) => match state.queue.lane(name) {
            Some((id, _)) if state.queue.lane_counts(id).all() > 0 => Some(id),
            _ => return Box::new(std::iter::empty()),
        },
    };
    let queue = state.queue_statistics();
    match (filter.state, lane) {
        (Some("dead"), _) => Box::new(state.queue.dead_events(from)),
        (Some("outcome-unknown"), _) => Box::new(state.queue.events_with_unknown_outcome(from)),
        (Some(EventState::HELD), _) => Box::new(state.queue.held_events(from)),
        (Some("blocked"), _) if queue.blocked == 0 => Box::new(std::iter::empty()),
        (Some("leased"), _) if is_few(queue.leased) => in_order(state, from, state.queue.leased_events()),
        (Some("waiting"), _) if is_few(queue.waiting) => in_order(state, from, state.queue.waiting_events()),
        (Some("ready"), None) if queue.ready == 0 => Box::new(std::iter::empty()),
        (Some("ready"), Some(lane)) if is_few(state.queue.lane_counts(lane).ready) => {
            in_order(state, from, state.queue.ready_events_of(lane))
        }
        _ => Box::new(state.queue.events().range(from..)),
    }
}

/// Whether collecting and sorting `count` events is cheaper than scanning a page of all events.
fn is_few(count: u64) -> bool {
    count <= SCANNED_ROWS_MAX as u64
}

fn in_order<'a>(state: &'a State, from: EventId, ids: impl Iterator<Item = EventId>) -> Rows<'a> {
    let mut ids: Vec<EventId> = ids.filter(|id| *id >= from).collect();
    ids.sort_unstable();
    Box::new(ids.into_iter().filter_map(|id| state.queue.events().get(&id)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_filters_are_rejected_with_the_field_name() {
        let query = |set: fn(&mut EventQuery, String)| {
            move |text: &str| {
                let mut query = EventQuery::default();
                set(&mut query, text.to_owned());
                EventFilter::read(&query, Scope::All).map_err(|error| error.field)
            }
        };
        let state = query(|query, text| query.state = Some(text));
        let account = query(|query, text| query.account = Some(text));
        let lane = query(|query, text| query.lane = Some(text));
        let kind = query(|query, text| query.kind = Some(text));
        let reason = query(|query, text| query.reason = Some(text));
        for (refused, field) in [
            (state("done"), "state"),
            (state("Dead"), "state"),
            (account("a b"), "account"),
            (lane("../x"), "lane"),
            (kind("a*b"), "kind"),
            (kind(""), "kind"),
            (reason(""), "reason"),
            (reason(&"x".repeat(257)), "reason"),
        ] {
            assert_eq!(refused.unwrap_err().as_deref(), Some(field));
        }
        assert!(state("outcome-unknown").is_ok() && kind("file.received").is_ok() && kind("*").is_ok());
        assert_eq!(state("failed").unwrap().state, Some("dead"));
        assert_eq!(reason("REFUSED").unwrap().reason.as_deref(), Some("refused"));
    }
}

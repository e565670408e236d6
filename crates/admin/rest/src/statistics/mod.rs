//! Statistics computed from the transfer log and the event journal. No separate counters are stored, so the results cover only the entries
//! that are still retained. Each result states how far back its data is complete.

mod arrivals;
mod counts;

use std::collections::BTreeMap;

use flotilla_api::{EventCounts, Statistics, StatisticsView, TransferStatistics, from_ms};
use flotilla_model::{AccountName, EventState, JournalEntry, State, Transfer, TransferId};

pub use arrivals::Arrivals;
pub(crate) use arrivals::arrivals;
use counts::{add_events, add_transfers, count_event, count_transfer, is_counted};

/// The interval that one row covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Per {
    Hour,
    Day,
    Period,
}

impl Per {
    pub(crate) const ALL: [Self; 3] = [Self::Hour, Self::Day, Self::Period];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Hour => "hour",
            Self::Day => "day",
            Self::Period => "period",
        }
    }

    /// The start of the interval that contains the given time.
    fn begin_ms(self, at_ms: u64, since_ms: u64) -> u64 {
        match self {
            Self::Hour => at_ms - at_ms % 3_600_000,
            Self::Day => at_ms - at_ms % 86_400_000,
            Self::Period => since_ms,
        }
    }
}

/// The parameters of a statistics query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StatisticsSelection {
    pub(crate) since_ms: u64,
    pub(crate) until_ms: u64,
    pub(crate) per: Per,
}

/// Rows are in log order, but their times come from the nodes that proposed them. No row is missed as long as the clocks differ by less
/// than this.
const CLOCKS_DIFFER_MS: u64 = 600_000;
/// The maximum number of rows in a response, a few megabytes.
const ROWS_MAX: usize = 10_000;

/// The result has more rows than fit in a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TooManyRows {
    pub(crate) limit: usize,
}

type CountsByInterval<'a> = BTreeMap<(u64, &'a AccountName), (TransferStatistics, EventCounts)>;

/// Counts the activity of the selected accounts.
pub(crate) fn count(
    state: &State,
    wanted: &StatisticsSelection,
    is_wanted: impl Fn(&AccountName) -> bool,
) -> Result<Statistics, TooManyRows> {
    let mut counted = CountsByInterval::new();
    let is_within = |at_ms: u64| at_ms >= wanted.since_ms && at_ms < wanted.until_ms;
    let key = |at_ms: u64| wanted.per.begin_ms(at_ms, wanted.since_ms);
    let earliest_ms = wanted.since_ms.saturating_sub(CLOCKS_DIFFER_MS);
    let transfers = state.transfers.iter().rev().map(|(_, row)| row);
    let transfers = transfers.take_while(|row| row.stored_ms >= earliest_ms);
    for row in transfers.filter(|row| is_within(row.stored_ms) && is_wanted(&row.account) && is_counted(row)) {
        count_transfer(&mut counted.entry((key(row.stored_ms), &row.account)).or_default().0, row);
        if counted.len() > ROWS_MAX {
            return Err(TooManyRows { limit: ROWS_MAX });
        }
    }
    for entry in state.queue.journal().iter().filter(|entry| is_within(entry.published_ms) && is_wanted(&entry.account))
    {
        let needs_person =
            state.queue.events().get(&entry.id).is_some_and(|event| {
                matches!(event.state, EventState::Dead { .. } | EventState::OutcomeUnknown { .. })
            });
        count_event(&mut counted.entry((key(entry.published_ms), &entry.account)).or_default().1, entry, needs_person);
        if counted.len() > ROWS_MAX {
            return Err(TooManyRows { limit: ROWS_MAX });
        }
    }
    Ok(told(state, wanted, counted))
}

fn told(state: &State, wanted: &StatisticsSelection, counted: CountsByInterval<'_>) -> Statistics {
    let (mut transfers, mut events) = (TransferStatistics::default(), EventCounts::default());
    let items = counted.into_iter().map(|((begin_ms, account), of_row)| {
        add_transfers(&mut transfers, &of_row.0);
        add_events(&mut events, &of_row.1);
        StatisticsView {
            account: account.to_string(),
            begins_at: from_ms(begin_ms),
            transfers: of_row.0,
            events: of_row.1,
        }
    });
    let items = items.collect();
    Statistics {
        since: from_ms(wanted.since_ms),
        until: from_ms(wanted.until_ms),
        per: wanted.per.name().to_owned(),
        transfers_complete_since: first_transfer(state).map(|row| from_ms(row.stored_ms)),
        events_complete_since: first_event(state).map(|entry| from_ms(entry.published_ms)),
        items,
        transfers,
        events,
    }
}

/// The oldest retained transfer, if older ones have been dropped.
fn first_transfer(state: &State) -> Option<&Transfer> {
    state.transfers.iter().next().filter(|(id, _)| **id > TransferId(1)).map(|(_, row)| row)
}

fn first_event(state: &State) -> Option<&JournalEntry> {
    state.queue.journal().iter().next().filter(|_| state.journal_lost().0 > 0)
}

#[cfg(test)]
mod tests;

//! Counts received files in short time steps, for charts.

use std::collections::BTreeMap;

use flotilla_model::{AccountName, State};

use super::CLOCKS_DIFFER_MS;
use super::counts::is_counted;

/// The files received in one step.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Arrivals {
    pub failed: u64,
    pub held: u64,
    pub others: u64,
    pub bytes: u64,
}

/// Keyed by the start of each step, oldest first. Steps without files are omitted.
pub(crate) fn arrivals(
    state: &State,
    since_ms: u64,
    step_ms: u64,
    is_wanted: impl Fn(&AccountName) -> bool,
) -> BTreeMap<u64, Arrivals> {
    let mut found: BTreeMap<u64, Arrivals> = BTreeMap::new();
    let earliest_ms = since_ms.saturating_sub(CLOCKS_DIFFER_MS);
    let rows = state.transfers.iter().rev().map(|(_, row)| row).take_while(|row| row.stored_ms >= earliest_ms);
    for row in rows.filter(|row| row.stored_ms >= since_ms && is_wanted(&row.account) && is_counted(row)) {
        let step = found.entry(row.stored_ms - row.stored_ms % step_ms).or_default();
        match row.standing().state {
            flotilla_model::TransferState::Held => step.held += 1,
            shown if shown.is_failure() => step.failed += 1,
            _ => step.others += 1,
        }
        step.bytes += row.length;
    }
    found
}

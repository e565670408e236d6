//! Metrics that show how full the memory of guards is.

use flotilla_model::{GuardBudget, State};
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

pub(super) fn register(state: &State, registry: &mut Registry) {
    let usage = state.guards.usage();
    let budget = GuardBudget::of(&state.parameters);
    let fullest = state.guards.entries_of_accounts().map(|(_, entries)| entries).max().unwrap_or(0);
    for (name, help, value) in [
        ("guard_remembered_files", "Files that guard steps remember", usage.files),
        ("guard_remembered_series", "Sequences and usual sizes that guard steps remember", usage.series),
        ("guard_max_entries", "The limit on remembered files and series", budget.cluster),
        ("guard_fullest_account_entries", "Remembered files and series of the account with the most", fullest),
        ("guard_max_account_entries", "The limit on one account's remembered files and series", budget.account),
    ] {
        registry.register(name, help, ConstGauge::new(value as i64));
    }
}

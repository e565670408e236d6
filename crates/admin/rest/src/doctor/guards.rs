//! Findings about a memory of guards that is nearly full. A full one holds every new file.

use flotilla_api::Finding;
use flotilla_model::{GuardBudget, NodeId, State, parameter_names};

use super::warning;

const WARNING_PERCENT: u64 = 80;

pub(crate) fn full_guards(state: &State, node: NodeId) -> Vec<Finding> {
    let usage = state.guards.usage();
    let budget = GuardBudget::of(&state.parameters);
    let all =
        ("the cluster".to_owned(), usage.files + usage.series, budget.cluster, parameter_names::MAX_GUARD_ENTRIES);
    let fullest = state.guards.entries_of_accounts().max_by_key(|(_, entries)| *entries).map(|(account, entries)| {
        (format!("the account {account}"), entries, budget.account, parameter_names::MAX_GUARD_ENTRIES_PER_ACCOUNT)
    });
    let finding = |(owner, entries, limit, parameter): (String, u64, u64, &str)| {
        let detail = format!("guards remember {entries} of at most {limit} entries for {owner}; then files are held");
        warning(node, "guards", detail, Some(&format!("see 'flotilla guard list', and raise {parameter}")))
    };
    let limits = [all].into_iter().chain(fullest);
    limits.filter(|(_, entries, limit, _)| entries * 100 >= limit * WARNING_PERCENT).map(finding).collect()
}

//! Findings about expected files that are missing or came late.

use flotilla_api::Finding;
use flotilla_model::{DeadlineState, NodeId, State};

use super::warning;
use crate::resources::deadlines::missed;

/// One finding covers all deadlines in a state, because an outage can affect thousands of partners.
const NAMED_MAX: usize = 3;

pub(crate) fn missed_deadlines(state: &State, node: NodeId) -> Vec<Finding> {
    let kinds = [
        (
            DeadlineState::Missing,
            "expected files are missing",
            "run 'flotilla expect status --state missing', then fix the cause or call the partner",
        ),
        (
            DeadlineState::Late,
            "expected files came late",
            "run 'flotilla expect status --state late', and check the work that depends on the files",
        ),
    ];
    let findings = kinds.into_iter().filter_map(|(wanted, problem, remedy)| {
        let rows = missed(state, wanted);
        let named: Vec<_> =
            rows.iter().take(NAMED_MAX).map(|(account, key)| format!("{} of {account}", key.name)).collect();
        let others = rows.len() - named.len();
        let more = if others > 0 { format!(" and {others} more") } else { String::new() };
        let detail = format!("{problem}: {}{more}", named.join(", "));
        (!rows.is_empty()).then(|| warning(node, "deadlines", detail, Some(remedy)))
    });
    findings.collect()
}

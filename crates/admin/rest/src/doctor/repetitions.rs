//! Findings about full tables of ids. A repetition whose id was displaced is processed again.

use flotilla_api::Finding;
use flotilla_model::{NodeId, State, parameter_names, queue};

use super::warning;

pub(crate) fn forgotten_ids(state: &State, node: NodeId) -> Vec<Finding> {
    let finding = |check: &str, ids: &str, parameter: &str| {
        let detail = format!("{ids} are forgotten early, so a late repetition would be processed again");
        warning(node, check, detail, Some(&format!("raise {parameter}")))
    };
    let mut findings = Vec::new();
    if state.as2.is_inbox_full(&state.parameters) {
        findings.push(finding("as2", "Message-IDs", parameter_names::MAX_AS2_IDS));
    }
    if queue::forgets_keys_early(state) {
        findings.push(finding("queue", "idempotency keys", parameter_names::MAX_DEDUPLICATION_KEYS));
    }
    findings
}

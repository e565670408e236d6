//! Findings about the history, and about each node's index of it.

use flotilla_api::{Finding, NodeStatus};

use super::manual_pages::explained_in;
use super::{finding, fine};

const CHECK: &str = "history";

/// A problem of the whole cluster is reported once, under the first node that has it.
pub(crate) fn history_findings<'a>(statuses: impl Iterator<Item = &'a NodeStatus>) -> Vec<Finding> {
    let mut findings: Vec<Finding> = Vec::new();
    for (node, history) in statuses.filter_map(|status| Some((status.node, status.history.as_ref()?))) {
        let problems = history.problems(&format!("node {node}"));
        if problems.is_empty() && history.segments > 0 {
            let records = history.records;
            let mib = history.bytes >> 20;
            findings.push(fine(
                node,
                CHECK,
                format!("{records} records in {mib} MiB; the index is {}", history.index_state()),
            ));
        }
        for problem in problems {
            if !findings.iter().any(|known| known.detail == problem.detail) {
                let found = finding(node, CHECK, problem.level, problem.detail, Some(problem.remedy));
                findings.push(explained_in(problem.runbook, found));
            }
        }
    }
    findings
}

//! Findings about a node's background work on stored contents: passes that are overdue or fail.

use flotilla_api::{Finding, PassStatus};
use flotilla_model::NodeId;

use super::warning;

const CHECK: &str = "background";

pub(super) fn judge(node: NodeId, passes: &[PassStatus]) -> Vec<Finding> {
    let finding = |pass: &PassStatus| {
        let name = &pass.name;
        let backlog = pass.backlog;
        let failure = pass
            .obstacle
            .as_ref()
            .map(|cause| format!("the pass '{name}' fails, with a backlog of {backlog}: {cause}"));
        let problems: Vec<String> = pass.delay().into_iter().chain(failure).collect();
        let remedy = Some("see whether the backlog falls in 'flotilla status --actors' on that node");
        (!problems.is_empty()).then(|| warning(node, CHECK, problems.join("; "), remedy))
    };
    passes.iter().filter_map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_that_is_overdue_or_fails_is_named_with_its_backlog() {
        let well = PassStatus { name: "sweep".to_owned(), backlog: 7, age_s: 90_000, ..PassStatus::default() };
        let failing = PassStatus { obstacle: Some("no primary".to_owned()), ..well.clone() };
        let findings = judge(NodeId(1), &[well.clone(), PassStatus { is_overdue: true, ..well }, failing]);
        assert_eq!(
            Vec::from_iter(findings.iter().map(|finding| finding.detail.as_str())),
            [
                "the pass 'sweep' has not finished for 25 hours, and has a backlog of 7",
                "the pass 'sweep' fails, with a backlog of 7: no primary"
            ]
        );
    }
}

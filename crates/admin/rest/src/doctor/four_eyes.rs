//! Findings about four eyes: recent emergency changes, too few approvers, and releases that need no approval.

use flotilla_api::{Finding, from_ms};
use flotilla_model::{ChangeKind, Feature, NodeId, State, approvals};

use super::{fine, warning};

const CHECK: &str = "four-eyes";
/// Long enough for a weekly review to see the warning. Nobody can dismiss it.
const EMERGENCY_SHOWN_MS: u64 = 7 * 86_400_000;

pub(crate) fn four_eyes(state: &State, node: NodeId) -> Vec<Finding> {
    let mut findings = Vec::new();
    let last = state.approvals.last_emergency();
    if let Some(last) = last.filter(|last| state.clock_ms() < last.at_ms.saturating_add(EMERGENCY_SHOWN_MS)) {
        let detail =
            format!("{} was made without approval at {:.0}: {}", last.change, from_ms(last.at_ms), last.credential);
        let remedy =
            "review the rows four-eyes.emergency in the audit log; this warning ends a week after the last one";
        findings.push(warning(node, CHECK, detail, Some(remedy)));
    }
    if state.approvals.policy().is_some() {
        findings.push(match approvals::approvers(state).count() {
            0 | 1 => {
                let remedy = "add an administrator on a node's host: flotilla admin add NAME --emergency REASON";
                warning(node, CHECK, "fewer than two administrators can approve changes".to_owned(), Some(remedy))
            }
            _ if !approvals::has_two_people(state) => {
                let remedy = "follow the warnings of 'flotilla approval status', or have an approver set a password on a node's host: \
                    flotilla admin set NAME --new-password --emergency REASON";
                warning(node, CHECK, "the logins of any two approvers may be held by one person".to_owned(), Some(remedy))
            }
            count => {
                let detail = format!(
                    "on; approvers: {count}, waiting: {}; the cluster cannot verify that they are different people: \
                     'flotilla approval status' names the origins of their passwords",
                    crate::resources::approvals::approvable_count(state)
                );
                fine(node, CHECK, detail)
            }
        });
    }
    findings.extend(unapproved_releases(state, node));
    findings.extend(unapproved_logins(state, node));
    findings
}

fn unapproved_logins(state: &State, node: NodeId) -> Option<Finding> {
    let policy = state.approvals.policy().filter(|_| !state.formats().has(Feature::StaffPermits))?;
    if !policy.holds(ChangeKind::Files) || policy.holds(ChangeKind::Accounts) {
        return None;
    }
    let kinds: Vec<_> = policy.held_kinds().into_iter().map(ChangeKind::name).collect();
    let remedy = format!("run 'flotilla approval enable --kinds {},accounts'", kinds.join(","));
    let detail = "one person can reach files through a partner's login: the kind accounts is not chosen";
    Some(warning(node, CHECK, detail.to_owned(), Some(&remedy)))
}

fn unapproved_releases(state: &State, node: NodeId) -> Option<Finding> {
    let policy = state.approvals.policy().filter(|policy| !policy.holds(ChangeKind::HeldFiles))?;
    let own = state.routes.file_routes().values().chain(state.routes.kind_routes().values());
    let routes = own.chain(state.routes.shared_routes().values().map(|row| &row.route));
    if !routes.flat_map(|route| &route.steps).any(|step| matches!(step.kind(), "guard" | "hold")) {
        return None;
    }
    let kinds: Vec<_> = policy.held_kinds().into_iter().map(ChangeKind::name).collect();
    let remedy = format!("run 'flotilla approval enable --kinds {},held-files'", kinds.join(","));
    let detail = "routes hold files, but one person can release them: the kind held-files is not chosen";
    Some(warning(node, CHECK, detail.to_owned(), Some(&remedy)))
}

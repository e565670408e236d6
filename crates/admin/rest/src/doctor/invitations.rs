//! Findings about invitations that need a person.

use flotilla_api::Finding;
use flotilla_model::{Grant, NodeId, State, grants, parameter_names};

use super::warning;

const KEYS_NAMED_MAX: usize = 10;

pub(crate) fn invitation_findings(state: &State, node: NodeId) -> Vec<Finding> {
    let waiting = |grant: &Grant| {
        let (key, account) = (grant.waiting_pgp_key(state)?, &grant.account);
        let detail =
            format!("{} has given the OpenPGP key {key}, which is not yet the key of {account}", grant.recipient);
        let remedy = format!(
            "confirm its fingerprint with the partner, then 'flotilla account set {account} --pgp-key {key}'; or 'flotilla pgp remove {key}'"
        );
        Some(warning(node, "invitations", detail, Some(&remedy)))
    };
    let mut findings: Vec<_> = state.grants.values().rev().filter_map(waiting).take(KEYS_NAMED_MAX).collect();
    let named = state.parameters.effective(parameter_names::MAIL_SERVER, None).filter(|row| !row.value.is_empty());
    if let Some(row) = named.filter(|_| grants::mail_server(state).is_none()) {
        let detail = format!(
            "Mail.server is {}, which is no mail integration, so the cluster sends no mail of its own",
            row.value
        );
        findings.push(warning(
            node,
            "invitations",
            detail,
            Some("see 'flotilla integration list', and correct the parameter"),
        ));
    }
    findings
}

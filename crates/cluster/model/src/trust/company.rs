//! A joining node issues its own certificate under `Cluster.Crypto.Alias`, also if the others have theirs from a company's CA.

use crate::{Feature, NodeId, State, parameter_names};

const CLUSTER_ALIAS: &str = "Cluster.Crypto.Alias";

/// Whether a node still has such a certificate, while a running node has the company's.
///
/// Only a node that has joined since the choice of the alias and the last upgrade counts, so neither takes a node out of service.
pub fn lacks_company_certificate(state: &State, node: NodeId) -> bool {
    let Some(alias) = state.parameters.effective(CLUSTER_ALIAS, Some(node)) else { return false };
    let upgraded_ms = state.parameters.effective(parameter_names::FORMATS, None).map_or(0, |row| row.changed_ms);
    let since_ms = alias.changed_ms.max(upgraded_ms);
    let has_it = |node| is_of_imported_authority(state, node, &alias.value);
    state.formats().has(Feature::SafeRecovery)
        && state.parameters.is_chosen(CLUSTER_ALIAS)
        && state.members.get(&node).is_some_and(|member| member.is_full() && member.joined_ms > since_ms)
        && !has_it(node)
        && state.members.values().any(|other| other.is_full() && other.is_up() && has_it(other.id))
}

fn is_of_imported_authority(state: &State, node: NodeId, alias: &str) -> bool {
    let record = state.trust.certificates().get(&(node, alias.to_owned()));
    let issuer = record.and_then(|record| state.trust.authorities().get(record.authority.as_ref()?));
    issuer.is_some_and(|issuer| issuer.node.is_none())
}

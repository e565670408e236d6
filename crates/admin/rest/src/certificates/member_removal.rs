//! Checks that a member can be removed safely. Its CAs are removed with it, which would cut off any node that presents a certificate from
//! those CAs.

use flotilla_config::parameters::TlsPort;
use flotilla_model::{NodeId, State, trust};

use super::validation::alias_of;
use crate::error::ApiError;
use crate::problems::Code;

/// Refuses a removal that would leave another member with an untrusted certificate. The error lists all such members.
pub(crate) fn check_departure(state: &State, node: NodeId) -> Result<(), ApiError> {
    let Some(member) = state.members.get(&node) else { return Ok(()) };
    let gone = trust::authorities_gone_with(state, member);
    let in_force = |other: NodeId| {
        let record = state.trust.certificates().get(&(other, alias_of(state, other, TlsPort::Cluster)))?;
        record.authority.as_ref().filter(|authority| gone.contains(authority)).map(|_| (other, record.alias.as_str()))
    };
    let others = state.members.iter().map(|(other, _)| *other).filter(|other| *other != node);
    let cut_off: Vec<(NodeId, &str)> = others.filter_map(in_force).collect();
    if cut_off.is_empty() {
        return Ok(());
    }
    let list =
        |text: fn(&(NodeId, &str)) -> String, between| cut_off.iter().map(text).collect::<Vec<_>>().join(between);
    let shown = list(|(other, alias)| format!("{alias} of node {other}"), ", ");
    // Each node renews with its own CA, which the other nodes already trust.
    let renewals = list(|(other, alias)| format!("flotilla cert renew --node {other} --alias {alias}"), "; ");
    let detail =
        format!("a CA of node {node} would be removed with it, but has signed certificates that are in use: {shown}");
    Err(ApiError::new(Code::CertificateInUse, detail)
        .remedy(format!("renew the certificate of each node with its own CA: {renewals}")))
}

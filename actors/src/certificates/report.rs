//! Builds the commands that report this node's certificate store to the log.

use flotilla_model::{CertificateRecord, Command, NodeId, ReplaceAuthority, ReportCertificates, State};

use super::core::CertificatesConfig;
use crate::ports::StoredCredentials;

/// The commands that bring the log in line with the store. Empty if the two already agree.
pub(super) fn commands(
    state: &State,
    config: CertificatesConfig,
    stored: &StoredCredentials,
    now_ms: u64,
) -> Vec<Command> {
    let node = config.node;
    let mut commands = Vec::new();
    let known = state.members.get(&node).map(|member| &member.authority);
    // All nodes must trust a new CA before any certificate issued by it is presented.
    if let (Some(known), Some(own)) = (known, &stored.authority)
        && *known != own.authority.fingerprint
    {
        commands.push(Command::Trust(ReplaceAuthority { node, authority: own.authority.clone(), now_ms }));
    }
    let certificates: Vec<CertificateRecord> =
        stored.certificates.iter().map(|certificate| certificate.record.clone()).collect();
    if !is_known(state, node, &certificates) {
        commands.push(Command::Trust(ReportCertificates { node, session: config.session, certificates, now_ms }));
    }
    commands
}

fn is_known(state: &State, node: NodeId, certificates: &[CertificateRecord]) -> bool {
    let from = (node, String::new())..(NodeId(node.0.saturating_add(1)), String::new());
    let rows = state.trust.certificates().range(from).map(|(_, record)| record);
    rows.eq(certificates)
}

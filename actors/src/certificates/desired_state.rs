//! Reads from the replicated state which CAs to trust and which certificates to present.

use flotilla_config::parameters::TlsPort;
use flotilla_model::{NodeId, SessionId, State};

use crate::parameters::stored;
use crate::ports::Trust;

/// The alias of the certificate that a node should present on a port.
pub fn alias_in_force(state: &State, node: NodeId, port: TlsPort) -> String {
    let is_witness = state.members.get(&node).is_some_and(|member| member.is_witness());
    stored(state, node).crypto_alias(port, is_witness)
}

/// Reads the view, but only when the relevant tables have changed.
#[derive(Debug, Default)]
pub(super) struct DesiredStateReader {
    is_announced: bool,
    read: Option<(u64, u64, u64)>,
}

impl DesiredStateReader {
    /// The CAs to trust and the certificates to present, if they may have changed since the last call.
    pub(super) fn read(&mut self, state: &State, node: NodeId, session: SessionId) -> Option<Trust> {
        // Once the view has shown this session, it stays recent enough for this process, even if the node is later declared lost.
        self.is_announced |= state.members.get(&node).is_some_and(|member| member.session == Some(session));
        let digests =
            (state.trust.authorities().digest(), state.parameters.digest(), state.trust.revocations().digest());
        if !self.is_announced || state.trust.authorities().is_empty() || self.read == Some(digests) {
            return None;
        }
        self.read = Some(digests);
        Some(Trust {
            authorities: state.trust.authorities().values().cloned().collect(),
            alias: alias_in_force(state, node, TlsPort::Cluster),
            administration_alias: alias_in_force(state, node, TlsPort::Administration),
            partners_alias: alias_in_force(state, node, TlsPort::Partners),
            revoked: state.trust.revocations().iter().map(|(serial, _)| serial.clone()).collect(),
        })
    }
}

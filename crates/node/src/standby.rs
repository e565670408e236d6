//! Finds the address that partners should use while this node is on standby.

use std::sync::Arc;

use flotilla_config::parameters::{ClusterMode, Parameters};
use flotilla_consensus::{Consensus, Role};
use flotilla_file_space::Standby;

/// Wraps `partners_elsewhere` in the form that the gateway needs.
pub(crate) fn standby(consensus: &Consensus) -> Standby {
    let consensus = consensus.clone();
    Arc::new(move || partners_elsewhere(&consensus))
}

/// On a secondary of a passive cluster, returns the primary's address for partners, or an empty string while there is no primary. The
/// string is also empty on a site that is closed for a hand-over.
pub(crate) fn partners_elsewhere(consensus: &Consensus) -> Option<String> {
    let view = consensus.view();
    if view.state.members.is_handed_over() {
        return Some(String::new());
    }
    let parameters = Parameters(|name: &str| view.state.parameters.effective(name, None).map(|row| row.value.clone()));
    if parameters.cluster_mode() != ClusterMode::Passive {
        return None;
    }
    let status = consensus.status();
    if status.role == Role::Primary {
        return None;
    }
    let primary = status.leader.and_then(|node| view.state.members.get(&node));
    Some(primary.map_or_else(String::new, |member| member.transfer_url.clone()))
}

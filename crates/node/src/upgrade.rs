//! Drives a cluster upgrade, from the first node running a new release until all nodes use its formats.
//!
//! `flotilla_model::Release` describes the formats and explains why their use is deferred. `survey` and `verdict` decide whether a node
//! with data from before the previous release may start. See `docs/design/state.md`.

mod survey;
mod verdict;

use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_config::parameters::Parameters;
use flotilla_consensus::{Consensus, Role};
use flotilla_mesh::{LinkStatus, Mesh};
use flotilla_model::{Command, Release, State};

pub(crate) use survey::survey;
pub(crate) use verdict::{ClosedSite, OlderPeers};

/// An upgrade takes minutes, so polling at this interval is enough.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Raises outdated formats, finishes upgrades when they are due, and adapts this node to the formats in use. Runs until the node stops.
pub(crate) async fn follow(consensus: Consensus, mesh: Mesh) {
    let mut looked = tokio::time::interval(LOOK_EVERY);
    let mut known = None;
    let mut has_warned = false;
    let mut switch_index = None;
    let started_ms = now_ms();
    loop {
        looked.tick().await;
        let state = consensus.view().state.clone();
        if state.cluster().id == 0 {
            continue;
        }
        let formats = state.formats();
        mesh.set_oldest_release(state.oldest_release());
        if let Some(former) = known.replace(formats).filter(|former| *former != formats) {
            tracing::info!(%former, %formats, "the cluster has switched its formats; earlier releases can no longer run");
            switch_index = Some(consensus.view().index);
        }
        // With a new snapshot, an earlier release fails early with a clear error instead of reaching unreadable log entries. The request
        // is repeated, because Raft ignores it while it is building another snapshot.
        if consensus.status().snapshot_index < switch_index
            && consensus.snapshot_failure().is_none()
            && let Err(error) = consensus.trigger_snapshot().await
        {
            tracing::warn!(%error, "cannot take a snapshot in the new formats yet");
        }
        let is_held_back = state.is_outdated() && mesh.links().iter().any(is_to_earlier_release);
        if is_held_back && !std::mem::replace(&mut has_warned, true) {
            tracing::warn!(
                %formats,
                "this node does not serve or work until it has the formats of release {}: if it does not catch up, install this \
                 node's release on the nodes that run an earlier one",
                Release::PREVIOUS
            );
        }
        if is_held_back || state.members.is_handed_over() || consensus.status().role != Role::Primary {
            continue;
        }
        let proposed = if state.raising_commands(now_ms()).is_empty() {
            let Some(next) = next(&state, started_ms, now_ms()) else { continue };
            consensus.propose(next).await.map(drop)
        } else {
            consensus.raise_formats(now_ms()).await
        };
        if let Err(error) = proposed {
            tracing::debug!(%error, "the upgrade will continue later");
        }
    }
}

pub(crate) fn is_to_earlier_release(link: &LinkStatus) -> bool {
    link.software_version.as_deref().and_then(Release::parse).is_some_and(|release| release < Release::newest())
}

/// The command that finishes the upgrade, if that is due now. `started_ms` is this node's start time; it is needed because the
/// log's clock lags after a period in which no node ran.
fn next(state: &State, started_ms: u64, now_ms: u64) -> Option<Command> {
    let newest = Release::newest();
    if state.formats() >= newest {
        return None;
    }
    let parameters = Parameters(|name: &str| state.parameters.effective(name, None).map(|row| row.value.clone()));
    let due_ms = state.runs_since_ms(newest)?.max(started_ms) + parameters.upgrade_finish_delay()?.as_millis() as u64;
    (now_ms >= due_ms).then(|| state.use_formats(newest, "cluster", now_ms))
}

#[cfg(test)]
mod tests {
    use flotilla_model::{
        AdmitMember, Authority, CreateCluster, MemberRole, NodeId, NodeStarted, ParameterChange, SessionId,
    };

    use super::*;

    const DAY_MS: u64 = 86_400_000;

    /// A one-node cluster that was created with an earlier release, and upgraded to this release at time 10 ms.
    fn upgraded() -> State {
        let mut state = State::default();
        let urls = || ("n1:1".to_owned(), "https://n1:2".to_owned(), "https://n1:3".to_owned());
        let (mesh_address, admin_url, transfer_url) = urls();
        let authority =
            Authority { fingerprint: "ca".to_owned(), certificate_pem: "PEM".to_owned(), node: None, added_ms: 1 };
        let create =
            Command::Members(CreateCluster { id: 1, name: "test".to_owned(), parameters: Vec::new(), now_ms: 1 });
        let role = MemberRole::Full;
        let name = "n1".to_owned();
        let admit = Command::Members(AdmitMember(AdmitMember {
            token: None,
            name,
            role,
            mesh_address,
            admin_url,
            transfer_url,
            authority,
            zone: None,
            now_ms: 1,
        }));
        let (mesh_address, admin_url, transfer_url) = urls();
        let started = Command::Members(NodeStarted(NodeStarted {
            node: NodeId(1),
            session: SessionId(1),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            mesh_address,
            admin_url,
            transfer_url,
            now_ms: 10,
        }));
        for command in [create, admit, started] {
            state.apply(&command).unwrap();
        }
        state
    }

    #[test]
    fn an_upgrade_finishes_a_day_after_the_last_node_is_upgraded() {
        let mut state = upgraded();
        assert_eq!(next(&state, 0, DAY_MS), None);
        assert_eq!(next(&state, DAY_MS, DAY_MS + 10), None, "no node ran for a day");
        state.apply(&next(&state, 0, DAY_MS + 10).unwrap()).unwrap();
        assert_eq!(state.formats(), Release::newest());
        assert_eq!(next(&state, 0, u64::MAX), None);
    }

    #[test]
    fn a_manual_upgrade_does_not_finish_automatically() {
        let mut state = upgraded();
        let manual = Command::set_parameter(
            ParameterChange {
                name: "Cluster.upgradeFinishDelay".to_owned(),
                node: None,
                value: Some("0".to_owned()),
                expected_version: None,
            },
            "ops".to_owned(),
            20,
        );
        state.apply(&manual).unwrap();
        assert_eq!(next(&state, 0, 100 * DAY_MS), None);
    }
}

//! Drives a cluster upgrade, from the first node running a new release until all nodes use its formats.
//!
//! `flotilla_model::Release` describes the formats and explains why their use is deferred.

use std::time::Duration;

use flotilla_clock::now_ms;
use flotilla_config::parameters::Parameters;
use flotilla_consensus::{Consensus, Role};
use flotilla_mesh::Mesh;
use flotilla_model::{Command, Feature, ParameterChange, Release, State, parameter_names};

use flotilla_steps::quoted_from;

/// An upgrade takes minutes, so polling at this interval is enough.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Finishes upgrades when they are due, and adapts this node to the formats in use. Runs until the node stops.
pub(crate) async fn follow(consensus: Consensus, mesh: Mesh) {
    let mut looked = tokio::time::interval(LOOK_EVERY);
    let mut known = None;
    let started_ms = now_ms();
    loop {
        looked.tick().await;
        let state = consensus.view().state.clone();
        if state.cluster().id == 0 {
            continue;
        }
        let formats = state.formats();
        // A node with an earlier release would not respect the isolation.
        mesh.set_oldest_release(if state.is_isolated() { Release::newest() } else { formats });
        let is_finished_now = known.replace(formats).is_some_and(|former| former != formats);
        // Take a new snapshot, so that the previous release fails early with a clear error instead of reaching unreadable log entries.
        if is_finished_now && let Err(error) = consensus.trigger_snapshot().await {
            tracing::warn!(%error, "cannot take a snapshot in the new formats yet");
        }
        let Some(next) = next(&state, started_ms, now_ms()).filter(|_| consensus.status().role == Role::Primary) else {
            continue;
        };
        if let Err(error) = consensus.propose(next).await {
            tracing::debug!(%error, "the upgrade will continue later");
        }
    }
}

/// The upgrade command that the primary should propose now, if any. `started_ms` is this node's start time; it is needed because the
/// log's clock lags after a period in which no node ran.
fn next(state: &State, started_ms: u64, now_ms: u64) -> Option<Command> {
    if state.is_handed_over() {
        return None;
    }
    let newest = Release::newest();
    if state.formats() < newest {
        let parameters = Parameters(|name: &str| state.parameter(name, None).map(|row| row.value.clone()));
        let due_ms =
            state.runs_since_ms(newest)?.max(started_ms) + parameters.upgrade_finish_delay()?.as_millis() as u64;
        return (now_ms >= due_ms).then(|| state.use_formats(newest, "cluster", now_ms));
    }
    (state.formats().has(Feature::QuotedKeys) && quoted_from(state).is_none()).then(|| begin_quoting(state, now_ms))
}

/// The command that records the first event for which webhooks send a quoted idempotency key.
fn begin_quoting(state: &State, now_ms: u64) -> Command {
    // Finished events are never retried, so only events that are still in the state can have been sent with an unquoted key.
    let first = state.events.last().map_or(0, |last| last.id.0 + 1);
    Command::set_parameter(
        ParameterChange {
            name: parameter_names::QUOTED_KEYS_FROM.to_owned(),
            node: None,
            value: Some(first.to_string()),
            // The parameter must not exist yet, so if two primaries propose this, only one succeeds.
            expected_version: Some(0),
        },
        "cluster".to_owned(),
        now_ms,
    )
}

#[cfg(test)]
mod tests {
    use flotilla_model::{AdmitMember, Authority, EventId, MemberRole, NodeId, NodeStarted, SessionId};

    use super::*;

    const DAY_MS: u64 = 86_400_000;

    /// A one-node cluster that was created with an earlier release, and upgraded to this release at time 10 ms.
    fn upgraded() -> State {
        let mut state = State::default();
        let urls = || ("n1:1".to_owned(), "https://n1:2".to_owned(), "https://n1:3".to_owned());
        let (mesh_address, admin_url, transfer_url) = urls();
        let authority =
            Authority { fingerprint: "ca".to_owned(), certificate_pem: "PEM".to_owned(), node: None, added_ms: 1 };
        let create = Command::CreateCluster { id: 1, name: "test".to_owned(), parameters: Vec::new(), now_ms: 1 };
        let (role, name) = (MemberRole::Full, "n1".to_owned());
        let admit = Command::AdmitMember(AdmitMember {
            token: None,
            name,
            role,
            mesh_address,
            admin_url,
            transfer_url,
            authority,
            zone: None,
            now_ms: 1,
        });
        let (mesh_address, admin_url, transfer_url) = urls();
        let started = Command::NodeStarted(NodeStarted {
            node: NodeId(1),
            session: SessionId(1),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            mesh_address,
            admin_url,
            transfer_url,
            now_ms: 10,
        });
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
        assert_eq!(quoted_from(&state), None);
        state.apply(&next(&state, 0, DAY_MS + 11).unwrap()).unwrap();
        assert_eq!(quoted_from(&state), Some(EventId(0)));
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

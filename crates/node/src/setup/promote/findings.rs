//! The report of a promotion: what the new cluster lacks, and what waits for an operator.

use flotilla_actors::certificates::alias_in_force;
use flotilla_api::from_ms;
use flotilla_clock::now_ms;
use flotilla_config::parameters::TlsPort;
use flotilla_model::{EventRecord, EventState, State, recovery};
use serde::Serialize;

use super::reserve_data::{PromotedState, ReserveData, ReserveFolder};
use super::{OldNodeState, OldNodeStatus, PromoteError};
use crate::setup::recover::missing_files;
use crate::setup::restore::{guard_warning, unopened};
use crate::setup::{ContinuedCounter, MissingFile, lost_key_warning, unopened_data_keys};

/// The result of examining a reserve.
#[derive(Clone, Debug, Serialize)]
pub struct PromotionFindings {
    pub cluster_name: String,
    pub former_cluster_id: String,
    pub is_forced: bool,
    /// In a planned promotion, no primary has confirmed that the main cluster is still closed. The operator has to confirm it.
    pub is_closure_unchecked: bool,
    /// The last entry of the reserve's log.
    pub log_index: u64,
    /// When a primary last confirmed that the reserve's state was current; `None` if that has never happened.
    pub last_contact: Option<String>,
    /// The reserve has everything that was acknowledged before this time.
    pub complete_until: Option<String>,
    /// The time since then: the longest period whose changes may be lost. 0 after a hand-over; `None` if unknown.
    pub possible_loss_ms: Option<u64>,
    pub files: u64,
    /// The complete list of files whose contents are missing, by account and path.
    pub missing: Vec<MissingFile>,
    /// The contents that only an object store has. Their objects were not checked.
    pub only_in_object_stores: u64,
    /// The events that wait for a person, now or when they reach a step that the old cluster may have run.
    pub held_events: u64,
    pub suspended_schedules: u64,
    pub counters: Vec<ContinuedCounter>,
    pub edges: Vec<String>,
    /// Empty in a rehearsal, which contacts nobody.
    pub old_nodes: Vec<OldNodeStatus>,
    pub warnings: Vec<String>,
    pub recovery: recovery::RecoveryReport,
}

impl PromotionFindings {
    /// Promotes the state in memory to find out what the new cluster would be like.
    pub(super) fn of(data: &ReserveData, is_forced: bool, old_nodes: Vec<OldNodeStatus>) -> Result<Self, PromoteError> {
        let former = &data.replayed.state;
        let progress = data.folder.progress.as_ref();
        let missing = missing_files(former, &data.inventory);
        let PromotedState { state, counters, report, .. } = data.promoted(is_forced, &missing)?;
        let complete_ms = progress.map(|progress| progress.complete_ms).filter(|complete_ms| *complete_ms > 0);
        let edges = state.integrations.iter().filter(|(_, row)| row.kind == flotilla_edge::KIND);
        let mut warnings = warnings(data, &state);
        let is_closure_unchecked =
            !is_forced && !old_nodes.is_empty() && old_nodes.iter().all(|old| old.state != OldNodeState::Closed);
        if is_forced {
            let other_reserves = old_nodes.iter().filter(|old| former.members.is_reserve(old.node));
            warnings.extend(other_reserves.map(|old| other_reserve(old, complete_ms)));
            warnings.extend(guard_warning(&state));
        }
        if is_closure_unchecked {
            warnings.push(
                "no primary of the old cluster answers, so it was not checked that the cluster is still closed"
                    .to_owned(),
            );
        }
        Ok(Self {
            cluster_name: former.cluster().name.clone(),
            former_cluster_id: data.folder.identity.cluster_id.clone(),
            is_forced,
            is_closure_unchecked,
            log_index: data.replayed.index,
            last_contact: progress.map(|progress| format!("{:.0}", from_ms(progress.contact_ms))),
            complete_until: complete_ms.map(|complete_ms| format!("{:.0}", from_ms(complete_ms))),
            possible_loss_ms: if is_forced { complete_ms.map(|at_ms| now_ms().saturating_sub(at_ms)) } else { Some(0) },
            files: former.files.len() as u64,
            missing,
            only_in_object_stores: data.inventory.totals(former).from_object_stores,
            held_events: state.queue.events().values().filter(|event| needs_operator(&state, event)).count() as u64,
            suspended_schedules: state.routes.schedules().values().filter(|row| row.is_suspended).count() as u64,
            counters,
            edges: edges.map(|(name, _)| name.to_string()).collect(),
            old_nodes,
            warnings,
            recovery: report,
        })
    }
}

/// Compares another reserve with this one, which is complete until `own_ms`.
fn other_reserve(old: &OldNodeStatus, own_ms: Option<u64>) -> String {
    let comparison = match old.complete_ms {
        Some(other_ms) if Some(other_ms) > own_ms => {
            format!("is complete until a LATER time, {:.0}, so it may have more files", from_ms(other_ms))
        }
        Some(_) => "is not complete until a later time".to_owned(),
        None => "has not reported its progress, so it may have more files, or be promoted already".to_owned(),
    };
    format!("node {} ({}) is a reserve too, and {comparison}: promote only one of them", old.node, old.address)
}

fn needs_operator(state: &State, event: &EventRecord) -> bool {
    matches!(event.state, EventState::OutcomeUnknown { .. })
        || state.runs.hold(event.id).is_some()
        || (event.next_step..event.route.steps.len() as u32)
            .any(|step| recovery::waits_after_restore(state, event, step))
}

/// `state` is the new cluster's.
fn warnings(data: &ReserveData, state: &State) -> Vec<String> {
    let ReserveFolder { identity, pki, secrets, progress, .. } = &data.folder;
    let secrets: Vec<_> = secrets.all().cloned().collect();
    let former = &data.replayed.state;
    let mut warnings = data.replayed.damage.clone();
    warnings.extend(unopened_data_keys(state, &secrets).into_iter().map(lost_key_warning));
    warnings.extend(unopened(state, &secrets).iter().map(|value| format!("{value} cannot be decrypted: set it again")));
    if let Some(applied) = progress.as_ref().map(|one| one.applied_index).filter(|index| *index > data.replayed.index) {
        warnings.push(format!(
            "the reserve had reached log index {applied}, but its log ends earlier: more is lost than shown"
        ));
    }
    let aliases = pki.list_local().unwrap_or_default();
    for port in [TlsPort::Partners, TlsPort::Administration] {
        let alias = alias_in_force(state, identity.node, port);
        if aliases.iter().all(|own| own.as_str() != alias) {
            warnings.push(format!(
                "this node lacks the certificate {alias}, so its port for {} presents another one: import it with 'flotilla cert import'",
                port.name()
            ));
        }
    }
    if state.members.is_tm_stopped(identity.node) {
        warnings.push("processing is stopped: start it with 'flotilla processing start --all'".to_owned());
    } else if former.members.values().filter(|one| one.is_full()).all(|one| one.stopped_tm.is_some()) {
        let text =
            "processing was stopped on all nodes of the old cluster, but this node will process the waiting events";
        warnings.push(text.to_owned());
    }
    warnings
}

#[cfg(test)]
mod tests {
    use flotilla_model::NodeId;

    use super::*;

    #[test]
    fn another_reserve_is_compared_with_this_one() {
        for (complete_ms, own_ms, words) in [
            (Some(6000), Some(5000), "a LATER time, 1970-01-01T00:00:06Z"),
            (Some(6000), None, "a LATER time"),
            (Some(5000), Some(5000), "not complete until a later time"),
            (None, Some(5000), "may have more files, or be promoted already"),
        ] {
            let address = "a:1".to_owned();
            let state = OldNodeState::WithoutPrimary;
            let warning = other_reserve(&OldNodeStatus { node: NodeId(3), address, state, complete_ms }, own_ms);
            assert!(warning.contains(words), "{warning}");
        }
    }
}

//! The promotions of reserve nodes that this cluster descends from, and the old nodes that have yet to confirm that they have stopped.
//!
//! Both lists are JSON in parameters outside the catalogue, like the other records of a cluster's origin.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::former_cluster::{doubting_cluster_of, former_cluster_of};
use super::notes::read_note;
use crate::command::Command;
use crate::ids::{BlobId, EventId, NodeId, TransferId};
use crate::parameters::{FormerCluster, RestorePoint, restore_points};
use crate::state::State;
use crate::{ParameterChange, parameter_names, parameters};

/// The replacement of a cluster by its reserve. Cluster ids are 32 hexadecimal digits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promotion {
    pub former_cluster: String,
    pub cluster: String,
    /// The promoted reserve, and its cluster port.
    pub node: NodeId,
    pub mesh_address: String,
    /// Whether the old site may have continued after `left_ms`.
    pub is_forced: bool,
    /// The log's time in the last state that the reserve had.
    pub left_ms: u64,
    /// Always later than `left_ms`.
    pub promoted_ms: u64,
    /// The newest transfer in that state.
    pub last_transfer: TransferId,
    /// The arrival of the oldest file whose contents the reserve lacked.
    pub missing_since_ms: Option<u64>,
    /// The index of the reserve's last entry. Release 0.9 did not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_index: Option<u64>,
}

/// A promotion, and what the new site needs to stop the old one. All of it derives from the former cluster's secrets at the time of the
/// promotion, so the new site may change its secret afterwards.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PromotionNotice {
    pub promotion: Promotion,
    /// The promotion, sealed once under each secret.
    pub sealed: Vec<String>,
    /// Hashes of the proofs with which an old node can ask for the notice.
    pub inquiry_hashes: Vec<String>,
}

/// A member of a former cluster that has not confirmed its notice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OldNode {
    pub former_cluster: String,
    pub node: NodeId,
    pub name: String,
    pub mesh_address: String,
    /// Hashes of the receipts that the node can send. They can be checked after the cluster secret has been rotated.
    pub receipt_hashes: Vec<String>,
}

impl State {
    /// The id of the newest transfer.
    pub fn last_transfer(&self) -> TransferId {
        TransferId(self.header.last_transfer)
    }
}

/// Oldest first.
pub fn promotion_notices(state: &State) -> Vec<PromotionNotice> {
    read_list(state, parameter_names::PROMOTIONS)
}

/// Oldest first.
pub fn promotions(state: &State) -> Vec<Promotion> {
    promotion_notices(state).into_iter().map(|notice| notice.promotion).collect()
}

/// Whether only promotions, and no restore, have replaced the cluster since this time. A key of that age then belongs to this cluster,
/// because no earlier cluster may continue to use it.
pub fn is_only_successor_since(state: &State, since_ms: u64) -> bool {
    let mut later = restore_points(state).into_iter().filter(|point| since_ms <= point.restored_ms);
    later.all(|point| point.is_in_place || promotion_at(state, &point).is_some())
}

/// The promotion that has made this restore point. After a start from copied disks, the point does not have the cluster's id.
pub fn promotion_at(state: &State, point: &RestorePoint) -> Option<Promotion> {
    let by_time = || promotions(state).into_iter().find(|one| one.promoted_ms == point.restored_ms);
    let follows_copies = restore_points(state).windows(2).any(|pair| pair[0].is_in_place && pair[1] == *point);
    match (point.is_in_place, follows_copies) {
        (true, _) => None,
        (false, true) => by_time(),
        (false, false) => promotion_from(state, point.cluster),
    }
}

/// The promotion that replaced the cluster with this id.
pub fn promotion_from(state: &State, cluster: u128) -> Option<Promotion> {
    promotions(state).into_iter().find(|one| one.former_cluster == format!("{cluster:032x}"))
}

/// The old nodes that still receive notices.
pub fn old_nodes(state: &State) -> Vec<OldNode> {
    read_list(state, parameter_names::OLD_NODES)
}

/// The command that ends the notices to the matching old nodes; `None` if there are none. It is rejected if the list has changed.
pub fn end_of_notices(
    state: &State,
    is_meant: impl Fn(&OldNode) -> bool,
    changed_by: &str,
    now_ms: u64,
) -> Option<Command> {
    let (ended, left): (Vec<_>, Vec<_>) = old_nodes(state).into_iter().partition(is_meant);
    (!ended.is_empty()).then(|| change_of_list(state, parameter_names::OLD_NODES, &left, changed_by, now_ms))
}

/// The command that replaces a list. It is rejected if a stored list has changed.
pub(super) fn change_of_list<T: Serialize>(
    state: &State,
    name: &str,
    items: &[T],
    changed_by: &str,
    now_ms: u64,
) -> Command {
    let expected_version = state.parameters.effective(name, None).map(|row| row.version);
    let change = ParameterChange { name: name.to_owned(), node: None, value: list_text(items), expected_version };
    Command::set_parameter(change, changed_by.to_owned(), now_ms)
}

/// The cluster whose id names the folder of a blob's object. A promoted cluster inherits the objects of its predecessors.
pub fn cluster_of_object(state: &State, blob: BlobId) -> String {
    let since_ms = state.contents.objects().get(&blob).map(|object| object.since_ms);
    let wrote = |one: &Promotion| since_ms.is_some_and(|since_ms| since_ms <= one.left_ms);
    let former = promotions(state).into_iter().find(wrote);
    former.map_or_else(|| format!("{:032x}", state.cluster().id), |one| one.former_cluster)
}

/// An old site that may still be running can delete the objects that were written up to this time.
pub fn objects_shared_until_ms(state: &State) -> Option<u64> {
    let old_nodes = old_nodes(state);
    let may_run = |one: &Promotion| old_nodes.iter().any(|old| old.former_cluster == one.former_cluster);
    promotions(state).iter().filter(|one| one.is_forced && may_run(one)).map(|one| one.left_ms).max()
}

/// The reason given when a step of this event waits for an operator after a restore or a forced promotion.
pub fn reason_for_holding(state: &State, event: EventId) -> &'static str {
    let former = doubting_cluster_of(state, event).or_else(|| former_cluster_of(state, event));
    let point = restore_points(state).into_iter().find(|point| former.is_some_and(|one| one.id == point.cluster));
    match point {
        Some(point) if point.is_in_place => {
            "the cluster has started from copied disks: the step may have been carried out after they were copied"
        }
        Some(point) if promotion_at(state, &point).is_some() => {
            "the reserve was promoted by force: the old site may have carried out the step"
        }
        None if state.recovery.late.doubts.contains(&event) => {
            "the original cluster had this file too, and may have carried out the step"
        }
        _ => FormerCluster::DOUBT,
    }
}

pub(super) fn read_list<T: DeserializeOwned>(state: &State, name: &str) -> Vec<T> {
    read_note(state, name).unwrap_or_default()
}

/// Replaces a list. This may only be called before the new cluster has a log.
pub(super) fn write_list<T: Serialize>(state: &mut State, name: &str, items: &[T]) {
    match list_text(items) {
        Some(value) => parameters::set_without_history(state, name, value, "promote", state.header.clock_ms),
        None => state.parameters.unset_without_history(name),
    }
}

fn list_text<T: Serialize>(items: &[T]) -> Option<String> {
    serde_json::to_string(items).ok().filter(|_| !items.is_empty())
}

//! Findings about restored and promoted clusters: whether a copy is isolated, whether the old cluster has stopped, and whether two clusters connect to the same Edge.

use flotilla_api::{Finding, IntegrationProblem, NodeStatus};
use flotilla_model::{NodeId, OldNode, State, parameter_names, recovery};

use super::{failed, warning};

pub(crate) fn isolation(state: &State, node: NodeId) -> Option<Finding> {
    let detail =
        "this cluster is an isolated copy of a backup or a reserve: it contacts no other system, so none was checked";
    let remedy = "keep a test or a rehearsal isolated; only if the original cluster is gone, end the isolation with 'flotilla processing start --all'";
    state.is_isolated().then(|| warning(node, "isolation", detail.to_owned(), Some(remedy)))
}

/// One warning for each node of a replaced site that may still be running.
pub(crate) fn old_nodes(state: &State, node: NodeId) -> Vec<Finding> {
    let remedy = "make sure that it is stopped; if it is gone for good, run 'flotilla reserve old-site --end-notices'";
    let unconfirmed = |old: OldNode| {
        let detail = format!(
            "node {} of the old cluster ({}) has not confirmed that it has stopped",
            old.node, old.mesh_address
        );
        warning(node, "old-site", detail, Some(remedy))
    };
    recovery::old_nodes(state).into_iter().map(unconfirmed).collect()
}

pub(crate) fn diverged_log(status: &NodeStatus) -> Option<Finding> {
    let detail = "has acknowledged changes that the cluster lacks, in raft.diverged in its data folder";
    let remedy =
        "restore the files with 'flotilla reserve late-files DATA-FOLDER --restore', then delete raft.diverged";
    status.consensus.has_diverged_log.then(|| failed(status.node, "diverged", detail.to_owned(), Some(remedy)))
}

/// The cluster has started from copies, and its recovery waits for the end of the upgrade, or has left processing stopped.
pub(crate) fn postponed_recovery(state: &State, node: NodeId) -> Option<Finding> {
    let postponed_ms = state.parameters.effective(parameter_names::STOPPED_FOR_COPIES, None)?.changed_ms;
    if !recovery::is_postponed(state) {
        let mut stops = state.members.values().filter(|member| member.is_full()).map(|member| member.stopped_tm);
        let is_still_stopped = stops.all(|stop| stop.is_some_and(|stop| stop.since_ms <= postponed_ms));
        let detail = "processing has been stopped since the start from copies, so nothing is delivered";
        let remedy = "run 'flotilla processing start --all'; the recovery holds the deliveries that are in doubt";
        return is_still_stopped.then(|| failed(node, "copied disks", detail.to_owned(), Some(remedy)));
    }
    let detail = "the cluster continues from older data, and cannot recover while a node runs an earlier release";
    let remedy = "upgrade or stop those nodes, and then run 'flotilla processing start --all'";
    Some(failed(node, "copied disks", detail.to_owned(), Some(remedy)))
}

pub(crate) fn rival_nodes(status: &NodeStatus) -> Vec<Finding> {
    let remedy = "stop one of the two clusters by hand; then list its files with 'flotilla reserve late-files'";
    let running = |address| {
        let detail = format!("a second cluster is running at {address}, and both may accept and deliver files");
        failed(status.node, "two-sites", detail, Some(remedy))
    };
    status.rival_nodes.iter().map(running).collect()
}

/// A port check cannot find these problems: an Edge accepts connections even if it then refuses this cluster or another one.
pub(crate) fn edge_problems(node: NodeId, problems: &[IntegrationProblem]) -> Vec<Finding> {
    let of_edges = problems.iter().filter(|row| row.kind == flotilla_edge::KIND);
    of_edges.map(|row| warning(node, "edge", format!("{}: {}", row.name, row.problem), None)).collect()
}

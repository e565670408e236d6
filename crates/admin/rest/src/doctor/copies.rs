//! Findings about restored clusters: whether a copy is isolated, and whether two clusters connect to the same Edge.

use flotilla_api::{Finding, IntegrationProblem};
use flotilla_model::{NodeId, State};

use super::warning;

pub(crate) fn isolation(state: &State, node: NodeId) -> Option<Finding> {
    let detail = "this cluster is an isolated copy of a backup: it contacts no other system, so none was checked";
    let remedy = "if the original cluster is gone, end the isolation with 'flotilla tm start --all'";
    state.is_isolated().then(|| warning(node, "isolation", detail.to_owned(), Some(remedy)))
}

/// A port check cannot find these problems: an Edge accepts connections even if it then refuses this cluster or another one.
pub(crate) fn edge_problems(node: NodeId, problems: &[IntegrationProblem]) -> Vec<Finding> {
    let of_edges = problems.iter().filter(|row| row.kind == flotilla_edge::KIND);
    of_edges.map(|row| warning(node, "edge", format!("{}: {}", row.name, row.problem), None)).collect()
}

//! Findings about reserves: their possible loss, and a hand-over that has closed this site.

use flotilla_api::{Finding, ReserveStatus, ReserveView, SiteHandOverPhase};
use flotilla_model::NodeId;

use super::{fine, warning};

pub(crate) fn reserves(status: &ReserveStatus, node: NodeId) -> Vec<Finding> {
    let of_reserve = |reserve: &ReserveView| {
        let id = reserve.node;
        let seconds = reserve.possible_loss_ms.div_ceil(1000);
        let loss = format!("possible loss {seconds} s, missing files {}", reserve.missing_files);
        match reserve.problem() {
            None => fine(node, "reserve", format!("the reserve, node {id}, follows: {loss}")),
            Some(problem) => {
                let remedy = "check the reserve's process, link and disk; see 'flotilla reserve status'";
                warning(node, "reserve", format!("the reserve, node {id}, {problem}; {loss}"), Some(remedy))
            }
        }
    };
    let closed = status.hand_over.iter().map(|row| {
        let detail = format!("this cluster is closed for a hand-over to node {}: {}", row.to, row.phase.description());
        let remedy = match row.phase {
            SiteHandOverPhase::Draining => "wait with 'flotilla reserve hand-over', or add --cancel",
            SiteHandOverPhase::Ready => {
                "finish the switch with 'flotilla reserve promote', or run 'flotilla reserve hand-over --cancel'"
            }
            SiteHandOverPhase::Cancelling => "start the reserve, so that it can confirm the cancellation",
        };
        warning(node, "hand-over", detail, Some(remedy))
    });
    status.reserves.iter().map(of_reserve).chain(closed).collect()
}

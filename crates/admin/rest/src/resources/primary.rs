//! `cluster/primary`: shows the current primary and hands its role over.

use std::time::Instant;

use actix_web::web;
use flotilla_api::{HandOverAnswer, HandOverRequest, NodeStatus, PrimaryView, PromotionView};
use flotilla_config::parameters::Parameters;
use flotilla_model::{Command, Member, MemberRole, NodeId, RecordOperation};

use crate::Admin;
use crate::error::ApiError;
use crate::interface::{Routes, Tag};
use crate::problems::Code;
use crate::server::{Body, Operate, Read};
use flotilla_api::nodes::{NodeAnswer, NodeRequest};

/// Each failed hand-over delays all changes by an election.
const ATTEMPTS_MAX: usize = 3;

pub(super) fn add(routes: &mut Routes) {
    routes.chapter(Tag::Cluster);
    routes.get("/cluster/primary", show).named("getPrimary", "The primary, and the other nodes in order of promotion");
    routes
        .post("/cluster/primary/handover", hand_over)
        .named("handOverPrimary", "Hands over the primary role; responds once the other node has it")
        .refuses(&[Code::NotFound, Code::WrongState]);
}

pub async fn show(admin: web::Data<Admin>, _: Read) -> web::Json<PrimaryView> {
    let state = admin.view().state;
    let own = admin.parts().facts.status();
    let parameters = Parameters(|name: &str| state.parameters.effective(name, None).map(|row| row.value.clone()));
    let primary = own.consensus.primary;
    let member = |id: &NodeId| state.members.get(id);
    web::Json(PrimaryView {
        node: primary,
        name: primary.and_then(|node| member(&node)).map(|row| row.name.clone()),
        term: own.consensus.term,
        failback: parameters.fail_back().name().to_owned(),
        order: state.servers().iter().filter_map(member).map(|row| describe(row, &own)).collect(),
    })
}

/// Only the primary can tell for certain whether a node is far behind, and it checks that during the handover.
fn describe(member: &Member, own: &NodeStatus) -> PromotionView {
    let reason = if own.consensus.primary == Some(member.id) {
        Some("leads")
    } else if member.is_reserve() {
        Some("is a reserve")
    } else if !member.is_up() {
        Some("is down")
    } else if !own.consensus.voters.contains(&member.id) {
        Some("does not vote")
    } else {
        (member.role == MemberRole::Witness).then_some("is a witness")
    };
    PromotionView {
        node: member.id,
        name: member.name.clone(),
        is_able: reason.is_none(),
        reason: reason.map(str::to_owned),
    }
}

pub async fn hand_over(
    admin: web::Data<Admin>,
    Operate(caller): Operate,
    Body(request): Body<HandOverRequest>,
) -> Result<web::Json<HandOverAnswer>, ApiError> {
    let primary = admin
        .parts()
        .facts
        .status()
        .consensus
        .primary
        .ok_or_else(|| ApiError::new(Code::Unavailable, "there is no primary at the moment").remedy("try again"))?;
    let noted = Command::Audit(RecordOperation {
        operation: "primary.hand-over".to_owned(),
        subject: "the cluster".to_owned(),
        before: Some(format!("node {primary}")),
        after: Some(request.to.map_or_else(|| "the first that has caught up".to_owned(), |to| format!("node {to}"))),
    });
    // Record the operation first, so that nothing happens without a majority.
    admin.change(&caller, noted).await?;
    let attempt = async |node: NodeId| {
        let answer = admin.ask(node, NodeRequest::HandOver { to: request.to }).await;
        // Wait until this node follows the new primary.
        let state = admin.latest_view().await.state;
        let primary = admin.parts().facts.status().consensus.primary;
        let is_witness = primary.and_then(|node| state.members.get(&node)).is_some_and(|member| !member.is_full());
        Attempt { answer, primary, is_witness }
    };
    Ok(web::Json(persist(primary, request.to, attempt).await?))
}

struct Attempt {
    answer: Result<NodeAnswer, ApiError>,
    /// The primary after the attempt.
    primary: Option<NodeId>,
    /// That node is the primary only until a full one can take over.
    is_witness: bool,
}

/// A busy successor can miss its turn of half a second. Any node may win the election that follows, and is then asked again.
async fn persist(
    from: NodeId,
    wanted: Option<NodeId>,
    mut attempt: impl AsyncFnMut(NodeId) -> Attempt,
) -> Result<HandOverAnswer, ApiError> {
    let begun = Instant::now();
    let mut asked = from;
    let mut attempts = 0;
    loop {
        attempts += 1;
        let Attempt { answer, primary, is_witness } = attempt(asked).await;
        let total_ms = begun.elapsed().as_millis() as u64;
        let error = match answer {
            Ok(NodeAnswer::HandedOver { to, .. }) if to == from => {
                ApiError::new(Code::Unavailable, format!("the role has returned to node {from}")).remedy("try again")
            }
            Ok(NodeAnswer::HandedOver { to, took_ms, .. }) => {
                return Ok(HandOverAnswer { from, to, took_ms: if attempts == 1 { took_ms } else { total_ms } });
            }
            Ok(_) => return Err(ApiError::internal("unexpected response from the primary")),
            Err(error) => error,
        };
        match primary.filter(|_| matches!(error.code, Code::OutcomeUnknown | Code::Unavailable)) {
            Some(to) if to != from && !is_witness && wanted.is_none_or(|wanted| wanted == to) => {
                return Ok(HandOverAnswer { from, to, took_ms: total_ms });
            }
            Some(next) if attempts < ATTEMPTS_MAX => asked = next,
            _ => return Err(with_new_primary(error, primary.filter(|node| *node != from))),
        }
    }
}

fn with_new_primary(mut error: ApiError, primary: Option<NodeId>) -> ApiError {
    if let Some(node) = primary {
        error.detail = format!("{}; the role has passed to node {node}", error.detail);
    }
    error
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Node 1 begins as the primary, and node 4 is a witness. `winners` has the result of each election. Returns the new primary, and the nodes that were asked.
    async fn after_elections(wanted: Option<u64>, failure: Code, winners: &[u64]) -> (Option<u64>, Vec<u64>) {
        let mut asked = Vec::new();
        let attempt = async |node: NodeId| {
            let to = NodeId(winners[asked.len()]);
            asked.push(node.0);
            Attempt { answer: Err(ApiError::new(failure, "too slow")), primary: Some(to), is_witness: to.0 == 4 }
        };
        let answer = persist(NodeId(1), wanted.map(NodeId), attempt).await;
        (answer.ok().map(|answer| answer.to.0), asked)
    }

    #[actix_web::test]
    async fn a_failed_hand_over_is_repeated_by_the_winner_of_the_election() {
        assert_eq!(after_elections(Some(3), Code::OutcomeUnknown, &[1, 2, 3]).await, (Some(3), vec![1, 1, 2]));
        assert_eq!(after_elections(None, Code::OutcomeUnknown, &[1, 2]).await, (Some(2), vec![1, 1]));
        assert_eq!(after_elections(None, Code::OutcomeUnknown, &[4, 2]).await, (Some(2), vec![1, 4]));
        assert_eq!(after_elections(Some(3), Code::OutcomeUnknown, &[1, 1, 1]).await, (None, vec![1, 1, 1]));
    }

    #[actix_web::test]
    async fn a_refused_hand_over_is_not_repeated() {
        assert_eq!(after_elections(Some(3), Code::WrongState, &[1]).await, (None, vec![1]));
    }
}

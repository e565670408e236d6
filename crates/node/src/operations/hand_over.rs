//! A graceful hand-over of the primary role.

use std::time::{Duration, Instant};

use flotilla_api::nodes::{NodeAnswer, NodeProblem};
use flotilla_consensus::{Role, Status};
use flotilla_model::{NodeId, State};

use super::Operations;

/// How many entries the next primary may lag behind. It receives those entries before it is asked to start an election.
const LAG_MAX: u64 = 1_000;
/// A hand-over takes milliseconds, so it has failed if it takes this long.
const DEADLINE: Duration = Duration::from_secs(3);
/// How long a new primary waits for the first answers of the other nodes.
const FIRST_ANSWERS: Duration = Duration::from_secs(1);

impl Operations {
    pub(super) async fn hand_over(&self, to: Option<NodeId>) -> Result<NodeAnswer, NodeProblem> {
        drop(tokio::time::timeout(FIRST_ANSWERS, self.has_heard_voters()).await);
        let status = self.consensus.status();
        if status.role != Role::Primary {
            return Err(
                NodeProblem::unavailable(format!("node {} is no longer the primary", self.node)).remedy("try again")
            );
        }
        let state = self.consensus.view().state.clone();
        let to = match to {
            Some(to) => may_lead(to, self.node, &status, &state).map(|()| to)?,
            None => {
                let able = |node: &&NodeId| may_lead(**node, self.node, &status, &state).is_ok();
                let first = state.servers().iter().find(able).copied();
                first.ok_or_else(|| NodeProblem::wrong_state("no other voter has caught up"))?
            }
        };
        let begun = Instant::now();
        let mut changes = self.consensus.watch_status();
        let ordered = self.consensus.transfer_leadership(to).await;
        ordered.map_err(|error| NodeProblem::unavailable(error.to_string()))?;
        let elected = async {
            loop {
                let present = self.consensus.status();
                if (present.term > status.term && present.leader.is_some()) || !changes.changed().await {
                    return;
                }
            }
        };
        drop(tokio::time::timeout(DEADLINE, elected).await);
        let leader = self.consensus.status().leader;
        if leader != Some(to) {
            let leads =
                leader.map_or_else(|| "there is no primary".to_owned(), |node| format!("node {node} is the primary"));
            return Err(NodeProblem::unknown(format!("node {to} did not become the primary in time: {leads}")));
        }
        let took_ms = begun.elapsed().as_millis() as u64;
        tracing::info!(%to, took_ms, "the primary role was handed over");
        Ok(NodeAnswer::HandedOver { from: self.node, to, took_ms })
    }

    /// Waits until the progress of each running voter is known.
    async fn has_heard_voters(&self) {
        let mut changes = self.consensus.watch_status();
        loop {
            let status = self.consensus.status();
            let state = self.consensus.view().state.clone();
            let is_unheard = |node: &NodeId| {
                state.members.get(node).is_some_and(|member| member.is_up())
                    && status.peers.get(node).is_some_and(|peer| peer.matched_index.is_none())
            };
            if !status.voters.keys().any(is_unheard) || !changes.changed().await {
                return;
            }
        }
    }
}

/// Whether a node can become the primary now.
fn may_lead(to: NodeId, own: NodeId, status: &Status, state: &State) -> Result<(), NodeProblem> {
    let Some(member) = state.members.get(&to) else {
        return Err(NodeProblem::not_found(format!("there is no node {to}")).remedy("see flotilla node list"));
    };
    if to == own {
        return Err(NodeProblem::wrong_state(format!("node {to} is already the primary")));
    }
    if !status.voters.contains_key(&to) {
        return Err(NodeProblem::wrong_state(format!("node {to} does not vote, so it cannot become the primary")));
    }
    if !member.is_up() {
        return Err(NodeProblem::wrong_state(format!("node {to} is down")));
    }
    if !member.is_full() {
        return Err(NodeProblem::wrong_state(format!(
            "node {to} is a witness: it becomes the primary only when no other node can"
        )));
    }
    let last = status.last_log_index.unwrap_or(0);
    let Some(has) = status.peers.get(&to).and_then(|peer| peer.matched_index) else {
        return Err(NodeProblem::unavailable(format!("node {to} has not answered the primary")).remedy("try again"));
    };
    if has + LAG_MAX < last {
        let detail = format!("node {to} has not confirmed the last {} entries", last - has);
        return Err(NodeProblem::wrong_state(detail).remedy("wait until it has caught up: flotilla status"));
    }
    Ok(())
}

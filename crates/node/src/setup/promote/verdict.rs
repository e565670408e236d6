//! Asks the nodes of the old cluster for their state, and decides whether the reserve may be promoted.

use std::time::Duration;

use flotilla_mesh::PlainAnswer;
use flotilla_model::{Member, NodeId};
use futures::future::join_all;
use serde::Serialize;

use super::PromoteError;
use super::reserve_data::ReserveData;
use crate::addresses;
use crate::succession::{Proofs, ask};

/// Generous, because a primary that is only slow must not count as lost.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// A member of the old cluster, and its answer.
#[derive(Clone, Debug, Serialize)]
pub struct OldNodeStatus {
    pub node: NodeId,
    pub address: String,
    pub state: OldNodeState,
    /// Only from another reserve without a primary: it has everything that was acknowledged before this moment.
    pub complete_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum OldNodeState {
    /// The node is stopped or cut off. The reserve cannot tell which.
    Silent,
    /// A node answers, but does not accept the reserve's proof. Its cluster may have changed the secret, and may have a primary.
    Refusing,
    WithoutPrimary,
    /// The node is the primary or follows one, and a hand-over has closed the cluster.
    Closed,
    /// The node is the primary or follows one, and the cluster accepts changes.
    Open,
}

/// `is_handed_over`: the reserve has confirmed a hand-over. `missing_files` lack their contents.
fn judge(
    is_forced: bool,
    is_handed_over: bool,
    missing_files: usize,
    old: &[OldNodeStatus],
) -> Result<(), PromoteError> {
    let address_of =
        |states: &[OldNodeState]| old.iter().find(|one| states.contains(&one.state)).map(|one| one.address.clone());
    let refusal = address_of(&[OldNodeState::Refusing]).map(|address| PromoteError::Unrecognised { address });
    if is_forced {
        let with_primary = address_of(&[OldNodeState::Open, OldNodeState::Closed]);
        return with_primary.map(|address| PromoteError::PrimaryAnswers { address }).or(refusal).map_or(Ok(()), Err);
    }
    if !is_handed_over {
        let is_closed = address_of(&[OldNodeState::Closed]).is_some();
        return Err(if is_closed { PromoteError::Unconfirmed } else { PromoteError::NoHandOver });
    }
    if missing_files > 0 {
        return Err(PromoteError::Incomplete { files: missing_files });
    }
    // The main cluster opens without the reserve's consent if an operator removes the stopped reserve.
    let reopened = address_of(&[OldNodeState::Open]).map(|address| PromoteError::Reopened { address });
    reopened.or(refusal.filter(|_| address_of(&[OldNodeState::Closed]).is_none())).map_or(Ok(()), Err)
}

impl ReserveData {
    /// Returns the answers of the old cluster if the promotion is allowed.
    pub(super) async fn check_allowed(&self, is_forced: bool) -> Result<Vec<OldNodeStatus>, PromoteError> {
        let identity = &self.folder.identity;
        let dialler = addresses::dialler(&self.folder.dir);
        let proofs = Proofs::new(&self.folder.secrets, &identity.cluster_id);
        // The reserve itself is asked too, because this folder may be a snapshot of it.
        let members: Vec<Member> =
            self.replayed.state.members.values().filter(|one| is_forced || one.id != identity.node).cloned().collect();
        let inquiries: Vec<_> = members.iter().map(|one| (&one.mesh_address, proofs.inquiry_for(one.id))).collect();
        let asking: Vec<_> =
            inquiries.iter().map(|(address, inquiry)| ask(&dialler, address, inquiry, ANSWER_TIMEOUT)).collect();
        let mut old = Vec::new();
        for (member, answer) in members.iter().zip(join_all(asking).await) {
            let address = member.mesh_address.clone();
            let complete_ms =
                if let Ok(PlainAnswer::Reserve { complete_ms }) = &answer { Some(*complete_ms) } else { None };
            let state = match answer {
                Ok(PlainAnswer::Replaced { sealed }) => match proofs.open_notice(&sealed) {
                    Some(promotion) => return Err(PromoteError::Replaced { address: promotion.mesh_address }),
                    None => OldNodeState::Refusing,
                },
                Ok(PlainAnswer::Member { has_primary: true, is_closed: true }) => OldNodeState::Closed,
                Ok(PlainAnswer::Member { has_primary: true, is_closed: false }) => OldNodeState::Open,
                Ok(PlainAnswer::Member { .. } | PlainAnswer::Reserve { .. }) => OldNodeState::WithoutPrimary,
                Ok(_) => OldNodeState::Refusing,
                Err(_) => OldNodeState::Silent,
            };
            if member.id != identity.node {
                old.push(OldNodeStatus { node: member.id, address, state, complete_ms });
            } else if !matches!(state, OldNodeState::Silent | OldNodeState::Refusing) {
                return Err(PromoteError::CopyOfReserve { address });
            }
        }
        judge(is_forced, self.is_handed_over(), self.inventory.losses(), &old)?;
        Ok(old)
    }
}

#[cfg(test)]
mod tests {
    use super::OldNodeState::{Closed, Open, Refusing, Silent, WithoutPrimary};
    use super::*;

    #[test]
    fn a_promotion_needs_a_complete_hand_over_or_an_old_site_without_a_primary() {
        for (is_forced, is_handed_over, missing, states, refusal) in [
            (false, true, 0, &[Closed, Silent][..], None),
            (false, true, 0, &[Silent, WithoutPrimary], None),
            (false, true, 0, &[Silent, Open], Some("open again")),
            (false, true, 2, &[Closed], Some("2 files are missing")),
            (false, false, 0, &[Silent], Some("has not handed over")),
            (false, false, 0, &[Closed], Some("has not confirmed the hand-over")),
            (true, false, 2, &[Silent, WithoutPrimary], None),
            (true, false, 0, &[Silent, Open], Some("a primary of the old cluster answers")),
            (true, false, 0, &[Silent, Refusing], Some("does not recognise")),
            (false, true, 0, &[Silent, Refusing], Some("does not recognise")),
            (false, true, 0, &[Closed, Refusing], None),
            (true, true, 0, &[Closed], Some("a primary of the old cluster answers")),
        ] {
            let status = |state: &OldNodeState| OldNodeStatus {
                node: NodeId(1),
                address: "a:1".to_owned(),
                state: *state,
                complete_ms: None,
            };
            let old: Vec<_> = states.iter().map(status).collect();
            match (judge(is_forced, is_handed_over, missing, &old), refusal) {
                (Ok(()), None) => {}
                (Err(error), Some(words)) if error.to_string().contains(words) => {}
                (verdict, _) => panic!("forced {is_forced}, handed over {is_handed_over}, {states:?}: {verdict:?}"),
            }
        }
    }
}

//! Asks the nodes of the old site for their state, and decides whether the reserve may be promoted.

use std::time::Duration;

use flotilla_model::{Member, NodeId};
use futures::future::join_all;
use serde::Serialize;

use super::PromoteError;
use super::reserve_data::ReserveData;
use crate::addresses;
use crate::succession::{Answer, Request, ask};

/// Generous, because a primary that is only slow must not count as lost.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// A member of the old site, and its answer.
#[derive(Clone, Debug, Serialize)]
pub struct OldNodeStatus {
    pub node: NodeId,
    pub address: String,
    pub state: OldNodeState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum OldNodeState {
    /// The node is stopped or cut off. The reserve cannot tell which.
    Silent,
    WithoutPrimary,
    /// The node is the primary or follows one, and a hand-over has closed the site.
    Closed,
    /// The node is the primary or follows one, and the site accepts changes.
    Open,
}

/// `is_handed_over`: the reserve has confirmed a hand-over. `missing_files` lack their contents.
fn judge(is_forced: bool, is_handed_over: bool, missing_files: usize, old: &[OldNodeStatus]) -> Result<(), PromoteError> {
    let address_of = |states: &[OldNodeState]| {
        old.iter().find(|one| states.contains(&one.state)).map(|one| one.address.clone())
    };
    if is_forced {
        let with_primary = address_of(&[OldNodeState::Open, OldNodeState::Closed]);
        return with_primary.map_or(Ok(()), |address| Err(PromoteError::PrimaryAnswers { address }));
    }
    if !is_handed_over {
        return Err(PromoteError::NoHandOver);
    }
    if missing_files > 0 {
        return Err(PromoteError::Incomplete { files: missing_files });
    }
    // The main site opens without the reserve's consent if an operator removes the stopped reserve.
    address_of(&[OldNodeState::Open]).map_or(Ok(()), |address| Err(PromoteError::Reopened { address }))
}

impl ReserveData {
    /// Returns the answers of the old site if the promotion is allowed.
    pub(super) async fn check_allowed(&self, is_forced: bool) -> Result<Vec<OldNodeStatus>, PromoteError> {
        let (identity, dialler) = (&self.folder.identity, addresses::dialler(&self.folder.dir));
        let inquiry = Request::Inquiry { cluster: identity.cluster_id.clone() };
        let others: Vec<Member> = self.replayed.state.members.values().filter(|one| one.id != identity.node).cloned().collect();
        let asking: Vec<_> = others.iter().map(|one| ask(&dialler, &one.mesh_address, &inquiry, ANSWER_TIMEOUT)).collect();
        let mut old = Vec::new();
        for (member, answer) in others.iter().zip(join_all(asking).await) {
            let address = member.mesh_address.clone();
            let state = match answer {
                Ok(Answer::Replaced { notice }) => {
                    let address = notice.promotion().map_or(address, |promotion| promotion.mesh_address);
                    return Err(PromoteError::Replaced { address });
                }
                Ok(Answer::Member { has_primary: true, is_closed: true }) => OldNodeState::Closed,
                Ok(Answer::Member { has_primary: true, is_closed: false }) => OldNodeState::Open,
                Ok(Answer::Member { .. }) => OldNodeState::WithoutPrimary,
                _ => OldNodeState::Silent,
            };
            old.push(OldNodeStatus { node: member.id, address, state });
        }
        judge(is_forced, self.is_handed_over(), self.inventory.losses(), &old)?;
        Ok(old)
    }
}

#[cfg(test)]
mod tests {
    use super::OldNodeState::{Closed, Open, Silent, WithoutPrimary};
    use super::*;

    #[test]
    fn a_promotion_needs_a_complete_hand_over_or_an_old_site_without_a_primary() {
        for (is_forced, is_handed_over, missing, states, refusal) in [
            (false, true, 0, &[Closed, Silent][..], None),
            (false, true, 0, &[Silent, WithoutPrimary], None),
            (false, true, 0, &[Silent, Open], Some("open again")),
            (false, true, 2, &[Closed], Some("2 files are missing")),
            (false, false, 0, &[Silent], Some("has not handed over")),
            (false, false, 0, &[Closed], Some("has not handed over")),
            (true, false, 2, &[Silent, WithoutPrimary], None),
            (true, false, 0, &[Silent, Open], Some("a primary of the old site answers")),
            (true, true, 0, &[Closed], Some("a primary of the old site answers")),
        ] {
            let status = |state: &OldNodeState| OldNodeStatus { node: NodeId(1), address: "a:1".to_owned(), state: *state };
            let old: Vec<_> = states.iter().map(status).collect();
            match (judge(is_forced, is_handed_over, missing, &old), refusal) {
                (Ok(()), None) => {}
                (Err(error), Some(words)) if error.to_string().contains(words) => {}
                (verdict, _) => panic!("forced {is_forced}, handed over {is_handed_over}, {states:?}: {verdict:?}"),
            }
        }
    }
}

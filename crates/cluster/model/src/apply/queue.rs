//! The commands for the queue. A resubmission starts a route again, or sends files from the archive.

use super::resubmission::resubmit_transfer;
use crate::queue::{QueueCommand, claim, publish_events, renew_leases, set_lane};
use crate::runs::{begin_step, change_events, complete};
use crate::{Outcome, Rejection, State};

impl QueueCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            Self::Claim { node, session, count, steal_after_ms, now_ms } => {
                claim(state, *node, *session, *count, *steal_after_ms, *now_ms)
            }
            Self::BeginStep { event, attempt, node, session, step, now_ms } => {
                begin_step(state, *event, *attempt, *node, *session, *step, *now_ms)
            }
            Self::RenewLeases { node, session, leases, now_ms } => {
                renew_leases(state, *node, *session, leases, *now_ms)
            }
            Self::Complete { node, session, results, now_ms } => complete(state, *node, *session, results, *now_ms),
            Self::PublishEvents { account, node, events, now_ms } => {
                publish_events(state, account, *node, events, *now_ms)
            }
            Self::ChangeEvents { events, action, now_ms } => change_events(state, events, action, None, *now_ms),
            Self::SetLane { lane, weight, is_paused, now_ms } => set_lane(state, lane, *weight, *is_paused, *now_ms),
            Self::ResubmitTransfer { transfer, archived, recorded, node, now_ms } => {
                let recorded = recorded.as_deref().filter(|row| {
                    row.id == *transfer
                        && state.transfer(row.id).is_none()
                        && !state.history.is_erased_at(&row.account, row.stored_ms)
                });
                match archived.as_slice() {
                    [] => resubmit_transfer(state, *transfer, recorded, *node, *now_ms),
                    numbers => crate::file_archive::resend(state, *transfer, recorded, numbers, *node, *now_ms),
                }
            }
        }
    }
}

//! The planned switch to a reserve: the main site closes, and stays closed unless it is certain that the reserve has not taken over.
//!
//! A closed site rejects every change by partners and administrators and grants no lease. Events that are already leased finish. After the
//! last one, no new contents can appear, so a reserve that holds all contents of such a state has everything.

use serde::{Deserialize, Serialize};

use super::Members;
use super::reserve::ReserveChange;
use crate::ids::NodeId;
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::{HandedOver, NoHandOver, RotationUnderWay};

/// The hand-over that has closed this site.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HandOver {
    pub reserve: NodeId,
    /// Distinguishes this hand-over from cancelled ones. Never 0.
    pub number: u64,
    pub started_ms: u64,
    pub phase: HandOverPhase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum HandOverPhase {
    /// Events are still running, or the reserve is still fetching.
    Draining,
    /// The reserve has everything and may be promoted.
    Ready,
    /// The site stays closed until the reserve confirms that it has not been promoted.
    Cancelling,
}

/// A reserve's statement about the hand-over with this number. The reserve has recorded it on its own disk first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReserveAnswer {
    HasEverything(u64),
    /// The reserve will refuse a planned promotion.
    StaysReserve(u64),
}

impl Members {
    pub fn hand_over(&self) -> Option<&HandOver> {
        self.hand_overs.get(&())
    }

    /// Whether a hand-over has closed this site.
    pub fn is_handed_over(&self) -> bool {
        !self.hand_overs.is_empty()
    }

    pub(super) fn cancel_hand_over(&mut self) -> Result<Outcome, Rejection> {
        let cancelled = self.hand_overs.update(&(), |row| row.phase = HandOverPhase::Cancelling);
        cancelled.map(|()| Outcome::Done).ok_or(Rejection::Members(NoHandOver))
    }
}

/// The number of the hand-over to this reserve, if it is not being cancelled and no event is running. No contents can be added to such
/// a state.
pub fn is_closed_for(state: &State, reserve: NodeId) -> Option<u64> {
    let row =
        state.members.hand_over().filter(|row| row.reserve == reserve && row.phase != HandOverPhase::Cancelling)?;
    state.queue.index().leased.is_empty().then_some(row.number)
}

pub(super) fn begin_hand_over(state: &mut State, reserve: NodeId, now_ms: u64) -> Result<Outcome, Rejection> {
    state.members.check_reserve(reserve)?;
    match state.members.hand_over() {
        Some(row) if row.reserve != reserve => return Err(HandedOver { reserve: row.reserve }.into()),
        Some(row) if row.phase != HandOverPhase::Cancelling => return Ok(Outcome::Done),
        _ => {}
    }
    // A closed site could not seal its values under the new secret.
    if let Some(row) = state.trust.secret_rotations().values().find(|row| row.finished_ms.is_none()) {
        return Err(RotationUnderWay { started_ms: row.started_ms }.into());
    }
    state.advance_clock(now_ms);
    let number = state.next_version();
    let started_ms = state.header.clock_ms;
    state.members.hand_overs.insert((), HandOver { reserve, number, started_ms, phase: HandOverPhase::Draining });
    Ok(Outcome::Done)
}

pub(super) fn take_hand_over_answer(state: &mut State, node: NodeId, answer: Option<ReserveAnswer>) {
    let Some(row) = state.members.hand_over().filter(|row| row.reserve == node).cloned() else { return };
    if row.phase == HandOverPhase::Cancelling {
        if answer == Some(ReserveAnswer::StaysReserve(row.number)) {
            state.members.hand_overs.remove(&());
        }
        return;
    }
    let is_ready = answer == Some(ReserveAnswer::HasEverything(row.number)) && state.queue.index().leased.is_empty();
    let phase = if is_ready { HandOverPhase::Ready } else { HandOverPhase::Draining };
    state.members.hand_overs.insert((), HandOver { phase, ..row });
}

impl HandOver {
    /// For the audit log.
    pub(crate) fn in_words(&self) -> String {
        let verb = if self.phase == HandOverPhase::Cancelling { "cancelling the hand-over" } else { "handing over" };
        format!("{verb} to node {}", self.reserve)
    }
}

impl ReserveChange {
    /// The operation and subject in the audit log. `None` for a report, which no administrator sends.
    pub(crate) fn audited_as(&self) -> Option<(&'static str, String)> {
        match self {
            Self::BeginHandOver { reserve } => Some(("reserve.hand-over", format!("node {reserve}"))),
            Self::CancelHandOver => Some(("reserve.cancel-hand-over", String::new())),
            Self::Report { .. } => None,
        }
    }
}

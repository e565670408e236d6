//! Continues in place after most voters have started from copies of their folders.
//!
//! The cluster keeps its id, its nodes and its keys. Its records get a new lineage, because their positions are used a second time.

use serde::{Deserialize, Serialize};

use super::notes::{read_note, write_note};
use super::numbers::choose_counter_gap;
use super::report::Way;
use super::routine::{Gap, Waivers, audit_recovery, continue_from_the_past};
use crate::ids::NodeId;
use crate::names::AccountName;
use crate::outcome::{Outcome, Rejection};
use crate::parameter_names::COPIED_DISKS;
use crate::state::State;
use crate::text::in_utc;

/// The author of the commands that prepare the recovery. No administrator can have this name.
pub const COPIES_AUTHOR: &str = "copied disks";

/// A `{counter}`, and the last number that it skips.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkippedCounter {
    pub account: AccountName,
    pub pattern: String,
    pub last: u64,
}

/// The last start from copies since the cluster has got its id.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct CopiedDisks {
    pub(super) term: u64,
    pub(super) lineage: u128,
}

pub(super) fn copied_disks(state: &State) -> Option<CopiedDisks> {
    read_note(state, COPIED_DISKS)
}

/// Whether the upgrade was finished for the running recovery, whose restore point is already noted.
pub(super) fn has_finished_upgrade(state: &State) -> bool {
    let formats = state.parameters.effective(crate::parameter_names::FORMATS, None);
    formats.is_some_and(|row| row.changed_by == COPIES_AUTHOR)
        && crate::parameters::restore_points(state).iter().filter(|point| point.is_in_place).count() == 1
}

/// The Raft term for which the cluster has last continued from copies, or 0.
pub fn copies_term(state: &State) -> u64 {
    copied_disks(state).map_or(0, |copies| copies.term)
}

pub(super) fn continue_from_copies(
    state: &mut State,
    copies: CopiedDisks,
    node: NodeId,
    counters: &[SkippedCounter],
    now_ms: u64,
) -> Result<Outcome, Rejection> {
    if copies.term <= copies_term(state) {
        return Ok(Outcome::Done);
    }

    let mut next = state.clone();
    let before = format!("the state of {}", in_utc(super::copied_ms(state)));
    let gap = Gap { way: Way::CopiedDisks, waivers: Waivers::default(), now_ms };
    continue_from_the_past(&mut next, &gap, |state| {
        write_note(state, COPIED_DISKS, &copies);
        choose_counter_gap(state, None);
        for SkippedCounter { account, pattern, last } in counters {
            let known = state.runs.counters().get(&(account.clone(), pattern.clone())).copied();
            super::skip_counter(state, account, pattern, known.unwrap_or(0).max(*last));
        }

        let after = format!("started from copied disks; records of {:032x}", copies.lineage);
        audit_recovery(state, "restore", "copied disks", "cluster.restore", node, [Some(before), Some(after)])?;
        Ok(node)
    })?;
    *state = next;
    Ok(Outcome::Done)
}

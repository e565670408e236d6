//! The positions in the logs at which a restored cluster took over from the former one.
//!
//! Both clusters continue numbering from there. Records up to that point belong to the original cluster, which may already have exported
//! them. The points are stored as text in a parameter outside the catalogue, so that the state's format does not change.

use std::collections::BTreeMap;

use super::former_cluster::lineage;
use super::notes::{append_restore_note, read_note, write_note};
use super::promotion_at;
use super::report::Way;
use super::routine::Gap;
use crate::correction::Correction;
use crate::ids::{AuditId, TransferId};
use crate::parameter_names;
use crate::parameters::{FormerCluster, RestorePoint, restore_points};
use crate::state::State;

/// Call this before a restore writes its first record.
pub(super) fn note_restore_point(state: &mut State, gap: &Gap) {
    let point = RestorePoint {
        cluster: lineage(state),
        feed_position: state.tracking.feed_position(),
        last_transfer: TransferId(state.header.last_transfer),
        last_activity: state.tracking.activity().last().map_or(0, |(number, _)| *number),
        last_audit: state.audit.last().map_or(AuditId(0), |(id, _)| *id),
        restored_ms: gap.now_ms.max(state.header.clock_ms),
        is_in_place: gap.way == Way::CopiedDisks,
        rolled_back_ms: super::is_postponed(state).then(|| gap.start_ms(state)),
    };
    append_restore_note(state, parameter_names::RESTORE_POINTS, &point.to_string());
}

/// The end of each extended gap, by the position of its restore point.
fn late_gap_ends(state: &State) -> BTreeMap<usize, u64> {
    read_note(state, parameter_names::LATE_GAP_ENDS).unwrap_or_default()
}

pub(super) fn extend_latest_gap(state: &mut State, until_ms: u64) {
    let Some(latest) = restore_points(state).len().checked_sub(1) else { return };
    let mut ends = late_gap_ends(state);
    let end_ms = ends.entry(latest).or_default();
    *end_ms = until_ms.max(*end_ms);
    write_note(state, parameter_names::LATE_GAP_ENDS, &ends);

    let mut corrected = corrected_gaps(state);
    if let Some((_, end_ms)) = corrected.get_mut(&latest) {
        *end_ms = until_ms.max(*end_ms);
        write_note(state, parameter_names::CORRECTED_GAPS, &corrected);
    }
}

/// The gaps whose dates changed when the time was set back, by the position of their restore point.
fn corrected_gaps(state: &State) -> BTreeMap<usize, (u64, u64)> {
    read_note(state, parameter_names::CORRECTED_GAPS).unwrap_or_default()
}

/// Moves the latest gap back with the time. Its state may date from any moment since the clocks went wrong.
pub(super) fn correct_latest_gap(state: &mut State, by: Correction) {
    let Some((position, (from_ms, mut until_ms))) = gaps_by_position(state).pop() else { return };
    if until_ms > by.to_ms {
        by.redate(&mut until_ms);
        let mut gaps = corrected_gaps(state);
        gaps.insert(position, (from_ms.min(*by.true_dates().start()), until_ms));
        write_note(state, parameter_names::CORRECTED_GAPS, &gaps);
    }
}

/// Lets a corrected gap end with the time again, if that is set forward to undo the correction.
pub(crate) fn undo_gap_correction(state: &mut State, after_ms: u64, by_ms: u64) {
    let mut corrected = corrected_gaps(state);
    if let Some((_, end_ms)) = corrected.values_mut().next_back().filter(|(_, end_ms)| *end_ms > after_ms) {
        *end_ms = end_ms.saturating_add(by_ms);
        write_note(state, parameter_names::CORRECTED_GAPS, &corrected);
    }
}

/// The periods between a backup and the start of work after its restore, oldest first. The state has no record of what happened in them.
pub fn restore_gaps_ms(state: &State) -> Vec<(u64, u64)> {
    gaps_by_position(state).into_iter().map(|(_, gap)| gap).collect()
}

fn gaps_by_position(state: &State) -> Vec<(usize, (u64, u64))> {
    let text = state.parameters.effective(parameter_names::FORMER_CLUSTERS, None).map_or("", |row| row.value.as_str());
    let former: Vec<FormerCluster> = text.split_whitespace().filter_map(|one| one.parse().ok()).collect();
    let left_ms = |cluster: u128| former.iter().find(|one| one.id == cluster).map(|one| one.left_ms);
    // Nothing happens during a planned switch to the reserve.
    let is_gap = |point: &crate::RestorePoint| promotion_at(state, point).is_none_or(|one| one.is_forced);
    let late_ends = late_gap_ends(state);
    let corrected = corrected_gaps(state);
    let mut gaps = Vec::new();
    for (position, point) in restore_points(state).iter().enumerate().filter(|(_, point)| is_gap(point)) {
        let Some((from_ms, until_ms)) = left_ms(point.cluster).map(|left_ms| point.gap_ms(left_ms)) else { continue };
        let recorded = (from_ms, late_ends.get(&position).map_or(until_ms, |late_ms| until_ms.max(*late_ms)));
        gaps.push((position, corrected.get(&position).copied().unwrap_or(recorded)));
    }
    gaps
}

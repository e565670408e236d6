//! The stored tables of the history, and their invariants.

use super::{ErasureStage, HistoryTables, Stream};
use crate::snapshot::{Part, table_part};
use crate::state::State;

pub(crate) const HEAD: Part = Part {
    index: |state| state.history = state.history.indexed(),
    ..table_part!(always_named, |state| state.history.heads)
};
pub(crate) const UNWRITTEN: Part = table_part!(positional, |state| state.history.unwritten);
pub(crate) const SEGMENTS: Part = table_part!(always_named, |state| state.history.segments);
pub(crate) const STAGED: Part = table_part!(positional, |state| state.history.staged);
pub(crate) const REPLACED: Part = table_part!(positional, |state| state.history.replaced);
pub(crate) const LOSSES: Part = table_part!(always_named, |state| state.history.losses);
pub(crate) const AMENDMENTS: Part = table_part!(positional, |state| state.history.amendments);
pub(crate) const ERASURES: Part = table_part!(always_named, |state| state.history.erasures);
pub(crate) const OPEN_TRANSFERS: Part = table_part!(always_named, |state| state.history.open_transfers);
pub(crate) const FLAWED_PERIODS: Part = table_part!(positional, |state| state.history.flawed_periods);

impl HistoryTables {
    /// The same tables, with their derived data built from scratch.
    fn indexed(&self) -> Self {
        let Self { heads, unwritten, segments, staged, replaced, losses, amendments, erasures, .. } = self.clone();
        let mut new =
            Self { heads, unwritten, segments, staged, replaced, losses, amendments, erasures, ..Self::default() };
        new.open_transfers.clone_from(&self.open_transfers);
        new.flawed_periods.clone_from(&self.flawed_periods);
        self.segments.values().for_each(|row| new.index_segment(row));
        self.unwritten.iter().for_each(|((_, sequence), row)| new.index_unwritten(*sequence, &row.record));
        let open = self.erasures.iter().filter(|(_, row)| !matches!(row.stage, ErasureStage::Disks(_)));
        new.open_erasures = open.map(|(account, row)| (row.number, account.clone())).collect();
        new
    }
}

pub(crate) fn history_violation(state: &State) -> Option<String> {
    let history = &state.history;
    let expected = state.history.indexed();
    let is_in_order = |stream: Stream| {
        let written = history.written(stream);
        history.segments(stream).zip(history.segments(stream).skip(1)).all(|(one, next)| one.last < next.first)
            && history.segments(stream).all(|row| row.last <= written)
            && history.numbered_unwritten(stream).all(|(sequence, _)| sequence > written)
    };
    let is_indexed = history.totals == expected.totals
        && history.by_contents.iter().eq(expected.by_contents.iter())
        && history.by_erasure.iter().eq(expected.by_erasure.iter())
        && history.unwritten_transfers.iter().eq(expected.unwritten_transfers.iter())
        && history.open_erasures.iter().eq(expected.open_erasures.iter());
    if !Stream::ALL.into_iter().all(is_in_order) {
        return Some("segments of the history overlap, or hold unwritten records".to_owned());
    }
    (!is_indexed).then(|| "the indexes of the history do not match its rows".to_owned())
}

//! The records that an answer may lack.

use flotilla_model::{BlobId, LostRecords, Segment, State, Stream, history};

use super::Query;
use crate::segment::SegmentError;

/// The part of the asked period that an answer does not cover.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Coverage {
    /// Set if the period begins before this time, and earlier records are gone.
    pub begins_ms: Option<u64>,
    /// Segments that the answer needed, but could not use.
    pub gaps: Vec<Gap>,
    /// Records of the period that were never written, or whose segment was discarded.
    pub losses: Vec<LostRecords>,
    /// Set if the bound on work has ended the search. It continues with this value in [`Query::after`].
    pub resume_after: Option<u64>,
}

/// A segment, or a part of it, that cannot be searched.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    pub segment: BlobId,
    pub from_ms: u64,
    /// The time of the last record.
    pub until_ms: u64,
    pub records: u64,
    pub cause: GapCause,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GapCause {
    /// This node has not indexed the segment yet.
    Indexing,
    Damaged,
    /// No node or object store has served the segment.
    Unreachable,
}

impl Coverage {
    /// The records that are missing whatever the search finds.
    pub(super) fn of_period(state: &State, stream: Stream, query: &Query) -> Self {
        let begins_ms = history::coverage_start(state, stream).map(|start| start.since_ms);
        let losses = state.history.losses(stream).filter(|lost| query.overlaps(lost.oldest_ms, lost.newest_ms));
        Self {
            begins_ms: begins_ms.filter(|begins_ms| query.since_ms.unwrap_or(0) < *begins_ms),
            losses: losses.cloned().collect(),
            ..Self::default()
        }
    }

    pub fn is_complete(&self) -> bool {
        *self == Self::default()
    }

    /// Adds what another query of the same answer lacks.
    pub fn merge(&mut self, other: Self) {
        self.begins_ms = self.begins_ms.max(other.begins_ms);
        self.resume_after = self.resume_after.or(other.resume_after);
        other.gaps.into_iter().for_each(|gap| self.add(gap));
        for lost in other.losses {
            if !self.losses.contains(&lost) {
                self.losses.push(lost);
            }
        }
    }

    /// A segment is named once.
    pub(super) fn add(&mut self, gap: Gap) {
        let Some(known) = self.gaps.iter_mut().find(|known| known.segment == gap.segment) else {
            return self.gaps.push(gap);
        };
        known.from_ms = known.from_ms.min(gap.from_ms);
        known.until_ms = known.until_ms.max(gap.until_ms);
        known.records = known.records.max(gap.records);
        if gap.cause == GapCause::Damaged {
            known.cause = gap.cause;
        }
    }
}

impl Gap {
    pub(crate) fn of(segment: &Segment, cause: GapCause) -> Self {
        let Segment { contents, oldest_ms, newest_ms, records, .. } = *segment;
        Self { segment: contents, from_ms: oldest_ms, until_ms: newest_ms, records, cause }
    }
}

impl GapCause {
    pub(crate) fn of(error: &SegmentError) -> Self {
        if matches!(error, SegmentError::Unreachable(_)) { Self::Unreachable } else { Self::Damaged }
    }
}

//! Adds, replaces and discards segments. Each change names what it is based on, so two primaries cannot both make it.

use serde::{Deserialize, Serialize};

use super::retention::note_expiry;
use super::{HistoryTables, LossCause, LostRecords, Segment, Stream};
use crate::contents::{self, BlobRecord};
use crate::encryption::was_committed;
use crate::ids::{BlobId, NodeId, Sha256};
use crate::outcome::{Outcome, Rejection};
use crate::state::State;
use crate::text::shortened;
use crate::{BlobTaken, NoSuchBlob, encryption};

/// The most unwritten records that one command moves into a segment.
pub const WRITTEN_MAX: usize = 16_384;
/// The replaced segments that are remembered.
const REPLACED_MAX: u64 = 512;
/// An older blob is refused, because the sweep may have removed it.
const BLOB_AGE_MAX_MS: u64 = 300_000;

/// Puts one segment in the place of unwritten records, or of other segments.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SegmentChange {
    pub stream: Stream,
    /// The range of sequence numbers.
    pub first: u64,
    pub last: u64,
    /// All segments in that range, oldest first. Empty if the range is unwritten.
    pub replaced: Vec<BlobId>,
    /// `None` if all records of the range have expired or are erased.
    pub new: Option<NewSegment>,
    /// Records before this time were left out because they have expired; 0 if none was.
    pub expired_ms: u64,
    pub step: SegmentStep,
}

/// A cluster with a reserve makes each change in two steps, so that no promotion finds a segment without its blob.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SegmentStep {
    Whole,
    /// Only records the blob, so that the reserves fetch it.
    Stage,
    /// Makes the change with the staged blob.
    Finish,
}

/// A segment whose blob is synced on `holders`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewSegment {
    pub segment: Segment,
    pub sha256: Sha256,
    pub holders: Vec<NodeId>,
}

/// The result of reading a whole segment. Persisted: variants are only added, at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SegmentFinding {
    /// The segment has no record that the erasures up to this one cover.
    Sound {
        erasure: u64,
    },
    Damaged(String),
}

impl HistoryTables {
    /// Whether these contents were a segment a short while ago. A node that has restarted or lagged has not seen them in the state, and
    /// would otherwise take its copy for an upload in progress, which delays an erasure.
    pub(crate) fn has_replaced(&self, contents: BlobId) -> bool {
        self.replaced.values().any(|other| *other == contents)
    }

    fn note_replaced(&mut self, contents: BlobId) {
        let number = self.replaced.last().map_or(REPLACED_MAX, |(last, _)| last + 1);
        self.replaced.insert(number, contents);
        self.replaced.remove(&(number - REPLACED_MAX));
    }
}

fn check_range(state: &State, change: &SegmentChange) -> Result<(), Rejection> {
    let history = &state.history;
    let SegmentChange { stream, first, last, replaced, .. } = change;
    let fits = if replaced.is_empty() {
        let oldest = history.numbered_unwritten(*stream).next().map_or(u64::MAX, |(sequence, _)| sequence);
        let newest =
            if *stream == Stream::Feed { state.tracking.feed_position() } else { history.stream_head(*stream).last };
        let is_bounded = history.numbered_unwritten(*stream).nth(WRITTEN_MAX).is_none_or(|(next, _)| next > *last);
        history.written(*stream) < *first && *first <= oldest && *last <= newest && is_bounded
    } else {
        let present = || history.segments_after(*stream, first.saturating_sub(1)).take_while(|row| row.first <= *last);
        present().map(|row| row.contents).eq(replaced.iter().copied())
            && present().all(|row| *first <= row.first && row.last <= *last)
            && *last <= history.written(*stream)
    };
    let describes = |NewSegment { segment, .. }: &NewSegment| {
        (segment.stream, segment.first, segment.last) == (*stream, *first, *last)
            && segment.erasure <= history.last_erasure()
    };
    let is_valid = history.is_begun() && 0 < *first && first <= last && change.new.as_ref().is_none_or(describes);
    if fits && is_valid { Ok(()) } else { Err(Rejection::ConditionFailed) }
}

/// `now_ms` is the time at which the blob was stored.
pub(super) fn record_segment(state: &mut State, change: &SegmentChange, now_ms: u64) -> Result<Outcome, Rejection> {
    let contents = change.new.as_ref().map(|new| new.segment.contents);
    if contents.is_some_and(|contents| state.history.segment(contents).is_some()) {
        return Ok(Outcome::Done);
    }
    check_range(state, change)?;
    if let Some(NewSegment { segment, sha256, holders }) = &change.new
        && !state.history.staged.contains(&segment.contents)
    {
        if state.contents.has_contents(segment.contents) {
            return Err(BlobTaken { blob: segment.contents }.into());
        }
        // The nodes may have deleted a staged blob that was given up.
        if change.step == SegmentStep::Finish || state.header.clock_ms.saturating_sub(now_ms) > BLOB_AGE_MAX_MS {
            return Err(Rejection::ConditionFailed);
        }
        let holders = contents::check_holders(state, holders)?;
        state.contents.insert(segment.contents, BlobRecord::new(segment.length, *sha256, holders, 1));
        state.history.staged.insert(segment.contents, state.header.clock_ms.max(now_ms));
    }
    state.advance_clock(now_ms);
    if change.step != SegmentStep::Stage {
        replace(state, change);
    }
    Ok(Outcome::Done)
}

fn replace(state: &mut State, change: &SegmentChange) {
    let stream = change.stream;
    for contents in &change.replaced {
        state.history.take_segment(*contents);
        state.history.note_replaced(*contents);
        // A merge deletes no record, so it needs no erasure of the disks. The erasure of an account requests its own.
        state.contents.release(*contents);
    }
    if change.replaced.is_empty() {
        while state.history.take_oldest(stream, change.last).is_some() {}
        state.history.change_stream_head(stream, |head| head.written = change.last);
    }
    if let Some(NewSegment { segment, .. }) = &change.new {
        state.history.staged.remove(&segment.contents);
        state.history.put_segment(segment.clone());
    }
    if change.expired_ms > 0 {
        note_expiry(&mut state.history, stream, change.expired_ms);
        encryption::note_deletion(state);
    }
    crate::tracking::trim_feed(state);
}

/// Gives up the staged blobs of up to this time. A former primary may have left them behind.
pub(super) fn drop_staged(state: &mut State, until_ms: u64) {
    let old = state.history.staged.iter().filter(|(_, since_ms)| **since_ms <= until_ms);
    for contents in old.map(|(contents, _)| *contents).collect::<Vec<_>>() {
        state.history.staged.remove(&contents);
        state.contents.release(contents);
    }
}

pub(super) fn note_segment(
    history: &mut HistoryTables,
    contents: BlobId,
    finding: &SegmentFinding,
) -> Result<Outcome, Rejection> {
    let mut row = history.take_segment(contents).ok_or(NoSuchBlob)?;
    match finding {
        SegmentFinding::Sound { erasure } => {
            row.erasure = row.erasure.max(history.last_erasure().min(*erasure));
            row.damage = None;
        }
        SegmentFinding::Damaged(reason) => row.damage = Some(shortened(reason.clone())),
    }
    history.put_segment(row);
    Ok(Outcome::Done)
}

pub(super) fn discard_segment(state: &mut State, contents: BlobId) -> Result<Outcome, Rejection> {
    let Segment { stream, records, oldest_ms, newest_ms, first, last, last_touched_ms, .. } =
        state.history.take_segment(contents).ok_or(NoSuchBlob)?;
    let loss = LostRecords { records, oldest_ms, newest_ms, first, last, cause: LossCause::Discarded };
    state.history.add_loss(stream, loss);
    if stream == Stream::Transfers {
        super::note_flaw(state, super::RecordFlaw::Lost, None, oldest_ms..=last_touched_ms);
    }
    encryption::release_now(state, contents);
    Ok(Outcome::Done)
}

/// Gives up a segment, or a staged blob, whose contents are lost.
pub(crate) fn give_up_segment(state: &mut State, contents: BlobId) -> Result<Outcome, Rejection> {
    if state.history.staged.remove(&contents).is_none() {
        return discard_segment(state, contents);
    }
    state.contents.release(contents);
    Ok(Outcome::Done)
}

/// Whether a node may delete its copy of a blob that the state does not list, although it has never seen the blob there.
pub fn is_known_as_deleted(state: &State, blob: BlobId) -> bool {
    was_committed(state, blob) || state.history.has_replaced(blob)
}

//! Chooses the next segment to write, merge or rewrite. Each choice looks at a bounded number of segments.

use flotilla_model::{Segment, State, Stream, history};

use super::Job;

/// No record waits longer for its segment.
const WAIT_MAX_MS: u64 = 300_000;
/// The limits on a merged segment. Its writer has it in memory, and one damaged copy or one erasure costs a whole segment.
const MERGED_RECORDS_MAX: u64 = 262_144;
const MERGED_BYTES_MAX: u64 = 48 << 20;
/// The feed has several entries for each record, and they expire within days, so only its tiny segments are worth a merge.
const MERGED_ENTRIES_MAX: u64 = 32_768;
/// The number of segments in one merge.
const MERGED_MIN: usize = 8;
const MERGED_MAX: usize = 64;
/// A segment is rewritten when its oldest record has been expired for this part of the retention.
const OVERDUE_DIVISOR: u64 = 16;
/// The segments that one choice looks at.
const WINDOW: usize = 256;

/// The job that writes a stream's unwritten records, if it is due. With `is_eager`, one record is enough, except in the feed.
pub fn write_job(state: &State, stream: Stream, is_eager: bool) -> Option<Job> {
    let backlog = history::backlog_of(state, stream);
    let is_due = backlog.records >= history::due_records(state, stream)
        || backlog.since_ms.is_some_and(|since_ms| is_eager || since_ms + WAIT_MAX_MS <= state.clock_ms())
        || state.history.written(stream) < state.history.erased_sequence(stream);
    (is_due && backlog.records > 0).then_some(Job::Write(stream))
}

/// Any job that is due. For tests and generators, which have no loop that walks the older segments.
pub fn next_job(state: &State, is_eager: bool) -> Option<Job> {
    Stream::ALL
        .into_iter()
        .find_map(|stream| write_job(state, stream, is_eager).or_else(|| Upkeep::new(stream).next_job(state)))
}

/// Finds the segments of one stream that need an erasure, a merge, or the removal of expired records.
pub struct Upkeep {
    stream: Stream,
    /// The older segments are examined a window at a time. The next window begins after this sequence number.
    after: u64,
}

impl Upkeep {
    pub fn new(stream: Stream) -> Self {
        Self { stream, after: 0 }
    }

    pub fn next_job(&mut self, state: &State) -> Option<Job> {
        let history = &state.history;
        let stream = self.stream;
        let mut newest: Vec<_> = history.segments(stream).rev().take(2 * MERGED_MAX).collect();
        newest.reverse();
        // Merges come first. They are few, and small segments would pile up during a long erasure.
        let erasure = || history.segments_to_erase(stream).find(|row| row.damage.is_none()).map(Job::rewrite);
        if let Some(job) = merge(&newest).or_else(erasure) {
            return Some(job);
        }
        let window: Vec<_> = history.segments_after(stream, self.after).take(WINDOW).collect();
        // Windows overlap, so that a merge can span two of them.
        self.after = if window.len() == WINDOW { window[WINDOW - MERGED_MAX].last } else { 0 };
        let slack_ms = history::retention_ms(state, stream) / OVERDUE_DIVISOR;
        let expired_ms = history::expired_before_ms(state, stream);
        let is_overdue = |row: &&Segment| {
            row.damage.is_none() && (row.last_touched_ms < expired_ms || row.first_touched_ms + slack_ms < expired_ms)
        };
        window.iter().copied().find(is_overdue).map(Job::rewrite).or_else(|| merge(&window))
    }
}

/// The newest run of neighbours that is worth merging. Its largest segment must at least double, so a record is rewritten only a few times.
fn merge(segments: &[&Segment]) -> Option<Job> {
    (MERGED_MIN..=segments.len()).rev().find_map(|end| {
        let mut records = 0;
        let mut bytes = 0;
        let mut largest = 0;
        let mut longest = None;
        for (before, row) in segments[..end].iter().rev().take(MERGED_MAX).enumerate() {
            (records, bytes, largest) = (records + row.records, bytes + row.length, row.records.max(largest));
            let records_max = if row.stream == Stream::Feed { MERGED_ENTRIES_MAX } else { MERGED_RECORDS_MAX };
            if row.damage.is_some() || records > records_max || bytes > MERGED_BYTES_MAX {
                break;
            }
            if before + 1 >= MERGED_MIN && 2 * largest <= records {
                longest = Some(before + 1);
            }
        }
        Some(Job::Rewrite(segments[end - longest?..end].iter().copied().cloned().collect()))
    })
}

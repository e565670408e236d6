//! The beginning of the history, and its end by age. Together they decide from which time the records are complete.

use std::cmp::Ordering;

use super::recording::drop_staged;
use super::{Head, HistoryTables, Stream};
use crate::outcome::{Outcome, Rejection};
use crate::parameter_names::{ACTIVITY_RETENTION, FEED_RETENTION, HISTORY_RETENTION};
use crate::state::State;
use crate::{encryption, tracking, transfers};

const DAY_S: u64 = 86_400;
const RETENTION_DEFAULT_S: u64 = 400 * DAY_S;
/// The most rows of the transfer log, and the most segments of each stream, that one tick removes.
const EXPIRED_ROWS_MAX: usize = 300;
const EXPIRED_SEGMENTS_MAX: usize = 16;
/// No primary waits this long for the reserves.
const STAGED_MAX_MS: u64 = 3_600_000;

/// Records from before this time may be missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CoverageStart {
    pub since_ms: u64,
    pub cause: StartCause,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartCause {
    Retention,
    /// A limit on rows has dropped records while the cluster had no history.
    Limit,
}

/// How long a stream's records are kept. The feed's entries usually go sooner, after `History.feedRetention`.
pub fn retention_ms(state: &State, stream: Stream) -> u64 {
    let activity_s = state.parameters.number(ACTIVITY_RETENTION, tracking::ACTIVITY_RETENTION_DEFAULT_S);
    let history_s = state.parameters.number(HISTORY_RETENTION, RETENTION_DEFAULT_S);
    // An operator who has lowered that parameter wants activity deleted by then, and one who has raised it wants activity kept.
    let seconds = match (stream, activity_s.cmp(&tracking::ACTIVITY_RETENTION_DEFAULT_S)) {
        (Stream::Activity, Ordering::Less) => activity_s.min(history_s),
        (Stream::Activity, Ordering::Greater) => activity_s.max(history_s),
        _ => history_s,
    };
    seconds.saturating_mul(1000)
}

/// Records whose [`touched_ms`](super::Record::touched_ms) is below this time have expired, even if a segment still has them.
pub fn expired_before_ms(state: &State, stream: Stream) -> u64 {
    let Some(head) = state.history.heads.get(&()) else { return 0 };
    let retention_ms = retention_ms(state, stream);
    let horizon_ms = state.header.clock_ms.saturating_sub(retention_ms);
    // An upgrade alone deletes nothing: unless the retention is lowered, earlier records count as new when the history begins.
    let is_spared = retention_ms >= RETENTION_DEFAULT_S * 1000 && horizon_ms < head.begun_ms;
    // An old backup is restored in isolation to be read, so the operator gets the time to raise the retention.
    head.streams[stream as usize].expired_ms.max(if is_spared || state.is_isolated() { 0 } else { horizon_ms })
}

/// `None` if no record has been dropped or has expired.
pub fn coverage_start(state: &State, stream: Stream) -> Option<CoverageStart> {
    let limited_ms =
        if state.history.is_begun() { state.history.stream_head(stream).limited_ms } else { limited_ms(state, stream) };
    let expired_ms = Some(expired_before_ms(state, stream)).filter(|at_ms| *at_ms > state.cluster().created_ms);
    match expired_ms {
        Some(since_ms) if since_ms >= limited_ms => Some(CoverageStart { since_ms, cause: StartCause::Retention }),
        _ => (limited_ms > 0).then_some(CoverageStart { since_ms: limited_ms, cause: StartCause::Limit }),
    }
}

/// The time from which a table that drops its rows is complete; 0 if it has dropped none.
fn limited_ms(state: &State, stream: Stream) -> u64 {
    match stream {
        Stream::Transfers | Stream::As2 => transfers::complete_since_ms(state),
        Stream::Activity => tracking::activity_complete_since_ms(state),
        Stream::Feed => state.tracking.feed().first().filter(|(first, _)| **first > 1).map_or(0, |(_, row)| row.at_ms),
    }
}

pub(super) fn begin(state: &mut State, now_ms: u64) -> Result<Outcome, Rejection> {
    if !state.history.is_begun() {
        state.advance_clock(now_ms);
        let mut head = Head { begun_ms: state.header.clock_ms, ..Head::default() };
        for stream in Stream::ALL {
            head.streams[stream as usize].limited_ms = limited_ms(state, stream);
        }
        head.streams[Stream::Feed as usize].written = state.tracking.feed().first().map_or(0, |(first, _)| first - 1);
        state.history.heads.insert((), head);
    }
    Ok(Outcome::Done)
}

/// Remembers that records before this time are gone, in case the retention is raised again.
pub(super) fn note_expiry(history: &mut HistoryTables, stream: Stream, before_ms: u64) {
    if before_ms > history.stream_head(stream).expired_ms {
        history.change_stream_head(stream, |head| head.expired_ms = before_ms);
    }
}

/// Removes the oldest rows and segments that have expired. The primary rewrites the segments that have expired in part.
pub(crate) fn expire(state: &mut State) {
    if !state.history.is_begun() {
        return;
    }
    let transfers_ms = expired_before_ms(state, Stream::Transfers);
    transfers::evict_expired(state, transfers_ms, EXPIRED_ROWS_MAX);
    super::open_transfers::expire_open_transfers(state, transfers_ms);
    state.history.expire_flawed_periods(transfers_ms);
    drop_staged(state, state.header.clock_ms.saturating_sub(STAGED_MAX_MS));
    for stream in Stream::ALL {
        let before_ms = expired_before_ms(state, stream);
        let segments = state.history.segments(stream).take(EXPIRED_SEGMENTS_MAX);
        let expired = segments
            .filter(|row| row.last_touched_ms < before_ms || (stream == Stream::Feed && is_read(state, row)))
            .map(|row| (row.contents, row.last_touched_ms));
        for (contents, touched_ms) in expired.collect::<Vec<_>>() {
            state.history.take_segment(contents);
            encryption::release_now(state, contents);
            if touched_ms < before_ms {
                note_expiry(&mut state.history, stream, touched_ms + 1);
            }
        }
        let oldest = state.history.losses.range((stream, 0)..=(stream, u64::MAX)).next();
        if let Some((key, newest_ms)) = oldest.map(|(key, row)| (*key, row.newest_ms))
            && newest_ms < before_ms
        {
            state.history.losses.remove(&key);
            note_expiry(&mut state.history, stream, newest_ms + 1);
        }
    }
}

/// Whether a segment of the feed has served its readers: those that the state knows, and those that poll.
fn is_read(state: &State, row: &super::Segment) -> bool {
    let kept_ms = state.parameters.number(FEED_RETENTION, 7 * DAY_S).saturating_mul(1000);
    row.newest_ms.saturating_add(kept_ms) < state.header.clock_ms
        && state.tracking.feed_readers().values().all(|position| *position >= row.last)
}

/// Whether the log may have dropped the file's transfer before the history began.
pub(crate) fn predates_history(state: &State, file: &crate::FileRecord) -> bool {
    let limited_ms = state.history.stream_head(Stream::Transfers).limited_ms;
    limited_ms > 0 && file.arrived_ms <= limited_ms && !file.is_imported()
}

/// Whether the history can be expected to have the transfer of one of the account's files.
pub(crate) fn may_recall(state: &State, account: &crate::AccountName, file: &crate::FileRecord) -> bool {
    let is_recent = file.arrived_ms.saturating_add(retention_ms(state, Stream::Transfers)) > state.clock_ms();
    state.history.is_begun()
        && is_recent
        && !predates_history(state, file)
        && !file.is_imported()
        && !state.history.erasures().contains(account)
}

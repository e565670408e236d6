//! The status of the history on this node, with a forecast of the disk space that it will need.

use std::collections::BTreeSet;

use flotilla_api::{HistoryStatus, from_ms};
use flotilla_history::{GapCause, History, IndexStatus};
use flotilla_model::contents::lasting_replicas;
use flotilla_model::{NodeId, State, Stream, history, parameter_names};

const DAY_MS: u64 = 86_400_000;
/// A week has both working days and a weekend.
const GROWTH_PERIOD_MS: u64 = 7 * DAY_MS;
const DAMAGED_NAMED_MAX: usize = 100;
/// The streams that people search, and that the index covers.
const SEARCHED: [Stream; 2] = [Stream::Transfers, Stream::Activity];

/// `None` on a witness, and until the cluster has begun its history.
pub(crate) fn of(state: &State, records: &History, node: NodeId, disk_free_bytes: u64) -> Option<HistoryStatus> {
    let member = state.members.get(&node).filter(|member| state.history.is_begun() && !member.is_witness())?;
    let tables = &state.history;
    let index = records.status(state);
    let backlog = history::backlog(state);
    let totals = Stream::ALL.map(|stream| tables.totals(stream));
    let keepers = state.members.values().filter(|one| one.is_full() && state.members.keeps_contents(one.id)).count();
    let share =
        if member.is_reserve() { 1.0 } else { (lasting_replicas(state) as f64 / keepers.max(1) as f64).min(1.0) };
    let searched_bytes: u64 = SEARCHED.iter().map(|stream| tables.totals(*stream).bytes).sum();
    let index_ratio = index.bytes as f64 / searched_bytes.max(1) as f64;
    // The feed reports its own gaps to its readers.
    let losses = [Stream::Transfers, Stream::Activity, Stream::As2].into_iter().flat_map(|one| tables.losses(one));

    let mut status = HistoryStatus {
        retention_days: history::retention_ms(state, Stream::Transfers) / DAY_MS,
        oldest: SEARCHED
            .iter()
            .filter_map(|stream| Some(tables.segments(*stream).next()?.oldest_ms))
            .min()
            .map(from_ms),
        complete_since: SEARCHED
            .iter()
            .filter_map(|stream| Some(history::coverage_start(state, *stream)?.since_ms))
            .max()
            .map(from_ms),
        records: SEARCHED.iter().map(|stream| tables.totals(*stream).records).sum(),
        segments: totals.iter().map(|total| total.segments).sum(),
        bytes: totals.iter().map(|total| total.bytes).sum(),
        unwritten_records: backlog.records,
        unwritten_limit: backlog.limit,
        write_failure: tables.failure().map(str::to_owned),
        lost_records: losses.map(|lost| lost.records).sum(),
        damaged_segments: damaged_segments(state, &index),
        index_bytes: index.bytes,
        unindexed_records: index.waiting_records,
        index_failure: index_failure(&index),
        ..HistoryStatus::default()
    };
    for stream in Stream::ALL {
        let segments = tables.segments(stream).rev().map(|row| (row.first_touched_ms, row.last_touched_ms, row.length));
        let per_day = bytes_per_day(segments);
        let kept_ms = match stream {
            Stream::Feed => feed_retention_ms(state),
            _ => history::retention_ms(state, stream),
        };
        let to_come = (per_day * kept_ms as f64 / DAY_MS as f64 - tables.totals(stream).bytes as f64).max(0.0);
        let on_disk = share + if SEARCHED.contains(&stream) { index_ratio } else { 0.0 };
        status.bytes_per_day += per_day as u64;
        status.disk_bytes_needed += (to_come * on_disk) as u64;
        // The feed stops growing within days, so its rate would predict a full disk far too early.
        if to_come > 0.0 && stream != Stream::Feed {
            status.disk_bytes_per_day += (per_day * on_disk) as u64;
        }
    }
    let is_too_small = status.disk_bytes_needed > disk_free_bytes;
    status.days_until_full = is_too_small.then(|| disk_free_bytes.checked_div(status.disk_bytes_per_day).unwrap_or(0));
    Some(status)
}

fn feed_retention_ms(state: &State) -> u64 {
    let seconds =
        state.parameters.effective(parameter_names::FEED_RETENTION, None).and_then(|row| row.value.parse::<u64>().ok());
    seconds.map_or(7 * DAY_MS, |seconds| seconds.saturating_mul(1000))
}

/// `segments` gives the first time, the last time and the length of each segment, newest first. The period ends with the newest segment,
/// because later records are still in memory. A shorter history counts as a whole day, so that a first burst is not taken for the rule.
fn bytes_per_day(segments: impl Iterator<Item = (u64, u64, u64)>) -> f64 {
    let mut segments = segments.peekable();
    let Some(&(_, end_ms, _)) = segments.peek() else { return 0.0 };
    let start_ms = end_ms.saturating_sub(GROWTH_PERIOD_MS);
    let mut covered_from_ms = end_ms;
    let mut bytes = 0.0;
    for (first_ms, last_ms, length) in segments {
        covered_from_ms = covered_from_ms.min(first_ms.max(start_ms));
        if last_ms < start_ms {
            break;
        }
        let within = if first_ms < start_ms { (last_ms - start_ms) as f64 / (last_ms - first_ms) as f64 } else { 1.0 };
        bytes += length as f64 * within;
    }
    bytes * DAY_MS as f64 / (end_ms - covered_from_ms).max(DAY_MS) as f64
}

fn damaged_segments(state: &State, index: &IndexStatus) -> Vec<String> {
    let streams = Stream::ALL.into_iter().filter(|stream| state.history.totals(*stream).damaged > 0);
    let of_primary = streams.flat_map(|stream| state.history.segments(stream)).filter(|row| row.damage.is_some());
    let own = index.gaps.iter().filter(|gap| gap.cause == GapCause::Damaged).map(|gap| gap.segment);
    let all: BTreeSet<_> = of_primary.map(|row| row.contents).chain(own).collect();
    all.iter().take(DAMAGED_NAMED_MAX).map(ToString::to_string).collect()
}

fn index_failure(index: &IndexStatus) -> Option<String> {
    let unreachable = index.gaps.iter().find(|gap| gap.cause == GapCause::Unreachable);
    index.failure.clone().or_else(|| Some(format!("no node serves segment {}", unreachable?.segment)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_growth_is_that_of_the_last_week_of_records() {
        // Newest first: the first day, the last day and the length of each segment.
        type Segments = &'static [(u64, u64, u64)];
        let cases: [(Segments, f64); 5] = [
            (&[], 0.0),
            (&[(100, 100, 500)], 500.0),
            (&[(101, 102, 300), (100, 101, 100)], 200.0),
            (&[(99, 100, 100), (87, 99, 1200)], 100.0),
            (&[(99, 100, 700), (10, 20, 9000)], 100.0),
        ];
        for (segments, expected) in cases {
            let in_ms = segments.iter().map(|(first, last, length)| (first * DAY_MS, last * DAY_MS, *length));
            assert_eq!(bytes_per_day(in_ms), expected, "{segments:?}");
        }
    }
}

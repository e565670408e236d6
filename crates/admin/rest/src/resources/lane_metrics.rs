//! Metrics for the event queue as a whole and for its busiest lanes.

use std::cmp::Reverse;

use flotilla_model::{Lane, LaneCounts, LaneId, LaneTotals, State, queue};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::metrics::{clamp, counter, gauge};
use super::queue::lanes_paused;

/// The number of lanes that get their own time series. A cluster may have 100,000 lanes.
const LANES_SHOWN: usize = 200;
/// The label for all remaining lanes. No real lane can have this name.
const OTHER: &str = "_other";

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct LaneLabels {
    lane: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct DepthLabels {
    lane: String,
    state: &'static str,
}

type Row<'a> = (LaneId, &'a Lane, LaneCounts);

pub(super) fn queue(registry: &mut Registry, state: &State) {
    let queue = state.queue_statistics();
    let totals = state.totals();
    let bounds = state.parameters.queue_bounds();
    gauge(registry, "queue_ready", "Events waiting for a worker", queue.ready);
    gauge(registry, "queue_waiting", "Events waiting for their due time or their next attempt", queue.waiting);
    gauge(registry, "queue_blocked", "Events blocked by earlier events with the same ordering key", queue.blocked);
    gauge(registry, "queue_leased", "Events in progress", queue.leased);
    gauge(registry, "queue_dead", "Failed events that wait for an operator", queue.dead);
    gauge(registry, "queue_outcome_unknown", "Events that need attention", queue.outcome_unknown);
    gauge(registry, "queue_held", "Held events that wait for a release or a rejection", queue.held);
    let held_s = queue.oldest_held_age_ms as f64 / 1000.0;
    gauge(registry, "queue_oldest_held_age_seconds", "Time for which the oldest held event has waited", held_s);
    let age_s = queue.oldest_ready_age_ms as f64 / 1000.0;
    gauge(registry, "queue_oldest_ready_age_seconds", "Age of the oldest ready event", age_s);
    gauge(registry, "queue_events_max", "Maximum number of events in the queue", bounds.events);
    gauge(registry, "queue_data_bytes", "Total size of the data in application events", queue.data_bytes);
    gauge(registry, "queue_data_bytes_max", "Maximum amount of data in the queue", bounds.bytes);
    gauge(registry, "lanes", "Lanes in the queue", state.queue.lanes().len());
    gauge(registry, "lanes_paused", "Lanes that are paused", lanes_paused(state));
    counter(registry, "events_published", "Events published since the cluster was created", totals.events_published);
    counter(registry, "events_repeated", "Events published again with the same key", totals.events_repeated);
    counter(registry, "events_completed", "Events that completed successfully", totals.events_completed);
    counter(registry, "events_retried", "Failed attempts that were scheduled for a retry", totals.events_retried);
    counter(registry, "events_failed", "Events that have failed", totals.events_failed);
    counter(registry, "events_discarded", "Events that were discarded", totals.events_discarded);
    counter(registry, "events_expired", "Events that expired before a worker claimed them", totals.events_expired);
    counter(registry, "events_cancelled", "Events that were cancelled", totals.events_cancelled);
    counter(registry, "leases_granted", "Leases granted to workers", totals.leases_granted);
    counter(registry, "leases_lost", "Leases that ended before their worker reported", totals.leases_lost);
    counter(registry, "results_stale", "Results that arrived after their lease had ended", totals.results_stale);
}

pub(super) fn lanes(registry: &mut Registry, state: &State) {
    let (shown, others) = deepest(state.queue.lanes_from(LaneId(0)).collect(), LANES_SHOWN);
    let depth = Family::<DepthLabels, Gauge>::default();
    let age = Family::<LaneLabels, Gauge<f64, std::sync::atomic::AtomicU64>>::default();
    let weight = Family::<LaneLabels, Gauge>::default();
    let paused = Family::<LaneLabels, Gauge>::default();
    for (id, lane, counts) in &shown {
        let labels = LaneLabels { lane: lane.name.to_string() };
        set_depth(&depth, &labels.lane, *counts);
        age.get_or_create(&labels).set(queue::lane_oldest_ready_age_ms(state, *id) as f64 / 1000.0);
        weight.get_or_create(&labels).set(i64::from(lane.weight));
        paused.get_or_create(&labels).set(i64::from(lane.is_paused));
    }
    if !others.is_empty() {
        set_depth(&depth, OTHER, others.iter().fold(LaneCounts::default(), |sum, (.., counts)| add(sum, *counts)));
    }
    registry.register("lane_events", "Events in a lane, by state", depth);
    registry.register("lane_oldest_ready_age_seconds", "Age of the oldest ready event in a lane", age);
    registry.register("lane_weight", "Weight of a lane", weight);
    registry.register("lane_paused", "1 when the lane is paused", paused);
    let shown = shown.iter().map(|(_, lane, _)| *lane).collect::<Vec<_>>();
    lane_counter(registry, "lane_published", "Events published to the lane", &shown, |totals| totals.published);
    lane_counter(registry, "lane_completed", "Events that completed successfully", &shown, |totals| totals.completed);
    lane_counter(registry, "lane_retried", "Failed attempts that were scheduled for a retry", &shown, |totals| {
        totals.retried
    });
    lane_counter(registry, "lane_failed", "Events that have failed", &shown, |totals| totals.failed);
    lane_counter(registry, "lane_discarded", "Events that were discarded", &shown, |totals| totals.discarded);
    lane_counter(registry, "lane_expired", "Events that expired before a worker claimed them", &shown, |totals| {
        totals.expired
    });
    lane_counter(registry, "lane_cancelled", "Events that were cancelled", &shown, |totals| totals.cancelled);
}

/// Splits the lanes into two groups: the `count` lanes with the most events, and the rest. Older lanes win ties.
fn deepest(mut lanes: Vec<Row<'_>>, count: usize) -> (Vec<Row<'_>>, Vec<Row<'_>>) {
    let depth = |row: &Row<'_>| (Reverse(row.2.all()), row.0);
    if lanes.len() <= count {
        return (lanes, Vec::new());
    }
    lanes.select_nth_unstable_by_key(count, depth);
    let others = lanes.split_off(count);
    (lanes, others)
}

fn set_depth(family: &Family<DepthLabels, Gauge>, lane: &str, counts: LaneCounts) {
    let LaneCounts { ready, waiting, blocked, leased, dead, outcome_unknown, held } = counts;
    for (state, count) in [
        ("ready", ready),
        ("waiting", waiting),
        ("blocked", blocked),
        ("leased", leased),
        ("held", held),
        ("dead", dead),
        ("outcome-unknown", outcome_unknown),
    ] {
        family.get_or_create(&DepthLabels { lane: lane.to_owned(), state }).set(clamp(count));
    }
}

fn add(a: LaneCounts, b: LaneCounts) -> LaneCounts {
    LaneCounts {
        ready: a.ready + b.ready,
        waiting: a.waiting + b.waiting,
        blocked: a.blocked + b.blocked,
        leased: a.leased + b.leased,
        dead: a.dead + b.dead,
        outcome_unknown: a.outcome_unknown + b.outcome_unknown,
        held: a.held + b.held,
    }
}

/// Registers a counter for the shown lanes only. The set of shown lanes changes, so a combined counter for the other lanes could decrease,
/// which a scraper would mistake for a restart. To get their total, subtract the shown lanes from the queue's counter.
fn lane_counter(registry: &mut Registry, name: &str, help: &str, lanes: &[&Lane], of: fn(&LaneTotals) -> u64) {
    let family = Family::<LaneLabels, Counter>::default();
    for lane in lanes {
        family.get_or_create(&LaneLabels { lane: lane.name.to_string() }).inc_by(of(&lane.totals));
    }
    registry.register(name, help, family);
}

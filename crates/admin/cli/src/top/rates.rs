//! Derives rates from counters, and keeps a history of the rates and the queue.

use std::collections::{BTreeMap, VecDeque};
use std::time::Instant;

use flotilla_api::{GatewayStatus, LaneView, NodeId, NodeStatus};

use super::snapshot::ClusterSnapshot;

/// The number of rounds kept, which exceeds the width of a terminal.
const ROUNDS_MAX: usize = 240;

/// Traffic per second.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct Traffic {
    pub(super) uploads: f64,
    pub(super) downloads: f64,
    pub(super) bytes_in: f64,
    pub(super) bytes_out: f64,
}

/// Rates per second. A counter that has been read only once has no rate.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Rates {
    pub(super) published: Option<f64>,
    pub(super) completed: Option<f64>,
    pub(super) failed: Option<f64>,
    pub(super) lanes: BTreeMap<String, f64>,
    pub(super) nodes: BTreeMap<NodeId, Traffic>,
    /// CPU usage of each node's process, where 1.0 is one full core.
    pub(super) processors: BTreeMap<NodeId, f64>,
}

impl Rates {
    /// The total traffic of all nodes that responded; `None` if no node did.
    pub(super) fn traffic(&self) -> Option<Traffic> {
        let sum = |sum: Traffic, one: &Traffic| Traffic {
            uploads: sum.uploads + one.uploads,
            downloads: sum.downloads + one.downloads,
            bytes_in: sum.bytes_in + one.bytes_in,
            bytes_out: sum.bytes_out + one.bytes_out,
        };
        (!self.nodes.is_empty()).then(|| self.nodes.values().fold(Traffic::default(), sum))
    }
}

/// The most recent rounds, oldest first.
#[derive(Debug, Default)]
pub(super) struct History {
    pub(super) depth: VecDeque<u64>,
    pub(super) oldest_ms: VecDeque<u64>,
    pub(super) completed: VecDeque<u64>,
    before: Option<(Instant, Box<ClusterSnapshot>)>,
}

impl History {
    /// Records a round and returns the rates since the previous one.
    pub(super) fn take(&mut self, snapshot: &ClusterSnapshot, at: Instant) -> Rates {
        let before = self.before.replace((at, Box::new(snapshot.clone())));
        let rates =
            before.map(|(then, before)| rates(&before, snapshot, (at - then).as_secs_f64())).unwrap_or_default();
        remember(&mut self.depth, snapshot.depth());
        remember(&mut self.oldest_ms, snapshot.cluster.queue.oldest_ready_age_ms);
        // A bar can only show whole events per second.
        remember(&mut self.completed, rates.completed.unwrap_or(0.0).round() as u64);
        rates
    }
}

fn remember(values: &mut VecDeque<u64>, value: u64) {
    if values.len() == ROUNDS_MAX {
        values.pop_front();
    }
    values.push_back(value);
}

fn rates(before: &ClusterSnapshot, now: &ClusterSnapshot, elapsed_s: f64) -> Rates {
    if elapsed_s <= 0.0 {
        return Rates::default();
    }
    let rate = |before: u64, now: u64| rise(before, now) as f64 / elapsed_s;
    let traffic = |before: &GatewayStatus, now: &GatewayStatus| Traffic {
        uploads: rate(before.uploads_total, now.uploads_total),
        downloads: rate(before.downloads_total, now.downloads_total),
        bytes_in: rate(before.bytes_in_total, now.bytes_in_total),
        bytes_out: rate(before.bytes_out_total, now.bytes_out_total),
    };
    let old = &before.statistics;
    let new = &now.statistics;
    let of_node = |(id, status): (&NodeId, &NodeStatus)| {
        before.nodes.get(id).map(|old| (*id, traffic(&old.gateway, &status.gateway)))
    };
    let processors = |(id, status): (&NodeId, &NodeStatus)| {
        let old = before.nodes.get(id)?.process?;
        let new = status.process?;
        Some((*id, rate(old.cpu_ms_total, new.cpu_ms_total) / 1000.0))
    };
    let lane = |lane: &LaneView| {
        let old = before.lanes.iter().find(|old| old.name == lane.name)?;
        Some((lane.name.clone(), rate(old.completed_total, lane.completed_total)))
    };
    Rates {
        published: Some(rate(old.published_total, new.published_total)),
        completed: Some(rate(old.completed_total, new.completed_total)),
        failed: Some(rate(old.failed_total, new.failed_total)),
        lanes: now.lanes.iter().filter_map(lane).collect(),
        nodes: now.nodes.iter().filter_map(of_node).collect(),
        processors: now.nodes.iter().filter_map(processors).collect(),
    }
}

/// A counter that has decreased was reset by a process restart.
fn rise(before: u64, now: u64) -> u64 {
    if now < before { now } else { now - before }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::view::tests::snapshot;
    use super::*;

    #[test]
    fn rates_are_computed_between_rounds_even_across_a_restart() {
        let mut history = History::default();
        let begin = Instant::now();
        let mut now = snapshot();
        now.statistics.completed_total = 1000;
        assert_eq!(history.take(&now, begin).completed, None, "one round has no rate");
        now.statistics.completed_total = 1100;
        now.nodes.get_mut(&NodeId(1)).unwrap().process.as_mut().unwrap().cpu_ms_total += 500;
        let gateway =
            |now: &mut ClusterSnapshot, total| now.nodes.get_mut(&NodeId(1)).unwrap().gateway.bytes_in_total = total;
        gateway(&mut now, 5000);
        let rates = history.take(&now, begin + Duration::from_secs(2));
        assert_eq!((rates.completed, rates.processors[&NodeId(1)]), (Some(50.0), 0.25));
        gateway(&mut now, 400);
        let rates = history.take(&now, begin + Duration::from_secs(4));
        assert_eq!((rates.completed, rates.nodes[&NodeId(1)].bytes_in), (Some(0.0), 200.0));
        assert_eq!(rates.traffic().unwrap().bytes_in, 200.0);
        now.nodes.clear();
        assert_eq!(history.take(&now, begin + Duration::from_secs(6)).traffic(), None);
        assert_eq!(history.depth.len(), 4);
    }

    #[test]
    fn the_history_is_bounded() {
        let mut values = VecDeque::new();
        (0..1000).for_each(|value| remember(&mut values, value));
        assert_eq!((values.len(), values.back()), (ROUNDS_MAX, Some(&999)));
    }
}

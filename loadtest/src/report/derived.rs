//! Figures derived from the recorded data, shared by all reports.

use super::run::{Counts, LoadRecord, NodeRecord, Run, Sample};

impl Run {
    /// The time that the totals cover, which excludes the warm-up.
    pub(super) fn measured_s(&self) -> f64 {
        let measured = self.duration_s - self.warm_up_s;
        if measured.is_finite() { measured.max(0.0) } else { 0.0 }
    }

    /// The time until the last recorded data, including the drain. Never negative or infinite.
    pub(super) fn span_s(&self) -> f64 {
        let intervals = self.loads.iter().filter_map(|load| load.intervals.last()).map(|last| last.at_s + 1.0);
        let samples = self.nodes.iter().filter_map(|node| node.samples.last()).map(|last| last.at_s);
        let marks = self.marks.iter().flat_map(|mark| [Some(mark.at_s), mark.until_s]).flatten();
        let drained = self.duration_s + self.drain_s.unwrap_or(0.0);
        let times = intervals.chain(samples).chain(marks).chain([drained]);
        times.filter(|time| time.is_finite()).fold(0.0, f64::max)
    }

    /// `count` per second, or `None` if no time was measured.
    pub(super) fn per_second(&self, count: u64) -> Option<f64> {
        let measured = self.measured_s();
        (measured > 0.0).then(|| count as f64 / measured)
    }

    /// The totals across all loads.
    pub(super) fn totals(&self) -> Counts {
        self.loads.iter().fold(Counts::default(), |sum, load| sum.and(&load.totals))
    }
}

impl Counts {
    /// Operations that were refused or have an unknown outcome.
    pub(super) fn failed(&self) -> u64 {
        self.refused.saturating_add(self.unknown)
    }

    fn and(self, other: &Self) -> Self {
        Self {
            acknowledged: self.acknowledged.saturating_add(other.acknowledged),
            refused: self.refused.saturating_add(other.refused),
            unknown: self.unknown.saturating_add(other.unknown),
            not_begun: self.not_begun.saturating_add(other.not_begun),
            repeated: self.repeated.saturating_add(other.repeated),
            bytes: self.bytes.saturating_add(other.bytes),
        }
    }
}

impl LoadRecord {
    /// In MB (10⁶ bytes) per second.
    pub(super) fn megabytes_per_second(&self, run: &Run) -> Option<f64> {
        run.per_second(self.totals.bytes).map(|bytes| bytes / 1e6)
    }
}

impl NodeRecord {
    /// The mean of the samples taken while the node was up and load was being measured. `None` if there are none.
    pub(super) fn mean_cpu_percent(&self, run: &Run) -> Option<f64> {
        let counts = |sample: &&Sample| sample.is_up && is_measured(run, sample.at_s);
        let measured: Vec<f64> = self.samples.iter().filter(counts).map(|sample| sample.cpu_percent).collect();
        (!measured.is_empty()).then(|| measured.iter().sum::<f64>() / measured.len() as f64)
    }

    pub(super) fn peak_resident_mib(&self) -> Option<f64> {
        self.samples.iter().filter(|sample| sample.is_up).map(|sample| sample.resident_mib).reduce(f64::max)
    }
}

/// Whether a time is after the warm-up and before the drain.
fn is_measured(run: &Run, at_s: f64) -> bool {
    at_s >= run.warm_up_s && at_s <= run.duration_s
}

#[cfg(test)]
mod tests {
    use super::super::sample;

    #[test]
    fn rates_exclude_the_warm_up() {
        let run = sample::run();
        assert_eq!(run.measured_s(), 50.0);
        assert_eq!(run.per_second(1_000), Some(20.0));
        assert_eq!(sample::empty().per_second(1_000), None, "no time, no rate");
    }

    #[test]
    fn a_run_spans_its_drain_and_its_last_sample() {
        let mut run = sample::run();
        assert_eq!(run.span_s(), 64.0);
        run.nodes[0].samples.last_mut().unwrap().at_s = 70.0;
        assert_eq!(run.span_s(), 70.0);
        run.duration_s = f64::NAN;
        assert_eq!(run.span_s(), 70.0);
    }

    #[test]
    fn means_ignore_samples_while_a_node_is_down() {
        let mut run = sample::run();
        let down = run.nodes[0].samples.iter_mut().filter(|sample| !sample.is_up);
        down.for_each(|sample| (sample.cpu_percent, sample.resident_mib) = (0.0, 9_000.0));
        assert_eq!(run.nodes[0].mean_cpu_percent(&run), Some(100.0));
        assert_eq!(run.nodes[0].peak_resident_mib(), Some(200.0));
        run.nodes[0].samples.iter_mut().for_each(|sample| sample.is_up = false);
        assert_eq!(run.nodes[0].mean_cpu_percent(&run), None);
        assert_eq!(run.nodes[0].peak_resident_mib(), None);
    }
}

//! Chooses the number of workers when `sizing` is `auto`. Pure.
//!
//! The pool grows quickly and shrinks slowly. More workers help when events are waiting, all workers are busy and the processor has spare
//! capacity. On a saturated processor they only slow everything down. Idle workers cost little, so the pool shrinks only after they have
//! been unneeded for some time.

use flotilla_config::parameters::GmpSizing;

/// The time between two growth steps: long enough to see how the last step affected the backlog and the CPU load.
const GROW_EVERY_MS: u64 = 250;
/// How long events must have waited before the pool grows, unless they outnumber the workers. Prefetching absorbs shorter waits.
const GROW_AGE_MS: u64 = 100;
/// The CPU utilisation above which the processor counts as saturated.
const CPU_SATURATED: f64 = 0.9;
/// Peak demand is measured over two windows of this length; the pool does not shrink before both have passed.
const SHRINK_WINDOW_MS: u64 = 5_000;
/// The pool keeps a quarter more workers than the peak demand, so that small changes in load do not resize it.
const SPARE_SHARE: u32 = 4;

/// The bounds that the parameters set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Bounds {
    pub(crate) sizing: GmpSizing,
    pub(crate) min: u32,
    pub(crate) max: u32,
}

impl Bounds {
    /// If the minimum exceeds the maximum, the maximum wins.
    fn clamp(&self, size: u32) -> u32 {
        size.clamp(self.min.min(self.max), self.max)
    }
}

/// The current load of the pool.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Load {
    /// Workers with an event.
    pub(crate) busy: u32,
    /// Events waiting for a worker: already leased, or ready in the log and available to this node.
    pub(crate) waiting: u32,
    /// How long the oldest waiting event has waited.
    pub(crate) oldest_ms: u64,
    /// The utilisation of all processors of this machine, from 0 to 1; `None` while it is unknown.
    pub(crate) cpu: Option<f64>,
}

#[derive(Debug, Default)]
pub(crate) struct Sizer {
    size: Option<u32>,
    grown_ms: u64,
    /// The peak demand for workers in this window and in the previous one.
    needed: u32,
    needed_before: u32,
    window_ms: u64,
    windows: u32,
}

impl Sizer {
    /// Returns the new size. `now_ms` is monotonic.
    pub(crate) fn decide(&mut self, bounds: Bounds, load: Load, now_ms: u64) -> u32 {
        if bounds.sizing == GmpSizing::Fixed {
            *self = Self::default();
            return bounds.max;
        }
        let size = bounds.clamp(self.size.unwrap_or(bounds.min));
        self.note(load, now_ms);
        let wanted = if self.must_grow(size, load, now_ms) {
            self.grown_ms = now_ms;
            size + (size / 2).max(1)
        } else {
            self.shrunk(size)
        };
        let decided = bounds.clamp(wanted);
        self.size = Some(decided);
        decided
    }

    fn note(&mut self, load: Load, now_ms: u64) {
        if now_ms >= self.window_ms.saturating_add(SHRINK_WINDOW_MS) {
            self.needed_before = std::mem::take(&mut self.needed);
            self.window_ms = now_ms;
            self.windows = self.windows.saturating_add(1);
        }
        self.needed = self.needed.max(load.busy.saturating_add(load.waiting));
    }

    fn must_grow(&self, size: u32, load: Load, now_ms: u64) -> bool {
        let may_grow = now_ms >= self.grown_ms.saturating_add(GROW_EVERY_MS);
        // Even under full load, some workers are always between events.
        let is_short = load.busy >= size - size / 8 && load.waiting > 0;
        let is_urgent = load.oldest_ms >= GROW_AGE_MS || load.waiting >= size;
        may_grow && is_short && is_urgent && load.cpu.is_none_or(|cpu| cpu < CPU_SATURATED)
    }

    /// Shrinks to the peak demand of two windows plus a quarter, if the pool is larger than that.
    fn shrunk(&mut self, size: u32) -> u32 {
        if self.windows < 2 {
            return size;
        }
        let needed = self.needed.max(self.needed_before);
        let kept = needed.saturating_add(needed.div_ceil(SPARE_SHARE)).max(1);
        if kept < size {
            // The next shrink requires two more windows.
            self.windows = 0;
        }
        kept.min(size)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOUNDS: Bounds = Bounds { sizing: GmpSizing::Auto, min: 4, max: 100 };

    /// Every worker has an event, and more events are waiting.
    fn short(size: u32) -> Load {
        Load { busy: size, waiting: 10, oldest_ms: 500, cpu: Some(0.3) }
    }

    fn calm(busy: u32) -> Load {
        Load { busy, cpu: Some(0.1), ..Load::default() }
    }

    #[test]
    fn a_fixed_pool_has_its_maximum_size() {
        let fixed = Bounds { sizing: GmpSizing::Fixed, ..BOUNDS };
        assert_eq!(Sizer::default().decide(fixed, calm(0), 0), 100);
    }

    #[test]
    fn the_pool_grows_only_when_events_wait_and_the_processor_has_capacity() {
        for (load, grows) in [
            (short(4), true),
            (Load { busy: 3, ..short(4) }, false),
            (Load { waiting: 0, ..short(4) }, false),
            (Load { oldest_ms: 50, waiting: 3, ..short(4) }, false),
            (Load { oldest_ms: 50, waiting: 4, ..short(4) }, true),
            (Load { cpu: Some(0.95), ..short(4) }, false),
            (Load { cpu: None, ..short(4) }, true),
        ] {
            let mut sizer = Sizer::default();
            sizer.decide(BOUNDS, calm(0), 0);
            assert_eq!(sizer.decide(BOUNDS, load, 1_000) > 4, grows, "{load:?}");
        }
    }

    #[test]
    fn the_pool_grows_in_steps_of_fifty_percent_up_to_its_maximum() {
        let mut sizer = Sizer::default();
        let mut size = 4;
        let mut sizes = Vec::new();
        for round in 0..50 {
            let next = sizer.decide(BOUNDS, short(size), 1_000 + round * 100);
            if next != size {
                sizes.push(next);
            }
            size = next;
        }
        assert_eq!(sizes, [6, 9, 13, 19, 28, 42, 63, 94, 100]);
    }

    #[test]
    fn the_pool_eventually_shrinks_to_a_quarter_above_peak_demand() {
        let mut sizer = Sizer::default();
        sizer.decide(Bounds { min: 80, ..BOUNDS }, calm(80), 0);
        let mut changes = Vec::new();
        let mut last = 80;
        for now_ms in (1_000..60_000).step_by(250) {
            // One peak of 20 at 7 s.
            let busy = if now_ms == 7_000 { 20 } else { 8 };
            let size = sizer.decide(BOUNDS, calm(busy), now_ms);
            if size != last {
                changes.push((now_ms, size));
                last = size;
            }
        }
        assert_eq!(changes, [(10_000, 25), (20_000, 10)]);
    }

    #[test]
    fn an_intermittent_load_does_not_resize_the_pool() {
        let mut sizer = Sizer::default();
        sizer.decide(Bounds { min: 40, ..BOUNDS }, calm(40), 0);
        for now_ms in (1_000..120_000).step_by(250) {
            let busy = if (now_ms / 4_000) % 2 == 0 { 36 } else { 2 };
            assert_eq!(sizer.decide(BOUNDS, calm(busy), now_ms), 40, "{now_ms}");
        }
    }

    #[test]
    fn bounds_apply_immediately() {
        let mut sizer = Sizer::default();
        sizer.decide(Bounds { min: 50, ..BOUNDS }, calm(0), 0);
        for (min, max, expected) in [(4, 100, 50), (4, 30, 30), (60, 100, 60), (90, 20, 20)] {
            assert_eq!(sizer.decide(Bounds { min, max, ..BOUNDS }, calm(0), 10), expected, "{min} to {max}");
        }
    }
}

//! Limits the rate at which lines from routes are kept.

/// A route may write a line for each of fifty thousand events a second. Keeping them all would push out the node's own lines, and would
/// account for a tenth of the cost of an event.
const LINES_PER_S: u32 = 100;

/// A counter that resets every second.
#[derive(Default)]
pub(super) struct LineRateLimit {
    second: u64,
    taken: u32,
}

impl LineRateLimit {
    /// Whether another line may be kept in this second of the wall clock.
    pub(super) fn take(&mut self, second: u64) -> bool {
        if self.second != second {
            *self = Self { second, taken: 0 };
        }
        let may = self.taken < LINES_PER_S;
        self.taken += u32::from(may);
        may
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_allowance_resets_every_second() {
        let mut allowance = LineRateLimit::default();
        let mut kept_in = |second| (0..1000).filter(|_| allowance.take(second)).count();
        assert_eq!((kept_in(7), kept_in(7), kept_in(8)), (LINES_PER_S as usize, 0, LINES_PER_S as usize));
    }
}

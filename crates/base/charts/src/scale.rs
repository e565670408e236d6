//! Maps values to pixels, and picks round values for axes.

#[derive(Clone, Copy, Debug)]
pub struct Scale {
    pub is_logarithmic: bool,
    /// The values at the two ends. They must differ, and must be positive on a logarithmic scale.
    pub from: f64,
    pub to: f64,
    /// The pixel positions of the two ends.
    pub start: f64,
    pub end: f64,
}

impl Scale {
    /// A linear scale from 0 at pixel `start` to `to` at pixel `end`.
    pub fn from_zero(to: f64, start: f64, end: f64) -> Self {
        Self { is_logarithmic: false, from: 0.0, to, start, end }
    }

    /// The pixel position of a value, clamped to the ends of the scale.
    pub fn position(&self, value: f64) -> f64 {
        let share = if self.is_logarithmic {
            (value / self.from).ln() / (self.to / self.from).ln()
        } else {
            (value - self.from) / (self.to - self.from)
        };
        self.start + share.clamp(0.0, 1.0) * (self.end - self.start)
    }

    /// A logarithmic scale can only show positive values.
    pub fn can_show(&self, value: f64) -> bool {
        value.is_finite() && (!self.is_logarithmic || value > 0.0)
    }
}

/// The sequence 1, 2, 5, 10, 20, 50 and so on, continued likewise below 1.
fn round_value(index: i32) -> f64 {
    let power = index.div_euclid(3);
    let mantissa = [1.0, 2.0, 5.0][index.rem_euclid(3) as usize];
    // Negative powers of ten are inexact in floating point. Dividing gives the nearest value.
    if power < 0 { mantissa / 10f64.powi(-power) } else { mantissa * 10f64.powi(power) }
}

/// Index of the largest round value that is not above `value`, which is positive and finite.
fn round_below(value: f64) -> i32 {
    let mut index = (value.log10().floor() as i32) * 3 - 1;
    while round_value(index + 1) <= value {
        index += 1;
    }
    index
}

/// About `wanted` ticks, from 0 to the first round value at or above `highest`.
pub fn linear(highest: f64, wanted: usize) -> Vec<f64> {
    let highest = if highest.is_finite() && highest > 0.0 { highest } else { 1.0 };
    let least = highest / wanted.max(1) as f64;
    let below = round_below(least);
    let step = if round_value(below) < least { round_value(below + 1) } else { round_value(below) };
    let steps = (highest / step - 1e-9).ceil().max(1.0) as u32;
    (0..=steps).map(|index| f64::from(index) * step).collect()
}

/// The end of an axis that includes `most`, which is positive: 1, 2, 4, 5 or 8 times a power of ten, so that its half is also round.
pub fn halvable_end(most: f64) -> f64 {
    let power = 10_f64.powf(most.log10().floor());
    let steps = [1.0, 2.0, 4.0, 5.0, 8.0, 10.0];
    // Rounding errors can put a sum of floats slightly above the exact step.
    let step = steps.into_iter().find(|step| step * power >= most * 0.999_999);
    step.unwrap_or(10.0) * power
}

const MINUTE: f64 = 60.0;
const HOUR: f64 = 60.0 * MINUTE;
const TIME_STEPS: [f64; 21] = [
    0.1,
    0.2,
    0.5,
    1.0,
    2.0,
    5.0,
    10.0,
    15.0,
    30.0,
    MINUTE,
    2.0 * MINUTE,
    5.0 * MINUTE,
    10.0 * MINUTE,
    15.0 * MINUTE,
    30.0 * MINUTE,
    HOUR,
    2.0 * HOUR,
    3.0 * HOUR,
    6.0 * HOUR,
    12.0 * HOUR,
    24.0 * HOUR,
];

/// At most `wanted` time ticks, from 0 to `span_s`.
pub fn times(span_s: f64, wanted: usize) -> Vec<f64> {
    let fits = |step: &f64| span_s / step <= wanted as f64;
    // Use whole days for runs that last weeks.
    let days = || (span_s / wanted.max(1) as f64 / (24.0 * HOUR)).ceil() * 24.0 * HOUR;
    let step = TIME_STEPS.into_iter().find(fits).unwrap_or_else(days);
    (0..=(span_s / step + 1e-9) as u32).map(|index| f64::from(index) * step).collect()
}

/// The ends of a logarithmic axis for these positive values. They are round and always differ.
pub fn logarithmic_ends(lowest: f64, highest: f64) -> (f64, f64) {
    let low = round_below(lowest);
    let mut high = round_below(highest);
    if round_value(high) < highest || high == low {
        high += 1;
    }
    (round_value(low), round_value(high))
}

/// About `wanted` ticks between two round ends, including the ends if there is room.
pub fn logarithmic(from: f64, to: f64, wanted: usize) -> Vec<f64> {
    let all: Vec<i32> = (round_below(from)..=round_below(to)).collect();
    let is_power = |index: &&i32| index.rem_euclid(3) == 0;
    let powers = all.iter().filter(is_power).count();
    // A range that spans only a few powers of ten also needs ticks between them.
    if all.len() <= wanted + 3 || powers < 2 {
        return all.into_iter().map(round_value).collect();
    }
    let stride = powers.div_ceil(wanted.max(1)).max(1);
    all.iter().filter(is_power).step_by(stride).map(|index| round_value(*index)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_are_linear_or_logarithmic() {
        let linear = Scale { is_logarithmic: false, from: 0.0, to: 10.0, start: 200.0, end: 0.0 };
        assert_eq!([0.0, 5.0, 10.0, 12.0, -1.0].map(|value| linear.position(value)), [200.0, 100.0, 0.0, 0.0, 200.0]);
        let logarithmic = Scale { is_logarithmic: true, from: 1.0, to: 100.0, start: 200.0, end: 0.0 };
        assert_eq!([1.0, 10.0, 100.0].map(|value| logarithmic.position(value)), [200.0, 100.0, 0.0]);
        assert!(!logarithmic.can_show(0.0) && linear.can_show(0.0) && !linear.can_show(f64::NAN));
    }

    #[test]
    fn linear_ticks_are_round_and_reach_the_top() {
        assert_eq!(linear(95.0, 5), [0.0, 20.0, 40.0, 60.0, 80.0, 100.0]);
        assert_eq!(linear(100.0, 5), [0.0, 20.0, 40.0, 60.0, 80.0, 100.0]);
        assert_eq!(linear(5_300.0, 5), [0.0, 2_000.0, 4_000.0, 6_000.0]);
        assert_eq!(linear(0.3, 3), [0.0, 0.1, 0.2, 0.30000000000000004]);
        for nothing in [0.0, -1.0, f64::NAN, f64::INFINITY] {
            assert_eq!(linear(nothing, 5), linear(1.0, 5));
        }
    }

    #[test]
    fn time_ticks_fall_on_round_clock_times() {
        assert_eq!(times(64.0, 7), [0.0, 10.0, 20.0, 30.0, 40.0, 50.0, 60.0]);
        assert_eq!(times(600.0, 4), [0.0, 300.0, 600.0]);
        assert_eq!(times(1.0, 5), [0.0, 0.2, 0.4, 0.6000000000000001, 0.8, 1.0]);
        assert_eq!(times(4.0 * 604_800.0, 4).len(), 5, "a week each");
    }

    #[test]
    fn logarithmic_axes_have_round_ends() {
        assert_eq!(logarithmic_ends(3.0, 30.0), (2.0, 50.0));
        assert_eq!(logarithmic_ends(5.0, 5.0), (5.0, 10.0));
        assert_eq!(logarithmic_ends(0.04, 3_210.0), (0.02, 5_000.0));
        assert_eq!(logarithmic(2.0, 50.0, 5), [2.0, 5.0, 10.0, 20.0, 50.0]);
        assert_eq!(logarithmic(20.0, 5_000.0, 5).len(), 8, "two powers of ten are too few");
        assert_eq!(logarithmic(0.02, 50_000.0, 5), [0.1, 10.0, 1000.0]);
        assert_eq!(logarithmic(0.5, 5_000.0, 5), [1.0, 10.0, 100.0, 1000.0]);
    }
}

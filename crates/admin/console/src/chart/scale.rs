//! The upper end of a chart's scale, and the formatting of its values.

use flotilla_charts::scale::halvable_end;

/// The unit of a chart's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unit {
    Count,
    PerSecond,
    Bytes,
    BytesPerSecond,
    Milliseconds,
    Processors,
}

impl Unit {
    /// The minimum upper end of a scale, so that an idle cluster does not look busy.
    fn least(self) -> f64 {
        match self {
            Self::Count => 4.0,
            Self::PerSecond => 1.0,
            Self::Bytes => 1_000_000.0,
            Self::BytesPerSecond => 1_000.0,
            Self::Milliseconds => 100.0,
            Self::Processors => 0.1,
        }
    }

    /// Formats a value with its unit, such as `1.2 MB/s`.
    pub(crate) fn text(self, value: f64) -> String {
        match self {
            Self::Count => short(value),
            Self::PerSecond => format!("{}/s", short(value)),
            Self::Bytes => bytes(value),
            Self::BytesPerSecond => format!("{}/s", bytes(value)),
            Self::Milliseconds if value < 1_000.0 => format!("{value:.0} ms"),
            Self::Milliseconds if value < 60_000.0 => format!("{} s", short(value / 1_000.0)),
            Self::Milliseconds if value < 3_600_000.0 => format!("{} min", short(value / 60_000.0)),
            Self::Milliseconds => format!("{} h", short(value / 3_600_000.0)),
            Self::Processors => format!("{value:.2}"),
        }
    }

    /// The upper end of a scale that includes `most`.
    pub(super) fn end(self, most: f64) -> f64 {
        halvable_end(most.max(self.least()))
    }
}

/// Formats a value with about three significant digits.
fn short(value: f64) -> String {
    const UNITS: [(&str, f64); 3] = [("G", 1e9), ("M", 1e6), ("k", 1e3)];
    // Switch to the next unit slightly early; otherwise 999.96 would be shown as 1000.0.
    match UNITS.into_iter().find(|(_, size)| value >= size * 0.999_5) {
        Some((unit, size)) => format!("{} {unit}", digits(value / size)),
        None => digits(value),
    }
}

fn bytes(value: f64) -> String {
    if value < 999.5 { format!("{value:.0} B") } else { format!("{}B", short(value)) }
}

fn digits(value: f64) -> String {
    let text = if value < 9.95 { format!("{value:.1}") } else { format!("{value:.0}") };
    text.strip_suffix(".0").map(str::to_owned).unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_abbreviated() {
        for (unit, value, text) in [
            (Unit::Count, 0.0, "0"),
            (Unit::Count, 12_345.0, "12 k"),
            (Unit::Count, 999.9, "1 k"),
            (Unit::PerSecond, 2.25, "2.2/s"),
            (Unit::Bytes, 512.0, "512 B"),
            (Unit::Bytes, 125_000_000.0, "125 MB"),
            (Unit::BytesPerSecond, 1_250.0, "1.2 kB/s"),
            (Unit::Milliseconds, 250.0, "250 ms"),
            (Unit::Milliseconds, 90_000.0, "1.5 min"),
            (Unit::Processors, 0.125, "0.12"),
        ] {
            assert_eq!(unit.text(value), text);
        }
    }

    #[test]
    fn scales_end_at_a_round_number_above_the_maximum() {
        for (unit, most, end) in [
            (Unit::Count, 0.0, 4.0),
            (Unit::Count, 11.0, 20.0),
            (Unit::Count, 400.0, 400.0),
            (Unit::Count, 801.0, 1000.0),
            (Unit::Bytes, 10.0, 1_000_000.0),
            (Unit::Processors, 0.3, 0.4),
        ] {
            assert!((unit.end(most) - end).abs() < end * 1e-9, "{unit:?} {most}: {}", unit.end(most));
        }
    }
}

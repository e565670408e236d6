//! One figure in both runs, and whether it improved.

use serde::Serialize;

/// Values that differ by less than this fraction count as equal.
const SAME_WITHIN: f64 = 0.05;

/// Which direction is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BetterDirection {
    Higher,
    Lower,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Verdict {
    Better,
    Worse,
    Same,
    /// One of the runs lacks this figure.
    Unknown,
}

impl Verdict {
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Better => "better",
            Self::Worse => "worse",
            Self::Same => "same",
            Self::Unknown => "",
        }
    }
}

#[derive(Debug, PartialEq, Serialize)]
pub(super) struct Figure {
    pub(super) name: &'static str,
    pub(super) unit: &'static str,
    pub(super) before: Option<f64>,
    pub(super) after: Option<f64>,
    /// The later value divided by the earlier one. `None` if either is missing or the earlier one is zero.
    pub(super) ratio: Option<f64>,
    pub(super) verdict: Verdict,
}

impl Figure {
    pub(super) fn of(
        name: &'static str,
        unit: &'static str,
        better: BetterDirection,
        before: Option<f64>,
        after: Option<f64>,
    ) -> Self {
        let before = before.filter(|value| value.is_finite());
        let after = after.filter(|value| value.is_finite());
        let (ratio, verdict) = match (before, after) {
            (Some(before), Some(after)) => {
                let ratio = after / before;
                (ratio.is_finite().then_some(ratio), verdict(better, before, after))
            }
            _ => (None, Verdict::Unknown),
        };
        Self { name, unit, before, after, ratio, verdict }
    }
}

fn verdict(better: BetterDirection, before: f64, after: f64) -> Verdict {
    // Add a small tolerance, so that 105 is within 5 % of 100 despite floating-point error.
    if (after - before).abs() <= before.abs() * (SAME_WITHIN + 1e-9) {
        return Verdict::Same;
    }
    let is_better = match better {
        BetterDirection::Higher => after > before,
        BetterDirection::Lower => after < before,
    };
    if is_better { Verdict::Better } else { Verdict::Worse }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_of_up_to_five_percent_counts_as_the_same() {
        let cases = [
            (BetterDirection::Higher, 100.0, 105.0, Verdict::Same),
            (BetterDirection::Higher, 100.0, 95.0, Verdict::Same),
            (BetterDirection::Higher, 100.0, 105.1, Verdict::Better),
            (BetterDirection::Higher, 100.0, 94.9, Verdict::Worse),
            (BetterDirection::Lower, 10.0, 20.0, Verdict::Worse),
            (BetterDirection::Lower, 10.0, 5.0, Verdict::Better),
            (BetterDirection::Lower, 0.0, 0.0, Verdict::Same),
            (BetterDirection::Lower, 0.0, 3.0, Verdict::Worse),
            (BetterDirection::Lower, 3.0, 0.0, Verdict::Better),
        ];
        for (better, before, after, expected) in cases {
            let figure = Figure::of("figure", "", better, Some(before), Some(after));
            assert_eq!(figure.verdict, expected, "{better:?}, {before} to {after}");
            assert_eq!(figure.ratio.is_none(), before == 0.0, "nothing is a multiple of 0");
        }
    }

    #[test]
    fn a_missing_figure_is_neither_better_nor_worse() {
        for (before, after) in [(None, Some(1.0)), (Some(1.0), None), (Some(f64::NAN), Some(1.0))] {
            let figure = Figure::of("figure", "", BetterDirection::Lower, before, after);
            assert_eq!((figure.ratio, figure.verdict), (None, Verdict::Unknown));
        }
    }
}

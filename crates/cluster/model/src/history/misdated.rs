//! The dates that segments have kept from a clock that was ahead. A record with such a date can look younger than a login that was
//! added after it, so the date does not show which of two namesakes the record belongs to.

use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use super::HistoryTables;
use crate::correction::Correction;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct MisdatedPeriod {
    /// The earliest true date of the records.
    true_ms: u64,
    first_ms: u64,
    last_ms: u64,
}

/// At most one period for each time that an operator has set the time back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct MisdatedPeriods(Vec<MisdatedPeriod>);

/// An empty list adds nothing, so that earlier rows keep their digests.
impl Hash for MisdatedPeriods {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.0.iter().for_each(|period| period.hash(hasher));
    }
}

impl MisdatedPeriods {
    fn may_precede(&self, at_ms: u64, created_ms: u64) -> bool {
        self.0.iter().any(|period| period.true_ms <= created_ms && (period.first_ms..=period.last_ms).contains(&at_ms))
    }
}

impl HistoryTables {
    /// Whether a record with the date `at_ms` may be older than `created_ms`, because its date was not corrected.
    pub fn may_be_misdated(&self, at_ms: u64, created_ms: u64) -> bool {
        self.heads.get(&()).is_some_and(|head| head.misdated.may_precede(at_ms, created_ms))
    }

    pub(crate) fn note_misdated(&mut self, by: Correction) {
        let Some(dates) = by.dates_set_back() else { return };
        let (first_ms, last_ms) = dates.into_inner();
        let is_written = !self.staged.is_empty() || self.segments.values().any(|row| row.newest_ms >= first_ms);
        let mut true_ms = first_ms;
        by.redate(&mut true_ms);
        self.heads.change_all(|head| {
            head.misdated.0.iter_mut().for_each(|period| by.redate(&mut period.true_ms));
            head.misdated.0.extend(is_written.then_some(MisdatedPeriod { true_ms, first_ms, last_ms }));
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kept_date_proves_nothing_against_a_login_from_after_the_error() {
        let periods: MisdatedPeriods =
            serde_json::from_str(r#"[{"true_ms":10,"first_ms":110,"last_ms":120}]"#).unwrap();
        for (at_ms, created_ms, expected) in [(115, 30, true), (115, 9, false), (109, 30, false), (121, 30, false)] {
            assert_eq!(periods.may_precede(at_ms, created_ms), expected, "{at_ms} {created_ms}");
        }
    }
}

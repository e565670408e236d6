//! The decisions about rows that the file cannot prove right. The step's report names them.

use std::collections::BTreeMap;

use crate::csv_totals::RowRole;
use crate::{ReadPosition, SummedRows};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RowRemark {
    LeftOut,
    PossibleTotal,
    PossibleSummary,
    PossibleBalance,
    PossiblyJoined,
    PossiblyShifted,
    PossiblyShort,
    PossiblySplit,
    PossiblyGrouped,
    PossibleOtherDelimiter,
    PossibleTitle,
    OtherCurrency,
    HeaderOrTrailer,
    OtherType,
    UnknownType,
    UnclearType,
}

impl RowRemark {
    /// Whether an omitted row with this remark may be a lost payment.
    pub(crate) fn is_doubt(self) -> bool {
        matches!(self, Self::UnknownType | Self::UnclearType)
    }
}

/// The first and the last row of each remark.
#[derive(Debug, Default)]
pub struct RowRemarks {
    rows: BTreeMap<RowRemark, (ReadPosition, ReadPosition)>,
    pub(crate) is_lenient: bool,
    /// A remark leaves open whether a sum or count has all its rows and digits.
    pub(crate) doubts_total: bool,
    /// The rows of each sum, if the caller sets this before the reading.
    pub summed: Option<SummedRows>,
}

impl RowRemarks {
    /// A row that only resembles a balance or several records then gets a remark, and does not fail the file.
    pub fn lenient() -> Self {
        Self { is_lenient: true, ..Self::default() }
    }

    /// Whether a person must look at the file before its values decide anything.
    pub fn needs_decision(&self) -> bool {
        self.doubts_total && !self.is_lenient
    }

    pub(crate) fn add(&mut self, remark: RowRemark, position: ReadPosition) {
        self.rows.entry(remark).or_insert((position, position)).1 = position;
    }

    pub(crate) fn add_for_entry(&mut self, role: RowRole, position: ReadPosition) {
        match role {
            RowRole::EqualToSum => self.add(RowRemark::PossibleTotal, position),
            RowRole::WordedAsSummary => self.add(RowRemark::PossibleSummary, position),
            RowRole::Entry | RowRole::Total | RowRole::Unclear => {}
        }
    }

    /// `None` if there are no remarks.
    pub fn in_words(&self) -> Option<String> {
        let mut parts = Vec::new();
        for (remark, (first, last)) in &self.rows {
            let decision = match remark {
                RowRemark::LeftOut => "left out as a total",
                RowRemark::PossibleTotal => "counted, but equal to the sum above",
                RowRemark::PossibleSummary => "counted, but worded like a total or a balance",
                RowRemark::PossibleBalance => "counted, but unlike the other entries",
                RowRemark::PossiblyJoined => "read as one record, but may hold several",
                RowRemark::PossiblyShifted => {
                    "has more columns than the header or other entries, so its fields may be shifted"
                }
                RowRemark::PossiblyShort => "left out, but has too few columns, and an amount left of the summed one",
                RowRemark::PossiblySplit => "the amount and the next field were read as two numbers, but may be one",
                RowRemark::PossiblyGrouped => "the amount was read with three decimals, but they may be thousands",
                RowRemark::PossibleOtherDelimiter => "may be an entry with another delimiter, which would be missing",
                RowRemark::PossibleTitle => "counted from here, with any titles",
                RowRemark::OtherCurrency => "mentions another currency, and the sum converts no amounts",
                RowRemark::HeaderOrTrailer => "left out as a header or trailer",
                RowRemark::OtherType => "has an amount, but no value of the step reads it",
                RowRemark::UnknownType => {
                    "has an amount or a blank one, and an unknown type, so no sum includes it (list a harmless type in a condition with !=)"
                }
                RowRemark::UnclearType => {
                    "has an amount or a blank one that no sum includes, and its tested field is empty or only resembles a chosen text"
                }
            };
            let rows = if first == last { first.to_string() } else { format!("some rows from {first} to {last}") };
            parts.push(format!("{rows}: {decision}"));
        }
        (!parts.is_empty()).then(|| parts.join("; "))
    }
}

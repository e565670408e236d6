//! Exact decimal numbers, for amounts of money.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

/// ISO 20022 allows 17 decimals.
pub(crate) const DECIMALS_MAX: usize = 18;
/// The limit is 20 digits before the separator.
const UNITS_LIMIT: u128 = 10_u128.pow(38);

/// Spaces and apostrophes, which group digits and are never a decimal separator.
const GROUP_MARKS: [char; 6] = [' ', '\u{A0}', '\u{202F}', '\u{2009}', '\'', '\u{2019}'];

/// A number with up to 20 digits before the separator, and 18 after it. Trailing zeros are shown, but do not affect comparisons.
#[derive(Clone, Copy, Debug, Default)]
pub struct Decimal {
    /// In units of the last possible decimal.
    units: i128,
    shown_decimals: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the text is not a number such as -1234.50")]
pub struct NotANumber;

impl Decimal {
    fn of_digits(is_negative: bool, whole: &str, decimals: &str) -> Option<Self> {
        let decimals = &decimals[..decimals.trim_end_matches('0').len().max(decimals.len().min(DECIMALS_MAX))];
        let shown_decimals = decimals.len();
        let mut digits = whole.bytes().chain(decimals.bytes());
        if whole.len() + shown_decimals == 0 || shown_decimals > DECIMALS_MAX {
            return None;
        }
        let number = digits
            .try_fold(0_i128, |sum, digit| sum.checked_mul(10)?.checked_add(char::from(digit).to_digit(10)?.into()))?;
        let units = number.checked_mul(10_i128.pow((DECIMALS_MAX - shown_decimals) as u32))?;
        Self { units: if is_negative { -units } else { units }, shown_decimals }.within_limit()
    }

    fn within_limit(self) -> Option<Self> {
        (self.units.unsigned_abs() < UNITS_LIMIT).then_some(self)
    }

    /// Reads a number as files have it: with a sign at either end, and possibly with groups of thousands. `1,234` could mean two
    /// different numbers, so a single group needs decimals behind it.
    pub(crate) fn as_written(text: &str, has_comma: bool) -> Option<Self> {
        let (is_negative, digits) = without_sign(text);
        let (separator, grouping) = if has_comma { (',', '.') } else { ('.', ',') };
        let (whole, decimals) = digits.split_once(separator).unwrap_or((digits, ""));
        let mark = whole.chars().find(|one| GROUP_MARKS.contains(one));
        let grouping = mark.unwrap_or(grouping);
        let Some((first, groups)) = whole.split_once(grouping) else {
            return Self::of_digits(is_negative, whole, decimals);
        };
        // India groups all but the last three digits in pairs.
        let has_groups_of = |size: usize| {
            let mut lengths = groups.rsplit(grouping).map(str::len);
            (1..=size).contains(&first.len()) && lengths.next() == Some(3) && lengths.all(|length| length == size)
        };
        let is_grouped = (has_groups_of(3) || has_groups_of(2))
            && (mark.is_some() || !decimals.is_empty() || groups.contains(grouping));
        Self::of_digits(is_negative, &whole.replace(grouping, ""), decimals).filter(|_| is_grouped)
    }

    /// Reads digits of which the last `decimals` stand behind a separator that is not written.
    pub(crate) fn with_implied(text: &str, decimals: usize) -> Option<Self> {
        let (is_negative, digits) = without_sign(text);
        let padded = format!("{digits:0>decimals$}");
        let (whole, decimals) = padded.split_at_checked(padded.len() - decimals).filter(|_| !digits.is_empty())?;
        Self::of_digits(is_negative, whole, decimals)
    }

    pub(crate) fn checked_add(self, other: Self) -> Option<Self> {
        let shown_decimals = self.shown_decimals.max(other.shown_decimals);
        Self { units: self.units.checked_add(other.units)?, shown_decimals }.within_limit()
    }
}

fn without_sign(text: &str) -> (bool, &str) {
    let beside = |sign: char| text.strip_prefix(sign).or_else(|| text.strip_suffix(sign)).map(str::trim);
    beside('-')
        .or_else(|| beside('\u{2212}'))
        .map_or_else(|| (false, beside('+').unwrap_or(text)), |digits| (true, digits))
}

/// Accepts only the form that `Display` writes, and leading zeros.
impl FromStr for Decimal {
    type Err = NotANumber;

    fn from_str(text: &str) -> Result<Self, NotANumber> {
        let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
        let (whole, decimals) = digits.split_once('.').unwrap_or((digits, ""));
        Self::of_digits(text.starts_with('-'), whole, decimals).ok_or(NotANumber)
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digits = format!("{:0width$}", self.units.unsigned_abs(), width = DECIMALS_MAX + 1);
        let (whole, decimals) = digits.split_at(digits.len() - DECIMALS_MAX);
        let sign = if self.units < 0 { "-" } else { "" };
        let separator = if self.shown_decimals > 0 { "." } else { "" };
        write!(formatter, "{sign}{whole}{separator}{}", &decimals[..self.shown_decimals])
    }
}

impl PartialEq for Decimal {
    fn eq(&self, other: &Self) -> bool {
        self.units == other.units
    }
}

impl Eq for Decimal {}

impl PartialOrd for Decimal {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Decimal {
    fn cmp(&self, other: &Self) -> Ordering {
        self.units.cmp(&other.units)
    }
}

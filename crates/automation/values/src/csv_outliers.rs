//! Finds balances and totals that `csv_totals` has taken for entries, by comparing all rows of a sum or a count with each other.
//!
//! A balance may come first, so only the end of the file shows what an entry looks like. No row is left out here: the file fails.

use std::collections::BTreeMap;

use crate::csv::texts_of;
use crate::csv_totals::{is_bare_summary, is_currency, is_fee};
use crate::rows::Row;
use crate::wanted::Wanted;
use crate::{Decimal, ReadPosition};

/// A file with more shapes has no usual one.
const SHAPES_MAX: usize = 1024;
const ACCOUNT_DIGITS_MIN: usize = 8;
/// Round amounts often add up by chance, as 100, 25 and 125 do.
const TELLING_DIGITS_MIN: usize = 4;
const TELLING_ROWS_MIN: u64 = 5;

/// Each number has one bit for each of the first columns.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct RowShape {
    filled: u128,
    dates: u128,
    accounts: u128,
    ibans: u128,
    /// The fields that could be a payee or a label.
    names: u128,
    has_amount: bool,
    has_summary_label: bool,
    has_fee_label: bool,
}

fn is_date(text: &str) -> bool {
    let is_number = |part: &str| (1..=4).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_digit());
    match text.splitn(4, ['.', '/', '-', ' ']).collect::<Vec<_>>()[..] {
        [whole] => whole.len() == 8 && whole.starts_with("20") && whole.bytes().all(|byte| byte.is_ascii_digit()),
        [first, month, last, ..] => {
            is_number(first) && (1..=3).contains(&month.len()) && !last.starts_with(char::is_alphabetic)
        }
        _ => false,
    }
}

/// A creditor's reference has the same form, and begins with RF.
fn starts_like_iban(text: &str) -> bool {
    matches!(text.as_bytes(), [b'A'..=b'Z', b'A'..=b'Z', b'0'..=b'9', b'0'..=b'9', ..])
        && text.len() >= 15
        && !text.starts_with("RF")
}

/// Whether the row names an account by its IBAN, as a payment does.
pub(crate) fn has_iban(row: &Row) -> bool {
    texts_of(row).iter().any(|text| starts_like_iban(text) && is_account(text))
}

fn is_account(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase() || b" -".contains(&byte))
        && text.bytes().filter(u8::is_ascii_digit).count() >= ACCOUNT_DIGITS_MIN
}

impl RowShape {
    /// Whether the row lacks more than an optional field, and has no text beyond a label.
    fn is_stripped(&self, usual: &Self) -> bool {
        let empty = usual.filled & !self.filled;
        let lacks_key = (empty & 1) != 0
            || (usual.dates != 0 && self.dates == 0)
            || (usual.accounts != 0 && self.accounts == 0 && self.filled != usual.filled)
            || (usual.ibans & !self.accounts) != 0;
        if !self.has_amount {
            return empty != 0 && self.filled.is_power_of_two();
        }
        if self.has_fee_label && self.dates != 0 {
            return false;
        }
        self.names.count_ones() <= 1 && (lacks_key || empty.count_ones() > 1 || (empty != 0 && self.names == 0))
    }
}

#[derive(Clone, Copy)]
struct SeenRow {
    number: u64,
    position: ReadPosition,
    shape: RowShape,
    amount: Decimal,
}

struct RowsOfShape {
    count: u64,
    first: SeenRow,
    last: SeenRow,
}

fn is_round(amount: Decimal) -> bool {
    amount.to_string().replace(['-', '.'], "").trim_matches('0').len() < TELLING_DIGITS_MIN
}

/// The value itself reports an overflow.
fn add_to(sum: &mut Decimal, amount: Decimal) {
    *sum = sum.checked_add(amount).unwrap_or_default();
}

/// The sums that a total could repeat. Each earlier row that has repeated one may be a subtotal or a day's balance.
#[derive(Default)]
struct RunningSums {
    all: Decimal,
    without_repeats: Decimal,
    since_repeat: Decimal,
}

impl RunningSums {
    /// Returns whether the amount repeats a sum.
    fn add(&mut self, amount: Decimal, previous: Option<Decimal>) -> bool {
        // Round amounts match a short run of rows too often.
        let is_partial_sum = [self.without_repeats, self.since_repeat].contains(&amount) && !is_round(amount);
        let is_repeat = previous != Some(amount) && (amount == self.all || is_partial_sum);
        add_to(&mut self.all, amount);
        if is_repeat {
            self.since_repeat = Decimal::default();
        } else {
            add_to(&mut self.without_repeats, amount);
            add_to(&mut self.since_repeat, amount);
        }
        is_repeat
    }
}

/// The rows of one value.
#[derive(Default)]
pub(crate) struct OutlierSearch {
    shapes: BTreeMap<RowShape, RowsOfShape>,
    first: Option<SeenRow>,
    last: Option<SeenRow>,
    first_accounts: String,
    /// An account that is equal in all rows is the statement's own, and shows no payee.
    has_several_accounts: bool,
    sums: RunningSums,
    sum_below_first: Decimal,
    ends_with_sum: bool,
    /// The number of rows whose amount differs from the one above.
    amount_changes: u64,
    has_both_signs: bool,
}

impl OutlierSearch {
    /// A count has no `amount_column`, and takes the first number with decimals.
    pub(crate) fn add(&mut self, row: &Row, wanted: &Wanted, amount_column: Option<usize>) {
        let mut shape = RowShape::default();
        let mut amount = None;
        let mut accounts = String::new();
        for (index, text) in texts_of(row).iter().enumerate().filter(|(_, text)| !text.is_empty()) {
            let bit = 1_u128.checked_shl(index as u32).unwrap_or(0);
            shape.filled |= bit;
            if (amount_column == Some(index) || text.contains(['.', ',']))
                && let Ok(number) = wanted.number(text)
            {
                if amount.is_none() && amount_column.is_none_or(|column| column == index) {
                    amount = Some(number);
                }
            } else if is_date(text) {
                shape.dates |= bit;
            } else if is_account(text) {
                shape.accounts |= bit;
                shape.ibans |= if starts_like_iban(text) { bit } else { 0 };
                accounts.push_str(text);
            } else if !(is_currency(text) && shape.names != 0) {
                shape.names |= bit;
                shape.has_summary_label |= is_bare_summary(text);
                shape.has_fee_label |= is_fee(text);
            }
        }
        shape.has_amount = amount.is_some();
        if self.first_accounts.is_empty() {
            self.first_accounts = accounts;
        } else {
            self.has_several_accounts |= !accounts.is_empty() && accounts != self.first_accounts;
        }
        let number = self.last.map_or(1, |last| last.number + 1);
        self.record(SeenRow { number, position: row.position, shape, amount: amount.unwrap_or_default() });
    }

    fn record(&mut self, row: SeenRow) {
        let previous = self.last.replace(row).map(|last| last.amount);
        self.ends_with_sum = self.sums.add(row.amount, previous);
        if let Some(previous) = previous {
            add_to(&mut self.sum_below_first, row.amount);
            self.amount_changes += u64::from(previous != row.amount);
            self.has_both_signs |= (previous < Decimal::default()) != (row.amount < Decimal::default());
        } else {
            self.first = Some(row);
        }
        if self.shapes.len() < SHAPES_MAX || self.shapes.contains_key(&row.shape) {
            let rows = self.shapes.entry(row.shape).or_insert(RowsOfShape { count: 0, first: row, last: row });
            rows.count += 1;
            rows.last = row;
        }
    }

    /// Whether chance hardly explains that this amount is the sum of the others.
    fn is_telling(&self, amount: Decimal, rows: u64) -> bool {
        self.amount_changes > 1 && (!is_round(amount) || rows >= TELLING_ROWS_MIN || self.has_both_signs)
    }

    /// Whether the amounts alone show that the first or the last row repeats the others.
    pub(crate) fn has_total(&self) -> bool {
        let (Some(first), Some(last)) = (self.first, self.last) else { return false };
        (first.amount == self.sum_below_first && self.is_telling(first.amount, last.number))
            || (self.ends_with_sum && self.is_telling(last.amount, last.number))
    }

    /// The first row that may be no entry.
    pub(crate) fn outlier(&self) -> Option<ReadPosition> {
        let first = self.first?;
        let last = self.last?;
        let keys = |shape: &RowShape| shape.dates.count_ones() + shape.accounts.count_ones();
        // Two balances outnumber a single entry, so the usual shape is the fullest among the frequent ones.
        let most = self.shapes.values().map(|rows| rows.count).max()?;
        let frequent = self.shapes.iter().filter(|(_, rows)| 2 * rows.count >= most);
        let (usual, entries) =
            frequent.max_by_key(|(shape, rows)| (shape.filled.count_ones(), keys(shape), rows.count))?;
        let has_payee = |shape: &RowShape| {
            shape.accounts != 0
                && (usual.ibans & !shape.accounts) == 0
                && (self.has_several_accounts || last.number == 1)
        };
        let mut suspects = Vec::new();
        for (shape, rows) in &self.shapes {
            let is_stripped = shape.is_stripped(usual);
            // In a complete row with a further name, a word such as Balance is the payment's reference.
            let is_labelled =
                shape.has_summary_label && (shape.names.count_ones() == 1 || shape.filled != usual.filled);
            // Among the entries, a dated row without an account is a fee or interest.
            if is_labelled || (is_stripped && (shape.dates == 0 || rows.first.number < entries.first.number)) {
                suspects.push(rows.first);
            } else if is_stripped && rows.last.number > entries.last.number {
                suspects.push(rows.last);
            }
        }
        for (row, is_sum) in [(first, first.amount == self.sum_below_first), (last, self.ends_with_sum)] {
            let is_unusual = (usual.filled & !row.shape.filled) != 0 || keys(&row.shape) < keys(usual);
            let is_evident = is_unusual || self.is_telling(row.amount, last.number);
            if is_sum && is_evident && last.number > 2 && row.amount != Decimal::default() {
                suspects.push(row);
            }
        }
        suspects.iter().filter(|row| !has_payee(&row.shape)).min_by_key(|row| row.number).map(|row| row.position)
    }
}

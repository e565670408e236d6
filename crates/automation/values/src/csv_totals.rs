//! Tells the entries of CSV from the totals and balances that banks put among them.
//!
//! A payee may be called Total, and a payment may equal the sum of the others. A row is therefore left out only if its form and its
//! amounts both show a total. If they disagree, the file fails.

use std::borrow::Cow;

use crate::Decimal;
use crate::csv::texts_of;
use crate::rows::{Row, RowSource};
use crate::wanted::{Function, Wanted};

const TOTAL_WORDS: &str = "total totals subtotal sum summe summen gesamt gesamtsumme gesamtbetrag zwischensumme endsumme insgesamt \
    totaux somme totale totali totales totaal totalt suma summa soma razem celkem összesen yhteensä toplam итого всего 合計 合计";
/// The labels of a last record, whose counts and hash totals look like the details of a payment.
const TRAILER_WORDS: &str = "trailer footer";
const QUALIFIERS: &str = "grand sub sous général general generale amount montant rows entries transactions payments";
/// The labels of balances, and of totals that cover only one side of an account.
const BALANCES: [&str; 26] = [
    "opening balance",
    "closing balance",
    "beginning balance",
    "ending balance",
    "anfangssaldo",
    "endsaldo",
    "schlusssaldo",
    "kontostand",
    "alter kontostand",
    "neuer kontostand",
    "solde initial",
    "solde final",
    "starting balance",
    "balance brought forward",
    "balance carried forward",
    "saldovortrag",
    "alter saldo",
    "neuer saldo",
    "ancien solde",
    "nouveau solde",
    "beginsaldo",
    "eindsaldo",
    "total credits",
    "total debits",
    "summe haben",
    "summe soll",
];
/// These words may also be the text of a payment.
const BALANCE_WORDS: &str = "balance saldo solde";
const TURNOVER_WORDS: &str = "turnover übertrag";
const FEE_WORDS: &str = "fee fees charge charges interest commission gebühr gebühren entgelt zinsen frais intérêts";
/// These words join a balance's label to its date.
const DATE_WORDS: &str = "as at of on am per vom zum au op";
const ACCOUNT_WORDS: &str = "account konto kontonummer compte conto cuenta rekening";
const LABEL_BYTES_MAX: usize = 60;
/// The columns that are searched for a total if the rows are only counted.
const SEARCHED_COLUMNS: usize = 32;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RowRole {
    Entry,
    /// An entry by its form, but possibly a total with an unknown label.
    EqualToSum,
    /// An entry by its form, with a word that totals or balances have.
    WordedAsSummary,
    Total,
    Unclear,
}

fn words_of(text: &str) -> impl Iterator<Item = &str> {
    let label = if text.len() <= LABEL_BYTES_MAX { text } else { "" };
    label.split(|one: char| !one.is_alphabetic()).filter(|word| !word.is_empty())
}

fn is_among(list: &str, word: &str) -> bool {
    let word = word.to_lowercase();
    list.contains(word.as_str()) && list.split(' ').any(|known| known == word)
}

fn mentions(list: &str, text: &str) -> bool {
    words_of(text).any(|word| is_among(list, word))
}

pub(crate) fn is_currency(text: &str) -> bool {
    text.len() == 3 && text.bytes().all(|byte| byte.is_ascii_uppercase()) && text != "SUM"
}

fn is_balance(text: &str) -> bool {
    let words: Vec<&str> = words_of(text).filter(|word| !is_currency(word) && !is_among(DATE_WORDS, word)).collect();
    let plain = words.join(" ");
    BALANCES.iter().any(|label| label.eq_ignore_ascii_case(&plain))
}

fn has_summary_word(text: &str) -> bool {
    [TOTAL_WORDS, BALANCE_WORDS, TURNOVER_WORDS].iter().any(|list| mentions(list, text))
}

/// Whether the text has a word of the list, and no word that could be part of a name.
fn is_label(list: &str, text: &str) -> bool {
    mentions(list, text)
        && words_of(text).all(|word| is_among(list, word) || is_among(QUALIFIERS, word) || is_currency(word))
}

/// Whether the text names a total or a balance, and at most its currency and its date.
pub(crate) fn is_bare_summary(text: &str) -> bool {
    let is_noun = |word: &str| has_summary_word(word) || word.ends_with("saldo") || word.ends_with("bestand");
    let is_filler = |word: &str| is_among(QUALIFIERS, word) || is_among(DATE_WORDS, word) || is_currency(word);
    words_of(text).all(|word| is_noun(word) || is_filler(word)) && words_of(text).any(is_noun)
}

/// Whether the text names a booking of the bank itself, which has no payee.
pub(crate) fn is_fee(text: &str) -> bool {
    let is_compound = |word: String| word.ends_with("saldo") || word.ends_with("stand");
    mentions(FEE_WORDS, text) && !has_summary_word(text) && !words_of(text).map(str::to_lowercase).any(is_compound)
}

pub(crate) fn is_summary(text: &str) -> bool {
    mentions(TOTAL_WORDS, text) || mentions(BALANCE_WORDS, text) || is_balance(text)
}

struct ColumnSum<'a> {
    index: usize,
    wanted: &'a Wanted,
    all: Decimal,
    since_total: Decimal,
}

impl ColumnSum<'_> {
    fn amount(&self, texts: &[Cow<'_, str>]) -> Option<Decimal> {
        self.wanted.number(texts.get(self.index)?.trim()).ok()
    }
}

pub(crate) struct TotalRows<'a> {
    columns: Vec<ColumnSum<'a>>,
    has_sums: bool,
    entries: u64,
    /// One bit for each of the first columns that every entry has filled.
    always_filled: u128,
}

impl<'a> TotalRows<'a> {
    /// `None` if no value is a sum or a count.
    pub(crate) fn new(wanted: &'a [Wanted], sources: &[RowSource]) -> Option<Self> {
        let any_total = wanted.iter().find(|one| one.is_total() && !one.takes_all_rows)?;
        let column = |index: usize, wanted: &'a Wanted| ColumnSum {
            index,
            wanted,
            all: Decimal::default(),
            since_total: Decimal::default(),
        };
        let sums = wanted.iter().zip(sources).filter(|(one, _)| one.function == Function::Sum);
        let mut columns: Vec<_> = sums.filter_map(|(one, source)| Some(column(source.span()?.0, one))).collect();
        let has_sums = !columns.is_empty();
        if !has_sums {
            columns.extend((0..SEARCHED_COLUMNS).map(|index| column(index, any_total)));
        }
        Some(Self { columns, has_sums, entries: 0, always_filled: u128::MAX })
    }

    /// Whether a row above the header could be an entry instead of a title.
    pub(crate) fn resembles_entry(&self, row: &Row, header_columns: usize) -> bool {
        let texts = texts_of(row);
        let first = texts.first().map_or("", |text| text.trim());
        let is_title = first.ends_with(':') || is_summary(first) || mentions(ACCOUNT_WORDS, first);
        !is_title
            && texts.iter().filter(|text| !text.is_empty()).count() >= header_columns.min(3)
            && self.columns.iter().any(|column| column.amount(&texts).is_some())
    }

    /// Must see each row once, in the order of the file.
    pub(crate) fn classify(&mut self, row: &Row, is_last: bool) -> RowRole {
        let texts = texts_of(row);
        let filled = texts
            .iter()
            .zip(0..u128::BITS)
            .fold(0_u128, |bits, (text, bit)| bits | (u128::from(!text.is_empty()) << bit));
        let role = self.role_of(&texts, filled, is_last);
        if matches!(role, RowRole::Entry | RowRole::EqualToSum | RowRole::WordedAsSummary) {
            self.entries += 1;
            self.always_filled &= filled;
        }
        for column in &mut self.columns {
            match (role, column.amount(&texts)) {
                // The value itself reports an overflow.
                (RowRole::Entry | RowRole::EqualToSum | RowRole::WordedAsSummary, Some(amount)) => {
                    column.all = column.all.checked_add(amount).unwrap_or_default();
                    column.since_total = column.since_total.checked_add(amount).unwrap_or_default();
                }
                (RowRole::Total, Some(_)) => column.since_total = Decimal::default(),
                _ => {}
            }
        }
        role
    }

    /// Whether a column adds up with more than zeros or serial numbers, which often do so by chance.
    fn repeats_sum(&self, texts: &[Cow<'_, str>]) -> bool {
        self.columns.iter().any(|column| {
            let is_sum = |one: Decimal| one != Decimal::default() && (one == column.all || one == column.since_total);
            column.amount(texts).is_some_and(is_sum) && (self.has_sums || texts[column.index].contains(['.', ',']))
        })
    }

    fn role_of(&self, texts: &[Cow<'_, str>], filled: u128, is_last: bool) -> RowRole {
        let compare =
            |column: &ColumnSum<'_>| column.amount(texts).map(|one| one == column.all || one == column.since_total);
        let agreements: Vec<bool> = self.columns.iter().filter_map(compare).collect();
        let adds_up = agreements.contains(&true) && !(self.has_sums && agreements.contains(&false));
        let is_sparse = self.entries > 0 && (self.always_filled & !filled) != 0;
        // A further number may be the payee's account, unless the row is sparse and the number is short or has decimals.
        let is_amount = |index: usize, text: &str| {
            let is_figure = is_sparse && (text.len() <= 3 || text.contains(['.', ',']));
            let column = self.columns.iter().find(|column| is_figure || column.index == index);
            column.is_some_and(|column| column.wanted.number(text).is_ok())
        };
        let mut labels: Vec<&str> = Vec::new();
        for (index, text) in texts.iter().map(|text| text.trim()).enumerate() {
            if !(text.is_empty() || is_currency(text) || is_amount(index, text)) {
                labels.push(text);
            }
        }
        let starts_empty = (filled & 1) == 0;
        let is_only_amounts = is_sparse && starts_empty && is_last && filled.count_ones() as usize == agreements.len();
        let has_form_of_total = is_only_amounts || matches!(labels[..], [label] if is_label(TOTAL_WORDS, label));
        if has_form_of_total {
            // A full row among the entries may as well be a payment to Total.
            return if adds_up && (is_sparse || is_last) { RowRole::Total } else { RowRole::Unclear };
        }
        // Two equal payments are common, so the second one is no sign of a total.
        let is_striking = adds_up && self.repeats_sum(texts) && (self.entries > 1 || starts_empty);
        let is_suspect = |label: &str| {
            (adds_up && (is_label(TOTAL_WORDS, label) || is_label(TRAILER_WORDS, label)))
                || (is_striking && is_summary(label))
        };
        let has_hint = || is_last || is_sparse || labels.iter().any(|label| is_summary(label));
        match labels[..] {
            [label] if is_label(BALANCE_WORDS, label) || (is_sparse && is_summary(label)) => RowRole::Unclear,
            [] | [_] if is_sparse && is_striking => RowRole::Unclear,
            _ if labels.iter().any(|label| is_balance(label) || is_suspect(label)) => RowRole::Unclear,
            _ if is_striking || (self.entries > 0 && agreements.contains(&true) && has_hint()) => RowRole::EqualToSum,
            _ if labels.iter().any(|label| has_summary_word(label)) => RowRole::WordedAsSummary,
            _ => RowRole::Entry,
        }
    }
}

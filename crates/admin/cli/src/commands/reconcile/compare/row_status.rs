//! Judges the other cells of a row. Receivers word a refusal as they like, so a word is harmless only if something explains it.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_api::{DeliveredFile, DeliveredFiles};

use super::list::{ListedRow, ReceiverList};

/// The first words of a refusal. They count even if the row of a confirmed delivery has them.
const DENIALS: &str = "no not false missing failed error rejected rjct refused denied declined invalid nok nak nack ko \
                       incomplete expected nein nicht fehlt fehler abgelehnt non";
/// The denials that no column explains otherwise, as "Duplicate" explains `no`.
const REFUSALS: &str =
    "missing failed rejected rjct refused denied declined invalid nack fehlt abgelehnt rejeté refusé";
const ASSENTS: &str = "yes true ja oui";
const CONFIRMATIONS: &str = "ok yes true ack received accepted arrived complete completed processed booked success \
                             successful successfully done accp acsc acsp actc rcvd ja empfangen erhalten eingegangen \
                             angenommen verarbeitet oui reçu accepté traité";
/// The words of times, sizes and amounts.
const UNITS: &str = "am pm at on utc gmt cet cest est edt uhr mon tue wed thu fri sat sun jan feb mar apr may jun jul aug \
                     sep oct nov dec january february march april june july august september october november december \
                     b bytes kb mb gb kib mib gib eur usd gbp chf";
/// Each of these denies an arrival if it stands alone in a column of statuses.
const SHORT_DENIALS: &str = "no n duplicate duplikat doublon";
/// A zero under one of these headings means that nothing has arrived.
const MEASURES: &str = "size bytes length count times copies größe anzahl taille";
/// The headings of a column that counts arrivals.
const ARRIVAL_COUNTS: &str = "times copies arrivals deliveries";
/// The headings of a column that says what has become of a file.
const STATUSES: &str = "status state result outcome ergebnis statut";
/// In a column with one of these words in its heading, numbers are codes.
const STATUS_HEADINGS: &str = "status state result outcome code rc error reason ergebnis fehler statut état résultat";

/// Whether a cell has a number other than 0 and 1, however long or grouped it is. `1.0` and `1,00` are 1.
fn is_several(cell: &str) -> bool {
    let whole = [".00", ",00", ".0", ",0"].iter().find_map(|zeros| cell.strip_suffix(zeros)).unwrap_or(cell);
    let digits: String = whole.chars().filter(char::is_ascii_digit).collect();
    !matches!(digits.trim_start_matches('0'), "" | "1")
}

pub(super) struct RowJudge<'a> {
    compared: usize,
    destination: &'a str,
    status_columns: BTreeSet<usize>,
    /// The words in the rows of confirmed deliveries, with their columns.
    of_arrivals: BTreeSet<(usize, String)>,
    /// The columns that may confirm an arrival, and in which no confirmed delivery has an empty cell.
    filled_columns: BTreeSet<usize>,
}

impl<'a> RowJudge<'a> {
    pub(super) fn of(sent: &'a DeliveredFiles, list: &ReceiverList<'_>) -> Self {
        let entries_of = |is_unknown: bool| -> BTreeSet<String> {
            let files = sent.files.iter().filter(|file| file.unknown.is_some() == is_unknown);
            files.flat_map(|file| file.entries(&list.column.key)).collect()
        };
        let confirmed = &entries_of(false) - &entries_of(true);
        let confirmed_rows = confirmed.iter().filter_map(|entry| list.entries.get(entry)).flatten();
        let headings = list.left_out.iter().flat_map(|row| words_by_column(row));
        let status_columns: BTreeSet<_> =
            headings.filter(|(_, word)| has(STATUS_HEADINGS, word)).map(|(index, _)| index).collect();
        let all_words = list.entries.values().flatten().flat_map(|row| words_by_column(row));
        let mut filled_columns = status_columns.clone();
        filled_columns.extend(all_words.filter(|(_, word)| has(CONFIRMATIONS, word)).map(|(index, _)| index));
        filled_columns.retain(|index| confirmed_rows.clone().all(|row| !row.cell(*index).is_empty()));
        Self {
            compared: list.column.index,
            destination: &sent.destination,
            status_columns,
            filled_columns,
            of_arrivals: confirmed_rows.flat_map(|row| words_by_column(row)).collect(),
        }
    }

    /// A name such as `error-log.xml` says nothing about its arrival, so the cells that identify the file do not count.
    pub(super) fn may_deny_arrival(&self, row: &ListedRow, files: &[&DeliveredFile]) -> bool {
        if self.filled_columns.iter().any(|index| row.cell(*index).is_empty()) {
            return true;
        }
        let names: BTreeSet<_> = files.iter().flat_map(|file| file.entries(DeliveredFile::NAME)).collect();
        let values = files.iter().flat_map(|file| &file.values).map(|value| value.text.as_str());
        let own = files.iter().map(|file| file.path.as_str()).chain(values).chain([self.destination]);
        let own_words: BTreeSet<_> = own.flat_map(words).collect();

        let mut others = row.cells.iter().enumerate().filter(|(index, cell)| {
            *index != self.compared && !names.contains(&DeliveredFile::normal_form(DeliveredFile::NAME, cell))
        });
        others.any(|(index, cell)| {
            words(cell).next().is_some_and(|first| has(DENIALS, &first))
                || words(cell).any(|word| !self.is_harmless(index, word, &own_words))
        })
    }

    fn is_harmless(&self, column: usize, word: String, own_words: &BTreeSet<String>) -> bool {
        let is_fact = word.contains(|one: char| one.is_ascii_digit()) || has(UNITS, &word) || own_words.contains(&word);
        (is_fact && !self.status_columns.contains(&column))
            || has(CONFIRMATIONS, &word)
            || self.of_arrivals.contains(&(column, word))
    }
}

/// Finds the rows that say that the receiver has not accepted a file, although Flotilla has delivered it.
pub(super) struct RefusalSearch {
    compared: usize,
    /// The columns that confirm arrivals, by their heading or in some row. Only there do `no` and `NOK` deny one.
    confirming: BTreeSet<usize>,
    /// The columns with a heading such as `Status`, each with whether some row has a confirmation there.
    statuses: BTreeMap<usize, bool>,
    /// The columns with a heading such as `Rejected`.
    refusing: BTreeSet<usize>,
    measuring: BTreeSet<usize>,
    counting: BTreeSet<usize>,
}

impl RefusalSearch {
    pub(super) fn of(list: &ReceiverList<'_>) -> Self {
        let headed = |wanted: &[&str]| -> BTreeSet<usize> {
            let headings = list.left_out.iter().flat_map(|row| row.cells.iter().enumerate());
            let meant = headings.filter(|(_, cell)| wanted.iter().any(|known| has(known, &cell.to_lowercase())));
            meant.map(|(index, _)| index).collect()
        };
        let cells = list.entries.values().flatten().flat_map(|row| row.cells.iter().enumerate());
        let confirmations = cells.filter(|(_, cell)| {
            let word = cell.to_lowercase();
            has(CONFIRMATIONS, &word) && !has(ASSENTS, &word)
        });

        let confirmed: BTreeSet<_> = confirmations.map(|(index, _)| index).collect();
        let statuses = headed(&[STATUSES]).into_iter().map(|index| (index, confirmed.contains(&index))).collect();
        let confirming = &headed(&[CONFIRMATIONS, STATUSES]) | &confirmed;
        let with_word = |wanted: &str| -> BTreeSet<usize> {
            let headings = list.left_out.iter().flat_map(|row| words_by_column(row));
            headings.filter(|(_, word)| has(wanted, word)).map(|(index, _)| index).collect()
        };
        let refusing = headed(&[REFUSALS]);
        let measuring =
            &(&with_word(MEASURES) - &with_word(DENIALS)) - &with_word("duplicate duplicates retry retries");
        let counting = &with_word(ARRIVAL_COUNTS) & &measuring;
        Self { compared: list.column.index, confirming, statuses, refusing, measuring, counting }
    }

    /// Whether the row gives a size or a count of zero.
    pub(super) fn is_empty(&self, row: &ListedRow) -> bool {
        self.measuring.iter().any(|index| row.cell(*index) == "0")
    }

    /// Whether the row says that it stands for several arrivals.
    pub(super) fn is_repeated(&self, row: &ListedRow) -> bool {
        self.counting.iter().any(|index| is_several(row.cell(*index)))
    }

    /// Whether the row's status is a reason code of ISO 20022, such as `AM05`, or lacks the confirmation that other rows have.
    pub(super) fn has_unclear_status(&self, row: &ListedRow) -> bool {
        self.statuses.iter().any(|(index, others_confirm)| {
            let cell = row.cell(*index);
            let is_code = matches!(cell.as_bytes(), [b'A'..=b'Z', b'A'..=b'Z', b'0'..=b'9', b'0'..=b'9']);
            let words: Vec<_> = words(cell).collect();
            let words: Vec<_> = words.iter().map(String::as_str).collect();
            let denies_fault = matches!(words[..], ["0", ..] | ["no", "error" | "errors"] | ["error", "free"]);
            let is_fine = denies_fault || words.iter().any(|word| has(CONFIRMATIONS, word));
            is_code || (*others_confirm && !is_fine)
        })
    }

    /// The name of a file, such as `failed-payments.xml`, does not count.
    pub(super) fn finds_in(&self, row: &ListedRow) -> bool {
        let has_ending = |cell: &str| {
            cell.rsplit_once('.')
                .is_some_and(|(_, end)| (2..=4).contains(&end.len()) && end.chars().all(char::is_alphabetic))
        };
        let mut others =
            row.cells.iter().enumerate().filter(|(index, cell)| *index != self.compared && !has_ending(cell));
        others.any(|(index, cell)| self.is_refusal(index, &words(cell).collect::<Vec<_>>()))
    }

    fn is_refusal(&self, column: usize, words: &[String]) -> bool {
        let words: Vec<_> = words.iter().map(String::as_str).collect();
        // A count such as `0 failed` or `Failed records: 0`.
        let is_zero = |at: usize| {
            matches!(words[at + 1..], ["0" | "free", ..] | ["records" | "files" | "items", "0", ..])
                || words[..at].last().is_some_and(|before| ["0", "no"].contains(before))
        };
        let refuses = |at: usize| has(REFUSALS, words[at]) && !is_zero(at);
        match words[..] {
            [] => false,
            [only] if self.refusing.contains(&column) && has(ASSENTS, only) => true,
            [only] if self.confirming.contains(&column) && has(SHORT_DENIALS, only) => true,
            [not, second, ..] if has("not never nicht non", not) && has(CONFIRMATIONS, second) => true,
            [first, ..] if self.confirming.contains(&column) => {
                let denies = has(DENIALS, first) && !is_zero(0) && first != "no";
                denies || (0..words.len()).any(refuses)
            }
            _ => refuses(0),
        }
    }
}

fn has(list: &str, word: &str) -> bool {
    list.split(' ').any(|known| known == word)
}

fn words(cell: &str) -> impl Iterator<Item = String> {
    cell.split(|one: char| !one.is_alphanumeric()).filter(|word| !word.is_empty()).map(str::to_lowercase)
}

fn words_by_column(row: &ListedRow) -> impl Iterator<Item = (usize, String)> {
    row.cells.iter().enumerate().flat_map(|(index, cell)| words(cell).map(move |word| (index, word)))
}

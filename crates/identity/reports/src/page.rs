//! A report as HTML: a part of the console or of the partner's page, or a document that needs no other file.

use askama::Template;
use flotilla_languages::{Language, Text};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::{
    DestinationBalance, EquationView, ExceptionView, ReconciliationGap, ReconciliationReport, RenderingError, SumView,
    TallyView,
};

/// The rules that a page with a [`ReconciliationHtml`] adds to its style sheet.
pub const RECONCILIATION_STYLE: &str = include_str!("../assets/reconciliation.css");
const DOCUMENT_STYLE: &str = include_str!("../assets/document.css");
/// The rows of each table within another page. A document has all rows.
const ROWS_MAX: usize = 200;
/// The bar is about 1,000 units wide. A single exception among millions of files must stay visible.
const SEGMENT_WIDTH_MIN: u64 = 8;

#[derive(Template)]
#[template(path = "reconciliation.html")]
pub struct ReconciliationHtml<'a> {
    report: &'a ReconciliationReport,
    language: Language,
    zone: TimeZone,
    /// The address that opens a file when its number is appended. Empty for a page without links.
    file_address: &'static str,
    rows_max: usize,
}

#[derive(Template)]
#[template(path = "document.html")]
struct ReconciliationDocument {
    language: &'static str,
    title: String,
    style: String,
    body: String,
}

struct ShownTerm<'a> {
    name: &'static str,
    /// The operator before the term.
    sign: &'static str,
    tally: &'a TallyView,
}

/// One outcome of a file, at all the destinations that share it.
struct ExceptionRow<'a> {
    first: &'a ExceptionView,
    destinations: String,
    amount: String,
    /// The values that have no column.
    values: String,
}

struct BarSegment {
    name: &'static str,
    start: u64,
    width: u64,
}

impl<'a> ReconciliationHtml<'a> {
    /// The report as a part of another page. A file's number after `file_address` opens that file.
    pub fn part(
        report: &'a ReconciliationReport,
        language: Language,
        file_address: &'static str,
    ) -> Result<String, RenderingError> {
        Ok(Self { report, language, zone: report.period.zone(), file_address, rows_max: ROWS_MAX }.render()?)
    }

    pub(crate) fn document(report: &'a ReconciliationReport, language: Language) -> askama::Result<String> {
        let part = Self { report, language, zone: report.period.zone(), file_address: "", rows_max: usize::MAX };
        let title = part.word("title").to_string();
        let style = [DOCUMENT_STYLE, RECONCILIATION_STYLE].concat();
        ReconciliationDocument { language: language.tag(), title, style, body: part.render()? }.render()
    }

    fn word(&self, key: &str) -> Text {
        self.language.text(&format!("reconciliation.{key}"))
    }

    fn accounts(&self) -> String {
        let all = &self.report.accounts;
        let shown = all[..all.len().min(self.rows_max)].join(", ");
        if all.len() > self.rows_max { format!("{shown} and {} more", all.len() - self.rows_max) } else { shown }
    }

    fn time(&self, at: Timestamp) -> String {
        at.to_zoned_datetime(self.zone.clone()).strftime("%Y-%m-%d %H:%M:%S %Z").to_string()
    }

    fn period(&self) -> String {
        let period = &self.report.period;
        let times = format!("{} – {}", self.time(period.since), self.time(period.until));
        if period.time_zone.ends_with("UTC") { times } else { format!("{times} · {}", period.time_zone) }
    }

    fn issued(&self) -> Text {
        self.word("issued").with("cluster", &self.report.cluster_name).with("time", self.time(self.report.issued_at))
    }

    fn gap(&self, gap: &ReconciliationGap) -> String {
        if !self.report.is_for_partner() {
            return format!("{} – {}: {}", self.time(gap.since), self.time(gap.until), gap.text);
        }
        self.word("gap").with("since", self.time(gap.since)).with("until", self.time(gap.until)).to_string()
    }

    /// Groups the digits of a decimal such as `-1234.50`.
    fn number(&self, decimal: &str) -> String {
        let mark = self.language.text("language.decimal-mark").to_string();
        let (whole, fraction) = decimal.split_at(decimal.find('.').unwrap_or(decimal.len()));
        let mut text = String::new();
        for (position, digit) in whole.char_indices() {
            if (whole.len() - position).is_multiple_of(3) && text.ends_with(|last: char| last.is_ascii_digit()) {
                text.push(if mark == "." { ',' } else { '\u{202f}' });
            }
            text.push(digit);
        }
        format!("{text}{}", fraction.replace('.', &mark))
    }

    fn count(&self, tally: &TallyView) -> String {
        self.number(&tally.count.to_string())
    }

    fn sums(&self, tally: &TallyView) -> Vec<String> {
        tally.sums.iter().map(|sum| self.sum(sum)).collect()
    }

    fn sum(&self, sum: &SumView) -> String {
        let amount = self.number(&sum.amount);
        let text = match &sum.currency {
            Some(currency) => format!("{amount} {currency}"),
            None => self.word("any-currency").with("amount", amount).to_string(),
        };
        if sum.name == "sum" { text } else { format!("{}: {text}", sum.name) }
    }

    fn terms<'e>(&self, equation: &'e EquationView) -> Vec<ShownTerm<'e>> {
        let signs = ["", "+", if equation.holds { "=" } else { "≠" }, "+", "+", "+"];
        let terms = EquationView::TERMS.into_iter().zip(signs).zip(equation.terms());
        terms.map(|((name, sign), tally)| ShownTerm { name, sign, tally }).collect()
    }

    /// The right side of the equation.
    fn segments(&self) -> Vec<BarSegment> {
        let outcomes = self.terms(&self.report.total).split_off(2);
        let total: u64 = outcomes.iter().map(|term| term.tally.count).sum();
        let mut segments = Vec::new();
        let mut start = 0;
        for term in outcomes.iter().filter(|term| term.tally.count > 0) {
            let width = (term.tally.count.saturating_mul(1000) / total).max(SEGMENT_WIDTH_MIN);
            segments.push(BarSegment { name: term.name, start, width });
            start += width;
        }
        segments
    }

    fn bar_width(&self) -> u64 {
        self.segments().last().map_or(1, |last| last.start + last.width)
    }

    fn arrivals(&self) -> Text {
        self.word("arrivals").with("files", self.count(&self.report.files))
    }

    fn counting(&self) -> String {
        self.report.counting_rule(self.language)
    }

    fn outcome(&self, row: &ExceptionRow<'_>) -> String {
        let text = self.language.optional_text(&format!("reconciliation-outcome.{}", row.first.kind));
        text.map_or_else(|| row.first.kind.clone(), |text| text.to_string())
    }

    fn time_of(&self, row: &ExceptionRow<'_>) -> String {
        self.time(row.first.at)
    }

    fn exceptions(&self) -> &[ExceptionView] {
        &self.report.exceptions[..self.report.exceptions.len().min(self.rows_max)]
    }

    fn exception_rows(&self) -> Vec<ExceptionRow<'_>> {
        self.exceptions().chunk_by(ExceptionView::shares_a_row_with).map(|group| self.exception_row(group)).collect()
    }

    fn exception_row<'e>(&self, group: &'e [ExceptionView]) -> ExceptionRow<'e> {
        let first = &group[0];
        let mut rest = first.clone();
        let mut amount = rest.values.remove("sum").or_else(|| rest.values.remove("amount")).unwrap_or_default();
        if amount.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.' || byte == b'-') {
            amount = self.number(&amount);
        }
        if !amount.is_empty()
            && let Some(currency) = rest.values.remove("currency")
        {
            amount = format!("{amount} {currency}");
        }
        // An id identifies the payment. The file's page, the CSV and the JSON have all values.
        rest.values.retain(|name, _| name == "id" || !first.values.contains_key("id"));
        let destinations: Vec<_> = group.iter().filter_map(|one| one.destination.as_deref()).collect();
        ExceptionRow { first, destinations: destinations.join(", "), amount, values: rest.listed_values() }
    }

    fn more_exceptions(&self) -> Option<Text> {
        self.more((self.report.exceptions.len() - self.exceptions().len()) as u64 + self.report.omitted_exceptions)
    }

    /// Destinations that do not balance come first, so that the limit cannot hide them.
    fn destinations(&self) -> Vec<&DestinationBalance> {
        let mut rows: Vec<_> = self.report.destinations.iter().collect();
        rows.sort_by_key(|row| row.equation.holds);
        rows.truncate(self.rows_max);
        rows
    }

    fn more_destinations(&self) -> Option<Text> {
        self.more((self.report.destinations.len() - self.destinations().len()) as u64)
    }

    fn more(&self, rows: u64) -> Option<Text> {
        (rows > 0).then(|| self.word("more").with("rows", rows))
    }
}

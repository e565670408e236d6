//! A reconciliation for the terminal.

use std::collections::BTreeMap;

use flotilla_api::{EquationView, ExceptionView, ReconciliationReport, ReconciliationVerdict};
use jiff::Timestamp;

use crate::output::table;

const HEADER: [&str; 7] =
    ["destination", "open before", "+ received", "= delivered once", "+ delivered again", "+ ended", "+ still open"];
const CHECK_OF_ANSWERS: &str = "The figures trust the answers to the settled outcomes. A wrong answer doubles or loses a file:\n\
    check them against the receiver's list with --destination and --compare.";

pub(super) fn of_report(report: &ReconciliationReport) -> String {
    let rows = report.destinations.iter().flat_map(|one| rows_of(&one.destination, &one.equation));
    let mut parts = vec![heading(report), table(HEADER, rows.chain(rows_of("(total)", &report.total)))];
    parts.extend(exceptions(&report.exceptions));
    if report.omitted_exceptions > 0 {
        parts.push(format!(
            "exceptions not listed: {}; choose a partner or a shorter period",
            report.omitted_exceptions
        ));
    }
    parts.extend(report.gaps.iter().map(|gap| {
        format!(
            "gap ({}) from {} to {}: {}",
            gap.code,
            report.period.local_time(gap.since),
            report.period.local_time(gap.until),
            gap.text
        )
    }));
    let meaning = match report.verdict {
        ReconciliationVerdict::Closed => "the period balances, nothing is open, and nothing was delivered again",
        ReconciliationVerdict::Open => {
            "the period balances, but files were left open, or were given up with an unknown outcome"
        }
        ReconciliationVerdict::Repeated => "the period balances, but files were delivered again",
        ReconciliationVerdict::Unbalanced => "the records do not account for every file",
    };
    parts.push(format!("{}: {meaning}", report.verdict.name()));
    parts.iter().map(|part| part.trim_end()).collect::<Vec<_>>().join("\n\n")
}

fn heading(report: &ReconciliationReport) -> String {
    let period = &report.period;
    let time = |at: Timestamp| period.local_time(at);
    let remark = if period.is_over { "" } else { ", so far" };
    let times = format!("{} to {} ({}){remark}", time(period.since), time(period.until), period.time_zone);
    let unit = "the table counts deliveries: one for each file and destination";
    format!("{}, {times}\nfiles that arrived: {}; {unit}", report.subject(), report.files.count)
}

/// A row of counts, and one row for each sum.
fn rows_of(destination: &str, equation: &EquationView) -> Vec<[String; 7]> {
    let mut sums = BTreeMap::new();
    let mut counts = empty_row(&format!("{destination}{}", if equation.holds { "" } else { " (unbalanced)" }));
    for (index, tally) in equation.terms().into_iter().enumerate() {
        counts[index + 1] = tally.count.to_string();
        for sum in &tally.sums {
            let name = format!("  {} {}", sum.name, sum.currency.as_deref().unwrap_or("(any currency)"));
            let row = sums.entry(name.clone()).or_insert_with(|| empty_row(name.trim_end()));
            row[index + 1].clone_from(&sum.amount);
        }
    }
    std::iter::once(counts).chain(sums.into_values()).collect()
}

fn empty_row(name: &str) -> [String; 7] {
    [name, "-", "-", "-", "-", "-", "-"].map(str::to_owned)
}

fn exceptions(all: &[ExceptionView]) -> Vec<String> {
    let advice = all.iter().any(|one| one.kind == "settled").then(|| CHECK_OF_ANSWERS.to_owned());
    all.chunk_by(ExceptionView::shares_a_row_with).map(exception).chain(advice).collect()
}

/// A table would shorten the reason, which is the part that the reader needs.
fn exception(group: &[ExceptionView]) -> String {
    let ExceptionView { kind, transfer, path, account, .. } = &group[0];
    let destinations: Vec<&str> = group.iter().filter_map(|one| one.destination.as_deref()).collect();
    let explanation = group[0].explanation().replace('\n', " ");
    format!("{kind}: file {transfer}, {path}, from {account} to {}\n  {explanation}", destinations.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at_two_destinations(kind: &str) -> Vec<String> {
        exceptions(&["host", "warehouse"].map(|name| ExceptionView {
            kind: kind.to_owned(),
            destination: Some(name.to_owned()),
            ..ExceptionView::default()
        }))
    }

    #[test]
    fn one_outcome_is_listed_once_unless_it_is_a_repetition() {
        let held = at_two_destinations("held");
        assert!(held.len() == 1 && held[0].contains("to host, warehouse"), "{held:?}");
        assert_eq!(at_two_destinations("delivered-again").len(), 2);
    }

    #[test]
    fn settled_outcomes_ask_for_a_comparison() {
        assert_eq!(at_two_destinations("settled")[1], CHECK_OF_ANSWERS);
    }
}

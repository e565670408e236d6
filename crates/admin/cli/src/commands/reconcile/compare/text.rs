//! A comparison for the terminal.

use flotilla_api::DeliveredFile;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::findings::{ListComparison, ListFinding, ListFindingKind, ListVerdict};
use super::list::ListedRow;

/// The findings of one kind that are shown. Proven arrivals are all shown, because the operator confirms them.
const FINDINGS_SHOWN: usize = 100;
const DETAILS_SHOWN: usize = 20;
const ROW_CHARACTERS_SHOWN: usize = 300;

pub(super) fn of_comparison(comparison: &ListComparison<'_>) -> String {
    let ListComparison { destination, period, by, column, delivered, unknown, listed, .. } = comparison;
    let zone = period.zone();
    let mut lines = vec![
        format!(
            "{destination}, {} to {}, by {by} (column {column})",
            time(period.since, &zone),
            time(period.until, &zone)
        ),
        format!("delivered: {delivered}, outcome unknown: {unknown}, in the receiver's list: {listed}"),
    ];
    lines.extend(limited(comparison.left_out, DETAILS_SHOWN, |one| format!("left out: {}", row(one))));
    for group in comparison.findings.chunk_by(|one, next| one.kind == next.kind) {
        let kind = group[0].kind;
        let most = if kind == ListFindingKind::UnknownArrived { usize::MAX } else { FINDINGS_SHOWN };
        lines.push(format!("\n{}", heading(kind)));
        lines.extend(limited(group, most, |one| finding(one, &zone)));
    }
    lines.extend(comparison.gaps.iter().map(|gap| format!("\ngap ({}): {}", gap.code, gap.text)));
    if let Some(since) = comparison.examined_since {
        lines.push(format!(
            "\nDeliveries before {} were not examined: the list must not reach back further.",
            time(since, &zone)
        ));
    }
    if !comparison.proven_events.is_empty() {
        let events: Vec<_> = comparison.proven_events.iter().map(u64::to_string).collect();
        let attempts: Vec<_> = comparison.proven_attempts.iter().map(u32::to_string).collect();
        lines.push("\nTo confirm the proven arrivals, run this command, and then compare again:".to_owned());
        lines.push(format!(
            "  flotilla queue resolve {} --happened --attempt {}",
            events.join(" "),
            attempts.join(",")
        ));
    }
    if comparison.verdict == ListVerdict::Equal {
        lines.push("\nequal: both sides have the same files".to_owned());
        lines.push(format!("Only column {column} was compared; any others were searched for refusals."));
    }
    lines.join("\n")
}

fn heading(kind: ListFindingKind) -> &'static str {
    match kind {
        ListFindingKind::CountsDiffer => "The counts differ:",
        ListFindingKind::OnlyInFlotilla => "Only in Flotilla (check that the list covers the whole period):",
        ListFindingKind::OnlyAtReceiver => "Only at the receiver (check the day and the sender):",
        ListFindingKind::RefusedByReceiver => {
            "Delivered, but the list says that it is refused or missing (ask the receiver):"
        }
        ListFindingKind::NotComparable => {
            "Not compared, because a name, value or cell is missing or unclear (try another --by):"
        }
        ListFindingKind::UnknownNotListed => {
            "Outcome unknown, and not listed (the file may still have arrived: ask the receiver before you send it again):"
        }
        ListFindingKind::UnknownNotProven => "Outcome unknown, and listed without proof:",
        ListFindingKind::UnknownArrived => "Outcome unknown, and the list proves the arrival:",
    }
}

fn limited<T>(items: &[T], most: usize, show: impl Fn(&T) -> String) -> Vec<String> {
    let rest = (items.len() > most).then(|| format!("  and {} more: --json prints all", items.len() - most));
    items.iter().take(most).map(show).chain(rest).collect()
}

fn finding(finding: &ListFinding<'_>, zone: &TimeZone) -> String {
    let ListFinding { entry, files, rows, reason, .. } = finding;
    let entry = if entry.is_empty() { "(empty)".to_owned() } else { one_line(entry) };
    let mut lines = vec![format!("  {entry}: {} in Flotilla, {} at the receiver", files.len(), rows.len())];
    lines.extend(limited(files.as_slice(), DETAILS_SHOWN, |one| format!("    {}", file(one, zone))));
    lines.extend(limited(finding.rows, DETAILS_SHOWN, |one| format!("    {}", row(one))));
    lines.extend(reason.map(|reason| format!("    {reason}")));
    lines.join("\n")
}

fn file(file: &DeliveredFile, zone: &TimeZone) -> String {
    let numbers: Vec<_> = file.transfers.iter().map(u64::to_string).collect();
    let outcome = match &file.unknown {
        None => "delivered".to_owned(),
        Some(unknown) if unknown.answer_covers > 0 => format!("event {} waits for an answer", file.event),
        Some(_) => format!("outcome unknown, but event {} does not ask about this file now", file.event),
    };
    format!("file {}: {}, {}, {outcome}", numbers.join(", "), file.path, time(file.at, zone))
}

fn row(row: &ListedRow) -> String {
    format!("line {}: {}", row.line, one_line(&row.filled().collect::<Vec<_>>().join(" | ")))
}

/// A cell with line breaks could imitate the command at the end of the output.
fn one_line(text: &str) -> String {
    text.chars().take(ROW_CHARACTERS_SHOWN).map(|one| if one.is_control() { ' ' } else { one }).collect()
}

fn time(at: Timestamp, zone: &TimeZone) -> String {
    at.to_zoned_datetime(zone.clone()).strftime("%Y-%m-%d %H:%M:%S %Z").to_string()
}

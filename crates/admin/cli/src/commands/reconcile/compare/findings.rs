//! Counts each entry on both sides, and keeps those that differ or have an unknown outcome.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_api::{DeliveredFile, DeliveredFiles, ReconciliationGap, ReportPeriod};
use jiff::Timestamp;
use serde::Serialize;

use super::list::{ListedRow, ReceiverList};
use super::proof;
use super::row_status::RefusalSearch;

const CHECKSUM_OF_NOTHING: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
const UNNAMED_GENERATION: &str = "the number of this generation is not on record, so the list may have it under another name: compare by id or checksum";
const UNCLEAR_STATUS: &str = "the status does not say that the receiver has accepted the file: ask the receiver";
const NOT_ON_RECORD: &str = "the records have a gap, so Flotilla may have delivered more than it can show";

/// The output of `--json`.
#[derive(Debug, Serialize)]
pub(super) struct ListComparison<'a> {
    pub(super) destination: &'a str,
    pub(super) period: &'a ReportPeriod,
    pub(super) by: &'a str,
    /// Starts at 1.
    pub(super) column: usize,
    pub(super) verdict: ListVerdict,
    pub(super) delivered: usize,
    pub(super) unknown: usize,
    pub(super) listed: usize,
    pub(super) findings: Vec<ListFinding<'a>>,
    /// The events for which the list proves the answer "it happened".
    pub(super) proven_events: BTreeSet<u64>,
    /// The attempt of each of them.
    pub(super) proven_attempts: Vec<u32>,
    pub(super) left_out: &'a [&'a ListedRow],
    pub(super) gaps: &'a [ReconciliationGap],
    pub(super) examined_since: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum ListVerdict {
    Equal,
    Open,
    Different,
    Incomplete,
}

/// One name, id or checksum.
#[derive(Debug, Serialize)]
pub(super) struct ListFinding<'a> {
    pub(super) kind: ListFindingKind,
    pub(super) entry: String,
    pub(super) files: Vec<&'a DeliveredFile>,
    pub(super) rows: &'a [&'a ListedRow],
    /// The reason why the rows prove no arrival, or why a missing row proves nothing.
    pub(super) reason: Option<&'static str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum ListFindingKind {
    CountsDiffer,
    OnlyInFlotilla,
    OnlyAtReceiver,
    RefusedByReceiver,
    NotComparable,
    UnknownNotListed,
    UnknownNotProven,
    UnknownArrived,
}

impl ListFindingKind {
    fn of(entry: &str, files: &[&DeliveredFile], listed: usize) -> Option<Self> {
        let certain = files.iter().filter(|file| file.unknown.is_none()).count();
        Some(match listed {
            _ if entry.is_empty() => Self::NotComparable,
            _ if files.is_empty() => Self::OnlyAtReceiver,
            0 if certain == 0 => Self::UnknownNotListed,
            0 => Self::OnlyInFlotilla,
            _ if !(certain..=files.len()).contains(&listed) => Self::CountsDiffer,
            _ if certain < files.len() => Self::UnknownNotProven,
            _ => return None,
        })
    }

    fn is_difference(self) -> bool {
        self <= Self::NotComparable
    }
}

impl ListFinding<'_> {
    fn is_surplus_of_receiver(&self) -> bool {
        matches!(self.kind, ListFindingKind::OnlyAtReceiver | ListFindingKind::CountsDiffer)
            && self.rows.len() > self.files.len()
    }
}

impl<'a> ListComparison<'a> {
    pub(super) fn of(sent: &'a DeliveredFiles, list: &'a ReceiverList<'a>) -> Self {
        let mut findings = findings(&sent.files, list);
        proof::weigh(&mut findings, sent, list);
        findings.sort_by_key(|finding| finding.kind);
        let has_gap = !sent.gaps.is_empty();
        let may_lie_in_gap = |finding: &ListFinding<'_>| has_gap && finding.is_surplus_of_receiver();
        for finding in findings.iter_mut().filter(|finding| may_lie_in_gap(finding)) {
            finding.reason.get_or_insert(NOT_ON_RECORD);
        }
        let verdict = match findings.iter().find(|finding| !may_lie_in_gap(finding)) {
            Some(gravest) if gravest.kind.is_difference() => ListVerdict::Different,
            _ if has_gap => ListVerdict::Incomplete,
            Some(_) => ListVerdict::Open,
            None => ListVerdict::Equal,
        };
        let unknown = sent.files.iter().filter(|file| file.unknown.is_some()).count();
        let proven_events = proof::proven_events(&findings, &sent.files);
        let attempts: BTreeMap<u64, u32> =
            sent.files.iter().filter_map(|file| Some((file.event, file.unknown.as_ref()?.attempt))).collect();
        Self {
            destination: &sent.destination,
            period: &sent.period,
            by: &list.column.key,
            column: list.column.index + 1,
            verdict,
            delivered: sent.files.len() - unknown,
            unknown,
            listed: list.entries.values().map(Vec::len).sum(),
            proven_attempts: proven_events.iter().filter_map(|event| attempts.get(event).copied()).collect(),
            proven_events,
            findings,
            left_out: &list.left_out,
            gaps: &sent.gaps,
            examined_since: sent.examined_since,
        }
    }
}

fn findings<'a>(files: &'a [DeliveredFile], list: &'a ReceiverList<'a>) -> Vec<ListFinding<'a>> {
    let mut by_entry: BTreeMap<String, Vec<&DeliveredFile>> =
        list.entries.keys().map(|entry| (entry.clone(), Vec::new())).collect();
    for file in files {
        let mut entries = file.entries(&list.column.key);
        if entries.is_empty() {
            entries.push(String::new());
        }
        for entry in entries {
            by_entry.entry(entry).or_default().push(file);
        }
    }
    let refusals = RefusalSearch::of(list);
    let mut findings = Vec::new();
    for (entry, files) in by_entry {
        let rows = list.entries.get(&entry).map(Vec::as_slice).unwrap_or_default();
        let has_contents = files.iter().all(|file| file.sha256 != CHECKSUM_OF_NOTHING);
        let is_refused = || rows.iter().any(|row| refusals.finds_in(row) || (has_contents && refusals.is_empty(row)));
        let is_repeated = || rows.iter().any(|row| refusals.is_repeated(row));
        let kind = ListFindingKind::of(&entry, &files, rows.len())
            .or_else(|| is_repeated().then_some(ListFindingKind::CountsDiffer));
        let Some(mut kind) = kind.or_else(|| is_refused().then_some(ListFindingKind::RefusedByReceiver)) else {
            if rows.iter().any(|row| refusals.has_unclear_status(row)) {
                let kind = ListFindingKind::NotComparable;
                findings.push(ListFinding { kind, entry, files, rows, reason: Some(UNCLEAR_STATUS) });
            }
            continue;
        };
        // A file that seems to be missing invites a second delivery.
        let is_unnamed = list.column.key == DeliveredFile::NAME && rows.is_empty() && is_relative_generation(&entry);
        if is_unnamed && kind == ListFindingKind::OnlyInFlotilla {
            kind = ListFindingKind::NotComparable;
        }
        let has_count = kind == ListFindingKind::CountsDiffer && is_repeated();
        let reason = is_unnamed.then_some(UNNAMED_GENERATION).or(has_count.then_some("a row counts several arrivals"));
        findings.push(ListFinding { kind, entry, files, rows, reason });
    }
    findings
}

/// A name such as `PAY.IN(+1)` stays on record if the mainframe's reply was lost, or did not name the generation.
fn is_relative_generation(name: &str) -> bool {
    name.contains("(+") && name.ends_with(')')
}

//! Decides which unknown outcomes a list settles. A wrong "it happened" loses a payment, so a row proves an arrival only if it can stand
//! for nothing else. A missing row proves nothing: the list may be older than the file, or incomplete.

use std::collections::{BTreeMap, BTreeSet};

use flotilla_api::{DeliveredFile, DeliveredFiles};

use super::columns::is_id;
use super::findings::{ListFinding, ListFindingKind};
use super::list::ReceiverList;
use super::row_status::RowJudge;

/// Marks the proven arrivals, and gives the other listed unknown outcomes their reason.
pub(super) fn weigh(findings: &mut [ListFinding<'_>], sent: &DeliveredFiles, list: &ReceiverList<'_>) {
    let repeats_rows = findings.iter().any(|one| !one.entry.is_empty() && one.rows.len() > one.files.len().max(1));
    let judge = RowJudge::of(sent, list);
    for finding in findings.iter_mut().filter(|one| one.kind == ListFindingKind::UnknownNotProven) {
        let is_uncountable = repeats_rows && finding.files.len() > 1;
        finding.reason = objection(finding, sent, list, &judge)
            .or(is_uncountable.then_some("the list also repeats other files, so its counts prove nothing"));
        if finding.reason.is_none() {
            finding.kind = ListFindingKind::UnknownArrived;
        }
    }
}

fn objection(
    finding: &ListFinding<'_>,
    sent: &DeliveredFiles,
    list: &ReceiverList<'_>,
    judge: &RowJudge<'_>,
) -> Option<&'static str> {
    let key = list.column.key.as_str();
    let unknown = || finding.files.iter().filter_map(|file| file.unknown.as_ref());
    if finding.rows.len() < finding.files.len() {
        Some("several files have this entry, and the list does not tell which of them has arrived")
    } else if unknown().any(|one| one.ambiguous_keys.contains(key)) {
        Some("the row may stand for a delivery outside this comparison, such as one of another day")
    } else if finding.rows.iter().any(|row| judge.may_deny_arrival(row, &finding.files)) {
        Some(
            "another cell of the row may mean that the receiver has not accepted the file: read it, and answer yourself",
        )
    } else if key == DeliveredFile::CHECKSUM {
        None
    } else if key != DeliveredFile::NAME && !is_id(key) {
        Some("this value may not identify a file: compare by id or checksum")
    } else if list.originals.contains_key(&finding.entry) {
        Some("a spreadsheet may have made this number from that of another file: ask for checksums")
    } else if unknown().any(|one| one.may_be_partial) {
        Some("the receiver may have only a part of the file: ask for its checksum")
    } else if !sent.gaps.is_empty() {
        Some("the row may stand for a delivery whose record is missing: ask for checksums")
    } else {
        None
    }
}

/// An event qualifies if every file that its answer would settle is proven, with all its entries.
pub(super) fn proven_events(findings: &[ListFinding<'_>], files: &[DeliveredFile]) -> BTreeSet<u64> {
    let covers = |file: &DeliveredFile| file.unknown.as_ref().map_or(0, |unknown| unknown.answer_covers);
    let mut unseen = BTreeMap::new();
    for file in files.iter().filter(|file| covers(file) > 0) {
        let left = unseen.entry(file.event).or_insert(covers(file));
        *left = left.saturating_sub(1);
    }
    for finding in findings.iter().filter(|one| one.kind != ListFindingKind::UnknownArrived) {
        for file in finding.files.iter().filter(|file| covers(file) > 0) {
            unseen.remove(&file.event);
        }
    }
    unseen.into_iter().filter(|(_, left)| *left == 0).map(|(event, _)| event).collect()
}

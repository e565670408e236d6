//! Findings about stored files that nothing will deliver.

use flotilla_api::Finding;
use flotilla_model::{NodeId, State, Transfer, UndeliveredKind, transfers};

use super::{fine, warning};

const CHECK: &str = "undelivered";
/// One finding covers all files of a kind, because a wrong pattern can affect thousands.
const NAMED_MAX: usize = 3;
/// Some clients rename their files only at the end of a long batch.
const RENAME_EXPECTED_MS: u64 = 3_600_000;
/// The default timeout of `wait-for`.
const TRIGGER_EXPECTED_MS: u64 = 86_400_000;

pub(crate) fn undelivered_files(state: &State, node: NodeId, now_ms: u64) -> Vec<Finding> {
    let mut unrouted = Vec::new();
    let mut unnamed = Vec::new();
    for (row, kind) in transfers::waiting_files(state) {
        (if kind == UndeliveredKind::NoRoute { &mut unrouted } else { &mut unnamed }).push(row);
    }
    let mut findings = Vec::new();
    if let Some(why) = unrouted.first().and_then(|row| state.undelivered(row)) {
        let detail = format!("no route takes {}; for the first of them, {}", named(&unrouted), why.reason);
        let remedy = "run 'flotilla transfer list --state no-route', then correct the route and resubmit the files, or have the \
            partner rename or delete them";
        findings.push(warning(node, CHECK, detail, Some(remedy)));
    }
    let overdue: Vec<_> =
        unnamed.iter().copied().filter(|row| row.stored_ms.saturating_add(RENAME_EXPECTED_MS) <= now_ms).collect();
    if !overdue.is_empty() {
        let detail = format!("under a temporary name for more than an hour: {}", named(&overdue));
        let remedy =
            "run 'flotilla transfer list --state temporary-name', and have the partner rename or delete the files";
        findings.push(warning(node, CHECK, detail, Some(remedy)));
    } else if !unnamed.is_empty() {
        findings.push(fine(node, CHECK, format!("under a temporary name for less than an hour: {}", named(&unnamed))));
    }
    let is_forgotten = |row: &&Transfer| {
        row.awaits_trigger()
            && row.stored_ms.saturating_add(TRIGGER_EXPECTED_MS) <= now_ms
            && state.has_live_contents(row.blob)
    };
    let forgotten: Vec<_> = state.transfers.possibly_waiting().rev().filter(is_forgotten).collect();
    if !forgotten.is_empty() {
        let detail = format!("waiting for a trigger file for more than a day: {}", named(&forgotten));
        let remedy = "run 'flotilla transfer list --state awaits-run', and have the partner send the trigger or delete the files";
        findings.push(warning(node, CHECK, detail, Some(remedy)));
    }
    let stranded = state.transfers.values().rev().filter(|row| state.has_lost_schedule(row));
    let stranded: Vec<_> = stranded.collect();
    if !stranded.is_empty() {
        let detail = format!("waiting for a schedule or route that has been changed or removed: {}", named(&stranded));
        let remedy = "run 'flotilla transfer list --state awaits-run', then restore the schedule, or resubmit or delete the files";
        findings.push(warning(node, CHECK, detail, Some(remedy)));
    }
    findings.extend(crowded_accounts(state, node));
    findings.extend(suspended_links(state, node));
    findings
}

fn crowded_accounts(state: &State, node: NodeId) -> Option<Finding> {
    let crowded: Vec<_> =
        transfers::accounts_with_too_many_waiting_files(state).take(NAMED_MAX).map(|name| name.as_str()).collect();
    let omitted: usize = transfers::omitted_waiting_files(state).map(|(_, count)| count).sum();
    let detail = format!(
        "too many files wait, such as those of {}; waiting files that the counts leave out: {omitted}",
        crowded.join(", ")
    );
    let remedy = "run 'flotilla transfer list --state undelivered', and have the waiting files renamed or deleted";
    (!crowded.is_empty()).then(|| warning(node, CHECK, detail, Some(remedy)))
}

fn suspended_links(state: &State, node: NodeId) -> Option<Finding> {
    let mut links = state.grants.suspended();
    let (id, first) = links.next()?;
    let more = match links.count() {
        0 => String::new(),
        others => format!(" and {others} more"),
    };
    let detail = format!("a recovery has suspended link {id} of {}{more}, with no download on record", first.account);
    let remedy = "run 'flotilla link list --suspended', then 'flotilla link renew' or 'flotilla link remove'";
    Some(warning(node, CHECK, detail, Some(remedy)))
}

fn named(rows: &[&Transfer]) -> String {
    let named: Vec<_> = rows.iter().take(NAMED_MAX).map(|row| format!("/{} of {}", row.path, row.account)).collect();
    let others = rows.len() - named.len();
    let more = if others > 0 { format!(" and {others} more") } else { String::new() };
    format!("{}{more}", named.join(", "))
}

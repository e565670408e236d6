//! Findings about the audit log: missing signatures, and rows that are not kept for their time.

use flotilla_api::{AuditStatus, Finding, to_ms};
use flotilla_model::{NodeId, State};

use super::{fine, warning};
use crate::resources::audit_evidence::unsigned_age_s;

const CHECK: &str = "audit";
const DAY_S: u64 = 86_400;
/// The time that a signature may be late, for example during a failover.
const SIGNATURE_GRACE_S: u64 = 60;
/// An early removal cannot be undone, so its warning ends. `audit verify` keeps failing.
const WARNED_FOR_MS: u64 = 30 * DAY_S * 1000;

pub(crate) fn audit_log(state: &State, node: NodeId) -> Vec<Finding> {
    let status = AuditStatus::of(state);
    let record = &status.shortening;
    let mut findings = Vec::new();
    let mut warn = |detail: String, remedy: &str| findings.push(warning(node, CHECK, detail, Some(remedy)));
    let unsigned_s = unsigned_age_s(state, &status);
    if unsigned_s > state.parameters.audit_signing_interval_ms() / 1000 + SIGNATURE_GRACE_S {
        warn(
            format!("rows of the audit log have had no signature for {unsigned_s} s"),
            "look for the reason with 'flotilla log --contains audit'",
        );
    }
    let recent = record.early.as_ref().filter(|early| to_ms(early.removed_at) + WARNED_FOR_MS > state.clock_ms());
    if let Some(early) = recent {
        let lowering = record.lowerings.last().map(|lowering| format!("; {lowering}")).unwrap_or_default();
        warn(
            format!("in the audit log, {early}{lowering}"),
            "see 'flotilla audit status', raise the limit, and take the missing rows from an export or a backup",
        );
    }
    // A long row counts as several.
    let rows = state.audit.counted_rows();
    if rows * 10 >= record.max_records.saturating_mul(9) {
        warn(
            format!("the audit log has {rows} rows, and Audit.maxRecords is {}", record.max_records),
            "raise Audit.maxRecords, so that rows are kept for Audit.retention; with four eyes or Audit.whenFull=refuse, staff cannot \
             add accounts or links, or put or get files, once their rows reach twice the limit",
        );
    }
    if record.retention_s < 365 * DAY_S {
        warn(
            format!("the audit log is kept for only {} days", record.retention_s / DAY_S),
            "set Audit.retention to twelve months or more",
        );
    }
    if findings.is_empty()
        && let Some(row) = status.signed_row
    {
        let early = record.early.as_ref().map(|early| format!("; {early}")).unwrap_or_default();
        findings.push(fine(node, CHECK, format!("the audit log is signed up to row {row}{early}")));
    }
    findings
}

//! Human-readable output for the findings of a promotion or a rehearsal.

use flotilla_cli::output::list;
use flotilla_node::setup::{OldNodeState, OldNodeStatus, PromotionFindings};

use crate::commands::recover::missing_row;
use crate::commands::recovery_report::told;
use crate::commands::restore::counters;

/// The number of missing files that are shown. The JSON document has all of them.
const ROWS_MAX: usize = 20;

/// `report_file` names the file that gets the complete findings.
pub(super) fn of(findings: &PromotionFindings, report_file: &str) -> String {
    let mut lines = vec![
        format!(
            "cluster        {} ({}), at log index {}",
            findings.cluster_name, findings.former_cluster_id, findings.log_index
        ),
        format!("last contact   {}", findings.last_contact.as_deref().unwrap_or("never")),
        format!("possible loss  {}", possible_loss(findings)),
        format!("files          {}", findings.files),
        format!("missing        {}", findings.missing.len()),
        format!("held events    {}", findings.held_events),
        format!("schedules      {} suspended", findings.suspended_schedules),
    ];
    if findings.only_in_object_stores > 0 {
        let count = findings.only_in_object_stores;
        lines.push(format!("object stores  hold the only copy of {count} contents, which were not checked"));
    }
    if !findings.edges.is_empty() {
        lines.push(format!("Edges          {}: a promoted node takes them over when it starts", list(&findings.edges)));
    }
    lines.extend(findings.old_nodes.iter().map(old_node));
    lines.extend(findings.warnings.iter().map(|warning| format!("warning        {warning}")));
    if !findings.missing.is_empty() {
        lines.push("\nThe contents of these files are missing. The files stay listed as unavailable:".to_owned());
        lines.extend(findings.missing.iter().take(ROWS_MAX).map(missing_row));
    }
    if findings.missing.len() > ROWS_MAX {
        lines.push(format!("  and {} more: {report_file} lists all of them", findings.missing.len() - ROWS_MAX));
    }
    if !findings.counters.is_empty() {
        lines.push(format!("\n{}", counters(&findings.counters).trim_end()));
    }
    lines.push(format!("\n{}", told(&findings.recovery)));
    lines.join("\n")
}

fn possible_loss(findings: &PromotionFindings) -> String {
    match (findings.is_forced, findings.complete_until.as_ref().zip(findings.possible_loss_ms)) {
        (false, _) if findings.is_closure_unchecked => "none, if the main cluster has stayed closed".to_owned(),
        (false, _) => "none: the main cluster has handed over".to_owned(),
        (true, Some((time, age_ms))) => {
            format!("whatever the main cluster acknowledged after {time} ({} s ago)", age_ms.div_ceil(1000))
        }
        (true, None) => "unknown: the reserve has never been complete".to_owned(),
    }
}

fn old_node(old: &OldNodeStatus) -> String {
    let state = match old.state {
        OldNodeState::Silent => "does not answer: it is stopped, or only cut off",
        OldNodeState::Refusing => "answers, but does not recognise this reserve",
        OldNodeState::WithoutPrimary => "is RUNNING, without a primary",
        OldNodeState::Closed => "is running, and closed by the hand-over",
        OldNodeState::Open => "is running",
    };
    format!("old node       {} ({}) {state}", old.node, old.address)
}

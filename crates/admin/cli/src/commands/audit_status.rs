//! `flotilla audit status | replace-key`

use anyhow::Result;
use flotilla_api::{AuditKeyView, AuditShorteningView, AuditStatus};
use flotilla_client::Client;

use super::call;
use crate::output::{Format, answer};
use crate::standard_input::confirm;

pub(super) async fn status(client: &Client, format: Format) -> Result<()> {
    answer(format, &call(client.audit_status().await)?, status_text)
}

pub(super) async fn replace_key(client: &Client, is_confirmed: bool, format: Format) -> Result<()> {
    if !is_confirmed {
        crate::output::remark(
            "earlier receipts need the present certificate: save it first with 'flotilla receipt certificate'",
        );
        confirm("New exports would no longer verify against the fingerprint that auditors have noted. Continue?")?;
    }
    let key = call(client.replace_audit_key().await)?;
    answer(format, &key, |key| {
        format!(
            "{}\n\nGive auditors the new fingerprint. Earlier exports still verify against the earlier one.",
            key_text(key)
        )
    })
}

fn key_text(key: &AuditKeyView) -> String {
    format!("fingerprint  {}\npublic key   {}\ncreated      {:.0}", key.fingerprint, key.public_key, key.created_at)
}

fn status_text(status: &AuditStatus) -> String {
    let mut lines = vec![match (status.first_row, status.newest_row, status.first_at) {
        (Some(first), Some(newest), Some(at)) => {
            format!("rows         {}: {first} to {newest}, since {at:.0}", status.rows)
        }
        _ => "rows         0".to_owned(),
    }];
    lines.push(match status.signed_row.zip(status.signed_at) {
        Some((row, at)) => format!("signed       up to row {row}, at {at:.0}"),
        None => "signed       not yet".to_owned(),
    });
    lines.extend(status.key.as_ref().map(key_text));
    lines.push(String::new());
    lines.extend(shortening_lines(&status.shortening));
    lines.join("\n")
}

/// The log's limits, and every way in which it was shortened.
pub(super) fn shortening_lines(record: &AuditShorteningView) -> Vec<String> {
    let days = record.retention_s / 86_400;
    let mut lines = vec![format!("Rows are kept for {days} days, up to {} rows.", record.max_records)];
    if record.unrecorded_rows > 0 {
        lines
            .push(format!("{} rows were removed before the cluster began to record removals.", record.unrecorded_rows));
    }
    let in_time = record.removed_rows.saturating_sub(record.early.as_ref().map_or(0, |early| early.rows));
    if in_time > 0 {
        lines.push(format!("{in_time} rows were removed after their time, or only described the log itself."));
    }
    lines.extend(record.early.iter().map(|early| format!("{early}.")));
    if record.unlisted_lowerings > 0 {
        lines.push(format!("{} old lowerings of a limit are no longer listed.", record.unlisted_lowerings));
    }
    lines.extend(record.lowerings.iter().map(|lowering| format!("{lowering}.")));
    lines
}

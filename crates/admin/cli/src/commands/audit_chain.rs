//! `flotilla audit export | verify`

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use flotilla_api::{AuditStatus, AuditView};
use flotilla_client::Client;
use jiff::Timestamp;
use serde::de::IgnoredAny;

use super::audit_check::{AuditCheck, AuditExpectations, Verified};
use super::call;
use crate::export::{ExportWriter, write};
use crate::output::remark;
use crate::progress::Progress;

/// Far longer than any valid row.
const LINE_BYTES_MAX: u64 = 64 << 20;
/// The fields of a row that the check covers. Any other field could tell a reader something untrue.
const CHECKED_FIELDS: [&str; 13] = [
    "id",
    "at",
    "who",
    "remote",
    "operation",
    "subject",
    "before",
    "after",
    "changes",
    "credential",
    "previous",
    "hash",
    "signature",
];
/// The primary looks for work once a second.
const SIGNATURE_WAIT: Duration = Duration::from_secs(5);
const SIGNATURE_POLL: Duration = Duration::from_millis(100);

/// Waits briefly for the signature that follows a removal, a new key or an export.
async fn settled_status(client: &Client) -> Result<AuditStatus> {
    // An export is itself recorded. An empty one comes first, so that this row is signed and part of the real export.
    call(client.export_audit_log(Some(u64::MAX)).await)?;
    let deadline = Instant::now() + SIGNATURE_WAIT;
    loop {
        let status = call(client.audit_status().await)?;
        if !status.is_signature_outdated || Instant::now() >= deadline {
            return Ok(status);
        }
        tokio::time::sleep(SIGNATURE_POLL).await;
    }
}

/// Fetches every row of the cluster's audit log, in batches.
async fn rows_of(
    client: &Client,
    after: Option<u64>,
    mut take: impl FnMut(&[u8], &[AuditView]) -> Result<()>,
) -> Result<()> {
    let mut after = after;
    loop {
        let part = call(client.export_audit_log(after).await)?;
        let lines = part.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        let rows: Vec<AuditView> = lines
            .map(serde_json::from_slice)
            .collect::<Result<_, _>>()
            .context("the node's response does not contain valid rows")?;
        let Some(last) = rows.last() else { return Ok(()) };
        after = Some(last.id);
        take(&part, &rows)?;
    }
}

pub(super) async fn export(client: &Client, after: Option<u64>, out: Option<&Path>) -> Result<()> {
    if settled_status(client).await?.is_signature_outdated {
        remark("warning: the audit log has no current signature, so the export may not verify: run 'flotilla doctor'");
    }
    write(out, async |writer: &mut ExportWriter| {
        rows_of(client, after, |part, rows| writer.add(part, rows.len())).await
    })
    .await
}

pub(super) async fn verify_cluster(client: &Client, expected: &AuditExpectations) -> Result<Verified> {
    settled_status(client).await?;
    let mut check = AuditCheck::default();
    let progress = Progress::on_terminal();
    rows_of(client, None, |_, rows| {
        rows.iter().try_for_each(|row| check.follow(row))?;
        progress.say(&format!("{} rows verified so far", check.rows()));
        Ok(())
    })
    .await?;
    // Read after the rows, so that the record includes every removal that they show.
    let live = Some((call(client.audit_status().await)?.shortening, Timestamp::now()));
    check.finish(expected, live)
}

pub(super) fn verify_file(file: &Path, expected: &AuditExpectations) -> Result<Verified> {
    if file == Path::new("-") {
        return follow_lines(io::stdin().lock())?.finish_file(expected);
    }
    let opened = std::fs::File::open(file).with_context(|| format!("cannot read {}", file.display()))?;
    follow_lines(BufReader::new(opened))?.finish_file(expected)
}

pub(super) fn follow_lines(mut reader: impl BufRead) -> Result<AuditCheck> {
    let mut check = AuditCheck::default();
    for number in 1_u64.. {
        let mut line = Vec::new();
        let length = reader.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line)?;
        if length == 0 {
            break;
        }
        if length as u64 == LINE_BYTES_MAX {
            bail!("line {number} is longer than any row");
        }
        // Editors on Windows put a byte order mark in front.
        let line = line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&line);
        let foreign = || format!("line {number} is not from an audit log");
        let row: AuditView = serde_json::from_slice(line).with_context(foreign)?;
        let fields: BTreeMap<String, IgnoredAny> = serde_json::from_slice(line).with_context(foreign)?;
        if let Some(field) = fields.keys().find(|field| !CHECKED_FIELDS.contains(&field.as_str())) {
            bail!(
                "row {} has the field {field:?}, which no hash covers: it was added, or is from a later release",
                row.id
            );
        }
        check.follow(&row)?;
    }
    Ok(check)
}

//! The rules of `flotilla audit verify`: the hash chain, the signature, and the record of removed rows. No cluster is needed.

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use clap::Args;
use flotilla_api::{AuditShorteningView, AuditStatement, AuditView, audit_key_fingerprint};
use flotilla_model::{ChainCheck, Sha256};
use jiff::Timestamp;
use serde::Serialize;

use super::audit_status::shortening_lines;
use crate::exit::{CHECK_FAILED, coded};

/// The auditor's own knowledge, against which the log is checked.
#[derive(Debug, Default, Args)]
pub(crate) struct AuditExpectations {
    /// The expected hash of the newest row, from an earlier check or export. This also detects rows removed from the end.
    #[arg(long)]
    newest: Option<String>,
    /// The fingerprint or public key that you noted from `flotilla audit status`. The newest signature must be by this key.
    #[arg(long, value_parser = fingerprint)]
    key: Option<String>,
    /// The file continues an export that ended with this row, so earlier rows may be missing.
    #[arg(long, value_name = "ROW", requires = "file")]
    after: Option<u64>,
    /// Pass although rows up to this one were removed before their time. They are still reported.
    #[arg(long, value_name = "ROW")]
    accept_removed: Option<u64>,
    /// Fail if the signature does not cover every row.
    #[arg(long)]
    all_signed: bool,
}

fn fingerprint(text: &str) -> Result<String> {
    let found = Sha256::parse(text).map(|hash| hash.to_string()).or_else(|| audit_key_fingerprint(text));
    found.context(
        "expected the fingerprint (64 hexadecimal digits) or the public key that 'flotilla audit status' shows",
    )
}

/// Follows the rows of a log, oldest first.
#[derive(Default)]
pub(super) struct AuditCheck {
    chain: ChainCheck,
    first_row: Option<u64>,
    /// The row on which the first row builds.
    continues_row: u64,
    /// The newest signature's statement, and the fingerprint of its key. It covers the rows of earlier signatures too.
    signed: Option<(AuditStatement, String)>,
    signed_rows: u64,
    /// The last row whose removal a link records that the signature covers.
    excused_until: u64,
    /// The keys of earlier signatures whose rows the later ones do not cover.
    earlier_keys: BTreeSet<String>,
}

/// The result of a check of a log whose rows and signatures are intact.
#[derive(Serialize)]
pub(super) struct Verified {
    rows: u64,
    /// Always 0, and kept for programs that read it. A row that does not reference its predecessor fails the check.
    unlinked: u64,
    /// The number of partner rows and reads within the checked range that `Audit.maxRecords` has removed.
    removed_partner_rows: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    first_row: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    newest_row: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    newest_hash: Option<String>,
    /// The number of rows at the end that no signature covers.
    unsigned_rows: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    signature: Option<Signed>,
    #[serde(skip_serializing_if = "Option::is_none")]
    shortening: Option<AuditShorteningView>,
    /// The reason why the log does not pass although its rows are intact.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) failure: Option<String>,
}

#[derive(Serialize)]
struct Signed {
    row: u64,
    at: Timestamp,
    cluster_id: String,
    cluster_name: String,
    key: String,
    /// False without `--key`: anybody can sign an altered log with a key of their own.
    is_key_checked: bool,
}

fn failed<T>(reason: impl ToString) -> Result<T> {
    Err(coded(CHECK_FAILED, reason))
}

impl AuditCheck {
    pub(super) fn rows(&self) -> u64 {
        self.chain.rows()
    }

    pub(super) fn follow(&mut self, row: &AuditView) -> Result<()> {
        let restarts = self.chain.restarts();
        row.follow(&mut self.chain).or_else(failed)?;
        if self.chain.restarts() > restarts {
            self.earlier_keys.extend(self.signed.as_ref().map(|(_, key)| key.clone()));
        }
        if self.first_row.is_none() {
            // A link row builds on the row that it names, because the rows in between may have been removed.
            let is_link = row.operation == "audit.link" && row.who == "system";
            let anchor = row.subject.strip_prefix("row ").and_then(|id| id.parse().ok()).filter(|_| is_link);
            (self.first_row, self.continues_row) = (Some(row.id), anchor.unwrap_or(row.id.saturating_sub(1)));
        }
        if let Some(signature) = &row.signature {
            self.signed = Some(signature.check(row).or_else(failed)?);
            self.chain.note_signature();
            (self.signed_rows, self.excused_until) = (self.chain.rows(), self.chain.recorded_until());
        }
        Ok(())
    }

    /// Judges a file. It is empty if it was emptied or its export failed; only a continuation may have no rows.
    pub(super) fn finish_file(self, expected: &AuditExpectations) -> Result<Verified> {
        if self.rows() == 0 && expected.after.is_none() {
            return failed("the file has no rows, so nothing was verified");
        }
        self.finish(expected, None)
    }

    /// Judges the whole log. `live` is a running cluster's record of removals and the current time, which are later than its signature.
    pub(super) fn finish(
        self,
        expected: &AuditExpectations,
        live: Option<(AuditShorteningView, Timestamp)>,
    ) -> Result<Verified> {
        self.chain.finish().or_else(failed)?;
        self.check_key(expected.key.as_deref())?;
        self.check_start(expected.after, live.as_ref().map(|(record, _)| record))?;
        self.check_gaps(expected.after, live.as_ref().map(|(record, _)| record))?;
        let newest = self.chain.last();
        let newest_hash = newest.map(|(_, hash)| hash.to_string());
        if let Some(wanted) = expected.newest.as_deref().filter(|wanted| newest_hash.as_deref() != Some(*wanted)) {
            let found = newest_hash.as_deref().unwrap_or("none");
            return failed(format!(
                "the newest row has the hash {found}, not {wanted}: rows were removed or added at the end"
            ));
        }
        let of_signature = || self.signed.as_ref().map(|(signed, _)| (signed.shortening.clone(), signed.signed_at));
        let record = live.or_else(of_signature);
        let unsigned_rows = self.chain.rows() - self.signed_rows;
        let unsigned = || {
            (expected.all_signed && unsigned_rows > 0)
                .then(|| format!("{unsigned_rows} rows are not covered by a signature"))
        };
        let early = record.as_ref().and_then(|(record, now)| early_removal(record, *now, expected.accept_removed));
        Ok(Verified {
            rows: self.chain.rows(),
            unlinked: 0,
            removed_partner_rows: self.chain.removed_rows(),
            first_row: self.first_row,
            newest_row: newest.map(|(id, _)| id.0),
            newest_hash,
            unsigned_rows,
            failure: early.or_else(unsigned),
            shortening: record.map(|(record, _)| record),
            signature: self.signed.map(|(signed, key)| Signed {
                row: signed.row,
                at: signed.signed_at,
                cluster_id: signed.cluster_id,
                cluster_name: signed.cluster_name,
                key,
                is_key_checked: expected.key.is_some(),
            }),
        })
    }

    fn check_key(&self, wanted: Option<&str>) -> Result<()> {
        let newest = self.signed.as_ref().map(|(_, key)| key);
        if let Some(other) = self.earlier_keys.iter().find(|key| Some(*key) != newest) {
            return failed(format!(
                "the rows before a gap are signed only by the key {other}: verify each export alone"
            ));
        }
        match (wanted, &self.signed) {
            (Some(_), None) => failed(
                "no row is signed: the signature or the end of the log was removed, or the cluster had not signed these rows yet",
            ),
            (Some(wanted), Some((_, key))) if key != wanted => failed(format!(
                "the log is signed by the key {key}, not by {wanted}: it is forged or from another cluster, or the key was replaced"
            )),
            _ => Ok(()),
        }
    }

    fn is_shortened_since_signature(&self, live: Option<&AuditShorteningView>) -> bool {
        let signed_rows = self.signed.as_ref().map_or(0, |(signed, _)| signed.shortening.removed_rows);
        live.is_some_and(|record| record.removed_rows > signed_rows)
    }

    /// Anybody can compute the hash of a link and append it, so only a signed link excuses a gap.
    fn check_gaps(&self, after: Option<u64>, live: Option<&AuditShorteningView>) -> Result<()> {
        // A continuation that begins with a link lacks the rows between the earlier file and that link.
        let log_start = self.signed.as_ref().map_or(u64::MAX, |(signed, _)| signed.first_row);
        let first =
            self.first_row.filter(|first| after.is_some_and(|after| *first > log_start.max(after.saturating_add(1))));
        let missing_until = self.chain.missing_until().max(first.map_or(0, |first| first - 1));
        if missing_until <= self.excused_until || self.is_shortened_since_signature(live) {
            return Ok(());
        }
        failed(format!(
            "rows are missing before row {}, and no signed row records their removal: they were deleted. If the log was full during the \
             export, export it again",
            missing_until + 1
        ))
    }

    fn check_start(&self, after: Option<u64>, live: Option<&AuditShorteningView>) -> Result<()> {
        let (Some(first), Some((signed, _))) = (self.first_row, &self.signed) else { return Ok(()) };
        let is_continued = after.is_some_and(|after| self.continues_row <= after);
        if first <= signed.first_row || is_continued || self.is_shortened_since_signature(live) {
            return Ok(());
        }
        failed(format!(
            "the rows begin at {first}, but the signed log began at {}: the start was cut off. For a file from 'export --after ROW', \
             add --after ROW. If the log was full during the export, export it again",
            signed.first_row
        ))
    }
}

/// The failure for rows that the log should still have at the time `now`.
fn early_removal(record: &AuditShorteningView, now: Timestamp, accepted: Option<u64>) -> Option<String> {
    let early = record.early.as_ref().filter(|early| early.due_at > now)?;
    accepted
        .is_none_or(|row| row < early.last_row)
        .then(|| format!("{early}. Once the loss is explained, add --accept-removed {}", early.last_row))
}

impl Verified {
    pub(super) fn text(&self) -> String {
        let mut lines = match &self.signature {
            None => vec!["No row is covered by a signature.".to_owned()],
            Some(signed) => self.signature_lines(signed),
        };
        lines.extend(self.shortening.iter().flat_map(shortening_lines));
        let rows = self.rows;
        let removed = self.removed_partner_rows;
        if removed > 0 {
            lines.push(format!(
                "{removed} old partner rows and reads were removed by Audit.maxRecords and cannot be checked"
            ));
        }
        let row = self.newest_row.unwrap_or_default();
        let hash = self.newest_hash.as_deref().unwrap_or("-");
        lines.push(format!("{rows} rows are intact; the newest, {row}, has the hash\n{hash}"));
        lines.join("\n")
    }

    fn signature_lines(&self, signed: &Signed) -> Vec<String> {
        let Signed { row, at, cluster_id, cluster_name, key, is_key_checked } = signed;
        let first = self.first_row.unwrap_or_default();
        let newest = self.newest_row.unwrap_or_default();
        let trust = if *is_key_checked {
            "is the expected one"
        } else {
            "was not checked: add --key with the fingerprint that you noted"
        };
        let mut lines = vec![
            format!("Rows {first} to {row} were signed at {at:.0} by the cluster {cluster_name} ({cluster_id})."),
            format!("The key {key} {trust}."),
        ];
        if self.unsigned_rows > 0 {
            lines.push(format!("Rows {} to {newest} are not covered by a signature yet.", row + 1));
        }
        lines
    }
}

#[cfg(test)]
mod tests;

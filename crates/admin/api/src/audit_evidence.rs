//! The audit log as evidence: its key, its signature, and the record of removed rows.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flotilla_model::{AuditKey, State};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::from_ms;

/// Response of `GET logs/audit/status`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditStatus {
    pub rows: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_row: Option<u64>,
    /// The time of the first row.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_at: Option<Timestamp>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newest_row: Option<u64>,
    /// Whether the cluster signs the log and records removals. False until the upgrade to 0.9 is finished.
    pub is_active: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<AuditKeyView>,
    /// The signature covers this row and all earlier ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signed_row: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signed_at: Option<Timestamp>,
    /// The time of the oldest row that the signature does not cover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsigned_since: Option<Timestamp>,
    /// The signature is missing, or older than the latest removal. The primary normally renews it within a second.
    pub is_signature_outdated: bool,
    pub shortening: AuditShorteningView,
}

/// The public part of the key that signs the audit log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditKeyView {
    /// The SHA-256 of the public key, in hexadecimal.
    pub fingerprint: String,
    /// An Ed25519 `SubjectPublicKeyInfo`, in Base64.
    pub public_key: String,
    pub created_at: Timestamp,
}

/// The limits of the audit log, and what they have removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditShorteningView {
    /// `Audit.retention`.
    pub retention_s: u64,
    /// `Audit.maxRecords`.
    pub max_records: u64,
    /// Rows removed by age or by the row limit, the early ones included.
    pub removed_rows: u64,
    /// Rows removed before the cluster began to record removals. Their age is unknown.
    pub unrecorded_rows: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub early: Option<EarlyRemovalsView>,
    /// Oldest first.
    pub lowerings: Vec<AuditLoweringView>,
    /// Old lowerings that have made room for newer ones.
    pub unlisted_lowerings: u64,
}

/// The rows that were removed before their time: the longest `Audit.retention` that was in force since a row was written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EarlyRemovalsView {
    pub rows: u64,
    /// How many of the rows belonged to administrators. The others belonged to partners.
    pub administrator_rows: u64,
    /// The newest of the rows.
    pub last_row: u64,
    /// The time of the latest removal.
    pub removed_at: Timestamp,
    /// The time until which the log should have kept at least one of the rows.
    pub due_at: Timestamp,
}

/// A change that lowered `Audit.retention` or `Audit.maxRecords`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditLoweringView {
    pub parameter: String,
    pub from: u64,
    pub to: u64,
    pub who: String,
    pub remote: String,
    pub credential: String,
    pub at: Timestamp,
}

impl AuditStatus {
    pub fn of(state: &State) -> Self {
        let first = state.audit.first();
        let signature = state.audit.signature();
        let unsigned = flotilla_model::AuditId(signature.map_or(0, |signature| signature.row.0 + 1));
        Self {
            rows: state.audit.len() as u64,
            first_row: first.map(|(id, _)| id.0),
            first_at: first.map(|(_, row)| from_ms(row.at_ms)),
            newest_row: state.audit.last().map(|(id, _)| id.0),
            is_active: true,
            key: state.audit.key().map(AuditKeyView::of),
            signed_row: signature.map(|signature| signature.row.0),
            signed_at: signature.map(|signature| from_ms(signature.signed_ms)),
            unsigned_since: state.audit.range(unsigned..).next().map(|(_, row)| from_ms(row.at_ms)),
            is_signature_outdated: state.audit.is_signature_outdated(),
            shortening: AuditShorteningView::of(state),
        }
    }
}

impl AuditKeyView {
    pub fn of(key: &AuditKey) -> Self {
        Self {
            fingerprint: key.fingerprint().to_string(),
            public_key: STANDARD.encode(&key.public),
            created_at: from_ms(key.created_ms),
        }
    }
}

impl AuditShorteningView {
    pub(crate) fn of(state: &State) -> Self {
        let record = state.audit.shortening();
        let written = state.audit.last().map_or(0, |(id, _)| id.0);
        let lowerings = record.lowerings.iter().map(|lowering| AuditLoweringView {
            parameter: lowering.parameter.clone(),
            from: lowering.from,
            to: lowering.to,
            who: lowering.origin.who.clone(),
            remote: lowering.origin.remote.clone(),
            credential: lowering.credential.clone(),
            at: from_ms(lowering.at_ms),
        });
        Self {
            retention_s: state.parameters.audit_retention_s(),
            max_records: state.parameters.audit_rows_max(),
            removed_rows: record.removed_rows,
            unrecorded_rows: written.saturating_sub(state.audit.len() as u64 + record.removed_rows),
            early: record.early.map(|early| EarlyRemovalsView {
                rows: early.rows,
                administrator_rows: early.administrator_rows,
                last_row: early.last_row.0,
                removed_at: from_ms(early.removed_ms),
                due_at: from_ms(early.due_ms),
            }),
            lowerings: lowerings.collect(),
            unlisted_lowerings: record.lowerings_count.saturating_sub(record.lowerings.len() as u64),
        }
    }
}

impl std::fmt::Display for EarlyRemovalsView {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { rows, administrator_rows, last_row, removed_at, .. } = self;
        write!(
            formatter,
            "{rows} rows up to row {last_row} were removed before their time ({administrator_rows} of administrators), most \
             recently at {removed_at:.0}"
        )
    }
}

impl std::fmt::Display for AuditLoweringView {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { parameter, from, to, who, remote, credential, at } = self;
        write!(formatter, "{who} lowered {parameter} from {from} to {to} at {at:.0} (from {remote}, by {credential})")
    }
}

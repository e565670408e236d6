//! The audit log as evidence: the cluster's signing key, the newest signature, and the record of removed rows.
//!
//! All three lie beside the log, not in it, so removing rows cannot remove them. One signature is enough, because the hash of the signed
//! row depends on all earlier rows.

use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

use super::Audit;
use super::record::AuditRecord;
use crate::author::Origin;
use crate::ids::{AuditId, Sha256};
use crate::parameter_names;
use crate::parameters::Parameters;
use crate::sealed::Sealed;
use crate::state::State;

pub(crate) const DAY_MS: u64 = 86_400_000;
/// The defaults of the parameters, as in the catalogue. The retention leaves a month between two yearly audits.
pub(crate) const RETENTION_DEFAULT_S: u64 = 400 * 86_400;
pub(crate) const ROWS_DEFAULT: u64 = 100_000;
const SIGNING_INTERVAL_DEFAULT_S: u64 = 60;

/// The Ed25519 key with which the cluster signs its audit log, and certifies the keys of its receipts.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditKey {
    /// A `SubjectPublicKeyInfo` in DER.
    pub public: Vec<u8>,
    pub private: Sealed,
    pub created_ms: u64,
}

impl AuditKey {
    /// The context for sealing the private key.
    pub const SEALING_CONTEXT: &'static [u8] = b"flotilla v1 audit key";

    pub fn fingerprint(&self) -> Sha256 {
        Self::fingerprint_of(&self.public)
    }

    pub fn fingerprint_of(public: &[u8]) -> Sha256 {
        let mut fingerprint = Sha256([0; 32]);
        fingerprint.0.copy_from_slice(digest(&SHA256, public).as_ref());
        fingerprint
    }
}

/// A signature of the log up to `row`, by the current key.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditSignature {
    pub row: AuditId,
    pub hash: Sha256,
    /// The [`AuditShortening::revision`] that the statement describes.
    pub revision: u64,
    pub signed_ms: u64,
    /// The signed text. Opaque to this crate.
    pub statement: String,
    pub value: Vec<u8>,
}

/// The record of all removals from the log. Its counts only grow.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditShortening {
    /// Rows removed for any reason, the early ones included.
    pub removed_rows: u64,
    pub early: Option<EarlyRemovals>,
    /// Oldest first.
    pub lowerings: Vec<AuditLowering>,
    /// Also counts the lowerings that are no longer listed.
    pub lowerings_count: u64,
    /// The number of early rows when the last `audit.shorten` row was written, and the time of that row.
    pub(crate) noted_early_rows: u64,
    pub(crate) noted_ms: u64,
}

impl AuditShortening {
    /// Grows with every removal and every lowering.
    pub fn revision(&self) -> u64 {
        self.removed_rows + self.lowerings_count
    }

    pub fn early_rows(&self) -> u64 {
        self.early.map_or(0, |early| early.rows)
    }
}

/// The rows that were removed before their time: the longest retention that was in force since a row was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct EarlyRemovals {
    pub rows: u64,
    /// How many of `rows` belonged to administrators.
    pub administrator_rows: u64,
    /// The newest of the rows.
    pub last_row: AuditId,
    /// The time of the latest removal.
    pub removed_ms: u64,
    /// The time until which the log should have kept at least one of the rows.
    pub due_ms: u64,
}

/// A change that lowered `Audit.retention` or `Audit.maxRecords`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AuditLowering {
    pub parameter: String,
    pub from: u64,
    pub to: u64,
    pub origin: Origin,
    pub credential: String,
    pub at_ms: u64,
}

/// See [`crate::AuditCommand::ChangeAuditLog`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditChange {
    /// Stores the first key. Has no effect if there is one.
    CreateKey(AuditKey),
    /// Replaces the key, and drops the signature that it made.
    ReplaceKey(AuditKey),
    /// Reseals the private key, unless it has changed since.
    SealKey { former: Sealed, secret: Sealed },
    /// Stores a signature, unless its key is no longer in use or a later signature exists.
    Sign { key: Sha256, signature: AuditSignature },
    /// Removes rows that are older than the retention, and writes a row about the removals so far.
    Shorten,
}

impl Audit {
    pub fn key(&self) -> Option<&AuditKey> {
        self.keys.get(&())
    }

    pub fn signature(&self) -> Option<&AuditSignature> {
        self.signatures.get(&())
    }

    pub fn shortening(&self) -> AuditShortening {
        self.shortenings.get(&()).cloned().unwrap_or_default()
    }

    /// Whether the log has rows, but no signature that describes its start and its removals. An export would then look as if it were cut.
    /// The same holds if the newest row records an export, which would otherwise always end with its own, unsigned row.
    pub fn is_signature_outdated(&self) -> bool {
        let revision = self.shortenings.get(&()).map_or(0, AuditShortening::revision);
        let Some((_, newest)) = self.rows.last() else { return false };
        let is_export =
            newest.operation == AuditRecord::READ && newest.subject.contains(AuditRecord::EXPORT_OF_THE_LOG);
        self.signature()
            .is_none_or(|signature| signature.revision != revision || (is_export && signature.row < newest.id))
    }
}

impl Parameters {
    pub fn audit_retention_s(&self) -> u64 {
        self.number(parameter_names::AUDIT_RETENTION, RETENTION_DEFAULT_S)
    }

    pub fn audit_rows_max(&self) -> u64 {
        self.number(parameter_names::MAX_AUDIT_RECORDS, ROWS_DEFAULT)
    }

    pub fn audit_signing_interval_ms(&self) -> u64 {
        self.number(parameter_names::AUDIT_SIGNING_INTERVAL, SIGNING_INTERVAL_DEFAULT_S).saturating_mul(1000)
    }
}

/// Whether the primary should sign the log now. Never true twice for an unchanged log.
pub fn is_signature_due(state: &State, now_ms: u64) -> bool {
    let has_waited = |signature: &AuditSignature| {
        state.audit.last().is_some_and(|(newest, _)| *newest > signature.row)
            // A clock that was set back must not delay the next signature.
            && now_ms.abs_diff(signature.signed_ms) >= state.parameters.audit_signing_interval_ms()
    };
    state.audit.is_signature_outdated() || state.audit.signature().is_some_and(has_waited)
}

//! Signs the audit log and checks its signatures. The form is part of the export; `docs/reference/rest.md` describes it.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use flotilla_model::{AuditChange, AuditKey, AuditSignature, Sealed, State, recovery};
use flotilla_pki::{KeyError, Purpose, SecretSet};
use jiff::Timestamp;
use ring::rand::{SecureRandom, SystemRandom};
use ring::signature::{ED25519, Ed25519KeyPair, KeyPair, UnparsedPublicKey};
use serde::{Deserialize, Serialize};
use thiserror::Error;
use utoipa::ToSchema;
use zeroize::Zeroizing;

use super::{AuditShorteningView, AuditView, from_ms};

/// The context for sealing the private key.
pub const AUDIT_KEY_CONTEXT: &[u8] = AuditKey::SEALING_CONTEXT;
const VERSION: u32 = 1;
/// Precedes the statement in the signed bytes.
const LABEL: &str = "flotilla audit signature v1\n";
/// The DER of an Ed25519 `SubjectPublicKeyInfo` up to the key itself (RFC 8410).
const KEY_PREFIX: &[u8] = b"\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00";

/// The cluster's signature of a row and, through the hash chain, of all earlier rows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditSignatureView {
    /// The version of this form: 1.
    pub version: u32,
    /// A JSON document that names the row, its hash, the log's first row and all removals. It is a string, so that its bytes are fixed.
    pub statement: String,
    /// An Ed25519 `SubjectPublicKeyInfo`, in Base64.
    pub public_key: String,
    /// The signature of `flotilla audit signature v1`, a line feed and the statement, in Base64.
    pub value: String,
}

/// The facts that a signature asserts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditStatement {
    pub cluster_id: String,
    pub cluster_name: String,
    pub signed_at: Timestamp,
    /// The oldest row that the log had.
    pub first_row: u64,
    pub row: u64,
    pub hash: String,
    pub shortening: AuditShorteningView,
}

/// Why the log could not be signed, or a key could not be created.
#[derive(Debug, Error)]
pub enum AuditSigningError {
    #[error("the system has no random numbers for a key")]
    Random,
    #[error("the audit log's key cannot be sealed: {0}")]
    Seal(#[from] KeyError),
    #[error("the audit log's key cannot be unsealed: replace it with 'flotilla audit replace-key'")]
    Unsealed,
    #[error("the statement cannot be written: {0}")]
    Statement(#[from] serde_json::Error),
}

/// Why the signature on a row is not valid.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AuditSignatureError {
    #[error("the signature on row {id} has version {version}, which this program cannot check: use a later release")]
    Version { id: u64, version: u32 },
    #[error("the signature on row {id} does not match its statement and key: it was altered")]
    Invalid { id: u64 },
    #[error(
        "row {id} is not the row that was signed: it or an earlier row was changed, and the hashes were recomputed"
    )]
    OtherRow { id: u64 },
}

/// Generates a key, sealed with the current cluster secret.
pub fn new_audit_key(secrets: &SecretSet, now_ms: u64) -> Result<AuditKey, AuditSigningError> {
    let mut seed = Zeroizing::new([0_u8; 32]);
    SystemRandom::new().fill(seed.as_mut_slice()).map_err(|_| AuditSigningError::Random)?;
    let pair = Ed25519KeyPair::from_seed_unchecked(seed.as_slice()).map_err(|_| AuditSigningError::Random)?;
    let private = secrets.current().derive(Purpose::SealedValues).seal(AUDIT_KEY_CONTEXT, seed.as_slice())?;
    let public = [KEY_PREFIX, pair.public_key().as_ref()].concat();
    Ok(AuditKey { public, private: Sealed(private), created_ms: now_ms })
}

/// Signs the newest row. `None` if the log has no row or no key.
pub fn sign_audit_log(
    state: &State,
    secrets: &SecretSet,
    now_ms: u64,
) -> Result<Option<AuditChange>, AuditSigningError> {
    let (Some(key), Some((first, _)), Some((_, row))) = (state.audit.key(), state.audit.first(), state.audit.last())
    else {
        return Ok(None);
    };
    let sealing = secrets.keys(Purpose::SealedValues);
    let seed = sealing.iter().find_map(|sealing| sealing.open(AUDIT_KEY_CONTEXT, &key.private.0).ok());
    let pair = seed.and_then(|seed| Ed25519KeyPair::from_seed_unchecked(&seed).ok());
    let pair = pair.ok_or(AuditSigningError::Unsealed)?;
    let hash = row.hash();
    let statement = serde_json::to_string(&AuditStatement {
        cluster_id: format!("{:032x}", recovery::lineage(state)),
        cluster_name: state.cluster().name.clone(),
        signed_at: from_ms(now_ms),
        first_row: first.0,
        row: row.id.0,
        hash: hash.to_string(),
        shortening: AuditShorteningView::of(state),
    })?;
    let value = pair.sign(format!("{LABEL}{statement}").as_bytes()).as_ref().to_vec();
    let revision = state.audit.shortening().revision();
    let signature = AuditSignature { row: row.id, hash, revision, signed_ms: now_ms, statement, value };
    Ok(Some(AuditChange::Sign { key: key.fingerprint(), signature }))
}

/// The fingerprint of a public key in Base64. `None` if the text is not an Ed25519 key.
pub fn audit_key_fingerprint(public_key: &str) -> Option<String> {
    let public = STANDARD.decode(public_key).ok()?;
    (public.strip_prefix(KEY_PREFIX)?.len() == 32).then(|| AuditKey::fingerprint_of(&public).to_string())
}

impl AuditSignatureView {
    /// The state's signature, if it is on this row.
    pub(crate) fn on_row(state: &State, id: u64) -> Option<Self> {
        let signature = state.audit.signature().filter(|signature| signature.row.0 == id)?;
        Some(Self {
            version: VERSION,
            statement: signature.statement.clone(),
            public_key: STANDARD.encode(&state.audit.key()?.public),
            value: STANDARD.encode(&signature.value),
        })
    }

    /// Checks the signature against the key that it names, and returns its statement and that key's fingerprint. The caller must check
    /// the row's hash, and decide whether it trusts the key.
    pub fn check(&self, row: &AuditView) -> Result<(AuditStatement, String), AuditSignatureError> {
        let id = row.id;
        if self.version != VERSION {
            return Err(AuditSignatureError::Version { id, version: self.version });
        }
        let (statement, fingerprint) = self.opened().ok_or(AuditSignatureError::Invalid { id })?;
        if statement.row != id || statement.hash != row.hash {
            return Err(AuditSignatureError::OtherRow { id });
        }
        Ok((statement, fingerprint))
    }

    fn opened(&self) -> Option<(AuditStatement, String)> {
        let public = STANDARD.decode(&self.public_key).ok()?;
        let value = STANDARD.decode(&self.value).ok()?;
        let key = UnparsedPublicKey::new(&ED25519, public.strip_prefix(KEY_PREFIX)?);
        key.verify(format!("{LABEL}{}", self.statement).as_bytes(), &value).ok()?;
        Some((serde_json::from_str(&self.statement).ok()?, audit_key_fingerprint(&self.public_key)?))
    }
}

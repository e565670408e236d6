//! The audit log: who changed or read what, and the evidence that no row was altered.
//!
//! | file | subject |
//! |---|---|
//! | `command`, `rejection` | the commands, and why they are rejected |
//! | `record` | the rows and their index |
//! | `attributed` | recording the commands of users |
//! | `retention` | adding and removing rows |
//! | `drafted_rows` | the rows of a large batch before its commit |
//! | `chain` | the hash chain |
//! | `evidence`, `evidence_changes` | the key, the signature and early removals |
//! | `snapshot` | the tables in a snapshot, and their digests |

mod attributed;
mod chain;
mod command;
mod drafted_rows;
mod evidence;
mod evidence_changes;
mod record;
mod rejection;
mod retention;
pub(crate) mod snapshot;

use std::ops::Deref;

use crate::table::Table;

pub use crate::apply::check_room;
pub use crate::author::Origin;
pub use crate::ids::AuditId;
pub(crate) use attributed::{AuditAction, audit_action, effect_since, write_described, write_record};
pub use chain::{ChainCheck, ChainError};
pub use command::AuditCommand;
pub(crate) use drafted_rows::DraftedRows;
pub use evidence::{
    AuditChange, AuditKey, AuditLowering, AuditShortening, AuditSignature, EarlyRemovals, is_signature_due,
};
pub use evidence_changes::is_shortening_due;
pub(crate) use evidence_changes::{action_for_audit_log, lowered_audit_limits, note_lowered_limits};
use record::AuditIndex;
pub use record::AuditRecord;
pub(crate) use record::SYSTEM;
pub use rejection::AuditRejection;
pub(crate) use retention::keeps_all_rows;

/// The audit log, readable as a table, and its key and signature.
#[derive(Clone, Default)]
pub struct Audit {
    rows: Table<AuditId, AuditRecord>,
    /// This table and the next two have at most one row each.
    keys: Table<(), AuditKey>,
    signatures: Table<(), AuditSignature>,
    shortenings: Table<(), AuditShortening>,
    // Derived from the tables, and not stored.
    index: AuditIndex,
}

impl Audit {
    pub(crate) fn rows_of_administrators(&self) -> u64 {
        self.index.of_administrators.len() as u64 + self.index.extra_rows_of_administrators
    }

    pub fn rows(&self) -> &Table<AuditId, AuditRecord> {
        &self.rows
    }
}

impl Deref for Audit {
    type Target = Table<AuditId, AuditRecord>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}

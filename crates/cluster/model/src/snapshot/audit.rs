//! The stored tables of the audit log.

use crate::audit::AuditIndex;
use crate::snapshot::{Part, table_part};

pub(crate) const RECORDS: Part = Part {
    index: |state| state.audit_index = AuditIndex::of(state.audit.values()),
    ..table_part!(positional, |state| state.audit)
};
pub(crate) const KEY: Part = table_part!(named, |state| state.audit_keys);
pub(crate) const SIGNATURE: Part = table_part!(named, |state| state.audit_signatures);
pub(crate) const SHORTENING: Part = table_part!(named, |state| state.audit_shortenings);

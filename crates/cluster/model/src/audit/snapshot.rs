//! The stored tables of the audit log.

use super::record::AuditIndex;
use crate::snapshot::{Part, table_part};

pub(crate) const RECORDS: Part = Part {
    index: |state| state.audit.index = AuditIndex::of(state.audit.rows.values()),
    ..table_part!(positional, |state| state.audit.rows)
};
pub(crate) const KEY: Part = table_part!(named, |state| state.audit.keys);
pub(crate) const SIGNATURE: Part = table_part!(named, |state| state.audit.signatures);
pub(crate) const SHORTENING: Part = table_part!(named, |state| state.audit.shortenings);

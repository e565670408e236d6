//! The commands that concern the audit log, and the rule that applies each.

use serde::{Deserialize, Serialize};

use super::evidence_changes::change_audit_log;
use crate::{AuditChange, Outcome, Rejection, State};

/// A command that concerns the audit log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum AuditCommand {
    /// Inside `Attributed`: records an operation on one node's own store, which is not part of the log.
    RecordOperation { operation: String, subject: String, before: Option<String>, after: Option<String> },
    /// Changes the audit log's key or signature, or removes its expired rows.
    ChangeAuditLog { change: AuditChange, now_ms: u64 },
}

impl AuditCommand {
    pub(crate) fn apply(&self, state: &mut State) -> Result<Outcome, Rejection> {
        match self {
            // Only valid inside `Attributed`, which writes to the audit log.
            Self::RecordOperation { .. } => Err(Rejection::NestedCommand),
            Self::ChangeAuditLog { change, now_ms } => change_audit_log(state, change, *now_ms),
        }
    }
}

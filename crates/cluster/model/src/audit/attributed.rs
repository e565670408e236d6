//! Writes the audit row of a user's command, with its description.

use super::record::AuditRecord;
use super::retention::add_audit_row;
use crate::author::{Author, Origin};
use crate::change::{ChangeDescriber, ChangeDescription};
use crate::command::Command;
use crate::ids::AuditId;
use crate::legacy;
use crate::state::State;
use crate::text::shortened;

/// A command's operation and subject, as text.
pub(crate) struct AuditAction {
    pub(crate) operation: String,
    pub(crate) subject: String,
}

pub(crate) fn audit_action(operation: &str, subject: impl ToString) -> Option<AuditAction> {
    Some(AuditAction { operation: operation.to_owned(), subject: subject.to_string() })
}

/// The subject before and after a command that was applied to `former`, and the command's description.
pub(crate) fn effect_since(
    state: &State,
    former: &State,
    command: &Command,
    describer: &mut ChangeDescriber,
) -> ([Option<String>; 2], Vec<ChangeDescription>) {
    // The row of the command that switches to the formats of release 0.10 still has the old form.
    if !legacy::describes_changes(former) {
        return ([former, state].map(|side| legacy::audit_text(side, command)), Vec::new());
    }
    let described = describer.with_summaries(former, state, command);
    described.map(|(description, values)| (values, vec![description])).unwrap_or_default()
}

/// Writes a row that has no description.
pub(crate) fn write_record(state: &mut State, by: Author<'_>, action: AuditAction, values: [Option<String>; 2]) {
    write_described(state, by, action, values, Vec::new());
}

pub(crate) fn write_described(
    state: &mut State,
    author: Author<'_>,
    action: AuditAction,
    [before, after]: [Option<String>; 2],
    changes: Vec<ChangeDescription>,
) {
    let (origin, credential) = author;
    let row = AuditRecord {
        id: AuditId(0),
        at_ms: 0,
        origin: Origin { who: shortened(origin.who.clone()), remote: shortened(origin.remote.clone()) },
        operation: shortened(action.operation),
        subject: action.subject,
        before,
        after,
        credential: Some(shortened(credential.to_owned())),
        previous: None,
        changes,
    };
    add_audit_row(state, if legacy::describes_changes(state) { row } else { legacy::cut_audit_row(row) });
}

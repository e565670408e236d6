//! Tells an administrator whose form was outdated who changed its subject, and how.

use flotilla_api::{ChangeView, from_ms};
use flotilla_model::ChangeDescription;
use percent_encoding::percent_decode_str;

use super::Visitor;

/// The other change was made while the form was open, so it is among the newest rows.
const ROWS_READ: usize = 2000;
const SENTENCES_SHOWN: usize = 5;
/// The first part of a form's path, and the kind of its subject. An integration's subject begins with its own kind.
const SUBJECTS: [(&str, &str); 4] =
    [("accounts", "account"), ("administrators", "administrator"), ("groups", "group"), ("parameters", "parameter")];
const OF_INTEGRATIONS: [&str; 5] = ["as2", "integrations", "keys", "services", "sites"];

/// The last change of the subject that a form's path or its field `name` names. `None` for a visitor who may not read the audit log.
pub(super) fn last_change(visitor: &Visitor, path: &str, name: Option<&str>) -> Option<String> {
    visitor.read().ok()?;
    let mut parts = path.strip_prefix("/console/")?.split('/');
    let page = parts.next()?;
    let in_path = percent_decode_str(parts.next().unwrap_or_default()).decode_utf8().ok()?;
    let kind = SUBJECTS.iter().find(|(known, _)| *known == page).map(|(_, kind)| *kind);
    let is_subject = |operation: &str, change: &ChangeDescription| match (kind, change.subject.split_once(' ')) {
        (Some(kind), Some(subject)) => subject == (kind, &*in_path),
        (None, Some((_, subject))) => {
            OF_INTEGRATIONS.contains(&page)
                && operation.starts_with("integration.")
                && subject == name.unwrap_or(&in_path)
        }
        (_, None) => false,
    };
    let state = visitor.admin.view().state;
    // The row of a request describes a change that was not made.
    let mut rows = state.audit.values().rev().take(ROWS_READ).filter(|row| row.operation != "approval.request");
    let (row, change) =
        rows.find_map(|row| Some((row, row.changes.iter().find(|one| is_subject(&row.operation, one))?)))?;
    let sentences = ChangeView::from(change.clone()).in_words().sentences;
    let more = if sentences.len() > SENTENCES_SHOWN { " The audit log has the rest." } else { "" };
    let shown = sentences[..sentences.len().min(SENTENCES_SHOWN)].join(" ");
    let at = from_ms(row.at_ms).strftime("%Y-%m-%d %H:%M UTC");
    Some(format!("{} changed it at {at}. {shown}{more}", row.origin.who))
}

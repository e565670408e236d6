//! Removals from before the cluster recorded changes by hand. They have left nothing behind but their rows in the audit log.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::ManualChange;
use super::fields::{EXISTS, SSH_KEYS};
use super::item::ConfigurationItem;
use crate::audit::AuditRecord;
use crate::legacy;
use crate::names::KindPattern;
use crate::state::State;

/// The item that a row has added, changed or removed, and the fingerprint if that was one of its SSH keys.
fn subject_of(row: &AuditRecord) -> Option<(ConfigurationItem, Option<&str>)> {
    use ConfigurationItem as Item;
    let subject = row.subject.as_str();
    let of_account = row.subject.rsplit_once(" of ");
    let item = match row.operation.split_once('.').filter(|(_, verb)| verb.starts_with("put") || *verb == "remove")?.0 {
        "ssh-key" => return Some((Item::Account(of_account?.1.parse().ok()?), Some(of_account?.0))),
        "account" => Item::Account(subject.parse().ok()?),
        "group" => Item::Group(subject.parse().ok()?),
        "integration" => Item::Integration(subject.parse().ok()?),
        "shared-route" => Item::Route(None, KindPattern::parse(subject).ok()?),
        "route" => Item::Route(Some(of_account?.1.parse().ok()?), KindPattern::parse(of_account?.0).ok()?),
        _ => return None,
    };
    Some((item, None))
}

/// The removals by hand that are older than the record, and that nothing has reversed since.
pub(super) fn logged_removals(state: &State) -> BTreeMap<ConfigurationItem, Vec<ManualChange>> {
    let recorded_since_ms = legacy::marks_since_ms(state);
    let mut removals: BTreeMap<_, Vec<_>> = BTreeMap::new();
    if state.audit.first().is_none_or(|(_, row)| row.at_ms >= recorded_since_ms) {
        return removals;
    }
    let mut seen = BTreeSet::new();
    let mut rows_of_file = 0_usize;
    for row in state.audit.values().rev() {
        let is_of_file = rows_of_file > 0;
        rows_of_file = rows_of_file.saturating_sub(1);
        // The rows of a file precede the one that counts them.
        if row.operation == "configuration.apply" {
            rows_of_file = row.subject.split(' ').next().and_then(|count| count.parse().ok()).unwrap_or(0);
        }
        let Some((item, key)) = subject_of(row).filter(|subject| seen.insert(subject.clone())) else { continue };
        // A route is removed by saving it without steps.
        let is_removal = row.operation.ends_with(".remove") || (row.operation == "route.put" && row.after.is_none());
        if is_removal && !is_of_file && row.at_ms < recorded_since_ms {
            let change = ManualChange { by: row.origin.who.clone(), at_ms: row.at_ms, ..ManualChange::default() };
            removals.entry(item).or_default().push(match key {
                Some(key) => ManualChange { field: SSH_KEYS.to_owned(), left: vec![key.to_owned()], ..change },
                None => ManualChange { field: EXISTS.to_owned(), former: json!(true), ..change },
            });
        }
    }
    removals
}

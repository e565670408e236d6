//! An account's access also depends on its groups, so a file can undo a lock-out without touching the field that was changed by hand.

use serde_json::Value;

use super::ManualChange;
use super::fields::{Fields, GROUP_ORDER, fields_of_item};
use super::item::ConfigurationItem;
use super::rules::Rule;
use crate::names::{AccountName, GroupName};
use crate::routes;
use crate::state::State;

/// Whether an account has more access with the fields `new` than with `old`. Both are the fields in force.
pub(super) fn widens_access(item: &ConfigurationItem, old: &Fields, new: &Fields) -> bool {
    let opens = |(field, value): (&String, &Value)| {
        field != "password" && Rule::of(item, field).is_some_and(|rule| rule.opens(value, new.value(field)))
    };
    old.values.iter().any(opens)
}

/// The account's fields, and those that it inherits from its groups.
pub(super) fn fields_in_force(state: &State, account: &AccountName) -> Fields {
    let mut fields = fields_of_item(state, &ConfigurationItem::Account(account.clone()));
    for group in state.settings_of(account).groups() {
        let Fields { values, sets } = fields_of_item(state, &ConfigurationItem::Group(group.clone()));
        for (field, value) in values {
            fields.values.entry(field).or_insert(value);
        }
        for (field, entries) in sets {
            fields.sets.entry(field).or_default().extend(entries);
        }
    }
    let routes = routes::shared_routes_of(state, account).map(|(kind, _)| kind.to_string());
    fields.sets.insert("shared_routes".to_owned(), routes.collect());
    fields
}

/// The changes by hand in an account's groups that it may no longer inherit if its own fields turn from `old` into `new`.
pub(super) fn inherited_changes<'a>(
    state: &'a State,
    item: &ConfigurationItem,
    old: &Fields,
    new: &Fields,
) -> Vec<(&'a GroupName, &'a ManualChange)> {
    let ConfigurationItem::Account(account) = item else { return Vec::new() };
    let has_other_groups =
        old.sets.get("groups") != new.sets.get("groups") || old.value(GROUP_ORDER) != new.value(GROUP_ORDER);
    let mut found = Vec::new();
    for group in state.settings_of(account).groups().iter().filter(|_| new.exists()) {
        for change in state.configuration.changes_by_hand(&ConfigurationItem::Group(group.clone())) {
            let is_inherited = !change.is_of_set() && old.value(&change.field).is_null();
            if is_inherited && (has_other_groups || !new.value(&change.field).is_null()) {
                found.push((group, change));
            }
        }
    }
    found
}
